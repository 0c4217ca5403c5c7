//! Finds the row whose key a command spells otherwise than its application does, such as a UUID with dashes.

use std::sync::Arc;

use super::sample::SampleDepth;
use super::view::View;
use crate::StoreError;
use ddb_model::{Cell, ColumnProfile, Meaning, Refusal, Row, Table};

/// The most spellings of one key that are looked up.
const MAX_SPELLINGS: usize = 64;

/// By what a command names a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyKind {
    /// By its row id, which in an exact table is its primary key.
    RowId,
    /// By its primary key, as with `--key`.
    PrimaryKey,
}

impl KeyKind {
    /// The positions of the key's columns.
    pub fn columns(self, table: &Table) -> Vec<usize> {
        match table.key_columns() {
            columns if self == KeyKind::PrimaryKey && !columns.is_empty() => columns,
            _ if table.has_named_rows() => table.name_columns().collect(),
            _ => table.id_column().into_iter().collect(),
        }
    }

    /// The words of a key, each after the position of its column.
    pub(super) fn parts<'k>(self, table: &Table, key: &'k str) -> Vec<(usize, &'k str)> {
        let columns = self.columns(table);
        let words = key.splitn(columns.len(), ',');
        columns.into_iter().zip(words).collect()
    }

    /// Whether the rows of a table may spell this key in another way.
    pub fn has_spellings(self, table: &Table, key: &str) -> bool {
        let has_others = |(place, word): (usize, &str)| {
            table.meaning(place) != Meaning::Text && table.profile(place).needs_format(&Cell::Text(word.into()))
        };
        table.has_sqlite_types() && self.parts(table, key).into_iter().any(has_others)
    }
}

impl View {
    /// The spelling under which a row has this key; the key as it is written wins. `profiles` are those of the key's
    /// columns.
    pub fn existing_key(
        &self,
        table: &Arc<Table>,
        key: &str,
        kind: KeyKind,
        profiles: &[ColumnProfile],
    ) -> Result<Option<String>, StoreError> {
        for spelling in key_spellings(key, profiles) {
            if self.has_key(table, &spelling, kind)? {
                return Ok(Some(spelling));
            }
        }
        Ok(None)
    }

    fn has_key(&self, table: &Arc<Table>, key: &str, kind: KeyKind) -> Result<bool, StoreError> {
        if kind == KeyKind::PrimaryKey && !table.key_columns().is_empty() {
            return Ok(matches!(self.resolve_key(table, key)?, Ok(Some(_))));
        }
        let Ok(Some(key)) = self.locate(table, key)? else { return Ok(false) };
        Ok(table.has_named_rows() || self.row(table, &key)?.is_some())
    }

    fn key_profiles(&self, table: &Arc<Table>, kind: KeyKind) -> Result<Vec<ColumnProfile>, StoreError> {
        kind.columns(table).into_iter().map(|place| self.profile(table, place, SampleDepth::Ends)).collect()
    }

    /// The keys under which the history may have a row, beginning with the key as it is written.
    pub fn key_spellings(&self, table: &Arc<Table>, key: &str, kind: KeyKind) -> Result<Vec<String>, StoreError> {
        if !kind.has_spellings(table, key) {
            return Ok(vec![key.into()]);
        }
        Ok(key_spellings(key, &self.key_profiles(table, kind)?))
    }

    /// The row that a command names, in any spelling.
    pub fn row_for_command(
        &self,
        table: &Arc<Table>,
        row_id: &str,
    ) -> Result<Result<Option<Row>, Refusal>, StoreError> {
        match self.named_row(table, row_id)? {
            Ok(None) | Err(_) if let Some(key) = self.respelled_key(table, row_id, KeyKind::RowId)? => {
                self.named_row(table, &key)
            }
            found => Ok(found),
        }
    }

    /// As `existing_key`, for a key that may have other spellings; `None` for any other.
    pub fn respelled_key(&self, table: &Arc<Table>, key: &str, kind: KeyKind) -> Result<Option<String>, StoreError> {
        if !kind.has_spellings(table, key) {
            return Ok(None);
        }
        self.existing_key(table, key, kind, &self.key_profiles(table, kind)?)
    }
}

/// Each combination of the spellings of a key's words.
fn key_spellings(key: &str, profiles: &[ColumnProfile]) -> Vec<String> {
    let parts = profiles.iter().zip(key.splitn(profiles.len(), ',')).map(|(profile, word)| profile.key_spellings(word));
    let combine = |keys: Vec<String>, words: Vec<String>| {
        let longer = keys.iter().flat_map(|key| words.iter().map(move |word| format!("{key},{word}")));
        longer.take(MAX_SPELLINGS).collect()
    };
    parts.reduce(combine).unwrap_or_else(|| vec![key.into()])
}

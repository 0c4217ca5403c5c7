//! Secondary indexes: their definition, and the bytes under which a row sorts in them.
//!
//! Encoded values sort as `compare` orders values of the column's type, with nulls last. No encoded value is a prefix
//! of another, so the values of several columns can be concatenated. A number is encoded as its nearest float and the
//! difference from it: this is exact, and the same for `1` and `1.0`. A text of more than 512 bytes is encoded as those
//! and its SHA-256, so texts with the same beginning are told apart, but are in no order.

use std::borrow::Cow;
use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::schema::foreign_key::ForeignKey;
use crate::value::{Number, SortKey, TextOrder};
use crate::{Column, ColumnType, Ids, Naming, Reason, Refusal, RowKey, Table, Value, excerpt, nearest};

/// The most columns of an index.
pub const MAX_INDEX_COLUMNS: usize = 8;
const RAISED_INDEX_COLUMNS: usize = 32;
/// The most indexes of a table.
pub const MAX_INDEXES: usize = 256;
/// The limit before edition 4, which holds for tables without flags.
const MAX_INDEXES_WITHOUT_FLAGS: usize = 32;
/// The most bytes of an indexed text before edition 3, and since then those that give its order.
pub const MAX_INDEXED_BYTES: usize = SortKey::TEXT;

pub(super) const BOOL: u8 = 0x10;
const INSTANT: u8 = 0x20;
pub(crate) const NUMBER: u8 = 0x30;
pub(crate) const TEXT: u8 = 0x40;
/// Precedes a blob where it has to differ from the text with the same bytes.
pub(crate) const BLOB: u8 = 0x50;
pub(crate) const NULL: u8 = 0xfe;

/// An index as declared in a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IndexSpec {
    /// Its name; by default the column names joined by `_`.
    pub name: Option<String>,
    /// The names of its columns, in order.
    pub columns: Vec<String>,
    /// Whether its values must be unique; null counts as distinct from everything.
    pub unique: bool,
}

/// The state of an index.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum IndexState {
    /// Existing rows are still being added.
    Building,
    /// It contains every row.
    Ready,
    /// It could not be built, for this reason, and is empty. Edition 1 stores the text.
    Failed(String),
    /// As `Failed`, with the reason as facts.
    Refused(Refusal),
}

/// A secondary index of a table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Index {
    /// Unique in the table and never reused.
    pub id: u32,
    /// Its name.
    pub name: String,
    /// The ids of its columns, in order.
    pub columns: Vec<u32>,
    /// Whether its values must be unique; null counts as distinct from everything.
    pub unique: bool,
    /// Its state.
    pub state: IndexState,
}

/// An index entry.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Entry {
    /// The bytes that it sorts by.
    pub key: Vec<u8>,
    /// Whether the key contains only the values, as in a unique index; otherwise it ends with the row's key.
    pub is_unique: bool,
    /// Whether it may have a text that is in no order.
    pub is_long: bool,
}

impl Index {
    /// Whether building it failed.
    pub fn is_failed(&self) -> bool {
        matches!(self.state, IndexState::Failed(_) | IndexState::Refused(_))
    }

    /// The entry of a row with these values, in the table's column order; `None` if a partial index leaves it out,
    /// and in a vector index.
    ///
    /// # Errors
    /// `too_large` if an expression cannot be computed for values that long; `check_violation` for an invalid vector.
    pub fn entry(&self, table: &Table, key: &RowKey, values: &[Value]) -> Result<Option<Entry>, Refusal> {
        let mut entry = Entry { key: Vec::with_capacity(32), ..Entry::default() };
        Ok(self.write_entry(table, key, values, &mut entry)?.then_some(entry))
    }

    /// As `entry`, into the memory of an earlier one. Returns whether the row has an entry.
    pub fn write_entry(
        &self,
        table: &Table,
        key: &RowKey,
        values: &[Value],
        entry: &mut Entry,
    ) -> Result<bool, Refusal> {
        if let Some(definition) = table.vector_index(self) {
            return definition.check(table, key, values).map(|()| false);
        }
        let bytes = &mut entry.key;
        bytes.clear();
        let mut nulls = false;
        if let Some(definition) = table.index_expression(self) {
            let Some(has_null) = definition.encode(table, &self.name, key, values, bytes)? else { return Ok(false) };
            nulls = has_null;
        }
        for place in self.columns.iter().filter_map(|id| table.place_of(*id)) {
            let (kind, value) = indexed_value(table, place, key, values);
            nulls |= matches!(*value, Value::Null);
            encode_value(kind, table.is_nocase(place), &value, bytes);
        }
        entry.is_unique = self.unique && !nulls;
        entry.is_long = bytes.len() > MAX_INDEXED_BYTES + SortKey::HASH;
        if !entry.is_unique {
            bytes.extend_from_slice(&key.0);
        }
        Ok(true)
    }

    /// Refuses a row with a value that is too long for an index before edition 3.
    ///
    /// # Errors
    /// `too_large`.
    pub fn check_lengths(&self, table: &Table, values: &[Value]) -> Result<(), Refusal> {
        let mut places = self.columns.iter().filter_map(|id| table.place_of(*id));
        places.try_for_each(|place| self.check_length(table, &table.columns[place], &values[place]))
    }

    fn check_length(&self, table: &Table, column: &Column, value: &Value) -> Result<(), Refusal> {
        let length = match value {
            Value::Text(text) | Value::Json(text) if column.kind != ColumnType::Timestamp => text.len(),
            _ => return Ok(()),
        };
        if length <= MAX_INDEXED_BYTES {
            return Ok(());
        }
        Err(Reason::IndexedTooLong {
            table: table.name.clone(),
            column: column.name.clone(),
            index: self.name.clone(),
            bytes: length as u64,
            most: MAX_INDEXED_BYTES as u64,
        }
        .into())
    }
}

impl Table {
    /// Adds an index. In an empty table it is ready at once.
    ///
    /// # Errors
    /// `index_exists`, `unknown_column`, `bad_name`, or `bad_request` for a column that cannot be indexed or too many
    /// of them.
    pub fn add_index(&mut self, spec: &IndexSpec, empty: bool) -> Result<&Index, Refusal> {
        self.add_named_index(spec, empty, Naming::Ascii)
    }

    /// As `add_index`, by the rules of an edition. With wide names it may also contain `id`.
    pub(crate) fn add_named_index(&mut self, spec: &IndexSpec, empty: bool, naming: Naming) -> Result<&Index, Refusal> {
        self.check_index_room(spec.name.as_deref(), spec.columns.len())?;
        let columns = self.indexed_columns(spec, naming)?;
        let name = spec.name.clone().unwrap_or_else(|| spec.columns.join("_"));
        self.push_index(name, columns, spec.unique, empty, naming)
    }

    /// The most columns of one of its indexes.
    pub fn max_index_columns(&self) -> usize {
        if self.has_raised_limits() { RAISED_INDEX_COLUMNS } else { MAX_INDEX_COLUMNS }
    }

    pub(super) fn check_index_room(&self, name: Option<&str>, columns: usize) -> Result<(), Refusal> {
        self.refuse_if_full_text("be altered or indexed")?;
        if columns == 0 || columns > self.max_index_columns() {
            let (columns, most) = (columns as u64, self.max_index_columns() as u64);
            return Err(Reason::IndexColumnCount { columns, most }.into());
        }
        // With flags, the indexes that ddb adds for foreign keys have a limit of their own.
        let (count, most) = match self.flags() {
            None => (self.indexes.len(), MAX_INDEXES_WITHOUT_FLAGS),
            Some(_) => {
                let of_keys: BTreeSet<String> = self.foreign_keys().map(ForeignKey::index_name).collect();
                let is_of_key = name.is_some_and(|name| of_keys.contains(name));
                (self.indexes.iter().filter(|index| of_keys.contains(&index.name) == is_of_key).count(), MAX_INDEXES)
            }
        };
        if count >= most || self.indexes.len() >= 2 * MAX_INDEXES {
            return Err(Reason::TooManyIndexes { table: self.name.clone(), most: most as u64 }.into());
        }
        Ok(())
    }

    pub(super) fn indexed_columns(&self, spec: &IndexSpec, naming: Naming) -> Result<Vec<u32>, Refusal> {
        let mut columns = Vec::with_capacity(spec.columns.len());
        for name in &spec.columns {
            let Column { id, kind, .. } = &self.columns[self.column(name)?];
            if self.is_id_column(name) && naming == Naming::Ascii && !self.is_exact() {
                return Err(Reason::IndexOfId {}.into());
            }
            if !kind.may_be_indexed() {
                return Err(Reason::IndexOfJson { column: name.clone() }.into());
            }
            if columns.contains(id) {
                return Err(Reason::IndexOfTwice { column: name.clone() }.into());
            }
            columns.push(*id);
        }
        Ok(columns)
    }

    pub(super) fn push_index(
        &mut self,
        name: String,
        columns: Vec<u32>,
        unique: bool,
        empty: bool,
        naming: Naming,
    ) -> Result<&Index, Refusal> {
        self.naming(naming).check("index", &name)?;
        if self.indexes.iter().any(|index| index.name == name) {
            return Err(Reason::IndexExists { table: self.name.clone(), index: name }.into());
        }
        let state = if empty { IndexState::Ready } else { IndexState::Building };
        self.indexes.push(Index { id: self.next_index, name, columns, unique, state });
        self.next_index += 1;
        Ok(&self.indexes[self.indexes.len() - 1])
    }

    /// The position of the index called `name`.
    ///
    /// # Errors
    /// `index_not_found`, with the nearest name as a hint.
    pub fn index(&self, name: &str) -> Result<usize, Refusal> {
        if let Some(place) = self.indexes.iter().position(|index| index.name == name) {
            return Ok(place);
        }
        let (table, index) = (self.name.clone(), excerpt(name, 80));
        Err(match nearest(name, self.indexes.iter().map(|index| index.name.as_str())) {
            Some(near) => Reason::IndexNotFoundNear { table, index, near: near.into() },
            None => Reason::IndexNotFound { table, index },
        }
        .into())
    }

    /// The names of an index's columns, in its order.
    pub fn index_columns(&self, index: &Index) -> Vec<&str> {
        let named = |id: &u32| self.columns.iter().find(|column| column.id == *id);
        index.columns.iter().filter_map(named).map(|column| column.name.as_str()).collect()
    }
}

/// The type and the value by which a row is indexed in the column at `place`.
pub(super) fn indexed_value<'v>(
    table: &Table,
    place: usize,
    key: &RowKey,
    values: &'v [Value],
) -> (ColumnType, Cow<'v, Value>) {
    match &table.columns[place] {
        column if !table.is_id_column(&column.name) => (column.kind, Cow::Borrowed(&values[place])),
        _ if table.ids() == Ids::Int => (ColumnType::Int, Cow::Owned(key.id(table))),
        _ => (ColumnType::Text, Cow::Owned(key.id(table))),
    }
}

/// Appends a value of a column to an entry.
pub(crate) fn encode_value(kind: ColumnType, nocase: bool, value: &Value, out: &mut Vec<u8>) {
    // Most texts are their own sort key, and need no copy.
    if let (ColumnType::Text | ColumnType::Exact(_), Value::Text(text)) = (kind, value)
        && !nocase
        && text.len() <= SortKey::TEXT
    {
        return encode_text(text.as_bytes(), out);
    }
    match SortKey::new(kind, value, TextOrder { nocase, is_indexed: true }) {
        Some(sort_key) => sort_key.encode(out),
        None => out.push(NULL),
    }
}

impl SortKey {
    /// Appends bytes that sort as the value does.
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        match self {
            SortKey::Bool(truth) => out.extend_from_slice(&[BOOL, u8::from(*truth)]),
            SortKey::Instant(nanos) => {
                out.push(INSTANT);
                out.extend_from_slice(&((*nanos as u128) ^ (1 << 127)).to_be_bytes());
            }
            SortKey::Number(number) => number.encode(out),
            SortKey::Text(text) | SortKey::Blob(text) => {
                out.extend(matches!(self, SortKey::Blob(_)).then_some(BLOB));
                encode_text(text, out);
            }
        }
    }
}

/// Appends the sort key of a text, which may end in a hash.
fn encode_text(sort_key: &[u8], out: &mut Vec<u8>) {
    let (text, hash) = sort_key.split_at(sort_key.len().min(SortKey::TEXT));
    begin_text(text, out);
    out.extend_from_slice(if hash.is_empty() { &[0, 1] } else { &[0, 2] });
    out.extend_from_slice(hash);
}

/// Appends the bytes of a text without its terminator: the prefix of all texts that begin with it.
pub(crate) fn begin_text(text: &[u8], out: &mut Vec<u8>) {
    out.push(TEXT);
    for part in text.split_inclusive(|byte| *byte == 0) {
        out.extend_from_slice(part);
        if part.ends_with(&[0]) {
            out.push(0xff);
        }
    }
}

impl Number {
    fn encode(self, out: &mut Vec<u8>) {
        let (float, rest) = match self {
            // The difference is at most 512, as floats near 2^63 are 1,024 apart.
            Number::Int(n) => (n as f64, (i128::from(n) - (n as f64) as i128) as i16),
            Number::Float(f) => (f, 0),
        };
        // Positive and negative zero are one number.
        let bits = (float + 0.0).to_bits();
        let sortable = if bits >> 63 == 0 { bits ^ (1 << 63) } else { !bits };
        out.push(NUMBER);
        out.extend_from_slice(&sortable.to_be_bytes());
        out.extend_from_slice(&((rest as u16) ^ (1 << 15)).to_be_bytes());
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn value() -> impl Strategy<Value = Value> {
        let near = prop_oneof![Just(0_i64), Just(1 << 53), Just(-(1 << 53)), Just(i64::MAX), Just(i64::MIN)];
        let int = prop_oneof![any::<i64>(), -3..4_i64, (near, -600..600_i64).prop_map(|(a, b)| a.saturating_add(b))];
        let float = any::<f64>().prop_filter("finite", |f| f.is_finite());
        prop_oneof![
            Just(Value::Null),
            any::<bool>().prop_map(Value::Bool),
            int.clone().prop_map(Value::Int),
            int.clone().prop_map(|n| Value::Float(n as f64)),
            int.prop_map(|n| Value::Text(n.to_string())),
            float.prop_map(Value::Float),
            Just(Value::Float(-0.0)),
            "[a\u{0}\u{1}é]{0,3}".prop_map(Value::Text),
        ]
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(2_000))]

        #[test]
        fn bytes_sort_as_values_do(a in value(), b in value(), kind in 0..6_usize) {
            let kind = ColumnType::NAMES[kind].1;
            let (Ok(a), Ok(b)) = (crate::Cell::Exact(a).fit(kind), crate::Cell::Exact(b).fit(kind)) else {
                return Ok(());
            };
            // Nulls come last.
            let keys = [&a, &b].map(|value| SortKey::new(kind, value, TextOrder::default()).map_or((true, None), |key| (false, Some(key))));
            let bytes = [&keys[0], &keys[1]].map(|(_, key)| {
                let mut out = Vec::new();
                match key {
                    Some(key) => key.encode(&mut out),
                    None => out.push(NULL),
                }
                // Bytes that follow must not affect the order.
                out.extend_from_slice(&[0xff, 0]);
                out
            });
            prop_assert_eq!(keys[0].cmp(&keys[1]), bytes[0].cmp(&bytes[1]), "{:?} {:?}", a, b);
        }
    }
}

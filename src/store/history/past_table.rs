//! One table as of an earlier revision, which a statement can read beside those of today.
//!
//! Unlike other views of the past, it keeps the table's unique indexes, so that a join by a key looks each row up. Their
//! entries of today are overlaid like the rows: a changed row gives up its current entry, and gets its earlier one back.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ddb_model::{Code, Failure, Index, IndexState, Need, RowKey, Table, TableRight};

use super::past::{PastRows, PastScope};
use super::retained::retained_tables;
use crate::engine::{Hashed, MemTable};
use crate::tables::{LoggedRow, RowRecord, holder_value, keys};
use crate::{StoreError, View};

/// The memory for an entry besides its key and value.
const BYTES_PER_ENTRY: usize = 128;

/// A table, and a view in which it has the rows of its time.
pub struct PastTable {
    /// No other table of it may be read.
    pub view: View,
    /// Its schema of that time.
    pub table: Arc<Table>,
}

/// The entries of unique indexes that differ from today's.
#[derive(Default)]
struct PastEntries {
    /// By table id: its last schema, and the indexes that it has had unchanged since.
    indexes: BTreeMap<u32, (Arc<Table>, Vec<Index>)>,
    entries: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
    bytes: usize,
}

impl PastEntries {
    fn new(view: &View, candidates: &[Arc<Table>]) -> Result<PastEntries, StoreError> {
        let retained = retained_tables(view.snapshot())?.into_iter().map(|(_, table)| Arc::new(table));
        let mut indexes = BTreeMap::new();
        for last in view.snapshot().schemas.values().cloned().chain(retained) {
            let Some(then) = candidates.iter().find(|then| then.id == last.id) else { continue };
            // The columns of other tables can change their types, and with them their entries.
            let has_same_types = then.is_exact() || then.revision == last.revision;
            let is_kept = |index: &&Index| {
                has_same_types && index.unique && index.state == IndexState::Ready && last.indexes.contains(index)
            };
            let kept = then.indexes.iter().filter(is_kept).cloned().collect();
            indexes.insert(last.id, (last, kept));
        }
        Ok(PastEntries { indexes, ..PastEntries::default() })
    }

    /// Takes the first change of a row.
    fn add(&mut self, view: &View, then: &Table, row: LoggedRow<'_>) -> Result<(), StoreError> {
        let Some((last, indexes)) = self.indexes.get(&row.table).filter(|(_, indexes)| !indexes.is_empty()) else {
            return Ok(());
        };
        let key = RowKey(row.key.to_vec());
        let earlier = row.before.map(|record| RowRecord::read(view.snapshot().file(), then, record)).transpose()?;
        let current = view.row(last, &key)?;
        for index in indexes {
            let earlier = earlier.as_ref().and_then(|row| index.entry(then, &key, &row.values).ok()?);
            let current = current.as_ref().and_then(|row| index.entry(last, &key, &row.values).ok()?);
            if earlier == current {
                continue;
            }
            // Another row may have had this entry then.
            if let Some(entry) = current {
                self.bytes += BYTES_PER_ENTRY + entry.key.len();
                self.entries.entry(keys::entry(row.table, index.id, &entry.key)).or_insert(None);
            }
            if let Some(entry) = earlier {
                let value =
                    if entry.is_unique { holder_value(&key) } else { (key.0.len() as u16).to_be_bytes().into() };
                self.bytes += BYTES_PER_ENTRY + entry.key.len() + value.len();
                self.entries.insert(keys::entry(row.table, index.id, &entry.key), Some(value));
            }
        }
        Ok(())
    }

    fn write_to(&self, past: &MemTable) {
        for (key, value) in &self.entries {
            past.insert(0, [Hashed { hash: past.hash(key), key, value: value.as_deref() }]);
        }
    }
}

impl View {
    /// The table that had this name, in any case, at a revision. `reserve` is as for `at`.
    ///
    /// # Errors
    /// The store cannot be read. The inner failure: those of `at`; there was no such table or revision; `forbidden`.
    pub fn table_at(
        &self,
        name: &str,
        revision: u64,
        reserve: impl Fn(usize) -> Result<(), Failure> + Send + Sync + 'static,
    ) -> Result<Result<PastTable, Failure>, StoreError> {
        if (self.snapshot().past.is_some() || self.is_speculative())
            && let Some(latest) = self.latest()
        {
            return latest.read_like(self).table_at(name, revision, reserve);
        }
        let mut candidates =
            Vec::from_iter(self.schemas_at(revision, &PastScope::Named(BTreeSet::new()))?.into_values());
        candidates.retain(|table| table.name.eq_ignore_ascii_case(name) && self.may_see(&table.name));
        let name = candidates.iter().map(|table| &*table.name).min_by_key(|own| *own != name).unwrap_or(name);
        if let Err(failure) = self.check_past_table(name, revision)? {
            return Ok(Err(failure));
        }
        let mut rows = PastRows::new(self);
        let mut entries = PastEntries::new(self, &candidates)?;
        let tables = self.tables_at(revision, &PastScope::Table(name.into()), |then, _, row| {
            if rows.add(row) {
                entries.add(self, then, row)?;
            }
            Ok(rows.memory(revision).and_then(|bytes| reserve(bytes + entries.bytes)))
        })?;
        let mut table = match tables.map(|tables| tables.readable.into_values().find(|table| table.view().is_none())) {
            Ok(Some(table)) => table,
            Ok(None) => return Ok(Err(self.missing_past_table(name, revision))),
            Err(failure) => return Ok(Err(failure)),
        };
        let past = rows.finish(self)?;
        entries.write_to(&past);
        Arc::make_mut(&mut table).indexes = entries.indexes.remove(&table.id).map_or(Vec::new(), |(_, kept)| kept);
        let view = self.with(revision, [table.clone()].into_iter(), past, Arc::new(reserve));
        Ok(Ok(PastTable { view, table }))
    }

    fn check_past_table(&self, name: &str, revision: u64) -> Result<Result<(), Failure>, StoreError> {
        let refused = |message: String| Failure::new(Code::BadRequest, message);
        Ok(Err(if let Err(failure) = self.check(Need::Table(TableRight::Read, name)) {
            failure
        } else if self.distribution(name).is_hashed() {
            refused(format!("table \"{name}\" is hashed, so each of its shards has other revisions"))
                .hint("read it with --at and a time")
        } else if revision > self.revision()
            && self.shard().is_none_or(|local| local.map.shard_of_revision(revision) == local.id)
        {
            refused(format!("the last revision is {}: revision {revision} does not exist yet", self.revision()))
        } else if self.shard().is_none()
            && let Some((before, after)) = self.gap_around(revision)?
        {
            refused(format!("revision {revision} never existed"))
                .hint(format!("the nearest in the history are {before} and {after}"))
        } else {
            return Ok(self.check_not_moved(name, revision));
        }))
    }

    fn missing_past_table(&self, name: &str, revision: u64) -> Failure {
        let hint = match self.view_named(name) {
            Some(_) => "a view has no past of its own; read its tables, or use --at",
            None if name.to_ascii_lowercase().starts_with("sqlite_") => {
                "the catalog cannot be read at an earlier revision"
            }
            None => "a table that was purged since is not available; a backup may have it: ddb restore --table",
        };
        Failure::new(Code::TableNotFound, format!("table \"{name}\" does not exist as of revision {revision}"))
            .hint(hint)
    }
}

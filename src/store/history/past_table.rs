//! Single tables as of an earlier revision, which a statement can read beside those of today.
//!
//! Unlike other views of the past, each keeps its unique indexes, so that a join by a key looks each row up. Their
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

/// What differs in a table from today: its rows, and the entries of its unique indexes.
struct Overlay {
    /// Its last schema, and the indexes that it has had unchanged since.
    last: Arc<Table>,
    indexes: Vec<Index>,
    rows: PastRows,
    entries: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
    /// The memory for the entries.
    bytes: usize,
}

impl Overlay {
    /// One for each of these tables, by id.
    fn of_all(view: &View, tables: &BTreeMap<u32, Arc<Table>>) -> Result<BTreeMap<u32, Overlay>, StoreError> {
        let retained = retained_tables(view.snapshot())?.into_iter().map(|(_, table)| Arc::new(table));
        let mut overlays = BTreeMap::new();
        for last in view.snapshot().schemas.values().cloned().chain(retained) {
            let Some(then) = tables.get(&last.id) else { continue };
            // The columns of other tables can change their types, and with them their entries.
            let has_same_types = then.is_exact() || then.revision == last.revision;
            let is_kept = |index: &&Index| {
                has_same_types && index.unique && index.state == IndexState::Ready && last.indexes.contains(index)
            };
            let indexes = then.indexes.iter().filter(is_kept).cloned().collect();
            let overlay = Overlay { last, indexes, rows: PastRows::new(view), entries: BTreeMap::new(), bytes: 0 };
            overlays.insert(then.id, overlay);
        }
        Ok(overlays)
    }

    fn memory(&self, revision: u64) -> Result<usize, Failure> {
        Ok(self.rows.memory(revision)? + self.bytes)
    }

    /// Takes the next change of a row.
    fn add(&mut self, view: &View, then: &Table, row: LoggedRow<'_>) -> Result<(), StoreError> {
        let Overlay { last, indexes, .. } = self;
        if !self.rows.add(row) || indexes.is_empty() {
            return Ok(());
        }
        let key = RowKey(row.key.to_vec());
        let earlier = row.before.map(|record| RowRecord::read(view.snapshot().file(), then, record)).transpose()?;
        let current = view.row(last, &key)?;
        for index in &*indexes {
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

    fn finish(self, view: &View) -> Result<MemTable, StoreError> {
        let past = self.rows.finish(view)?;
        for (key, value) in &self.entries {
            past.insert(0, [Hashed { hash: past.hash(key), key, value: value.as_deref() }]);
        }
        Ok(past)
    }
}

/// The names as these tables have them. One that a table has exactly stays.
fn spelled(names: &[&str], tables: &BTreeMap<u32, Arc<Table>>) -> Vec<String> {
    let exact: BTreeSet<&str> = tables.values().map(|table| table.name.as_str()).collect();
    let in_other_case = |name: &str| tables.values().find(|table| table.name.eq_ignore_ascii_case(name));
    let spell = |name: &&str| match exact.contains(name) {
        true => name.to_string(),
        false => in_other_case(name).map_or_else(|| name.to_string(), |table| table.name.clone()),
    };
    names.iter().map(spell).collect()
}

impl View {
    /// The tables that had these names, in any case, at a revision. The history is read once for all of them. `reserve` is
    /// as for `at`.
    ///
    /// # Errors
    /// The store cannot be read. The inner failure: those of `at`; there was no such table or revision; `forbidden`.
    pub fn past_tables(
        &self,
        names: &[&str],
        revision: u64,
        reserve: impl Fn(usize) -> Result<(), Failure> + Send + Sync + 'static,
    ) -> Result<Result<Vec<PastTable>, Failure>, StoreError> {
        if (self.snapshot().past.is_some() || self.is_speculative())
            && let Some(latest) = self.latest()
        {
            return latest.read_like(self).past_tables(names, revision, reserve);
        }
        let wanted: BTreeSet<String> = names.iter().map(|name| name.to_ascii_lowercase()).collect();
        let mut candidates = self.schemas_at(revision, &PastScope::Named(BTreeSet::new()))?;
        candidates.retain(|_, table| wanted.contains(&table.name.to_ascii_lowercase()) && self.may_see(&table.name));
        let names = spelled(names, &candidates);
        for name in &names {
            if let Err(failure) = self.check_past_table(name, revision)? {
                return Ok(Err(failure));
            }
        }
        let (mut overlays, mut bytes) = (Overlay::of_all(self, &candidates)?, 0);
        let tables =
            self.tables_at(revision, &PastScope::Tables(names.iter().cloned().collect()), |then, _, row| {
                let Some(overlay) = overlays.get_mut(&then.id) else { return Ok(Ok(())) };
                bytes -= overlay.memory(revision).unwrap_or(0);
                overlay.add(self, then, row)?;
                Ok(overlay.memory(revision).and_then(|own| {
                    bytes += own;
                    reserve(bytes)
                }))
            })?;
        let stored = match tables {
            Ok(tables) => tables.readable.into_values().rev().filter(|table| table.view().is_none()),
            Err(failure) => return Ok(Err(failure)),
        };
        let mut by_name: BTreeMap<String, Arc<Table>> = stored.map(|table| (table.name.clone(), table)).collect();
        let (reservation, mut found) = (Arc::new(reserve), Vec::new());
        for name in &names {
            let table = by_name.remove(name);
            let Some((overlay, mut table)) = table.and_then(|table| Some((overlays.remove(&table.id)?, table))) else {
                return Ok(Err(self.missing_past_table(name, revision)));
            };
            Arc::make_mut(&mut table).indexes.clone_from(&overlay.indexes);
            let view = self.with(revision, [table.clone()].into_iter(), overlay.finish(self)?, reservation.clone());
            found.push(PastTable { view, table });
        }
        Ok(Ok(found))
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

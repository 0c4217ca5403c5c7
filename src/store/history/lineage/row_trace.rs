//! Follows the rows of exact tables from one revision to a later one.
//!
//! Keys change, and are used again, so two states of a table cannot tell which rows are the same. The change log can: a
//! row is the same while it shows only updates of its rowid. This replays the log, and keeps the exceptions to "the same
//! rowid", so its memory grows with the rows that were inserted or deleted.
//!
//! A rebuild inserts all rows into another table. There each is found by its key, once. The copy that the undo of a
//! migration makes has the rowids from before that migration instead. A row that an undo brings back is the deleted one.
//!
//! Nothing connects a deletion with an insert. If one revision has both, that is reported as a `Replacement`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::ancestry::Ancestry;
use super::deleted_rows::{DeletedRow, DeletedRows, Restored, RowDigest, UndoWrite};
use super::successions::{identity, locate};
use crate::history::changes::Records;
use crate::history::past_schemas::schemas_after;
use crate::tables::{Logged, LoggedRow, RowRecord, TableChange, decode, row_revision};
use crate::{StoreError, View};
use ddb_model::{Failure, RowKey, RowMigration, Table, Value};

/// The memory for an entry of a map.
const ENTRY_BYTES: usize = 64;

/// A row that was inserted when another one went, and which may be the same.
#[derive(Clone)]
pub struct Replacement {
    /// The revision that inserted it.
    pub revision: u64,
    /// Its name.
    pub row: String,
}

/// Where a row has last been seen.
#[derive(Clone, Copy)]
enum Place {
    At { stage: usize, rowid: i64 },
    Deleted { revision: u64 },
}

/// The revision that is replayed.
#[derive(Clone, Copy, Default)]
struct Revision {
    number: u64,
    is_undo: bool,
    /// For the undo of a migration: the revision before that, and its last one.
    migration: Option<(u64, u64)>,
}

/// One of the tables that the rows go through.
#[derive(Default)]
pub(super) struct Stage {
    /// Oldest first, and never empty.
    pub(super) schemas: Vec<Arc<Table>>,
    pub(super) named_at: u64,
    /// The last revision that may have copied rows into it.
    pub(super) filled_until: u64,
    /// The stage whose rowids it has.
    numbering: usize,
    /// The origins of its rows. One that is not listed has its own rowid in the first stage, and none in another.
    origins: BTreeMap<i64, Option<i64>>,
    /// The first row that it was filled with, and that the stage before did not have.
    unmatched: Option<Replacement>,
    /// The revisions that have updated its rows, if it has no rowids.
    updates: BTreeSet<u64>,
    last_change: u64,
}

impl Stage {
    pub(super) fn schema_at(&self, revision: u64) -> &Arc<Table> {
        self.schemas.iter().rfind(|table| table.revision <= revision).unwrap_or(&self.schemas[0])
    }

    pub(super) fn last_schema(&self) -> &Arc<Table> {
        self.schema_at(u64::MAX)
    }
}

/// A row as a write has found or left it.
struct Version {
    table: Arc<Table>,
    rowid: i64,
    values: Vec<Value>,
}

/// What has become of the rows of a table. The *origin* of a row is the rowid that it had at the first revision.
#[derive(Default)]
pub struct RowTrace {
    /// Empty if the later table does not descend from the earlier one.
    stages: Vec<Stage>,
    /// By origin, unless the row is still where it was.
    places: BTreeMap<i64, Place>,
    deleted: DeletedRows,
    /// The first new row of the last revision that had one, and the last revision that deleted a row with an origin.
    inserted: Option<Replacement>,
    deleted_at: u64,
    /// By the revisions that did both.
    replacements: BTreeMap<u64, Replacement>,
    /// By origin: the rows that an undo may have brought back.
    unclear: BTreeMap<i64, Replacement>,
}

impl RowTrace {
    /// The origin of a row of the later table; `None` for a new row. It may also be a rowid that no row had.
    pub fn earlier(&self, rowid: i64) -> Option<i64> {
        self.origin(self.stages.len().checked_sub(1)?, rowid)
    }

    /// The rowid in the later table of the row with this origin; `None` if it is gone.
    pub fn later(&self, origin: i64) -> Option<i64> {
        match self.place(origin) {
            Place::At { stage, rowid } if stage + 1 == self.stages.len() => Some(rowid),
            _ => None,
        }
    }

    /// For a row that is gone, one that may be the same.
    pub fn replacement(&self, origin: i64) -> Option<&Replacement> {
        match self.place(origin) {
            Place::At { stage, .. } => self.stages.get(stage + 1)?.unmatched.as_ref(),
            Place::Deleted { revision } => self.replacements.get(&revision).or(self.unclear.get(&origin)),
        }
    }

    fn origin(&self, stage: usize, rowid: i64) -> Option<i64> {
        self.stages[stage].origins.get(&rowid).copied().unwrap_or((stage == 0).then_some(rowid))
    }

    fn place(&self, origin: i64) -> Place {
        self.places.get(&origin).copied().unwrap_or(Place::At { stage: 0, rowid: origin })
    }

    fn stage_of(&self, origin: i64) -> Option<usize> {
        if let Place::At { stage, .. } = self.place(origin) { Some(stage) } else { None }
    }

    fn bytes(&self) -> usize {
        let in_stages: usize = self.stages.iter().map(|stage| stage.origins.len() + stage.updates.len()).sum();
        let replaced = 2 * (self.replacements.len() + self.unclear.len());
        (in_stages + self.places.len() + replaced) * ENTRY_BYTES + self.deleted.bytes
    }

    fn read(&self, view: &View, stage: usize, at: u64, rowid: i64, record: &[u8]) -> Result<Version, StoreError> {
        let table = self.stages[stage].schema_at(at).clone();
        let row = RowRecord::read(view.snapshot().file(), &table, record)?.into_row(&table, &RowKey::int(rowid));
        Ok(Version { table, rowid, values: row.values })
    }

    fn digest(&self, stage: usize, row: &Version) -> Result<RowDigest, StoreError> {
        RowDigest::new(&row.table, self.stages[stage].numbering, row.rowid, &row.values)
    }

    fn add(&mut self, view: &View, stage: usize, revision: Revision, row: LoggedRow<'_>) -> Result<(), StoreError> {
        let Ok(rowid) = row.key.try_into().map(RowKey::number) else { return Ok(()) };
        self.stages[stage].last_change = revision.number;
        match (row.before, row.after) {
            // An undo deletes rows that exchange unique values, and inserts them again.
            (Some(before), Some(after)) if revision.is_undo || row.tombstone.is_none() => {
                if !self.stages[stage].last_schema().has_rowid() {
                    self.stages[stage].updates.insert(revision.number);
                }
                if !revision.is_undo || self.deleted.is_empty() {
                    return Ok(());
                }
                let version = self.read(view, stage, revision.number, rowid, after)?;
                let overwrites = Some(row_revision(view.snapshot().file(), before)?);
                if let Some(origin) = self.restore(stage, revision, &version, overwrites)? {
                    self.delete(view, stage, revision, rowid, row, true)?;
                    self.settle(stage, revision, &version, origin);
                }
                Ok(())
            }
            (_, after) => {
                self.delete(view, stage, revision, rowid, row, false)?;
                after.map_or(Ok(()), |after| self.insert(view, stage, revision, rowid, after))
            }
        }
    }

    /// Removes the row that a change has found, if there was one.
    fn delete(
        &mut self,
        view: &View,
        stage: usize,
        revision: Revision,
        rowid: i64,
        row: LoggedRow<'_>,
        is_exchanged: bool,
    ) -> Result<(), StoreError> {
        let Some(before) = row.before else { return Ok(()) };
        // A row that has been copied lives on in the copy.
        let origin = self.origin(stage, rowid).filter(|origin| self.stage_of(*origin) == Some(stage));
        let mut is_kept = false;
        if origin.is_some() || is_exchanged || !self.deleted.is_empty() {
            let digest = self.digest(stage, &self.read(view, stage, revision.number - 1, rowid, before)?)?;
            let deleted =
                DeletedRow { origin, revision: revision.number, stage, is_first: row.tombstone == Some(0), digest };
            is_kept = self.deleted.add(deleted, is_exchanged);
        }
        if is_kept {
            self.stages[stage].origins.insert(rowid, None);
        } else {
            self.stages[stage].origins.remove(&rowid);
        }
        if let Some(origin) = origin {
            self.places.insert(origin, Place::Deleted { revision: revision.number });
            self.deleted_at = revision.number;
            self.note_replacement();
        }
        Ok(())
    }

    fn note_replacement(&mut self) {
        if let Some(inserted) = self.inserted.as_ref().filter(|inserted| inserted.revision == self.deleted_at) {
            self.replacements.entry(inserted.revision).or_insert_with(|| inserted.clone());
        }
    }

    fn insert(
        &mut self,
        view: &View,
        stage: usize,
        revision: Revision,
        rowid: i64,
        record: &[u8],
    ) -> Result<(), StoreError> {
        let is_filling = revision.number <= self.stages[stage].filled_until;
        let is_named = self.inserted.as_ref().is_some_and(|inserted| inserted.revision == revision.number);
        if is_named && !is_filling && !revision.is_undo {
            self.stages[stage].origins.insert(rowid, None);
            return Ok(());
        }
        let version = self.read(view, stage, revision.number, rowid, record)?;
        let mut origin = if is_filling { self.copied_from(view, stage, revision, &version)? } else { None };
        if origin.is_none() && revision.is_undo {
            origin = self.restore(stage, revision, &version, None)?.flatten();
        }
        self.settle(stage, revision, &version, origin);
        if origin.is_none() && is_filling {
            self.stages[stage].unmatched.get_or_insert_with(|| version.as_replacement(revision));
        }
        Ok(())
    }

    /// Records the origin of a row that was inserted.
    fn settle(&mut self, stage: usize, revision: Revision, row: &Version, origin: Option<i64>) {
        self.stages[stage].origins.insert(row.rowid, origin);
        match origin {
            Some(origin) => {
                self.places.insert(origin, Place::At { stage, rowid: row.rowid });
                self.unclear.remove(&origin);
            }
            None if self.inserted.as_ref().is_some_and(|inserted| inserted.revision == revision.number) => {}
            None => {
                self.inserted = Some(row.as_replacement(revision));
                self.note_replacement();
            }
        }
    }

    /// If an undo has brought back a deleted row, the origin of that.
    fn restore(
        &mut self,
        stage: usize,
        revision: Revision,
        row: &Version,
        overwrites: Option<u64>,
    ) -> Result<Option<Option<i64>>, StoreError> {
        let digest = &self.digest(stage, row)?;
        Ok(match self.deleted.restore(&UndoWrite { digest, stage, migration: revision.migration, overwrites }) {
            Restored::Other => None,
            Restored::Row(origin) => Some(origin),
            Restored::Unclear(origins) => {
                self.unclear.extend(origins.into_iter().map(|origin| (origin, row.as_replacement(revision))));
                None
            }
        })
    }

    /// The origin of a row with which a copy is filled.
    fn copied_from(
        &mut self,
        view: &View,
        stage: usize,
        revision: Revision,
        row: &Version,
    ) -> Result<Option<i64>, StoreError> {
        let previous = stage - 1;
        let reverted = revision.migration.and_then(|(start, end)| {
            Some((self.stages[..stage].iter().rposition(|own| own.named_at <= start)?, start, end))
        });
        let Some((base, start, end)) = reverted else { return self.copied_by_key(view, previous..stage, row) };
        if !row.table.has_rowid() {
            // The keys of today may not be those of the copy.
            let has_updates = self.stages[base].updates.range(start + 1..=end).next().is_some();
            return if has_updates { Ok(None) } else { self.copied_by_key(view, base..stage, row) };
        }
        self.stages[stage].numbering = self.stages[base].numbering;
        let Some(origin) = self.origin(base, row.rowid) else { return Ok(None) };
        let is_same = match self.stage_of(origin) {
            Some(own) if own == previous => true,
            // The migration has left it behind. It returns, unless a later row has its key.
            Some(own) if own < previous => match self.key_in(previous, stage, row) {
                Some(key) => self.holder(view, previous, &key)?.is_none(),
                None => self.stages[previous].last_change <= end,
            },
            _ => false,
        };
        Ok(is_same.then_some(origin))
    }

    /// The origin of the row with the same key in the last of these stages that has one, unless that has been copied.
    fn copied_by_key(
        &self,
        view: &View,
        stages: std::ops::Range<usize>,
        row: &Version,
    ) -> Result<Option<i64>, StoreError> {
        for source in stages.clone().rev() {
            let Some(key) = self.key_in(source, stages.end, row) else { break };
            if let Some(rowid) = self.holder(view, source, &key)? {
                return Ok(self.origin(source, rowid).filter(|origin| self.stage_of(*origin) == Some(source)));
            }
        }
        Ok(None)
    }

    /// The key of a row of `stage`, as a row of `source`. `None` unless both have a key of the same columns, by the names
    /// with which the later table was created.
    fn key_in(&self, source: usize, stage: usize, row: &Version) -> Option<Vec<Value>> {
        let (old, created) = (self.stages[source].last_schema(), &self.stages[stage].schemas[0]);
        let (old_key, key) = (identity(old), identity(&row.table));
        let back = RowMigration::by_name(created, old, |_| Value::Null);
        let (mut own, mut values) = (vec![Value::Null; created.columns.len()], vec![Value::Null; old.columns.len()]);
        for place in old_key.iter().copied() {
            let source = back.source(place)?;
            let now = row.table.place_of(created.columns[source].id).filter(|now| key.contains(now))?;
            own[source].clone_from(&row.values[now]);
            values[place] = back.value(old, place, &own).unwrap_or(Value::Null);
        }
        (!key.is_empty() && key.len() == old_key.len()).then_some(values)
    }

    /// The rowid of the row that had a key when its table was dropped.
    fn holder(&self, view: &View, stage: usize, key: &[Value]) -> Result<Option<i64>, StoreError> {
        let table = self.stages[stage].last_schema();
        let row = locate(view, table, key)?.map(|key| view.row(table, &key)).transpose()?.flatten();
        Ok(row.and_then(|row| if let Value::Int(rowid) = row.id { Some(rowid) } else { None }))
    }
}

impl Version {
    fn as_replacement(&self, revision: Revision) -> Replacement {
        Replacement { revision: revision.number, row: self.table.row_name(&RowKey::int(self.rowid), &self.values) }
    }
}

impl Ancestry<'_> {
    /// The tables from `earlier` to `later`, without those that existed only within a transaction.
    pub(super) fn stages(&mut self, earlier: u32, later: &Arc<Table>) -> Result<Vec<Stage>, StoreError> {
        let Some(copies) = self.copies(earlier, later.id)? else { return Ok(Vec::new()) };
        let (mut stages, mut dropped_at) = (Vec::new(), 0);
        for (id, named_at) in [(earlier, self.after)].into_iter().chain(copies) {
            let stored = schemas_after(self.view.snapshot(), id, self.after)?.map(|table| table.map(Arc::new));
            let mut schemas = stored.collect::<Result<Vec<_>, _>>()?;
            if id == later.id && schemas.last().is_none_or(|last| last.revision <= later.revision) {
                schemas.push(later.clone());
            }
            let ends_at = if id == later.id { u64::MAX } else { self.view.dropped_at(id)?.unwrap_or(0) };
            if schemas.first().is_some_and(|first| first.revision < ends_at) {
                let filled_until = if id == earlier { 0 } else { named_at.max(dropped_at) };
                stages.push(Stage { schemas, named_at, filled_until, numbering: stages.len(), ..Stage::default() });
                dropped_at = ends_at;
            }
        }
        Ok(stages)
    }

    /// Follows the rows up to the revision `end`, from the id of each table to the later table beside it. `reserve` is told
    /// how much memory the traces take as they grow.
    ///
    /// # Errors
    /// The store cannot be read. The inner failure is that of `reserve`.
    pub fn trace_rows(
        &mut self,
        tables: &[(u32, Arc<Table>)],
        end: u64,
        mut reserve: impl FnMut(usize) -> Result<(), Failure>,
    ) -> Result<Result<Vec<RowTrace>, Failure>, StoreError> {
        let (mut traces, mut owners) = (Vec::new(), BTreeMap::new());
        for (earlier, later) in tables {
            let stages = self.stages(*earlier, later)?;
            owners.extend(stages.iter().enumerate().map(|(stage, own)| (own.schemas[0].id, (traces.len(), stage))));
            traces.push(RowTrace { stages, ..RowTrace::default() });
        }
        let (view, mut revision, mut bytes) = (self.view, Revision::default(), 0);
        let (mut records, file) = (Records::new(view.snapshot(), self.after)?, view.snapshot().file());
        while let Some(record) = records.next()?.filter(|record| record.head.revision <= end && !owners.is_empty()) {
            if !record.head.is_continuation {
                revision = Revision { number: record.head.revision, is_undo: record.head.is_undo, migration: None };
            }
            record.for_each(file, |change| {
                match change {
                    Logged::Table { change: TableChange::Undo, schema, .. } => {
                        revision = Revision { is_undo: true, migration: Some(decode(file, schema)?), ..revision };
                    }
                    Logged::Row(row) if let Some(&(trace, stage)) = owners.get(&row.table) => {
                        let trace: &mut RowTrace = &mut traces[trace];
                        bytes -= trace.bytes();
                        trace.add(view, stage, revision, row)?;
                        bytes += trace.bytes();
                    }
                    _ => {}
                }
                Ok(())
            })?;
            if let Err(failure) = reserve(bytes) {
                return Ok(Err(failure));
            }
        }
        Ok(Ok(traces))
    }
}

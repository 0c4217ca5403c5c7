//! Reads the selected changes, and decides for each row what an undo does to it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use xxhash_rust::xxh3::xxh3_64;

use super::merge_columns::{Update, find_undone_rows};
use super::plan_memory::PlanMemory;
use super::precheck::UndoError;
use super::rebuilds::{NewRowids, gone_warning, lost_places};
use super::revert::{Revert, with_generated};
use super::select_changes::{RowHash, Survey, row_hash};
use super::walk::{Position, Walk};
use crate::history::changes::{Records, row_change};
use crate::history::lineage::locate;
use crate::tables::{decode, encode, keys};
use crate::{StoreError, View};
use ddb_model::{Code, Failure, MigrationError, Row, RowKey, RowMigration, Table, Unfit, Value};

/// What an undo does to a row.
pub(super) enum Verdict {
    Revert(Revert),
    /// Nothing, as an earlier undo has reverted it. The failure is for an undo that finds no other rows.
    Reverted(Failure),
    /// Nothing, for this reason.
    Conflict(Failure),
}

/// A selected change, in today's columns.
struct Change {
    position: Position,
    /// Whether its primary key has not survived a rebuild.
    is_unmatched: bool,
    table: Arc<Table>,
    key: RowKey,
    /// The revision of the row that it found, if there was one.
    found: Option<u64>,
    before: Result<Option<Vec<Value>>, MigrationError>,
    after: Result<Option<Vec<Value>>, MigrationError>,
    /// A column in which it changed a value, and whose name another column has taken since.
    replaced_column: Option<String>,
}

/// All selected changes of a row.
#[derive(Clone)]
struct Span {
    first: Position,
    last: u64,
    /// Whether the last one left a row, and a hash of its values unless they do not fit today's columns.
    exists: bool,
    values: Option<u64>,
    /// Whether a change that is not selected lies between two of them.
    is_interrupted: bool,
    /// Set if columns are merged, and all of them are updates.
    update: Option<Update>,
    /// That of any of its changes.
    replaced_column: Option<String>,
}

fn values_hash(values: &[Value]) -> Result<u64, StoreError> {
    Ok(xxh3_64(&encode("", &values)?))
}

impl Change {
    /// The span that ends with this change.
    fn after(&self, earlier: Option<Span>, merges_columns: bool) -> Result<Span, StoreError> {
        let values = self.after.as_ref().ok().and_then(Option::as_deref).map(values_hash).transpose()?;
        let follows = |span: &Span| self.found == span.exists.then_some(span.last);
        let update = match (&self.before, &self.after) {
            (Ok(Some(before)), Ok(Some(after))) if merges_columns => {
                Update::new(&self.table, self.position.revision, before, after)
            }
            _ => None,
        };
        Ok(Span {
            first: earlier.as_ref().map_or(self.position, |span| span.first),
            last: self.position.revision,
            exists: self.after != Ok(None),
            values,
            is_interrupted: earlier.as_ref().is_some_and(|span| span.is_interrupted || !follows(span)),
            replaced_column: earlier
                .as_ref()
                .and_then(|span| span.replaced_column.clone())
                .or(self.replaced_column.clone()),
            update: match earlier {
                Some(span) => span.update.zip(update).and_then(|(earlier, later)| earlier.then(later)),
                None => update,
            },
        })
    }

    fn hash(&self) -> RowHash {
        row_hash(self.table.id, &self.key.0)
    }
}

impl Span {
    fn memory(&self) -> usize {
        2 * size_of::<(RowHash, Span)>() + self.update.as_ref().map_or(0, Update::memory)
    }
}

/// The schema that a write found, and its migration to today's.
#[derive(Clone)]
struct PastSchema {
    /// The revision of the last write for which it was looked up.
    revision: u64,
    table: Arc<Table>,
    migration: Arc<RowMigration>,
    /// The places of the columns that `ALTER TABLE` has dropped since.
    dropped: Arc<[usize]>,
}

/// The source of verdicts, which gives the same ones each time that it is walked.
pub(super) struct Judge {
    pub(super) view: View,
    pub(super) survey: Survey,
    merges_columns: bool,
    spans: BTreeMap<RowHash, Span>,
    /// The last schema of each table that was read.
    schemas: BTreeMap<u32, PastSchema>,
    /// The last revision that was looked up, and whether an undo wrote it.
    last_writer: Option<(u64, bool)>,
    /// If columns are merged: the rows that undos have written, with the last revision.
    undone: BTreeMap<RowHash, u64>,
    new_rowids: NewRowids,
    /// The rebuilt tables in which a selected row has another row id than it had.
    pub(super) renumbered: BTreeSet<String>,
    /// The warnings about dropped columns in which a selected change had changed a value, by table and column.
    pub(super) dropped_columns: BTreeMap<(u32, String), String>,
    /// The rows that an earlier pass of the check has found to have a conflict.
    pub(super) left: BTreeSet<RowHash>,
}

impl Judge {
    pub(super) fn new(
        view: View,
        survey: Survey,
        merges_columns: bool,
        memory: &mut PlanMemory<'_>,
    ) -> Result<Judge, UndoError> {
        let mut judge = Judge {
            undone: if merges_columns { find_undone_rows(&view, &survey, memory)? } else { BTreeMap::new() },
            view,
            survey,
            merges_columns,
            spans: BTreeMap::new(),
            schemas: BTreeMap::new(),
            last_writer: None,
            new_rowids: NewRowids::default(),
            renumbered: BTreeSet::new(),
            dropped_columns: BTreeMap::new(),
            left: BTreeSet::new(),
        };
        let mut rewritten = std::mem::take(&mut judge.survey.rewritten);
        if !judge.survey.rebuilds.is_empty() {
            rewritten = judge.rewritten_across_rebuilds(memory)?;
        }
        let mut walk = judge.walk_oldest_first();
        while !rewritten.is_empty()
            && let Some(change) = judge.next_change(&mut walk)?
        {
            if rewritten.contains(&change.hash()) {
                let earlier = judge.spans.remove(&change.hash());
                let charged = earlier.as_ref().map_or(0, Span::memory);
                let span = change.after(earlier, merges_columns)?;
                memory.charge(span.memory().saturating_sub(charged))?;
                judge.spans.insert(change.hash(), span);
            }
        }
        Ok(judge)
    }

    /// The current rows with more than one selected change. Across a rebuild, several logged rows may have become one.
    fn rewritten_across_rebuilds(&mut self, memory: &mut PlanMemory<'_>) -> Result<BTreeSet<RowHash>, UndoError> {
        let mut seen = BTreeSet::new();
        let mut rewritten = BTreeSet::new();
        let mut walk = self.walk_oldest_first();
        while let Some(change) = self.next_change(&mut walk)? {
            if seen.insert(change.hash()) || rewritten.insert(change.hash()) {
                // It may also have got an entry in `new_rowids`.
                memory.charge_items::<[RowHash; 3]>(1)?;
            }
        }
        Ok(rewritten)
    }

    /// Whether foreign keys connect selected rows, or may.
    pub(super) fn has_keys(&self) -> Result<bool, StoreError> {
        self.survey.tables.values().try_fold(false, |any, table| Ok(any || self.view.has_keys(table)?))
    }

    /// Whether a trigger uses one of the tables.
    pub(super) fn has_triggers(&self) -> bool {
        self.view.triggers().any(|(_, trigger)| self.survey.tables.values().any(|table| trigger.uses(&table.name)))
    }

    /// A walk from the newest segment to the oldest.
    pub(super) fn walk(&self) -> Walk {
        Walk::new(self.view.snapshot(), self.survey.segments.clone())
    }

    fn walk_oldest_first(&self) -> Walk {
        Walk::new(self.view.snapshot(), self.survey.segments.iter().rev().cloned().collect())
    }

    /// The verdict on the next row; `None` at the end.
    pub(super) fn next(&mut self, walk: &mut Walk) -> Result<Option<Verdict>, StoreError> {
        while let Some(change) = self.next_change(walk)? {
            let row = change.hash();
            let Some(mut verdict) = self.judge(change)? else { continue };
            if let Verdict::Revert(revert) = &verdict
                && self.left.contains(&row)
            {
                let message = format!("{} depends on a row with a conflict; nothing was written", revert.name());
                verdict = Verdict::Conflict(Failure::new(Code::ConditionFailed, message));
            }
            if let Verdict::Conflict(_) = verdict {
                self.survey.key_changes.add_conflict(row);
            }
            return Ok(Some(verdict));
        }
        Ok(None)
    }

    /// The next row that has no conflict of its own.
    pub(super) fn next_revert(&mut self, walk: &mut Walk) -> Result<Option<Revert>, StoreError> {
        while let Some(verdict) = self.next(walk)? {
            if let Verdict::Revert(revert) = verdict {
                return Ok(Some(revert));
            }
        }
        Ok(None)
    }

    /// Reads rows again that a walk has returned, in the order of `positions`.
    pub(super) fn reverts_at(&mut self, positions: impl Iterator<Item = Position>) -> Result<Vec<Revert>, StoreError> {
        let in_log_order: BTreeMap<Position, usize> = positions.zip(0..).collect();
        let mut walk = Walk::new(self.view.snapshot(), Vec::new());
        let mut reverts = BTreeMap::new();
        for (position, index) in in_log_order {
            walk.seek(position)?;
            let change = self.decode(&walk, position)?;
            let Some(Verdict::Revert(revert)) = self.judge(change)? else {
                return Err(StoreError::damaged(self.view.snapshot().file(), "a row has changed within one view"));
            };
            reverts.insert(index, revert);
        }
        Ok(reverts.into_values().collect())
    }

    fn next_change(&mut self, walk: &mut Walk) -> Result<Option<Change>, StoreError> {
        let Survey { selector, tables, .. } = &self.survey;
        let position = walk.advance(|head, table| selector.selects(head) && tables.contains_key(&table))?;
        position.map(|position| self.decode(walk, position)).transpose()
    }

    fn decode(&mut self, walk: &Walk, position: Position) -> Result<Change, StoreError> {
        let row = walk.row_at(position)?;
        let table = self.survey.tables[&row.table].clone();
        let then = self.past_schema(row.table, &table, position.revision)?;
        let key = RowKey(row.key.to_vec());
        let images = row_change(self.view.snapshot().file(), then.table.clone(), row)?;
        let mut replaced_column = None;
        let is_changed = |place: &&usize| {
            let after = images.after.as_ref().map_or(&Value::Null, |row| &row.values[**place]);
            let before = images.before.as_ref().map(|row| &row.values[**place]);
            // A merge would leave the wrong value that a migration has copied.
            before.is_some_and(|before| before != after && (*before != Value::Null || self.merges_columns))
        };
        for name in then.dropped.iter().filter(is_changed).map(|place| &then.table.columns[*place].name) {
            if table.column(name).is_ok_and(|place| then.migration.source(place).is_none()) {
                replaced_column = Some(name.clone());
            } else {
                let warning = || gone_warning(name, "", &then.table, position.revision);
                self.dropped_columns.entry((row.table, name.clone())).or_insert_with(warning);
            }
        }
        let found = images.before.as_ref().map(|row| row.revision);
        let migrate = |row: Option<Row>| {
            row.map(|row| Ok(with_generated(&table, &key, then.migration.values(&table, &row.values)?))).transpose()
        };
        let before = migrate(images.before);
        let after = migrate(images.after);
        let mut change = Change { position, is_unmatched: false, table, key, found, before, after, replaced_column };
        if let Some(rebuilds) = self.survey.rebuilds.get(&row.table) {
            let keeps_rowid = position.revision <= rebuilds.rowids_kept_until;
            self.cross_rebuild(&mut change, &then.migration, rebuilds.revision, keeps_rowid)?;
        }
        Ok(change)
    }

    /// The schema of table `id` that the write of `revision` found, and its migration to `table`.
    fn past_schema(&mut self, id: u32, table: &Arc<Table>, revision: u64) -> Result<PastSchema, StoreError> {
        let known = self.schemas.get(&id);
        if let Some(known) = known.filter(|known| known.revision == revision) {
            return Ok(known.clone());
        }
        let then = if table.id == id && table.revision < revision {
            table.clone()
        } else {
            self.view.schema_at(id, revision - 1)?
        };
        let schema = match known.filter(|known| known.table.revision == then.revision) {
            Some(known) => PastSchema { revision, ..known.clone() },
            None => {
                let rebuilds = self.survey.rebuilds.get(&id);
                let altered = rebuilds.map_or(&**table, |rebuilds| &rebuilds.original);
                let mut migration = self.view.migration(&then, altered)?;
                let dropped =
                    lost_places(&then, altered, &migration).filter(|place| then.generated(*place).is_none()).collect();
                if let Some(rebuilds) = rebuilds {
                    migration = migration.then(rebuilds.migration.clone());
                }
                PastSchema { revision, table: then, migration: migration.into(), dropped }
            }
        };
        self.schemas.insert(id, schema.clone());
        Ok(schema)
    }

    /// Gives a change its row in the rebuilt table, with the values that the migration has put into new columns.
    fn cross_rebuild(
        &mut self,
        change: &mut Change,
        migration: &RowMigration,
        rebuilt_at: u64,
        keeps_rowid: bool,
    ) -> Result<(), StoreError> {
        let Change { table, before, after, .. } = change;
        let Some(image) = after.iter().chain(&*before).flatten().next() else { return Ok(()) };
        // A kept rowid is used by no other row, whereas `REPLACE` gives the key to another.
        let existing = if keeps_rowid { Some(change.key.clone()) } else { locate(&self.view, table, image)? };
        let Some(key) =
            existing.map_or_else(|| self.new_rowids.assign(&self.view, table, image), |key| Ok(Some(key)))?
        else {
            change.is_unmatched = true;
            return Ok(());
        };
        if key != change.key {
            self.renumbered.insert(table.name.clone());
        }
        let current = self.view.row(table, &key)?;
        let row = Revert { position: change.position, current, table: table.clone(), key, target: None, update: None };
        let is_untouched = row.current.as_ref().is_none_or(|current| current.revision <= rebuilt_at)
            || self.is_written_by_undo(&row)?;
        for values in before.iter_mut().chain(after).flatten() {
            if let Some(current) = row.current.as_ref().filter(|_| is_untouched) {
                (0..values.len())
                    .filter(|place| migration.source(*place).is_none())
                    .for_each(|place| values[place].clone_from(&current.values[place]));
            }
            *values = with_generated(table, &row.key, std::mem::take(values));
            // The key may have become the row id, which no update can change back.
            change.is_unmatched |= table.id_column().is_some_and(|place| values[place] != row.key.id(table));
        }
        change.key = row.key;
        Ok(())
    }

    /// `None` for a change that is not the row's first, and for a row that neither existed before nor exists now.
    fn judge(&mut self, change: Change) -> Result<Option<Verdict>, StoreError> {
        let span = match self.spans.get(&change.hash()) {
            Some(span) if span.first != change.position => return Ok(None),
            Some(span) => span.clone(),
            None => change.after(None, self.merges_columns)?,
        };
        let Change { position, table, key, before, is_unmatched, .. } = change;
        let current = self.view.row(&table, &key)?;
        let is_as_written = match &current {
            Some(row) => span.exists && (row.revision == span.last || Some(values_hash(&row.values)?) == span.values),
            None => !span.exists,
        };
        // Messages name a deleted row by the key that it had.
        let target = before.as_ref().ok().filter(|_| current.is_none() && !is_as_written).cloned().flatten();
        let mut revert = Revert { position, table, key, current, target, update: None };
        let is_update = span.exists && revert.current.is_some() && matches!(before, Ok(Some(_)));
        let hint = if is_update && !self.merges_columns { UPDATE_OR_SKIP } else { SKIP };
        let changed = |revert: &Revert, when: &str| {
            let message = format!("{} has changed {when}; nothing was written", revert.name());
            Failure::new(Code::ConditionFailed, message).hint(hint)
        };
        if is_unmatched {
            return Ok(Some(Verdict::Conflict(changed(&revert, "its identity in a rebuild").hint(SKIP))));
        } else if let Some(column) = span.replaced_column.as_ref().filter(|_| before != Ok(None)) {
            return Ok(Some(Verdict::Conflict(replaced(&revert, column, position.revision))));
        } else if span.update.as_ref().is_some_and(Update::is_empty) {
            return Ok(None);
        } else if let Some((update, Row { values, .. })) = span.update.zip(revert.current.as_ref()) {
            if let Some(target) = update.merge(&self.view, &revert.table, &revert.key, values)? {
                return Ok(Some(check_target(Revert { target: Some(target), update: Some(update), ..revert })));
            } else if let Some(place) = update.overwritten_in(values) {
                let failure = changed(&revert, &format!("since, in column \"{}\"", revert.table.columns[place].name));
                let is_undone = update.is_reverted_in(values) && self.undone.get(&revert.hash()) > Some(&span.last);
                return Ok(Some(if is_undone { Verdict::Reverted(failure) } else { Verdict::Conflict(failure) }));
            }
        }
        if span.is_interrupted {
            return Ok(Some(Verdict::Conflict(changed(&revert, "between the selected changes"))));
        }
        if !is_as_written {
            let is_as_before =
                before.as_ref().map(Option::as_ref) == Ok(revert.current.as_ref().map(|row| &row.values));
            let verdict =
                if is_as_before && self.is_written_by_undo(&revert)? { Verdict::Reverted } else { Verdict::Conflict };
            return Ok(Some(verdict(changed(&revert, "since"))));
        }
        revert.target = match before {
            Ok(None) if revert.current.is_none() => return Ok(None),
            Ok(target) => target,
            Err(error) => return Ok(Some(Verdict::Conflict(unfit(&revert, error)))),
        };
        Ok(Some(check_target(revert)))
    }

    /// Whether an undo was the last to write the row.
    fn is_written_by_undo(&mut self, revert: &Revert) -> Result<bool, StoreError> {
        let snapshot = self.view.snapshot();
        let tombstone = keys::tombstone(revert.table.id, &revert.key.0);
        let revision = match &revert.current {
            Some(row) => row.revision,
            None => snapshot.look(&tombstone, |record| decode(snapshot.file(), record))?.unwrap_or(0),
        };
        if self.last_writer.is_none_or(|(last, _)| last != revision) {
            let mut records = Records::new(snapshot, revision.saturating_sub(1))?;
            let is_undo = records.next()?.is_some_and(|record| record.head.revision == revision && record.head.is_undo);
            self.last_writer = Some((revision, is_undo));
        }
        Ok(self.last_writer == Some((revision, true)))
    }
}

/// The hint for a conflict.
pub(super) const SKIP: &str = "--on-conflict skip leaves such rows as they are";

/// The hint for an updated row that has changed since.
const UPDATE_OR_SKIP: &str =
    "--on-conflict update reverts only the changed columns; --on-conflict skip leaves such rows as they are";

/// Checks the values that a row gets against today's constraints.
fn check_target(revert: Revert) -> Verdict {
    let Revert { table, key, target, .. } = &revert;
    let check = |values: &Vec<Value>| {
        let values = &table.with_generated(key, values)?;
        table.check_nulls(values).and_then(|()| table.check_row(key, values))
    };
    match target.as_ref().map(check) {
        Some(Err(refusal)) => Verdict::Conflict(Failure::from(refusal).hint(SKIP)),
        _ => Verdict::Revert(revert),
    }
}

fn replaced(revert: &Revert, column: &str, revision: u64) -> Failure {
    let message = format!("{} had a value in column \"{column}\", which was dropped and added again", revert.name());
    let hint = format!("copy the rows from \"{}@{}\"; {SKIP}", revert.table.name, revision - 1);
    Failure::new(Code::ConditionFailed, format!("{message}; nothing was written")).hint(hint)
}

fn unfit(revert: &Revert, error: MigrationError) -> Failure {
    let why = match error {
        MigrationError::Unfit(Unfit { column, kind, value }) => {
            format!("had {value} in column \"{column}\", which has since changed to {kind}")
        }
        MigrationError::Ambiguous(column) => {
            format!(
                "has no known value for column \"{column}\", which one command has renamed and retyped beside a drop"
            )
        }
    };
    Failure::new(Code::TypeMismatch, format!("{} {why}; nothing was written", revert.name())).hint(SKIP)
}

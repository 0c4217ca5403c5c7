//! Reads the selected changes, and decides for each row what an undo does to it.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ops::Range;
use std::sync::Arc;

use xxhash_rust::xxh3::xxh3_64;

use super::rebuilds::locate;
use super::rebuilds::{NewRowids, primary_key};
use super::select_changes::{RowHash, Survey, row_hash};
use crate::history::changes::{Records, row_change};
use crate::tables::{Logged, decode, encode, keys};
use crate::{StoreError, View};
use ddb_model::{
    Code, Column, Failure, MigrationError, Row, RowKey, RowMigration, THIRD_EDITION, Table, Unfit, Value, excerpt,
    sql_literal,
};

/// A row that goes back to an earlier state.
pub(super) struct Revert {
    pub(super) table: Arc<Table>,
    pub(super) key: RowKey,
    pub(super) current: Option<Row>,
    /// The earlier values, in today's columns; `None` if the row did not exist.
    pub(super) target: Option<Vec<Value>>,
}

impl Revert {
    pub(super) fn hash(&self) -> RowHash {
        row_hash(self.table.id, &self.key.0)
    }

    /// The row, for messages.
    pub(super) fn name(&self) -> String {
        format!("row \"{}\" of table \"{}\"", excerpt(&self.key_text(), 80), self.table.name)
    }

    /// Its primary key with the names of the columns, or else its row id.
    pub(super) fn key_text(&self) -> String {
        let values = self.current.as_ref().map(|row| &row.values).or(self.target.as_ref());
        let pair = |place: usize| Some(format!("{}={}", self.table.columns[place].name, brief(&values?[place])));
        let pairs = primary_key(&self.table).into_iter().filter_map(pair);
        pairs.reduce(|list, pair| format!("{list} {pair}")).unwrap_or_else(|| self.key.text(&self.table))
    }

    /// What happens to the row, as a line for people.
    pub(super) fn describe(&self) -> String {
        const MAX_COLUMNS: usize = 6;
        let (table, current) = (&self.table, self.current.as_ref().map(|row| &row.values));
        let key = [primary_key(table), Vec::from_iter(table.id_column())].concat();
        let column = |(place, column): (usize, &Column)| match (
            current.map(|row| &row[place]),
            self.target.as_ref().map(|row| &row[place]),
        ) {
            (Some(now), Some(then)) => {
                (now != then).then(|| format!("  {}: {} → {}", column.name, brief(now), brief(then)))
            }
            (now, then) => now
                .or(then)
                .filter(|value| **value != Value::Null && !key.contains(&place))
                .map(|value| format!("  {}={}", column.name, brief(value))),
        };
        let verb = match (current, &self.target) {
            (None, _) => "restore",
            (_, None) => "delete",
            _ => "update",
        };
        let mut columns = table.columns.iter().enumerate().filter_map(column);
        let shown: String = columns.by_ref().take(MAX_COLUMNS).collect();
        format!("{verb} {} {}{shown}{}", table.name, self.key_text(), if columns.next().is_some() { "  …" } else { "" })
    }

    /// The approximate bytes of the row as it is, and as it will be.
    pub(super) fn sizes(&self) -> (usize, usize) {
        let size = |values: Option<&Vec<Value>>| values.into_iter().flatten().map(Value::size).sum();
        (size(self.current.as_ref().map(|row| &row.values)), size(self.target.as_ref()))
    }

    /// The columns that its write names. Each takes memory, even for a null.
    pub(super) fn written_columns(&self) -> &[Column] {
        if self.target.is_some() { &self.table.columns } else { &[] }
    }

    /// About the size of the index entries that it may change.
    pub(super) fn index_bytes(&self) -> usize {
        let rows = self.current.iter().map(|row| &row.values).chain(&self.target);
        rows.map(|values| self.table.index_bytes(Some(values))).sum()
    }
}

/// The beginning of a value.
fn brief(value: &Value) -> String {
    let text = if let Value::Text(text) = value { Cow::Borrowed(text) } else { Cow::Owned(sql_literal(value)) };
    text.char_indices().nth(40).map_or_else(|| text.to_string(), |(end, _)| format!("{}…", &text[..end]))
}

/// What an undo does to a row.
pub(super) enum Verdict {
    Revert(Revert),
    /// Nothing, as an earlier undo has reverted it. The failure is for an undo that finds no other rows.
    Reverted(Failure),
    /// Nothing, for this reason.
    Conflict(Failure),
}

impl Verdict {
    pub(super) fn into_revert(self) -> Option<Revert> {
        if let Verdict::Revert(revert) = self { Some(revert) } else { None }
    }
}

/// A selected change, in today's columns.
struct Change {
    revision: u64,
    /// The row as it was logged. Across a rebuild, several may have become one.
    source: RowHash,
    /// Whether its primary key has not survived a rebuild.
    is_unmatched: bool,
    table: Arc<Table>,
    key: RowKey,
    /// The revision of the row that it found, if there was one.
    found: Option<u64>,
    before: Result<Option<Vec<Value>>, MigrationError>,
    after: Result<Option<Vec<Value>>, MigrationError>,
}

/// All selected changes of a row.
#[derive(Clone, Copy)]
struct Span {
    first: (u64, RowHash),
    last: u64,
    /// Whether the last one left a row, and a hash of its values unless they do not fit today's columns.
    exists: bool,
    values: Option<u64>,
    /// Whether a change that is not selected lies between two of them.
    is_interrupted: bool,
}

fn values_hash(values: &[Value]) -> Result<u64, StoreError> {
    Ok(xxh3_64(&encode("", &values)?))
}

/// An old image with the generated columns that were added since. If one fails, `Judge::judge` reports that.
fn with_generated(table: &Table, key: &RowKey, values: Vec<Value>) -> Vec<Value> {
    match table.with_generated(key, &values) {
        Ok(Cow::Owned(computed)) => computed,
        _ => values,
    }
}

impl Change {
    /// The span that ends with this change.
    fn after(&self, earlier: Option<Span>) -> Result<Span, StoreError> {
        let values = self.after.as_ref().ok().and_then(Option::as_deref).map(values_hash).transpose()?;
        let follows = |span: Span| self.found == span.exists.then_some(span.last);
        Ok(Span {
            first: earlier.map_or((self.revision, self.source), |span| span.first),
            last: self.revision,
            exists: self.after != Ok(None),
            values,
            is_interrupted: earlier.is_some_and(|span| span.is_interrupted || !follows(span)),
        })
    }
}

/// The size of decoded rows after which a record is interrupted. With their defaults they may be far larger than it.
const MAX_DECODED_BYTES: usize = 16 << 20;

/// A position in the selected records.
pub(super) struct Walk {
    /// The segments that were not begun; the last one is next.
    segments: Vec<Range<u64>>,
    /// The records of the current segment, and its last revision.
    current: Option<(Records, u64)>,
    /// How many changes of an interrupted record were read.
    resume_at: usize,
}

impl Walk {
    /// The number of segments that were not begun.
    pub(super) fn segments_left(&self) -> usize {
        self.segments.len()
    }
}

/// The source of verdicts, which gives the same ones each time that it is walked.
pub(super) struct Judge {
    pub(super) view: View,
    survey: Survey,
    spans: BTreeMap<RowHash, Span>,
    /// The last schema of each table that was read, and its migration to today's.
    migrations: BTreeMap<u32, (Arc<Table>, Arc<RowMigration>)>,
    /// The last revision that was looked up, and whether an undo wrote it.
    last_writer: Option<(u64, bool)>,
    new_rowids: NewRowids,
}

impl Judge {
    pub(super) fn new(view: View, mut survey: Survey) -> Result<Judge, StoreError> {
        let (rewritten, has_rebuilds) = (std::mem::take(&mut survey.rewritten), !survey.rebuilds.is_empty());
        let mut judge = Judge {
            view,
            survey,
            spans: BTreeMap::new(),
            migrations: BTreeMap::new(),
            last_writer: None,
            new_rowids: NewRowids::default(),
        };
        let mut oldest_first = judge.walk();
        oldest_first.segments.reverse();
        while (has_rebuilds || !rewritten.is_empty())
            && let Some(changes) = judge.next_changes(&mut oldest_first)?
        {
            for change in changes {
                let row = row_hash(change.table.id, &change.key.0);
                if has_rebuilds || rewritten.contains(&row) {
                    judge.spans.insert(row, change.after(judge.spans.get(&row).copied())?);
                }
            }
        }
        Ok(judge)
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
        Walk { segments: self.survey.segments.clone(), current: None, resume_at: 0 }
    }

    /// The verdicts on the rows whose first selected change is in the next record; `None` at the end.
    pub(super) fn next(&mut self, walk: &mut Walk) -> Result<Option<Vec<Verdict>>, StoreError> {
        let Some(changes) = self.next_changes(walk)? else { return Ok(None) };
        changes.into_iter().filter_map(|change| self.judge(change).transpose()).collect::<Result<_, _>>().map(Some)
    }

    fn next_changes(&mut self, walk: &mut Walk) -> Result<Option<Vec<Change>>, StoreError> {
        let snapshot = self.view.snapshot().clone();
        loop {
            let Some((records, end)) = &mut walk.current else {
                let Some(segment) = walk.segments.pop() else { return Ok(None) };
                walk.current = Some((Records::new(&snapshot, segment.start)?, segment.end));
                continue;
            };
            let record = if walk.resume_at > 0 { records.current() } else { records.next() };
            let Some(record) = record?.filter(|record| record.head.revision <= *end) else {
                walk.current = None;
                continue;
            };
            if !self.survey.selector.selects(record.head) {
                continue;
            }
            let (revision, mut changes, mut schemas) = (record.head.revision, Vec::new(), BTreeMap::new());
            let (start, mut bytes) = (std::mem::take(&mut walk.resume_at), 0);
            for (index, change) in record.changes(snapshot.file())?.into_iter().enumerate().skip(start) {
                if bytes >= MAX_DECODED_BYTES {
                    walk.resume_at = index;
                    break;
                }
                let Logged::Row(row) = change else { continue };
                let Some(table) = self.survey.tables.get(&row.table).cloned() else { continue };
                let (then, migration) = match schemas.entry(row.table) {
                    Entry::Occupied(known) => known.into_mut(),
                    Entry::Vacant(new) => new.insert(self.migration(row.table, &table, revision)?),
                };
                let (key, source) = (RowKey(row.key.to_vec()), row_hash(row.table, row.key));
                let rebuilt_at = self.survey.rebuilds.get(&row.table).map(|rebuilds| rebuilds.revision);
                let images = row_change(snapshot.file(), then.clone(), row)?;
                let found = images.before.as_ref().map(|row| row.revision);
                let migrate = |row: Option<Row>| {
                    row.map(|row| Ok(with_generated(&table, &key, migration.values(&table, &row.values)?))).transpose()
                };
                let (before, after) = (migrate(images.before), migrate(images.after));
                let values = before.iter().chain(&after).flatten().flatten();
                bytes += size_of::<Change>() + values.map(|value| size_of::<Value>() + value.size()).sum::<usize>();
                let mut change = Change { revision, source, is_unmatched: false, table, key, found, before, after };
                rebuilt_at.map_or(Ok(()), |rebuilt_at| self.cross_rebuild(&mut change, migration, rebuilt_at))?;
                changes.push(change);
            }
            return Ok(Some(changes));
        }
    }

    /// The schema of table `id` that the write of `revision` found, and its migration to `table`.
    fn migration(
        &mut self,
        id: u32,
        table: &Arc<Table>,
        revision: u64,
    ) -> Result<(Arc<Table>, Arc<RowMigration>), StoreError> {
        let then = if table.id == id && table.revision < revision {
            table.clone()
        } else {
            self.view.schema_at(id, revision - 1)?
        };
        if self.migrations.get(&id).is_none_or(|(known, _)| known.revision != then.revision) {
            let migration = match self.survey.rebuilds.get(&id) {
                Some(rebuilds) => self.view.migration(&then, &rebuilds.original)?.then(rebuilds.migration.clone()),
                None => self.view.migration(&then, table)?,
            };
            self.migrations.insert(id, (then, Arc::new(migration)));
        }
        Ok(self.migrations[&id].clone())
    }

    /// Gives a change its row in the rebuilt table, with the values that the migration has put into new columns.
    fn cross_rebuild(
        &mut self,
        change: &mut Change,
        migration: &RowMigration,
        rebuilt_at: u64,
    ) -> Result<(), StoreError> {
        let Change { table, before, after, .. } = change;
        let Some(image) = after.iter().chain(&*before).flatten().next() else { return Ok(()) };
        let existing = locate(&self.view, table, image)?;
        let Some(key) =
            existing.map_or_else(|| self.new_rowids.assign(&self.view, table, image), |key| Ok(Some(key)))?
        else {
            change.is_unmatched = true;
            return Ok(());
        };
        let row = Revert { current: self.view.row(table, &key)?, table: table.clone(), key, target: None };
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
        let span = match self.spans.get(&row_hash(change.table.id, &change.key.0)) {
            Some(span) if span.first != (change.revision, change.source) => return Ok(None),
            Some(span) => *span,
            None => change.after(None)?,
        };
        let Change { table, key, before, is_unmatched, .. } = change;
        let current = self.view.row(&table, &key)?;
        let is_as_written = match &current {
            Some(row) => span.exists && (row.revision == span.last || Some(values_hash(&row.values)?) == span.values),
            None => !span.exists,
        };
        // Messages name a deleted row by the key that it had.
        let target = before.as_ref().ok().filter(|_| current.is_none() && !is_as_written).cloned().flatten();
        let mut revert = Revert { table, key, current, target };
        let changed = |revert: &Revert, when: &str| {
            let message = format!("{} has changed {when}; nothing was written", revert.name());
            Failure::new(Code::ConditionFailed, message).hint(SKIP)
        };
        if is_unmatched {
            return Ok(Some(Verdict::Conflict(changed(&revert, "its identity in a rebuild"))));
        } else if span.is_interrupted {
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
        Ok(Some(
            match revert.target.as_ref().map(|values| {
                let values = &revert.table.with_generated(&revert.key, values)?;
                revert.table.check_nulls(values).and_then(|()| revert.table.check_row(&revert.key, values))
            }) {
                Some(Err(refusal)) => Verdict::Conflict(Failure::from(refusal).hint(SKIP)),
                _ => Verdict::Revert(revert),
            },
        ))
    }

    /// Whether an undo was the last to write the row. Edition 2 does not record that, so there it may have been.
    fn is_written_by_undo(&mut self, revert: &Revert) -> Result<bool, StoreError> {
        let snapshot = self.view.snapshot();
        let tombstone = keys::tombstone(revert.table.id, &revert.key.0);
        let revision = match &revert.current {
            _ if self.view.edition() < THIRD_EDITION => return Ok(true),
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

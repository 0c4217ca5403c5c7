//! Imports of rows without ids that are matched with existing rows by the table's primary key.
//!
//! The rows get their ids from a view, and are tried there as an ordinary batch. What that has done is proposed as a
//! transaction. It is refused if a matched row has lost its key or a new key is taken, and then planned again. Changes of
//! other columns do not disturb it.
//!
//! Every attempt stores its answer under an idempotency key of its own, and the next one depends only on that answer. So
//! a retry of the request passes through the same attempts.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::bulk::batch_writer::BatchWriter;
use crate::request::{blocking, blocking_trial, store_failure};
use ddb_model::{
    Answer, Applied, Cell, Check, Code, ColumnType, Condition, Counts, Effect, Failure, Filter, Ids, Index, KeyRange,
    MAX_TRANSACTION_BYTES, OnConflict, Op, Operation, OperationEffect, Part, PutMode, PutRow, Row, RowKey, Script,
    ScriptAnswer, Table, Value, Write,
};
use ddb_protocol::is_line_number;
use ddb_store::{Draft, View};
use ddb_world::time_uuid;

/// After this many conflicts, each attempt takes half as many rows as the one before.
const FULL_ATTEMPTS: u32 = 3;
const MAX_ATTEMPTS: u32 = 50;

/// Rows with no ids or unknown ones, for a table with a primary key.
pub(super) struct KeyedBatch {
    pub(super) table: String,
    pub(super) columns: Vec<String>,
    pub(super) rows: Vec<PutRow>,
    pub(super) on_conflict: OnConflict,
}

impl KeyedBatch {
    /// Writes the first rows or all; the counts say how many. Without a name and a digest it is a dry run.
    pub(super) async fn write(self, writer: &mut BatchWriter, key: Option<(String, u128)>) -> Answer {
        let (mut count, batch) = (self.rows.len(), Arc::new(self));
        for attempt in 0..MAX_ATTEMPTS {
            let suffix = if attempt == 0 { String::new() } else { format!("~{attempt}") };
            let key = key.as_ref().map(|(name, digest)| (format!("{name}{suffix}"), *digest));
            let failure = match batch.clone().attempt(writer, count, key).await {
                Ok(Applied { effect: Effect::Scripted { answer: Some(Err(failure)), .. }, .. }) | Err(failure) => {
                    failure
                }
                Ok(Applied { revision, effect }) => {
                    return Ok(Applied { revision, effect: Effect::Imported(counts(effect, count as u64)) });
                }
            };
            let is_too_large = failure.code == Code::TooLarge;
            // The trial has passed, so the table has changed since. The next trial tells whether a line is bad now.
            let is_conflict =
                !is_too_large && matches!(failure.part(), Some((Part::Condition(_) | Part::Operation(_), _)));
            let can_split = is_too_large && count > 1 && failure.line().is_none();
            if !is_conflict && !can_split {
                return Err(failure);
            }
            if can_split || attempt >= FULL_ATTEMPTS {
                count = count.div_ceil(2);
            }
        }
        let message = format!("other writes keep changing the primary keys of table \"{}\"", batch.table);
        Err(Failure { retryable: false, ..Failure::new(Code::Conflict, message) })
    }

    async fn attempt(self: Arc<Self>, writer: &mut BatchWriter, count: usize, key: Option<(String, u128)>) -> Answer {
        let view = writer.session.read_latest(writer.deadline()).await?;
        let (planned_on, now_ms) = (view.clone(), writer.session.group().leaders_time_ms());
        let stored_key = key.as_ref().map(|(name, _)| writer.key_of(name));
        let batch = self.with_defaults(writer, &view, count).await;
        let write = blocking_trial(writer.deadline(), move || {
            let is_answered = planned_on.stored_digests(stored_key).map_err(store_failure)?.iter().any(Option::is_some);
            // Any write under a known key gets the stored answer.
            if is_answered { Ok(answer_only(Ok(Vec::new()))) } else { batch?.plan(&planned_on, count, now_ms) }
        })
        .await?;
        let Some((name, digest)) = key else {
            return writer.session.service.dry_run(view, write, writer.deadline()).await;
        };
        drop(view);
        writer.write(name, digest, write).await
    }

    /// A batch whose first `count` rows have their computed defaults, which may be a part of the key.
    async fn with_defaults(
        self: Arc<Self>,
        writer: &BatchWriter,
        view: &View,
        count: usize,
    ) -> Result<Arc<Self>, Failure> {
        if view.schema_for_write(&self.table).is_none_or(|table| table.computed_defaults().next().is_none()) {
            return Ok(self);
        }
        let (table, columns, rows) = (self.table.clone(), self.columns.clone(), self.rows[..count].to_vec());
        let write = Write::PutRows { table, columns, rows, on_conflict: self.on_conflict };
        match writer.session.with_defaults(view, write, writer.deadline()).await? {
            Write::PutRows { table, columns, rows, on_conflict } => {
                Ok(Arc::new(KeyedBatch { table, columns, rows, on_conflict }))
            }
            other => Err(Failure::internal(format!("a batch has become {other:?}"))),
        }
    }

    /// The write for the first `count` rows.
    fn plan(&self, view: &View, count: usize, now_ms: u64) -> Result<Write, Failure> {
        let table = view.table_to(self.on_conflict.right(), &self.table)?;
        let (rows, targets) = Matcher::new(view, &table, &self.columns, now_ms)?
            .match_rows(&self.rows[..count], self.on_conflict.overwrites())?;
        let too_large = || answer_only(Err(Failure::new(Code::TooLarge, "the rows are too large for one write")));
        if rows.len() < count {
            return Ok(too_large());
        }
        let is_costly = view.has_costly_batches(&table);
        let (table, columns, on_conflict) = (self.table.clone(), self.columns.clone(), self.on_conflict);
        let trial = Write::PutRows { table, columns, rows: rows.clone(), on_conflict };
        if is_costly && view.batch_limit(&self.table, &trial, now_ms).map_err(store_failure)?.is_some() {
            return Ok(too_large());
        }
        match crate::rows::dry_run_write(view, &trial, now_ms).map_err(store_failure)? {
            Ok(Applied { effect: Effect::Imported(counts), .. }) if counts.rows() < count as u64 => Ok(too_large()),
            Ok(_) => Ok(self.transaction(rows.into_iter().zip(targets))),
            Err(failure) if failure.line().is_some() => Ok(answer_only(Err(failure))),
            Err(failure) => Err(failure),
        }
    }

    fn transaction(&self, rows: impl Iterator<Item = (PutRow, Target)>) -> Write {
        let (mut checks, mut operations) = (Vec::new(), Vec::new());
        for (PutRow { row_id, cells, .. }, target) in rows {
            let mode = match (&target, self.on_conflict) {
                (Target::New, _) => PutMode::Insert,
                (_, OnConflict::Update) => PutMode::Update,
                (_, OnConflict::Replace) => PutMode::Replace,
                _ => continue,
            };
            if let Target::Stored(check) = target {
                checks.push(check);
            }
            let cells = cells.into_iter().map(|(column, cell)| (self.columns[column as usize].clone(), cell)).collect();
            operations.push(Operation::Put { table: self.table.clone(), row_id, cells, mode });
        }
        if operations.is_empty() { answer_only(Ok(Vec::new())) } else { Write::Transaction { checks, operations } }
    }
}

/// Whether a batch with row ids has to be written as a `KeyedBatch`: an id is unknown, and its row's key is not.
///
/// Refuses a row whose row id is a line number, and names a stored row with another primary key. Line numbers recur in
/// every file, so such a row may as well be a stranger as the stored one with a new key.
pub(super) async fn needs_matching(writer: &BatchWriter, batch: &str, write: &Write) -> Result<bool, Failure> {
    let Write::PutRows { table, columns, rows, on_conflict } = write.clone() else { return Ok(false) };
    let (view, stored_key) = (writer.session.read_latest(writer.deadline()).await?, writer.key_of(batch));
    let table = view.table_to(on_conflict.right(), &table)?;
    let now_ms = writer.session.group().leaders_time_ms();
    blocking(move || {
        // A retry gets the stored answer, whatever has changed since.
        let is_answered = view.stored_digests(Some(stored_key)).map_err(store_failure)?.iter().any(Option::is_some);
        if is_answered || table.ids() != Ids::Text || table.id_column().is_some() {
            return Ok(is_answered);
        }
        let matcher = Matcher::new(&view, &table, &columns, now_ms)?;
        let mut numbered = rows.iter().filter(|row| on_conflict != OnConflict::Same && is_line_number(&row.row_id));
        numbered.try_for_each(|row| matcher.check_same_key(row))?;
        rows.iter()
            .try_fold(false, |any, row| Ok(any || matcher.find_by_id(row)?.is_none() && matcher.find(row)?.is_some()))
    })
    .await
}

/// The row that a line is written to.
enum Target {
    New,
    /// An existing row, with the condition that it still has its key.
    Stored(Check),
    /// The row of an earlier line of the batch.
    Repeated,
}

/// Gives the lines of a batch their row ids.
struct Matcher<'a> {
    view: &'a View,
    table: &'a Arc<Table>,
    columns: &'a [String],
    index: &'a Index,
    key_columns: Vec<usize>,
    /// For each column of the batch that is in the key, its position in the table.
    places: Vec<Option<usize>>,
    now_ms: u64,
    /// The next new row id, if ids are integers.
    next_id: Option<i64>,
}

impl<'a> Matcher<'a> {
    fn new(view: &'a View, table: &'a Arc<Table>, columns: &'a [String], now_ms: u64) -> Result<Matcher<'a>, Failure> {
        let lost = || Failure::new(Code::BadRequest, format!("table \"{}\" no longer has a primary key", table.name));
        let (index, key_columns) = (table.primary_key().ok_or_else(lost)?, table.key_columns());
        let place = |name: &String| key_columns.iter().copied().find(|place| table.columns[*place].name == *name);
        let places = columns.iter().map(place).collect();
        let next_id = match table.ids() {
            Ids::Int => Some(Draft::new(view).and_then(|mut draft| draft.next_id(table)).map_err(store_failure)??),
            Ids::Text => None,
        };
        Ok(Matcher { view, table, columns, index, key_columns, places, now_ms, next_id })
    }

    /// The rows with their ids, up to as many existing bytes as a transaction may change.
    fn match_rows(&mut self, rows: &[PutRow], overwrites: bool) -> Result<(Vec<PutRow>, Vec<Target>), Failure> {
        let (mut matched, mut earlier, mut bytes) = (Vec::new(), BTreeMap::<Vec<u8>, String>::new(), 0);
        // The key that earlier lines have given each row, by its id.
        let mut keys = BTreeMap::<String, Vec<u8>>::new();
        // New rows keep the order of their lines.
        let mut text_ids: Vec<String> = rows.iter().map(|_| self.table.uuid_as_id(time_uuid(self.now_ms))).collect();
        text_ids.sort_unstable();
        for (mut row, text_id) in rows.iter().cloned().zip(text_ids) {
            let mut stored = self.find_by_id(&row)?.map_or_else(|| self.find(&row), |stored| Ok(Some(stored)))?;
            if stored.is_none()
                && let Some(numeric) = self.with_numeric_key(&row)
                && let Some(found) = self.find(&numeric)?
            {
                (row, stored) = (numeric, Some(found));
            }
            bytes += stored.iter().flat_map(|(_, stored)| &stored.values).map(Value::size).sum::<usize>();
            let entry = self.entry(&row);
            let has_known_id =
                keys.contains_key(&row.row_id) || stored.as_ref().is_some_and(|(id, _)| *id == row.row_id);
            let repeated = if has_known_id {
                Some(&row.row_id).filter(|id| keys.contains_key(*id))
            } else {
                entry.as_ref().and_then(|entry| earlier.get(entry))
            };
            let (row_id, target) = match (repeated, stored.filter(|(id, _)| !keys.contains_key(id))) {
                (Some(row_id), _) => (row_id.clone(), Target::Repeated),
                (None, Some((row_id, stored))) => (row_id.clone(), Target::Stored(self.check(row_id, &stored))),
                (None, None) if !row.row_id.is_empty() => (row.row_id.clone(), Target::New),
                (None, None) if let Some(id) = self.table.computed_id(row.named_cells(self.columns))? => {
                    (id.clone(), Target::New)
                }
                (None, None) => (self.take_id().unwrap_or(text_id), Target::New),
            };
            if let Some(entry) = entry.filter(|_| overwrites || matches!(target, Target::New)) {
                if let Some(former) = keys.insert(row_id.clone(), entry.clone()) {
                    earlier.remove(&former);
                }
                earlier.insert(entry, row_id.clone());
            }
            matched.push((PutRow { row_id, ..row }, target));
            if bytes >= MAX_TRANSACTION_BYTES || self.next_id == Some(i64::MAX) {
                break;
            }
        }
        Ok(matched.into_iter().unzip())
    }

    /// Refuses a row whose key differs from that of the stored row with its id.
    fn check_same_key(&self, row: &PutRow) -> Result<(), Failure> {
        let given = row.cells.iter().filter(|(column, _)| self.places[*column as usize].is_some()).count();
        let has_key = |row: &PutRow| Ok::<_, Failure>(self.find(row)?.is_some_and(|(id, _)| id == row.row_id));
        if given < self.key_columns.len()
            || self.find_by_id(row)?.is_none()
            || has_key(row)?
            || self.with_numeric_key(row).map_or(Ok(false), |numeric| has_key(&numeric))?
        {
            return Ok(());
        }
        let message = format!("row \"{}\" of table \"{}\" has another primary key", row.row_id, self.table.name);
        let hint = "--map row_id= matches rows by their primary key, and --id row_id by their row id";
        Err(Failure::new(Code::RowExists, message).hint(hint).at_line(row.line))
    }

    fn take_id(&mut self) -> Option<String> {
        self.next_id.replace(self.next_id?.saturating_add(1)).map(|id| id.to_string())
    }

    /// The entry of a row in the index; `None` if its key is null or does not fit, which the trial deals with.
    fn entry(&self, row: &PutRow) -> Option<Vec<u8>> {
        let mut values = self.table.defaults_at(self.now_ms);
        for (column, cell) in &row.cells {
            let Some(place) = self.places[*column as usize] else { continue };
            let (mut cell, kind) = (cell.clone(), self.table.columns[place].kind);
            cell.set_time(self.now_ms, || Some(kind));
            values[place] = cell.fit(kind).ok()?;
        }
        let entry = self.index.entry(self.table, &RowKey::int(0), &values).ok()??;
        entry.is_unique.then_some(entry.key)
    }

    /// The stored row with the same id, and that id.
    fn find_by_id(&self, row: &PutRow) -> Result<Option<(String, Row)>, Failure> {
        let Ok(key) = RowKey::new(self.table, &row.row_id) else { return Ok(None) };
        Ok(self.view.row(self.table, &key).map_err(store_failure)?.map(|stored| (row.row_id.clone(), stored)))
    }

    /// The stored row with the same key, and its id.
    fn find(&self, row: &PutRow) -> Result<Option<(String, Row)>, Failure> {
        let Some(from) = self.entry(row) else { return Ok(None) };
        let range = KeyRange { to: Some([&from[..], &[0]].concat()), from };
        let key = self.view.index_scan(self.table, self.index, &[range]).next().transpose().map_err(store_failure)?;
        let Some(key) = key else { return Ok(None) };
        Ok(self.view.row(self.table, &key).map_err(store_failure)?.map(|row| (key.text(self.table), row)))
    }

    /// The row with integers in place of their digits in key columns without a type: CSV does not tell them apart.
    fn with_numeric_key(&self, row: &PutRow) -> Option<PutRow> {
        let mut numeric = None;
        for (at, (column, cell)) in row.cells.iter().enumerate() {
            if self.places[*column as usize].is_some_and(|place| self.table.columns[place].kind == ColumnType::Any)
                && let Cell::Text(text) = cell
                && let Some(number) = text.parse::<i64>().ok().filter(|number| number.to_string() == *text)
            {
                numeric.get_or_insert_with(|| row.clone()).cells[at].1 = Cell::Exact(Value::Int(number));
            }
        }
        numeric
    }

    /// The condition that a row still has its key. If no filter can say that, the whole row has to be unchanged.
    fn check(&self, row_id: String, row: &Row) -> Check {
        let filter = |place: &usize| {
            let mut text = String::new();
            match &row.values[*place] {
                Value::Text(own) => text.clone_from(own),
                value => value.write_json(&mut text),
            }
            Filter::new(&self.table.columns[*place].name, Op::Eq, &text).ok()
        };
        let filters = self.key_columns.iter().map(filter).collect::<Option<Vec<_>>>().filter(|filters| {
            Condition::bind_all_at(filters, self.table, self.now_ms).is_ok_and(|all| Condition::all_pass(&all, row))
        });
        let (table, revision) = (self.table.name.clone(), filters.is_none().then_some(row.revision));
        Check { table, row_id, exists: Some(true), revision, filters: filters.unwrap_or_default() }
    }
}

/// A write that changes nothing, and stores this answer under its idempotency key.
fn answer_only(answer: ScriptAnswer) -> Write {
    let (revision, seen, steps, choices) = Default::default();
    Write::Script(Box::new(Script { revision, seen, steps, choices, answer: Some(answer) }))
}

/// The counts of an attempt for this many rows. Those without an operation were skipped.
fn counts(effect: Effect, rows: u64) -> Counts {
    let results = match effect {
        Effect::Transacted(results) => results,
        // Before an upgrade, an earlier attempt has appended the batch.
        Effect::Imported(counts) => return counts,
        _ => Vec::new(),
    };
    let inserted = results.iter().filter(|result| result.done == OperationEffect::Inserted).count() as u64;
    let written = results.len() as u64;
    Counts { inserted, replaced: written - inserted, skipped: rows.saturating_sub(written) }
}

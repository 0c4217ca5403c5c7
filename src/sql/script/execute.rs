//! Runs statements over a draft of the tables, in order.

use std::collections::HashSet;
use std::sync::{Arc, Mutex, PoisonError};

use rusqlite::Connection;
use rusqlite::types::{ToSqlOutput, ValueRef};

use super::cut::{Statement, Target};
use super::fit;
use super::last_write::LastWrite;
use super::new_ids::NewIds;
use super::statements::{Statements, at_line};
use super::take_next::Taken;
use crate::model::{
    Cell, Code, Column, Effect, Failure, Filter, MAX_SCRIPT_ROWS, MAX_TRANSACTION_BYTES, OnConflict, Operation, Part,
    Precondition, PutMode, PutRow, Refusal, RowKey, Script, SqlColumn, SqlResult, Table, TableRight, Value, Write,
};
use crate::sql::authorizer::Denied;
use crate::sql::cancellation::QueryCancellation;
use crate::sql::error::{ErrorContext, SqlError, bad, ended};
use crate::sql::read_sqlite_file::quoted;
use crate::sql::reads::Reads;
use crate::sql::run::{columns, connect};
use crate::sql::value;
use crate::sql::vtab::{Notes, Present};
use crate::store::{Draft, View};

/// Called for each row of a SELECT, with its columns.
type OnRow<'f> = dyn FnMut(&rusqlite::Row<'_>, &[SqlColumn]) -> Result<(), SqlError> + 'f;

/// The results of running statements.
#[derive(Debug)]
pub struct Done {
    /// The result of each statement.
    pub results: Vec<SqlResult>,
    /// The script to apply, without its answer.
    pub script: Script,
    /// The results for each of the script's choices.
    pub choices: Vec<Vec<SqlResult>>,
    /// The filters that the rows of a queue pass.
    pub filters: Vec<Filter>,
}

/// What statements need besides the tables.
pub struct Given<'a> {
    /// Ends the statements.
    pub gate: &'a Arc<QueryCancellation>,
    /// Generates the ids of rows that have none.
    pub ids: &'a mut NewIds,
    /// The current time, in milliseconds since 1970.
    pub now_ms: u64,
    /// For a queue, the number of rows to offer.
    pub choices: usize,
}

impl Statements {
    /// Runs the statements over a draft of `view`; blocks.
    ///
    /// # Errors
    /// A statement is invalid, a write would be refused, a limit was exceeded, or the store cannot be read.
    pub fn run(&self, view: &View, draft: Draft, given: Given<'_>) -> Result<Done, SqlError> {
        let choices = given.choices;
        let mut run = Run::new(self, view, draft, given)?;
        let seen = |run: &Run<'_>| run.notes.reads.as_ref().map(|reads| reads.seen(view)).transpose();
        let revision = view.revision();
        let taken = match self.all.as_slice() {
            _ if self.rolls_back => None,
            [Statement::Update(own)] => run.take_next(own, choices)?,
            [Statement::Delete(own)] => run.delete_next(own, choices)?,
            _ => None,
        };
        if let Some(Taken { choices, answers, filters }) = taken {
            let (steps, seen) = (Vec::new(), seen(&run)?.unwrap_or_default());
            let results = answers.first().cloned().unwrap_or_default();
            let script = Script { revision, seen, steps, choices, answer: None };
            return Ok(Done { results, script, choices: answers, filters });
        }
        let mut results = Vec::new();
        for (index, (statement, place)) in self.all.iter().zip(&self.places).enumerate() {
            run.place = *place;
            let result = run.statement(statement).map_err(|error| match error {
                SqlError::Refused(failure) if self.all.len() > 1 => {
                    Part::Statement(index).says(at_line(failure, *place)).into()
                }
                error => error,
            })?;
            result.changed.iter().for_each(|rows| run.last.changed(*rows));
            results.push(result);
        }
        let seen = seen(&run)?.unwrap_or_default();
        let steps = if self.rolls_back { Vec::new() } else { together(run.steps) };
        let script = Script { revision, seen, steps, choices: Vec::new(), answer: None };
        Ok(Done { results, script, choices: Vec::new(), filters: Vec::new() })
    }
}

/// Statements that are running.
pub(super) struct Run<'a> {
    pub(super) draft: Draft,
    pub(super) ids: &'a mut NewIds,
    now_ms: u64,
    /// The values of the parameters by name.
    pub(super) given: &'a [(String, Value)],
    /// The number of statements.
    pub(super) count: usize,
    /// The line and column at which the current statement begins.
    place: (usize, usize),
    pub(super) gate: &'a Arc<QueryCancellation>,
    pub(super) notes: Arc<Notes>,
    pub(super) last: LastWrite,
    sqlite: Sqlite,
    pub(super) steps: Vec<Write>,
    /// The numbers of changed rows and of bytes written so far.
    rows: usize,
    bytes: usize,
}

/// An SQLite connection that reads the draft.
struct Sqlite {
    connection: Connection,
    denied: Denied,
    present: Present,
    view: View,
}

/// An internal parameter: its name without the sign before it, and its value.
pub(super) type Bound<'v> = (&'v str, ToSqlOutput<'v>);

impl<'a> Run<'a> {
    fn new(all: &'a Statements, view: &View, draft: Draft, given: Given<'a>) -> Result<Run<'a>, SqlError> {
        let Given { gate, ids, now_ms, .. } = given;
        let notes = notes(&all.words, Reads::default());
        let last = LastWrite::default();
        let sqlite = Sqlite::open(view.clone(), gate, &notes, &last)?;
        let (count, place) = (all.count(), all.places.first().copied().unwrap_or((1, 1)));
        let (given, steps) = (all.given.as_slice(), Vec::new());
        Ok(Run { draft, ids, now_ms, given, count, place, gate, notes, last, sqlite, steps, rows: 0, bytes: 0 })
    }

    fn statement(&mut self, statement: &Statement) -> Result<SqlResult, SqlError> {
        match statement {
            Statement::Read(text) => {
                let (columns, rows) = self.answer(text, &[])?;
                Ok(SqlResult { columns, rows, changed: None })
            }
            Statement::Insert(own) => self.insert(own),
            Statement::Update(own) => self.update(own),
            Statement::Delete(own) => self.delete(own),
            Statement::Declare(own) => self.declare(own),
            // They only enclose the others, and were checked before.
            Statement::Begin
            | Statement::Commit
            | Statement::Rollback
            | Statement::ForeignKeys(_)
            | Statement::Statistics => Ok(SqlResult::default()),
        }
    }

    /// Runs a SELECT, and calls `each` for each row.
    pub(super) fn ask(&self, text: &str, own: &[Bound<'_>], each: &mut OnRow<'_>) -> Result<Vec<SqlColumn>, SqlError> {
        let Sqlite { connection, denied, view, .. } = &self.sqlite;
        // What SQLite runs was put together anew, so its own positions mean nothing to users.
        let place = Some(self.place);
        let scene = ErrorContext { view, gate: self.gate, denied, notes: &self.notes, place };
        let mut statement = connection.prepare_cached(text).map_err(|error| scene.told(&error))?;
        let columns = columns(&statement);
        if columns.is_empty() {
            return Err(bad("there is no SELECT in it", "").into());
        }
        for at in 1..=statement.parameter_count() {
            let name = statement.parameter_name(at).map(|name| name[1..].to_string()).unwrap_or_default();
            let bound = own.iter().find(|(known, _)| *known == name).map(|(_, value)| value.clone());
            let given = || self.given.iter().find(|(known, _)| *known == name).map(|(_, value)| value::given(value));
            let value = bound.or_else(given).unwrap_or(ToSqlOutput::Owned(rusqlite::types::Value::Null));
            statement.raw_bind_parameter(at, value).map_err(|error| scene.told(&error))?;
        }
        let mut rows = statement.raw_query();
        while let Some(row) = rows.next().map_err(|error| scene.told(&error))? {
            each(row, &columns)?;
        }
        if self.gate.ended().is_some() {
            return Err(ended(self.gate).into());
        }
        Ok(columns)
    }

    /// All rows of a SELECT, converted for an answer.
    pub(super) fn answer(&self, text: &str, own: &[Bound<'_>]) -> Result<(Vec<SqlColumn>, Vec<Vec<Value>>), SqlError> {
        let (mut rows, mut bytes) = (Vec::new(), self.bytes);
        let columns = self.ask(text, own, &mut |row, columns| {
            let told = |(at, column): (usize, &SqlColumn)| {
                row.get_ref(at).map_or(Value::Null, |value| value::told(column.kind, value))
            };
            let values: Vec<Value> = columns.iter().enumerate().map(told).collect();
            bytes += values.iter().map(size).sum::<usize>();
            rows.push(values);
            if bytes > 4 * MAX_TRANSACTION_BYTES { Err(answers_too_much()) } else { Ok(()) }
        })?;
        Ok((columns, rows))
    }

    /// The table that a statement changes, if the sender has this right.
    pub(super) fn table(&self, right: TableRight, target: &Target) -> Result<Arc<Table>, SqlError> {
        self.named_for(right, &target.name)
    }

    pub(super) fn named(&self, name: &str) -> Result<Arc<Table>, SqlError> {
        self.named_for(TableRight::Read, name)
    }

    fn named_for(&self, right: TableRight, name: &str) -> Result<Arc<Table>, SqlError> {
        let view = self.draft.view();
        let table = match view.table_to(right, name) {
            Ok(table) => table,
            Err(failure) => {
                let tables = view.tables()?;
                let mut alike = tables.into_iter().filter(|(table, _)| table.name.eq_ignore_ascii_case(name));
                match (alike.next(), alike.next()) {
                    (Some((table, _)), None) => table,
                    _ => return Err(failure.into()),
                }
            }
        };
        if let Some(reads) = &self.notes.reads {
            reads.named(&table);
        }
        Ok(table)
    }

    /// Converts an SQL value for this column. `now` and `+30m` become the time that they mean, which is then the same in
    /// the answer, for later statements and on all replicas.
    pub(super) fn cell(&self, column: &Column, value: ValueRef<'_>) -> Result<Cell, Failure> {
        let mut cell = fit::constant(column.kind, fit::own(value)?);
        cell.set_time(self.now_ms, || Some(column.kind));
        Ok(cell)
    }

    /// Applies writes to rows of one table; returns the effect or refusal of each.
    pub(super) fn write(&mut self, writes: Vec<Write>) -> Result<Vec<Result<Effect, Refusal>>, SqlError> {
        self.draft.check(&writes)?;
        let mut effects = self.draft.apply(&writes)?;
        for (write, effect) in writes.into_iter().zip(&mut effects) {
            match effect {
                Ok(_) => {
                    self.rows += 1;
                    let steps = plain(write);
                    self.bytes += steps.iter().map(weight).sum::<usize>();
                    self.steps.extend(steps);
                }
                // Statements have no operations that a message could name.
                Err(refusal) => *refusal = refusal.reason().clone().into(),
            }
        }
        self.sqlite.look_at(self.draft.view());
        if self.rows > MAX_SCRIPT_ROWS || self.bytes > MAX_TRANSACTION_BYTES {
            return Err(too_large());
        }
        Ok(effects)
    }

    /// Counts a step against the transaction's size; its row was counted before.
    pub(super) fn charge_bytes(&mut self, step: &Write) -> Result<(), SqlError> {
        self.bytes += weight(step);
        if self.bytes > MAX_TRANSACTION_BYTES { Err(too_large()) } else { Ok(()) }
    }

    /// As `write`, for writes that must all succeed.
    pub(super) fn write_all(&mut self, writes: Vec<Write>) -> Result<(), SqlError> {
        match self.write(writes)?.into_iter().find_map(Result::err) {
            Some(refusal) => Err(Failure::from(refusal).into()),
            None => Ok(()),
        }
    }

    /// Records that a row was looked up, or will be changed.
    pub(super) fn note(&self, table: &Table, row_id: &str, changes: bool) {
        if let (Some(reads), Ok(key)) = (&self.notes.reads, RowKey::new(table, row_id)) {
            if changes { reads.changed(table, key) } else { reads.row(table, key) }
        }
    }

    /// What RETURNING gives for a row that was just written.
    pub(super) fn told(
        &self,
        (with, target, returning): (&str, &Target, Option<&str>),
        table: &Table,
        row_id: &String,
    ) -> Result<Vec<Vec<Value>>, SqlError> {
        let Some(returning) = returning else { return Ok(Vec::new()) };
        Ok(self.returned(with, target, table, returning, std::slice::from_ref(row_id))?.1)
    }

    /// The result of a statement that has written these rows. `told` has what RETURNING gave for each of them at its
    /// turn; without it, they are returned in their current state.
    pub(super) fn written(
        &self,
        (with, target, returning): (&str, &Target, Option<&str>),
        table: &Table,
        row_ids: &[String],
        told: Option<Vec<Vec<Value>>>,
    ) -> Result<SqlResult, SqlError> {
        let changed = Some(row_ids.len() as u64);
        let Some(returning) = returning else { return Ok(SqlResult { changed, ..SqlResult::default() }) };
        let asked = if told.is_some() { &[][..] } else { row_ids };
        let (columns, rows) = self.returned(with, target, table, returning, asked)?;
        Ok(SqlResult { columns, rows: told.unwrap_or(rows), changed })
    }

    /// The result of RETURNING for these rows in their current state.
    pub(super) fn returned(
        &self,
        with: &str,
        target: &Target,
        table: &Table,
        returning: &str,
        row_ids: &[String],
    ) -> Result<(Vec<SqlColumn>, Vec<Vec<Value>>), SqlError> {
        let (name, id) = (quoted(&table.name), id_of(table));
        let text = |known_as: &str| {
            format!("{with} SELECT {returning}\nFROM {name} AS {known_as} WHERE {known_as}.\"{id}\" = :_id")
        };
        // In RETURNING, SQLite knows the table by its own name, PostgreSQL by its alias.
        let none = ToSqlOutput::Owned(rusqlite::types::Value::Null);
        let is_known =
            target.known_as == name || self.ask(&text(&target.known_as), &[("_id", none)], &mut |_, _| Ok(())).is_ok();
        let text = text(if is_known { &target.known_as } else { &name });
        // Without a row, this only returns the names of the columns.
        let first = row_ids.first().map_or(Value::Null, |row_id| table.ids().value(row_id));
        let (columns, mut all) = self.answer(&text, &[("_id", value::given(&first))])?;
        for row_id in row_ids.iter().skip(1) {
            let id = table.ids().value(row_id);
            all.extend(self.answer(&text, &[("_id", value::given(&id))])?.1);
        }
        Ok((columns, all))
    }

    /// Reopens SQLite with the current schemas.
    pub(super) fn reopen(&mut self) -> Result<(), SqlError> {
        self.sqlite = Sqlite::open(self.draft.view(), self.gate, &self.notes, &self.last)?;
        Ok(())
    }
}

fn notes(words: &HashSet<String>, reads: Reads) -> Arc<Notes> {
    Arc::new(Notes { spelled: words.clone(), reads: Some(reads), ..Notes::default() })
}

impl Sqlite {
    fn open(
        view: View,
        gate: &Arc<QueryCancellation>,
        notes: &Arc<Notes>,
        last: &LastWrite,
    ) -> Result<Sqlite, SqlError> {
        let present = Arc::new(Mutex::new(view.clone()));
        let (connection, denied) = connect(&view, &view.tables()?, &present, gate, notes)?;
        last.add(&connection).map_err(|error| bad(&error.to_string(), ""))?;
        Ok(Sqlite { connection, denied, present, view })
    }

    fn look_at(&mut self, view: View) {
        *self.present.lock().unwrap_or_else(PoisonError::into_inner) = view.clone();
        self.view = view;
    }
}

/// The name of the row id in SQL.
pub(super) fn id_of(table: &Table) -> &'static str {
    if table.id_column().is_some() { "id" } else { "row_id" }
}

/// The position of a column, whose name is case-insensitive.
pub(super) fn column_of(table: &Table, name: &str) -> Result<usize, Failure> {
    let exact = table.column(name);
    if exact.is_ok() {
        return Ok(exact?);
    }
    let mut alike = (0..table.columns.len()).filter(|place| table.columns[*place].name.eq_ignore_ascii_case(name));
    match (alike.next(), alike.next()) {
        (Some(place), None) => Ok(place),
        _ => Ok(exact?),
    }
}

/// The position of a column to write; `None` for the row id.
pub(super) fn place(table: &Table, name: &str) -> Result<Option<usize>, Failure> {
    if name.eq_ignore_ascii_case(id_of(table)) { Ok(None) } else { column_of(table, name).map(Some) }
}

fn too_large() -> SqlError {
    let most = MAX_TRANSACTION_BYTES >> 20;
    let message = format!("a transaction changes {MAX_SCRIPT_ROWS} rows and {most} MiB at most; nothing was written");
    let hint = "for more: ddb import, or ddb update and delete with --where";
    Failure::new(Code::TooLarge, message).hint(hint).into()
}

fn answers_too_much() -> SqlError {
    Failure::new(Code::TooLarge, "the statements answer too much at once; nothing was written")
        .hint("send the SELECT alone: then its rows come as they are read")
        .into()
}

/// Refuses more rows than a script may change, before they are all in memory.
pub(super) fn check_count(rows: usize) -> Result<(), SqlError> {
    if rows > MAX_SCRIPT_ROWS { Err(too_large()) } else { Ok(()) }
}

fn size(value: &Value) -> usize {
    match value {
        Value::Text(text) | Value::Json(text) => 8 + text.len(),
        Value::Null | Value::Bool(_) | Value::Int(_) | Value::Float(_) => 8,
    }
}

/// The steps for a write: those of a transaction are written one by one, because all steps take effect or none.
fn plain(write: Write) -> Vec<Write> {
    let Write::Transaction { operations, .. } = write else { return vec![write] };
    let when = Precondition::Always;
    let step = |operation| match operation {
        Operation::Put { table, row_id, cells, mode } => Some(Write::Put { table, row_id, cells, mode, when }),
        Operation::Delete { table, row_id, .. } => Some(Write::Delete { table, row_id, when }),
        Operation::Get { .. } => None,
    };
    operations.into_iter().filter_map(step).collect()
}

/// The approximate size of a step's values in bytes.
fn weight(step: &Write) -> usize {
    let cell = |(_, cell): &(String, Cell)| match cell {
        Cell::Exact(value) => size(value),
        Cell::Text(text) => 8 + text.len(),
    };
    match step {
        Write::Put { row_id, cells, .. } => row_id.len() + cells.iter().map(cell).sum::<usize>(),
        _ => 0,
    }
}

/// Combines consecutive inserts into one table.
fn together(steps: Vec<Write>) -> Vec<Write> {
    let mut all: Vec<Write> = Vec::with_capacity(steps.len().min(64));
    for step in steps {
        let Write::Put { table, row_id, cells, mode: PutMode::Insert, when: Precondition::Always } = step else {
            all.push(step);
            continue;
        };
        let names = || cells.iter().map(|(name, _)| name);
        let is_alike = match all.last() {
            Some(Write::PutRows { table: last, columns, .. }) => *last == table && columns.iter().eq(names()),
            _ => false,
        };
        if !is_alike {
            let (columns, on_conflict) = (names().cloned().collect(), OnConflict::Error);
            all.push(Write::PutRows { table, columns, rows: Vec::new(), on_conflict });
        }
        if let Some(Write::PutRows { rows, .. }) = all.last_mut() {
            let cells = (0..).zip(cells).map(|(at, (_, cell))| (at, cell)).collect();
            rows.push(PutRow { line: rows.len() as u64 + 1, row_id, cells });
        }
    }
    all
}

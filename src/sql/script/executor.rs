//! Runs statements over a draft of the tables, in order.

use std::rc::Rc;
use std::sync::Arc;

use rusqlite::functions::FunctionFlags;

use super::clauses::Statement;
use super::indexes::IndexOwners;
use super::last_write::LastWrite;
use super::new_ids::NewIds;
use super::row_value;
use super::statements::Statements;
use super::take_next::Taken;
use super::write_set::WriteSet;
use crate::model::{
    ColumnType, Effect, Failure, Filter, Part, Refusal, RowKey, Script, SqlResult, Table, TableRight, Value, Write,
};
use crate::sql::cancellation::QueryCancellation;
use crate::sql::error::{SqlError, at_statement, mistake};
use crate::sql::memory::Reservation;
use crate::sql::notes::Notes;
use crate::sql::read_set::ReadSet;
use crate::sql::read_sqlite_file::quoted;
use crate::sql::session::{Query, Session};
use crate::sql::value;
use crate::sql::watchdog::supervise;
use crate::store::{Draft, View};

/// The beginning of the names of ddb's own parameters, which a number follows.
pub(super) const INPUT: &str = "_ddb_";

/// The value of such a parameter, after the type of its column.
pub(super) type Input<'v> = (ColumnType, &'v Value);

/// Rows are written to the draft this many at a time; limits are checked in between.
const ROWS_PER_BATCH: usize = 16;

/// The memory for a result, and for each of its columns, besides names and rows.
const RESULT_BYTES: usize = 128;

/// The results of running statements.
#[derive(Debug)]
pub struct ScriptOutput {
    /// The result of each statement.
    pub results: Vec<SqlResult>,
    /// The script to apply, without its answer.
    pub script: Script,
    /// The results for each of the script's choices.
    pub choices: Vec<Vec<SqlResult>>,
    /// The filters that the rows of a queue pass.
    pub filters: Vec<Filter>,
    /// Warnings about the statements.
    pub warnings: Vec<String>,
    /// The memory for the script and the results.
    pub memory: Reservation,
}

/// What statements need besides the tables.
pub struct ExecutionContext<'a> {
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
    pub fn run(&self, view: &View, draft: Draft, given: ExecutionContext<'_>) -> Result<ScriptOutput, SqlError> {
        let ExecutionContext { gate, ids, now_ms, choices } = given;
        supervise(self.longest, gate, &self.budget, || {
            if self.takes_next() && !self.rolls_back {
                let mut run = Executor::new(self, draft.anew()?, gate, ids, now_ms)?;
                match run.take_next(&self.all[0], choices) {
                    Ok(Some(taken)) => return run.finish(view, Vec::new(), taken),
                    // The error may be that of a row which would not be taken.
                    Ok(None) | Err(SqlError::Refused(_)) => {}
                    Err(error) => return Err(error),
                }
            }
            let (mut run, mut results) = (Executor::new(self, draft, gate, ids, now_ms)?, Vec::new());
            for (index, (statement, place)) in self.all.iter().zip(&self.places).enumerate() {
                // What SQLite runs was put together anew, so its own positions mean nothing to users.
                run.session.position.set(Some(*place));
                results.push(run.statement(statement).map_err(|error| match error {
                    SqlError::Refused(failure) if self.all.len() > 1 => {
                        Part::Statement(index).says(at_statement(failure, *place)).into()
                    }
                    error => error,
                })?);
            }
            run.finish(view, results, Taken::default())
        })
    }
}

/// Statements that are running.
pub(super) struct Executor<'a> {
    pub(super) statements: &'a Statements,
    pub(super) draft: Draft,
    pub(super) ids: &'a mut NewIds,
    gate: &'a Arc<QueryCancellation>,
    pub(super) notes: Arc<Notes>,
    pub(super) last: LastWrite,
    /// It reads the draft. A statement holds a clone while its queries are prepared and the draft changes.
    pub(super) session: Rc<Session>,
    pub(super) steps: WriteSet,
    /// Known from the first `DROP INDEX` on.
    pub(super) index_owners: Option<IndexOwners>,
    /// The memory for the results, and for the draft.
    pub(super) answers: Reservation,
    draft_memory: Reservation,
}

impl<'a> Executor<'a> {
    fn new(
        statements: &'a Statements,
        draft: Draft,
        gate: &'a Arc<QueryCancellation>,
        ids: &'a mut NewIds,
        now_ms: u64,
    ) -> Result<Executor<'a>, SqlError> {
        let (budget, last) = (&statements.budget, LastWrite::default());
        let notes = Arc::new(Notes {
            spelled: statements.words.clone(),
            reads: Some(ReadSet::default()),
            now_ms,
            has_slow_pattern: statements.has_slow_pattern,
            has_relative_time: statements.has_relative_time,
            budget: budget.clone(),
            ..Notes::default()
        });
        let session = open(&draft, gate, &notes, &last)?;
        let (steps, answers, draft_memory) = (WriteSet::new(budget.empty()), budget.empty(), budget.empty());
        Ok(Executor {
            statements,
            draft,
            ids,
            gate,
            notes,
            last,
            session,
            steps,
            index_owners: None,
            answers,
            draft_memory,
        })
    }

    /// Ends a run that began at `view`: with the results of its statements, or with rows of a queue.
    fn finish(self, view: &View, results: Vec<SqlResult>, taken: Taken) -> Result<ScriptOutput, SqlError> {
        let Taken { choices, answers, filters } = taken;
        let seen = self.notes.reads.as_ref().map(|reads| reads.seen(view)).transpose()?.unwrap_or_default();
        let (mut steps, mut memory) = self.steps.finish();
        if self.statements.rolls_back || !choices.is_empty() {
            steps = Vec::new();
        }
        // Applying the script needs as much as the draft did.
        memory.merge(self.draft_memory);
        memory.merge(self.answers);
        let script = Script { revision: view.revision(), seen, steps, choices, answer: None };
        let (results, warnings) = (answers.first().cloned().unwrap_or(results), self.notes.take_warnings());
        Ok(ScriptOutput { results, script, choices: answers, filters, warnings, memory })
    }

    fn statement(&mut self, statement: &Statement) -> Result<SqlResult, SqlError> {
        let result = match statement {
            Statement::Read(text) => {
                let session = self.session.clone();
                let mut query = self.prepare(&session, text)?;
                SqlResult { rows: self.answer(&mut query, &[])?, columns: query.columns, changed: None }
            }
            Statement::Insert(own) => self.insert(own)?,
            Statement::Update(own) => self.update(own)?,
            Statement::Delete(own) => self.delete(own)?,
            Statement::Declare(own) => self.declare(own)?,
            // They only enclose the others, and were checked before.
            Statement::Begin
            | Statement::Commit
            | Statement::Rollback
            | Statement::ForeignKeys(_)
            | Statement::Statistics => SqlResult::default(),
        };
        result.changed.iter().for_each(|rows| self.last.changed(*rows));
        let columns = result.columns.iter().map(|column| RESULT_BYTES + 2 * column.name.len());
        self.answers.grow(RESULT_BYTES + columns.sum::<usize>())?;
        self.session.check_cancelled().map(|()| result)
    }

    /// Prepares a SELECT, with the values of the user's parameters.
    pub(super) fn prepare<'s>(&self, session: &'s Session, text: &str) -> Result<Query<'s>, SqlError> {
        let mut query = session.prepare(text)?;
        query.bind(|_, name| self.statements.given.get(name).map(value::given))?;
        Ok(query)
    }

    /// Binds ddb's own parameters, by their numbers.
    pub(super) fn bind(&self, query: &mut Query<'_>, inputs: &[Input<'_>]) -> Result<(), SqlError> {
        self.session.check_cancelled()?;
        query.bind(|_, name| {
            let (kind, value) = *inputs.get(name.strip_prefix(INPUT)?.parse::<usize>().ok()?)?;
            Some(self.notes.probe.shown(kind, value.into()))
        })
    }

    /// Warns about a mistake that has had no effect yet.
    pub(super) fn warn_about(&self, consequence: &str, failure: &Failure) {
        self.notes.warn(format!("{consequence}: {}", mistake(failure)));
    }

    pub(super) fn named(&self, name: &str) -> Result<Arc<Table>, SqlError> {
        self.table(TableRight::Read, name)
    }

    /// The table of this name, in any case, if the sender has this right.
    pub(super) fn table(&self, right: TableRight, name: &str) -> Result<Arc<Table>, SqlError> {
        let view = self.draft.view();
        let mut alike = view.tables_ignoring_case(name);
        if alike.is_empty() {
            // The right to insert does not include the right to see.
            alike = view.permitted_ignoring_case(right, name);
        }
        let table = match &alike[..] {
            [only] if !view.has_table(name) => only.clone(),
            [only] => view.table_to(right, name).unwrap_or_else(|_| only.clone()),
            _ => view.table_to(right, name)?,
        };
        if let Some(reads) = &self.notes.reads {
            reads.named(&table);
        }
        Ok(table)
    }

    /// Applies writes to one table of the draft, without making them steps.
    pub(super) fn apply(&mut self, table: &str, writes: &[Write]) -> Result<Vec<Result<Effect, Refusal>>, SqlError> {
        self.session.check_cancelled()?;
        let effects = self.draft.apply_to(table, writes)?;
        self.draft_memory.grow_to(self.draft.bytes())?;
        self.session.set_view(self.draft.view());
        Ok(effects)
    }

    /// Applies writes to rows of one table; returns the effect or refusal of each.
    pub(super) fn write(
        &mut self,
        table: &Table,
        writes: Vec<Write>,
    ) -> Result<Vec<Result<Effect, Refusal>>, SqlError> {
        self.draft.check(&writes)?;
        let mut effects = self.apply(&table.name, &writes)?;
        for (write, effect) in writes.into_iter().zip(&mut effects) {
            match effect {
                Ok(_) => self.steps.push_row(&table.name, write)?,
                // Statements have no operations that a message could name.
                Err(refusal) => *refusal = refusal.reason().clone().into(),
            }
        }
        Ok(effects)
    }

    /// As `write`, for writes that must all succeed.
    pub(super) fn write_all(&mut self, table: &Table, writes: Vec<Write>) -> Result<(), SqlError> {
        match self.write(table, writes)?.into_iter().find_map(Result::err) {
            Some(refusal) => Err(self.refused(&refusal)),
            None => Ok(()),
        }
    }

    /// The error for a refused write, as the sender may see it.
    pub(super) fn refused(&self, refusal: &Refusal) -> SqlError {
        refusal.redacted(|table| self.draft.view().may_see(table)).into()
    }

    /// As `write_all`, for any number of rows, whose writes are made as they are needed.
    pub(super) fn write_each<T>(
        &mut self,
        table: &Table,
        rows: impl IntoIterator<Item = T>,
        mut write: impl FnMut(&Self, T) -> Result<Write, SqlError>,
    ) -> Result<(), SqlError> {
        let mut rows = rows.into_iter().peekable();
        while rows.peek().is_some() {
            let batch = rows.by_ref().take(ROWS_PER_BATCH).map(|row| write(self, row)).collect::<Result<_, _>>()?;
            self.write_all(table, batch)?;
        }
        Ok(())
    }

    /// Records that a row was looked up, or will be changed.
    pub(super) fn note(&self, table: &Table, row_id: &str, changes: bool) {
        if let (Some(reads), Ok(key)) = (&self.notes.reads, RowKey::new(table, row_id)) {
            if changes { reads.changed(table, key) } else { reads.row(table, key) }
        }
    }

    /// Reopens SQLite with the current schemas.
    pub(super) fn reopen(&mut self) -> Result<(), SqlError> {
        self.notes.columns.lock().unwrap_or_else(std::sync::PoisonError::into_inner).clear();
        self.session = open(&self.draft, self.gate, &self.notes, &self.last)?;
        Ok(())
    }
}

fn open(
    draft: &Draft,
    gate: &Arc<QueryCancellation>,
    notes: &Arc<Notes>,
    last: &LastWrite,
) -> Result<Rc<Session>, SqlError> {
    let session = Session::open(draft.view(), gate, notes)?;
    let (connection, notes) = (&session.connection, notes.clone());
    connection
        .create_scalar_function("random", 0, FunctionFlags::SQLITE_UTF8, move |_| Ok(notes.probe.random()))
        .and_then(|()| last.add(connection))
        .and_then(|()| row_value::register(connection))
        .map_err(|error| session.map_error(&error))?;
    Ok(Rc::new(session))
}

/// The changed table in a FROM. With its schema, no name of a WITH can hide it.
pub(super) fn target(table: &Table, alias: &str) -> String {
    format!("main.{} AS {alias}", quoted(&table.name))
}

/// The WHERE for the row whose id is the first input.
pub(super) fn by_id(table: &Table, alias: &str) -> String {
    format!(" WHERE {alias}.{} = :{INPUT}0", id_of(table))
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

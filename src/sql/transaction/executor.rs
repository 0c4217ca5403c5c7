//! Runs statements over a draft of the tables, in order.

mod draft_writes;
mod driver_results;

use std::rc::Rc;
use std::sync::Arc;

use rusqlite::functions::FunctionFlags;

use super::write_set::WriteSet;
use crate::catalog::{Scope, select_for};
use crate::ddl::IndexOwners;
use crate::dml::NewIds;
use crate::errors::{SqlError, at_statement, mistake};
use crate::full_text::kept_changes;
use crate::limits::{Budget, QueryCancellation, Reservation};
use crate::parse::{Statement, Statements};
use crate::plan::VtabColumn;
use crate::query::{
    ComputedRows, Environment, KeyCheck, LastWrite, PastTables, PoolKey, Query, ReadSet, Session, SqlConnection,
};
use crate::text::{INPUT, quoted};
use crate::values::{row_value, value};
use ddb_model::{
    Code, ColumnType, EIGHTH_EDITION, Effect, Failure, Part, Reason, Refusal, RowKey, ScriptStep, SqlContext,
    SqlResult, Table, TableKind, TableRight, Value, Write,
};
use ddb_store::{Draft, StoreError, View};

pub use driver_results::DriverCounts;

/// The value of such a parameter, after the type of its column.
pub(crate) type Input<'v> = (ColumnType, &'v Value);

/// Rows are written to the draft this many at a time; limits are checked in between.
const ROWS_PER_BATCH: usize = 16;

/// The memory for a result, and for each of its columns, besides names and rows.
const RESULT_BYTES: usize = 128;

/// What a transaction has read and written so far.
pub(crate) struct Workspace {
    pub(super) draft: Draft,
    pub(super) read_set: Arc<ReadSet>,
    pub(crate) write_set: WriteSet,
    pub(super) last: LastWrite,
    pub(super) index_owners: Option<IndexOwners>,
    /// The memory for the results, and for the draft.
    pub(super) result_memory: Reservation,
    pub(super) draft_memory: Reservation,
    budget: Budget,
    /// The time that `'now'` means, in milliseconds since 1970.
    pub(super) now_ms: u64,
}

impl Workspace {
    pub(super) fn new(view: &View, budget: &Budget, now_ms: u64) -> Result<Workspace, StoreError> {
        Ok(Workspace {
            draft: Draft::new(view)?,
            read_set: Arc::new(ReadSet::new(view)),
            write_set: WriteSet::new(budget.empty()),
            last: LastWrite::default(),
            index_owners: None,
            result_memory: budget.empty(),
            draft_memory: budget.empty(),
            budget: budget.clone(),
            now_ms,
        })
    }

    /// Checks the deferred foreign keys, at the end of the transaction. They stay due if it can go on after a refusal.
    pub(super) fn check_deferred_keys(&mut self, can_go_on: bool) -> Result<(), SqlError> {
        let checked = if can_go_on { self.draft.check_deferred_keys() } else { self.draft.check_keys(true) };
        let Err(refusal) = checked? else { return Ok(()) };
        Err(match refusal.reason() {
            Reason::NoParent { parent, .. } | Reason::StillReferenced { parent, .. }
                if self.write_set.wants_missing_parents
                    && self.draft.view().privileged().tables_ignoring_case(parent).is_empty() =>
            {
                // Drivers show no hint.
                let message = format!(
                    "rows cannot be left without their parent table \"{parent}\" until \"ddb upgrade finish\" has begun \
                     edition {EIGHTH_EDITION}; nothing was written"
                );
                Failure::new(Code::NeedsUpgrade, message).hint("or replace that table within one transaction").into()
            }
            _ => key_violation(&refusal),
        })
    }
}

/// Runs some statements in the workspace of a transaction, with a SQLite of its own.
pub(crate) struct Executor<'a> {
    pub(crate) statements: &'a Statements,
    /// Whether the transaction consists of a single statement.
    pub(crate) is_single_statement: bool,
    /// Whether its writes will be discarded.
    pub(crate) is_dry_run: bool,
    /// Whether the transaction stays open after these statements.
    pub(crate) is_interactive: bool,
    pub(crate) firing: crate::trigger::Firing,
    /// Those of the current statement.
    pub(crate) settings: SqlContext,
    pub(crate) draft: &'a mut Draft,
    pub(crate) ids: &'a mut NewIds,
    pub(crate) cancellation: &'a Arc<QueryCancellation>,
    pub(crate) env: Arc<Environment>,
    pub(crate) last: &'a LastWrite,
    /// It reads the draft. A statement holds a clone while its queries are prepared and the draft changes.
    pub(crate) session: Rc<Session>,
    pub(crate) steps: &'a mut WriteSet,
    /// Known from the first `DROP INDEX` on.
    pub(crate) index_owners: &'a mut Option<IndexOwners>,
    /// The memory for the results, and for the draft.
    pub(crate) answers: &'a mut Reservation,
    draft_memory: &'a mut Reservation,
}

impl<'a> Executor<'a> {
    pub(crate) fn new(
        workspace: &'a mut Workspace,
        ids: &'a mut NewIds,
        statements: &'a Statements,
        cancellation: &'a Arc<QueryCancellation>,
    ) -> Result<Executor<'a>, SqlError> {
        if statements.context.is_driver {
            workspace.last.resume(&statements.context);
        }
        let env = Arc::new(Environment {
            spelled: statements.words.clone(),
            reads: Some(workspace.read_set.clone()),
            past: PastTables::of(&statements.text, workspace.draft.before(), statements.is_undo)
                .filter(|_| !statements.context.is_driver),
            now_ms: workspace.now_ms,
            parameters: statements.flags,
            budget: workspace.budget.clone(),
            last: workspace.last.clone(),
            cluster_catalog: statements.cluster_catalog.clone(),
            is_strict: statements.context.is_driver,
            is_driver: statements.context.is_driver,
            allows_quoted_text: statements.quoted_text
                || statements.is_migration
                || statements.context.is_exact_driver(),
            ..Environment::default()
        });
        Ok(Executor {
            session: open(&workspace.draft, cancellation, &env, statements.pool_key.clone())?,
            statements,
            is_single_statement: false,
            is_interactive: false,
            firing: Default::default(),
            settings: statements.context,
            is_dry_run: statements.rolls_back,
            draft: &mut workspace.draft,
            ids,
            cancellation,
            env,
            last: &workspace.last,
            steps: &mut workspace.write_set,
            index_owners: &mut workspace.index_owners,
            answers: &mut workspace.result_memory,
            draft_memory: &mut workspace.draft_memory,
        })
    }

    /// Ends statements that have succeeded.
    pub(crate) fn finish(self) {
        self.firing.finish();
        Rc::into_inner(self.session).into_iter().for_each(Session::finish);
    }

    /// Runs the statements in order.
    pub(crate) fn run(&mut self) -> Result<Vec<SqlResult>, SqlError> {
        if self.statements.context.is_driver { self.run_for_driver() } else { self.run_statements() }
    }

    fn run_statements(&mut self) -> Result<Vec<SqlResult>, SqlError> {
        let statements = self.statements;
        let mut results = Vec::new();
        for (index, statement) in statements.all.iter().enumerate() {
            let place = place_in_user_text(statements, index);
            // What SQLite runs was put together anew, so its own positions mean nothing to users.
            self.session.position.set(Some(place));
            let result = self.statement(statement, statements.settings(index)).map_err(|error| match error {
                // Few users of an undo see its script.
                SqlError::Refused(failure) if statements.is_undo && !is_about_text(&failure) => failure.into(),
                SqlError::Refused(failure) if statements.count() > 1 => {
                    Part::Statement(results.len()).says(at_statement(failure, place)).into()
                }
                error => error,
            })?;
            results.extend(statement.has_result().then_some(result));
        }
        if statements.is_undo && !self.is_dry_run {
            results = crate::migration::fit_answer(results);
        }
        Ok(results)
    }

    pub(super) fn use_settings(&mut self, settings: SqlContext) -> Result<(), SqlError> {
        let key_mode = settings.key_mode;
        self.settings = settings;
        self.env.reads.iter().for_each(|reads| reads.depend_on_actions());
        if key_mode != self.draft.key_mode() {
            self.step("", Write::Step(ScriptStep::SetKeyMode(key_mode)))?;
        }
        // A driver may send a migration statement by statement, so that it drops a parent long before it replaces it.
        if settings.is_driver && key_mode.is_off && !self.draft.allows_missing_parents() {
            if self.draft.before().edition() >= EIGHTH_EDITION {
                self.step("", Write::Step(ScriptStep::AllowMissingParents))?;
            } else {
                self.steps.wants_missing_parents = true;
            }
        }
        Ok(())
    }

    pub(crate) fn enter_statement(&mut self, statement: &Statement, settings: SqlContext) -> Result<(), SqlError> {
        self.use_settings(settings)?;
        *self.env.settings() = settings;
        self.env.set_exact(settings.is_exact_driver());
        self.begin_statement(statement)
    }

    fn statement(&mut self, statement: &Statement, settings: SqlContext) -> Result<SqlResult, SqlError> {
        self.enter_statement(statement, settings)?;
        let result = match statement {
            Statement::Read(text) => {
                let session = self.session.clone();
                let mut query = self
                    .with_parameters(session.prepare_as(select_for(text, &settings).as_ref().unwrap_or(text), true)?)?;
                let rows = match session.shortcut(&query.prepared)? {
                    Some(row) => {
                        self.answers.grow(row.iter().map(|value| size_of::<Value>() + value.size()).sum())?;
                        vec![row]
                    }
                    None => self.answer(&mut query, &[])?,
                };
                SqlResult { rows, columns: query.columns.to_vec(), changed: None }
            }
            Statement::Insert(own) => self.insert(own).map_err(|error| self.with_restrict_code(error))?,
            Statement::Update(own) if own.dml.is_numbering() => self.update_sequence(own)?,
            Statement::Update(own) => self.update(own).map_err(|error| self.with_restrict_code(error))?,
            Statement::Delete(own) if own.dml.is_numbering() => self.clear_sequence(own)?,
            Statement::Delete(own) => self.delete(own).map_err(|error| self.with_restrict_code(error))?,
            Statement::Declare(own, original) => self.declare_with_source(own, original)?,
            Statement::CheckKeys(check) => self.list_orphans(check)?,
            // They only enclose the others, and were checked before.
            Statement::Begin | Statement::Commit | Statement::Rollback | Statement::Set(..) | Statement::Statistics => {
                SqlResult::default()
            }
        };
        self.leave_statement(&result)?;
        Ok(result)
    }

    /// Checks the foreign keys after a statement, and counts its result.
    pub(crate) fn leave_statement(&mut self, result: &SqlResult) -> Result<(), SqlError> {
        self.env.computed.clear();
        if self.statements.is_undo {
            self.apply_deferred_writes()?;
        }
        check_keys(self.draft)?;
        result.changed.iter().for_each(|rows| self.last.changed(*rows));
        let columns = result.columns.iter().map(|column| RESULT_BYTES + 2 * column.name.len());
        self.answers.grow(RESULT_BYTES + columns.sum::<usize>())?;
        self.session.check_cancelled()
    }

    /// The result of `PRAGMA foreign_key_check`.
    fn list_orphans(&mut self, check: &KeyCheck) -> Result<SqlResult, SqlError> {
        let (mut rows, view) = (Vec::new(), self.draft.view());
        check.run(&Scope::new(view, &self.env), &self.env, self.cancellation, |row| {
            self.answers.grow(row.iter().map(|value| size_of::<Value>() + value.size()).sum())?;
            rows.push(row);
            Ok(())
        })?;
        Ok(SqlResult { columns: KeyCheck::columns(), rows, changed: None })
    }

    /// Applies a write that does not count as a changed row.
    pub(crate) fn step(&mut self, table: &str, write: Write) -> Result<(), SqlError> {
        self.step_with_effect(table, write).map(drop)
    }

    pub(crate) fn step_with_effect(&mut self, table: &str, write: Write) -> Result<Option<Effect>, SqlError> {
        let writes = std::slice::from_ref(&write);
        self.admit(table, writes)?;
        let effect = self.apply(table, writes)?.pop().transpose().map_err(|refusal| self.refused(&refusal))?;
        self.steps.push(table, write).map(|()| effect)
    }

    /// Checks and records the rights for the next steps. Triggers and temporary tables need none.
    fn admit(&mut self, table: &str, writes: &[Write]) -> Result<(), SqlError> {
        self.steps.is_temporary = self.is_for_temporary(table, writes);
        if !self.steps.is_temporary && !self.draft.is_privileged() {
            self.draft.check(writes)?;
            writes.iter().for_each(|write| self.steps.rights.add_write(write));
        }
        Ok(())
    }

    /// Prepares a SELECT, with the values of the user's parameters.
    pub(crate) fn prepare<'s>(&self, session: &'s Session, text: &str) -> Result<Query<'s>, SqlError> {
        self.with_parameters(session.prepare(text)?)
    }

    pub(crate) fn with_parameters<'s>(&self, mut query: Query<'s>) -> Result<Query<'s>, SqlError> {
        query.bind(|_, name| self.statements.given.get(name).map(value::given))?;
        Ok(query)
    }

    /// Binds ddb's own parameters, by their numbers.
    pub(crate) fn bind(&self, query: &mut Query<'_>, inputs: &[Input<'_>]) -> Result<(), SqlError> {
        self.session.check_cancelled()?;
        // That of an earlier query, which only read.
        self.env.report.take_mismatch();
        query.bind(|_, name| {
            let (kind, value) = match name.strip_prefix(INPUT)?.parse::<usize>() {
                Ok(number) => *inputs.get(number)?,
                Err(_) => self.firing.input(name)?,
            };
            Some(self.env.report.probe.shown(kind, value.into()))
        })
    }

    /// Warns about a mistake that has had no effect yet.
    pub(crate) fn warn_about(&self, consequence: &str, failure: &Failure) {
        self.env.report.warn(format!("{consequence}: {}", mistake(failure)));
    }

    pub(crate) fn named(&self, name: &str) -> Result<Arc<Table>, SqlError> {
        self.table(TableRight::Read, name)
    }

    /// The table of this name, in any case, if the sender has this right.
    pub(crate) fn table(&self, right: TableRight, name: &str) -> Result<Arc<Table>, SqlError> {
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
        if let Some(reads) = &self.env.reads {
            reads.named(&table);
        }
        Ok(table)
    }

    /// The error for a refused write, as the sender may see it.
    pub(crate) fn refused(&self, refusal: &Refusal) -> SqlError {
        let view = self.draft.view();
        let mut failure: Failure = refusal.redacted(|table| view.may_see(table));
        if let Reason::ValueMisfit { table, .. } = refusal.reason()
            && view.schema_for_write(table).is_some_and(|table| table.kind() == TableKind::Legacy)
        {
            failure = failure.hint(Failure::EXACT_HINT);
        } else if self.is_interactive && self.rolls_back(refusal) {
            failure = if self.settings.is_driver { crate::in_sqlite_words(failure, Some(&view)) } else { failure };
            failure.detail = Failure::from(Refusal::from(Reason::RolledBack {})).detail;
        }
        failure.into()
    }

    /// As `write_all`, for any number of rows, whose writes are made as they are needed.
    pub(crate) fn write_each<T>(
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
    pub(crate) fn note(&self, table: &Table, row_id: &str, changes: bool) {
        if let (Some(reads), Ok(key)) = (&self.env.reads, RowKey::new(table, row_id)) {
            if changes { reads.changed(table, key) } else { reads.row(table, key) }
        }
    }

    /// Reopens SQLite with the current schemas.
    pub(crate) fn reopen(&mut self) -> Result<(), SqlError> {
        self.env.report.tables.lock().clear();
        kept_changes::release();
        self.firing.forget_programs();
        self.session = open(self.draft, self.cancellation, &self.env, None)?;
        Ok(())
    }
}

/// The line and column at which a statement begins in the text that the user has written.
fn place_in_user_text(statements: &Statements, index: usize) -> (usize, usize) {
    let places = &statements.places;
    let (line, column) = places[index];
    if statements.first_is_inserted
        && let Some(inserted) = statements.all[..index].iter().position(Statement::has_result)
        && places[inserted].0 == line
    {
        let width = places[inserted + 1].1 - places[inserted].1;
        return (line, column - width);
    }
    (line, column)
}

fn is_about_text(failure: &Failure) -> bool {
    use ddb_model::Code::{BadSql, TableNotFound, UnknownColumn};
    matches!(failure.code, BadSql | TableNotFound | UnknownColumn)
}

/// Checks the foreign keys that are due at the end of a statement.
pub(super) fn check_keys(draft: &mut Draft) -> Result<(), SqlError> {
    draft.check_keys(false)?.map_err(|refusal| key_violation(&refusal))
}

fn key_violation(refusal: &Refusal) -> SqlError {
    // Statements have no operations that a message could name.
    Failure::from(Refusal::from(refusal.reason().clone())).into()
}

pub(crate) fn open(
    draft: &Draft,
    cancellation: &Arc<QueryCancellation>,
    env: &Arc<Environment>,
    key: Option<PoolKey>,
) -> Result<Rc<Session>, SqlError> {
    let session = Session::open(draft.view(), cancellation, env, key)?;
    let SqlConnection { sqlite, shared, is_for_scripts, .. } = &session.connection;
    if !is_for_scripts.replace(true) {
        let (own, is_for_undo) = (shared.clone(), env.past.as_ref().is_some_and(|past| past.is_for_undo));
        // The same text has no such functions in another script.
        shared.is_single_use.fetch_or(is_for_undo, std::sync::atomic::Ordering::Relaxed);
        sqlite
            .create_scalar_function("random", 0, FunctionFlags::SQLITE_UTF8, move |_| {
                Ok(own.request()?.env.report.probe.random())
            })
            .and_then(|()| LastWrite::add(sqlite, shared))
            .and_then(|()| ComputedRows::register(sqlite, shared))
            .and_then(|()| row_value::register(sqlite))
            .and_then(|()| crate::trigger::register_raise(sqlite, shared))
            .and_then(|()| if is_for_undo { crate::migration::register(sqlite, shared) } else { Ok(()) })
            .map_err(|error| session.map_error(&error))?;
    }
    let session = Rc::new(session);
    kept_changes::register(&session);
    Ok(session)
}

/// The changed table in a FROM. With its schema, no name of a WITH can hide it.
pub(crate) fn target(table: &Table, alias: &str) -> String {
    format!("main.{} AS {alias}", quoted(&table.name))
}

/// The WHERE for the row whose id is the first input.
pub(crate) fn by_id(table: &Table, alias: &str) -> String {
    format!(" WHERE {alias}.{} = :{INPUT}0", id_of(table))
}

/// The row id in a statement.
pub(crate) fn id_of(table: &Table) -> String {
    if table.full_text().is_some() {
        "rowid".into()
    } else if table.is_exact() {
        quoted(VtabColumn::RowId.name(table))
    } else {
        table.id_name().into()
    }
}

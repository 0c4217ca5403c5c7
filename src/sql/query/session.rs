//! A read-only SQLite connection over a view, and the statements prepared in it.
//!
//! Tables and functions are registered when a statement names them, so a request's cost does not grow with the number
//! of tables.

use std::any::Any;
use std::borrow::Cow;
use std::cell::{Cell, RefCell};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use rusqlite::config::DbConfig;
use rusqlite::types::ValueRef;
use rusqlite::{Error, Statement, StatementStatus};
use sqlite3_parser::dialect::TokenType::TK_STRING;

use super::authorizer::Denied;
use super::connection::{MAX_STATEMENTS, Prepared, Request, SqlConnection};
use super::environment::Environment;
use super::error_context::ErrorContext;
use super::named_tables::check_schemas;
use super::pool;
use super::pool::PoolKey;
use super::shortcut::Shortcut;
use super::statement::{Handle, Query};
use super::views::definitions;
use crate::catalog;
use crate::catalog::{Relation, with_module_names, without_module_names};
use crate::errors::{SqlError, bad, ended, in_whole_text};
use crate::full_text::check_calls;
use crate::limits::{LENGTH, QueryCancellation, supervise, value_limit};
use crate::plan::PlanHints;
use crate::text::tree::{Arena, Root};
use crate::text::{Parameters, Tokens};
use crate::values::coercion::RowIdAliases;
use crate::values::value::answer_bytes;
use crate::values::{COLLATE, coercion};
use crate::vtab::vtab;
use ddb_model::{Failure, SqlColumn, Table, Value};
use ddb_store::{View, check_completed};

/// The connection of one request.
pub(crate) struct Session {
    pub(crate) connection: SqlConnection,
    /// Under which the connection may be kept for later requests.
    key: Option<PoolKey>,
    view: RefCell<View>,
    cancellation: Arc<QueryCancellation>,
    pub(crate) env: Arc<Environment>,
    /// The line and column that errors name, instead of a position in the prepared text.
    pub(crate) position: Cell<Option<(usize, usize)>>,
}

impl Session {
    /// Opens a connection, or takes one that was kept under `key`. The schemas of the view must not change while it is
    /// used.
    pub(crate) fn open(
        view: View,
        cancellation: &Arc<QueryCancellation>,
        env: &Arc<Environment>,
        key: Option<PoolKey>,
    ) -> Result<Self, SqlError> {
        let context = ErrorContext { view: &view, gate: cancellation, denied: &Denied::default(), env, place: None };
        let request = Request { view: view.clone(), gate: cancellation.clone(), env: env.clone() };
        let key = key.map(|key| key.in_database_of(&view));
        let connection = match key.as_ref().and_then(|key| pool::take(key, &view)) {
            Some(idle) => idle.attach(request),
            None if check_completed().is_err() => return Err(ended(cancellation).into()),
            None => SqlConnection::open(request),
        };
        Ok(Session {
            connection: connection.map_err(|error| context.map_error(&error))?,
            key,
            view: RefCell::new(view),
            cancellation: cancellation.clone(),
            env: env.clone(),
            position: Cell::new(None),
        })
    }

    /// Ends a request that has succeeded, and keeps its connection for the next one.
    pub(crate) fn finish(self) {
        self.release_indexes();
        // On a thread that must not wait, plans may have been made without their samples.
        if let Some(key) =
            self.key.filter(|_| check_completed().is_ok() && !self.env.report.crowded.load(Ordering::Relaxed))
        {
            pool::put(key, self.connection);
        }
    }

    pub(crate) fn view(&self) -> View {
        self.view.borrow().clone()
    }

    /// Whether its connection may be kept for later requests.
    pub(super) fn is_pooled(&self) -> bool {
        self.key.is_some()
    }

    pub(super) fn cancellation(&self) -> &QueryCancellation {
        &self.cancellation
    }

    /// Makes statements read this view from their next run on.
    pub(crate) fn set_view(&self, view: View) {
        self.connection.shared.set_view(view.clone());
        self.view.replace(view);
    }

    /// Converts an error of SQLite.
    pub(crate) fn map_error(&self, error: &Error) -> SqlError {
        let Session { cancellation, connection: SqlConnection { denied, .. }, env, position, .. } = self;
        ErrorContext { view: &self.view(), gate: cancellation, denied, env, place: position.get() }.map_error(error)
    }

    /// Fails if the request has ended.
    pub(crate) fn check_cancelled(&self) -> Result<(), SqlError> {
        self.cancellation.ended().map_or(Ok(()), |_| Err(ended(&self.cancellation).into()))
    }

    /// Prepares a SELECT, unless the connection has it.
    pub(crate) fn prepare(&self, text: &str) -> Result<Query<'_>, SqlError> {
        self.prepare_as(text, false)
    }

    /// As `prepare`; `is_query` says that it is a whole statement of the user, and no part of a write.
    pub(crate) fn prepare_as(&self, text: &str, is_query: bool) -> Result<Query<'_>, SqlError> {
        let known = self.connection.prepared.borrow().get(text).cloned();
        if let Some(query) = known.map(|known| self.resume(&known)).transpose()?.flatten() {
            return Ok(query);
        }
        let (statement, prepared) = self.prepare_anew(text, is_query)?;
        let prepared = Arc::new(prepared);
        let mut all = self.connection.prepared.borrow_mut();
        if all.len() == MAX_STATEMENTS {
            self.connection.shared.is_single_use.store(true, Ordering::Relaxed);
        } else if self.keeps_statements() {
            all.insert(text.into(), prepared.clone());
        }
        Ok(Query::new(self, statement, prepared))
    }

    /// A query that this connection has prepared before; `None` if it has to be prepared again.
    pub(crate) fn resume(&self, prepared: &Arc<Prepared>) -> Result<Option<Query<'_>>, SqlError> {
        let has_same_rules = (prepared.is_exact, prepared.is_driver) == (self.env.is_exact(), self.env.is_driver);
        if !self.keeps_statements() || !has_same_rules {
            return Ok(None);
        }
        self.env.set_hints(&prepared.hints);
        let compile = || self.compile(&prepared.text).map_err(|error| self.map_error(&error));
        Ok(Some(Query::new(self, self.with_stack(prepared.expanded_bytes, compile)?, prepared.clone())))
    }

    /// The plan of the statement with this number, if that is kept and `holds`. Otherwise a new one takes its place.
    pub(crate) fn plan<T: Any + Send + Sync>(
        &self,
        statement: Option<u64>,
        holds: impl FnOnce(&T) -> bool,
        new: impl FnOnce() -> T,
    ) -> Arc<T> {
        let Some(statement) = statement.filter(|_| self.keeps_statements()) else { return Arc::new(new()) };
        let mut plans = self.connection.plans.borrow_mut();
        let kept = plans.get(&statement).and_then(|plan| plan.clone().downcast::<T>().ok());
        kept.filter(|plan| holds(plan)).unwrap_or_else(|| {
            // A text that is parsed again has other numbers.
            if plans.len() == MAX_STATEMENTS {
                plans.pop_first();
            }
            let plan = Arc::new(new());
            plans.insert(statement, plan.clone());
            plan
        })
    }

    /// The only row of a query, if it is known without running it.
    pub(crate) fn shortcut(&self, prepared: &Prepared) -> Result<Option<Vec<Value>>, SqlError> {
        let reads_store = prepared.searched.is_empty() || self.connection.attachments.is_empty();
        let Some(shortcut) = prepared.shortcut.as_ref().filter(|_| reads_store) else { return Ok(None) };
        Ok(shortcut.answer(&self.view(), &self.env)?)
    }

    /// Whether the connection may serve later requests.
    pub(crate) fn keeps_statements(&self) -> bool {
        self.key.is_some() && !self.connection.shared.is_single_use.load(Ordering::Relaxed)
    }

    /// Has SQLite prepare a text, unless it has kept the statement.
    fn compile(&self, text: &str) -> Result<Handle<'_>, Error> {
        let sqlite = &self.connection.sqlite;
        // The cache trims the text, which would cut a space that SQLite does not know, and move the position of an error.
        if self.keeps_statements()
            && text.trim() == text.trim_ascii()
            && let Ok(kept) = sqlite.prepare_cached(text)
        {
            return Ok(Handle::Kept(kept));
        }
        let statement = sqlite.prepare(text).or_else(|error| self.compile_with_quoted_text(text, error));
        statement.map(Handle::Once).map_err(|error| in_whole_text(error, text))
    }

    /// Prepares a text again, if its error is for an unknown name in double quotes, and those are texts in this request.
    fn compile_with_quoted_text(&self, text: &str, error: Error) -> Result<Statement<'_>, Error> {
        let SqlConnection { sqlite, shared, .. } = &self.connection;
        let message = error.to_string();
        let name = message
            .strip_prefix("no such column: ")
            .and_then(|rest| rest.split_once(" - should this be a string literal"));
        let Some((name, _)) = name.filter(|_| self.env.allows_quoted_text) else { return Err(error) };
        self.env.report.warn(format!("there is no column {name}, so it is a text, as in SQLite"));
        shared.is_single_use.store(true, Ordering::Relaxed);
        sqlite.set_db_config(DbConfig::SQLITE_DBCONFIG_DQS_DML, true)?;
        sqlite.prepare(text)
    }

    /// Runs `work` on a stack for this many bytes of text, if views have added any to those of the request.
    pub(super) fn with_stack<T>(
        &self,
        text_bytes: Option<usize>,
        work: impl FnOnce() -> Result<T, SqlError>,
    ) -> Result<T, SqlError> {
        match text_bytes {
            Some(text_bytes) => supervise(text_bytes, &self.cancellation, &self.env.budget, work),
            None => work(),
        }
    }

    fn prepare_anew(&self, text: &str, is_query: bool) -> Result<(Handle<'_>, Prepared), SqlError> {
        match self.prepare_converted(text, is_query, RowIdAliases::Allowed)? {
            (statement, prepared) if prepared.findings.has_rejected_row_id_alias => {
                drop(statement);
                self.prepare_converted(text, is_query, RowIdAliases::Ignored)
            }
            converted => Ok(converted),
        }
    }

    fn prepare_converted(
        &self,
        text: &str,
        is_query: bool,
        row_id_aliases: RowIdAliases,
    ) -> Result<(Handle<'_>, Prepared), SqlError> {
        let tokens = Tokens::new(text, &self.env.budget)?;
        let arena = Arena::new(&self.env.budget);
        let tree = arena.statement(&tokens, tokens.indexes())?;
        check_schemas(&tokens, &tree)?;
        let shortcut = Shortcut::of(&tokens, &tree);
        let mut named = self.named_tables(&tokens)?;
        let views = self.find_views(&named)?;
        // What is registered and planned for a statement has to suit its views as well.
        let expanded = (!views.is_empty()).then(|| definitions(&views) + text);
        let expanded_tokens = expanded.as_ref().map(|text| Tokens::new(text, &self.env.budget)).transpose()?;
        if let Some(expanded_tokens) = &expanded_tokens {
            named = self.named_tables(expanded_tokens)?;
        }
        let (mut tables, whole) = (self.register_tables(named)?, expanded_tokens.as_ref().unwrap_or(&tokens));
        tables.extend(self.register_past(&tokens, &tree, &views)?);
        self.register_catalog(whole, &tables)?;
        let mut called = Vec::new();
        match &expanded_tokens {
            None => called.extend(tree.called_tables()),
            Some(tokens) => {
                for statement in tokens.statements() {
                    called.extend(arena.statement(tokens, statement)?.called_tables());
                }
            }
        }
        let searches_vectors = self.register_top_k(whole, &called)?;
        let mut analysis = coercion::Context::new((&tables, &views), &self.env, &self.cancellation);
        analysis.row_id_aliases = row_id_aliases;
        let rewritten = analysis.rewrite(&tokens, &tree)?;
        check_calls(whole, &called, &tables)?;
        let usage = self.attach_indexes(whole, (&tables, &views), &analysis, is_query)?;
        self.register_functions(whole, &tables, analysis.has_edits).map_err(|error| self.map_error(&error))?;
        let hints = Arc::new(PlanHints { is_query, searches_vectors, ..analysis.take_hints() });
        self.env.set_hints(&hints);
        let (is_complex, expanded_bytes) = (value_limit::is_complex(whole), expanded.as_ref().map(String::len));
        let is_parsed = !matches!(tree.root, Root::Invalid(_)) || !tokens.is_reliable;
        drop(arena);
        drop(expanded_tokens);
        let (anonymous, parameters) = match &rewritten {
            Some(rewritten) => Parameters::anonymize(Tokens::new(rewritten, &self.env.budget)?).unzip(),
            None => Parameters::anonymize(tokens).unzip(),
        };
        let prepare = |text: &str| {
            let redirected =
                usage.redirect(text, self).map_err(|failure| self.env.report.keep_error(failure.into()))?;
            let text = &*self.with_catalog(redirected.as_deref().unwrap_or(text));
            let statement = self.compile(text)?;
            let limit =
                is_complex.then(|| value_limit::max_value_bytes(&self.connection.sqlite, statement.get(), text));
            let kept = if self.keeps_statements() { text.to_string() } else { String::new() };
            Ok((statement, limit.transpose()?.unwrap_or(LENGTH), kept))
        };
        let (is_adapted, (statement, max_value_bytes, kept)) = self.with_stack(expanded_bytes, || {
            self.register_views(&views, &mut analysis, &usage)?;
            // Errors always refer to the text as it was written.
            let adapted = anonymous.as_ref().or(rewritten.as_ref()).and_then(|adapted| prepare(adapted).ok());
            Ok((adapted.is_some(), adapted.map_or_else(|| prepare(text), Ok).map_err(|error| self.map_error(&error))?))
        })?;
        debug_assert!(is_parsed || text.contains('\0'), "SQLite takes what the tree lacks: {text}");
        let findings = analysis.into_findings(rewritten.is_some() && !is_adapted);
        let mut columns = self.result_columns(statement.get())?;
        if is_adapted || !views.is_empty() {
            columns.iter_mut().for_each(|column| column.name = column.name.replace(COLLATE, ""));
        }
        let parameters = parameters.filter(|_| is_adapted).unwrap_or_else(|| Parameters::of(statement.get()));
        let bytes = statement.get().get_status(StatementStatus::MemUsed) as usize
            + 4 * text.len()
            + 16 * expanded_bytes.unwrap_or(0);
        let may_be_audited = findings.needs_audit || findings.may_misorder;
        let audited_text = (may_be_audited && self.env.reads.is_some()).then(|| text.into());
        let (text, searched) = (kept, usage.tables);
        let prepared = Prepared {
            text,
            hints,
            shortcut,
            max_value_bytes,
            parameters,
            columns: columns.into(),
            findings,
            is_exact: self.env.is_exact(),
            is_driver: self.env.is_driver,
            audited_text,
            expanded_bytes,
            bytes,
            searched,
        };
        Ok((statement, prepared))
    }

    /// The columns of a statement, if there is memory to copy and encode their names. Each `*` can repeat a long one.
    fn result_columns(&self, statement: &Statement<'_>) -> Result<Vec<SqlColumn>, Failure> {
        if statement.column_count() == 0 {
            return Err(bad("there is no SELECT in it"));
        }
        let bytes: usize =
            statement.columns().map(|column| answer_bytes(ValueRef::Text(column.name().as_bytes()))).sum();
        let _memory = self.env.budget.reserve(2 * bytes)?;
        Ok(columns(statement))
    }

    /// Registers the relations of the catalog that a statement names, unless a table or column has that name.
    fn register_catalog(&self, tokens: &Tokens<'_>, tables: &[Arc<Table>]) -> Result<(), SqlError> {
        let SqlConnection { sqlite, shared, relations, .. } = &self.connection;
        for at in tokens.indexes().filter(|at| tokens.is_word(*at) || tokens.kind(*at) == TK_STRING) {
            let Some(relation) = Relation::named(&tokens.name(at)) else { continue };
            let is_column = || tables.iter().any(|table| crate::catalog::column_of(table, relation.name).is_ok());
            if !relations.borrow().contains(relation.name)
                && !is_column()
                && self.view().readable_ignoring_case(relation.name).is_empty()
            {
                relations.borrow_mut().insert(relation.name);
                catalog::vtab::add(sqlite, shared.clone(), relation).map_err(|error| self.map_error(&error))?;
            }
        }
        Ok(())
    }

    fn with_catalog<'t>(&self, text: &'t str) -> Cow<'t, str> {
        if self.connection.relations.borrow().is_empty() { text.into() } else { with_module_names(text).into() }
    }

    fn register_functions(&self, tokens: &Tokens<'_>, tables: &[Arc<Table>], converts: bool) -> Result<(), Error> {
        let SqlConnection { sqlite, shared, functions, has_conversions, .. } = &self.connection;
        if converts && !has_conversions.replace(true) {
            coercion::register_functions(sqlite, shared, self.env.audit.is_some())?;
        }
        if tokens.indexes().any(|at| tokens.is_any(at, &["like", "glob"])) {
            // A pattern can only use an index if SQLite looks at its value.
            sqlite.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_QPSG, false)?;
        }
        functions.borrow_mut().register(sqlite, tokens, tables)
    }

    /// Runs a statement of ddb's own that changes the connection's schema.
    pub(crate) fn declare(&self, text: &str) -> Result<(), SqlError> {
        // A later rollback would undo it.
        self.release_indexes();
        let result = self.unrestricted(|| self.connection.sqlite.prepare(&self.with_catalog(text))?.raw_execute());
        result.map(drop).map_err(|error| self.map_error(&error))
    }

    /// Runs statements of ddb's own, which the authorizer allows.
    pub(crate) fn unrestricted<T>(&self, work: impl FnOnce() -> T) -> T {
        let is_declaring = &self.connection.shared.is_declaring;
        let (before, result) = (is_declaring.swap(true, Ordering::Relaxed), work());
        is_declaring.store(before, Ordering::Relaxed);
        result
    }
}

pub(crate) fn columns(statement: &Statement<'_>) -> Vec<SqlColumn> {
    let describe = |column: rusqlite::Column<'_>| {
        let (kind, declared_type) = vtab::parse_type(column.decl_type().unwrap_or_default());
        SqlColumn { name: without_module_names(column.name()).into(), kind, declared_type }
    };
    statement.columns().map(describe).collect()
}

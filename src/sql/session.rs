//! A read-only SQLite connection over a view, and the statements prepared in it.
//!
//! Tables and functions are registered when a statement names them, so a request's cost does not grow with the number
//! of tables.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use rusqlite::limits::Limit;
use rusqlite::types::ToSqlOutput;
use rusqlite::{CachedStatement, Error, ErrorCode, Row, Statement, StatementStatus};
use sqlite3_parser::dialect::TokenType::{TK_FROM, TK_IN, TK_NULL, TK_STRING};

use super::ambiguous_names::resolve;
use super::authorizer::{Denied, LENGTH};
use super::cancellation::QueryCancellation;
use super::connection::{MAX_STATEMENTS, Prepared, Request, SqlConnection, estimate};
use super::error::{ErrorContext, SqlError, bad, ended, in_whole_text};
use super::hints::PlanHints;
use super::instants::{COLLATE, COMPARED_AS_TEXT};
use super::lexer::Tokens;
use super::notes::Notes;
use super::parameters::Parameters;
use super::pool::{self, PoolKey};
use super::vtab::Registration;
use super::{instants, value_limit, vtab};
use ddb_model::{ColumnType, SqlColumn, Table};
use ddb_store::View;

/// The tables of a statement, the hints for their plans, and whether it is complex.
type Registered = (Vec<Arc<Table>>, Arc<PlanHints>, bool);

/// A connection is only kept if no statement has more bytes than this, and its tables no more columns.
const MAX_KEPT_STATEMENT_BYTES: i32 = 32 << 10;
const MAX_KEPT_COLUMNS: usize = 200;

/// The connection of one request.
pub(super) struct Session {
    pub(super) connection: SqlConnection,
    /// Under which the connection may be kept for later requests.
    key: Option<PoolKey>,
    view: RefCell<View>,
    cancellation: Arc<QueryCancellation>,
    pub(super) notes: Arc<Notes>,
    /// The line and column that errors name, instead of a position in the prepared text.
    pub(super) position: Cell<Option<(usize, usize)>>,
}

/// A prepared statement.
pub(super) struct Query<'s> {
    session: &'s Session,
    statement: Handle<'s>,
    pub(super) prepared: Arc<Prepared>,
    pub(super) columns: Vec<SqlColumn>,
}

/// SQLite's statement, which may stay in the connection when this is dropped.
enum Handle<'s> {
    Once(Statement<'s>),
    Kept(CachedStatement<'s>),
}

impl<'s> Handle<'s> {
    fn get(&self) -> &Statement<'s> {
        match self {
            Handle::Once(statement) => statement,
            Handle::Kept(statement) => statement,
        }
    }

    fn get_mut(&mut self) -> &mut Statement<'s> {
        match self {
            Handle::Once(statement) => statement,
            Handle::Kept(statement) => statement,
        }
    }
}

impl Session {
    /// Opens a connection, or takes one that was kept under `key`. The schemas of the view must not change while it is
    /// used.
    pub(super) fn open(
        view: View,
        cancellation: &Arc<QueryCancellation>,
        notes: &Arc<Notes>,
        key: Option<PoolKey>,
    ) -> Result<Self, SqlError> {
        let context = ErrorContext { view: &view, gate: cancellation, denied: &Denied::default(), notes, place: None };
        let request = Request { view: view.clone(), gate: cancellation.clone(), notes: notes.clone() };
        let connection = match key.as_ref().and_then(|key| pool::take(key, &view)) {
            Some(idle) => idle.attach(request),
            None => SqlConnection::open(request),
        };
        Ok(Session {
            connection: connection.map_err(|error| context.map_error(&error))?,
            key,
            view: RefCell::new(view),
            cancellation: cancellation.clone(),
            notes: notes.clone(),
            position: Cell::new(None),
        })
    }

    /// Ends a request that has succeeded, and keeps its connection for the next one.
    pub(super) fn finish(self) {
        let columns: usize = self.connection.registered.borrow().values().map(|(table, _)| table.columns.len()).sum();
        if let Some(key) = self.key.filter(|_| columns <= MAX_KEPT_COLUMNS) {
            pool::put(key, self.connection);
        }
    }

    fn view(&self) -> View {
        self.view.borrow().clone()
    }

    /// Makes statements read this view from their next run on.
    pub(super) fn set_view(&self, view: View) {
        self.connection.shared.set_view(view.clone());
        self.view.replace(view);
    }

    /// Converts an error of SQLite.
    pub(super) fn map_error(&self, error: &Error) -> SqlError {
        let Session { cancellation, connection: SqlConnection { denied, .. }, notes, position, .. } = self;
        ErrorContext { view: &self.view(), gate: cancellation, denied, notes, place: position.get() }.map_error(error)
    }

    /// Fails if the request has ended.
    pub(super) fn check_cancelled(&self) -> Result<(), SqlError> {
        self.cancellation.ended().map_or(Ok(()), |_| Err(ended(&self.cancellation).into()))
    }

    /// Prepares a SELECT, unless the connection has it.
    pub(super) fn prepare(&self, text: &str) -> Result<Query<'_>, SqlError> {
        let known = self.connection.prepared.borrow().get(text).filter(|_| self.keeps_statements()).cloned();
        let (statement, prepared) = match known {
            Some(prepared) => {
                self.notes.set_hints(&prepared.hints);
                (self.compile(&prepared.text).map_err(|error| self.map_error(&error))?, prepared)
            }
            None => {
                let (statement, prepared) = self.prepare_anew(text)?;
                let (prepared, mut all) = (Arc::new(prepared), self.connection.prepared.borrow_mut());
                if all.len() == MAX_STATEMENTS
                    || statement.get().get_status(StatementStatus::MemUsed) > MAX_KEPT_STATEMENT_BYTES
                {
                    self.connection.shared.is_single_use.store(true, Ordering::Relaxed);
                } else if self.keeps_statements() {
                    all.insert(text.into(), prepared.clone());
                }
                (statement, prepared)
            }
        };
        if prepared.compares_as_text {
            self.notes.warn(COMPARED_AS_TEXT.into());
        }
        Ok(Query { session: self, statement, columns: prepared.columns.clone(), prepared })
    }

    /// Whether the connection may serve later requests.
    pub(super) fn keeps_statements(&self) -> bool {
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
        sqlite.prepare(text).map(Handle::Once).map_err(|error| in_whole_text(error, text))
    }

    fn prepare_anew(&self, text: &str) -> Result<(Handle<'_>, Prepared), SqlError> {
        let tokens = Tokens::new(text, &self.notes.budget)?;
        let named = self.named_tables(&tokens)?;
        let views = self.register_views(&named)?;
        let (tables, hints, is_complex) = if views.is_empty() {
            self.register(&tokens, named)?
        } else {
            let whole = [&views, text].concat();
            let whole = Tokens::new(&whole, &self.notes.budget)?;
            self.register(&whole, self.named_tables(&whole)?)?
        };
        let collated = instants::collate(&tokens, &tables, self.notes.has_relative_time);
        let (anonymous, parameters) = Parameters::anonymize(&tokens).unzip();
        let _memory = self.notes.budget.reserve(collated.after.len() * 3 * COLLATE.len())?;
        let adapted = (tokens.is_reliable && (anonymous.is_some() || !collated.after.is_empty())).then(|| {
            tokens.rewrite(tokens.len(), |at| {
                let replaced = anonymous.as_ref().is_some_and(|anonymous| anonymous.contains(&at)).then_some("?");
                let collated = collated.after.contains(&at).then(|| [replaced.unwrap_or(tokens.text(at)), COLLATE]);
                collated.map(|parts| parts.concat()).or(replaced.map(String::from))
            })
        });
        drop(tokens);
        let prepare = |text: &str| {
            let statement = self.compile(text)?;
            let limit =
                is_complex.then(|| value_limit::max_value_bytes(&self.connection.sqlite, statement.get(), text));
            let kept = if self.keeps_statements() { text.to_string() } else { String::new() };
            Ok((statement, limit.transpose()?.unwrap_or(LENGTH), kept))
        };
        // Errors always refer to the text as it was written.
        let adapted = adapted.and_then(|adapted| prepare(&adapted).ok());
        let is_adapted = adapted.is_some();
        let prepared = adapted.map_or_else(|| prepare(text), Ok);
        let (statement, max_value_bytes, text) = prepared.map_err(|error| self.map_error(&error))?;
        let compares_as_text = collated.is_incomplete || !is_adapted && !collated.after.is_empty();
        let mut columns = columns(statement.get());
        if columns.is_empty() {
            return Err(bad("there is no SELECT in it").into());
        }
        if is_adapted || !views.is_empty() {
            columns.iter_mut().for_each(|column| column.name = column.name.replace(COLLATE, ""));
        }
        let parameters = parameters.filter(|_| is_adapted).unwrap_or_else(|| Parameters::of(statement.get()));
        Ok((statement, Prepared { text, hints, max_value_bytes, parameters, columns, compares_as_text }))
    }

    /// Registers the tables and functions for these tokens. Returns the tables, the hints, and whether they are complex.
    fn register(&self, tokens: &Tokens<'_>, named: Vec<(Arc<Table>, bool)>) -> Result<Registered, SqlError> {
        let tables = self.register_tables(named)?;
        self.connection
            .functions
            .borrow_mut()
            .register(&self.connection.sqlite, tokens, &tables)
            .map_err(|error| self.map_error(&error))?;
        let hints = Arc::new(PlanHints::new(tokens, &tables));
        self.notes.set_hints(&hints);
        Ok((tables, hints, value_limit::is_complex(tokens)))
    }

    /// Runs a statement of ddb's own that changes the connection's schema.
    pub(super) fn declare(&self, text: &str) -> Result<(), SqlError> {
        self.connection.shared.is_declaring.store(true, Ordering::Relaxed);
        let result = self.connection.sqlite.execute(text, []);
        self.connection.shared.is_declaring.store(false, Ordering::Relaxed);
        result.map(drop).map_err(|error| self.map_error(&error))
    }

    /// The views and readable tables whose names occur in a statement, each with whether its name is ambiguous.
    pub(super) fn named_tables(&self, tokens: &Tokens<'_>) -> Result<Vec<(Arc<Table>, bool)>, SqlError> {
        let (view, mut found, mut has_from) = (self.view(), BTreeMap::new(), false);
        for at in tokens.indexes() {
            if at % 4_096 == 4_095 {
                self.check_cancelled()?;
            }
            has_from |= tokens.kind(at) == TK_FROM;
            let may_be_table = match tokens.kind(at) {
                // SQLite accepts a text where only a name can stand.
                TK_STRING => has_from || tokens.previous(tokens.qualified_start(at)) == TK_IN,
                kind => kind != TK_NULL && tokens.is_word(at),
            };
            let Some(name) = may_be_table.then(|| tokens.name(at).to_ascii_lowercase()) else { continue };
            if found.contains_key(&name) {
                continue;
            }
            let alike = view.readable_ignoring_case(&name);
            if self.key.is_some() {
                self.connection.names.borrow_mut().entry(name.clone()).or_insert_with(|| alike.clone());
            }
            let names: Vec<&str> = alike.iter().map(|table| table.name.as_str()).collect();
            let meant = resolve(&names, &self.notes.spelled);
            if let Some(table) = alike.iter().find(|table| meant.is_none_or(|meant| meant == table.name)) {
                found.insert(name, (table.clone(), meant.is_none()));
            }
        }
        Ok(found.into_values().collect())
    }

    /// Registers the tables that a statement may use, and returns them. SQLite only reads those that it does use.
    fn register_tables(&self, mut named: Vec<(Arc<Table>, bool)>) -> Result<Vec<Arc<Table>>, SqlError> {
        named.retain(|(table, _)| table.view().is_none());
        for (table, is_ambiguous) in &named {
            let mut registered = self.connection.registered.borrow_mut();
            let Entry::Vacant(entry) = registered.entry(table.id) else { continue };
            let (name, rows) = (&table.name, estimate(self.view().rows(table)?));
            entry.insert((table.clone(), rows));
            let source = Registration {
                shared: self.connection.shared.clone(),
                table: table.clone(),
                rows,
                clash: is_ambiguous
                    .then(|| format!("there is another table \"{name}\" but for case, which SQL does not tell apart")),
                plans: Arc::default(),
            };
            vtab::add(&self.connection.sqlite, source).map_err(|error| self.map_error(&error))?;
        }
        Ok(named.into_iter().map(|(table, _)| table).collect())
    }
}

impl Query<'_> {
    /// Binds each parameter for whose index and name there is a value. The others keep theirs.
    pub(super) fn bind<'v>(&mut self, value: impl Fn(usize, &str) -> Option<ToSqlOutput<'v>>) -> Result<(), SqlError> {
        for (slot, index) in (1..).zip(&self.prepared.parameters.slots) {
            if let Some(value) = value(*index, &self.prepared.parameters.names[*index]) {
                self.statement
                    .get_mut()
                    .raw_bind_parameter(slot, value)
                    .map_err(|error| self.session.map_error(&error))?;
            }
        }
        Ok(())
    }

    /// For each result column, whether it is taken straight from a table.
    pub(super) fn is_table_column(&self) -> impl Iterator<Item = bool> {
        self.statement.get().columns().map(|column| column.decl_type().is_some())
    }

    /// Runs the statement, and calls `each` for every row.
    pub(super) fn for_each(
        &mut self,
        mut each: impl FnMut(&Row<'_>, &[SqlColumn]) -> Result<(), SqlError>,
    ) -> Result<(), SqlError> {
        // SQLite may plan again with the values of the parameters.
        self.session.notes.set_hints(&self.prepared.hints);
        let (session, max_bytes) = (self.session, self.prepared.max_value_bytes);
        let map_error = |error: Error| match error.sqlite_error_code() {
            Some(ErrorCode::TooBig) if max_bytes < LENGTH => value_limit::too_long(max_bytes).into(),
            _ => session.map_error(&error),
        };
        let set_limit =
            |bytes: i32| session.connection.sqlite.set_limit(Limit::SQLITE_LIMIT_LENGTH, bytes).map_err(map_error);
        let (previous, mut rows) = (set_limit(max_bytes)?, self.statement.get_mut().raw_query());
        let mut run = || {
            while let Some(row) = rows.next().map_err(map_error)? {
                each(row, &self.columns)?;
            }
            Ok(())
        };
        run().and(set_limit(previous).map(drop))
    }
}

pub(super) fn columns(statement: &Statement<'_>) -> Vec<SqlColumn> {
    // The first word of a declared type is ours: `vtab::declaration`. SQLite may change it to upper case.
    let kind = |declared: Option<&str>| {
        let word = declared.and_then(|text| text.split(' ').next()).unwrap_or_default();
        ColumnType::parse(&word.to_ascii_lowercase()).unwrap_or(ColumnType::Any)
    };
    statement
        .columns()
        .map(|column| SqlColumn { name: column.name().to_string(), kind: kind(column.decl_type()) })
        .collect()
}

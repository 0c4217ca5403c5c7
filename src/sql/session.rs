//! A read-only SQLite connection over a view, and the statements prepared in it.
//!
//! Tables and functions are registered when a statement names them, so a request's cost does not grow with the number
//! of tables.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, HashSet};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, PoisonError};

use rusqlite::limits::Limit;
use rusqlite::types::ToSqlOutput;
use rusqlite::{Connection, Error, ErrorCode, Row, Statement};
use sqlite3_parser::dialect::TokenType::{TK_FROM, TK_IN, TK_NULL, TK_STRING};

use super::ambiguous_names::resolve;
use super::authorizer::{Denied, LENGTH};
use super::cancellation::QueryCancellation;
use super::error::{ErrorContext, SqlError, bad, ended, in_whole_text};
use super::functions::Functions;
use super::hints::PlanHints;
use super::instants::{COLLATE, COMPARED_AS_TEXT};
use super::lexer::Tokens;
use super::notes::Notes;
use super::parameters::Parameters;
use super::vtab::{Present, Source};
use super::{authorizer, instants, moment, value_limit, vtab};
use crate::model::{ColumnType, SqlColumn, Table};
use crate::store::View;

/// The tables of a statement, the hints for their plans, and whether it is complex.
type Registered = (Vec<Arc<Table>>, Arc<PlanHints>, bool);

/// The connection of one request.
pub(super) struct Session {
    pub(super) connection: Connection,
    denied: Denied,
    present: Present,
    cancellation: Arc<QueryCancellation>,
    pub(super) notes: Arc<Notes>,
    /// The ids of the registered tables and views.
    pub(super) registered: RefCell<HashSet<u32>>,
    functions: RefCell<Functions>,
    /// The line and column that errors name, instead of a position in the prepared text.
    pub(super) position: Cell<Option<(usize, usize)>>,
}

/// A prepared statement.
pub(super) struct Query<'s> {
    session: &'s Session,
    statement: Statement<'s>,
    hints: Arc<PlanHints>,
    max_value_bytes: i32,
    pub(super) parameters: Parameters,
    pub(super) columns: Vec<SqlColumn>,
}

impl Session {
    /// Opens a connection. The schemas of the view must not change while it is used.
    pub(super) fn open(
        view: View,
        cancellation: &Arc<QueryCancellation>,
        notes: &Arc<Notes>,
    ) -> Result<Self, SqlError> {
        let context = ErrorContext { view: &view, gate: cancellation, denied: &Denied::default(), notes, place: None };
        let open = || {
            let mut connection = authorizer::open()?;
            moment::add(&connection, notes.clone())?;
            authorizer::close_in(&mut connection, cancellation.clone(), notes.clone())
                .map(|denied| (connection, denied))
        };
        let (connection, denied) = open().map_err(|error| context.map_error(&error))?;
        Ok(Session {
            connection,
            denied,
            present: Arc::new(Mutex::new(view)),
            cancellation: cancellation.clone(),
            notes: notes.clone(),
            registered: RefCell::default(),
            functions: RefCell::new(Functions::new(cancellation.clone(), notes.has_slow_pattern)),
            position: Cell::new(None),
        })
    }

    fn view(&self) -> View {
        self.present.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Makes statements read this view from their next run on.
    pub(super) fn set_view(&self, view: View) {
        *self.present.lock().unwrap_or_else(PoisonError::into_inner) = view;
    }

    /// Converts an error of SQLite.
    pub(super) fn map_error(&self, error: &Error) -> SqlError {
        let Session { cancellation, denied, notes, position, .. } = self;
        ErrorContext { view: &self.view(), gate: cancellation, denied, notes, place: position.get() }.map_error(error)
    }

    /// Fails if the request has ended.
    pub(super) fn check_cancelled(&self) -> Result<(), SqlError> {
        self.cancellation.ended().map_or(Ok(()), |_| Err(ended(&self.cancellation).into()))
    }

    /// Prepares a SELECT.
    pub(super) fn prepare(&self, text: &str) -> Result<Query<'_>, SqlError> {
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
            let statement = self.connection.prepare(text).map_err(|error| in_whole_text(error, text))?;
            let limit = is_complex.then(|| value_limit::max_value_bytes(&self.connection, &statement, text));
            Ok((statement, limit.transpose()?.unwrap_or(LENGTH)))
        };
        // Errors always refer to the text as it was written.
        let adapted = adapted.and_then(|adapted| prepare(&adapted).ok());
        let is_adapted = adapted.is_some();
        let prepared = adapted.map_or_else(|| prepare(text), Ok);
        let (statement, max_value_bytes) = prepared.map_err(|error| self.map_error(&error))?;
        if collated.is_incomplete || !is_adapted && !collated.after.is_empty() {
            self.notes.warn(COMPARED_AS_TEXT.into());
        }
        let mut columns = columns(&statement);
        if columns.is_empty() {
            return Err(bad("there is no SELECT in it").into());
        }
        if is_adapted || !views.is_empty() {
            columns.iter_mut().for_each(|column| column.name = column.name.replace(COLLATE, ""));
        }
        let parameters = parameters.filter(|_| is_adapted).unwrap_or_else(|| Parameters::of(&statement));
        Ok(Query { session: self, statement, hints, max_value_bytes, parameters, columns })
    }

    /// Registers the tables and functions for these tokens. Returns the tables, the hints, and whether they are complex.
    fn register(&self, tokens: &Tokens<'_>, named: Vec<(Arc<Table>, bool)>) -> Result<Registered, SqlError> {
        let tables = self.register_tables(named)?;
        self.functions
            .borrow_mut()
            .register(&self.connection, tokens, &tables)
            .map_err(|error| self.map_error(&error))?;
        let hints = Arc::new(PlanHints::new(tokens, &tables));
        self.notes.set_hints(&hints);
        Ok((tables, hints, value_limit::is_complex(tokens)))
    }

    /// Runs a statement of ddb's own that changes the connection's schema.
    pub(super) fn declare(&self, text: &str) -> Result<(), SqlError> {
        self.notes.is_declaring.store(true, Ordering::Relaxed);
        let result = self.connection.execute(text, []);
        self.notes.is_declaring.store(false, Ordering::Relaxed);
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
        for (table, is_ambiguous) in named.iter().filter(|(table, _)| self.registered.borrow_mut().insert(table.id)) {
            let name = &table.name;
            let source = Source {
                present: self.present.clone(),
                table: table.clone(),
                rows: self.view().rows(table)?,
                clash: is_ambiguous
                    .then(|| format!("there is another table \"{name}\" but for case, which SQL does not tell apart")),
                gate: self.cancellation.clone(),
                notes: self.notes.clone(),
                plans: Mutex::default(),
            };
            vtab::add(&self.connection, source).map_err(|error| self.map_error(&error))?;
        }
        Ok(named.into_iter().map(|(table, _)| table).collect())
    }
}

impl Query<'_> {
    /// Binds each parameter for whose index and name there is a value. The others keep theirs.
    pub(super) fn bind<'v>(&mut self, value: impl Fn(usize, &str) -> Option<ToSqlOutput<'v>>) -> Result<(), SqlError> {
        for (slot, index) in (1..).zip(&self.parameters.slots) {
            if let Some(value) = value(*index, &self.parameters.names[*index]) {
                self.statement.raw_bind_parameter(slot, value).map_err(|error| self.session.map_error(&error))?;
            }
        }
        Ok(())
    }

    /// For each result column, whether it is taken straight from a table.
    pub(super) fn is_table_column(&self) -> impl Iterator<Item = bool> {
        self.statement.columns().map(|column| column.decl_type().is_some())
    }

    /// Runs the statement, and calls `each` for every row.
    pub(super) fn for_each(
        &mut self,
        mut each: impl FnMut(&Row<'_>, &[SqlColumn]) -> Result<(), SqlError>,
    ) -> Result<(), SqlError> {
        // SQLite may plan again with the values of the parameters.
        self.session.notes.set_hints(&self.hints);
        let (session, max_bytes) = (self.session, self.max_value_bytes);
        let map_error = |error: Error| match error.sqlite_error_code() {
            Some(ErrorCode::TooBig) if max_bytes < LENGTH => value_limit::too_long(max_bytes).into(),
            _ => session.map_error(&error),
        };
        let set_limit = |bytes: i32| session.connection.set_limit(Limit::SQLITE_LIMIT_LENGTH, bytes).map_err(map_error);
        let (previous, mut rows) = (set_limit(max_bytes)?, self.statement.raw_query());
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

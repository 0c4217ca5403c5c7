//! Binds and runs a statement that a `Session` has prepared.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use rusqlite::limits::Limit;
use rusqlite::types::{ToSqlOutput, ValueRef};
use rusqlite::{CachedStatement, Error, ErrorCode, Row, Statement};

use super::connection::Prepared;
use super::session::Session;
use crate::errors::SqlError;
use crate::limits::{LENGTH, value_limit, with_time};
use ddb_model::{Failure, SqlColumn};

/// A prepared statement.
pub(crate) struct Query<'s> {
    session: &'s Session,
    statement: Handle<'s>,
    pub(crate) prepared: Arc<Prepared>,
    pub(crate) columns: Arc<[SqlColumn]>,
    /// A comparison that cannot mean what it says, by the text or the bound parameters.
    pub(crate) mismatch: Option<Failure>,
    /// A bound such as `'now'` beside a time of SQLite's types, in the text or the bound parameters.
    pub(crate) relative_bound: Option<Failure>,
}

/// SQLite's statement, which may stay in the connection when this is dropped.
pub(super) enum Handle<'s> {
    Once(Statement<'s>),
    Kept(CachedStatement<'s>),
}

impl<'s> Handle<'s> {
    pub(super) fn get(&self) -> &Statement<'s> {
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

impl<'s> Query<'s> {
    /// Begins a use of the statement, whose warnings go to the session's request.
    pub(super) fn new(session: &'s Session, statement: Handle<'s>, prepared: Arc<Prepared>) -> Query<'s> {
        let (findings, report) = (&prepared.findings, &session.env.report);
        findings.warnings.iter().for_each(|warning| report.warn((*warning).into()));
        findings.mismatch.iter().for_each(|mismatch| report.note_mismatch(mismatch.clone()));
        Query {
            session,
            statement,
            columns: prepared.columns.clone(),
            mismatch: findings.mismatch.clone(),
            relative_bound: findings.relative_bound.clone(),
            prepared,
        }
    }

    /// Binds each parameter for whose index and name there is a value. The others keep theirs.
    pub(crate) fn bind<'v>(&mut self, value: impl Fn(usize, &str) -> Option<ToSqlOutput<'v>>) -> Result<(), SqlError> {
        for (slot, index) in (1..).zip(&self.prepared.parameters.slots) {
            let name = &self.prepared.parameters.names[*index];
            if let Some(value) = value(*index, name) {
                if let ToSqlOutput::Borrowed(ValueRef::Text(text)) = value {
                    let expectations = &self.prepared.findings.expectations;
                    if let Some(failure) = expectations.misfit(index + 1, text) {
                        self.session.env.report.note_mismatch(self.mismatch.insert(failure).clone());
                    }
                    if let Some(failure) = expectations.relative_bound(index + 1, text) {
                        self.relative_bound = Some(failure);
                    }
                }
                self.statement
                    .get_mut()
                    .raw_bind_parameter(slot, value)
                    .map_err(|error| self.session.map_error(&error))?;
            }
        }
        Ok(())
    }

    /// For each result column, whether it is taken straight from a table.
    pub(crate) fn is_table_column(&self) -> impl Iterator<Item = bool> {
        self.statement.get().columns().map(|column| column.decl_type().is_some())
    }

    /// Runs the statement, and calls `each` for every row.
    pub(crate) fn for_each(
        &mut self,
        mut each: impl FnMut(&Row<'_>, &[SqlColumn]) -> Result<(), SqlError>,
    ) -> Result<(), SqlError> {
        // SQLite may plan again with the values of the parameters.
        self.session.env.set_hints(&self.prepared.hints);
        let (session, max_bytes) = (self.session, self.prepared.max_value_bytes);
        let search = session.begin_search(&self.prepared.searched)?;
        let map_error = |error: Error| match error.sqlite_error_code() {
            Some(ErrorCode::TooBig) if max_bytes < LENGTH => value_limit::too_long(max_bytes).into(),
            _ if let Some(search) = &search => search.map_error(error),
            _ => session.map_error(&error),
        };
        let set_limit =
            |bytes: i32| session.connection.sqlite.set_limit(Limit::SQLITE_LIMIT_LENGTH, bytes).map_err(map_error);
        let (previous, mut rows) = (set_limit(max_bytes)?, self.statement.get_mut().raw_query());
        let run = || {
            session.env.report.may_restart.store(true, Ordering::Relaxed);
            while let Some(row) = rows.next().map_err(map_error)? {
                each(row, &self.columns)?;
                session.env.report.may_restart.store(false, Ordering::Relaxed);
            }
            Ok(())
        };
        let result = session.with_stack(self.prepared.expanded_bytes, || with_time(session.env.now_ms, run));
        result.and(set_limit(previous).map(drop))
    }
}

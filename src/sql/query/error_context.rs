//! Converts an error of SQLite, with what its request has noted and with hints from the tables.

use std::sync::Arc;

use rusqlite::{Connection, Error, ErrorCode};

use super::authorizer::Denied;
use super::environment::Environment;
use crate::errors::{
    FUNCTION_HINT, Location, SCHEMA, SqlError, bad, ended, located, only_reading, rowid_hint, said, shown,
};
use crate::limits::{QueryCancellation, sandbox};
use ddb_model::{Code, Failure, Table, suggestion};
use ddb_store::View;

/// The context of a failed query.
pub(crate) struct ErrorContext<'a> {
    pub(crate) view: &'a View,
    pub(crate) gate: &'a Arc<QueryCancellation>,
    pub(crate) denied: &'a Denied,
    pub(crate) env: &'a Environment,
    /// The line and column at which the statement begins, if errors should name these.
    pub(crate) place: Option<(usize, usize)>,
}

impl ErrorContext<'_> {
    /// Converts an error of SQLite.
    pub(crate) fn map_error(&self, error: &Error) -> SqlError {
        if let Some(error) = self.env.report.error.lock().take() {
            return error.into();
        }
        if let Some(failure) = self.env.report.failure.lock().take() {
            return failure.into();
        }
        if let Some(what) = self.denied.lock().take() {
            // SQLite's `dbstat` begins by reading the schema.
            if what.starts_with(SCHEMA) && self.env.spelled.iter().any(|word| word.eq_ignore_ascii_case("dbstat")) {
                return bad("no such table: dbstat").hint("PRAGMA page_count estimates the size of all tables").into();
            }
            return only_reading(&what).into();
        }
        match error.sqlite_error_code() {
            Some(ErrorCode::OperationInterrupted) => return ended(self.gate).into(),
            Some(ErrorCode::OutOfMemory) => return self.env.budget.pool_exhausted().into(),
            Some(ErrorCode::TooBig) => return too_long().into(),
            _ => {}
        }
        let (said, exact) = said(error);
        let said = crate::catalog::without_module_names(&said);
        let location = self.place.map(Location::Statement).or(exact);
        if let Some(table) = said.strip_prefix("table ").and_then(|rest| rest.strip_suffix(" may not be modified")) {
            return only_reading(&format!("change table \"{table}\"")).into();
        }
        // As in "virtual tables may not be indexed".
        if said.starts_with("virtual tables may not be ") {
            return only_reading("change the schema").into();
        }
        if let Some(name) = said.strip_prefix("no such table: ") {
            // The store knows the tables; a table that exists was used as the name of a schema.
            return match self.view.table(name.strip_prefix("main.").unwrap_or(name)) {
                Err(failure) => failure.into(),
                Ok(_) => located(bad(&said), location).into(),
            };
        }
        if let Some(name) = said.strip_prefix("no such column: ") {
            return self.no_such_column(name, &said, location).into();
        }
        if let Some(name) = said.strip_prefix("no such function: ") {
            let is_for_vectors = name.to_ascii_lowercase().starts_with("vec");
            let hint = if is_for_vectors { crate::vector::functions::HINT } else { FUNCTION_HINT };
            return located(bad(&said), location).hint(hint).into();
        }
        if let Some(name) = said.strip_prefix("near \"").and_then(|rest| rest.strip_suffix("\": syntax error"))
            && self.is_reserved(name)
        {
            return located(bad(&said), location)
                .hint(format!("a name that is also an SQL keyword needs double quotes: \"{name}\""))
                .into();
        }
        located(bad(&said), location).into()
    }

    /// Whether a table or column has this name, and SQL requires quotes for it.
    fn is_reserved(&self, name: &str) -> bool {
        let alike = |own: &str| own.eq_ignore_ascii_case(name);
        let tables = self.view.tables().unwrap_or_default();
        let known = |table: &Table| alike(&table.name) || table.columns.iter().any(|column| alike(&column.name));
        let refused = |empty: Connection| empty.prepare(&format!("SELECT 1 FROM (SELECT 1 AS a) AS {name}")).is_err();
        tables.iter().any(|(table, _)| known(table)) && sandbox::open().is_ok_and(refused)
    }

    fn no_such_column(&self, name: &str, said: &str, location: Option<Location>) -> Failure {
        let failure = located(Failure::new(Code::UnknownColumn, shown(said)), location);
        let tables = self.env.report.tables.lock();
        let last = name.rsplit('.').next().unwrap_or(name);
        if rowid_hint(last).is_some() && tables.iter().any(|table| table.kind() == ddb_model::TableKind::Legacy) {
            return failure.hint(Failure::EXACT_HINT);
        }
        match rowid_hint(last).or_else(|| {
            suggestion(last, tables.iter().flat_map(|table| &table.columns).map(|column| column.name.as_str()))
        }) {
            Some(hint) => failure.hint(hint),
            None if name.starts_with('"') => failure.hint("write text in single quotes: 'Ahmed'"),
            None => failure,
        }
    }
}

fn too_long() -> Failure {
    Failure::new(Code::TooLarge, "a text in the query, or one that it produces, is too long").hint(
        "a query has 8 MiB at most, a value that it produces 16 MiB, a pattern 1,000 bytes; \
               for a large JSON document, use fewer paths or a smaller patch in one call",
    )
}

//! An empty SQLite database in which a table is created, so that SQLite describes or alters its declaration.

use std::sync::Arc;

use rusqlite::config::DbConfig;
use rusqlite::{Connection, ErrorCode};

use crate::errors::{SqlError, ended};
use crate::limits::{Budget, QueryCancellation, sandbox, supervise};
use crate::values::value;
use crate::vector;
use ddb_model::Value;

pub(crate) struct Scratch(pub(crate) Connection);

impl Scratch {
    /// Runs statements in a new database, and then `read`. The inner error is SQLite's refusal of one.
    pub(crate) fn with<T>(
        statements: &[impl AsRef<str>],
        (cancellation, budget): (&Arc<QueryCancellation>, &Budget),
        read: impl FnOnce(&Scratch) -> rusqlite::Result<T>,
    ) -> Result<rusqlite::Result<T>, SqlError> {
        let run = || {
            let sqlite = sandbox::open()?;
            // `ALTER TABLE` parses the checks again, in which `"x"` may be a text.
            sqlite.set_db_config(DbConfig::SQLITE_DBCONFIG_DQS_DML, true)?;
            vector::functions::register_marker(&sqlite)?;
            vector::top_k::add(&sqlite, None)?;
            statements.iter().try_for_each(|text| sqlite.execute(text.as_ref(), []).map(drop))?;
            read(&Scratch(sqlite))
        };
        let longest = statements.iter().map(|text| text.as_ref().len()).max().unwrap_or(0);
        supervise(longest, cancellation, budget, || match run() {
            _ if cancellation.ended().is_some() => Err(ended(cancellation).into()),
            Err(error) if error.sqlite_error_code() == Some(ErrorCode::OutOfMemory) => {
                Err(budget.pool_exhausted().into())
            }
            result => Ok(result),
        })
    }

    /// The rows of a query with one parameter.
    pub(super) fn rows(&self, query: &str, argument: &str) -> rusqlite::Result<Vec<Vec<Value>>> {
        let mut statement = self.0.prepare(query)?;
        let width = statement.column_count();
        statement
            .query_map([argument], |row| (0..width).map(|at| row.get_ref(at).map(value::verbatim)).collect())?
            .collect()
    }

    /// The text of its only trigger.
    pub(crate) fn trigger_sql(&self) -> rusqlite::Result<String> {
        self.0.query_row("SELECT sql FROM sqlite_master WHERE type = 'trigger'", [], |row| row.get(0))
    }

    /// The text of a table, view or index.
    pub(crate) fn sql_of(&self, name: &str) -> rusqlite::Result<String> {
        self.0.query_row("SELECT sql FROM sqlite_master WHERE name = ?1 COLLATE NOCASE", [name], |row| row.get(0))
    }
}

//! An empty SQLite database in which a table is created, so that SQLite describes or alters its declaration.

use std::sync::Arc;

use parking_lot::Mutex;
use rusqlite::config::DbConfig;
use rusqlite::{Connection, ErrorCode};

use crate::errors::{SqlError, ended};
use crate::limits::{Budget, QueryCancellation, sandbox, supervise};
use crate::values::value;
use crate::vector;
use ddb_model::Value;

pub(crate) struct Scratch(pub(crate) Connection);

/// A database is kept for the next question if its statements have at most this many bytes.
const MAX_KEPT_BYTES: usize = 16 << 10;

/// The database that was last asked, after the statements that it has run. ORMs ask several PRAGMAs about one table.
static LATEST: Mutex<Option<(Vec<String>, Scratch)>> = Mutex::new(None);

type Limits<'l> = (&'l Arc<QueryCancellation>, &'l Budget);

/// Runs work with these statements under the limits of a request. The inner error is SQLite's.
fn within_limits<T>(
    statements: &[impl AsRef<str>],
    (cancellation, budget): Limits<'_>,
    work: impl FnOnce() -> rusqlite::Result<T>,
) -> Result<rusqlite::Result<T>, SqlError> {
    let longest = statements.iter().map(|text| text.as_ref().len()).max().unwrap_or(0);
    supervise(longest, cancellation, budget, || match work() {
        _ if cancellation.ended().is_some() => Err(ended(cancellation).into()),
        Err(error) if error.sqlite_error_code() == Some(ErrorCode::OutOfMemory) => Err(budget.pool_exhausted().into()),
        result => Ok(result),
    })
}

impl Scratch {
    fn open() -> rusqlite::Result<Scratch> {
        let sqlite = sandbox::open()?;
        // `ALTER TABLE` parses the checks again, in which `"x"` may be a text.
        sqlite.set_db_config(DbConfig::SQLITE_DBCONFIG_DQS_DML, true)?;
        vector::functions::register_marker(&sqlite)?;
        vector::top_k::add(&sqlite, None)?;
        Ok(Scratch(sqlite))
    }

    fn run(&self, statements: &[impl AsRef<str>]) -> rusqlite::Result<()> {
        statements.iter().try_for_each(|text| self.0.execute(text.as_ref(), []).map(drop))
    }

    /// Runs statements in a new database, and then `read`. The inner error is SQLite's refusal of one.
    pub(crate) fn with<T>(
        statements: &[impl AsRef<str>],
        limits: Limits<'_>,
        read: impl FnOnce(&Scratch) -> rusqlite::Result<T>,
    ) -> Result<rusqlite::Result<T>, SqlError> {
        within_limits(statements, limits, || {
            let scratch = Scratch::open()?;
            scratch.run(statements)?;
            read(&scratch)
        })
    }

    /// The rows of a query with one parameter, in a database that has run exactly these statements.
    pub(super) fn ask(
        statements: &[String],
        limits: Limits<'_>,
        (query, argument): (&str, &str),
    ) -> Result<rusqlite::Result<Vec<Vec<Value>>>, SqlError> {
        let latest = LATEST.lock().take().filter(|(earlier, _)| statements.starts_with(earlier));
        let asked = within_limits(statements, limits, || {
            let (earlier, scratch) = latest.map_or_else(|| Scratch::open().map(|new| (Vec::new(), new)), Ok)?;
            scratch.run(&statements[earlier.len()..])?;
            Ok((scratch.rows(query, argument)?, scratch))
        })?;
        Ok(asked.map(|(rows, scratch)| {
            if statements.iter().map(String::len).sum::<usize>() <= MAX_KEPT_BYTES {
                *LATEST.lock() = Some((statements.to_vec(), scratch));
            }
            rows
        }))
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

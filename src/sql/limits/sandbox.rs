//! Opens SQLite connections that have ddb's limits, clock and allocator.

use std::sync::Arc;

use rusqlite::config::DbConfig;
use rusqlite::limits::Limit;
use rusqlite::{Connection, OpenFlags, Result};

use super::allocator;
use super::cancellation::QueryCancellation;
use super::clock::clock_vfs;
use super::memory::HEAP_BYTES;

/// The longest text in a query, or produced by it, in bytes.
pub(crate) const LENGTH: i32 = 16 << 20;

/// The longest statement, in bytes: the 8 MiB of a request, and what ddb adds when it makes a SELECT of a write.
const TEXT: i32 = 9 << 20;

/// The longest pattern of LIKE and GLOB: matching takes quadratic time.
pub(crate) const PATTERN: i32 = 1_000;

/// The number of SQLite's instructions between two checks whether the query has to end.
const CHECK_INTERVAL: i32 = 250;

/// Instructions take their time with a value of more bytes than this, so ddb also checks whenever it handles one.
pub(crate) const LONG_VALUE: usize = 16 << 10;

/// An empty in-memory SQLite database, with temporary data in memory as well.
pub(crate) fn open() -> Result<Connection> {
    let is_counted = allocator::install();
    let flags = OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_URI | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let connection = Connection::open_in_memory_with_flags_and_vfs(flags, clock_vfs())?;
    connection.execute_batch("PRAGMA temp_store = MEMORY")?;
    if !is_counted {
        connection.execute_batch(&format!("PRAGMA hard_heap_limit = {HEAP_BYTES}"))?;
    }
    // "x" is always a column, so that a misspelt name is an error instead of a text.
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_DQS_DML, false)?;
    for (limit, most) in [
        (Limit::SQLITE_LIMIT_LENGTH, LENGTH),
        (Limit::SQLITE_LIMIT_SQL_LENGTH, TEXT),
        (Limit::SQLITE_LIMIT_LIKE_PATTERN_LENGTH, PATTERN),
        (Limit::SQLITE_LIMIT_ATTACHED, 0),
        (Limit::SQLITE_LIMIT_WORKER_THREADS, 0),
    ] {
        connection.set_limit(limit, most)?;
    }
    Ok(connection)
}

/// Ends the queries of the connection when `gate` says so.
pub(crate) fn end_by(connection: &mut Connection, gate: Arc<QueryCancellation>) -> Result<()> {
    connection.progress_handler(CHECK_INTERVAL, Some(move || gate.ended().is_some()))
}

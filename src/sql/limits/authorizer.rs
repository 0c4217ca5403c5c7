//! What a query may do: read tables and call functions, within limits.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use parking_lot::Mutex;
use rusqlite::config::DbConfig;
use rusqlite::hooks::{AuthAction, AuthContext, Authorization};
use rusqlite::limits::Limit;
use rusqlite::{Connection, OpenFlags, Result};

use super::allocator;
use super::cancellation::QueryCancellation;
use super::memory::HEAP_BYTES;
use crate::catalog::{Kind, Relation};
use crate::query::{Shared, clock_vfs};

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

/// What a query would do that looks for the tables where SQLite has them.
pub(crate) const SCHEMA: &str = "read SQLite's own, empty table";
pub(crate) const ATTACH: &str = "attach or detach a database";
pub(crate) const LOAD_EXTENSION: &str = "load an extension";

/// The first action that the query was refused, to follow "only reading is allowed: this would".
pub(crate) type Denied = Arc<Mutex<Option<String>>>;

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

/// Makes the connection read-only.
pub(crate) fn close_in(connection: &mut Connection, shared: Arc<Shared>) -> Result<Denied> {
    let denied = Denied::default();
    let first = denied.clone();
    connection.authorizer(Some(move |asked: AuthContext<'_>| {
        let is_temporary = matches!(asked.action, AuthAction::Read { .. })
            && asked.database_name.is_some_and(|name| name.eq_ignore_ascii_case("temp"));
        // FTS5 asks whether its file has changed.
        let is_of_index = matches!(asked.action, AuthAction::Pragma { pragma_name: "data_version", .. })
            && asked.database_name.is_some_and(crate::full_text::is_index_schema);
        let Some(what) = refused(&asked.action)
            .filter(|_| !is_temporary && !is_of_index && !shared.is_declaring.load(Ordering::Relaxed))
        else {
            return Authorization::Allow;
        };
        first.lock().get_or_insert(what);
        Authorization::Deny
    }))?;
    Ok(denied)
}

/// Ends the queries of the connection when `gate` says so.
pub(crate) fn end_by(connection: &mut Connection, gate: Arc<QueryCancellation>) -> Result<()> {
    connection.progress_handler(CHECK_INTERVAL, Some(move || gate.ended().is_some()))
}

/// What a query would do without permission; `None` if the action is allowed.
fn refused(action: &AuthAction<'_>) -> Option<String> {
    let on = |what: &str, name: &str| Some(format!("{what} \"{name}\""));
    match *action {
        AuthAction::Select | AuthAction::Recursive => None,
        AuthAction::Read { table_name, .. }
            if table_name.to_ascii_lowercase().starts_with("sqlite_")
                && Relation::named(table_name).is_none_or(|relation| relation.kind == Kind::Master) =>
        {
            on(SCHEMA, table_name)
        }
        AuthAction::Read { .. } => None,
        AuthAction::Function { function_name } if function_name.eq_ignore_ascii_case("load_extension") => {
            Some(LOAD_EXTENSION.into())
        }
        AuthAction::Function { .. } => None,
        AuthAction::Insert { table_name } if !own(table_name) => on("insert into", table_name),
        AuthAction::Update { table_name, .. } if !own(table_name) => on("update", table_name),
        AuthAction::Delete { table_name } if !own(table_name) => on("delete from", table_name),
        AuthAction::DropTable { table_name } | AuthAction::DropVtable { table_name, .. } => on("drop", table_name),
        AuthAction::AlterTable { table_name, .. } => on("alter", table_name),
        AuthAction::Pragma { pragma_name, .. } => on("run the PRAGMA", pragma_name),
        AuthAction::Attach { .. } | AuthAction::Detach { .. } => Some(ATTACH.into()),
        AuthAction::Transaction { .. } | AuthAction::Savepoint { .. } => Some("begin or end a transaction".into()),
        _ => Some("create or change something".into()),
    }
}

/// Whether it is an internal table of SQLite, which is written when others are created or dropped.
fn own(table: &str) -> bool {
    table.to_ascii_lowercase().starts_with("sqlite_")
}

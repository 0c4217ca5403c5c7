//! What a query may do: read tables and call functions.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use parking_lot::Mutex;
use rusqlite::hooks::{AuthAction, AuthContext, Authorization};
use rusqlite::{Connection, Result};

use super::connection::Shared;
use crate::catalog::{Kind, Relation};
use crate::errors::{ATTACH, LOAD_EXTENSION, SCHEMA};

/// The first action that the query was refused, to follow "only reading is allowed: this would".
pub(crate) type Denied = Arc<Mutex<Option<String>>>;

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

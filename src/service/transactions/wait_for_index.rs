//! Makes `CREATE INDEX` wait while the leader builds the index.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::request::{RequestOptions, Route};
use crate::session::Session;
use ddb_model::{Actor, Code, Failure, Index, IndexState, Table, Write, shell_word};
use ddb_protocol::IndexInfo;
use ddb_sql::RemoteSchemas;

/// The pause between two looks at an index that is being built.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// An index of a hashed table; `None` if a shard does not answer.
async fn index_in_all_shards(session: &Session, table: &str, name: &str, deadline: Instant) -> Option<IndexInfo> {
    let route = Route { tables: vec![table.into()], ..Route::default() };
    let session = session.on_behalf_of(Actor::Trusted).with_route(route);
    let options = RequestOptions::new(deadline.saturating_duration_since(Instant::now()) / 2);
    let info = session.describe_scattered(table, &options).await.ok()?.value;
    info.indexes.into_iter().find(|index| index.name == name)
}

/// Waits until a new index contains all rows. One that cannot is dropped, so that the statement had no effect.
///
/// # Errors
/// Why the index could not be built; `timeout` if a unique one is still being built, as it can still fail.
pub(super) async fn wait_for_index(
    session: &Session,
    table: &str,
    name: &str,
    remote: Option<&RemoteSchemas>,
    deadline: Instant,
) -> Result<(), Failure> {
    let same = str::eq_ignore_ascii_case;
    let mut unique = true;
    loop {
        let view = match session.read_latest(deadline).await {
            Ok(view) => view,
            Err(_) if Instant::now() >= deadline => break,
            Err(failure) => return Err(failure.unknown()),
        };
        let is_declared = |schema: &Table, index: &Index| {
            schema.declared_index_name(index).is_some_and(|declared| same(declared, name))
        };
        let tables = view.tables_ignoring_case(table);
        let found = tables.iter().flat_map(|schema| schema.indexes.iter().map(move |index| (schema, index)));
        let found: Vec<_> =
            found.filter(|(schema, index)| is_declared(schema, index) || same(&index.name, name)).collect();
        let Some(&(schema, index)) = found.iter().min_by_key(|(schema, index)| !is_declared(schema, index)) else {
            // `IF NOT EXISTS` has found the name on another table.
            let has_name = |schema: &Table| {
                schema.has_sqlite_types() && schema.indexes.iter().any(|index| is_declared(schema, index))
            };
            let is_taken = view.shown().any(|schema| has_name(schema))
                || remote.is_some_and(|remote| remote.has_index(&view, name));
            if is_taken && tables.iter().any(|schema| schema.has_sqlite_types()) {
                return Ok(());
            }

            // If the same request runs on another node, that one knows why, and clients wait for its answer.
            let message = format!("index \"{name}\" of table \"{table}\" was dropped before it was built");
            return Err(Failure::new(Code::Conflict, message));
        };
        unique = index.unique;
        let mut info = IndexInfo::new(schema, index);
        if index.state == IndexState::Ready && view.distribution(&schema.name).is_hashed() {
            let merged = Box::pin(index_in_all_shards(session, &schema.name, &info.name, deadline)).await;
            info = merged.unwrap_or(info);
        }
        if let Some(failure) = info.failure() {
            let drop = Write::DropIndex { table: schema.name.clone(), index: index.name.clone() };
            return match session.propose(drop, None, deadline).await {
                Err(other) if other.code != Code::IndexNotFound => Err(other),
                _ => Err(failure.hint("change the rows, and create it again")),
            };
        }
        if info.state == "ready" {
            return Ok(());
        }
        if Instant::now() + POLL_INTERVAL > deadline {
            break;
        }
        sleep(POLL_INTERVAL).await;
    }
    if !unique {
        return Ok(());
    }
    let message = format!("index \"{name}\" is still being built, and can still fail");
    Err(Failure::new(Code::Timeout, message)
        .unknown()
        .hint(format!("ddb table show {} tells when it is ready", shell_word(table))))
}

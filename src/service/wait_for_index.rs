//! Makes `CREATE INDEX` wait while the leader builds the index.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::blocking::read_error;
use super::session::Session;
use ddb_model::{Code, Failure, IndexState, Write};
use ddb_protocol::IndexInfo;

/// The pause between two looks at an index that is being built.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Waits until a new index contains all rows. One that cannot is dropped, so that the statement had no effect.
///
/// # Errors
/// Why the index could not be built; `timeout` if a unique one is still being built, as it can still fail.
pub(super) async fn wait_for_index(
    session: &Session,
    table: &str,
    name: &str,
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
        let tables = view.tables().map_err(read_error(session.group()))?;
        let found = tables.iter().filter(|(schema, _)| same(&schema.name, table));
        let found = found.flat_map(|(schema, _)| schema.indexes.iter().map(move |index| (schema, index)));
        let Some((schema, index)) = found.into_iter().find(|(_, index)| same(&index.name, name)) else {
            // If the same request runs on another node, that one knows why, and clients wait for its answer.
            let message = format!("index \"{name}\" of table \"{table}\" was dropped before it was built");
            return Err(Failure::new(Code::Conflict, message));
        };
        unique = index.unique;
        if let Some(failure) = IndexInfo::new(schema, index).failure() {
            let drop = Write::DropIndex { table: schema.name.clone(), index: index.name.clone() };
            return match session.propose(drop, None, deadline).await {
                Err(other) if other.code != Code::IndexNotFound => Err(other),
                _ => Err(failure.hint("change the rows, and create it again")),
            };
        }
        if index.state == IndexState::Ready {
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
    Err(Failure::new(Code::Timeout, message).unknown().hint(format!("ddb table show {table} tells when it is ready")))
}

//! Removes the dropped databases whose retention is over.

use std::time::Duration;

use tokio::time::Instant;

use ddb_model::{Actor, EIGHTH_EDITION, Write};
use ddb_replication::Group;

const PURGE_TIMEOUT: Duration = Duration::from_secs(10);

/// Runs on the leader, in `default`.
pub(super) async fn expire_databases(group: &Group) {
    let list = group.list_databases();
    let is_due = list.expired(group.now_ms()).next().is_some();
    let Some(now_ms) = is_due.then(|| group.agreed_time_ms()).flatten() else { return };
    let view = group.local();
    // Before edition 8 the rights would stay, and open the next database of that name.
    let leaves_rights = |name: &str| view.edition() < EIGHTH_EDITION && view.access().has_rights_in(name);
    for (database, step) in list.expired(now_ms).filter(|(database, _)| !leaves_rights(&database.name)) {
        match group.propose(&Actor::Trusted, Write::Database(step), None, Instant::now() + PURGE_TIMEOUT).await {
            Ok(_) => tracing::info!("database \"{}\" was dropped seven days ago, and has expired", database.name),
            // The next turn tries again.
            Err(failure) => return tracing::debug!("a dropped database was not purged: {failure}"),
        }
    }
}

//! Purges dropped tables while a disk is low on space. Otherwise they go with the history of their drop.

use std::time::Duration;

use tokio::time::Instant;

use ddb_model::{Actor, Failure, Write};
use ddb_replication::Group;

/// How often the tables are measured while a disk is low on space.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The timeout of a write, and the most tables in it.
const PURGE_TIMEOUT: Duration = Duration::from_secs(10);
const MAX_TABLES: usize = 1_000;

/// The time of the last check.
#[derive(Default)]
pub(super) struct TablePurger {
    checked: Option<Instant>,
}

impl TablePurger {
    pub(super) async fn run(&mut self, group: &Group) {
        if let Some(room) = group.retention_room()
            && self.checked.is_none_or(|last| last.elapsed() >= CHECK_INTERVAL)
        {
            if let Err(failure) = purge(group, room).await {
                // The next check tries again.
                tracing::debug!("dropped tables were not purged: {failure}");
            }
            self.checked = Some(Instant::now());
        }
    }
}

/// Purges the tables that do not fit into `room` bytes beside the history.
async fn purge(group: &Group, room: u64) -> Result<(), Failure> {
    let view = group.local();
    let find = move || view.retained_beyond(room);
    for excess in group.read_blocking(find).await?.chunks(MAX_TABLES) {
        let tables = excess.iter().map(|(dropped_at, table)| (*dropped_at, table.id)).collect();
        group.propose(&Actor::Trusted, Write::PurgeRetained { tables }, None, Instant::now() + PURGE_TIMEOUT).await?;
        for (dropped_at, table) in excess {
            tracing::warn!(
                "a disk is short of space: purged table \"{}\", dropped at revision {dropped_at}",
                table.name
            );
        }
    }
    Ok(())
}

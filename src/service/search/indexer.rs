//! The background work on this node's full-text indexes.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use ddb_replication::Group;
use ddb_sql::SearchIndexes;
use ddb_store::{AllSchemas, View};

/// How often the disk is checked, and how often the indexes follow their tables without a search.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
const CATCH_UP_INTERVAL: Duration = Duration::from_secs(1);

/// Gives the indexes their directory, and keeps them current until the node stops. In a simulation, searches do that.
pub(crate) fn start_indexing(group: &Group) {
    let Some(directory) = group.real_directory() else { return };
    let (indexes, group) =
        (SearchIndexes::start(&group.local(), directory.join("search"), group.disk_gauge()), group.clone());
    ddb_world::spawn(async move {
        // The last schemas that were found to have no FTS5 table.
        let (mut plain_schemas, mut due) = (None::<AllSchemas>, Instant::now());
        while !group.is_stopping() {
            let is_plain = |view: &View| {
                plain_schemas.iter().any(|known| view.has_same_schemas(known))
                    || view.shown().all(|table| table.full_text().is_none())
            };
            plain_schemas = Some(group.local()).filter(is_plain).and_then(|view| view.all_schemas());
            if plain_schemas.is_none() || !indexes.is_empty() {
                let has_memory =
                    ddb_memory::budget().is_none_or(|budget| budget.admits(ddb_memory::Priority::High, 0, 0));
                let (indexes, group, advances) = (indexes.clone(), group.clone(), due <= Instant::now() && has_memory);
                if ddb_world::spawn_blocking(move || indexes.maintain(|| group.local(), advances))
                    .await
                    .unwrap_or(false)
                {
                    continue;
                }
                due = if advances { Instant::now() + CATCH_UP_INTERVAL } else { due };
            }
            sleep(CHECK_INTERVAL).await;
        }
    });
}

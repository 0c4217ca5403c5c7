//! The background work on this node's full-text indexes.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::job::Job;
use crate::state::Service;
use ddb_sql::SearchIndexes;
use ddb_store::{AllSchemas, View};

/// How often the indexes follow their tables without a search. The disk is checked in each turn.
const CATCH_UP_INTERVAL: Duration = Duration::from_secs(1);

/// Keeps the indexes of a database current.
#[derive(Default)]
pub(super) struct Indexer {
    /// The last schemas that were found to have no FTS5 table.
    plain_schemas: Option<AllSchemas>,
    next_catch_up: Option<Instant>,
}

impl Indexer {
    fn has_work(&mut self, view: View, indexes: &SearchIndexes) -> bool {
        let is_plain = |view: &View| {
            self.plain_schemas.iter().any(|known| view.has_same_schemas(known))
                || view.shown().all(|table| table.full_text().is_none())
        };
        self.plain_schemas = Some(view).filter(is_plain).and_then(|view| view.all_schemas());
        self.plain_schemas.is_none() || !indexes.is_empty()
    }
}

impl Job for Indexer {
    async fn take_turn(&mut self, service: &Arc<Service>) {
        let Some(indexes) = &service.search_indexes else { return };
        while !service.group.is_stopping() && self.has_work(service.group.local(), indexes) {
            let has_memory = ddb_memory::budget().is_none_or(|budget| budget.admits(ddb_memory::Priority::High, 0, 0));
            let advances = self.next_catch_up <= Some(Instant::now()) && has_memory;
            let (indexes, group) = (indexes.clone(), service.group.clone());
            let maintain = move || indexes.maintain(|| group.local(), advances);
            if !ddb_world::spawn_blocking(maintain).await.unwrap_or(false) {
                if advances {
                    self.next_catch_up = Some(Instant::now() + CATCH_UP_INTERVAL);
                }
                return;
            }
        }
    }
}

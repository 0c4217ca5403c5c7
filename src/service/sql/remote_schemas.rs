//! Collects what a schema change has to know of other shards.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use tokio::time::Instant;

use crate::session::Session;
use ddb_model::{Actor, Failure, MAIN, WriteOutcome};
use ddb_sql::RemoteSchemas;

/// How long a shard may take to answer. The request may not need it, and then has to go on in time.
const SCHEMAS_TIMEOUT: Duration = Duration::from_secs(2);

impl Session {
    /// The current views and the tables of the other shards; `None` without shards.
    #[crate::boxed]
    pub(crate) async fn remote_schemas(&self, deadline: Instant) -> Result<Option<Arc<RemoteSchemas>>, Failure> {
        let shards = &self.service.shards;
        let Some(local) = shards.local() else {
            return Ok(None);
        };
        let now = Instant::now();
        let deadline = now + SCHEMAS_TIMEOUT.min(deadline.saturating_duration_since(now) / 3);
        let others: Vec<_> = local.map.active().filter(|shard| *shard != local.id).collect();
        let calls: Vec<_> =
            others.iter().map(|shard| self.service.schemas.fetch(shards, *shard, &Actor::Trusted, deadline)).collect();
        let (refreshed, replies) = futures::join!(shards.refresh(deadline), join_all(calls));
        let mut tables = Vec::new();
        let mut failures = BTreeMap::new();
        failures.extend(refreshed.err().filter(|_| local.id != MAIN).map(|failure| (MAIN, failure)));
        for (shard, reply) in others.into_iter().zip(replies) {
            match reply? {
                Ok(schemas) => tables.extend(schemas.tables.iter().map(|(table, _)| table.clone())),
                Err(failure) => _ = failures.insert(shard, failure),
            }
        }
        for failure in failures.values_mut() {
            failure.fate = WriteOutcome::NotApplied;
        }
        Ok(Some(Arc::new(RemoteSchemas { latest: self.group().local(), tables, failures })))
    }
}

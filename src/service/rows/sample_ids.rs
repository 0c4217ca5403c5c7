//! Answers the nodes of release 0.6 during an upgrade. They ask all shards of a hashed table how it spells its UUIDs.

use std::collections::BTreeSet;

use tokio::time::Instant;

use crate::session::Session;
use ddb_model::{Actor, Failure};
use ddb_shards::calls;

calls! {
    /// Asks for the `View::example_ids` of a shard. Since protocol 8.
    pub(crate) SampleIds = "sample-ids" { table: String, ids: Vec<String> } -> BTreeSet<String>;
}

impl Session {
    pub(crate) async fn sample_ids(&self, call: SampleIds, deadline: Instant) -> Result<BTreeSet<String>, Failure> {
        // A writer needs no right to read the table.
        let view = self.on_behalf_of(Actor::Trusted).read_latest(deadline).await?;
        view.check_served(std::slice::from_ref(&call.table), u64::MAX)?;
        let table = view.table(&call.table)?;
        self.group().read_blocking(move || view.example_ids(&table, &call.ids)).await
    }
}

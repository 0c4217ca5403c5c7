//! Has each shard check its own rows for `PRAGMA integrity_check` and `quick_check`.

use std::collections::BTreeSet;

use futures::future::try_join_all;
use tokio::time::Instant;

use super::sql::{CancelOnDrop, sql_failure};
use crate::request::Destination;
use crate::session::Session;
use ddb_model::{Actor, Code, Distribution, Failure, ShardId};
use ddb_replication::blocking::blocking;
use ddb_shards::calls;
use ddb_sql::{IntegrityProblems, check_shard_integrity};
use ddb_store::LocalShard;

calls! {
    /// Checks the shard's rows of these tables, if its map has this layout.
    pub(crate) CheckIntegrity = "check-integrity" {
        actor: Actor, layout: u64, tables: BTreeSet<String>, has_indexes: bool
    } -> IntegrityProblems;
}

impl Session {
    /// What each shard finds in those of the tables that the statement cannot check in its own view.
    pub(super) async fn check_in_shards(
        &self,
        local: &LocalShard,
        mut tables: BTreeSet<String>,
        has_indexes: bool,
        deadline: Instant,
    ) -> Result<Vec<IntegrityProblems>, Failure> {
        let map = &local.map;
        if self.destination() != Destination::Scattered {
            tables.retain(|name| map.distribution(name) != Distribution::whole(local.id));
        }
        let owners: Vec<ShardId> =
            map.active().filter(|shard| tables.iter().any(|name| map.distribution(name).contains(*shard))).collect();
        let call = CheckIntegrity { actor: self.requester.actor.clone(), layout: map.layout, tables, has_indexes };
        let calls: Vec<_> = owners.into_iter().map(|shard| self.service.shards.call(shard, &call, deadline)).collect();
        try_join_all(calls).await
    }

    pub(crate) async fn check_own_integrity(
        &self,
        call: CheckIntegrity,
        deadline: Instant,
    ) -> Result<IntegrityProblems, Failure> {
        let CheckIntegrity { actor, layout, tables, has_indexes } = call;
        let permit = self.service.node.partial_query_permits.clone().acquire_owned().await;
        let view = self.on_behalf_of(actor).read_latest(deadline).await?;
        if view.shard().is_none_or(|local| local.map.layout != layout) {
            let failure = Failure::new(Code::TableMoved, "a table has moved during the integrity check");
            return Err(failure.hint("send the request again"));
        }
        let guard = CancelOnDrop::until(deadline);
        let group = self.group().clone();
        let cancellation = guard.0.clone();
        blocking(move || {
            let _permit = permit;
            check_shard_integrity(&view, &tables, has_indexes, &cancellation)
                .map_err(|error| sql_failure(error, &group))
        })
        .await
    }
}

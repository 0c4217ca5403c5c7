//! Notices that a whole shard runs on an older copy of its data: another shard has a catalog in which it has taken part, and
//! which it does not know. It would serve tables that have left, so it stops until it is recovered or has its data again.

use tokio::time::Instant;

use super::node::Shards;
use ddb_model::{Code, Failure, Placement, ShardId, ShardMap, ShardStep};
use ddb_store::LocalShard;

/// Takes the place of a recovered group's id. No catalog has it, so the shard adopts none.
pub(super) const ROLLED_BACK: &str = "rolled-back";

pub(super) fn rolled_back(shard: ShardId) -> Failure {
    let message = format!("shard {shard} runs on an older copy of its data, and has missed changes of the catalog");
    Failure::new(Code::NoLeader, message)
        .hint("stop its nodes; put their current directories back, or go on with this copy by ddb recover")
}

/// Whether `newer` has given this shard a name by a move that it does not know. No move commits before its targets know it.
pub(super) fn has_missed_move(local: &LocalShard, newer: &ShardMap) -> bool {
    let is_missed = |own: &Placement| {
        own.distribution.contains(local.id)
            && own.lost_in.is_none()
            && local.map.revision < own.job
            && own.job < own.epoch
    };
    let is_member = newer.is_active(local.id) && newer.group_id(local.id) == local.map.group_id(local.id);
    is_member && local.recovered_as.is_none() && newer.placements.values().any(is_missed)
}

impl Shards {
    /// Makes this shard refuse all requests, also after a restart; returns why.
    pub(super) async fn fence_rolled_back(&self, deadline: Instant) -> Failure {
        let failure = rolled_back(self.id());
        tracing::error!("{}", failure.message);
        self.propose(ShardStep::Recover(ROLLED_BACK.into()), deadline).await.err().unwrap_or(failure)
    }

    /// Fences main if another shard has a later version of the catalog.
    pub(super) async fn check_not_behind(&self, version: u64, deadline: Instant) -> Result<(), Failure> {
        let is_behind = |local: &LocalShard| local.map.version < version && local.recovered_as.is_none();
        // This node alone may lag.
        if self.version() < version && self.read(deadline).await?.shard().is_some_and(|local| is_behind(local)) {
            return Err(self.fence_rolled_back(deadline).await);
        }
        Ok(())
    }
}

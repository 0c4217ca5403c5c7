//! The upgrade of a cluster with shards. Each shard has an edition of its own; they are raised one after the other.

use futures::future::try_join_all;
use tokio::time::Instant;

use crate::session::Session;
use ddb_model::{Code, Failure, NodeStatus, ShardId, Upgrade};
use ddb_replication::upgrade_obstacle;
use ddb_shards::{FinishUpgrade, Freshness, GetUpgrade, parse};

/// A shard with its edition and its nodes.
type ShardEdition = (ShardId, u32, Vec<NodeStatus>);

impl Session {
    async fn shard_editions(&self, deadline: Instant) -> Result<Vec<ShardEdition>, Failure> {
        let shards = &self.service.shards;
        let ask = async |shard| {
            let ((edition, nodes), _) = shards.call_any(shard, Freshness::Any, &GetUpgrade {}, deadline).await?;
            Ok((shard, edition, parse(&nodes)?))
        };
        try_join_all(shards.required()?.map.active().map(ask)).await
    }

    fn combine(&self, shards: &[ShardEdition]) -> (Upgrade, Vec<NodeStatus>) {
        let edition = shards.iter().map(|(_, edition, _)| *edition).min().unwrap_or_default();
        let nodes: Vec<NodeStatus> = shards.iter().flat_map(|(.., nodes)| nodes.clone()).collect();
        (Upgrade::of(edition, self.group().editions(), &nodes), nodes)
    }

    /// The state of all shards, whose edition is the lowest that one of them uses.
    pub(crate) async fn upgrade_of_shards(&self, deadline: Instant) -> Result<Upgrade, Failure> {
        Ok(self.combine(&self.shard_editions(deadline).await?).0)
    }

    /// Checks the nodes of all shards, and then raises the edition of each, main first. It may be repeated.
    #[crate::boxed]
    pub(crate) async fn finish_upgrade_of_shards(
        &self,
        without: &[u64],
        deadline: Instant,
    ) -> Result<Upgrade, Failure> {
        let shards = self.shard_editions(deadline).await?;
        let (upgrade, nodes) = self.combine(&shards);
        if let Some(stranger) = without.iter().find(|id| nodes.iter().all(|node| node.id != **id)) {
            return Err(Failure::new(
                Code::NodeNotFound,
                format!("node {stranger} is not a member; nothing was changed"),
            ));
        }
        let Some(next) = upgrade.next else { return Ok(upgrade) };
        upgrade_obstacle(&nodes, next, without).map_or(Ok(()), Err)?;
        for (done, (shard, _, nodes)) in shards.iter().filter(|(_, edition, _)| *edition < next).enumerate() {
            let without = nodes.iter().map(|node| node.id).filter(|id| without.contains(id)).collect();
            self.service.shards.call(*shard, &FinishUpgrade { without }, deadline).await.map_err(|failure| {
                let message =
                    format!("edition {next} has begun in some shards, but not in shard {shard}: {}", failure.message);
                if done == 0 { failure } else { Failure { message, ..failure }.unknown().hint("run it again") }
            })?;
        }
        self.upgrade_of_shards(deadline).await.map_err(Failure::unknown)
    }
}

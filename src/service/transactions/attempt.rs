//! Takes the `Claim` of a proxy's attempt to other nodes, and fences that attempt for its repetition.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::future::join_all;
use tokio::time::Instant;

use super::fenced_commit::{FENCE_TIMEOUT, new_secret};
use crate::request::Claim;
use crate::session::Session;
use ddb_model::{Applied, AttemptKey, Effect, Failure, FenceResult, IdempotencyKey, Requester, ShardId, Write};
use ddb_mutants::{Mutant, on};
use ddb_replication::ReadWant;
use ddb_shards::Trailing;

impl Session {
    /// The claim that a call to another node carries.
    pub(super) fn claim_for_call(&self) -> Trailing<Arc<Claim>> {
        Trailing(self.claim.clone().filter(|_| !on(Mutant::AttemptNotForwarded)))
    }

    /// Fences an attempt in all shards. After an error, nothing is known about it.
    #[crate::boxed]
    pub(crate) async fn fence_attempt(&self, key: AttemptKey) -> Result<FenceResult, Failure> {
        let mut fenced = BTreeSet::new();
        // A shard that is added after the last look gets the fence with its tables.
        loop {
            let mut shards = self.confirmed_shards().await?;
            shards.retain(|shard| fenced.insert(*shard));
            shards.retain(|shard| *shard == self.service.shards.id() || !on(Mutant::OneShardFenced));
            if shards.is_empty() {
                return Ok(FenceResult::Won);
            }
            let results = join_all(shards.into_iter().map(|shard| self.fence_attempt_in(shard, key))).await;
            match results.iter().flatten().max() {
                None | Some(FenceResult::Won) => results.into_iter().try_for_each(|result| result.map(drop))?,
                Some(result) => return Ok(result.clone()),
            }
        }
    }

    /// The active shards, also if this node has not learned yet that there are any.
    async fn confirmed_shards(&self) -> Result<Vec<ShardId>, Failure> {
        let deadline = Instant::now() + FENCE_TIMEOUT;
        let requester = Requester::trusted();
        self.with_leader(deadline, || self.group().read(&requester, ReadWant::default(), deadline)).await?;
        self.active_shards(deadline).await
    }

    async fn fence_attempt_in(&self, shard: ShardId, attempt: AttemptKey) -> Result<FenceResult, Failure> {
        // With a key of its own, the fence can be proposed again, and is still told from that of another repetition.
        let key = IdempotencyKey::for_fence(self.group().now_ms(), new_secret());
        match self.propose_until_answered(shard, &Write::FenceAttempt(attempt), &key).await {
            Ok(Applied { effect: Effect::Fenced(result), .. }) => Ok(result),
            Ok(Applied { effect, .. }) => Err(Failure::internal(format!("a fence was answered with {effect:?}"))),
            Err(failure) if failure.settled && on(Mutant::RefusedFenceWins) => Ok(FenceResult::Won),
            Err(failure) => Err(failure),
        }
    }
}

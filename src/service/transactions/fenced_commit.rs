//! Finds out whether a commit took effect, for clients that cannot repeat it.
//!
//! The commit has an idempotency key of the node's own. A *fence* is an empty write under the same key: whichever of the two
//! is applied first decides, and the other one gets its answer.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::open::lost;
use crate::session::Session;
use ddb_model::{
    Answer, Applied, Code, Effect, Failure, IdempotencyKey, MAIN, Need, Script, ShardId, TableRight, Write,
    WriteOutcome,
};
use ddb_mutants::{Mutant, on};

const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// How long an outcome is sought before it is called unknown.
pub(super) const FENCE_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) fn new_secret() -> u128 {
    u128::from_le_bytes(ddb_world::random_bytes())
}

pub(crate) fn may_be_committed(failure: Failure) -> Failure {
    failure.with_consequence("the transaction may have been committed").unknown()
}

impl Session {
    /// Pauses if an election may cure this error before `until`; returns whether to try again. A closed database stays so
    /// for this session, and only a new request can enter its successor.
    pub(crate) async fn wait_for_leader(&self, failure: &Failure, until: Instant) -> bool {
        let retries =
            failure.code == Code::NoLeader && Instant::now() + RETRY_PAUSE < until && self.group().check_open().is_ok();
        if retries {
            sleep(RETRY_PAUSE).await;
        }
        retries
    }

    /// Repeats a step that has no lasting effect while there is no leader.
    pub(crate) async fn with_leader<T, F: Future<Output = Result<T, Failure>>>(
        &self,
        until: Instant,
        step: impl Fn() -> F,
    ) -> Result<T, Failure> {
        loop {
            match step().await {
                Err(failure) if self.wait_for_leader(&failure, until).await => {}
                result => return result.map_err(|failure| Failure { fate: WriteOutcome::NotApplied, ..failure }),
            }
        }
    }

    /// Proposes a script, again and again until `busy_deadline` while there is no leader. `is_in_doubt` says that an earlier
    /// proposal may still take effect.
    pub(super) async fn propose_fenced(
        &self,
        write: &Write,
        key: &IdempotencyKey,
        mut is_in_doubt: bool,
        busy_deadline: Instant,
        deadline: Instant,
    ) -> Answer {
        let failure = loop {
            let failure = match self.propose(write.clone(), Some(key.clone()), deadline).await {
                Err(failure) if !failure.settled => failure,
                answer => return answer,
            };
            is_in_doubt |= failure.fate == WriteOutcome::Unknown;
            if !self.wait_for_leader(&failure, busy_deadline).await {
                break failure;
            }
        };
        if !is_in_doubt {
            return Err(failure);
        }
        // The schema of a hashed table changes in steps, which no single key stops.
        let mut changes_schema = false;
        let _ = write.each_need(&mut |need| {
            changes_schema |= matches!(need, Need::Table(TableRight::Schema, _));
            Ok(())
        });
        if self.route.hashed_over.is_some() && changes_schema {
            return Err(failure.after_unknown_outcome());
        }
        self.resolve_doubt(key, failure).await
    }

    /// Fences a commit that is in doubt. Returns its answer if it has taken effect, and else its last failure.
    pub(super) async fn resolve_doubt(&self, key: &IdempotencyKey, failure: Failure) -> Answer {
        Box::pin(self.fence(self.service.shards.id(), key)).await?.ok_or_else(|| match failure.fate {
            WriteOutcome::NotApplied => failure,
            WriteOutcome::Unknown => {
                Failure::new(Code::NoLeader, "no leader took the commit in time; nothing was written")
            }
        })
    }

    /// The answer to a commit if it has taken effect in this shard; otherwise it never will.
    pub(crate) async fn fence(&self, shard: ShardId, key: &IdempotencyKey) -> Result<Option<Applied>, Failure> {
        if on(Mutant::CommitNotFenced) {
            return Ok(None);
        }
        let fence = Script { answer: Some(Err(lost("its node did not answer"))), ..Script::empty() };
        match self.propose_until_answered(shard, &fence.into_write(Vec::new()), key).await {
            Ok(Applied { effect: Effect::Scripted { answer: Some(Err(_)), .. }, .. }) => Ok(None),
            Ok(applied) => Ok(Some(applied)),
            Err(failure) if failure.settled => Ok(None),
            Err(failure) => Err(may_be_committed(failure)),
        }
    }

    /// Proposes a fence in a shard, and again after an election or a large commit.
    pub(super) async fn propose_until_answered(&self, shard: ShardId, fence: &Write, key: &IdempotencyKey) -> Answer {
        let mut deadline = Instant::now() + FENCE_TIMEOUT;
        loop {
            match self.propose_in(shard, fence.clone(), key.clone(), deadline).await {
                Err(failure) if failure.settled => return Err(failure),
                Err(failure) if self.wait_for_leader(&failure, deadline).await => {}
                Err(failure) if failure.code == Code::Timeout && self.group().is_applying_large() => {
                    deadline = Instant::now() + FENCE_TIMEOUT;
                }
                answer => return answer,
            }
        }
    }

    /// The shards in which a commit may have taken effect, by the newest catalog.
    pub(super) async fn active_shards(&self, deadline: Instant) -> Result<Vec<ShardId>, Failure> {
        let shards = &self.service.shards;
        if self.is_sharded() {
            self.with_leader(deadline, || shards.refresh(deadline)).await?;
        }
        Ok(shards.local().map_or(vec![MAIN], |local| local.map.active().collect()))
    }
}

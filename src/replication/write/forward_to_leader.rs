//! Forwards a follower's batches of writes to the leader.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout_at};

use super::batcher::InFlightPermit;
use crate::databases::DatabaseState;
use crate::group_state::GroupState;
use crate::locks::{HoldScope, busy_deadline};
use crate::peer::{Refusal, Request, Response};
use crate::raft::{Answers, Batch};
use ddb_model::{Code, Failure};

/// How long to wait for an answer from a node that no longer leads.
const LATE_ANSWER: Duration = Duration::from_millis(400);
/// How long to wait for a leader that still answers other requests. It may be applying a large transaction.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(300);

/// How long a replica's write takes a request slot at the leader before it is sent again.
const GATE_WAIT: Duration = Duration::from_millis(250);
const MAX_REPLICA_WRITES: usize = 256;

/// Limits the writes that a replica has at the leader.
pub(crate) struct ReplicaWrites(Arc<Semaphore>);

impl Default for ReplicaWrites {
    fn default() -> ReplicaWrites {
        ReplicaWrites(Arc::new(Semaphore::new(MAX_REPLICA_WRITES)))
    }
}

impl GroupState {
    /// Sends a batch to the leader, if that is another node.
    pub(crate) async fn forward(
        self: Arc<GroupState>,
        batch: Batch,
        count: usize,
        place: InFlightPermit,
    ) -> Result<Answers, Refusal> {
        let database = batch.database;
        self.send_to_leader(Request::Forward(count as u32, batch).in_database(database), place).await
    }

    /// Sends a replica's write alone, as it may have to wait in the leader's gate while others pass.
    pub(super) async fn forward_gated(
        &self,
        database: &DatabaseState,
        item: Bytes,
        scope: &HoldScope,
        deadline: Instant,
    ) -> Result<Answers, Refusal> {
        // The refusal has to be back before the deadline, or the outcome is unknown.
        let latest = deadline - GATE_WAIT / 2 - 2 * self.network.round_trips.most();
        // Even without patience for a lock, it waits for a brief hold.
        let until = busy_deadline(latest).max(latest.min(Instant::now() + GATE_WAIT));
        loop {
            let Ok(Ok(place)) = timeout_at(until, database.replica_writes.0.clone().acquire_owned()).await else {
                return Err(Refusal::Refused(Failure::new(
                    Code::Overloaded,
                    "too many writes are waiting; nothing was written",
                )));
            };
            let wait = until.saturating_duration_since(Instant::now()).min(GATE_WAIT);
            match self
                .send_to_leader(
                    Request::ForwardGated { item: item.clone(), scope: scope.clone(), wait }.in_database(database.id),
                    place,
                )
                .await
            {
                Err(Refusal::Refused(failure)) if failure.code == Code::Timeout && Instant::now() < until => {}
                answers => return answers,
            }
        }
    }

    async fn send_to_leader(&self, request: Request, place: InFlightPermit) -> Result<Answers, Refusal> {
        let leader = self.health.borrow().leader;
        let Some(leader) = leader.filter(|leader| *leader != self.disk()) else {
            return Err(Refusal::NotLeader(leader));
        };
        let link = self.network.service(leader);
        let answer = tokio::select! {
            biased;
            answer = link.call_watched(&request, Instant::now() + ANSWER_TIMEOUT) => answer,
            () = self.replaced(leader, place) => return Err(Refusal::Unknown("another node leads meanwhile".into())),
        };
        match answer {
            Ok(Response::Forward(answers)) => answers,
            Ok(Response::ForwardDetailed(answers)) => {
                Ok(Answers(answers.into_iter().map(|answer| answer.map_err(Into::into)).collect()))
            }
            Ok(other) => Err(Refusal::Unknown(format!("an unexpected answer: {other:?}"))),
            Err(crate::peer::CallError::NotSent(_)) => Err(Refusal::NotLeader(None)),
            Err(crate::peer::CallError::Lost(why)) => Err(Refusal::Unknown(why)),
        }
    }

    /// Completes a while after another node than `leader` is known to lead. The permit is released at once, for batches
    /// to the new leader.
    pub(super) async fn replaced(&self, leader: u64, place: InFlightPermit) {
        let mut health = self.health.subscribe();
        // The sender lives as long as `self`.
        let _ = health.wait_for(|health| health.leader.is_some_and(|other| other != leader)).await;
        drop(place);
        tokio::time::sleep(LATE_ANSWER).await;
    }
}

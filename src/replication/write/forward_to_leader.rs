//! Forwards a follower's batches of writes to the leader.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::batcher::InFlightPermit;
use crate::group_state::GroupState;
use crate::peer::{Refusal, Request, Response};
use crate::raft::{Answers, Batch};

/// How long to wait for an answer from a node that no longer leads.
const LATE_ANSWER: Duration = Duration::from_millis(400);
/// How long to wait for a leader that still answers other requests. It may be applying a large transaction.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(300);

impl GroupState {
    /// Sends a batch to the leader, if that is another node.
    pub(crate) async fn forward(
        self: Arc<GroupState>,
        batch: Batch,
        count: usize,
        place: InFlightPermit,
    ) -> Result<Answers, Refusal> {
        let leader = self.health.borrow().leader;
        let Some(leader) = leader.filter(|leader| *leader != self.disk()) else {
            return Err(Refusal::NotLeader(leader));
        };
        let (link, request) = (self.network.service(leader), Request::Forward(count as u32, batch));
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

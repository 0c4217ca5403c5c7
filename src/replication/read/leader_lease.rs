//! The leader's lease, under which reads at the level `leader` need no ReadIndex round.
//!
//! A round that succeeds shows that there was no newer leader when it began. For a moment after that, the leader
//! answers such reads from its own commit index. Nothing keeps the others from electing a new leader meanwhile, so these
//! reads are not linearizable: the lease only bounds how long a replaced leader goes on answering. In return, elections
//! do not depend on it, and peers need not know of it.

use std::sync::Arc;
use std::time::Duration;

use openraft::errors::Fatal;
use parking_lot::{Mutex, MutexGuard};
use tokio::time::Instant;

use crate::group::{Group, ReadWant};
use crate::group_state::GroupState;
use crate::raft::TypeConfig;
use ddb_model::{Failure, Requester};
use ddb_mutants::{Mutant, on};
use ddb_store::View;

const LEASE: Duration = Duration::from_millis(50);

/// The beginning of a round.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RoundStart {
    pub(super) term: u64,
    /// By the monotonic clock, which may stand still while a machine sleeps.
    pub(super) instant: Instant,
    /// By the wall clock.
    pub(super) wall_ms: u64,
}

#[derive(Default)]
pub(crate) struct LeaderLease(Mutex<LeaseState>);

#[derive(Default)]
struct LeaseState {
    /// The latest round that has succeeded.
    round: Option<RoundStart>,
    /// The latest term in which this node has begun a handover. That cannot be called off, so no round counts in it.
    handover_term: Option<u64>,
    /// Whether a round runs in the background.
    is_renewing: bool,
}

impl LeaderLease {
    fn state(&self) -> MutexGuard<'_, LeaseState> {
        self.0.lock()
    }

    /// Records a round that has succeeded.
    pub(super) fn extend(&self, round: RoundStart) {
        let mut state = self.state();
        state.round = state.round.max(Some(round));
    }

    /// Ends the lease for the rest of a term.
    fn give_up(&self, term: u64) {
        let mut state = self.state();
        state.handover_term = state.handover_term.max(Some(term));
    }

    /// The age of the lease by the faster clock, if it holds in this term.
    fn age(&self, term: u64, now_ms: u64) -> Option<Duration> {
        let state = self.state();
        let round = state.round.filter(|round| round.term == term && state.handover_term < Some(term))?;
        let age = round.instant.elapsed().max(Duration::from_millis(now_ms.checked_sub(round.wall_ms)?));
        (age < LEASE || on(Mutant::EndlessLeaderLease)).then_some(age)
    }
}

impl Group {
    /// As `read`, but the leader skips the round while it has its lease.
    pub async fn read_at_leader_level(
        &self,
        by: &Requester,
        want: ReadWant,
        deadline: Instant,
    ) -> Result<View, Failure> {
        // On a follower it shares the rounds of all other reads.
        let barrier = if self.core.believes_it_leads() { &self.lease_barrier } else { &self.barrier };
        self.read_behind(barrier, by, want, deadline).await
    }
}

impl GroupState {
    fn believes_it_leads(&self) -> bool {
        self.health.borrow().leader == Some(self.disk())
    }

    /// As `read_index`, without a round if this node has the lease.
    pub(crate) async fn leased_read_index(self: Arc<GroupState>) -> Result<u64, Failure> {
        if self.believes_it_leads() {
            let mark = self.mark().await?;
            if let Some(age) = self.leader_lease.age(mark.term, self.world.clock.now_ms()) {
                if age >= LEASE / 2 {
                    self.renew_lease();
                }
                return Ok(mark.index);
            }
        }
        self.read_index().await
    }

    /// Starts a round in the background, unless one is running.
    fn renew_lease(self: Arc<GroupState>) {
        if std::mem::replace(&mut self.leader_lease.state().is_renewing, true) {
            return;
        }
        ddb_world::spawn(async move {
            // If it fails, the lease ends, and a read reports the error of its own round.
            let _ = self.clone().read_index().await;
            self.leader_lease.state().is_renewing = false;
        });
    }

    /// Ends the lease, and then asks the node with this disk to take over.
    pub(crate) async fn transfer_leadership(&self, disk: u64) -> Result<(), Fatal<TypeConfig>> {
        let term = self.raft().with_raft_state(|state| state.vote_ref().leader_id.term).await?;
        self.leader_lease.give_up(term);
        self.raft().trigger().transfer_leader(disk).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn round(term: u64) -> RoundStart {
        RoundStart { term, instant: Instant::now(), wall_ms: 1_000 }
    }

    #[tokio::test(start_paused = true)]
    async fn either_clock_ends_the_lease() {
        let lease = LeaderLease::default();
        lease.extend(round(3));
        let holds = |now_ms| lease.age(3, now_ms).is_some();
        assert_eq!([999, 1_000, 1_049, 1_050].map(holds), [false, true, true, false]);
        tokio::time::advance(LEASE).await;
        assert!(!holds(1_000));
    }

    #[tokio::test(start_paused = true)]
    async fn a_lease_holds_in_its_term_until_a_handover() {
        let lease = LeaderLease::default();
        lease.extend(round(3));
        assert!(lease.age(3, 1_000).is_some() && lease.age(4, 1_000).is_none());
        lease.give_up(3);
        // A round was under way.
        lease.extend(round(3));
        assert!(lease.age(3, 1_000).is_none());
        lease.extend(round(4));
        assert!(lease.age(4, 1_000).is_some());
    }
}

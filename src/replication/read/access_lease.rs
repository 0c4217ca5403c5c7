//! A lease on the access control, so that the statements of an open transaction need not ask the quorum for their rights.
//!
//! A node has the lease for a moment after it began a linearizable read. In return, a revocation is acknowledged only once
//! all members have applied it, or all leases from before it have expired. With shards, that holds in each.

use std::time::Duration;

use futures::future::join_all;
use parking_lot::{Mutex, MutexGuard};
use tokio::time::{Instant, sleep_until, timeout_at};

use crate::group::{Group, ReadWant};
use crate::group_state::GroupState;
use crate::peer::{Request, Response};
use ddb_model::{Failure, Requester};
use ddb_mutants::{Mutant, on};
use ddb_store::View;

const LEASE: Duration = Duration::from_millis(500);
/// How long a revocation waits for a member. The margin is for clocks that run at different rates.
const EXPIRY: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(crate) struct AccessLease(Mutex<LeaseState>);

#[derive(Default)]
struct LeaseState {
    /// When it began, by the monotonic clock and by the wall clock. The first may stand still while a machine sleeps.
    began: Option<(Instant, u64)>,
    /// The log index of the membership, and when this node first saw it.
    membership: Option<(u64, Instant)>,
}

impl AccessLease {
    fn state(&self) -> MutexGuard<'_, LeaseState> {
        self.0.lock()
    }
}

impl Group {
    /// After this long, all leases have expired.
    pub const ACCESS_LEASE_EXPIRY: Duration = EXPIRY;

    /// Whether this node knows all revocations that were acknowledged.
    pub fn has_access_lease(&self) -> bool {
        let began = self.core.access_lease.state().began;
        began.is_some_and(|(instant, ms)| {
            instant.elapsed() < LEASE && (ms..ms + LEASE.as_millis() as u64).contains(&self.now_ms())
        })
    }

    /// A linearizable read that renews the lease.
    pub async fn read_with_lease(&self, by: &Requester, deadline: Instant) -> Result<View, Failure> {
        let began = (Instant::now(), self.now_ms());
        let view = self.read(by, ReadWant::default(), deadline).await?;
        let mut state = self.core.access_lease.state();
        state.began = state.began.max(Some(began));
        Ok(view)
    }

    /// Waits until no node has a lease without the writes that are committed now.
    pub async fn await_access_leases(&self) {
        let expiry = Instant::now() + EXPIRY;
        if !on(Mutant::LeaseNotAwaited) && timeout_at(expiry, self.are_leases_current(expiry)).await != Ok(true) {
            sleep_until(expiry).await;
        }
    }

    async fn are_leases_current(&self, deadline: Instant) -> bool {
        let Ok(view) = self.read(&Requester::trusted(), ReadWant::default(), deadline).await else { return false };
        if !view.access().is_on() {
            return true;
        }
        let Some(peers) = self.core.settled_peers().await else { return false };
        self.have_applied_as_much(peers, deadline).await
    }

    /// Waits until this node and all others that answer have applied the writes that are committed now.
    pub async fn await_members(&self, deadline: Instant) -> Result<(), Failure> {
        self.read(&Requester::trusted(), ReadWant::default(), deadline).await?;
        let peers = self.core.network.book().nodes().into_values().filter(|disk| *disk != self.core.disk());
        self.have_applied_as_much(peers.collect(), deadline.min(Instant::now() + EXPIRY)).await;
        Ok(())
    }

    async fn have_applied_as_much(&self, peers: Vec<u64>, deadline: Instant) -> bool {
        let (core, index) = (&self.core, *self.core.applied.borrow());
        let has_applied = async |peer| {
            matches!(
                core.network.service(peer).call(&Request::AwaitApplied(index), deadline).await,
                Ok(Response::Applied(true))
            )
        };
        !join_all(peers.into_iter().map(has_applied)).await.contains(&false)
    }
}

impl GroupState {
    /// The other members; `None` if a former one may still have a lease.
    async fn settled_peers(&self) -> Option<Vec<u64>> {
        // Raft's metrics are delayed.
        let members = self.raft().with_raft_state(|state| state.membership_state.effective().clone()).await.ok()?;
        let index = members.log_id().as_ref()?.index;
        let is_settled = self.observe_membership(index) >= EXPIRY || index == 0;
        is_settled
            .then(|| members.membership().nodes().map(|(disk, _)| *disk).filter(|disk| *disk != self.disk()).collect())
    }

    /// For how long this node has known the membership with this log index.
    pub(crate) fn observe_membership(&self, index: u64) -> Duration {
        let known = &mut self.access_lease.state().membership;
        known.take_if(|(known, _)| *known != index);
        known.get_or_insert((index, Instant::now())).1.elapsed()
    }

    /// Answers `Request::AwaitApplied`.
    pub(crate) async fn applies_in_time(&self, index: u64) -> bool {
        self.await_applied(index, Instant::now() + EXPIRY).await.is_ok()
    }
}

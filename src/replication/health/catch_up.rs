//! Tracks whether this node keeps up with its leader, so that probes can tell a large commit, for which the whole shard
//! waits, from a node that was away and has such commits to catch up on.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::progress::STALL_TIMEOUT;
use super::readiness::CATCH_UP_TIMEOUT;
use crate::group::{Group, LEADER_WAIT};

const INTERVAL: Duration = Duration::from_millis(200);

/// How long after a large commit the writes that have queued behind it may take.
const BACKLOG_TIME: Duration = Duration::from_secs(2);

/// When this node was last in step with its leader, and last busy with a large transaction.
#[derive(Clone, Copy, Default)]
pub(super) struct CatchUp {
    in_step: Option<Instant>,
    busy: Option<Instant>,
}

/// Runs until the node stops.
pub(crate) async fn run(group: Group) {
    // What the leader had committed when this node last caught up.
    let mut target = 0;
    while !group.is_stopping() {
        if group.is_busy_with_large() {
            group.catch_up(|state| state.busy = Some(Instant::now()));
        }
        if group.known_leader().is_some() {
            if !group.is_in_step() {
                if let Ok(index) = group.barrier.index(Instant::now() + LEADER_WAIT).await {
                    group.catches_up_to(index).await;
                }
            } else if group.lag_behind(target) == 0 || group.waits_with_shard() {
                group.catch_up(|state| state.in_step = Some(Instant::now()));
                target = group.leaders_commit_index().unwrap_or(target);
            }
        }
        sleep(INTERVAL).await;
    }
}

impl Group {
    fn catch_up<T>(&self, access: impl FnOnce(&mut CatchUp) -> T) -> T {
        access(&mut self.core.findings.catch_up.lock())
    }

    /// Whether it has caught up since it was last started, frozen or cut off.
    pub(super) fn is_in_step(&self) -> bool {
        self.catch_up(|state| state.in_step).is_some_and(|at| at.elapsed() < STALL_TIMEOUT.max(self.core.lease() * 3))
    }

    /// Whether it promptly applies the log up to `index`, which the leader has just confirmed.
    pub(super) async fn catches_up_to(&self, index: u64) -> bool {
        let applied = self.core.await_applied(index, Instant::now() + CATCH_UP_TIMEOUT).await;
        applied.map(|()| self.catch_up(|state| state.in_step = Some(Instant::now()))).is_ok()
    }

    /// Whether it is only behind because of a large transaction that began while it was in step.
    pub(super) fn waits_with_shard(&self) -> bool {
        let was_busy = || self.catch_up(|state| state.busy).is_some_and(|at| at.elapsed() < BACKLOG_TIME);
        self.is_in_step()
            && self.known_leader().is_some()
            && !self.core.is_fenced()
            && !self.core.has_no_room()
            && (self.is_busy_with_large() || was_busy())
    }

    /// Completes once `waits_with_shard` holds.
    pub(super) async fn shard_paused(&self) {
        while !self.waits_with_shard() {
            sleep(INTERVAL).await;
        }
    }
}

//! The checks of `/readyz`. They also decide whether a node is given leadership.

use std::time::Duration;

use tokio::time::Instant;

use crate::group::{Check, Group, LEADER_WAIT, ReadWant};
use crate::leadership::formation;
use ddb_model::{Configured, Impairment, NodeStatus, Requester};

const APPLIED: &str = "applied";
const NO_COMMIT_INDEX: &str = "the leader's commit index is not known yet";

/// A node is not ready if it is this many entries behind the leader, or needs this long to apply them.
const MAX_LAG: u64 = 1_000;
pub(super) const CATCH_UP_TIMEOUT: Duration = Duration::from_millis(500);

fn not_applied(lag: u64) -> String {
    format!("{lag} committed entries are not applied yet")
}

impl Group {
    /// The checks in `/readyz`, in order.
    pub fn checks(&self) -> Vec<Check> {
        let applied = match self.leaders_commit_index().map(|index| self.lag_behind(index)) {
            None => Err(NO_COMMIT_INDEX.into()),
            Some(..MAX_LAG) => Ok(()),
            Some(lag) => Err(not_applied(lag)),
        };
        let leader = match self.known_leader() {
            None => Err(self.why_no_leader()),
            Some(_) if self.core.has_old_data() => Err(self.core.why_not_raised()),
            Some(_) => Ok(()),
        };
        let check = |name, result| Check { name, result };
        vec![
            check("raft", self.alive()),
            check("leader", leader),
            check(APPLIED, applied),
            check(
                "disk",
                self.core.check_accepts_writes().and_then(|()| self.core.own_disk()).map_err(|failure| failure.message),
            ),
            check("replica", self.check_replica()),
        ]
    }

    /// As `checks`, and the node has to catch up promptly: a few entries of an import can be seconds of work.
    #[crate::boxed]
    pub async fn readiness(&self) -> Vec<Check> {
        let mut checks = self.checks();
        if checks.iter().all(|check| check.result.is_ok())
            && let Some(check) = checks.iter_mut().find(|check| check.name == APPLIED)
        {
            check.result = self.unless_paused(self.check_caught_up()).await;
        }
        checks
    }

    async fn check_caught_up(&self) -> Result<(), String> {
        let committed = self.current_commit_index().await.ok_or(NO_COMMIT_INDEX)?;
        if self.catches_up_to(committed).await { Ok(()) } else { Err(not_applied(self.lag_behind(committed))) }
    }

    /// Passes a check while the whole shard waits for a large commit, as a load balancer would have no node left.
    async fn unless_paused(&self, check: impl Future<Output = Result<(), String>>) -> Result<(), String> {
        tokio::select! {
            biased;
            result = check => if self.waits_with_shard() { Ok(()) } else { result },
            () = self.shard_paused() => Ok(()),
        }
    }

    /// The checks in `/readyz?for=reads`, which tries a default read.
    #[crate::boxed]
    pub async fn read_readiness(&self) -> Vec<Check> {
        let result = if self.known_leader().is_some() || self.core.is_fenced() {
            let (requester, deadline) = (Requester::trusted(), Instant::now() + LEADER_WAIT);
            let read = self.read(&requester, ReadWant::default(), deadline);
            self.unless_paused(async { read.await.map(drop).map_err(|failure| failure.message) }).await
        } else {
            Err(self.why_no_leader())
        };
        vec![Check { name: "raft", result: self.alive() }, Check { name: "read", result }]
    }

    fn why_no_leader(&self) -> String {
        formation::waits(&self.core).unwrap_or_else(|| "no leader is known".into())
    }

    /// `None` after a restart, when the node remembers its leader but has not heard from it.
    pub(super) fn leaders_commit_index(&self) -> Option<u64> {
        self.core.metrics().cluster_committed.map(|id| id.index)
    }

    /// Asks the leader: the first messages that a restarted node gets may have been made long before, with an old index.
    async fn current_commit_index(&self) -> Option<u64> {
        let confirmed = self.barrier.index(Instant::now() + CATCH_UP_TIMEOUT).await.ok();
        confirmed.max(self.leaders_commit_index().filter(|_| self.is_in_step()))
    }

    pub(super) fn lag_behind(&self, index: u64) -> u64 {
        index.saturating_sub(*self.core.applied.borrow())
    }

    fn check_replica(&self) -> Result<(), String> {
        let core = &self.core;
        let status = NodeStatus {
            up: true,
            quarantined: core.is_quarantined(),
            impairment: core.impairment().or(core.is_stalled().then_some(Impairment::Stalled)),
            ..NodeStatus::silent(core.id, String::new(), Configured::Slave, None)
        };
        status.problem().map_or(Ok(()), Err)
    }
}

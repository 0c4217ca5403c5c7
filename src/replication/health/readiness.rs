//! The checks of `/readyz`. They also decide whether a node is given leadership.

use std::time::Duration;

use tokio::time::Instant;

use crate::group::{Check, Group, LEADER_WAIT, ReadWant};
use crate::leadership::formation;
use ddb_model::{Configured, Impairment, NodeStatus, Requester};

const APPLIED: &str = "applied";

/// A node is not ready if it is this many entries behind the leader, or needs this long to apply them.
const MAX_LAG: u64 = 1_000;
const CATCH_UP_TIMEOUT: Duration = Duration::from_millis(500);

fn not_applied(lag: u64) -> String {
    format!("{lag} committed entries are not applied yet")
}

impl Group {
    /// The checks in `/readyz`, in order.
    pub fn checks(&self) -> Vec<Check> {
        let applied = match self.leaders_commit_index().map(|index| self.lag_behind(index)) {
            None => Err("the leader's commit index is not known yet".into()),
            Some(..MAX_LAG) => Ok(()),
            Some(lag) => Err(not_applied(lag)),
        };
        let leader = self.known_leader().map(drop).ok_or_else(|| self.why_no_leader());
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
    #[doc(hidden)]
    #[crate::boxed]
    pub async fn readiness(&self) -> Vec<Check> {
        let mut checks = self.checks();
        if checks.iter().all(|check| check.result.is_ok())
            && let Some(committed) = self.current_commit_index().await
            && self.await_applied(committed, Instant::now() + CATCH_UP_TIMEOUT).await.is_err()
// All nodes are behind then, and a load balancer would have none left.
&& !self.is_busy_with_large()
            && let Some(check) = checks.iter_mut().find(|check| check.name == APPLIED)
        {
            check.result = Err(not_applied(self.lag_behind(committed)));
        }
        checks
    }

    /// The checks in `/readyz?for=reads`, which tries a default read.
    #[doc(hidden)]
    #[crate::boxed]
    pub async fn read_readiness(&self) -> Vec<Check> {
        let result = if self.known_leader().is_some() || self.core.is_fenced() {
            let view = self.read(&Requester::trusted(), ReadWant::default(), Instant::now() + LEADER_WAIT).await;
            view.map(drop).map_err(|failure| failure.message)
        } else {
            Err(self.why_no_leader())
        };
        vec![Check { name: "raft", result: self.alive() }, Check { name: "read", result }]
    }

    fn why_no_leader(&self) -> String {
        formation::waits(&self.core).unwrap_or_else(|| "no leader is known".into())
    }

    /// `None` after a restart, when the node remembers its leader but has not heard from it.
    fn leaders_commit_index(&self) -> Option<u64> {
        self.core.metrics().cluster_committed.map(|id| id.index)
    }

    /// Asks the leader: the first messages that a restarted node gets may have been made long before, with an old index.
    async fn current_commit_index(&self) -> Option<u64> {
        self.barrier.index(Instant::now() + CATCH_UP_TIMEOUT).await.ok().max(self.leaders_commit_index())
    }

    fn lag_behind(&self, index: u64) -> u64 {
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

//! The checks of `/readyz`. They also decide whether a node is given leadership.

use crate::group::{Check, Group};
use crate::leadership::formation;
use ddb_model::{Configured, Impairment, NodeStatus};

impl Group {
    /// The checks in `/readyz`, in order.
    pub fn checks(&self) -> Vec<Check> {
        let health = *self.core.health.borrow();
        let lag = {
            let metrics = self.core.metrics();
            let committed = metrics.local_committed.map_or(0, |id| id.index);
            committed.saturating_sub(*self.core.applied.borrow())
        };
        let leader = match formation::waits(&self.core) {
            _ if health.leader.is_some() && health.fresh => Ok(()),
            waits => Err(waits.unwrap_or_else(|| "no leader is known".into())),
        };
        let check = |name, result| Check { name, result };
        vec![
            check("raft", self.alive()),
            check("leader", leader),
            check(
                "applied",
                if lag < 1_000 { Ok(()) } else { Err(format!("{lag} committed entries are not applied yet")) },
            ),
            check(
                "disk",
                self.core.check_accepts_writes().and_then(|()| self.core.own_disk()).map_err(|failure| failure.message),
            ),
            check("replica", self.check_replica()),
        ]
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

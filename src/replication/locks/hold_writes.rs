//! Asks all nodes to hold back their writes to some tables while a transaction runs (`write_gate`).
//!
//! Each node holds back its own writes, because the leader gets them in batches with writes to other tables. The nodes
//! are asked in the order of their ids, so two holders never wait for each other. One that does not answer is left out.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use serde::{Deserialize, Serialize};
use tokio::runtime::Handle;
use tokio::time::{Instant, sleep, timeout_at};

use super::write_gate::{HoldScope, WRITER, Writer, current_writer};
use crate::databases::DatabaseState;
use crate::group::Group;
use crate::group_state::GroupState;
use crate::peer::{Request, Response};
use ddb_world::random_u64;

/// How often a hold is renewed, well within its lease, and how long a node waits before it answers that the hold is not granted yet.
pub(super) const INTERVAL: Duration = Duration::from_millis(250);

/// Whether the writes of the current task pass all holds.
pub(crate) fn is_holder() -> bool {
    current_writer() == Some(Writer::Holder)
}

/// Whether the current task commits an open transaction.
pub(crate) fn is_lock_holder() -> bool {
    current_writer() == Some(Writer::LockHolder)
}

/// What a holder asks of a node.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum HoldStep {
    Acquire(HoldScope),
    Renew,
    Release,
}

/// A hold on all nodes, which is released when this is dropped.
struct Holder {
    core: Arc<GroupState>,
    database: Arc<DatabaseState>,
    token: u64,
}

impl Drop for Holder {
    fn drop(&mut self) {
        let (core, database, token) = (self.core.clone(), self.database.clone(), self.token);
        // Without a runtime the node is ending, and the leases expire.
        if let Ok(runtime) = Handle::try_current() {
            runtime.spawn(async move { core.ask_all_to_hold(&database, token, &HoldStep::Release).await });
        }
    }
}

impl Group {
    /// Runs `work`, whose writes wait for an open transaction only until `deadline`.
    pub fn with_busy_deadline<T>(deadline: Instant, work: impl Future<Output = T>) -> impl Future<Output = T> {
        WRITER.scope(Writer::BusyDeadline(deadline), work)
    }

    /// Runs `work` while all other writes in `scope` wait; `None` if its turn did not come before the deadline.
    pub async fn holding_writes<T>(
        &self,
        scope: HoldScope,
        deadline: Instant,
        work: impl Future<Output = T>,
    ) -> Option<T> {
        let Holder { core, database, token } =
            &Holder { core: self.core.clone(), database: self.database.clone(), token: random_u64() };
        let acquire = async {
            let step = HoldStep::Acquire(scope);
            for disk in core.gates_in_order() {
                while core.ask_to_hold(database, disk, *token, &step).await == Some(false) {
                    let is_late =
                        matches!(current_writer(), Some(Writer::BusyDeadline(busy)) if Instant::now() >= busy);
                    if is_late && self.lock_holder().is_some() {
                        return None;
                    }
                }
            }
            Some(())
        };
        let run = async {
            timeout_at(deadline, acquire).await.ok()??;
            Some(WRITER.scope(Writer::Holder, work).await)
        };
        let renew = async {
            loop {
                sleep(INTERVAL).await;
                // A node that does not answer must not delay the renewals of the others.
                let _ = timeout_at(Instant::now() + INTERVAL, core.ask_all_to_hold(database, *token, &HoldStep::Renew))
                    .await;
            }
        };
        tokio::select! {
            biased;
            result = run => result,
            () = renew => None,
        }
    }
}

impl GroupState {
    /// The disks of all nodes, by node id.
    pub(super) fn disks_in_order(&self) -> Vec<u64> {
        let mut nodes: BTreeMap<u64, u64> = self.network.book().nodes().into_iter().collect();
        nodes.insert(self.id, self.disk());
        nodes.into_values().collect()
    }

    /// The nodes whose gates stop all writes.
    pub(super) fn gates_in_order(&self) -> Vec<u64> {
        self.disks_in_order().into_iter().filter(|disk| !self.is_gated_replica(*disk)).collect()
    }

    /// A revision that includes all writes that have left this node's gate, if that is known.
    pub(crate) fn drained_revision(&self, database: &DatabaseState) -> Option<u64> {
        database.write_gate.last_revision(self.started).map(|last| last.max(database.store.view().revision()))
    }

    async fn ask_all_to_hold(&self, database: &DatabaseState, token: u64, step: &HoldStep) {
        join_all(self.disks_in_order().into_iter().map(|disk| self.ask_to_hold(database, disk, token, step))).await;
    }

    /// The result of `hold` at a node; `None` if that does not answer.
    #[crate::boxed]
    pub(super) async fn ask_to_hold(
        &self,
        database: &DatabaseState,
        disk: u64,
        token: u64,
        step: &HoldStep,
    ) -> Option<bool> {
        if disk == self.disk() {
            return Some(database.hold(token, self.id, step).await);
        }
        let request = Request::Hold(token, step.clone()).in_database(database.id);
        match self.network.service(disk).call(&request, self.within(2 * INTERVAL, disk)).await {
            Ok(Response::Held(is_done)) => Some(is_done),
            _ => None,
        }
    }
}

impl DatabaseState {
    /// Does a step for `node` here; false if the hold is not granted yet, or if others have waited for its release.
    pub(crate) async fn hold(&self, token: u64, node: u64, step: &HoldStep) -> bool {
        match step {
            HoldStep::Acquire(scope) => {
                return self.write_gate.acquire(token, node, scope, Instant::now() + INTERVAL).await;
            }
            HoldStep::Renew => self.write_gate.renew(token),
            HoldStep::Release => return self.write_gate.release(token),
        }
        true
    }
}

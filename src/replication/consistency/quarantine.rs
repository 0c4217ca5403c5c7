//! Quarantine: a node stops its Raft and keeps running, as it may have the only copy of acknowledged writes.
//!
//! Without Raft it can neither take entries or snapshots, nor vote, lead or send its data to another node.

use std::sync::Arc;

use crate::model::{Code, Failure};
use crate::replication::group_state::{GroupState, Health};
use crate::world::spawn_blocking;

impl GroupState {
    /// Stops Raft, and makes the data durable as it is: applying the log again might give other rows.
    pub(crate) async fn enter_quarantine(self: Arc<GroupState>) {
        tracing::error!("{}; it serves only stale reads and backups; see ddb status", self.quarantine_reason());
        if let Err(error) = self.raft().shutdown().await {
            tracing::warn!("Raft did not stop cleanly: {error}");
        }
        self.health.send_replace(Health::default());
        let store = self.store.clone();
        if let Ok(Err(error)) = spawn_blocking(move || store.checkpoint()).await {
            self.checkpoint_failed(&error);
        }
    }

    /// Whether the node still runs, with Raft or in quarantine.
    pub(crate) fn is_running(&self) -> bool {
        self.metrics().running_state.is_ok() || self.is_quarantined()
    }

    /// The sentence with which a quarantined node refuses requests.
    pub(crate) fn quarantine_reason(&self) -> String {
        format!("node {} is quarantined: its data differs from that of a majority", self.id)
    }

    /// Refuses a request in quarantine, so that clients go to the next node. `not_done` ends the sentence.
    pub(crate) fn check_quarantine(&self, not_done: &str) -> Result<(), Failure> {
        if !self.is_quarantined() {
            return Ok(());
        }
        let hint = "use another node, or --level stale to read or back up this one; ddb status shows how to repair it";
        Err(Failure::new(Code::NoLeader, format!("{}; {not_done}", self.quarantine_reason())).hint(hint))
    }
}

//! Fencing: a node that is quarantined, or has lost its files, stops its Raft and keeps running, as it may have the only
//! copy of acknowledged writes.
//!
//! Without Raft it can neither take entries or snapshots, nor vote, lead or send its data to another node.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::group_state::{GroupState, Health};
use ddb_model::{Code, Failure};
use ddb_world::spawn_blocking;

impl GroupState {
    /// Stops Raft, and makes the data durable as it is: applying the log again might give other rows.
    pub(crate) async fn fence(self: Arc<GroupState>) {
        tracing::error!("{}; it serves only stale reads and backups; see ddb status", self.fence_reason());
        if let Err(error) = self.raft().try_shutdown().await {
            tracing::warn!("Raft did not stop cleanly: {error}");
        }
        self.health.send_replace(Health::default());
        let stores = self.stores.clone();
        if let Ok(Err(error)) = spawn_blocking(move || stores.checkpoint()).await {
            self.checkpoint_failed(&error);
        }
    }

    /// Whether the node serves only stale reads and backups.
    pub(crate) fn is_fenced(&self) -> bool {
        self.is_quarantined() || self.findings.has_lost_files.load(Ordering::Relaxed)
    }

    /// Whether the node still runs: with Raft, or fenced, or about to be.
    pub(crate) fn is_running(&self) -> bool {
        self.metrics().running_state.is_ok() || self.is_fenced() || self.are_files_lost()
    }

    /// The sentence with which a fenced node refuses requests.
    pub(crate) fn fence_reason(&self) -> String {
        if self.is_quarantined() {
            return format!("node {} is quarantined: its data differs from that of a majority", self.id);
        }
        format!("the data directory of node {} was deleted or replaced", self.id)
    }

    /// Refuses a request at a fenced node, so that clients go to the next one. `not_done` ends the sentence.
    pub(crate) fn check_fence(&self, not_done: &str) -> Result<(), Failure> {
        if !self.is_fenced() {
            return Ok(());
        }
        let hint = "use another node, or --level stale to read or back up this one; ddb status shows how to repair it";
        Err(Failure::new(Code::NoLeader, format!("{}; {not_done}", self.fence_reason())).hint(hint))
    }
}

//! Keeps a node from applying more than its own disk can checkpoint.
//!
//! The leader's window is that of a majority. A node that is behind, or has less space, may thus get many writes that fit its
//! disk only one after the other. It gives up a batch that goes beyond its own window, and checkpoints first. Nothing here
//! changes a result.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::apply_memory::checkpoint;
use crate::directory::DiskSpace;
use ddb_store::Stores;

/// How long a measurement of the disk is used.
const MEASURE_INTERVAL: Duration = Duration::from_millis(100);

/// The disk window of this node alone.
pub(super) struct ApplyWindow {
    disk_space: Arc<DiskSpace>,
    /// The limit of the disk cost of all writes, and when it was measured.
    end: Option<(u64, Instant)>,
    /// The durable cost at which a checkpoint has failed. Until one succeeds, the node applies what its memory holds.
    failed_at: Option<u64>,
}

impl ApplyWindow {
    pub(super) fn new(disk_space: Arc<DiskSpace>) -> ApplyWindow {
        ApplyWindow { disk_space, end: None, failed_at: None }
    }

    /// The disk cost that a batch of so many entries may have; `None` if neither a checkpoint nor a smaller batch would help.
    pub(super) fn room(&mut self, stores: &Stores, entries: usize) -> Option<u64> {
        let (durable, pending) = stores.disk_cost();
        if pending == 0 && entries == 1 || self.failed_at == Some(durable) {
            return None;
        }
        if self.end.is_none_or(|(_, measured)| measured.elapsed() >= MEASURE_INTERVAL) {
            let room = self.disk_space.measure_room(stores)?;
            self.end = Some((durable.saturating_add(room), Instant::now()));
        }
        self.end.map(|(end, _)| end.saturating_sub(durable + pending))
    }

    /// Checkpoints the earlier batches; false if there are none.
    pub(super) async fn advance(&mut self, stores: &Stores) -> io::Result<bool> {
        self.end = None;
        if stores.disk_cost().1 == 0 {
            return Ok(false);
        }
        checkpoint(stores).await?;
        let (durable, pending) = stores.disk_cost();
        self.failed_at = (pending > 0).then_some(durable);
        Ok(true)
    }
}

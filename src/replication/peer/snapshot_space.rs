//! Whether a snapshot fits on a follower's disk, beside the data that it will replace.
//!
//! The leader reports the size of its keys and values, which is compared first. Their pages can take twice as much.
//! So a transfer also ends before the disk is exhausted, and what it has shown is remembered for the next ones.

use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tokio::time::Instant;

use crate::group_state::GroupState;
use crate::members::node_of;

/// How long a failed transfer counts, as the data may shrink.
const RETRY_INTERVAL: Duration = Duration::from_secs(600);

/// What this node knows of the last snapshot that did not fit.
#[derive(Default)]
pub(crate) struct SnapshotSpace(Mutex<Option<Shortage>>);

#[derive(Clone, Copy)]
struct Shortage {
    /// The free space that the snapshot needs at least.
    needed: u64,
    /// This node's applied index. Once that has risen, it has caught up in some way.
    applied: u64,
    /// When a transfer showed it; `None` if the leader's report did.
    measured: Option<Instant>,
}

/// The progress of one transfer.
pub(super) struct Transfer {
    /// The size that the leader has reported, or 0.
    size: u64,
    received: u64,
    free_before: u64,
}

impl GroupState {
    fn shortage(&self) -> MutexGuard<'_, Option<Shortage>> {
        let applied = *self.applied.borrow();
        let mut shortage = self.findings.snapshot_space.0.lock();
        shortage.take_if(|shortage| shortage.applied != applied);
        shortage
    }

    /// A simulated node receives snapshots in memory.
    fn free_for_snapshot(&self) -> u64 {
        self.directory.lock().and_then(|_| self.directory.disk().free_space().ok()).unwrap_or(u64::MAX)
    }

    /// The bytes that the disk lacks for the snapshot that this node waits for.
    pub(crate) fn missing_for_snapshot(&self) -> Option<u64> {
        let needed = self.shortage().as_ref()?.needed;
        needed.checked_sub(self.free_for_snapshot()).filter(|missing| *missing > 0)
    }

    /// Refuses a snapshot from `leader` that is known not to fit.
    pub(super) async fn admit_snapshot(&self, leader: u64) -> Result<Transfer, String> {
        if self.directory.lock().is_some() {
            // A node that has just started has no report yet.
            self.node_status(leader, self.lease()).await;
        }
        let size = self.capacity_of(node_of(leader)).data_bytes.unwrap_or(0);
        let is_recent = |shortage: &Shortage| shortage.measured.is_some_and(|at| at.elapsed() < RETRY_INTERVAL);
        let recent = self.shortage().filter(is_recent);
        let needed = recent.map_or(0, |shortage| shortage.needed).max(size + self.disk_space.floor());
        let free = self.free_for_snapshot();
        if free < needed {
            return Err(self.refuse_snapshot(needed, recent.and_then(|shortage| shortage.measured)));
        }
        *self.shortage() = None;
        Ok(Transfer { size, received: 0, free_before: free })
    }

    /// Counts the next bytes of a transfer, and returns whether the disk still has room.
    pub(super) fn has_room_for_piece(&self, transfer: &mut Transfer, bytes: usize) -> bool {
        transfer.received += bytes as u64;
        self.free_for_snapshot() >= self.disk_space.floor()
    }

    /// Records that a transfer has run out of space, and returns the answer for the leader.
    pub(super) fn abandon_transfer(&self, transfer: &Transfer) -> String {
        let scale = transfer.size as f64 / transfer.received.max(1) as f64;
        // Another program may have taken the space, and no more than half of the pages is padding.
        let projected = ((transfer.free_before as f64 * scale) as u64).min(2 * transfer.size);
        let taken = transfer.free_before.min(2 * transfer.received + self.disk_space.least());
        self.refuse_snapshot(projected.max(taken) + self.disk_space.floor(), Some(Instant::now()))
    }

    fn refuse_snapshot(&self, needed: u64, measured: Option<Instant>) -> String {
        let applied = *self.applied.borrow();
        let is_new = self.shortage().replace(Shortage { needed, applied, measured }).is_none();
        if is_new && let Some(alarm) = self.snapshot_alarm() {
            tracing::error!("cannot catch up: {}; {}", alarm.message, alarm.hint);
        }
        format!("the disk of node {} has no room for a snapshot", self.id)
    }
}

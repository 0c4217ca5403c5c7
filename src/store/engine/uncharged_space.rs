//! Bounds the disk space that a checkpoint takes beyond the cost of its writes. The node promises no write that space.
//!
//! A commit needs redb's own tables, whose size follows from that of the file. Garbage collection could copy any number of
//! pages, but it can also wait. So it works in steps of a known cost, until its room is used up. Most steps reuse pages, and
//! it gets their cost back if the file has not grown.

use super::storage_engine::Engine;
use ddb_model::WriteCost;

/// What each commit may take: redb's tables, the pages of the store's counters, and one step of garbage collection.
const COMMIT_BYTES: u64 = 96 << 10;

/// The size of redb's record of the free pages, as a divisor of the data's.
const ALLOCATOR_SHARE: u64 = 2 << 10;

/// What a step may copy: the pages at both ends of adjacent keys, and their entries in redb's list of freed pages.
const STEP_BYTES: u64 = 2 * WriteCost::KEY_BYTES;

/// The space that garbage collection may still take in one checkpoint.
pub(crate) struct GarbageRoom<'a> {
    engine: &'a Engine,
    left: u64,
    /// The size that the file may reach, without the changed pages that redb has not written yet.
    max_file_bytes: u64,
}

impl GarbageRoom<'_> {
    /// Pays for deleting some adjacent keys; false if that has to wait for the next checkpoint.
    pub(crate) fn take_step(&mut self) -> bool {
        if self.left < STEP_BYTES {
            self.left = self.engine.allocated_bytes().map_or(0, |bytes| self.max_file_bytes.saturating_sub(bytes));
        }
        self.left.checked_sub(STEP_BYTES).map(|left| self.left = left).is_some()
    }
}

impl Engine {
    /// The most that a checkpoint takes without changes or garbage.
    pub(crate) fn commit_bytes(&self) -> u64 {
        COMMIT_BYTES + self.snapshot().base.used() / ALLOCATOR_SHARE
    }

    /// Room for `bytes` from now on, and at least for one step. Changed pages may take half of redb's cache.
    pub(super) fn garbage_room(&self, bytes: u64, cache_bytes: usize) -> GarbageRoom<'_> {
        let max_file_bytes = self.allocated_bytes().unwrap_or(0).saturating_add(bytes);
        let max_file_bytes = max_file_bytes.saturating_sub(cache_bytes as u64 / 2);
        GarbageRoom { engine: self, left: bytes.max(STEP_BYTES), max_file_bytes }
    }
}

//! Fits a replay into what is free under a cgroup's memory limit, which a node may share.

use crate::error::{ArchiveError, Result};
use crate::storage::Object;
use ddb_memory::{Budget, MIN_LIMIT, budget, release_free_memory};

const MAX_PARALLEL_READS: usize = 8;
const MIN_STORE_BYTES: usize = 16 << 20;
const MAX_STORE_BYTES: usize = 128 << 20;
/// What the next object needs: stored, unpacked, and decoded.
const STEP_BYTES: usize = 16 << 20;

fn available() -> usize {
    budget().map_or(usize::MAX, Budget::available)
}

/// The memory of a temporary store.
pub(super) fn store_bytes() -> usize {
    (available() / 4).clamp(MIN_STORE_BYTES, MAX_STORE_BYTES)
}

/// How many of these objects are fetched at once.
pub(super) fn parallel_reads(objects: &[Object]) -> usize {
    let largest = objects.iter().map(|object| object.bytes as usize).fold(1, usize::max);
    (available() / 32 / largest).clamp(1, MAX_PARALLEL_READS)
}

/// Whether another object can be replayed.
pub(super) fn has_room() -> bool {
    if available() < STEP_BYTES {
        release_free_memory();
    }
    available() >= STEP_BYTES
}

/// Ends a replay before the kernel would.
pub(super) fn check_room() -> Result<()> {
    let Some(budget) = budget().filter(|_| !has_room()) else { return Ok(()) };
    Err(ArchiveError::OutOfMemory(format!(
        "it needs at least {} MiB for itself, and {} of the {} MiB of the memory limit are in use",
        MIN_LIMIT >> 20,
        budget.measure() >> 20,
        budget.limit() >> 20
    )))
}

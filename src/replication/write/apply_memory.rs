//! Finds the memory for applying the log, which this node cannot refuse. Nothing here changes a result.

use std::io;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::log::io_error;
use ddb_memory::{Reservation, release_free_memory};
use ddb_model::{Thresholds, WriteBudget};
use ddb_store::{BatchMemory, StoreError, Stores};
use ddb_world::spawn_blocking;

/// The most memory of an ordinary batch. A log entry that needs more is applied alone, as a large one.
const BATCH_BYTES: u64 = 24 << 20;

/// How long a large entry waits for requests to return their memory, and how often it looks.
const MAX_WAIT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The pause between two attempts that find no space.
pub(super) const FULL_DISK_PAUSE: Duration = Duration::from_secs(1);

/// The memory of an ordinary batch.
pub(crate) fn ordinary() -> BatchMemory {
    BatchMemory {
        max: Some(BATCH_BYTES.min((Thresholds::current().record_bytes as u64).saturating_mul(16))),
        ..BatchMemory::default()
    }
}

/// All memory that is free now.
pub(crate) fn available() -> BatchMemory {
    let Some(budget) = ddb_memory::budget() else { return BatchMemory::default() };
    BatchMemory { max: Some(budget.available() as u64), expected: budget.limit() as u64 / 2, max_disk: None }
}

/// Whether optional work can take `bytes` more, and leave what `drain_backlog` wants for ordinary batches.
pub(crate) fn has_spare(bytes: usize) -> bool {
    ddb_memory::budget().is_none_or(|budget| budget.available() as u64 > 2 * BATCH_BYTES + bytes as u64)
}

/// Writes a checkpoint; false if the disk is full.
pub(crate) async fn checkpoint(stores: &Stores) -> io::Result<bool> {
    let stores = stores.clone();
    match spawn_blocking(move || stores.checkpoint().map(|_| release_free_memory())).await.map_err(io_error)? {
        Err(StoreError::NoSpace { .. }) => Ok(false),
        result => result.map(|()| true).map_err(io_error),
    }
}

/// Waits for a checkpoint if unwritten changes leave no memory for another batch. A few bytes of log can cause any
/// amount of them, and no other task writes checkpoints while the node starts.
pub(crate) async fn drain_backlog(stores: &Stores, is_offline: bool) -> io::Result<()> {
    // A view keeps the backlog of its time in memory, and the largest write must still fit beside that.
    if ddb_memory::budget().is_some_and(|budget| stores.backlog() > budget.limit() / 3) {
        checkpoint(stores).await?;
    }
    let is_short = || match ddb_memory::budget() {
        Some(budget) => stores.pending_bytes() as u64 > BATCH_BYTES && (budget.available() as u64) < 2 * BATCH_BYTES,
        None => stores.is_overloaded(),
    };
    let mut has_warned = false;
    while is_short() && !checkpoint(stores).await? {
        if is_offline {
            return Err(io::ErrorKind::StorageFull.into());
        }
        if !std::mem::replace(&mut has_warned, true) {
            tracing::error!("the disk and the memory are full: this node applies no writes until there is disk space");
        }
        sleep(FULL_DISK_PAUSE).await;
    }
    Ok(())
}

/// Frees all that a replay can, and returns the memory for one entry, which a larger node may have accepted.
pub(crate) async fn reclaim(stores: &Stores) -> io::Result<BatchMemory> {
    let Some(budget) = ddb_memory::budget() else { return Ok(BatchMemory::default()) };
    checkpoint(stores).await?;
    release_free_memory();
    // A change record that outgrew its address space would be copied.
    Ok(BatchMemory { expected: budget.limit() as u64, ..available() })
}

/// The error for a replayed entry that did not fit into the `free` memory.
pub(crate) fn shortage(free: BatchMemory, budget: Option<WriteBudget>) -> io::Error {
    let free_mib = free.max.unwrap_or(0) >> 20;
    let allowed = budget.map(|budget| budget.limits.max_memory()).filter(|bytes| *bytes < u64::MAX);
    let needed = allowed.map_or("more".into(), |bytes| format!("up to {} MiB", bytes >> 20));
    let message = format!("{free_mib} MiB are free under the memory limit, and a transaction needs {needed}");
    io::Error::new(io::ErrorKind::OutOfMemory, message)
}

/// Keeps new requests from `bytes` of memory, and waits a while for running ones to return it.
pub(crate) async fn claim(bytes: u64) -> Reservation<'static> {
    let Some(budget) = ddb_memory::budget() else { return Reservation::default() };
    let (bytes, until) = (bytes.min(budget.limit() as u64 / 2) as usize, Instant::now() + MAX_WAIT);
    let reservation = budget.force_reserve(bytes);
    while budget.available() < bytes && Instant::now() < until {
        release_free_memory();
        sleep(POLL_INTERVAL).await;
    }
    reservation
}

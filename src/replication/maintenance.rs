//! Background maintenance beside the log: checkpoints, compaction, and monitoring of disk space.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::{Instant, timeout};

use super::group_state::GroupState;
use super::snapshot::read_marks;
use crate::world::{spawn_blocking, spawn_low_priority};

/// The bytes of rows and index entries after which a checkpoint is due. The change log is not counted here, because its
/// cost does not depend on how often it is written, while random rows dirty most pages of a table each time.
const CHECKPOINT_BYTES: usize = 12 << 20;
/// The bytes after which a checkpoint is due, including the change log.
const CHECKPOINT_TOTAL: usize = 32 << 20;
/// The interval of the task, and the shorter one used when part of a checkpoint's bytes has accumulated, because an
/// import will soon bring the rest.
const TICK: Duration = Duration::from_millis(200);
const QUICK_TICK: Duration = Duration::from_millis(50);
const QUICK_TICK_BYTES: usize = CHECKPOINT_BYTES / 4;
/// The time after which any write is checkpointed, and garbage collected.
const CHECKPOINT_TIME: Duration = Duration::from_secs(15);

/// Runs until the node stops.
pub(crate) async fn run(core: Arc<GroupState>) {
    let mut checkpointed = Instant::now();
    // The smallest size of the log since the last compaction: what it always keeps.
    let mut kept = 0;
    // Whether the last checkpoint failed.
    let mut failed = false;
    while !core.stopping.load(Ordering::Relaxed) {
        core.disk_space.check();
        let (pending, rows) = (core.store.pending_bytes(), core.store.pending_rows());
        let wanted = pending > 0 || core.store.is_untidy();
        let due = rows >= CHECKPOINT_BYTES || pending >= CHECKPOINT_TOTAL;
        if due || (wanted && checkpointed.elapsed() >= CHECKPOINT_TIME) {
            let store = core.store.clone();
            let work = move || store.checkpoint();
            // On busy cores, background work would fall behind further.
            let is_late = rows >= 2 * CHECKPOINT_BYTES || pending >= 2 * CHECKPOINT_TOTAL;
            let mut checkpoint = pin!(if is_late { spawn_blocking(work) } else { spawn_low_priority(work) });
            let done = loop {
                match timeout(TICK, checkpoint.as_mut()).await {
                    Ok(done) => break done,
                    // It may take long, and the disk may become full in the meantime.
                    Err(_) => core.disk_space.check(),
                }
            };
            failed = match done {
                Ok(Ok(_)) => false,
                Ok(Err(e)) => {
                    core.checkpoint_failed(&e);
                    true
                }
                Err(e) => {
                    tracing::error!("the checkpoint failed: {e}");
                    true
                }
            };
            checkpointed = Instant::now();
        }
        purge_first_entry(&core).await;
        kept = compact_log(&core, kept).await;
        let soon = !failed && core.store.pending_rows() > QUICK_TICK_BYTES;
        tokio::time::sleep(if soon { QUICK_TICK } else { TICK }).await;
    }
}

/// While nodes join, makes sure that the log lacks its beginning, so that they get a snapshot from whoever leads. From
/// the whole log they would compute rows of their own, including writes that the members lost under release 0.2.
async fn purge_first_entry(core: &GroupState) {
    let is_joining =
        core.stored_members.borrow().members.change.as_ref().is_some_and(|change| !change.joins.is_empty());
    if !is_joining || core.metrics().purged.is_some() {
        return;
    }
    // These fail only once Raft has stopped.
    let _ = match core.metrics().snapshot.and(core.store.durable_marks().applied) {
        Some(_) => core.raft().trigger().purge_log(0).await,
        None => core.raft().trigger().snapshot().await,
    };
}

/// Compacts the log once it has grown much beyond `kept`, its smallest size since the last compaction; returns the new
/// value. Raft keeps a fixed number of entries, whatever their size; this removes those that take too much space.
async fn compact_log(core: &GroupState, kept: u64) -> u64 {
    let (log, store) = (core.log.bytes(), core.store.disk_bytes());
    metrics::gauge!("ddb_log_bytes").set(log as f64);
    metrics::gauge!("ddb_store_bytes").set(store as f64);
    let keep = core.disk_space.log_kept(store);
    if log > keep {
        let metrics = core.metrics();
        // After a start, Raft's own snapshot is only in memory and needs the log; the checkpoint on disk does not.
        let stored = read_marks(&core.store.durable_marks()).ok().and_then(|(applied, _)| applied);
        let compacted = metrics.snapshot.min(stored).map(|id| id.index);
        let purged = metrics.purged.map(|id| id.index);
        if let Some(upto) = compacted.filter(|_| compacted > purged).and_then(|upto| core.log.beyond(keep, upto)) {
            // This call and the next fail only once Raft has stopped.
            let _ = core.raft().trigger().purge_log(upto).await;
        }
    }
    if log <= kept.min(log) + core.disk_space.log_growth() {
        return kept.min(log);
    }
    let _ = core.raft().trigger().snapshot().await;
    log
}

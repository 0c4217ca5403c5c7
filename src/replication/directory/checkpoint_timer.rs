//! Decides when the store is checkpointed. The same task checks the disk space and compacts the log.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::{Instant, timeout};

use crate::group_state::GroupState;
use crate::log::{compact_log, purge_first_entry};
use ddb_world::{spawn_blocking, spawn_low_priority};

/// The interval of the task, and the shorter one used when part of a checkpoint's bytes has accumulated, because an
/// import will soon bring the rest.
const TICK: Duration = Duration::from_millis(200);
const QUICK_TICK: Duration = Duration::from_millis(50);
const QUICK_TICK_PRESSURE: f64 = 0.25;
/// The time after which any write is checkpointed, and garbage collected.
const CHECKPOINT_TIME: Duration = Duration::from_secs(15);
const LOW_DISK_CHECKPOINT_TIME: Duration = Duration::from_secs(1);

/// The pause after a checkpoint has found no space, and for readers to finish after the file was reopened.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Runs until the node stops.
pub(crate) async fn run(core: Arc<GroupState>) {
    let mut checkpointed = Instant::now();
    // The smallest size of the log since the last compaction: what it always keeps.
    let mut kept = 0;
    // Whether the last checkpoint failed.
    let mut failed = false;
    let mut applied = core.applied.clone();
    while !core.stopping.load(Ordering::Relaxed) {
        core.update_budget();
        let (wanted, pressure) =
            (core.stores.pending_bytes() > 0 || core.stores.is_untidy(), core.stores.checkpoint_pressure());
        let is_tight = core.is_disk_tight();
        // Only a checkpoint frees the pages of what was deleted.
        let needs_space = core.disk_space.is_short() || core.disk_space.is_low() && core.stores.is_untidy();
        let interval = if needs_space { LOW_DISK_CHECKPOINT_TIME } else { CHECKPOINT_TIME };
        let is_due = pressure >= 1.0 || is_tight || (wanted && checkpointed.elapsed() >= interval);
        if if failed { checkpointed.elapsed() >= RETRY_PAUSE } else { is_due } {
            let stores = core.stores.clone();
            let work = move || if stores.reopen_after_full_disk()? { Ok(None) } else { stores.checkpoint().map(Some) };
            // On busy cores, background work would fall behind further.
            let is_late = pressure >= 2.0 || is_tight;
            let mut checkpoint = pin!(if is_late { spawn_blocking(work) } else { spawn_low_priority(work) });
            let done = loop {
                match timeout(TICK, checkpoint.as_mut()).await {
                    Ok(done) => break done,
                    // It may take long, and the disk may become full in the meantime.
                    Err(_) => core.update_budget(),
                }
            };
            failed = match done {
                Ok(Ok(None)) => true,
                Ok(Ok(Some(_))) => {
                    core.disk_space.set_checkpoint_failing(false);
                    false
                }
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
            core.update_budget();
        }
        purge_first_entry(&core).await;
        kept = compact_log(&core, kept).await;
        let soon = !failed && core.stores.checkpoint_pressure() > QUICK_TICK_PRESSURE;
        // Within one tick, deletions could rewrite more pages than a full disk has room for.
        tokio::select! {
            biased;
            Ok(()) = applied.changed(), if !failed && core.disk_space.is_full() => {}
            () = tokio::time::sleep(if soon { QUICK_TICK } else { TICK }) => {}
        }
    }
}

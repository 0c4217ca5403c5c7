//! Decides when to take a snapshot and purge the Raft log.

use crate::group_state::GroupState;
use crate::raft::read_marks;

/// While nodes join, makes sure that the log lacks its beginning, so that they get a snapshot from whoever leads. From
/// the whole log they would compute rows of their own, including writes that the members lost under release 0.2.
pub(crate) async fn purge_first_entry(core: &GroupState) {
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
pub(crate) async fn compact_log(core: &GroupState, kept: u64) -> u64 {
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

//! Compacts the store of a node that starts on a full disk. Deletions only free pages within its file, and a running node shrinks
//! that by a copy, for which there is no room then.

use std::path::Path;

use super::disk_space::least_free;
use ddb_disk::Disk;
use ddb_store::Store;

/// redb needs about a sixteenth of the file's size in memory, up to this much.
const MAX_MEMORY: u64 = 256 << 20;

/// Failures are only logged, as the store keeps its contents.
pub(crate) fn compact_if_full(disk: &dyn Disk, store: &Path) {
    let (Ok(free), Ok(least), Ok(file)) = (disk.free_space(), disk.size().map(least_free), store.metadata()) else {
        return;
    };
    // Its commits need some space too.
    if !(least / 8..least + least / 2).contains(&free) {
        return;
    }
    if ddb_memory::budget().is_some_and(|budget| (file.len() / 16).min(MAX_MEMORY) > budget.limit() as u64 / 2) {
        return tracing::warn!(
            "the disk is nearly full; to compact the store, start the node once with 512 MiB of memory"
        );
    }
    tracing::warn!("the disk is nearly full: compacting the store");
    match Store::compact_file(store) {
        Ok(()) => tracing::info!("the store was compacted; {} MiB are free", disk.free_space().unwrap_or(free) >> 20),
        Err(error) => tracing::warn!("cannot compact the store: {error}"),
    }
}

//! The storage engine: an ordered map of byte keys. Batches go to the memtable, a multi-version map in memory. A
//! checkpoint makes it immutable and writes it to a redb file in one synced transaction. Reads merge the active
//! memtable, the immutable one and the file; lookups of single keys also use flushed memtables as a cache.
//!
//! A crash loses the batches since the last checkpoint, each as a whole. The caller's Raft metadata says from where to
//! replay the log.

pub(super) mod absent_range;
pub(super) mod arena;
pub(super) mod backend;
pub(super) mod base_scan;
pub(super) mod change_log;
pub(super) mod database;
mod free_space;
pub(super) mod memory_budget;
pub(super) mod memtable;
pub(super) mod page_cache;
pub(super) mod page_checksums;
pub(super) mod page_cursor;
pub(super) mod shrink;
pub(super) mod snapshot;
pub(super) mod storage_engine;
pub(super) mod write_token;

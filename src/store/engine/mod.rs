//! The storage engine: an ordered map of byte keys. Batches go to the memtable, a multi-version map in memory. A
//! checkpoint makes it immutable and writes it to a redb file in one synced transaction. Reads merge the active
//! memtable, the immutable one and the file; lookups of single keys also use flushed memtables as a cache.
//!
//! A crash loses the batches since the last checkpoint, each as a whole. The caller's Raft metadata says from where to
//! replay the log.

mod arena;
mod backend;
mod base_scan;
mod change_list;
mod change_log;
mod database;
mod deleted_run;
mod file_cursors;
mod free_space;
mod key_space;
mod memory_budget;
mod memtable;
mod page_cache;
mod page_checksums;
mod page_cursor;
mod pairs;
mod shrink;
mod snapshot;
mod storage_engine;
mod transaction;
mod uncharged_space;
mod write_token;

#[cfg(test)]
mod tests;

pub(crate) use arena::{Arena, ArenaMark, ArenaOffset};
pub(crate) use backend::Backend;
pub(crate) use base_scan::Pair;
pub(crate) use change_list::ChangeList;
pub(crate) use change_log::{Chunk, ChunkScan};
pub(crate) use database::{CACHE_BYTES, Database, ReaderLimit, check_edition, check_format, unchecked};
pub(crate) use file_cursors::FileCursors;
pub(crate) use key_space::KeySpace;
pub(crate) use memtable::{Change, Hashed, MemTable, MemTableScan, whole};
pub(crate) use page_checksums::ChecksummedFile;
pub(crate) use page_cursor::PageCursor;
pub(crate) use pairs::Pairs;
pub(crate) use snapshot::{Merge, Schemas, Snapshot};
pub(crate) use storage_engine::{BeforeFlush, Engine};
pub(crate) use transaction::Transaction;
pub(crate) use uncharged_space::GarbageRoom;

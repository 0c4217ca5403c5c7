//! The Raft log on disk, in append-only segment files.
//!
//! `store` is the interface for openraft. `state` has the newest entries and the positions of the others.
//! `group_commit` is the only thread that writes: all waiting jobs become one batch. `append_and_sync` writes and syncs
//! it. `format` defines batches, and tells a torn one from a damaged one. `recover` reads everything back.
//!
//! This module does not interpret entries, and never changes synced bytes.

mod append_and_sync;
mod format;
mod group_commit;
mod log_compaction;
mod recover;
mod state;
mod store;

#[cfg(any(test, feature = "fuzzing"))]
mod fuzz;
#[cfg(test)]
mod openraft_suite;
#[cfg(test)]
mod tests;

pub(crate) use format::io_error;
pub(crate) use log_compaction::{LogHold, compact_log, purge_first_entry, run_purges};
pub(crate) use store::LogStore;

#[cfg(any(test, feature = "fuzzing"))]
pub use fuzz::{log, records, segment, segments};

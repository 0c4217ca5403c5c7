//! The Raft log on disk, in append-only segment files.
//!
//! `store` is the interface for openraft. `state` has the newest entries and the positions of the others.
//! `group_commit` is the only thread that writes: all waiting jobs become one batch. `append_and_sync` writes and syncs
//! it. `format` defines batches, and tells a torn one from a damaged one. `recover` reads everything back.
//!
//! This module does not interpret entries, and never changes synced bytes.

mod append_and_sync;
mod format;
#[cfg(any(test, feature = "fuzzing"))]
pub(super) mod fuzz;
mod group_commit;
mod recover;
mod state;
mod store;
#[cfg(test)]
mod tests;

pub(super) use format::io_error;
pub(super) use store::LogStore;

//! A node's data directory: its lock and identity, its disk space, and when it gets a checkpoint.

pub(crate) mod checkpoint_timer;
mod checksummed_json;
mod compaction;
mod directory;
mod disk_space;
pub(crate) mod disk_stats;
mod reserve;
mod scratch;

pub use directory::{DirectoryError, Inspected, inspect};
pub use disk_space::least_free;
pub use scratch::Scratch;

pub(crate) use checksummed_json::write_json;
pub(crate) use compaction::{compact_if_full, release_free_pages};
pub(crate) use directory::{Directory, PEERS, STAMP, read_json, sync_directory};
pub(crate) use disk_space::{DiskSpace, SpaceLeft};
pub(crate) use reserve::space_needed;

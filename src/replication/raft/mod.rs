//! What openraft needs from ddb: its types and their encoding, its runtime, and snapshots.

pub(crate) mod encoding;
mod runtime;
mod snapshot;
mod types;

pub use types::{Answers, Batch};

pub(crate) use encoding::AppendResponse;
pub(crate) use snapshot::{
    Checkpointer, Snapshot, SnapshotData, applied_index, install, read_marks, received_snapshot, snapshot_of,
};
pub(crate) use types::{
    DecodeError, EncodeError, Entry, Item, LogId, Membership, Raft, RaftInstant, RaftMetrics, RaftState, SnapshotMeta,
    TypeConfig, Vote, entry_size, is_newer, unknown_variant,
};

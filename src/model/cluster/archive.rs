//! What nodes and archivers tell each other, and what a shard stores about its archives.

use serde::{Deserialize, Serialize};

use crate::ShardId;

/// The most archives that a cluster holds its log for.
pub const MAX_ARCHIVES: usize = 16;

/// An applied entry of a log, with what tells it from the same index of another history.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogPosition {
    /// The entry's index.
    pub index: u64,
    /// The CRC of the entry, if the node still has it.
    pub entry_crc: Option<u32>,
    /// The running checksum of the store after it, if the node still knows that.
    pub checksum: Option<u64>,
}

impl LogPosition {
    /// Whether both have the same index, and visibly different histories.
    pub fn contradicts(&self, other: &LogPosition) -> bool {
        self.index == other.index
            && (self.entry_crc.zip(other.entry_crc).is_some_and(|(a, b)| a != b)
                || self.checksum.zip(other.checksum).is_some_and(|(a, b)| a != b))
    }
}

/// How far one shard is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShardPosition {
    /// The shard; 0 in a cluster without shards.
    pub shard: ShardId,
    /// Identifies the shard's log. A recovery changes it.
    pub timeline: u32,
    /// Its last applied entry.
    pub position: LogPosition,
}

/// One instant of the whole cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestorePoint {
    /// The cluster's name.
    pub cluster: String,
    /// The leader's time, in milliseconds since 1970.
    pub time_ms: u64,
    /// All writes up to this revision are in it, and no later one.
    pub revision: u64,
    /// Whether the cluster has a catalog of shards.
    pub sharded: bool,
    /// By shard.
    pub shards: Vec<ShardPosition>,
}

/// An archiver's report.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ArchiveConfirmation {
    /// The archive.
    pub id: u32,
    /// The archiver's `--interval`.
    pub interval_ms: u64,
    /// The archive has all writes up to this time; `None` while it lacks a full copy.
    pub current_ms: Option<u64>,
    /// For each shard, the position from which it needs the log.
    pub shards: Vec<ShardPosition>,
}

/// A change of the archives that a shard knows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the fields are those of a confirmation")]
pub enum ArchiveStep {
    /// Adds or updates an archive.
    Confirm { id: u32, interval_ms: u64, current_ms: Option<u64>, index: u64 },
    /// Removes all.
    Forget,
}

/// What a shard stores about an archive.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArchiveSlot {
    /// The log is held from this entry on.
    pub index: u64,
    /// The archiver's `--interval`.
    pub interval_ms: u64,
    /// When it was last current, or else first confirmed.
    pub time_ms: u64,
    /// Whether it has ever been current.
    pub has_copy: bool,
}

/// A continuous archive in the status.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArchiveStatus {
    /// The id that its archiver prints when it starts.
    pub id: String,
    /// How long ago it was last confirmed as current, or else began.
    pub age_seconds: u64,
    /// Whether its first full copy is complete.
    pub has_copy: bool,
    /// Whether it raises the alarm `backup_late`.
    pub late: bool,
}

impl ArchiveSlot {
    /// Its status at this time.
    pub fn status(&self, id: u32, now_ms: u64) -> ArchiveStatus {
        let age_ms = now_ms.saturating_sub(self.time_ms);
        let late = age_ms > self.interval_ms.saturating_mul(3).max(60_000);
        ArchiveStatus { id: format!("{id:08x}"), age_seconds: age_ms / 1_000, has_copy: self.has_copy, late }
    }
}

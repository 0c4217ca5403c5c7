//! Stores the snapshots of shards as they arrive.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use super::history::data_version;
use crate::error::Result;
use crate::storage::{Archive, Content, CopyId, CopyState, OBJECT_BYTES, Object};
use ddb_client::Frames;
use ddb_model::{RestorePoint, ShardId};
use ddb_replication::ArchivePoint;

pub(super) struct FullCopy {
    pub(super) archive: Archive,
    pub(super) point: ArchivePoint,
    pub(super) shards: Vec<ShardId>,
    pub(super) frames: Frames,
    /// Counts the stored bytes.
    pub(super) progress: Arc<AtomicU64>,
}

impl FullCopy {
    /// Returns the time, version and size of the copy, if it has all shards.
    pub(super) async fn upload(mut self) -> Result<Option<CopyState>> {
        let mut objects = Vec::new();
        if let Err(error) = self.upload_shards(&mut objects).await {
            // They would keep a full destination full. If this fails, retention removes them.
            let _ = self.archive.delete(objects).await;
            return Err(error);
        }
        let (version, bytes) = (data_version(&self.point), self.progress.load(Relaxed));
        let RestorePoint { time_ms, shards, .. } = self.point.base;
        Ok((shards.len() == self.shards.len()).then(|| CopyState { bytes, time_ms, version, ..CopyState::default() }))
    }

    /// `parts` has what to delete after an error.
    async fn upload_shards(&mut self, parts: &mut Vec<Object>) -> Result<()> {
        let RestorePoint { time_ms, mut shards, .. } = self.point.base.clone();
        let (version, mut ends) = (data_version(&self.point), Vec::new());
        shards.retain(|shard| self.shards.contains(&shard.shard));
        for shard in shards {
            let attempt = (time_ms << 20) | rand::random_range(0..1 << 20);
            let copy = CopyId { timeline: shard.timeline, index: shard.position.index, attempt };
            ends.push(Content::CopyEnd { copy, parts: self.upload_parts(copy, parts).await?, time_ms, version });
        }
        // An end may be stored although its request fails, and others may then rely on the copy.
        parts.clear();
        for end in ends {
            self.archive.put(end, b"complete\n").await?;
        }
        Ok(())
    }

    async fn upload_parts(&mut self, copy: CopyId, parts: &mut Vec<Object>) -> Result<u64> {
        let (mut buffer, mut number) = (Vec::new(), 0);
        loop {
            let frame = self.frames.next().await?;
            buffer.extend_from_slice(&frame);
            if frame.is_empty() || buffer.len() >= OBJECT_BYTES {
                let part = self.archive.put(Content::CopyPart { copy, number }, &buffer).await?;
                self.progress.fetch_add(part.bytes, Relaxed);
                parts.push(part);
                buffer.clear();
                number += 1;
            }
            if frame.is_empty() {
                return Ok(number);
            }
        }
    }
}

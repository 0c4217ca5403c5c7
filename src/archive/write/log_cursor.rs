//! Fetches the log of one shard, and stores it.

use std::time::Duration;

use super::history::rolled_back;
use crate::error::Result;
use crate::storage::{Archive, Content, OBJECT_BYTES};
use ddb_client::Client;
use ddb_model::ShardPosition;

/// The timeout of a request to the cluster.
pub(super) const TIMEOUT: Duration = Duration::from_secs(30);

/// The most log that waits for the next restore point.
const IDLE_BYTES: usize = 256 << 10;

pub(super) enum Advance {
    Fetched,
    Done,
    /// No node has the next entry.
    Purged,
}

pub(super) struct LogCursor {
    pub(super) stored: ShardPosition,
    fetched: ShardPosition,
    /// The entries between the two.
    buffer: Vec<u8>,
    /// The size of its objects, since the archiver last took it.
    pub(super) written_bytes: u64,
}

impl LogCursor {
    pub(super) fn new(position: ShardPosition) -> LogCursor {
        LogCursor { stored: position, fetched: position, buffer: Vec::new(), written_bytes: 0 }
    }

    /// Fetches the next entries up to an index.
    pub(super) async fn advance(&mut self, to: u64, client: &Client, archive: &Archive) -> Result<Advance> {
        let ShardPosition { shard, position, .. } = self.fetched;
        if position.index >= to {
            return self.flush_above(IDLE_BYTES, archive).await.map(|()| Advance::Done);
        }
        self.flush_above(OBJECT_BYTES, archive).await?;
        let ([after, last], entries) = client.until(TIMEOUT).archive_log(shard, position.index, to).await?;
        if after.contradicts(&position) {
            return Err(rolled_back(shard));
        } else if entries.is_empty() {
            return Ok(Advance::Purged);
        }
        self.buffer.extend_from_slice(&entries);
        self.fetched.position = last;
        Ok(Advance::Fetched)
    }

    /// Stores the fetched entries if they take more than `bytes`.
    pub(super) async fn flush_above(&mut self, bytes: usize, archive: &Archive) -> Result<()> {
        if self.buffer.len() > bytes {
            let last = self.fetched.position;
            let content = Content::Log {
                timeline: self.stored.timeline,
                after: self.stored.position.index,
                last: last.index,
                proof: [last.entry_crc.unwrap_or(0).into(), last.checksum.unwrap_or(0)],
            };
            self.written_bytes += archive.put(content, &self.buffer).await?.bytes;
            (self.stored, self.buffer) = (self.fetched, Vec::new());
        }
        Ok(())
    }
}

//! Limits the memory of a node's feeds. A revision is one line of any size, and each watcher may need a copy of its own.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{sleep, timeout};

use ddb_memory::{Priority, admit, scaled, with_guard};
use ddb_model::{Code, Failure};

/// Pieces up to this size are not counted.
pub(super) const UNCOUNTED_BYTES: usize = 128 << 10;

/// The most bytes of larger ones. One that has more takes all of it.
const MAX_BYTES: usize = 48 << 20;

/// What a line of rows reserves before its size is known: a large row, decoded and encoded.
const ROWS_BYTES: usize = 2 << 20;

/// The most pieces that are encoded at a time.
const MAX_ENCODERS: usize = 4;

/// How long a feed waits for other watchers to read their pieces.
const MAX_WAIT: Duration = Duration::from_secs(20);

/// The pause before the node's budget is asked again.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

fn permits(bytes: usize) -> u32 {
    bytes.min(scaled(MAX_BYTES)) as u32
}

pub(super) struct FeedMemory {
    pub(super) encoders: Semaphore,
    bytes: Arc<Semaphore>,
}

impl Default for FeedMemory {
    fn default() -> FeedMemory {
        FeedMemory {
            encoders: Semaphore::new(scaled(MAX_ENCODERS)),
            bytes: Arc::new(Semaphore::new(scaled(MAX_BYTES))),
        }
    }
}

impl FeedMemory {
    pub(super) fn try_reserve(&self, bytes: usize) -> Option<OwnedSemaphorePermit> {
        admit(Priority::High, bytes).ok()?;
        self.bytes.clone().try_acquire_many_owned(permits(bytes)).ok()
    }

    /// # Errors
    /// `overloaded`, after which a watcher can resume.
    pub(super) async fn reserve(&self, bytes: usize) -> Result<OwnedSemaphorePermit, Failure> {
        let acquire = async {
            let permit = self.bytes.clone().acquire_many_owned(permits(bytes)).await;
            while admit(Priority::High, bytes).is_err() {
                sleep(RETRY_PAUSE).await;
            }
            permit
        };
        let permit = timeout(MAX_WAIT, acquire).await;
        let busy = || Failure::new(Code::Overloaded, "other watchers are still reading large changes from this node");
        permit.ok().and_then(Result::ok).ok_or_else(|| admit(Priority::High, bytes).err().unwrap_or_else(busy))
    }

    /// Reads a line of rows once there is memory for it. A large one keeps that until it is sent.
    pub(super) async fn read_rows(
        &self,
        read: impl Future<Output = Result<Option<Bytes>, Failure>>,
    ) -> Result<Option<Bytes>, Failure> {
        let permit = self.reserve(ROWS_BYTES).await?;
        Ok(read.await?.map(|lines| match lines.len() > UNCOUNTED_BYTES {
            true => with_guard(lines, permit),
            false => lines,
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn large_lines_of_rows_keep_their_memory_until_they_are_dropped() {
        let (memory, mut lines) = (FeedMemory::default(), Vec::new());
        let read = async |bytes| memory.read_rows(async { Ok(Some(vec![0; bytes].into())) }).await;
        for _ in 0..MAX_BYTES / ROWS_BYTES {
            lines.extend([read(10).await.unwrap(), read(UNCOUNTED_BYTES + 1).await.unwrap()]);
        }
        assert_eq!(read(10).await.unwrap_err().code, Code::Overloaded);
        lines.pop();
        assert!(read(10).await.is_ok());
    }
}

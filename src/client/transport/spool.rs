//! A queue of bytes that overflows into a temporary file, so that an answer is read at the node's speed. A node drops a
//! client that reads slowly.
//!
//! Each block takes a slot, in memory or in the file, and the reader returns it. If the file cannot grow, the writer
//! waits for the next free slot, and so goes on at the reader's speed.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::sync::Arc;

use bytes::Bytes;
use rustix::process::{Resource, getrlimit};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

const BLOCK_BYTES: usize = 64 << 10;
const MEMORY_SLOTS: usize = 32;

enum Slot {
    Memory,
    File(Arc<File>, u64),
}

enum Block {
    Memory(Bytes),
    File { file: Arc<File>, offset: u64, length: usize },
}

pub(crate) struct Writer {
    blocks: UnboundedSender<Block>,
    free: UnboundedReceiver<Slot>,
    file: Option<Arc<File>>,
    file_bytes: u64,
    can_grow: bool,
}

pub(crate) struct Reader {
    blocks: UnboundedReceiver<Block>,
    free: UnboundedSender<Slot>,
}

/// The two ends of an empty queue.
pub(crate) fn channel() -> (Writer, Reader) {
    let ((send_block, blocks), (send_free, free)) = (unbounded_channel(), unbounded_channel());
    (0..MEMORY_SLOTS).for_each(|_| drop(send_free.send(Slot::Memory)));
    (Writer { blocks: send_block, free, file: None, file_bytes: 0, can_grow: true }, Reader { blocks, free: send_free })
}

/// A file in `TMPDIR` that has no name, and that only this user could ever open.
///
/// # Errors
/// It cannot be created.
pub fn private_temporary_file() -> io::Result<File> {
    Ok(tempfile::NamedTempFile::with_prefix("ddb-")?.into_file())
}

impl Writer {
    /// Appends bytes; `None` if the reader has gone.
    pub(crate) async fn write(&mut self, mut bytes: Bytes) -> Option<()> {
        while !bytes.is_empty() {
            let block = self.store(bytes.split_to(bytes.len().min(BLOCK_BYTES))).await?;
            self.blocks.send(block).ok()?;
        }
        Some(())
    }

    async fn store(&mut self, bytes: Bytes) -> Option<Block> {
        loop {
            let slot = match self.free.try_recv().ok().or_else(|| self.grow()) {
                Some(slot) => slot,
                None => self.free.recv().await?,
            };
            let Slot::File(file, offset) = slot else { return Some(Block::Memory(bytes)) };
            if file.write_all_at(&bytes, offset).is_ok() {
                return Some(Block::File { file, offset, length: bytes.len() });
            }
            self.can_grow = false;
        }
    }

    /// A new slot at the end of the file, if there is room.
    fn grow(&mut self) -> Option<Slot> {
        if self.can_grow && self.file.is_none() {
            self.file = private_temporary_file().ok().map(Arc::new);
        }
        let end = self.file_bytes + BLOCK_BYTES as u64;
        let file = self.file.clone().filter(|file| self.can_grow && has_room(file, end));
        self.can_grow = file.is_some();
        Some(Slot::File(file?, std::mem::replace(&mut self.file_bytes, end)))
    }
}

/// Whether a file may have this size. It leaves as much free as it takes, because the reader may write to the same disk.
fn has_room(file: &File, bytes: u64) -> bool {
    // A write beyond `ulimit -f` would end the process.
    getrlimit(Resource::Fsize).current.is_none_or(|limit| bytes <= limit)
        && rustix::fs::fstatvfs(file).is_ok_and(|disk| bytes <= disk.f_bavail.saturating_mul(disk.f_frsize))
}

impl Reader {
    /// The next bytes; `None` once the writer has gone and all are read.
    pub(crate) async fn read(&mut self) -> io::Result<Option<Bytes>> {
        let (bytes, slot) = match self.blocks.recv().await {
            None => return Ok(None),
            Some(Block::Memory(bytes)) => (bytes, Slot::Memory),
            Some(Block::File { file, offset, length }) => {
                let mut bytes = vec![0; length];
                file.read_exact_at(&mut bytes, offset)?;
                (bytes.into(), Slot::File(file, offset))
            }
        };
        // The writer may have finished.
        let _ = self.free.send(slot);
        Ok(Some(bytes))
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt as _;

    use futures::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn full_spool_accepts_one_block_for_each_that_is_read() {
        let (mut writer, mut reader) = channel();
        let block = |number: usize| Bytes::from(number.to_string().repeat(1 + number % 7));
        for number in 0..100 {
            writer.write(block(number)).await.unwrap();
        }
        let metadata = writer.file.as_ref().unwrap().metadata().unwrap();
        assert_eq!((metadata.nlink(), metadata.mode() & 0o777), (0, 0o600));
        writer.can_grow = false;
        for number in 0..300 {
            assert!(writer.write(block(0)).now_or_never().is_none());
            assert_eq!(reader.read().await.unwrap(), Some(block(number)));
            writer.write(block(number + 100)).await.unwrap();
        }
    }
}

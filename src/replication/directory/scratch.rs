//! Temporary files beside a node's data.

use std::io;
use std::sync::Arc;

use crate::group::Group;
use ddb_disk::{Disk, File};
use ddb_world::random_uuid;

/// The space that such a file leaves free, as a multiple of what must stay free: it never causes writes to be refused.
const LEAVES: u64 = 2;

/// A file without a name: it disappears when it is closed, even if the process is killed.
#[derive(Debug)]
pub struct Scratch {
    disk: Arc<dyn Disk>,
    file: Box<dyn File>,
    length: u64,
    leaves: u64,
}

impl Scratch {
    /// A file on a disk that must keep `least` bytes free.
    fn new(disk: &Arc<dyn Disk>, least: u64) -> io::Result<Scratch> {
        let name = format!("scratch-{}.tmp", random_uuid());
        let file = disk.create(&name)?;
        disk.remove(&name)?;
        Ok(Scratch { disk: disk.clone(), file, length: 0, leaves: LEAVES * least })
    }

    /// Appends bytes.
    ///
    /// # Errors
    /// `StorageFull` if too little space would be left for the node's own data, or the file system's error.
    pub fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        if self.disk.free_space()? < self.leaves + bytes.len() as u64 {
            return Err(io::ErrorKind::StorageFull.into());
        }
        self.file.write_at(self.length, bytes)?;
        self.length += bytes.len() as u64;
        Ok(())
    }

    /// At most `most` bytes from `offset` on; empty at the end.
    ///
    /// # Errors
    /// The file system's error.
    pub fn read(&self, offset: u64, most: usize) -> io::Result<Vec<u8>> {
        let left = self.length.saturating_sub(offset);
        let mut bytes = vec![0; most.min(usize::try_from(left).unwrap_or(most))];
        self.file.read_at(offset, &mut bytes)?;
        Ok(bytes)
    }
}

impl Group {
    /// An empty temporary file.
    ///
    /// # Errors
    /// The file system's error.
    pub fn scratch(&self) -> io::Result<Scratch> {
        Scratch::new(self.core.directory.disk(), self.core.disk_space.least())
    }

    /// The data directory, unless the disk is simulated.
    pub fn real_directory(&self) -> Option<std::path::PathBuf> {
        self.core.directory.lock().is_some().then(|| self.core.directory.path().into())
    }

    /// A function that measures the disk's free bytes, and how many of them caches have to leave for writes.
    pub fn disk_gauge(&self) -> impl Fn() -> (u64, u64) + Send + Sync + use<> {
        let core = Arc::downgrade(&self.core);
        move || {
            core.upgrade().map_or((0, 0), |core| {
                (
                    core.disk_space.free().unwrap_or(u64::MAX),
                    LEAVES * core.disk_space.least() + core.stores.disk_cost().1,
                )
            })
        }
    }

    /// Records that this node made a backup of all tables, which began at this time.
    pub fn backed_up(&self, at_ms: u64) {
        if let Err(error) = self.core.directory.note_backup(at_ms) {
            tracing::warn!("cannot note that a backup was made: {error}");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ddb_disk::SimDisk;

    #[test]
    fn what_was_written_is_read_and_no_name_is_left() {
        let disk: Arc<dyn Disk> = Arc::new(SimDisk::new());
        let mut scratch = Scratch::new(&disk, 0).unwrap();
        scratch.append(b"hello ").unwrap();
        scratch.append(b"world").unwrap();
        assert_eq!(scratch.read(3, 5).unwrap(), b"lo wo");
        assert_eq!(scratch.read(6, 100).unwrap(), b"world");
        assert!(scratch.read(11, 100).unwrap().is_empty());
        assert!(disk.list().unwrap().is_empty());
    }
}

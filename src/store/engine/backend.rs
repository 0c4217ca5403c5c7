//! The adapter between redb and a file of a `Disk`.

use std::sync::atomic::{AtomicUsize, Ordering};

use redb::{BackendError, StorageBackend};

use ddb_disk::File;
use ddb_world::{is_throttled, throttle};

/// How much is written before a sync that nothing asked for, by background work and by work that is in a hurry. The log's
/// syncs on the same disk have to wait for earlier writes; this way they wait for this much, and not for a whole
/// checkpoint.
const UNSYNCED: usize = 2 << 20;
const UNSYNCED_IN_A_HURRY: usize = 8 << 20;

/// A file as redb uses it. The caller ensures that nobody else opens it.
#[derive(Debug)]
pub(crate) struct Backend {
    file: Box<dyn File>,
    unsynced: AtomicUsize,
}

impl Backend {
    pub(crate) fn new(file: Box<dyn File>) -> Backend {
        Backend { file, unsynced: AtomicUsize::new(0) }
    }
}

impl StorageBackend for Backend {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.file.len()?)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        Ok(self.file.read_at(offset, out)?)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        Ok(self.file.set_len(len)?)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        self.unsynced.store(0, Ordering::Relaxed);
        Ok(self.file.sync_data()?)
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        throttle();
        self.file.write_at(offset, data)?;
        let unsynced = self.unsynced.fetch_add(data.len(), Ordering::Relaxed) + data.len();
        if unsynced >= if is_throttled() { UNSYNCED } else { UNSYNCED_IN_A_HURRY } { self.sync_data() } else { Ok(()) }
    }
}

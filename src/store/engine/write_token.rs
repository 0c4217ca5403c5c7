//! The right of a database to write to its backend. It begins with the first transaction, and is revoked before the
//! file is reopened.
//!
//! redb writes to a file when it opens it. These writes are held in memory, so that a file unknown to this release, or
//! of a node that does not start, is not changed.
//!
//! redb ignores the failure of a write that only makes room in its cache. Such a write may have included a sync, after
//! whose failure earlier data may be lost. So one failed write makes all later writes and syncs of the token fail.

use std::io;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use parking_lot::{Mutex, MutexGuard};
use redb::{BackendError, StorageBackend};

/// The right of one database to write to a backend. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct WriteToken {
    backend: Arc<dyn StorageBackend>,
    rights: Arc<Rights>,
}

#[derive(Debug)]
struct Rights {
    /// Whether writes are held in memory.
    held: AtomicBool,
    waiting: Mutex<Vec<(u64, Vec<u8>)>>,
    ended: AtomicBool,
    /// The kind and the message of the first write that has failed.
    failure: OnceLock<(io::ErrorKind, String)>,
    written_bytes: AtomicU64,
    /// The bytes that it has written since the last commit began.
    recent_writes: Mutex<Vec<Range<u64>>>,
    /// How often the file was reopened before this token, and the same for the last token that has begun to write.
    generation: u64,
    writing_generation: Arc<AtomicU64>,
}

impl WriteToken {
    /// A token that holds writes in memory until `begin`.
    pub(crate) fn new(backend: &Arc<dyn StorageBackend>) -> WriteToken {
        WriteToken::of_generation(backend, 0, Arc::default())
    }

    /// Revokes it, and returns the token of the next database.
    pub(crate) fn successor(&self) -> WriteToken {
        self.end();
        WriteToken::of_generation(&self.backend, self.rights.generation + 1, self.rights.writing_generation.clone())
    }

    /// The token of a database that takes over from this one, and keeps the pages that its readers need.
    pub(super) fn heir(&self) -> WriteToken {
        WriteToken::of_generation(&self.backend, self.rights.generation, self.rights.writing_generation.clone())
    }

    fn of_generation(
        backend: &Arc<dyn StorageBackend>,
        generation: u64,
        writing_generation: Arc<AtomicU64>,
    ) -> WriteToken {
        let rights = Rights {
            held: true.into(),
            waiting: Mutex::default(),
            ended: false.into(),
            failure: OnceLock::new(),
            written_bytes: AtomicU64::new(0),
            recent_writes: Mutex::default(),
            generation,
            writing_generation,
        };
        WriteToken { backend: backend.clone(), rights: Arc::new(rights) }
    }

    /// Performs the held writes; from now on writes are direct.
    pub(crate) fn begin(&self) -> io::Result<()> {
        if !self.is_held() {
            return Ok(());
        }
        self.rights.writing_generation.fetch_max(self.rights.generation, Ordering::SeqCst);
        let mut waiting = self.waiting();
        for (offset, data) in waiting.drain(..) {
            self.backend.write(offset, &data)?;
        }
        self.backend.sync_data()?;
        self.rights.held.store(false, Ordering::Release);
        Ok(())
    }

    /// Refuses all further writes.
    pub(crate) fn end(&self) {
        self.rights.ended.store(true, Ordering::Release);
    }

    /// Fails once the token is revoked: from then on another database may write to the file.
    pub(crate) fn check(&self) -> io::Result<()> {
        let ended = self.rights.ended.load(Ordering::Acquire);
        if ended { Err(io::Error::other("the file was opened anew")) } else { Ok(()) }
    }

    /// Fails once a later database writes to the file, and so may reuse the pages that this one's readers need.
    pub(crate) fn check_readable(&self) -> io::Result<()> {
        if self.rights.writing_generation.load(Ordering::SeqCst) > self.rights.generation {
            self.check()
        } else {
            Ok(())
        }
    }

    /// Fails once the token is revoked, or one of its writes has failed.
    fn check_writable(&self) -> io::Result<()> {
        self.check()?;
        self.rights.failure.get().map_or(Ok(()), |(kind, message)| Err(io::Error::new(*kind, message.clone())))
    }

    /// How much it has written directly.
    pub(super) fn written_bytes(&self) -> u64 {
        self.rights.written_bytes.load(Ordering::Relaxed)
    }

    /// Further writes wait for the guard.
    pub(super) fn recent_writes(&self) -> MutexGuard<'_, Vec<Range<u64>>> {
        self.rights.recent_writes.lock()
    }

    fn is_held(&self) -> bool {
        self.rights.held.load(Ordering::Acquire)
    }

    fn waiting(&self) -> MutexGuard<'_, Vec<(u64, Vec<u8>)>> {
        self.rights.waiting.lock()
    }
}

impl StorageBackend for WriteToken {
    fn len(&self) -> Result<u64, BackendError> {
        self.backend.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let read = self.backend.read(offset, out);
        if self.is_held() {
            for (at, data) in &*self.waiting() {
                let (from, to) = (offset.max(*at), (offset + out.len() as u64).min(at + data.len() as u64));
                if from < to {
                    let part = &data[(from - at) as usize..(to - at) as usize];
                    out[(from - offset) as usize..(to - offset) as usize].copy_from_slice(part);
                }
            }
        }
        // A later database may have changed the pages, or made them holes, which look damaged.
        self.check_readable()?;
        read
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.check_writable()?;
        // Happens only for a new file, or after a crash while it grew.
        self.begin()?;
        self.backend.set_len(len)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        // Also while writes are held: data that redb reads may be only in the page cache, and counts as durable from
        // now on.
        self.check_writable()?;
        self.backend.sync_data()
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        self.check_writable()?;
        self.recent_writes().push(offset..offset + data.len() as u64);
        if self.is_held() {
            self.waiting().push((offset, data.to_vec()));
            return Ok(());
        }
        self.rights.written_bytes.fetch_add(data.len() as u64, Ordering::Relaxed);
        self.backend.write(offset, data).map_err(io::Error::from).inspect_err(|error| {
            self.rights.failure.get_or_init(|| (error.kind(), error.to_string()));
        })?;
        Ok(())
    }
}

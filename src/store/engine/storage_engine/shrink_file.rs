//! Makes the file take less space: by holes in place of its free pages, or by a smaller copy that replaces it.

use std::time::{Duration, Instant};

use super::{Engine, Health, Writable};
use crate::engine::ReaderLimit;
use crate::engine::shrink::{Copied, copy, is_sparse};
use crate::error::StoreError;
use crate::files::new_file_for;

/// Shrinking the file stops once half of the write buffer is full, and is tried again after a while. Writes do not wait
/// for it.
const AGAIN: Duration = Duration::from_secs(600);
/// The space that a large copy leaves free on the disk: twice what must stay free for writes.
const LEAVES: usize = 128 << 20;

impl Engine {
    /// Gives the free pages of the file back to the disk, unless a checkpoint has failed and may need them.
    pub(crate) fn release_free_pages(&self, limit: Option<ReaderLimit>) -> Result<(), StoreError> {
        let mut own = self.disk.lock();
        let has_failed = own.health != Health::Good || self.is_closed() || self.snapshot().sealed.is_some();
        if let Some(path) = self.path.as_ref().filter(|_| own.has_free_pages && !has_failed) {
            own.has_free_pages = own.disk.release_free_pages(path, limit)?;
        }
        Ok(())
    }

    pub(super) fn is_too_large(&self, own: &Writable) -> bool {
        let base = self.snapshot().base.clone();
        self.path.is_some() && !own.dense && is_sparse(base.bytes(), base.used())
    }

    /// If the file is much larger than its contents, copies them to a new file that replaces it. Batches and views
    /// continue in the meantime, and callers that wait for the disk go first.
    pub(super) fn shrink(&self, own: &mut Writable) -> Result<(), StoreError> {
        let Some(path) = &self.path else { return Ok(()) };
        if own.has_garbage || !self.is_too_large(own) || own.tried.is_some_and(|tried| tried.elapsed() < AGAIN) {
            return Ok(());
        }
        let base = self.snapshot().base.clone();
        // A copy that is large for the disk leaves the space that the log and other writes need. A small one may be
        // what frees a full disk.
        let used = base.used() as usize;
        let leaves = if self.check_space(own.disk.file(), used * 8).is_ok() { 0 } else { LEAVES };
        // Changes that wait in memory need space on the disk, too.
        let goes_on = || {
            let bytes = self.snapshot().pending_bytes();
            let has_room = self.check_space(own.disk.file(), bytes + leaves).is_ok();
            has_room && bytes < self.budget().write_buffer() / 2 && !self.has_waiters()
        };
        let copied = self.check_space(own.disk.file(), used + leaves).and_then(|()| {
            own.tried = Some(Instant::now());
            let (new, temporary) = new_file_for(path, own.disk.cache_bytes())?;
            Ok((copy(&base, &new, goes_on)?, new, temporary))
        });
        match copied {
            Ok((Copied::Whole, mut new, temporary)) => {
                own.health = Health::Unknown;
                temporary.rename(path).map_err(|error| StoreError::io(own.disk.file(), error))?;
                new.set_file(own.disk.file());
                let small = new.base()?;
                own.disk.replace_by(new);
                own.has_free_pages = true;
                own.health = Health::Good;
                (own.dense, own.tried) = (is_sparse(small.bytes(), small.used()), None);
                self.move_cache_to(&small);
                let _old = self.change_present(|present| std::mem::replace(&mut present.base, small));
            }
            Ok((Copied::Dense, ..)) => own.dense = true,
            Err(damaged @ StoreError::Damaged { .. }) => return Err(damaged),
            Err(error) if error.lacks_descriptor() => {
                ddb_world::report_descriptor_shortage();
                own.tried = None;
            }
            // The file is unchanged.
            Ok((Copied::Stopped, ..)) | Err(_) => {}
        }
        Ok(())
    }
}

//! Frees the memory that only serves an engine which is being written.

use std::sync::Arc;

use super::{Engine, Health};
use crate::error::StoreError;

impl Engine {
    /// Frees the flushed memtables, and the room that the active one has reserved if it is empty.
    pub(crate) fn release_memtables(&self) {
        let _disk = self.lock_disk();
        let _flushed = self.change_present(|present| std::mem::take(&mut present.written));
        let _writing = self.writing.lock();
        let active = self.snapshot().active.clone();
        if active.is_empty() {
            self.change_present(|present| present.active = Arc::new(active.sibling()));
        }
    }

    /// Empties redb's cache if it has more than `bytes`. Returns false if that has to wait for a view, or for disk space.
    pub(crate) fn limit_redb_cache(&self, bytes: usize) -> Result<bool, StoreError> {
        let mut own = self.lock_disk();
        if own.disk.cached_bytes() <= bytes {
            return Ok(true);
        }
        if own.health != Health::Good || self.is_closed() {
            return Ok(false);
        }
        let last = self.snapshot().base.clone();
        let emptied = own.disk.empty_cache(&last);
        let Some(base) = emptied.inspect_err(|_| own.health = Health::Unknown)? else { return Ok(false) };
        self.move_cache_to(&base);
        self.change_present(|present| present.base = base);
        Ok(true)
    }
}

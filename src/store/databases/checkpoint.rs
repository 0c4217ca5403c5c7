//! Makes the stores of all databases durable, `default` last.

use std::sync::Arc;
use std::time::Instant;

use super::named_store::NamedStore;
use super::stores::Stores;
use crate::StoreError;
use crate::tables::RaftMetadata;
use ddb_disk::fail_point;
use ddb_mutants::{Mutant, on};

impl Stores {
    /// As `Store::checkpoint`. The other stores have each entry before `default` has, and are sealed after it, so their files
    /// get at least its entries. That holds too when a failed flush is repeated.
    pub fn checkpoint(&self) -> Result<RaftMetadata, StoreError> {
        if on(Mutant::DefaultFlushedFirst) {
            self.0.default.checkpoint()?;
        }
        let marks = self.0.default.checkpoint_after(&|| self.checkpoint_named())?;
        self.divide_page_cache();
        self.remove_purge_markers().map(|()| marks)
    }

    fn checkpoint_named(&self) -> Result<(), StoreError> {
        // What cannot be removed now goes once its purge is durable.
        drop(self.remove_purged_files());
        // A purge may have come after the entries that `default` has sealed.
        let stores = self.stores_with_files();
        let writers = stores.iter().filter(|named| named.is_dirty()).count();
        self.divide_garbage_room(&stores);
        for named in stores {
            named.checkpoint(writers)?;
            fail_point("database-checkpointed").map_err(|error| StoreError::io(&named.file, error))?;
        }
        Ok(())
    }

    fn stores_with_files(&self) -> Vec<Arc<NamedStore>> {
        self.named().with_files().cloned().collect()
    }

    /// Gives the free pages of all files back to the disk, and ends slow readers that keep more than `max_kept` bytes of one.
    pub fn release_free_pages(&self, max_kept: Option<u64>) -> Result<(), StoreError> {
        let limit = max_kept.map(|bytes| (bytes, Instant::now()));
        self.0.default.release_free_pages(limit)?;
        self.stores_with_files().iter().try_for_each(|named| named.store.release_free_pages(limit))
    }

    /// As `Store::reopen_after_full_disk`, for each store.
    pub fn reopen_after_full_disk(&self) -> Result<bool, StoreError> {
        let mut has_reopened = self.0.default.reopen_after_full_disk()?;
        for named in self.stores_with_files() {
            has_reopened |= named.store.reopen_after_full_disk()?;
        }
        Ok(has_reopened)
    }
}

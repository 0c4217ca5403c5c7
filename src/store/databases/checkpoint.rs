//! Makes the stores of all databases durable, `default` last.

use std::sync::Arc;

use super::named_store::NamedStore;
use super::stores::Stores;
use crate::StoreError;
use crate::tables::{RaftMetadata, decode, keys};
use ddb_disk::fail_point;
use ddb_model::DatabaseList;
use ddb_mutants::{Mutant, on};

#[doc(hidden)]
impl Stores {
    /// As `Store::checkpoint`. The other stores have each entry before `default` has, and are sealed after it, so their files
    /// get at least its entries. That holds too when a failed flush is repeated.
    pub fn checkpoint(&self) -> Result<RaftMetadata, StoreError> {
        if on(Mutant::DefaultFlushedFirst) {
            self.0.default.checkpoint()?;
        }
        let marks = self.0.default.checkpoint_after(&|| self.checkpoint_named())?;
        self.divide_page_cache();
        self.remove_purged().map(|()| marks)
    }

    fn checkpoint_named(&self) -> Result<(), StoreError> {
        // A purge may have come after the entries that `default` has sealed.
        let stores = self.stores_with_files();
        let writers = stores.iter().filter(|named| named.is_dirty()).count();
        for named in stores {
            named.checkpoint(writers)?;
            fail_point("database-checkpointed").map_err(|error| StoreError::io(&named.file, error))?;
        }
        Ok(())
    }

    fn stores_with_files(&self) -> Vec<Arc<NamedStore>> {
        self.named().with_files().cloned().collect()
    }

    /// Removes the files of the databases whose purge is durable.
    fn remove_purged(&self) -> Result<(), StoreError> {
        if self.named().purged.is_empty() {
            return Ok(());
        }
        let base = self.0.default.view().snapshot().base.clone();
        let durable: DatabaseList =
            base.look(&keys::databases(), |record| decode(base.file(), record))?.unwrap_or_default();
        // The next checkpoint may have sealed the creation of a later one, and not yet its purge.
        let is_gone =
            |(named, _): &mut (Arc<NamedStore>, u64)| named.id <= durable.last_id && durable.get(named.id).is_none();
        let gone: Vec<_> = self.change_named(|named| named.purged.extract_if(.., is_gone).collect());
        self.0.files.remove(&gone.iter().map(|(named, _)| &named.file).collect::<Vec<_>>())
    }

    pub fn reopen_after_full_disk(&self) -> Result<bool, StoreError> {
        let mut has_reopened = self.0.default.reopen_after_full_disk()?;
        for named in self.stores_with_files() {
            has_reopened |= named.store.reopen_after_full_disk()?;
        }
        Ok(has_reopened)
    }
}

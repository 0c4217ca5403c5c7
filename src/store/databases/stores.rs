//! The stores of all databases, as the node's memory, disk and checkpoints see them: as one.

use std::time::Duration;

use crate::{RaftMetadata, Store, StoreError};
use ddb_model::WriteLimits;

/// Clones share the stores. Its methods are those of `Store`, for all of them together.
#[derive(Clone)]
pub struct Stores {
    default: Store,
}

#[doc(hidden)]
impl Stores {
    pub fn new(default: Store) -> Stores {
        Stores { default }
    }

    /// The store of the database `default`. It also has the cluster's members and users, and the position in the log.
    pub fn default_store(&self) -> &Store {
        &self.default
    }

    fn all(&self) -> impl Iterator<Item = &Store> {
        std::iter::once(&self.default)
    }

    pub fn set_memory(&self, bytes: usize) {
        self.default.set_memory(bytes);
    }

    pub fn set_write_limits(&self, limits: WriteLimits) {
        self.all().for_each(|store| store.set_write_limits(limits));
    }

    pub fn pending_bytes(&self) -> usize {
        self.all().map(Store::pending_bytes).sum()
    }

    pub fn backlog(&self) -> usize {
        self.all().map(Store::backlog).sum()
    }

    pub fn checkpoint_pressure(&self) -> f64 {
        self.all().map(Store::checkpoint_pressure).sum()
    }

    pub fn write_delay(&self, written: usize) -> Duration {
        self.default.write_delay(written)
    }

    pub fn is_overloaded(&self) -> bool {
        self.all().any(Store::is_overloaded)
    }

    pub fn is_applying_large(&self) -> bool {
        self.all().any(Store::is_applying_large)
    }

    pub fn has_large_backlog(&self) -> bool {
        self.all().any(Store::has_large_backlog)
    }

    pub fn is_untidy(&self) -> bool {
        self.all().any(Store::is_untidy)
    }

    pub fn is_file_replaced(&self) -> bool {
        self.all().any(Store::is_file_replaced)
    }

    pub fn disk_bytes(&self) -> u64 {
        self.all().map(Store::disk_bytes).sum()
    }

    /// As `View::data_bytes`.
    pub fn data_bytes(&self) -> u64 {
        self.all().map(|store| store.view().data_bytes()).sum()
    }

    pub fn reusable_bytes(&self) -> u64 {
        self.default.reusable_bytes()
    }

    pub fn disk_cost(&self) -> (u64, u64) {
        self.all().map(Store::disk_cost).fold((0, 0), |sum, cost| (sum.0 + cost.0, sum.1 + cost.1))
    }

    pub fn checkpoint(&self) -> Result<RaftMetadata, StoreError> {
        self.default.checkpoint()
    }

    pub fn reopen_after_full_disk(&self) -> Result<bool, StoreError> {
        self.default.reopen_after_full_disk()
    }
}

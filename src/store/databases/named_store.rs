//! The store of a named database, with what is asked of it for each log entry.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};

use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::tables::{Batch, Catalog, RaftMetadata, decode, encode, keys};
use crate::{Store, StoreError, View};
use ddb_model::DatabaseId;
use ddb_mutants::{Mutant, on};

/// A time in which one store serves a named database without a break.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct StoreEpoch {
    cache_namespace: u64,
    drops: u64,
}

pub(super) struct NamedStore {
    pub(super) id: DatabaseId,
    pub(super) store: Store,
    pub(super) file: String,
    /// The log index of the last entry that has changed it; 0 for an empty file.
    position: AtomicU64,
    /// Its part of the running checksum of all databases.
    checksum_term: AtomicU64,
    /// Set unless all its changes are in the file, so that sums over many stores need not look at each.
    is_dirty: AtomicBool,
    /// Set from a checkpoint until it has given up the caches that this has filled.
    has_write_caches: AtomicBool,
    /// The disk cost of all its writes.
    disk_total: AtomicU64,
    cache_namespace: u64,
    /// Grows whenever it is dropped.
    drops: AtomicU64,
}

/// The running checksum of all databases is that of `default`, plus such a term for each of the others.
pub(super) fn checksum_term(id: DatabaseId, checksum: Option<u64>) -> u64 {
    checksum.map_or(0, |checksum| xxh3_64_with_seed(&checksum.to_le_bytes(), id.into()))
}

/// The position of a database, as its own store or that of `default` has it.
pub(super) fn stored_position(view: &View, id: DatabaseId) -> Result<u64, StoreError> {
    let snapshot = view.snapshot();
    Ok(snapshot.look(&keys::database_position(id), |record| decode(snapshot.file(), record))?.unwrap_or(0))
}

/// Adds the position of a database to a batch of either store. A write outside of the log has no index.
pub(super) fn put_position(batch: &mut Batch<'_>, id: DatabaseId, index: Option<u64>) -> Result<(), StoreError> {
    if let Some(index) = index {
        batch.put(keys::database_position(id), encode(batch.file(), &index)?);
    }
    Ok(())
}

impl NamedStore {
    pub(super) fn new(id: DatabaseId, store: Store, file: String) -> Result<NamedStore, StoreError> {
        let view = store.view();
        let position = stored_position(&view, id)?.into();
        let checksum_term = checksum_term(id, view.checksum()?).into();
        let disk_total = view.snapshot().tip.disk_total.into();
        let (is_dirty, has_write_caches, drops) = Default::default();
        Ok(NamedStore {
            id,
            store,
            file,
            position,
            checksum_term,
            is_dirty,
            has_write_caches,
            disk_total,
            cache_namespace: view.cache_namespace(),
            drops,
        })
    }

    pub(super) fn position(&self) -> u64 {
        self.position.load(SeqCst)
    }

    pub(super) fn checksum_term(&self) -> u64 {
        self.checksum_term.load(SeqCst)
    }

    pub(super) fn is_dirty(&self) -> bool {
        self.is_dirty.load(SeqCst)
    }

    /// Whether a checkpoint has anything to write.
    pub(super) fn is_due(&self) -> bool {
        self.is_dirty() || self.store.is_untidy()
    }

    pub(super) fn has_write_caches(&self) -> bool {
        self.has_write_caches.load(SeqCst)
    }

    pub(super) fn disk_total(&self) -> u64 {
        self.disk_total.load(SeqCst)
    }

    pub(super) fn epoch(&self) -> StoreEpoch {
        StoreEpoch { cache_namespace: self.cache_namespace, drops: self.drops.load(SeqCst) }
    }

    pub(super) fn record_drop(&self) {
        self.drops.fetch_add(1, SeqCst);
    }

    /// Whether it has the entry with this index already.
    pub(super) fn has_applied(&self, index: Option<u64>) -> bool {
        index.is_some_and(|index| index <= self.position()) && !on(Mutant::EntryAppliedTwice)
    }

    /// Records a batch that it has committed.
    pub(super) fn record_batch(&self, index: Option<u64>, checksum: Option<u64>) {
        self.position.fetch_max(index.unwrap_or(0), SeqCst);
        self.checksum_term.store(checksum_term(self.id, checksum), SeqCst);
        self.is_dirty.store(true, SeqCst);
        self.disk_total.store(self.store.view().snapshot().tip.disk_total, SeqCst);
    }

    /// Applies the effect that an entry of `default` has on it, unless it has that already.
    pub(super) fn amend(
        &self,
        index: Option<u64>,
        change: impl FnOnce(&mut Catalog, &mut Batch<'_>) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        if !self.has_applied(index) {
            let checksum = self.store.amend(RaftMetadata::default(), |catalog, batch| {
                change(catalog, batch)?;
                put_position(batch, self.id, index).map(|()| catalog.checksum)
            })?;
            self.record_batch(index, checksum);
        }
        Ok(())
    }

    /// Makes its changes durable, if it has any or is untidy. It is one of `writers` stores with changes, or else gives up
    /// the caches that they need.
    pub(super) fn checkpoint(&self, writers: usize) -> Result<(), StoreError> {
        if !self.is_dirty() && self.has_write_caches() && self.store.release_write_caches()? {
            self.has_write_caches.store(false, SeqCst);
        }
        if self.is_due() {
            self.has_write_caches.store(true, SeqCst);
            self.store.checkpoint_as_one_of(writers)?;
            // In this order, a batch that is committed meanwhile leaves it set.
            self.is_dirty.store(false, SeqCst);
            self.is_dirty.fetch_or(self.store.pending_bytes() > 0, SeqCst);
        }
        Ok(())
    }
}

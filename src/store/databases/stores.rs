//! The stores of all databases: opening them, finding one, and what they amount to for the node's memory and disk.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use parking_lot::{Mutex, RwLock, RwLockReadGuard};

use super::files::{DatabaseFiles, current_file, file_name};
use super::named_store::{NamedStore, StoreEpoch, stored_position};
use super::purged::{PurgeMarker, PurgedDatabase};
use crate::engine::CACHE_BYTES;
use crate::{Store, StoreError};
use ddb_model::{DEFAULT_DATABASE_ID, DatabaseId, DatabaseList, Reason, WriteLimits};

/// In how many calls of `is_file_replaced` each file has its turn.
const FILE_CHECK_ROUND: usize = 8;

/// Clones share the stores. Methods with the names of `Store`'s answer for all of them together.
#[derive(Clone)]
pub struct Stores(pub(super) Arc<Shared>);

pub(super) struct Shared {
    pub(super) default: Store,
    pub(super) files: DatabaseFiles,
    /// Held while a batch or a snapshot changes the stores, and before any of their own locks.
    pub(super) changing: Mutex<()>,
    /// Held while the files of purged databases change.
    pub(super) removing: Mutex<()>,
    /// Never held while a store is written.
    named: RwLock<NamedStores>,
    /// The memory of each store, once it is set.
    memory_bytes: Mutex<Option<usize>>,
    /// The size of redb's cache for each named store.
    pub(super) cache_bytes: usize,
    /// How often `is_file_replaced` was called.
    file_checks: AtomicUsize,
    /// The disk space that garbage collection may take in one checkpoint of all stores.
    pub(super) garbage_bytes: AtomicU64,
}

#[derive(Default)]
pub(super) struct NamedStores {
    pub(super) list: Arc<DatabaseList>,
    /// A store for each database in the list.
    pub(super) listed: BTreeMap<DatabaseId, Arc<NamedStore>>,
    /// The purged databases, until their purge is durable.
    pub(super) purged: Vec<PurgedDatabase>,
}

impl NamedStores {
    /// The store of a database that takes requests.
    pub(super) fn in_use(&self, id: DatabaseId) -> Result<&Arc<NamedStore>, Reason> {
        let (database, store) = self.list.get(id).zip(self.listed.get(&id)).ok_or(Reason::DatabasePurged {})?;
        database.check_not_dropped().map(|()| store)
    }

    pub(super) fn with_files(&self) -> impl Iterator<Item = &Arc<NamedStore>> {
        self.listed.values().chain(self.purged.iter().filter_map(|purged| purged.store.as_ref()))
    }

    /// What they add to the running checksum of `default`.
    pub(super) fn checksum_terms(&self) -> u64 {
        self.listed.values().map(|named| named.checksum_term()).fold(0, u64::wrapping_add)
    }
}

impl Stores {
    /// The usual size of redb's cache for one store.
    pub const CACHE_BYTES: usize = CACHE_BYTES;

    /// The stores of a replay from the beginning, or from a `default` that lists no databases. It keeps new ones in memory.
    pub fn new(default: Store) -> Stores {
        Stores::with_files(default, DatabaseFiles::Memory, CACHE_BYTES)
    }

    fn with_files(default: Store, files: DatabaseFiles, cache_bytes: usize) -> Stores {
        let (changing, removing, named, memory_bytes, file_checks) = Default::default();
        let garbage_bytes = AtomicU64::new(u64::MAX);
        Stores(Arc::new(Shared {
            default,
            files,
            changing,
            removing,
            named,
            memory_bytes,
            cache_bytes,
            file_checks,
            garbage_bytes,
        }))
    }

    /// Opens the databases that `default` lists, which has applied the log up to `index`. It changes no contents.
    ///
    /// # Errors
    /// A file is missing, damaged, or older than `default`.
    pub fn open(default: Store, files: DatabaseFiles, index: u64) -> Result<Stores, StoreError> {
        Stores::open_with_cache(default, files, index, CACHE_BYTES)
    }

    /// As `open`, with this size of redb's cache for each named store.
    pub fn open_with_cache(
        default: Store,
        files: DatabaseFiles,
        index: u64,
        cache_bytes: usize,
    ) -> Result<Stores, StoreError> {
        let (view, names) = (default.view(), files.list()?);
        let stores = Stores::with_files(default, files, cache_bytes);
        let files = &stores.0.files;
        let mut named = NamedStores { list: Arc::new(view.databases()?), ..NamedStores::default() };
        for database in &named.list.databases {
            let unfit = |file: &str, state: &str| {
                let advice = "put it back as it was when the node last ran";
                StoreError::damaged(
                    &files.shown(file),
                    format!("this file of database \"{}\" is {state}; {advice}", database.name),
                )
            };
            let own = match (PurgeMarker::find(&names, database.id), current_file(&names, database.id, index)) {
                (Some(marker), _) => stores.adopt(database.id, marker.to_store()?, marker.name())?,
                (None, Some(file)) => stores.adopt(database.id, files.open(&file, cache_bytes)?, file)?,
                (None, None) => return Err(unfit(&file_name(database.id, 0), "gone")),
            };
            if own.position() < stored_position(&view, database.id)? {
                return Err(unfit(&own.file, "older than the node's other files"));
            }
            own.store.set_access(view.access().in_database(&database.name));
            named.listed.insert(database.id, own);
        }
        stores.change_named(|own| *own = named);
        Ok(stores)
    }

    /// Removes the files that are not in use: those of a purge, of a snapshot, or of a creation that the log will repeat.
    pub fn remove_leftovers(&self) -> Result<(), StoreError> {
        self.remove_unused(self.0.files.list()?)
    }

    /// Removes those of these files that are not in use.
    pub(super) fn remove_unused(&self, mut names: Vec<String>) -> Result<(), StoreError> {
        names.retain(|name| self.named().with_files().all(|named| named.file != *name));
        self.0.files.remove(&names)
    }

    /// Gives the store of a named database the settings of this node.
    pub(super) fn adopt(&self, id: DatabaseId, store: Store, file: String) -> Result<Arc<NamedStore>, StoreError> {
        store.share_waiters(&self.0.default);
        store.assign_cache_namespace();
        store.set_write_limits(self.0.default.view().write_limits());
        if let Some(bytes) = *self.0.memory_bytes.lock() {
            store.set_memory(bytes);
        }
        NamedStore::new(id, store, file).map(Arc::new)
    }

    pub(super) fn named(&self) -> RwLockReadGuard<'_, NamedStores> {
        self.0.named.read()
    }

    pub(super) fn change_named<T>(&self, change: impl FnOnce(&mut NamedStores) -> T) -> T {
        change(&mut self.0.named.write())
    }

    /// The store of the database `default`. It also has the cluster's members and users, and the position in the log.
    pub fn default_store(&self) -> &Store {
        &self.0.default
    }

    /// The named databases.
    pub fn list(&self) -> Arc<DatabaseList> {
        self.named().list.clone()
    }

    /// The store of a database. A snapshot replaces those of the named ones by others.
    ///
    /// # Errors
    /// It is dropped, or there is none with this id.
    pub fn get(&self, id: DatabaseId) -> Result<Store, Reason> {
        if id == DEFAULT_DATABASE_ID {
            return Ok(self.0.default.clone());
        }
        self.named().in_use(id).map(|named| named.store.clone())
    }

    /// Stays the same until a named database is dropped, or a snapshot replaces its store, and never comes back.
    ///
    /// # Errors
    /// As for `get`.
    pub fn epoch(&self, id: DatabaseId) -> Result<StoreEpoch, Reason> {
        self.named().in_use(id).map(|named| named.epoch())
    }

    /// The store of a named database, with its epoch.
    ///
    /// # Errors
    /// As for `get`.
    pub fn get_with_epoch(&self, id: DatabaseId) -> Result<(Store, StoreEpoch), Reason> {
        self.named().in_use(id).map(|named| (named.store.clone(), named.epoch()))
    }

    /// The approximate size of a database, which may be dropped.
    pub fn bytes_of(&self, id: DatabaseId) -> u64 {
        let named = self.named();
        let store =
            if id == DEFAULT_DATABASE_ID { Some(&self.0.default) } else { named.listed.get(&id).map(|own| &own.store) };
        store.map_or(0, |store| store.view().data_bytes() + store.pending_bytes() as u64)
    }

    /// The names of the named databases' files.
    pub fn file_names(&self) -> Vec<String> {
        self.named().with_files().map(|named| named.file.clone()).collect()
    }

    /// The log index of the last entry that any named store has. Only after a crash can `default` be behind that.
    pub fn last_index(&self) -> u64 {
        self.named().listed.values().map(|named| named.position()).max().unwrap_or(0)
    }

    /// Whether a named database has the entry with this index already, so that its writes must be left out.
    pub fn has_applied(&self, id: DatabaseId, index: u64) -> bool {
        id != DEFAULT_DATABASE_ID && self.named().listed.get(&id).is_some_and(|named| named.has_applied(Some(index)))
    }

    pub(super) fn fold<T>(&self, only_dirty: bool, first: T, add: impl FnMut(T, &Store) -> T) -> T {
        let named = self.named();
        let others = named.with_files().filter(|named| !only_dirty || named.is_dirty()).map(|named| &named.store);
        std::iter::once(&self.0.default).chain(others).fold(first, add)
    }

    fn any(&self, test: impl Fn(&Store) -> bool) -> bool {
        self.fold(false, false, |found, store| found || test(store))
    }

    /// As `Store::set_memory`, for all stores.
    pub fn set_memory(&self, bytes: usize) {
        *self.0.memory_bytes.lock() = Some(bytes);
        self.fold(false, (), |(), store| store.set_memory(bytes));
        self.divide_page_cache();
    }

    /// As `Store::set_write_limits`, for all stores.
    pub fn set_write_limits(&self, limits: WriteLimits) {
        self.fold(false, (), |(), store| store.set_write_limits(limits));
    }

    /// As `Store::pending_bytes`, for all stores.
    pub fn pending_bytes(&self) -> usize {
        self.fold(true, 0, |sum, store| sum + store.pending_bytes())
    }

    /// As `Store::backlog`, for all stores.
    pub fn backlog(&self) -> usize {
        self.fold(true, 0, |sum, store| sum + store.backlog())
    }

    /// As `Store::checkpoint_pressure`, for all stores.
    pub fn checkpoint_pressure(&self) -> f64 {
        self.fold(true, 0.0, |sum, store| sum + store.checkpoint_pressure())
    }

    /// As `Store::write_delay`, for all stores.
    pub fn write_delay(&self, written: usize) -> Duration {
        self.0.default.write_delay_at(self.backlog(), written)
    }

    /// As `Store::is_overloaded`, for all stores.
    pub fn is_overloaded(&self) -> bool {
        self.0.default.is_overloaded_at(self.backlog()) && !self.is_applying_large()
    }

    /// As `Store::is_applying_large`, for all stores.
    pub fn is_applying_large(&self) -> bool {
        self.any(Store::is_applying_large)
    }

    /// As `Store::has_large_backlog`, for all stores.
    pub fn has_large_backlog(&self) -> bool {
        self.fold(true, false, |found, store| found || store.has_large_backlog())
    }

    /// As `View::has_pieces`.
    pub fn has_pieces(&self) -> bool {
        self.any(|store| store.view().has_pieces())
    }

    /// Also true if a checkpoint would free the caches of a named store that is no longer written.
    pub fn is_untidy(&self) -> bool {
        self.any(Store::is_untidy) || self.named().listed.values().any(|named| named.has_write_caches())
    }

    /// Of the named stores without changes, each call looks at only a part, so that `FILE_CHECK_ROUND` calls cover all.
    pub fn is_file_replaced(&self) -> bool {
        // The file of a purged database is removed while its store is still open.
        let listed = &self.named().listed;
        let turn = self.0.file_checks.fetch_add(1, Relaxed) % FILE_CHECK_ROUND;
        let mut due =
            listed.values().enumerate().filter(|(at, named)| named.is_dirty() || at % FILE_CHECK_ROUND == turn);
        self.0.default.is_file_replaced() || due.any(|(_, named)| named.store.is_file_replaced())
    }

    /// As `Store::disk_bytes`, for all stores.
    pub fn disk_bytes(&self) -> u64 {
        self.fold(false, 0, |sum, store| sum + store.disk_bytes())
    }

    /// As `View::data_bytes`.
    pub fn data_bytes(&self) -> u64 {
        self.fold(false, 0, |sum, store| sum + store.view().data_bytes())
    }
}

//! The stores of all databases at one log index, and their copy to another node.
//!
//! The stream is that of `default`, followed by that of each database in its list. Without any, it is a single store's.
//!
//! Each received file stays open, and so all descriptors are taken while a failure only costs the transfer. The install, whose
//! failure would stop the node, needs none.

use std::sync::Arc;

use xxhash_rust::xxh3::Xxh3;

use super::files::file_name;
use super::named_store::checksum_term;
use super::stores::{NamedStores, Stores};
use crate::tables::{RaftMetadata, decode, keys};
use crate::transfer::bad;
use crate::{Received, Receiver, Store, StoreError, View};
use ddb_model::{DatabaseId, DatabaseList};
use ddb_mutants::{Mutant, on};

/// A view of each database, also of the dropped ones, between the same two batches.
#[derive(Clone)]
pub struct StoreViews {
    /// That of `default`.
    pub default: View,
    /// The others, in the order of its list.
    pub named: Vec<(DatabaseId, View)>,
}

/// Receives the stream of `StoreViews::export`. Dropped before the end, it leaves nothing behind.
pub struct StoresReceiver {
    /// The size of redb's cache for the named stores.
    cache_bytes: usize,
    /// It makes the temporary files.
    default: Store,
    /// `None` between two stores.
    current: Option<Receiver>,
    complete: Vec<Received>,
    /// Known once `default` is complete.
    list: Option<DatabaseList>,
}

/// A complete copy of another node's stores, ready to be installed.
pub struct ReceivedStores {
    default: Received,
    list: DatabaseList,
    named: Vec<Received>,
}

impl View {
    /// The named databases, if this is a view of `default`.
    pub(crate) fn databases(&self) -> Result<DatabaseList, StoreError> {
        let snapshot = self.snapshot();
        Ok(snapshot.look(&keys::databases(), |record| decode(snapshot.file(), record))?.unwrap_or_default())
    }
}

impl StoreViews {
    /// All views, `default` first.
    pub fn iter(&self) -> impl Iterator<Item = &View> {
        std::iter::once(&self.default).chain(self.named.iter().map(|(_, view)| view))
    }

    /// As `View::checksum`, and the same as that without named databases.
    pub fn checksum(&self) -> Result<Option<u64>, StoreError> {
        let Some(default) = self.default.checksum()? else { return Ok(None) };
        let add =
            |sum: u64, (id, view): &(DatabaseId, View)| Ok(sum.wrapping_add(checksum_term(*id, view.checksum()?)));
        self.named.iter().try_fold(default, add).map(Some)
    }

    /// As `View::digest`, and the same as that without named databases.
    pub fn digest(&self) -> Result<crate::Digest, StoreError> {
        let mut total = self.default.digest()?;
        for (_, view) in &self.named {
            let (own, mut hasher) = (view.digest()?, Xxh3::new());
            hasher.update(&total.hash.to_le_bytes());
            hasher.update(&own.hash.to_le_bytes());
            total = crate::Digest {
                hash: hasher.digest128(),
                tables: total.tables + own.tables,
                rows: total.rows + own.rows,
            };
        }
        Ok(total)
    }

    /// As `View::export`, for a `StoresReceiver`. Each view is freed once it is read.
    pub fn export(self) -> impl Iterator<Item = Result<Vec<u8>, StoreError>> + Send + use<> {
        std::iter::once(self.default).chain(self.named.into_iter().map(|(_, view)| view)).flat_map(View::export)
    }
}

impl StoresReceiver {
    /// As `Receiver::write`.
    pub fn write(&mut self, chunk: &[u8]) -> Result<(), StoreError> {
        let mut rest = self.write_until_end(chunk)?;
        while !rest.is_empty() {
            rest = self.write_until_end(&rest)?;
        }
        Ok(())
    }

    /// Returns the bytes that belong to later stores.
    fn write_until_end(&mut self, chunk: &[u8]) -> Result<Vec<u8>, StoreError> {
        if self.is_complete() {
            return if chunk.is_empty() { Ok(Vec::new()) } else { Err(bad("it has data after its end")) };
        }
        let mut current = self.current.take().map_or_else(|| self.default.receive_with_cache(self.cache_bytes), Ok)?;
        let Some(rest) = current.write_until_end(chunk)? else {
            self.current = Some(current);
            return Ok(Vec::new());
        };
        let mut received = current.finish()?;
        if let Some(default) = self.complete.first() {
            received.set_aside(default)?;
        } else {
            let base = received.disk.base()?;
            self.list = Some(base.look(&keys::databases(), |record| decode(base.file(), record))?.unwrap_or_default());
        }
        self.complete.push(received);
        Ok(rest)
    }

    fn is_complete(&self) -> bool {
        self.list.as_ref().is_some_and(|list| self.complete.len() > list.databases.len())
    }

    /// As `Receiver::finish`.
    pub fn finish(mut self) -> Result<ReceivedStores, StoreError> {
        let is_complete = self.is_complete();
        let list = self.list.filter(|_| is_complete).ok_or_else(|| bad("it ends too early"))?;
        Ok(ReceivedStores { default: self.complete.remove(0), list, named: self.complete })
    }
}

impl ReceivedStores {
    /// The position of the snapshot in the log.
    pub fn marks(&self) -> &RaftMetadata {
        self.default.marks()
    }

    /// The edition of the snapshot.
    pub fn edition(&self) -> u32 {
        self.default.edition()
    }
}

impl Stores {
    /// The current views. It waits for a batch that is being applied.
    pub fn views(&self) -> StoreViews {
        let _changing = self.0.changing.lock();
        let named = self.named().listed.iter().map(|(id, named)| (*id, named.store.view())).collect();
        StoreViews { default: self.0.default.view(), named }
    }

    /// Begins to receive a snapshot.
    pub fn receive(&self) -> Result<StoresReceiver, StoreError> {
        let default = self.0.default.clone();
        Ok(StoresReceiver {
            current: Some(default.receive()?),
            default,
            cache_bytes: self.0.cache_bytes,
            complete: Vec::new(),
            list: None,
        })
    }

    /// As `Store::install`, for a copy at a log index beyond this node's.
    pub fn install(&self, received: ReceivedStores, index: u64) -> Result<(), StoreError> {
        let _changing = self.0.changing.lock();
        let generation = if on(Mutant::SnapshotInPlace) { 0 } else { index };
        let mut next = NamedStores { list: Arc::new(received.list), ..NamedStores::default() };
        for (database, copy) in next.list.databases.iter().zip(received.named) {
            let file = file_name(database.id, generation);
            debug_assert!(generation == 0 || self.named().with_files().all(|named| named.file != file));
            let store = self.0.files.install(&file, copy, self.0.cache_bytes)?;
            next.listed.insert(database.id, self.adopt(database.id, store, file)?);
        }
        self.0.default.install(received.default)?;
        let access = self.0.default.access();
        for (database, named) in next.list.databases.iter().zip(next.listed.values()) {
            named.store.set_access(access.in_database(&database.name));
        }
        let replaced = self.change_named(|named| std::mem::replace(named, next));
        self.divide_page_cache();
        self.remove_unused(replaced.with_files().map(|named| named.file.clone()).collect())
    }
}

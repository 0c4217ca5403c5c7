//! The memtable: an in-memory map of recent changes, which keeps old versions.
//!
//! Each batch has its own sequence number. A reader with a sequence number sees, for each key, the newest version up to
//! it. Keys are found by hash; they are sorted only when a scan needs it, as most data is flushed before that. The lock
//! is held for a lookup, a page of a scan, or some inserts. Nobody reads a file or waits while holding it, except a
//! checkpoint, whose memtable has no writers any more. Versions are freed only with the whole memtable. This happens
//! some time after it was flushed; until then it serves as a cache of the file.

use std::hash::{BuildHasher as _, Hasher as _, RandomState};
use std::num::NonZeroU32;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use hashbrown::{HashTable, hash_table};
use parking_lot::{Mutex, RwLock, RwLockReadGuard, RwLockWriteGuard};

use super::arena::{Arena, ArenaOffset};
use super::change_list::ChangeList;
use super::deleted_run::RunCache;
use super::key_space::KeySpace;
use super::pairs::ChangeRef;

mod key_order;
mod large_batch;
mod scan;

use key_order::{KeyOrder, Ranked, ScanRange};
pub(crate) use scan::MemTableScan;

/// A key with its value; `None` for a deleted key.
pub(crate) type Change = (Vec<u8>, Option<Vec<u8>>);

/// A change with the hash of its key.
#[derive(Clone, Copy)]
pub(crate) struct Hashed<'c> {
    pub(crate) hash: u64,
    pub(crate) key: &'c [u8],
    pub(crate) value: Option<&'c [u8]>,
}

/// How many changes, and how many bytes, a scan copies at a time.
const PAGE: (usize, usize) = (128, 64 << 10);

/// The changes in the first page of a scan, which may be all that its reader wants.
const FIRST_PAGE: usize = 8;

/// How many changes are made per acquisition of the lock.
const TURN: usize = 256;

/// The same for a checkpoint, which reads all changes when there are no writers.
const STRETCH: usize = 1024;

/// More keys come from a large transaction, and say nothing about the next memtable.
const MAX_RESERVED_KEYS: usize = 1 << 19;
/// The approximate memory overhead of a version.
const VERSION_BYTES: usize = 64;

/// The approximate memory of a version.
fn cost((key, value): ChangeRef<'_>) -> usize {
    key.len() + value.map_or(0, <[u8]>::len) + VERSION_BYTES
}

/// The value of a key from a sequence number on.
#[derive(Clone, Copy)]
struct Version {
    seq: u64,
    value: Option<ArenaOffset>,
    /// Position, from 1, of the previous version in `Map::older`.
    older: Option<NonZeroU32>,
}

struct Entry {
    key: ArenaOffset,
    /// The key's 32-bit hash; `whole` extends it to 64 bits.
    half: u32,
    newest: Version,
}

/// There are many of them, so they must stay small.
const _: () = assert!(size_of::<Entry>() == 24);

/// Extends the 32-bit hash to the 64 bits of which the hash table uses both ends.
pub(crate) fn whole(half: u32) -> u64 {
    u64::from(half) << 32 | u64::from(half)
}

/// An entry of the hash table. With the hash in it, neither another key nor the table's growth has to read the entry.
#[derive(Clone, Copy)]
struct Slot {
    entry: u32,
    half: u32,
}

#[derive(Default)]
struct Map {
    arena: Arena,
    /// In insertion order.
    entries: Vec<Entry>,
    older: Vec<Version>,
    /// The entries by key.
    by_key: HashTable<Slot>,
    order: KeyOrder,
}

impl Map {
    fn key(&self, entry: u32) -> &[u8] {
        self.arena.get(self.entries[entry as usize].key)
    }

    fn value(&self, version: Version) -> Option<&[u8]> {
        version.value.map(|place| self.arena.get(place))
    }

    fn find(&self, hash: u64, key: &[u8]) -> Option<u32> {
        self.by_key.find(hash, |slot| slot.half == hash as u32 && self.key(slot.entry) == key).map(|slot| slot.entry)
    }

    fn insert(&mut self, seq: u64, hash: u64, (key, value): ChangeRef<'_>) {
        let Map { arena, entries, older, by_key, .. } = self;
        let half = hash as u32;
        let version = Version { seq, value: value.map(|value| arena.put(value)), older: None };
        let is_same = |slot: &Slot| slot.half == half && arena.get(entries[slot.entry as usize].key) == key;
        match by_key.entry(hash, is_same, |slot| whole(slot.half)) {
            hash_table::Entry::Occupied(slot) => {
                let newest = &mut entries[slot.get().entry as usize].newest;
                older.push(*newest);
                *newest = Version { older: NonZeroU32::new(older.len() as u32), ..version };
            }
            hash_table::Entry::Vacant(slot) => {
                slot.insert(Slot { entry: entries.len() as u32, half });
                entries.push(Entry { key: arena.put(key), half, newest: version });
            }
        }
    }

    /// The version of an entry at sequence number `seq`; `None` if it did not exist yet.
    fn at(&self, entry: u32, seq: u64) -> Option<Version> {
        let mut version = self.entries[entry as usize].newest;
        while version.seq > seq {
            version = self.older[version.older?.get() as usize - 1];
        }
        Some(version)
    }

    /// Adds the first of these entries that exist at `seq` to an empty page, and returns whether these are all.
    fn fill(&self, page: &mut ChangeList, entries: impl Iterator<Item = u32>, seq: u64, limit: usize) -> bool {
        let (_, byte_limit) = PAGE;
        for entry in entries {
            let Some(version) = self.at(entry, seq) else { continue };
            if page.len() == limit || page.bytes() > byte_limit {
                return false;
            }
            page.push(self.key(entry), self.value(version));
        }
        true
    }

    /// The newest versions of these entries. They lie all over the memory, and in a short loop the processor fetches many at
    /// once.
    fn gather(&self, entries: &[Ranked]) -> Vec<ChangeRef<'_>> {
        let offsets = entries.iter().map(|ranked| &self.entries[ranked.entry as usize]);
        let offsets: Vec<_> = offsets.map(|entry| (entry.key, entry.newest.value)).collect();
        offsets
            .into_iter()
            .map(|(key, value)| (self.arena.get(key), value.map(|value| self.arena.get(value))))
            .collect()
    }
}

/// A multi-version map of changes.
#[derive(Default)]
pub(crate) struct MemTable {
    /// Seeded randomly, so that nobody can choose keys that collide.
    hasher: RandomState,
    map: RwLock<Map>,
    /// Held while the order changes. Of two sorts, the quicker would wait to write `map`, and so block all its readers until the
    /// slower ends, which may be a checkpoint of low priority.
    sorting: Mutex<()>,
    /// Only drafts use it.
    deleted_run: Mutex<RunCache>,
    bytes: AtomicUsize,
    /// The size of the largest commit of a large transaction in it, with its change record.
    pub(super) large_bytes: AtomicUsize,
}

impl MemTable {
    /// An empty memtable with the same hash function.
    pub(crate) fn sibling(&self) -> MemTable {
        MemTable { hasher: self.hasher.clone(), ..MemTable::default() }
    }

    /// The next memtable: it has the same hash function, and capacity for as many keys.
    pub(crate) fn successor(&self) -> MemTable {
        let keys = self.read().entries.len().min(MAX_RESERVED_KEYS);
        let (entries, by_key) = (Vec::with_capacity(keys), HashTable::with_capacity(keys));
        let map = RwLock::new(Map { entries, by_key, ..Map::default() });
        MemTable { map, ..self.sibling() }
    }

    /// The hash of a key, here and in the memtables before and after this one.
    pub(crate) fn hash(&self, key: &[u8]) -> u64 {
        let mut hasher = self.hasher.build_hasher();
        hasher.write(key);
        whole(hasher.finish() as u32)
    }

    /// Adds versions of keys, visible to readers at `seq` and later.
    pub(crate) fn insert<'c>(&self, seq: u64, changes: impl IntoIterator<Item = Hashed<'c>>) {
        let mut cache = self.deleted_run();
        cache.newest_seq = seq;
        let changes = changes.into_iter().inspect(|change| change.value.iter().for_each(|_| cache.exclude(change.key)));
        self.in_turns(changes, |map, Hashed { hash, key, value }| {
            map.insert(seq, hash, (key, value));
            cost((key, value))
        });
    }

    /// Removes the versions after `seq` from the memtable of a draft. Their memory stays in use.
    pub(crate) fn truncate(&self, seq: u64) {
        *self.deleted_run() = RunCache { newest_seq: seq, run: None };
        let _sorting = self.sorting();
        let map = &mut *self.write();
        let mut kept = 0;
        // Entries are in the order of their first versions.
        while let Some(version) = (kept < map.entries.len()).then(|| map.at(kept as u32, seq)).flatten() {
            map.entries[kept].newest = version;
            kept += 1;
        }
        map.entries.truncate(kept);
        map.by_key.retain(|slot| (slot.entry as usize) < kept);
        map.order.truncate(kept);
    }

    /// Adds the newest version of each key in `newer`, a later memtable that is complete. A snapshot that scans both
    /// finds those keys in `newer` first.
    pub(crate) fn absorb(&self, newer: &MemTable) {
        let newer = newer.read();
        self.in_turns(&newer.entries, |map, Entry { key, half, newest }| {
            let change = (newer.arena.get(*key), newer.value(*newest));
            map.insert(newest.seq, whole(*half), change);
            cost(change)
        });
    }

    /// Inserts items in groups, each under one acquisition of the lock; `put` returns the memory of an item.
    fn in_turns<T>(&self, items: impl IntoIterator<Item = T>, put: impl Fn(&mut Map, T) -> usize) {
        let mut items = items.into_iter().peekable();
        while items.peek().is_some() {
            let mut map = self.write();
            let bytes = items.by_ref().take(TURN).map(|item| put(&mut map, item)).sum();
            self.bytes.fetch_add(bytes, Relaxed);
        }
    }

    /// Calls `look` with the version of `key`, which has this hash, at sequence number `seq`; `None` if the memtable
    /// does not have the key.
    pub(crate) fn look<T>(&self, hash: u64, key: &[u8], seq: u64, look: impl FnOnce(Option<&[u8]>) -> T) -> Option<T> {
        if self.is_empty() {
            return None;
        }
        let map = self.read();
        map.at(map.find(hash, key)?, seq).map(|version| look(map.value(version)))
    }

    /// The approximate memory that it uses.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes.load(Relaxed)
    }

    /// Whether it is empty. The caller must know the newest sequence number, whose changes are then included.
    pub(crate) fn is_empty(&self) -> bool {
        self.bytes() == 0
    }

    /// Calls `each` with the newest versions of all keys, in key order and in groups, until it fails. The memtable must
    /// be complete.
    pub(crate) fn for_newest<E>(
        &self,
        mut each: impl FnMut(&mut dyn Iterator<Item = ChangeRef<'_>>) -> Result<(), E>,
    ) -> Result<(), E> {
        self.sort();
        let spaces = self.read().order.spaces();
        for space in spaces {
            let keys = self.read().order.sorted(space).len();
            for first in (0..keys).step_by(STRETCH) {
                let map = self.read();
                let stretch = &map.order.sorted(space)[first..keys.min(first + STRETCH)];
                each(&mut map.gather(stretch).into_iter())?;
            }
        }
        Ok(())
    }

    /// Whether a scan has to sort so many keys first, or to wait for another sort, that it may take milliseconds.
    pub(crate) fn needs_long_sort(&self, from: &[u8], to: &[u8], seq: u64) -> bool {
        let range = ScanRange { from, to, seq };
        let map = self.read();
        !map.is_ordered(range) && (map.has_many_new_keys(range) || self.sorting.is_locked())
    }

    /// Frees the sorted order, which only older snapshots still need.
    pub(crate) fn forget_order(&self) {
        let _sorting = self.sorting();
        let _order = std::mem::take(&mut self.write().order);
    }

    pub(super) fn deleted_run(&self) -> parking_lot::MutexGuard<'_, RunCache> {
        self.deleted_run.lock()
    }

    fn read(&self) -> RwLockReadGuard<'_, Map> {
        self.map.read()
    }

    fn write(&self) -> RwLockWriteGuard<'_, Map> {
        self.map.write()
    }

    fn sorting(&self) -> parking_lot::MutexGuard<'_, ()> {
        self.sorting.lock()
    }

    /// Assigns all entries to their spaces, and returns the lock of its last turn. The caller holds `sorting`.
    fn assign_all(&self) -> RwLockWriteGuard<'_, Map> {
        loop {
            let mut map = self.write();
            if !map.assign() {
                return map;
            }
        }
    }

    /// Sorts each of these spaces into one list. Others can read meanwhile. The caller holds `sorting`.
    fn merge_spaces(&self, spaces: Vec<KeySpace>) {
        for space in spaces {
            let sorted = self.read().merged(space);
            if let Some(sorted) = sorted {
                self.write().order.set_sorted(space, sorted);
            }
        }
    }

    /// Sorts all keys.
    pub(crate) fn sort(&self) {
        let _sorting = self.sorting();
        let spaces = self.assign_all().order.spaces();
        self.merge_spaces(spaces);
    }

    /// Fills an empty page with the first changes of a range, in key order or in the reverse. Returns whether these are all.
    fn fill(&self, page: &mut ChangeList, range: ScanRange<'_>, backwards: bool, limit: usize) -> bool {
        loop {
            let map = self.read();
            if map.is_ordered(range) {
                return map.fill(page, map.scan(range, backwards), range.seq, limit);
            }
            drop(map);
            let _sorting = self.sorting();
            let spaces = self.assign_all().extend_recent(range);
            self.merge_spaces(spaces);
        }
    }
}

#[cfg(test)]
mod tests;

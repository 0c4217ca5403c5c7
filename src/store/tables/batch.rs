//! A batch under construction: changes that become visible together.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::Arc;

use hashbrown::HashTable;

use super::existing_keys::ExistingKeyCache;
use super::keys;
use super::staged_order::StagedOrder;
use crate::engine::{FileCursors, Hashed, MemTable, Snapshot};
use crate::error::StoreError;
use ddb_model::Thresholds;
use ddb_mutants::{Mutant, on};

/// Reading this many bytes counts as the work of one more row.
const BYTES_PER_ROW: usize = 4_096;

/// A key with its value.
pub(crate) type Pair = (Vec<u8>, Vec<u8>);

/// Changes that become visible together; reads include them.
pub(crate) struct Batch<'a> {
    pub(crate) snapshot: &'a Snapshot,
    /// In the order in which the keys were first changed.
    staged: Vec<Hashed>,
    /// Their positions, by key.
    by_key: HashTable<u32>,
    /// The same in key order, as far as `range` has needed that.
    sorted: RefCell<StagedOrder>,
    undo: Option<Undo>,
    /// Keys that existed before the batch, except those that it deletes.
    known: &'a mut ExistingKeyCache,
    /// A draft passes them on to its next batch.
    pub(crate) cursors: RefCell<FileCursors>,
    /// Set while a commit is being prepared.
    pub(super) spill: Option<Box<Spill>>,
    /// The rows and index entries of a prepared commit. Reads do not include them.
    pub(crate) prepared: Option<Arc<MemTable>>,
}

/// The state of a batch that moves its rows and index entries to its snapshot's draft, which takes less memory. Such a
/// batch cannot be rolled back.
pub(super) struct Spill {
    /// The ids of the tables that it has read or changed.
    pub(super) tables: RefCell<BTreeSet<u32>>,
    /// About the memory of the changes since the last move.
    bytes: usize,
    may_continue: MayContinue,
    pub(super) is_cancelled: bool,
}

/// Whether a preparation goes on, given the bytes of its rows so far.
pub(super) type MayContinue = Box<dyn Fn(usize) -> bool + Send>;

impl Spill {
    const INTERVAL_BYTES: usize = 256 << 10;

    pub(super) fn new(may_continue: MayContinue) -> Box<Spill> {
        Box::new(Spill { tables: RefCell::default(), bytes: 0, may_continue, is_cancelled: false })
    }
}

/// The state at the savepoint.
struct Undo {
    /// The number of changed keys.
    staged: usize,
    /// The earlier changes of keys that changed again, the latest last.
    before: Vec<(u32, Option<Vec<u8>>)>,
    /// The size of the values written since.
    bytes: usize,
}

impl<'a> Batch<'a> {
    /// An empty batch with capacity for this many changes.
    pub(crate) fn new(snapshot: &'a Snapshot, known: &'a mut ExistingKeyCache, changes: usize) -> Batch<'a> {
        let (staged, by_key) = (Vec::with_capacity(changes), HashTable::with_capacity(changes));
        Batch {
            snapshot,
            staged,
            by_key,
            sorted: RefCell::default(),
            undo: None,
            known,
            cursors: RefCell::default(),
            spill: None,
            prepared: None,
        }
    }

    /// Records the table of a key, if a commit is being prepared.
    pub(super) fn depend_on(&self, key: &[u8]) {
        if let Some(spill) = &self.spill {
            spill.tables.borrow_mut().extend(keys::owner(key));
        }
    }

    pub(super) fn spill(&mut self) {
        let (Some(spill), Some((draft, seq))) = (&mut self.spill, &self.snapshot.draft) else { return };
        draft.insert(
            *seq,
            self.staged.extract_if(.., |change| matches!(change.key[0], keys::ROW | keys::INDEX | keys::TOMBSTONE)),
        );
        self.sorted.take();
        self.by_key.clear();
        for (place, change) in (0..).zip(&self.staged) {
            self.by_key.insert_unique(change.hash, place, |place| self.staged[*place as usize].hash);
        }
        (spill.bytes, spill.is_cancelled) = (0, spill.is_cancelled || !(spill.may_continue)(draft.bytes()));
    }

    /// Takes over what another batch has spilled. No row or index entry may be read afterwards.
    pub(super) fn adopt(&mut self, rows: Arc<MemTable>) {
        (self.prepared, *self.known) = (Some(rows), ExistingKeyCache::default());
    }

    fn find(&self, hash: u64, key: &[u8]) -> Option<u32> {
        self.depend_on(key);
        self.by_key.find(hash, |place| self.staged[*place as usize].key == key).copied()
    }

    /// Calls `look` with the value of `key`, if it exists.
    pub(crate) fn look<T>(
        &self,
        key: &[u8],
        look: impl Fn(&[u8]) -> Result<T, StoreError>,
    ) -> Result<Option<T>, StoreError> {
        let hash = self.snapshot.hash(key);
        match self.find(hash, key) {
            Some(place) => self.staged[place as usize].value.as_deref().map(look).transpose(),
            None => self.look_below(hash, key, look),
        }
    }

    /// Whether `key` exists.
    pub(crate) fn has(&mut self, key: &[u8]) -> Result<bool, StoreError> {
        let hash = self.snapshot.hash(key);
        if let Some(place) = self.find(hash, key) {
            return Ok(self.staged[place as usize].value.is_some());
        }
        if self.known.has(hash, key) {
            return Ok(true);
        }
        let there = self.look_below(hash, key, |_| Ok(()))?.is_some();
        if there {
            self.known.add(hash, key);
        }
        Ok(there)
    }

    /// As `look`, for a key that the batch does not change.
    fn look_below<T>(
        &self,
        hash: u64,
        key: &[u8],
        look: impl Fn(&[u8]) -> Result<T, StoreError>,
    ) -> Result<Option<T>, StoreError> {
        let in_memory = self.snapshot.look_in_memory(hash, key, &look);
        in_memory.unwrap_or_else(|| self.cursors.borrow_mut().look(&self.snapshot.base, key, &look))
    }

    /// The first pairs from `from` (inclusive) to `to` (exclusive), in key order, limited by number and size.
    pub(crate) fn range(&self, from: &[u8], to: &[u8], most: usize, bytes: usize) -> Result<Vec<Pair>, StoreError> {
        self.depend_on(from);
        let mut sorted = self.sorted.borrow_mut();
        let mut staged = sorted.range(&self.staged, from, to).peekable();
        let mut below = self.snapshot.range(from.to_vec(), to.to_vec())?.peekable();
        let (mut found, mut size) = (Vec::new(), 0);
        while found.len() < most && size < bytes {
            let next = match (below.peek(), staged.peek()) {
                (Some(Err(_)), _) | (Some(Ok(_)), None) => below.next(),
                (Some(Ok((key, _))), Some(own)) if *key < own.key => below.next(),
                (None, None) => None,
                (other, Some(_)) => {
                    // Changes in the batch hide the pairs below.
                    let covered = matches!((other, staged.peek()), (Some(Ok((key, _))), Some(own)) if *key == own.key);
                    if covered {
                        below.next();
                    }
                    let Some(own) = staged.next() else { break };
                    match &own.value {
                        Some(value) => Some(Ok((own.key.clone(), value.clone()))),
                        None => continue,
                    }
                }
            };
            let Some(pair) = next.transpose()? else { break };
            size += pair.1.len();
            found.push(pair);
        }
        self.consume_budget(found.len() + size / BYTES_PER_ROW)?;
        Ok(found)
    }

    /// Counts rows as work, so that a long write leaves the thread of the heartbeats.
    pub(super) fn consume_budget(&self, rows: usize) -> Result<(), StoreError> {
        if self.spill.as_ref().is_some_and(|spill| spill.is_cancelled) {
            return Err(StoreError::io(self.file(), std::io::ErrorKind::OutOfMemory.into()));
        }
        ddb_disk::consume_budget(rows).map_err(|error| StoreError::io(self.file(), error))
    }

    pub(crate) fn put(&mut self, key: Vec<u8>, value: Vec<u8>) {
        self.stage(key, Some(value));
    }

    /// As `put`, for data that the request did not ask for: its size does not count.
    pub(crate) fn put_aside(&mut self, key: Vec<u8>, value: Vec<u8>) {
        let written = self.written();
        self.put(key, value);
        self.set_written(written);
    }

    /// Makes what was written since `written` returned this size not count.
    pub(crate) fn set_written(&mut self, written: usize) {
        if let Some(undo) = &mut self.undo {
            undo.bytes = written;
        }
    }

    pub(crate) fn delete(&mut self, key: Vec<u8>) {
        self.stage(key, None);
    }

    /// Puts the pairs that have a value, and deletes the others.
    pub(crate) fn change_all(&mut self, changes: impl IntoIterator<Item = (Vec<u8>, Option<Vec<u8>>)>) {
        changes.into_iter().for_each(|(key, value)| self.stage(key, value));
    }

    fn stage(&mut self, key: Vec<u8>, value: Option<Vec<u8>>) {
        if let Some(spill) = &mut self.spill {
            spill.bytes += size_of::<Hashed>() + key.len() + value.as_ref().map_or(0, Vec::len);
            if spill.bytes > Spill::INTERVAL_BYTES.min(Thresholds::current().record_bytes) {
                self.spill();
            }
        }
        let hash = self.snapshot.hash(&key);
        if let Some(undo) = &mut self.undo {
            undo.bytes += value.as_ref().map_or(0, Vec::len);
        }
        if value.is_none() && !on(Mutant::DeletedParentCached) {
            self.known.remove(hash, &key);
        }
        let Some(place) = self.find(hash, &key) else {
            let place = self.staged.len() as u32;
            self.staged.push(Hashed { hash, key, value });
            let staged = &self.staged;
            self.by_key.insert_unique(hash, place, |place| staged[*place as usize].hash);
            return;
        };
        let before = std::mem::replace(&mut self.staged[place as usize].value, value);
        match &mut self.undo {
            Some(undo) if (place as usize) < undo.staged => undo.before.push((place, before)),
            _ => {}
        }
    }

    /// Starts recording changes, until `keep` or `roll_back`.
    pub(crate) fn savepoint(&mut self) {
        self.undo = Some(Undo { staged: self.staged.len(), before: Vec::new(), bytes: 0 });
    }

    /// Whether changes are being recorded.
    pub(crate) fn has_savepoint(&self) -> bool {
        self.undo.is_some()
    }

    /// The last pair in a range.
    pub(crate) fn last(&self, from: &[u8], to: &[u8]) -> Result<Option<Pair>, StoreError> {
        self.depend_on(from);
        let inside = self.staged.iter().filter(|change| (from..to).contains(&change.key.as_slice()));
        let staged = inside.filter_map(|change| Some((&change.key, change.value.as_ref()?))).max();
        let is_changed = |(key, _): &Pair| self.find(self.snapshot.hash(key), key).is_some();
        let below =
            self.snapshot.range_back(from.to_vec(), to.to_vec())?.find(|pair| !pair.as_ref().is_ok_and(is_changed));
        Ok(below.transpose()?.max(staged.map(|(key, value)| (key.clone(), value.clone()))))
    }

    /// The keys from `from` (inclusive) to `to` (exclusive) that the batch changes.
    pub(crate) fn changed<'b>(&'b self, from: &'b [u8], to: &'b [u8]) -> impl Iterator<Item = &'b [u8]> {
        self.staged.iter().map(|change| change.key.as_slice()).filter(move |key| *key >= from && *key < to)
    }

    /// Keeps the changes since the savepoint.
    pub(crate) fn keep(&mut self) {
        self.undo = None;
    }

    /// The size of the values written since the savepoint.
    pub(crate) fn written(&self) -> usize {
        self.undo.as_ref().map_or(0, |undo| undo.bytes)
    }

    /// Undoes the changes since the savepoint.
    pub(crate) fn roll_back(&mut self) {
        let Some(Undo { staged, before, .. }) = self.undo.take() else { return };
        for (place, value) in before.into_iter().rev() {
            self.staged[place as usize].value = value;
        }
        self.sorted.get_mut().truncate(&self.staged, staged);
        for (place, change) in self.staged.iter().enumerate().skip(staged) {
            if let Ok(found) = self.by_key.find_entry(change.hash, |other| *other as usize == place) {
                found.remove();
            }
        }
        self.staged.truncate(staged);
    }

    /// All changes, each key once.
    pub(crate) fn into_changes(self) -> impl Iterator<Item = Hashed> + use<> {
        self.staged.into_iter()
    }

    /// The name of the file, for messages.
    pub(crate) fn file(&self) -> &'a str {
        self.snapshot.file()
    }
}

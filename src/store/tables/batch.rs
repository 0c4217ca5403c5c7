//! A batch under construction: changes that become visible together.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::Arc;

use super::existing_keys::ExistingKeyCache;
use super::keys;
use super::rows::RowBuffers;
use super::staged_changes::StagedChanges;
use super::staged_order::StagedOrder;
use crate::engine::{ChangeList, FileCursors, Hashed, MemTable, Snapshot};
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
    staged: StagedChanges,
    /// The same in key order, as far as `range` has needed that.
    sorted: RefCell<StagedOrder>,
    /// The size of the values written since the savepoint.
    written: usize,
    /// Keys that existed before the batch, except those that it deletes.
    known: RefCell<&'a mut ExistingKeyCache>,
    pub(crate) buffers: RowBuffers,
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
    /// About the memory of the changes since the last move, and of those that it has left.
    bytes: usize,
    left_bytes: usize,
    may_continue: MayContinue,
    pub(super) is_cancelled: bool,
}

/// Whether a preparation goes on, given the bytes of its rows so far.
pub(super) type MayContinue = Box<dyn Fn(usize) -> bool + Send>;

impl Spill {
    const INTERVAL_BYTES: usize = 256 << 10;
    /// The memory of a change besides its key and value.
    const CHANGE_BYTES: usize = 32;

    pub(super) fn new(may_continue: MayContinue) -> Box<Spill> {
        Box::new(Spill { tables: RefCell::default(), bytes: 0, left_bytes: 0, may_continue, is_cancelled: false })
    }

    /// Each move copies what it leaves, so the next one waits for at least as much.
    fn is_due(&self) -> bool {
        self.bytes > self.left_bytes && self.bytes > Spill::INTERVAL_BYTES.min(Thresholds::current().record_bytes)
    }
}

/// Whether a key is that of a row, an index entry or a tombstone.
fn is_of_row(key: &[u8]) -> bool {
    matches!(key[0], keys::ROW | keys::INDEX | keys::TOMBSTONE)
}

impl<'a> Batch<'a> {
    /// An empty batch with capacity for this many changes.
    pub(crate) fn new(snapshot: &'a Snapshot, known: &'a mut ExistingKeyCache, changes: usize) -> Batch<'a> {
        Batch {
            snapshot,
            staged: StagedChanges::with_capacity(changes),
            sorted: RefCell::default(),
            written: 0,
            known: RefCell::new(known),
            buffers: RowBuffers::default(),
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
        draft.insert(*seq, self.staged.iter().filter(|change| is_of_row(change.key)));
        self.staged.retain(|key| !is_of_row(key));
        self.sorted.take();
        spill.left_bytes = self.staged.iter().map(|change| change.value.map_or(0, <[u8]>::len)).sum();
        (spill.bytes, spill.is_cancelled) = (0, spill.is_cancelled || !(spill.may_continue)(draft.bytes()));
    }

    /// Takes over what another batch has spilled. No row or index entry may be read afterwards.
    pub(super) fn adopt(&mut self, rows: Arc<MemTable>) {
        (self.prepared, **self.known.get_mut()) = (Some(rows), ExistingKeyCache::default());
    }

    fn find(&self, hash: u64, key: &[u8]) -> Option<Hashed<'_>> {
        self.depend_on(key);
        self.staged.find(hash, key)
    }

    /// Calls `look` with the value of `key`, if it exists.
    pub(crate) fn look<T>(
        &self,
        key: &[u8],
        look: impl Fn(&[u8]) -> Result<T, StoreError>,
    ) -> Result<Option<T>, StoreError> {
        let hash = self.snapshot.hash(key);
        match self.find(hash, key) {
            Some(change) => change.value.map(look).transpose(),
            None => self.look_below(hash, key, look),
        }
    }

    /// Whether `key` exists. If it does, that is remembered until it is deleted.
    pub(crate) fn has(&self, key: &[u8]) -> Result<bool, StoreError> {
        let hash = self.snapshot.hash(key);
        if let Some(change) = self.find(hash, key) {
            return Ok(change.value.is_some());
        }
        let mut known = self.known.borrow_mut();
        if known.has(hash, key) {
            return Ok(true);
        }
        let there = self.look_below(hash, key, |_| Ok(()))?.is_some();
        if there {
            known.add(hash, key);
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
    pub(crate) fn range(&self, from: &[u8], to: &[u8], most: usize, bytes: usize) -> Result<ChangeList, StoreError> {
        self.depend_on(from);
        let mut sorted = self.sorted.borrow_mut();
        let mut staged = sorted.range(&self.staged, self.staged.len(), from, to).peekable();
        let mut below = self.snapshot.range(from.to_vec(), to.to_vec())?;
        // Whether `below` is at a pair; `None` until it has moved past the last one that was used.
        let mut is_at_pair = None;
        let (mut found, mut size) = (ChangeList::default(), 0);
        while found.len() < most && size < bytes {
            let has_pair = *is_at_pair.insert(is_at_pair.map_or_else(|| below.advance(), Ok)?);
            let (key, value) = match staged.next_if(|own| !has_pair || own.key <= below.key()) {
                Some(own) => (own.key, own.value),
                None if has_pair => (below.key(), Some(below.verified_value()?)),
                None => break,
            };
            // Changes in the batch hide the pairs below.
            if has_pair && key == below.key() {
                is_at_pair = None;
            }
            if let Some(value) = value {
                size += value.len();
                found.push(key, Some(value));
            }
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

    pub(crate) fn put(&mut self, key: impl AsRef<[u8]>, value: impl AsRef<[u8]>) {
        self.stage(key.as_ref(), Some(value.as_ref()));
    }

    /// As `put`, for data that the request did not ask for: its size does not count.
    pub(crate) fn put_aside(&mut self, key: Vec<u8>, value: Vec<u8>) {
        let written = self.written();
        self.put(key, value);
        self.set_written(written);
    }

    /// Makes what was written since `written` returned this size not count.
    pub(crate) fn set_written(&mut self, written: usize) {
        self.written = written;
    }

    pub(crate) fn delete(&mut self, key: impl AsRef<[u8]>) {
        self.stage(key.as_ref(), None);
    }

    /// Puts the pairs that have a value, and deletes the others.
    pub(crate) fn change_all(&mut self, changes: &ChangeList) {
        changes.iter().for_each(|(key, value)| self.stage(key, value));
    }

    pub(super) fn stage(&mut self, key: &[u8], value: Option<&[u8]>) {
        let value_bytes = value.map_or(0, <[u8]>::len);
        if let Some(spill) = &mut self.spill {
            spill.bytes += Spill::CHANGE_BYTES + key.len() + value_bytes;
            if spill.is_due() {
                self.spill();
            }
        }
        let hash = self.snapshot.hash(key);
        self.written += value_bytes;
        if value.is_none() && !on(Mutant::DeletedParentCached) {
            self.known.get_mut().remove(hash, key);
        }
        self.depend_on(key);
        self.staged.insert(Hashed { hash, key, value });
    }

    /// Starts recording changes, until `keep` or `roll_back`.
    pub(crate) fn savepoint(&mut self) {
        self.staged.savepoint();
        self.written = 0;
    }

    /// Whether changes are being recorded.
    pub(crate) fn has_savepoint(&self) -> bool {
        self.staged.len_at_savepoint().is_some()
    }

    /// The last pair in a range.
    pub(crate) fn last(&self, from: &[u8], to: &[u8]) -> Result<Option<Pair>, StoreError> {
        self.depend_on(from);
        let inside = self.staged.iter().filter(|change| (from..to).contains(&change.key));
        let staged = inside.filter_map(|change| Some((change.key, change.value?))).max();
        let is_changed = |(key, _): &Pair| self.find(self.snapshot.hash(key), key).is_some();
        let below =
            self.snapshot.range_back(from.to_vec(), to.to_vec())?.find(|pair| !pair.as_ref().is_ok_and(is_changed));
        Ok(below.transpose()?.max(staged.map(|(key, value)| (key.into(), value.into()))))
    }

    /// The keys from `from` (inclusive) to `to` (exclusive) that the batch changes.
    pub(crate) fn changed<'b>(&'b self, from: &'b [u8], to: &'b [u8]) -> impl Iterator<Item = &'b [u8]> {
        self.staged.iter().map(|change| change.key).filter(move |key| *key >= from && *key < to)
    }

    /// The rows, index entries and tombstones that have changed since the savepoint, in key order. Without `sorts_entries`,
    /// the index entries come last, in any order.
    pub(super) fn changes_since_savepoint(&self, sorts_entries: bool) -> impl Iterator<Item = Hashed<'_>> {
        let key = |position: &u32| self.staged.get(*position).key;
        let changed = self.staged.since_savepoint().filter(|position| is_of_row(key(position)));
        let (mut sorted, mut others): (Vec<u32>, Vec<u32>) =
            changed.partition(|position| sorts_entries || key(position)[0] != keys::INDEX);
        // A stable sort is quick for keys that mostly ascend.
        sorted.sort_by_key(key);
        others.sort_unstable();
        sorted.append(&mut others);
        sorted.dedup();
        sorted.into_iter().map(|position| self.staged.get(position))
    }

    /// Shows `look` the keys from `from` (inclusive) to `to` (exclusive) that had changed before the savepoint, in key order.
    pub(super) fn with_changes_before_savepoint<T>(
        &self,
        from: &[u8],
        to: &[u8],
        look: impl FnOnce(&mut dyn Iterator<Item = Hashed<'_>>) -> T,
    ) -> T {
        match self.staged.len_at_savepoint().unwrap_or(self.staged.len()) {
            0 => look(&mut std::iter::empty()),
            length => look(&mut self.sorted.borrow_mut().range(&self.staged, length, from, to)),
        }
    }

    /// Keeps the changes since the savepoint.
    pub(crate) fn keep(&mut self) {
        self.staged.release();
    }

    /// The size of the values written since the savepoint.
    pub(crate) fn written(&self) -> usize {
        if self.has_savepoint() { self.written } else { 0 }
    }

    /// Undoes the changes since the savepoint.
    pub(crate) fn roll_back(&mut self) {
        let Some(length) = self.staged.len_at_savepoint() else { return };
        self.sorted.get_mut().truncate(&self.staged, length);
        self.staged.roll_back();
    }

    /// All changes, each key once.
    pub(crate) fn into_changes(self) -> StagedChanges {
        self.staged
    }

    /// The name of the file, for messages.
    pub(crate) fn file(&self) -> &'a str {
        self.snapshot.file()
    }
}

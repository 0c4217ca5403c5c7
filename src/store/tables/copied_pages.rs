//! Bounds the pages that a checkpoint copies for a write, from edition 8 on.
//!
//! A checkpoint writes a new page for each that has a changed key, and frees the old ones only at its end. So a small write
//! with scattered keys can take as much space as its table. Replicas have different pages, but the same keys, and the bound
//! uses only these.
//!
//! A key on its own costs `WriteCost::KEY_BYTES`. That is far too much for keys that share their pages, as those of an import do.
//! So consecutive row ids count as one key. If the write would still take much of the disk's room, the *gaps* between its keys
//! are read: only the pairs in those are copied, up to a page of each. It then pays for no more than its tables and indexes have.

use super::apply::{ApplyError, WriteExecutor};
use super::batch::Batch;
use super::keys;
use super::records::decode;
use crate::StoreError;
use crate::engine::{KeySpace, MemTable, Merge};
use ddb_model::{Effect, WriteCost};

/// So few keys are not worth sorting.
const FEW_KEYS: u64 = 32;

/// The part of the disk's room from which gaps are read, as a divisor.
const MEASURED_SHARE: u64 = 16;

/// After so many keys without a gap, a checkpoint has found their run, and fills its pages (`engine/pairs`).
const KEYS_BEFORE_RUN: u64 = 96;

/// The length of a key that `WriteCost::change` covers, in the change record and in a tombstone.
const SHORT_KEY_BYTES: usize = 16;

/// Takes the changes of a write, in key order.
type AddChange<'a> = &'a mut dyn FnMut(&[u8], Option<&[u8]>) -> Result<(), StoreError>;

impl WriteExecutor<'_, '_> {
    /// Charges the pages of the keys that have changed since the savepoint, at which the write had `keys_before`.
    pub(super) fn charge_copied_pages(&mut self, keys_before: u64) -> Result<(), ApplyError> {
        // A draft or a preparation leaves that to its commit.
        if self.catalog.key_work.is_draft || self.batch.spill.is_some() {
            return Ok(());
        }
        let keys = self.catalog.meter.write.keys - keys_before;
        let add_keys = |sorts_entries, add: AddChange<'_>| {
            self.batch.changes_since_savepoint(sorts_entries).try_for_each(|change| add(change.key, change.value))
        };
        match self.copied_bytes(keys, add_keys)? {
            0 => Ok(()),
            bytes => self.catalog.meter.charge_copies(keys, bytes),
        }
    }

    /// What `charge_copied_pages` would charge for the steps that have made these rows.
    pub(super) fn copied_bytes_of_prepared(&self, keys: u64, rows: &MemTable) -> Result<u64, StoreError> {
        self.copied_bytes(keys, |_, add| {
            rows.for_newest(|mut changes| (&mut changes).try_for_each(|(key, value)| add(key, value)))
        })
    }

    /// `add_keys` is told whether index entries have to be in order too, which takes most of the time to sort.
    fn copied_bytes(
        &self,
        keys: u64,
        add_keys: impl Fn(bool, AddChange<'_>) -> Result<(), StoreError>,
    ) -> Result<u64, StoreError> {
        let Some(limits) = self.catalog.meter.limits().filter(|_| self.catalog.edition.charges_copied_pages()) else {
            return Ok(0);
        };
        let mut bytes = keys * WriteCost::KEY_BYTES;
        if keys > FEW_KEYS {
            let mut runs = Runs::default();
            add_keys(false, &mut |key, value| {
                runs.add(key, value);
                Ok(())
            })?;
            bytes = runs.bytes;
        }
        if bytes <= limits.disk / MEASURED_SHARE {
            return Ok(bytes);
        }
        let oldest = self.catalog.history.map_or(0, |history| history.oldest);
        let mut gaps = Gaps { batch: self.batch, oldest, previous: Vec::new(), stored: None, adjacent: 0, bytes: 0 };
        add_keys(true, &mut |key, value| gaps.add(key, value))?;
        gaps.end_space()?;
        Ok(gaps.bytes)
    }

    /// Runs a step that builds indexes. Before edition 8 no budget refuses it.
    pub(super) fn build_within_budget(
        &mut self,
        build: impl FnOnce(&mut Self) -> Result<Effect, ApplyError>,
    ) -> Result<Effect, ApplyError> {
        if self.catalog.edition.charges_copied_pages() { self.all_or_nothing(build) } else { build(self) }
    }
}

/// Sums the cost of ascending keys without reading others. Each index entry costs the same, wherever it comes.
#[derive(Default)]
struct Runs {
    previous: Option<(KeySpace, u64)>,
    bytes: u64,
}

impl Runs {
    fn add(&mut self, key: &[u8], value: Option<&[u8]>) {
        let space = KeySpace::of(key);
        // An integer from 0 on is stored with this first byte, with which no text begins.
        let id =
            key[space.prefix().len()..].try_into().ok().filter(|id: &[u8; 8]| key[0] != keys::INDEX && id[0] == 0x80);
        let id = id.map(u64::from_be_bytes);
        let is_next = id.is_some_and(|id| self.previous == Some((space, id - 1)));
        self.bytes += match (is_next, value) {
            (true, value) => value.map_or(0, |value| WriteCost::unused_beside(key.len() + value.len())),
            (false, _) => WriteCost::KEY_BYTES,
        };
        self.previous = id.map(|id| (space, id));
    }
}

/// Sums the cost of the gaps between ascending keys.
struct Gaps<'a, 'b> {
    batch: &'a Batch<'b>,
    /// Tombstones up to this revision are garbage, which only some replicas still have.
    oldest: u64,
    previous: Vec<u8>,
    /// The snapshot's pairs from `previous` to the end of its space; `None` after the last.
    stored: Option<Merge>,
    /// The number of keys since the last gap.
    adjacent: u64,
    bytes: u64,
}

impl Gaps<'_, '_> {
    fn add(&mut self, key: &[u8], value: Option<&[u8]>) -> Result<(), StoreError> {
        debug_assert!(self.previous.as_slice() < key, "keys ascend");
        self.batch.consume_budget(1)?;
        if KeySpace::of(key) == KeySpace::of(&self.previous) {
            self.add_gap_before(key)?;
            if self.stored.as_ref().is_some_and(|stored| stored.key() < key) {
                self.seek(key)?;
            }
        } else {
            self.end_space()?;
            self.bytes += WriteCost::KEY_BYTES;
            self.adjacent = 0;
            self.seek(key)?;
        }
        self.adjacent += 1;
        let unused = value.map_or(0, |value| WriteCost::unused_beside(key.len() + value.len()));
        // A filled page leaves less than a pair unused, and has a key in a branch.
        let unused_in_run = unused.min(4 * unused * unused / WriteCost::PAGE_BYTES);
        self.bytes += if self.adjacent > KEYS_BEFORE_RUN { unused_in_run } else { unused };
        if key[0] != keys::INDEX {
            self.bytes += 2 * key.len().saturating_sub(SHORT_KEY_BYTES) as u64;
        }
        key.clone_into(&mut self.previous);
        Ok(())
    }

    fn end_space(&mut self) -> Result<(), StoreError> {
        if self.previous.is_empty() { Ok(()) } else { self.add_gap_before(&end_of_space(&self.previous)) }
    }

    fn seek(&mut self, key: &[u8]) -> Result<(), StoreError> {
        self.stored = Some(self.batch.snapshot.range(key.to_vec(), end_of_space(key))?);
        advance(&mut self.stored)
    }

    /// Reads up to a page of the pairs between `previous` and `next`. Those of earlier writes in the batch count like stored
    /// ones, as another replica may have applied them apart.
    fn add_gap_before(&mut self, next: &[u8]) -> Result<(), StoreError> {
        let Gaps { batch, oldest, previous, stored, adjacent, bytes } = self;
        let (gap, last_pair) = batch.with_changes_before_savepoint(previous, next, |earlier| {
            let mut earlier = earlier.peekable();
            let (mut gap, mut last_pair) = (0, 0);
            while gap < WriteCost::PAGE_BYTES {
                let below = stored.as_ref().filter(|stored| stored.key() < next);
                let staged = earlier.next_if(|own| below.is_none_or(|below| own.key <= below.key()));
                let (key, value) = match (staged, below) {
                    (Some(own), _) => (own.key, own.value),
                    (None, Some(below)) => (below.key(), Some(below.value())),
                    (None, None) => break,
                };
                if let Some(value) = value.filter(|_| key != previous.as_slice())
                    && (key[0] != keys::TOMBSTONE || decode::<u64>(batch.file(), value)? > *oldest)
                {
                    last_pair = WriteCost::stored_bytes(key.len() + value.len());
                    gap += last_pair;
                }
                if below.is_some_and(|below| below.key() == key) {
                    advance(stored)?;
                }
            }
            Ok::<_, StoreError>((gap, last_pair))
        })?;
        *bytes += WriteCost::copies_of_gap(gap, last_pair);
        if gap > 0 {
            *adjacent = 0;
        }
        Ok(())
    }
}

fn advance(pairs: &mut Option<Merge>) -> Result<(), StoreError> {
    if pairs.as_mut().map(Merge::advance).transpose()? == Some(false) {
        *pairs = None;
    }
    Ok(())
}

fn end_of_space(key: &[u8]) -> Vec<u8> {
    keys::end(KeySpace::of(key).prefix())
}

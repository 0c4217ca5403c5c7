//! The pairs inside a write transaction, and how sorted changes are applied to them.
//!
//! A single change searches from the root and rewrites its leaf, and ascending new keys leave their pages half empty.
//! A *run* is a sequence of changes that leaves few pairs of its range as they are. Its range is removed as a whole, and
//! its values fill new pages together with those pairs, so that each leaf is built once. Looking for a run costs a
//! search, and so becomes rarer while none is found.

use std::iter::Peekable;
use std::ops::Bound;

use redb::{ReadableTable as _, Table};

use super::change_list::ChangeList;
use super::database::{check, with_checksum};
use crate::error::StoreError;
use ddb_model::WriteCost;

/// A change of a pair; `None` deletes it.
pub(crate) type ChangeRef<'c> = (&'c [u8], Option<&'c [u8]>);

const PAGE_BYTES: usize = WriteCost::PAGE_BYTES as usize;

/// Shorter runs are quicker one change at a time.
const MIN_RUN: usize = 16;
/// The size of the old and new pairs after which a run ends, so that a commit can follow.
const MAX_RUN_BYTES: usize = 256 << 10;
/// A single change costs as much as copying this many pairs, each of which counts once more for every `COPY_BYTES`.
const COPIES_PER_CHANGE: usize = 4;
const COPY_BYTES: usize = 160;
/// The most copies between two changes of a run: less than a leaf has, so that none is written without a change in it.
const MAX_GAP_COPIES: usize = 20;
/// The most single changes between two searches for a run.
const MAX_BACKOFF: usize = 64;

/// What a transaction keeps between its uses of the pairs.
#[derive(Default)]
pub(super) struct Tally {
    /// The growth of the pairs, in bytes.
    pub(super) growth: i64,
    /// The number of single changes between two searches for a run.
    backoff: usize,
    /// How many of them are left.
    singles_left: usize,
}

/// Consecutive changes, between whose keys the file has few others.
#[derive(Default)]
struct Run<'c> {
    changes: Vec<ChangeRef<'c>>,
    /// Those other pairs, with their checksums.
    kept: ChangeList,
    /// The size of the pairs that the changes replace or delete.
    replaced_bytes: usize,
}

impl Run<'_> {
    /// The size of all pairs that the file has in its range.
    fn old_bytes(&self) -> usize {
        self.replaced_bytes + self.kept.bytes()
    }
}

/// The pairs inside a write transaction.
pub(crate) struct Pairs<'a> {
    table: Table<'a, &'static [u8], &'static [u8]>,
    file: &'a str,
    /// The stored form of a value.
    stored: Vec<u8>,
    tally: &'a mut Tally,
}

impl<'a> Pairs<'a> {
    pub(super) fn new(table: Table<'a, &'static [u8], &'static [u8]>, file: &'a str, tally: &'a mut Tally) -> Self {
        Pairs { table, file, stored: Vec::new(), tally }
    }

    /// Applies at least one of these changes with ascending keys, and more as long as `goes_on` returns true.
    pub(super) fn change_while<'c>(
        &mut self,
        changes: &mut Peekable<impl Iterator<Item = ChangeRef<'c>>>,
        goes_on: impl Fn() -> bool,
    ) -> Result<(), StoreError> {
        while let Some(&change) = changes.peek() {
            if self.tally.singles_left > 0 {
                self.tally.singles_left -= 1;
                changes.next();
                self.apply_single(change)?;
            } else {
                let run = self.take_run(change.0, changes)?;
                if run.changes.len() >= MIN_RUN {
                    self.apply_run(&run)?;
                    self.tally.backoff = 0;
                } else {
                    run.changes.into_iter().try_for_each(|change| self.apply_single(change))?;
                    self.tally.backoff = (self.tally.backoff * 2 + 1).min(MAX_BACKOFF);
                }
                self.tally.singles_left = self.tally.backoff;
            }
            if !goes_on() {
                break;
            }
        }
        Ok(())
    }

    /// Takes the run that begins with the next change, whose key is `first`.
    fn take_run<'c>(
        &self,
        first: &[u8],
        changes: &mut Peekable<impl Iterator<Item = ChangeRef<'c>>>,
    ) -> Result<Run<'c>, StoreError> {
        let failed = |error| StoreError::redb(self.file, error);
        let mut cursor = self.table.lower_bound(Bound::Included(first)).map_err(failed)?;
        let mut next_old = cursor.next().map_err(failed)?;
        let mut run = Run::default();
        let mut new_bytes = 0;
        let mut spare_copies = COPIES_PER_CHANGE;
        while run.old_bytes().max(new_bytes) < MAX_RUN_BYTES
            && let Some(&(key, value)) = changes.peek()
        {
            debug_assert!(run.changes.last().is_none_or(|(previous, _)| *previous < key), "keys ascend");
            let kept_before = run.kept.len();
            while let Some((old_key, stored)) = next_old.take_if(|(old_key, _)| old_key.value() < key) {
                let copies = 1 + (old_key.value().len() + stored.value().len()) / COPY_BYTES;
                let Some(left) = spare_copies.checked_sub(copies) else {
                    run.kept.truncate(kept_before);
                    return Ok(run);
                };
                spare_copies = left;
                run.kept.push(old_key.value(), Some(stored.value()));
                next_old = cursor.next().map_err(failed)?;
            }
            changes.next();
            run.changes.push((key, value));
            new_bytes += key.len() + value.map_or(0, <[u8]>::len);
            spare_copies = MAX_GAP_COPIES.min(spare_copies + COPIES_PER_CHANGE);
            if let Some((_, old_value)) = next_old.take_if(|(old_key, _)| old_key.value() == key) {
                run.replaced_bytes += key.len() + old_value.value().len();
                next_old = cursor.next().map_err(failed)?;
            }
        }
        Ok(run)
    }

    fn apply_run(&mut self, run: &Run<'_>) -> Result<(), StoreError> {
        let (Some(&(first, _)), Some(&(last, _))) = (run.changes.first(), run.changes.last()) else { return Ok(()) };
        let failed = |error| StoreError::redb(self.file, error);
        if run.old_bytes() > 0 {
            let mut removed_bytes = 0;
            let remove = |key: &[u8], stored: &[u8]| {
                removed_bytes += key.len() + stored.len();
                false
            };
            self.table.retain_in(first..=last, remove).map_err(failed)?;
            debug_assert_eq!(removed_bytes, run.old_bytes(), "a run changes or keeps each key of its range");
            self.tally.growth -= removed_bytes as i64;
        }
        let mut gap = self.table.lower_bound_mut(Bound::Included(first)).map_err(failed)?;
        let mut insert = |key: &[u8], stored: &[u8]| {
            self.tally.growth += (key.len() + stored.len()) as i64;
            gap.insert_before(key, stored).map_err(|error| StoreError::redb(self.file, error))
        };
        let mut kept = run.kept.pairs().peekable();
        for &(key, value) in &run.changes {
            while let Some((old_key, stored)) = kept.next_if(|(old_key, _)| *old_key < key) {
                insert(old_key, stored)?;
            }
            if let Some(value) = value {
                insert(key, with_checksum(&mut self.stored, key, value))?;
            }
        }
        debug_assert!(kept.next().is_none(), "a run ends with a change");
        gap.close().map_err(failed)
    }

    fn apply_single(&mut self, (key, value): ChangeRef<'_>) -> Result<(), StoreError> {
        match value {
            Some(value) => self.put(key, value),
            None => self.delete(key),
        }
    }

    pub(crate) fn put(&mut self, key: &[u8], value: &[u8]) -> Result<(), StoreError> {
        // redb splits a page after a large pair, so each change of the small ones before it would copy it. A placeholder
        // makes that split, and the next one puts the pair into a page of its own.
        if value.len() > PAGE_BYTES {
            self.put(key, &[0; PAGE_BYTES])?;
        }
        let stored = with_checksum(&mut self.stored, key, value);
        let before = self.table.insert(key, stored).map_err(|error| StoreError::redb(self.file, error))?;
        self.tally.growth += (key.len() + stored.len()) as i64;
        self.tally.growth -= before.map_or(0, |before| (key.len() + before.value().len()) as i64);
        Ok(())
    }

    pub(crate) fn delete(&mut self, key: &[u8]) -> Result<(), StoreError> {
        let before = self.table.remove(key).map_err(|error| StoreError::redb(self.file, error))?;
        self.tally.growth -= before.map_or(0, |before| (key.len() + before.value().len()) as i64);
        Ok(())
    }

    /// The name of the file, for messages.
    pub(crate) fn file(&self) -> &str {
        self.file
    }

    /// Calls `look` with the value of `key`, if it exists.
    pub(crate) fn look<T>(
        &self,
        key: &[u8],
        look: impl FnOnce(&[u8]) -> Result<T, StoreError>,
    ) -> Result<Option<T>, StoreError> {
        let found = self.table.get(key).map_err(|error| StoreError::redb(self.file, error))?;
        found.map(|stored| check(self.file, key, stored.value()).and_then(look)).transpose()
    }

    /// The first key after the pairs from `from` on that fill a page, if there is one.
    pub(crate) fn key_after_page(&self, from: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        let failed = |error| StoreError::redb(self.file, error);
        let mut bytes = 0;
        for pair in self.table.range(from..).map_err(failed)? {
            let (key, stored) = pair.map_err(failed)?;
            if bytes >= WriteCost::PAGE_BYTES {
                return Ok(Some(key.value().to_vec()));
            }
            bytes += WriteCost::stored_bytes(key.value().len() + stored.value().len());
        }
        Ok(None)
    }

    /// The first keys from `from` (inclusive) to `to` (exclusive), at most `limit`.
    pub(crate) fn first_keys(&self, from: &[u8], to: &[u8], limit: usize) -> Result<Vec<Vec<u8>>, StoreError> {
        let range = self.table.range(from..to).map_err(|error| StoreError::redb(self.file, error))?;
        range
            .take(limit)
            .map(|pair| pair.map(|(key, _)| key.value().to_vec()).map_err(|error| StoreError::redb(self.file, error)))
            .collect()
    }
}

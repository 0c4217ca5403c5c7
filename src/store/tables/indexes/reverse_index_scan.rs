//! Reading an index in reverse order of its values.
//!
//! Rows with equal values still come by ascending row id, as everywhere. So entries are collected while their values
//! are equal. If there are too many, they are read a second time, forwards, instead of being collected.

use std::collections::VecDeque;
use std::sync::Arc;

use ddb_model::RowKey;

use super::index_scan::current_entry;
use crate::engine::{Merge, Snapshot};
use crate::error::StoreError;
use crate::tables::keys;

/// The most collected entries with equal values; few in tests, so that they exceed it.
const MOST_KEPT: usize = if cfg!(test) { 3 } else { 64 };

/// An iterator over ranges of an index, each in reverse.
pub(crate) struct ReverseIndexScan {
    snapshot: Arc<Snapshot>,
    /// The remaining ranges.
    stretches: VecDeque<(Vec<u8>, Vec<u8>)>,
    /// Whether rows with equal values come by ascending row id, or in reverse as well.
    by_values: bool,
    /// The start of the current range, and the rest of it.
    from: Vec<u8>,
    back: Option<Merge>,
    /// Whether `back` stands at an entry that has yet to be returned.
    is_pending: bool,
    /// The key of the current entry; with `by_values`, up to the end of its values.
    entry_key: Vec<u8>,
    /// Collected rows with equal values, the next one on top.
    kept: Vec<RowKey>,
    /// Rows with equal values that are read a second time, as there are too many.
    again: Option<Merge>,
}

impl ReverseIndexScan {
    pub(crate) fn new(
        snapshot: Arc<Snapshot>,
        stretches: VecDeque<(Vec<u8>, Vec<u8>)>,
        by_values: bool,
    ) -> ReverseIndexScan {
        ReverseIndexScan {
            snapshot,
            stretches,
            by_values,
            from: Vec::new(),
            back: None,
            is_pending: false,
            entry_key: Vec::new(),
            kept: Vec::new(),
            again: None,
        }
    }

    /// Writes the next row's key over `key`; false at the end.
    pub(crate) fn advance(&mut self, key: &mut RowKey) -> Result<bool, StoreError> {
        loop {
            if let Some(kept) = self.kept.pop() {
                *key = kept;
                return Ok(true);
            }
            if let Some(again) = &mut self.again {
                if again.advance()? {
                    current_entry(&self.snapshot, again)?.1.clone_into(&mut key.0);
                    return Ok(true);
                }
                self.again = None;
            }
            let Some(back) = &mut self.back else {
                let Some((from, to)) = self.stretches.pop_front() else { return Ok(false) };
                self.back = Some(self.snapshot.range_back(from.clone(), to)?);
                self.from = from;
                continue;
            };
            if !std::mem::take(&mut self.is_pending) && !back.advance()? {
                self.back = None;
                continue;
            }
            let (values, row) = current_entry(&self.snapshot, back)?;
            row.clone_into(&mut key.0);
            let end = if self.by_values { keys::INDEX_HEAD + values.len() } else { back.key().len() };
            back.key()[..end].clone_into(&mut self.entry_key);
            if !self.by_values || self.collect_equal(key)? {
                return Ok(true);
            }
        }
    }

    /// Collects the rows with the values of the current entry, and leaves the first in `key`. False if they are too many.
    fn collect_equal(&mut self, key: &mut RowKey) -> Result<bool, StoreError> {
        let values = &self.entry_key;
        let Some(back) = &mut self.back else { return Ok(true) };
        while back.advance()? {
            if !back.key().starts_with(values) {
                self.is_pending = true;
                return Ok(true);
            }
            if self.kept.len() == MOST_KEPT {
                self.kept.clear();
                let first = self.from.clone().max(values.clone());
                self.again = Some(self.snapshot.range(first, keys::end(values))?);
                *back = self.snapshot.range_back(self.from.clone(), values.clone())?;
                return Ok(false);
            }
            let earlier = RowKey(current_entry(&self.snapshot, back)?.1.to_vec());
            self.kept.push(std::mem::replace(key, earlier));
        }
        self.back = None;
        Ok(true)
    }

    /// A lower bound of the entries that were returned from the current range.
    pub(crate) fn entry_key(&self) -> &[u8] {
        &self.entry_key
    }
}

impl Iterator for ReverseIndexScan {
    type Item = Result<RowKey, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        let mut key = RowKey(Vec::new());
        self.advance(&mut key).map(|is_found| is_found.then_some(key)).transpose()
    }
}

//! Reading the row keys in ranges of an index, in its order.

use std::collections::VecDeque;
use std::sync::Arc;

use ddb_model::RowKey;

use super::index::split_entry;
use crate::engine::{Merge, Snapshot};
use crate::error::StoreError;

/// An iterator over the entries of an index in a view.
pub struct IndexScan {
    snapshot: Arc<Snapshot>,
    ranges: VecDeque<(Vec<u8>, Vec<u8>)>,
    current: Option<Merge>,
}

/// The values and the row key of the entry at which `entries` stands.
#[inline]
pub(super) fn current_entry<'e>(snapshot: &Snapshot, entries: &'e Merge) -> Result<(&'e [u8], &'e [u8]), StoreError> {
    split_entry(entries.key(), entries.value())
        .ok_or_else(|| StoreError::damaged(snapshot.file(), "an entry of an index is invalid"))
}

impl IndexScan {
    pub(crate) fn new(snapshot: Arc<Snapshot>, ranges: VecDeque<(Vec<u8>, Vec<u8>)>) -> IndexScan {
        IndexScan { snapshot, ranges, current: None }
    }

    /// Writes the next row's key over `key`; false at the end.
    pub(crate) fn advance(&mut self, key: &mut RowKey) -> Result<bool, StoreError> {
        loop {
            if let Some(entries) = &mut self.current
                && entries.advance()?
            {
                current_entry(&self.snapshot, entries)?.1.clone_into(&mut key.0);
                return Ok(true);
            }
            self.current = None;
            let Some((from, to)) = self.ranges.pop_front() else { return Ok(false) };
            self.current = Some(self.snapshot.range(from, to)?);
        }
    }

    /// The key of the current entry.
    pub(crate) fn entry_key(&self) -> Option<&[u8]> {
        self.current.as_ref().map(Merge::key)
    }
}

impl Iterator for IndexScan {
    type Item = Result<RowKey, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        let mut key = RowKey(Vec::new());
        self.advance(&mut key).map(|is_found| is_found.then_some(key)).transpose()
    }
}

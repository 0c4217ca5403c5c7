//! Remembers what a join has found in a unique index of a small table, whose few values it looks up again and again.

use std::collections::BTreeMap;

use super::Cursor;
use crate::plan::{ReadPlan, RowsToRead, Sign};
use ddb_model::{KeyRange, RowKey, Walk};
use ddb_store::StoreError;

/// These bound the memory of a cursor. With more values the table is not small, and the memo is not used any more.
const MAX_ENTRIES: usize = 1_024;
const MAX_KEY_BYTES: usize = 64;

/// A cursor begins to remember once it has read this many rows.
const MIN_EXAMINED: u64 = 16;

/// By the start of a range: its index, its end, and its row if it has one.
pub(super) type Memo = BTreeMap<Vec<u8>, (usize, Vec<u8>, Vec<RowKey>)>;

impl Cursor {
    /// The rows in `reach`, if this is such a lookup.
    pub(super) fn memoized(&mut self, reach: &RowsToRead, plan: &ReadPlan) -> Result<Option<Vec<RowKey>>, StoreError> {
        let RowsToRead::Index(position, ranges) = reach else { return Ok(None) };
        let ([KeyRange { from, to: Some(to) }], index) = (&ranges[..], &self.source.table.indexes[*position]) else {
            return Ok(None);
        };
        let is_unique =
            index.unique && plan.bounds.iter().filter(|(_, sign)| *sign == Sign::Equal).count() == index.columns.len();
        if !is_unique || self.examined < MIN_EXAMINED || self.memo.len() >= MAX_ENTRIES || from.len() > MAX_KEY_BYTES {
            return Ok(None);
        }
        if let Some((known_index, end, keys)) = self.memo.get(from) {
            return Ok((known_index == position && end == to).then(|| keys.clone()));
        }
        reach.clone().open(&mut self.rows, &self.view, &self.source.scanned, Walk::Forward)?;
        let first = self.rows.advance()?.then(|| self.rows.key());
        // A value of another type may give a wider range.
        let only = if first.is_some() && self.rows.advance()? { None } else { Some(Vec::from_iter(first)) };
        if let Some(keys) = &only {
            self.memo.insert(from.clone(), (*position, to.clone(), keys.clone()));
        }
        Ok(only)
    }
}

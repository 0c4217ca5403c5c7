//! Reading an index in reverse order of its values.
//!
//! Rows with equal values still come by ascending row id, as everywhere. So entries are collected while their values
//! are equal. If there are too many, they are read a second time, forwards, instead of being collected.

use std::collections::VecDeque;
use std::iter::Peekable;
use std::sync::Arc;

use ddb_model::RowKey;

use super::index::values_and_row;
use crate::engine::{Merge, Pair, Snapshot};
use crate::error::StoreError;
use crate::tables::keys;

/// The most collected entries with equal values; few in tests, so that they exceed it.
const MOST_KEPT: usize = if cfg!(test) { 3 } else { 1_000 };

/// An iterator over ranges of an index, each in reverse.
pub(crate) struct ReverseIndexScan {
    snapshot: Arc<Snapshot>,
    /// The remaining ranges.
    stretches: VecDeque<(Vec<u8>, Vec<u8>)>,
    /// Whether rows with equal values come by ascending row id, or in reverse as well.
    by_values: bool,
    /// The start of the current range, and the rest of it.
    from: Vec<u8>,
    back: Option<Peekable<Merge>>,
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
        ReverseIndexScan { snapshot, stretches, by_values, from: Vec::new(), back: None, kept: Vec::new(), again: None }
    }

    /// Returns the next row if one is available, or processes the next entry; `None` at the end of the ranges.
    fn advance(&mut self) -> Result<Option<RowKey>, StoreError> {
        loop {
            if let Some(key) = self.kept.pop() {
                return Ok(Some(key));
            }
            if let Some(pair) = self.again.as_mut().and_then(Iterator::next) {
                return self.entry(pair).map(|(_, key)| Some(key));
            }
            self.again = None;
            let Some(back) = &mut self.back else {
                let Some((from, to)) = self.stretches.pop_front() else { return Ok(None) };
                self.back = Some(self.snapshot.range_back(from.clone(), to)?.peekable());
                self.from = from;
                continue;
            };
            match back.next() {
                Some(pair) => self.take_up(pair)?,
                None => self.back = None,
            }
        }
    }

    /// Collects an entry's row and those of the preceding entries with equal values.
    fn take_up(&mut self, pair: Pair) -> Result<(), StoreError> {
        let (values, key) = self.entry(pair)?;
        self.kept.push(key);
        if !self.by_values {
            return Ok(());
        }
        while let Some(Ok((place, _))) = self.back.as_mut().and_then(Peekable::peek)
            && place.starts_with(&values)
        {
            if self.kept.len() == MOST_KEPT {
                self.kept.clear();
                let first = self.from.clone().max(values.clone());
                self.again = Some(self.snapshot.range(first, keys::end(&values))?);
                self.back = Some(self.snapshot.range_back(self.from.clone(), values)?.peekable());
                break;
            }
            let Some(next) = self.back.as_mut().and_then(Iterator::next) else { break };
            let (_, key) = self.entry(next)?;
            self.kept.push(key);
        }
        Ok(())
    }

    /// Splits an entry into its values and the row's key.
    fn entry(&self, pair: Pair) -> Result<(Vec<u8>, RowKey), StoreError> {
        let (place, value) = pair?;
        values_and_row(place, &value)
            .ok_or_else(|| StoreError::damaged(self.snapshot.file(), "an entry of an index is invalid"))
    }
}

impl Iterator for ReverseIndexScan {
    type Item = Result<RowKey, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.advance().transpose()
    }
}

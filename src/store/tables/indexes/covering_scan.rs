//! Reading rows from an index alone: their ids and the columns that it covers.

use std::collections::VecDeque;
use std::sync::Arc;

use ddb_model::{Index, KeyRange, Row, RowKey, Table, covered_columns, decode_indexed};

use super::index_scan::current_entry;
use crate::engine::{Merge, Snapshot};
use crate::error::StoreError;
use crate::read::bounds;
use crate::tables::keys;

/// After this many duplicates, a seek is quicker than reading on.
const DUPLICATES_BEFORE_SEEK: usize = if cfg!(debug_assertions) { 2 } else { 16 };

/// After this many ranges in ascending order, a scan reads on to the next one, if at most as many entries are between.
const ASCENDING_RANGES: usize = if cfg!(debug_assertions) { 2 } else { 8 };

/// A forward scan over ranges of an index.
pub(crate) struct CoveringScan {
    /// The current range comes first.
    ranges: VecDeque<(Vec<u8>, Vec<u8>)>,
    current: Option<Merge>,
    columns: Vec<usize>,
    /// The values that were decoded last, which the next entries often share.
    decoded: Vec<u8>,
    /// Whether entries with the same values as the previous one may be left out, and how many there were.
    skips_duplicates: bool,
    duplicates: usize,
    /// The end of the last range, how many ranges have ascended so far, and how many have to.
    end: Vec<u8>,
    ascents: usize,
    min_ascents: usize,
    /// Whether `current` goes on to the end of the index, and then whether it is at an entry, which `advance` may have to return.
    reads_ahead: bool,
    has_entry: bool,
    is_pending: bool,
}

impl CoveringScan {
    pub(crate) fn new(
        table: &Table,
        index: &Index,
        ranges: &[KeyRange],
        columns: usize,
        skips_duplicates: bool,
    ) -> CoveringScan {
        let prefix = keys::index(table.id, index.id);
        let ranges: VecDeque<_> = ranges.iter().map(|range| bounds(&prefix, range)).collect();
        CoveringScan {
            end: Vec::new(),
            ascents: 0,
            min_ascents: ASCENDING_RANGES,
            reads_ahead: false,
            has_entry: false,
            is_pending: false,
            ranges,
            current: None,
            columns: covered_columns(table, index).take(columns).collect(),
            decoded: Vec::new(),
            skips_duplicates,
            duplicates: 0,
        }
    }

    /// Takes the place of `previous`, and its position if this one's range follows closely, as in a join by ascending ids.
    pub(crate) fn follow(mut self, previous: &mut CoveringScan) {
        if let (Some((from, to)), 1, false) = (self.ranges.front(), self.ranges.len(), self.skips_duplicates) {
            let ascends = previous.end <= *from && previous.end.starts_with(&from[..keys::INDEX_HEAD]);
            self.ascents = if ascends { previous.ascents + 1 } else { 0 };
            // Reading ahead again and again could pass the same deleted entries each time.
            self.min_ascents = previous.min_ascents << u8::from(previous.reads_ahead && !ascends);
            (self.reads_ahead, self.is_pending, self.has_entry) =
                (self.ascents >= self.min_ascents, true, previous.has_entry);
            self.current = previous.current.take().filter(|_| self.reads_ahead && previous.reads_ahead);
            self.end = std::mem::take(&mut previous.end);
            self.end.clone_from(from.max(to));
        }
        *previous = self;
    }

    /// Moves to the next entry of the only range, and keeps one beyond that for the following range.
    fn step_ahead(&mut self, snapshot: &Arc<Snapshot>) -> Result<bool, StoreError> {
        let ((from, to), mut passed) = (&self.ranges[0], 0);
        loop {
            let entry = match &mut self.current {
                Some(entry) if passed <= ASCENDING_RANGES => entry,
                current => {
                    self.is_pending = false;
                    current.insert(snapshot.range(from.clone(), keys::end(&from[..keys::INDEX_HEAD]))?)
                }
            };
            if !std::mem::take(&mut self.is_pending) {
                self.has_entry = entry.advance()?;
            }
            if !self.has_entry || entry.key() >= from.as_slice() {
                self.is_pending = !self.has_entry || entry.key() >= to.as_slice();
                return Ok(!self.is_pending);
            }
            passed += 1;
        }
    }

    fn step(&mut self, snapshot: &Arc<Snapshot>) -> Result<bool, StoreError> {
        loop {
            if let Some(entry) = &mut self.current
                && entry.advance()?
            {
                return Ok(true);
            }
            if self.current.take().is_some() {
                self.ranges.pop_front();
            }
            let Some((from, to)) = self.ranges.front_mut() else { return Ok(false) };
            self.current = Some(snapshot.range(std::mem::take(from), to.clone())?);
        }
    }

    /// The key of the current entry.
    pub(crate) fn entry_key(&self) -> Option<&[u8]> {
        self.current.as_ref().map(Merge::key)
    }

    /// Writes the next entry over the previous one. `None` at the end; false if it gives only the row's key.
    pub(crate) fn advance(
        &mut self,
        snapshot: &Arc<Snapshot>,
        (key, row): &mut (RowKey, Row),
    ) -> Result<Option<bool>, StoreError> {
        if self.duplicates == DUPLICATES_BEFORE_SEEK
            && let Some(entry) = self.current.take()
        {
            self.ranges[0].0 = keys::end(&entry.key()[..keys::INDEX_HEAD + self.decoded.len()]);
        }
        let is_found = if self.reads_ahead { self.step_ahead(snapshot)? } else { self.step(snapshot)? };
        let Some(entry) = self.current.as_ref().filter(|_| is_found) else { return Ok(None) };
        let (values, id) = current_entry(snapshot, entry)?;
        id.clone_into(&mut key.0);
        if self.decoded.is_empty() || !values.starts_with(&self.decoded) {
            self.duplicates = 0;
            self.decoded.clear();
            let mut rest = values;
            for position in &self.columns {
                let Some(decoded) = decode_indexed(rest) else { return Ok(Some(false)) };
                (row.values[*position], rest) = decoded;
            }
            self.decoded.extend_from_slice(&values[..values.len() - rest.len()]);
        } else if self.skips_duplicates {
            self.duplicates += 1;
        }
        Ok(Some(true))
    }
}

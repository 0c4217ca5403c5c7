//! Reading rows from an index alone: their ids and the columns that it covers.

use std::collections::VecDeque;
use std::sync::Arc;

use ddb_model::{Index, KeyRange, Row, RowKey, Table, covered_columns, decode_indexed};

use super::index::split_entry;
use crate::engine::{Merge, Snapshot};
use crate::error::StoreError;
use crate::read::bounds;
use crate::tables::keys;

/// After this many duplicates, a seek is quicker than reading on.
const DUPLICATES_BEFORE_SEEK: usize = if cfg!(debug_assertions) { 2 } else { 16 };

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
        let ranges = ranges.iter().map(|range| bounds(&prefix, range)).collect();
        CoveringScan {
            ranges,
            current: None,
            columns: covered_columns(table, index).take(columns).collect(),
            decoded: Vec::new(),
            skips_duplicates,
            duplicates: 0,
        }
    }

    /// Writes the next entry over the previous one. `None` at the end; false if it gives only the row's key.
    pub(crate) fn advance(
        &mut self,
        snapshot: &Arc<Snapshot>,
        (key, row): &mut (RowKey, Row),
    ) -> Result<Option<bool>, StoreError> {
        let entry = loop {
            if let Some(entry) = &mut self.current
                && entry.advance()?
            {
                break entry;
            }
            if self.current.take().is_some() {
                self.ranges.pop_front();
            }
            let Some((from, to)) = self.ranges.front_mut() else { return Ok(None) };
            self.current = Some(snapshot.range(std::mem::take(from), to.clone())?);
        };
        let (values, id) = split_entry(entry.key(), entry.value())
            .ok_or_else(|| StoreError::damaged(snapshot.file(), "an entry of an index is invalid"))?;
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
            if self.duplicates == DUPLICATES_BEFORE_SEEK {
                self.ranges[0].0 = keys::end(&entry.key()[..keys::INDEX_HEAD + self.decoded.len()]);
                self.current = None;
            }
        }
        Ok(Some(true))
    }
}

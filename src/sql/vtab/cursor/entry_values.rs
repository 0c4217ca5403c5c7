//! Reads values from the current entry of an index, so that a row which `OFFSET` skips is never fetched.
//!
//! SQLite tests the bounds of a plan again on each row, also on those that it then skips. Without an offset, nearly every
//! row is fetched anyway, and decoding its entry as well would only cost more.

use std::ffi::c_int;

use super::Cursor;
use crate::plan::RowsToRead;
use ddb_model::{Value, covered_columns, decode_indexed};

impl Cursor {
    /// Notes which columns can be read from the entries of the rows in `reach`.
    pub(super) fn note_entry_columns(&mut self, reach: &RowsToRead) {
        self.entry_columns.clear();
        let table = &self.source.table;
        if let (RowsToRead::Index(index, _), true) = (reach, self.has_offset) {
            self.entry_columns.extend(covered_columns(table, &table.indexes[*index]));
        }
    }

    /// The position and value of the column with SQLite's number, if the current entry tells it.
    pub(super) fn entry_value(&self, at: c_int) -> Option<(usize, Value)> {
        if self.entry_columns.is_empty() || self.grouped.is_some() {
            return None;
        }
        let position = self.places.get(usize::try_from(at).ok()?)?.position()?;
        let earlier = self.entry_columns.iter().position(|column| *column == position)?;
        let mut entry = self.rows.position()?;
        for _ in 0..earlier {
            (_, entry) = decode_indexed(entry)?;
        }
        decode_indexed(entry).map(|(value, _)| (position, value))
    }
}

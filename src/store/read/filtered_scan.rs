//! Scans that only decode the rows that pass some conditions.

use std::sync::Arc;

use ddb_model::{Condition, KeyRange, Row, RowKey, Table};

use super::cursor::RowCursor;
use super::view::View;
use crate::StoreError;

impl View {
    /// As `range`, in reverse order if `backwards` is set. Rows that fail one of the conditions are only counted.
    pub fn filtered(
        &self,
        table: &Arc<Table>,
        range: &KeyRange,
        backwards: bool,
        conditions: &[Condition],
    ) -> FilteredScan {
        let mut rows = self.cursor(table);
        let error = if backwards { rows.scan_back(range) } else { rows.scan(range) }.err();
        FilteredScan { rows, conditions: conditions.into(), error, done: false }
    }
}

/// Rows that were examined one after the other: only the last one may match.
pub struct Examined {
    /// How many they are.
    pub rows: u64,
    /// The last of them, unless it is known not to match.
    pub found: Option<(RowKey, Row)>,
}

impl Examined {
    /// One row that may match.
    pub fn one(found: (RowKey, Row)) -> Examined {
        Examined { rows: 1, found: Some(found) }
    }
}

/// The most rows that are examined at a time. A result for each row that does not match would cost as much as reading
/// it; but the caller checks the time only between results.
const EXAMINED_TOGETHER: u64 = 4;

/// An iterator over rows of a table in a view, which only decodes those that pass.
pub struct FilteredScan {
    rows: RowCursor,
    conditions: Vec<Condition>,
    error: Option<StoreError>,
    done: bool,
}

impl Iterator for FilteredScan {
    type Item = Result<Examined, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        if let Some(error) = self.error.take() {
            return Some(Err(error));
        }
        let mut rows = 0;
        while !self.done && rows < EXAMINED_TOGETHER {
            match self.rows.advance() {
                Ok(true) => rows += 1,
                Ok(false) => {
                    self.done = true;
                    break;
                }
                Err(error) => return Some(Err(error)),
            }
            match self.rows.passing(&self.conditions) {
                Ok(None) => {}
                Ok(found) => return Some(Ok(Examined { rows, found })),
                Err(error) => return Some(Err(error)),
            }
        }
        (rows > 0).then_some(Ok(Examined { rows, found: None }))
    }
}

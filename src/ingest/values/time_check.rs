//! Warns about times that are written differently from those which their column already has.

use crate::options::Target;
use ddb_model::{Cell, TimeFormat};

/// How many rows are checked.
const SAMPLE_ROWS: usize = 1_000;

pub(crate) struct TimeCheck {
    /// The columns that are still checked.
    columns: Vec<(String, TimeFormat)>,
    rows: usize,
    /// At most one for each column.
    pub(crate) warnings: Vec<String>,
}

impl TimeCheck {
    pub(crate) fn new(target: &Target) -> TimeCheck {
        TimeCheck { columns: target.time_formats.clone(), rows: 0, warnings: Vec::new() }
    }

    /// Begins a row, and returns whether its values have to be checked.
    pub(crate) fn next_row(&mut self) -> bool {
        self.rows += 1;
        if self.rows > SAMPLE_ROWS {
            self.columns.clear();
        }
        !self.columns.is_empty()
    }

    /// Checks a value as it is sent to the node, with or without quotes.
    pub(crate) fn check(&mut self, column: &[u8], value: &[u8]) {
        let Some(index) = self.columns.iter().position(|(name, _)| name.as_bytes() == column) else { return };
        let (name, format) = &self.columns[index];
        let cell = Cell::Text(String::from_utf8_lossy(value).trim_matches('"').into());
        if let Some(warning) = format.mismatch_warning(name, &cell) {
            self.warnings.push(warning);
            self.columns.swap_remove(index);
        }
    }
}

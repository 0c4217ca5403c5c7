//! Numbers such as `1.250`, whose separator may mark thousands or decimals.
//!
//! They are converted as fractions, and a later number of their column, such as `2.5`, confirms that. Until then the
//! reader holds back its lines, so that no guess is written. If no such number comes, it stops.

use crate::columns::{Column, ColumnPlace};
use crate::values::ambiguous_number;
use ddb_model::Failure;
use ddb_protocol::Field;

/// The columns that wait for a confirmation, by their index, each with the error about its first such number.
#[derive(Default)]
pub(super) struct AmbiguousNumbers(Vec<(usize, Failure)>);

impl AmbiguousNumbers {
    /// Notes a record that was just converted.
    pub(super) fn update(&mut self, columns: &[Column], record: &[u8], fields: &[Field], line: u64) {
        self.0.retain(|(index, _)| columns[*index].decimal.is_ambiguous());
        let count = columns.iter().filter(|column| column.decimal.is_ambiguous()).count();
        if count == self.0.len() {
            return;
        }
        for (index, (column, field)) in columns.iter().zip(fields).enumerate() {
            if let ColumnPlace::Kept(name) = &column.place
                && column.decimal.is_ambiguous()
                && self.0.iter().all(|(known, _)| *known != index)
            {
                let word = String::from_utf8_lossy(&record[field.start..field.end]);
                self.0.push((index, ambiguous_number(name, &word).at_line(line)));
            }
        }
    }

    /// The error about the earliest of them.
    pub(super) fn first(&self) -> Option<&Failure> {
        self.0.first().map(|(_, failure)| failure)
    }
}

//! The memory that one row of a batch leaves to the next, so that writing a row allocates next to nothing.
//!
//! A write takes a buffer out, and puts it back when it is done. One that runs in between, as the action of a foreign key
//! does, finds an empty buffer in its place. After a refusal the buffer is simply dropped.

use std::cell::RefCell;

use ddb_model::{Cell, ColumnType, ExactType, RowKey, Table, Value, ValueRef};

use super::change_row::{Found, Wanted};
use crate::error::StoreError;
use crate::tables::apply::WriteExecutor;
use crate::tables::indexes::EntryChanges;
use crate::tables::keys;
use crate::tables::records::assign;

#[derive(Default)]
pub(crate) struct RowBuffers {
    /// The row that is changed, and its new values.
    found: Found,
    pub(super) values: Vec<Value>,
    pub(super) encoded: EncodedRow,
}

/// What a changed row adds to its batch.
#[derive(Default)]
pub(super) struct EncodedRow {
    pub(super) key: Vec<u8>,
    pub(super) record: Vec<u8>,
    pub(super) entries: EntryChanges,
}

impl WriteExecutor<'_, '_> {
    /// Reads what is `wanted` of a row, if it exists.
    pub(super) fn find(&mut self, table: &Table, key: &RowKey, wanted: Wanted) -> Result<Option<Found>, StoreError> {
        keys::put_row(&mut self.batch.buffers.encoded.key, table.id, key);
        let found = RefCell::new(std::mem::take(&mut self.batch.buffers.found));
        let read = |record: &[u8]| found.borrow_mut().read(self.batch.file(), table, wanted, self.logs(table), record);
        if self.batch.look(&self.batch.buffers.encoded.key, read)?.is_some() {
            return Ok(Some(found.into_inner()));
        }
        self.recycle(Some(found.into_inner()));
        Ok(None)
    }

    /// The row with this record.
    pub(super) fn found_in(&mut self, table: &Table, record: &[u8]) -> Result<Found, StoreError> {
        let mut found = std::mem::take(&mut self.batch.buffers.found);
        found.read(self.batch.file(), table, Wanted::Values, self.logs(table), record).map(|()| found)
    }

    /// Leaves the memory of a row to the next one that is found.
    pub(super) fn recycle(&mut self, found: Option<Found>) {
        if let Some(found) = found {
            self.batch.buffers.found = found;
        }
    }

    /// A copy of these values, in the memory of the last row's.
    pub(super) fn copy_values(&mut self, values: &[Value]) -> Vec<Value> {
        let mut copy = std::mem::take(&mut self.batch.buffers.values);
        copy.resize_with(values.len(), || Value::Null);
        copy.iter_mut().zip(values).for_each(|(slot, value)| assign(slot, value.into()));
        copy
    }
}

/// The value of a cell that its column takes as it is, from a command as from SQL. Such a cell needs no copy for conversions.
pub(super) fn plain_value<'c>(table: &Table, place: usize, cell: &'c Cell) -> Option<ValueRef<'c>> {
    let column = &table.columns[place];
    let takes_integers = matches!(column.kind, ColumnType::Int | ColumnType::Exact(ExactType::Integer));
    let takes_texts = matches!(column.kind, ColumnType::Text | ColumnType::Any | ColumnType::Exact(ExactType::Text));
    let value = match cell {
        Cell::Exact(Value::Null) if takes_integers || takes_texts => ValueRef::Null,
        Cell::Exact(Value::Int(number)) if takes_integers => ValueRef::Int(*number),
        Cell::Text(digits) if takes_integers => ValueRef::Int(digits.parse().ok()?),
        Cell::Exact(Value::Text(text)) | Cell::Text(text) if takes_texts => ValueRef::Text(text),
        _ => return None,
    };
    (!table.is_id_column(&column.name) && table.generated(place).is_none()).then_some(value)
}

#[cfg(test)]
mod tests {
    use ddb_model::ColumnSpec;

    use super::*;

    #[test]
    fn a_plain_value_is_what_the_conversions_would_give() {
        use ExactType::{Blob, Boolean, Integer, Numeric, Real, Text, Untyped};
        let exact = [Integer, Real, Text, Blob, Untyped, Numeric, Boolean].map(ColumnType::Exact);
        let texts = ["", "7", "+7", "-0", "007", " 7", "7.0", "1e3", "9223372036854775808", "now", "t", "null"];
        let mut cells = [Value::Null, Value::Int(1), Value::Int(i64::MIN), Value::Float(2.0)].map(Cell::Exact).to_vec();
        cells.extend(
            texts.iter().flat_map(|text| [Cell::Text((*text).into()), Cell::Exact(Value::Text((*text).into()))]),
        );
        let mut plain_cells = 0;
        for kind in ColumnType::NAMES.iter().map(|(_, kind)| *kind).chain(exact) {
            let table = Table::declare(1, "t", &[ColumnSpec::plain("v", kind)], 1).unwrap();
            for cell in &cells {
                let Some(plain) = plain_value(&table, 0, cell) else { continue };
                plain_cells += 1;
                for stored in [cell.clone().fit(kind).unwrap(), table.input_value(0, cell.clone()).unwrap()] {
                    assert_eq!(plain, ValueRef::from(&stored), "{cell:?} in {kind}");
                }
            }
        }
        assert!(plain_cells > 80, "{plain_cells}");
    }
}

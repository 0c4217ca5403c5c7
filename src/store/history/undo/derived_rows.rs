//! Keeps a table whose rows follow from those of another in step with an undo, such as the documents of an FTS5 table.

use std::sync::Arc;

use super::revert::Revert;
use ddb_model::{Cell, Operation, PutMode, RowKey, Table, Value};

/// The rowid and the values of the row that follows from a row of the source, if any does.
type Derive = dyn Fn(&RowKey, &[Value]) -> Option<(i64, Vec<Value>)> + Send + Sync;

/// A table with a row for each row of another. What the selected changes did to it is not reverted.
pub struct DerivedTable {
    /// Its schema.
    pub table: Arc<Table>,
    /// The id of the other table.
    pub source: u32,
    /// Computes its rows.
    pub derive: Box<Derive>,
}

/// The writes to derived tables in one transaction.
#[derive(Default)]
pub(super) struct DerivedWrites {
    deletes: Vec<Operation>,
    puts: Vec<Operation>,
}

impl DerivedWrites {
    /// Adds what follows from a row of the source. Returns about its size.
    pub(super) fn add(&mut self, derived: &DerivedTable, revert: &Revert) -> usize {
        let DerivedTable { table, derive, .. } = derived;
        let old = revert.current.as_ref().and_then(|row| derive(&revert.key, &row.values));
        let new = revert.target.as_ref().and_then(|values| derive(&revert.key, values));
        if old == new {
            return 0;
        }
        if let Some((rowid, _)) = old.filter(|(rowid, _)| new.as_ref().is_none_or(|(own, _)| own != rowid)) {
            self.deletes.push(Operation::Delete {
                table: table.name.clone(),
                row_id: rowid.to_string(),
                if_exists: true,
            });
        }
        let Some((rowid, values)) = new else { return 0 };
        let bytes = values.iter().map(Value::size).sum();
        let cells = table.columns.iter().zip(values).map(|(column, value)| (column.name.clone(), Cell::Exact(value)));
        let (table, row_id) = (table.name.clone(), rowid.to_string());
        self.puts.push(Operation::Put { table, row_id, cells: cells.collect(), mode: PutMode::Replace });
        bytes
    }

    /// The deletions come first, as rows may exchange their rowids.
    pub(super) fn into_operations(self) -> impl Iterator<Item = Operation> {
        self.deletes.into_iter().chain(self.puts)
    }
}

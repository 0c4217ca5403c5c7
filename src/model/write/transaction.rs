//! Transactions: their conditions, operations and results.

use serde::{Deserialize, Serialize};

use crate::{Cell, Code, Failure, Filter, Ids, PutMode, Value};

/// The most operations and the most conditions of a transaction; also the most rows in one batch of a bulk change.
pub const MAX_OPERATIONS: usize = 1_024;

/// The most bytes of a transaction: of its request, and of the rows that it reads and writes.
pub const MAX_TRANSACTION_BYTES: usize = 4 << 20;

/// A condition on one row before a transaction (`condition_failed`, `revision_mismatch`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Check {
    /// The table's name.
    pub table: String,
    /// The row id as text.
    pub row_id: String,
    /// Whether the row must exist or must be absent; `None` if either is fine.
    pub exists: Option<bool>,
    /// The required revision of the row's last change.
    pub revision: Option<u64>,
    /// Filters that the row must pass; any filter requires that the row exists.
    pub filters: Vec<Filter>,
}

/// The schema that a write was made for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SchemaVersion {
    /// The table's name.
    pub table: String,
    /// The table's id.
    pub id: u32,
    /// The revision of the last change to its schema.
    pub revision: u64,
}

/// One operation of a transaction.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Operation {
    /// Inserts, replaces or updates a row.
    Put {
        /// The table's name.
        table: String,
        /// The row id as text.
        row_id: String,
        /// Values by column name; each name at most once.
        cells: Vec<(String, Cell)>,
        /// How an existing row is treated.
        mode: PutMode,
    },
    /// Deletes a row.
    Delete {
        /// The table's name.
        table: String,
        /// The row id as text.
        row_id: String,
        /// Whether a missing row is ignored.
        if_exists: bool,
    },
    /// Reads a row.
    Get {
        /// The table's name.
        table: String,
        /// The row id as text.
        row_id: String,
    },
}

impl Operation {
    /// The table and the row id.
    pub fn place(&self) -> (&str, &str) {
        match self {
            Operation::Put { table, row_id, .. }
            | Operation::Delete { table, row_id, .. }
            | Operation::Get { table, row_id } => (table, row_id),
        }
    }
}

/// The result of one operation of a transaction.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct OperationResult {
    /// Its effect.
    pub done: OperationEffect,
    /// The type of the table's row ids.
    pub ids: Ids,
}

/// The effect of one operation of a transaction.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum OperationEffect {
    /// The row was created.
    Inserted,
    /// The row was replaced.
    Replaced,
    /// Some columns of the row were changed.
    Updated,
    /// The row was deleted.
    Deleted,
    /// The row to delete did not exist.
    Absent,
    /// The row that was read; `None` if it does not exist.
    Read(Option<ReadRow>),
}

/// A row as read by a transaction.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ReadRow {
    /// The id: `Int` in a table with `id:int`, else `Text`.
    pub id: Value,
    /// The columns in declared order.
    pub data: Vec<(String, Value)>,
    /// The revision of the row's last change; the transaction's own if it has changed the row.
    pub revision: u64,
}

/// A bulk change: what happens to each row.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Change {
    /// Sets these columns; the others keep their values.
    Update(Vec<(String, Cell)>),
    /// Deletes the row.
    Delete,
}

/// Refuses a transaction with too many conditions or operations.
///
/// # Errors
/// `too_large`.
pub fn check_transaction(conditions: usize, operations: usize) -> Result<(), Failure> {
    for (count, what) in [(conditions, "conditions"), (operations, "operations")] {
        if count > MAX_OPERATIONS {
            let message = format!(
                "the transaction has {count} {what}; at most {MAX_OPERATIONS} are allowed; nothing was written"
            );
            return Err(Failure::new(Code::TooLarge, message).hint("split it, or import rows that need no transaction"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_transaction_has_so_many_parts() {
        assert_eq!(check_transaction(MAX_OPERATIONS, MAX_OPERATIONS), Ok(()));
        let failure = check_transaction(0, MAX_OPERATIONS + 1).unwrap_err();
        assert!(failure.message.contains("1025 operations"), "{}", failure.message);
        assert_eq!(check_transaction(MAX_OPERATIONS + 1, 0).map_err(|f| f.code), Err(Code::TooLarge));
    }
}

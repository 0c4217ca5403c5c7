//! The answer to a list of operations on rows.

use ddb_model::{Effect, Failure, Operation, Write};
use ddb_protocol::Transacted;

/// The table and the row of each operation.
pub(crate) fn targets(write: &Write) -> Vec<(String, String)> {
    let (Write::Transaction { operations, .. } | Write::KeyedTransaction { operations, .. }) = write else {
        return Vec::new();
    };
    operations.iter().map(Operation::place).map(|(table, row)| (table.into(), row.into())).collect()
}

/// The results of the operations, with row ids in place of keys.
pub(crate) fn transacted(targets: Vec<(String, String)>, effect: Effect, revision: u64) -> Result<Transacted, Failure> {
    match effect {
        Effect::Transacted(results) => Ok(Transacted::new(targets, results, revision)),
        Effect::TransactedByKey(results, row_ids) => {
            Ok(Transacted::new(targets.into_iter().map(|(table, _)| table).zip(row_ids).collect(), results, revision))
        }
        other => Err(Failure::internal(format!("a transaction was answered with {other:?}"))),
    }
}

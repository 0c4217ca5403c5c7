//! The answers to writes.

use serde::{Deserialize, Serialize};

use crate::{Failure, Ids, OperationResult, ReadRow, ScriptAnswer, Table, TableOption, Value};

/// The result of an import.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Counts {
    /// Rows that were new.
    pub inserted: u64,
    /// Rows that were replaced.
    pub replaced: u64,
    /// Existing rows that were left unchanged.
    pub skipped: u64,
}

impl Counts {
    /// The number of all rows.
    pub fn rows(&self) -> u64 {
        self.inserted + self.replaced + self.skipped
    }

    /// Adds the counts of a later part.
    pub fn add(&mut self, more: Counts) {
        self.inserted += more.inserted;
        self.replaced += more.replaced;
        self.skipped += more.skipped;
    }
}

/// The effect of a write.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Effect {
    /// The table was created, with this schema.
    Created(Table),
    /// The table was dropped.
    Dropped,
    /// The row was created; its table has ids of this type.
    Inserted(Ids),
    /// The row was changed.
    Updated(Ids),
    /// The row was deleted.
    Deleted(Ids),
    /// The rows of an import were written.
    Imported(Counts),
    /// The result of each operation of a transaction.
    Transacted(Vec<OperationResult>),
    /// The rows of a bulk change were changed.
    Changed {
        /// The number of rows.
        rows: u64,
        /// The last row id checked, as text; `None` if there were no rows.
        through: Option<String>,
        /// Whether this was the last batch.
        last: bool,
    },
    /// The table's columns or indexes were changed; this is the new schema.
    Altered(Table),
    /// A step was done: of building an index, changing types, or a restore.
    Built,
    /// The table's schema will change once all rows are checked and fit; this is the current one.
    Altering(Table),
    /// A script was applied.
    Scripted {
        /// Its answer, if the request has an idempotency key.
        answer: Option<ScriptAnswer>,
        /// The position of the choice that took effect, if it has any.
        choice: u32,
    },
    /// A row was inserted with this generated id.
    InsertedNew(Value),
    /// Rows were taken, in their new state, or in their last state if they were deleted.
    Taken(Vec<ReadRow>),
    /// Row ids were reserved, beginning with this one.
    ReservedIds(i64),
    /// As `Created` or `Altered`, for a schema with options, which are not stored with it.
    Defined(Table, Vec<TableOption>),
    /// Dropped tables were brought back.
    Undropped {
        /// Their names.
        tables: Vec<String>,
        /// The number of their rows.
        rows: u64,
    },
    /// As `Transacted`, with the row id of each result; it is empty if there is no such row.
    TransactedByKey(Vec<OperationResult>, Vec<String>),
    /// An attempt was fenced, or found to have committed.
    Fenced(crate::FenceResult),
}

/// The answer to a successful write.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Applied {
    /// The position of the write among all writes of its group: 1, 2, 3 …
    pub revision: u64,
    /// Its effect.
    pub effect: Effect,
}

/// The answer to any write that went through the log.
pub type Answer = Result<Applied, Failure>;

//! Scripts: the changes that SQL statements make, as they are in the log.
//!
//! A node has run the statements over a view of the tables, and their changes are a list of ordinary writes. These only
//! take effect if everything that the statements read is still unchanged.

use serde::{Deserialize, Serialize};

use crate::{Cell, Failure, Filter, KeyRange, RowKey, SqlColumn, Value, Write};

/// The most rows of a table that are checked one by one for a script. If it has read more, the changes since its
/// revision are compared with its `RangeRead`s; in edition 2 only the rows that it changes are checked.
pub const MAX_SEEN_ROWS: usize = 1_024;

/// The most rows that a script may change before it is large.
pub const MAX_SCRIPT_ROWS: usize = 10_000;
/// The time for a large transaction whose user has set none.
pub const LARGE_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(300);

/// The largest answer that is stored under an idempotency key, in bytes.
pub const MAX_KEPT_ANSWER: usize = 256 << 10;

/// The statements of a request, reduced to what has to be applied.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Script {
    /// The revision that the statements read.
    pub revision: u64,
    /// What they read, by table.
    pub seen: Vec<Seen>,
    /// Their changes of rows, tables and indexes, in order.
    #[serde(deserialize_with = "super::write::inner_write")]
    pub steps: Vec<Write>,
    /// Alternatives to `steps`: the first one whose row is unchanged takes effect.
    pub choices: Vec<Choice>,
    /// Their answer, to be stored; only for a request with an idempotency key.
    pub answer: Option<ScriptAnswer>,
}

impl Script {
    /// A script that reads and changes nothing.
    pub fn empty() -> Script {
        Script { revision: 0, seen: Vec::new(), steps: Vec::new(), choices: Vec::new(), answer: None }
    }

    /// Every write that it may apply: its steps, and those of all its choices.
    pub fn writes(&self) -> impl Iterator<Item = &Write> {
        self.steps.iter().chain(self.choices.iter().flat_map(|choice| &choice.steps))
    }

    /// The write that applies it. For a queue, `filters` are those that its rows pass.
    pub fn into_write(self, filters: Vec<Filter>) -> Write {
        let (takes, script) = (!self.choices.is_empty(), Box::new(self));
        if takes { Write::TakeNext { script, filters } } else { Write::Script(script) }
    }

    /// As `into_write`, for a script that may depend on more than it lists as seen.
    pub fn into_checked_write(self, filters: Vec<Filter>, reads: Vec<RangeRead>, guards: Vec<Guard>) -> Write {
        if reads.is_empty() && guards.is_empty() {
            return self.into_write(filters);
        }
        Write::CheckedScript { script: Box::new(self), filters, reads, guards }
    }
}

/// A condition without which a script is a `conflict`. Since edition 3.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Guard {
    /// No table or view was created, altered, renamed or dropped: all schemas still have this fingerprint.
    Schemas(u64),
    /// The table has never had this integer row id, or a higher one.
    UnusedId {
        /// The table's name.
        table: String,
        /// The first id that the script has generated.
        id: i64,
    },
    /// A row was written after the script's revision, and has the values that the script has expected of that write.
    Row {
        /// The table's name. It is among those that the script has seen.
        table: String,
        /// The row.
        key: RowKey,
        /// The hash of its stored values.
        digest: u128,
    },
    /// `PRAGMA user_version` still has this value. Since edition 4.
    UserVersion(i32),
    /// No repetition has fenced this attempt; otherwise the script is refused for good. It then claims the key. Since
    /// edition 8.
    Attempt {
        /// The key of the attempt.
        key: crate::AttemptKey,
        /// The encoded answer for a repetition, or one for each choice. It is empty if none is kept.
        answers: Vec<bytes::Bytes>,
    },
}

/// A step that only scripts have. Since edition 3.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum ScriptStep {
    /// Gives a row another id. For foreign keys that is an update.
    MoveRow {
        /// The table's name.
        table: String,
        /// The row id as text.
        row_id: String,
        /// The new one.
        new_id: String,
        /// All values by column name.
        cells: Vec<(String, Cell)>,
    },
    /// It is a `conflict` if the numbered column of a table has ever had this number, or a higher one. In a table without
    /// such a column, generated row ids follow it.
    ClaimNumber {
        /// The table's name.
        table: String,
        /// The number.
        number: i64,
    },
    /// Sets how foreign keys work in the steps that follow.
    SetKeyMode(KeyMode),
    /// Describes the whole script. Since edition 4, as are the following.
    Header(Box<crate::ScriptHeader>),
    /// Steps that earlier log entries have brought.
    Staged(crate::StagedSteps),
    /// Sets whether the following steps include what triggers and the actions of foreign keys do.
    SetTriggersHandled(bool),
    /// Deletes a row, which the history shows as expired.
    #[expect(missing_docs, reason = "the comment of the variant explains its fields")]
    ExpireRow { table: String, row_id: String },
    /// Builds the new indexes of a table and checks its new constraints, in at most this many steps.
    #[expect(missing_docs, reason = "the comment of the variant explains its fields")]
    ValidateRows { table: String, steps: u32 },
    /// Notes in the history that the script reverts the migration after `start` and up to `end`. Since edition 7.
    #[expect(missing_docs, reason = "the comment of the variant explains its fields")]
    NoteUndo { start: u64, end: u64 },
    /// Lets the following steps leave children without their parent table, while `KeyMode::is_off`. Since edition 8.
    AllowMissingParents,
    /// Sets whether `sqlite_sequence` lists a table while that has used no id. Since edition 8.
    #[expect(missing_docs, reason = "the comment of the variant explains its fields")]
    ListSequence { table: String, is_listed: bool },
}

impl ScriptStep {
    /// The table that it concerns.
    pub fn table(&self) -> Option<&str> {
        match self {
            ScriptStep::MoveRow { table, .. } | ScriptStep::ClaimNumber { table, .. } => Some(table),
            ScriptStep::ExpireRow { table, .. } | ScriptStep::ValidateRows { table, .. } => Some(table),
            ScriptStep::ListSequence { table, .. } => Some(table),
            ScriptStep::SetKeyMode(_)
            | ScriptStep::Header(_)
            | ScriptStep::Staged(_)
            | ScriptStep::NoteUndo { .. }
            | ScriptStep::AllowMissingParents
            | ScriptStep::SetTriggersHandled(_) => None,
        }
    }
}

/// How foreign keys work.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyMode {
    /// No actions run, and all keys are checked at the end of the transaction: `PRAGMA foreign_keys = OFF`.
    pub is_off: bool,
    /// All keys are checked at the end of the transaction: `PRAGMA defer_foreign_keys = ON`.
    pub is_deferred: bool,
}

/// A row that a script takes if it is still unchanged.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Choice {
    /// The table's name.
    pub table: String,
    /// The row.
    pub row: RowKey,
    /// The writes that take the row.
    #[serde(deserialize_with = "super::write::inner_write")]
    pub steps: Vec<Write>,
    /// The answer, to be stored; only for a request with an idempotency key.
    pub answer: Option<Vec<SqlResult>>,
}

/// The answer of a request: a result per statement, or the error.
pub type ScriptAnswer = Result<Vec<SqlResult>, Failure>;

/// The result of a statement.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct SqlResult {
    /// The columns of its rows.
    pub columns: Vec<SqlColumn>,
    /// Its rows.
    pub rows: Vec<Vec<Value>>,
    /// The number of changed rows; `None` for a statement that only reads.
    pub changed: Option<u64>,
}

impl SqlResult {
    /// Approximate size in memory, in bytes.
    pub fn bytes(&self) -> usize {
        let names: usize = self.columns.iter().map(|column| 8 + column.name.len()).sum();
        names + self.rows.iter().flatten().map(Value::size).sum::<usize>()
    }
}

/// The action of a statement, for a dry run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SqlAction {
    /// `select`, `insert`, `create_table` and the like.
    pub action: &'static str,
    /// The table that it changes, or the index that it drops.
    pub name: Option<String>,
    /// Whether it affects all rows of the table.
    pub all_rows: bool,
    /// What it does to the schema, in words for people; `None` if it only reads or writes rows.
    pub schema_change: Option<String>,
    /// The column that it drops.
    pub dropped_column: Option<String>,
}

/// What a script read of one table.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seen {
    /// The table's name.
    pub table: String,
    /// Its id; `None` if there was no such table.
    pub id: Option<u32>,
    /// Rows that existed.
    pub there: Vec<RowKey>,
    /// Rows that did not exist.
    pub absent: Vec<RowKey>,
    /// Parts of the table that were read.
    pub parts: Vec<SeenPart>,
}

/// A part of a table that was read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SeenPart {
    /// The index whose entries were read, by id; `None` for rows in the order of their ids.
    pub index: Option<u32>,
    /// Its bounds.
    pub range: KeyRange,
    /// The number of rows in it.
    pub rows: u64,
}

/// Rows that a script has read: those in some ranges that pass some filters. It may describe more rows than were read.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RangeRead {
    /// The table's name. It is among those that the script has seen.
    pub table: String,
    /// The index whose entries were read, by id; `None` for rows in the order of their ids.
    pub index: Option<u32>,
    /// The ranges, in order and without overlaps.
    pub ranges: Vec<KeyRange>,
    /// The filters.
    pub filters: Vec<Filter>,
}

impl RangeRead {
    /// Whether the key of a row or an index entry is in one of its ranges.
    pub fn contains(&self, key: &[u8]) -> bool {
        let before = &self.ranges[..self.ranges.partition_point(|range| range.from.as_slice() <= key)];
        before.last().is_some_and(|range| range.to.as_deref().is_none_or(|to| key < to))
    }
}

//! What only a driver learns from a write: the counts that its connection keeps, and SQLite's code for `RESTRICT`.

use super::Executor;
use crate::errors::SqlError;
use ddb_model::{Action, Code, Failure, Reason, SqlResult, Value};

/// What a driver learns about a statement, besides its result.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DriverCounts {
    /// `last_insert_rowid()` after it.
    pub last_insert_rowid: Option<i64>,
    /// The number of rows that triggers and foreign keys have changed.
    pub indirect_changes: u64,
    /// The number of rows that it has read. It is only counted for the steps of a batch, and for repeated ones.
    pub rows_read: u64,
}

impl DriverCounts {
    /// The answer of a single statement is stored, and sent to other nodes, as a list of results. There the counts are a
    /// second result.
    pub fn encode(self) -> SqlResult {
        let mut row = vec![self.last_insert_rowid.map_or(Value::Null, Value::Int)];
        if self.indirect_changes > 0 {
            row.push(Value::Int(self.indirect_changes.cast_signed()));
        }
        SqlResult { rows: vec![row], ..SqlResult::default() }
    }

    /// Reads the counts in the answer of a single statement. `None` if it has left those of its connection as they were.
    pub fn decode(answer: &[SqlResult]) -> Option<DriverCounts> {
        let row = answer.get(1)?.rows.first()?;
        let integer =
            |position: usize| if let Some(Value::Int(number)) = row.get(position) { Some(*number) } else { None };
        let indirect_changes = integer(1).map_or(0, i64::unsigned_abs);
        Some(DriverCounts { last_insert_rowid: integer(0), indirect_changes, rows_read: 0 })
    }
}

impl Executor<'_> {
    /// Runs a statement of a batch, or a repeated one.
    pub(in crate::transaction) fn run_counted(&mut self) -> Result<(SqlResult, DriverCounts), SqlError> {
        let read_before = self.cancellation.scans.rows();
        let action_rows = self.draft.action_rows();
        let result = self.run_statements()?.pop().unwrap_or_default();
        let rows_read = self.cancellation.scans.rows() - read_before;
        Ok((result, DriverCounts { rows_read, ..self.counts_since(action_rows) }))
    }

    /// Runs a driver's statement, and returns its answer, with the counts if the connection has anything to take over.
    pub(super) fn run_for_driver(&mut self) -> Result<Vec<SqlResult>, SqlError> {
        let action_rows = self.draft.action_rows();
        let mut answer = self.run_statements()?;
        let counts = self.counts_since(action_rows);
        if counts.indirect_changes > 0 || self.statements.is_insert() {
            answer.push(counts.encode());
        }
        Ok(answer)
    }

    /// The counts after a statement, before which the draft had counted `action_rows`.
    fn counts_since(&self, action_rows: usize) -> DriverCounts {
        let mut counts = DriverCounts { last_insert_rowid: self.last.rowid(), ..DriverCounts::default() };
        if self.statements.all.len() == 1 && !self.statements.declare() {
            counts.indirect_changes =
                self.firing.changed_rows + self.draft.action_rows().saturating_sub(action_rows) as u64;
        }
        counts
    }

    /// The error of a write of rows. SQLite runs `RESTRICT` as a trigger, and reports it so. Only that action fails before
    /// the end of the statement.
    pub(super) fn with_restrict_code(&self, error: SqlError) -> SqlError {
        match error {
            SqlError::Refused(failure) if self.settings.is_driver && self.is_of_restricting_key(&failure) => {
                Failure { code: Code::TriggerViolation, ..failure }.into()
            }
            error => error,
        }
    }

    fn is_of_restricting_key(&self, failure: &Failure) -> bool {
        let Some(Reason::StillReferenced { table, constraint, .. }) = failure.reason() else { return false };
        self.draft.view().schema_for_write(table).is_some_and(|child| {
            let mut keys = child.foreign_keys().filter(|key| key.name == **constraint);
            keys.any(|key| [key.on_delete, key.on_update].contains(&Action::Restrict))
        })
    }
}

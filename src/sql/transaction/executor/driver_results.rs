//! What only a driver learns from a write: the counts that its connection keeps, and SQLite's code for `RESTRICT`.

use super::Executor;
use crate::errors::SqlError;
use ddb_model::{Action, Code, Failure, Reason, SqlResult, Value};

/// The number of rows that triggers and foreign keys have changed, from the results of one statement of a driver.
pub fn indirect_changes(results: &[SqlResult]) -> i64 {
    match results.get(1).and_then(|counts| counts.rows.first()?.get(1)) {
        Some(Value::Int(rows)) => *rows,
        _ => 0,
    }
}

impl Executor<'_> {
    /// The result that follows that of a write, if the connection has anything to take over: `last_insert_rowid()`, and then
    /// any `indirect_changes`. The draft had counted `action_rows` before the write.
    pub(super) fn connection_counts(&self, action_rows: usize) -> Option<SqlResult> {
        let indirect = self.firing.changed_rows + self.draft.action_rows().saturating_sub(action_rows) as u64;
        let has_indirect = indirect > 0 && self.statements.all.len() == 1 && !self.statements.declare();
        (has_indirect || self.statements.is_insert()).then(|| {
            let mut counts = self.last.to_result();
            counts.rows[0].extend(has_indirect.then_some(Value::Int(indirect.cast_signed())));
            counts
        })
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

//! Runs the steps of a driver's `executemany` in one turn of their transaction.
//!
//! The steps of a plain `INSERT` become one batch of rows (`dml/repeated_insert`). Others run one after the other, as if each
//! had been sent alone. The turn ends before a step that fails, which its driver then runs alone. So no error has to be
//! traced to its step, and one that ends the transaction does that at the right place.

use std::sync::Arc;

use super::executor::{Executor, indirect_changes};
use super::interactive::InteractiveTransaction;
use crate::errors::SqlError;
use crate::limits::QueryCancellation;
use crate::parse::Statements;
use ddb_model::{SqlParams, SqlQuery, SqlResult, Value};

/// A turn ends once its steps have read or changed so many rows. Rights and locks are checked between turns.
const MAX_TURN_ROWS: u64 = 10_000;

impl InteractiveTransaction {
    /// Runs the first of `Statements::repeats`. The result has a row for each: the number of rows that it has changed,
    /// `last_insert_rowid()` after it, the number of rows that it has read, and its `indirect_changes`.
    pub(super) fn run_repeats(
        &mut self,
        statements: &Statements,
        cancellation: &Arc<QueryCancellation>,
    ) -> Result<Vec<SqlResult>, SqlError> {
        if statements.is_insert()
            && let Some(results) = self.try_statements(statements, cancellation)?
        {
            return Ok(results);
        }
        let mut context = statements.context;
        let mut counts = Vec::with_capacity(statements.repeats.len());
        let mut all_changed = 0;
        let mut all_read = 0;
        for arguments in &*statements.repeats {
            let query = SqlQuery { text: statements.text.to_string(), params: SqlParams::Listed(arguments.clone()) };
            let mut step = Statements::parse_until(&query, cancellation)?;
            step.context = context;
            let Some(results) = self.try_statements(&step, cancellation)? else { break };
            let changed = results.first().and_then(|result| result.changed).unwrap_or(0);
            let read = cancellation.scans().values().map(|scan| scan.rows).sum::<u64>() - all_read;
            context.changes = u32::try_from(changed).unwrap_or(u32::MAX);
            context.last_insert_rowid = self.inner.workspace.last.rowid();
            let rowid = context.last_insert_rowid.map_or(Value::Null, Value::Int);
            counts.push(vec![
                Value::Int(changed.cast_signed()),
                rowid,
                Value::Int(read.cast_signed()),
                Value::Int(indirect_changes(&results)),
            ]);
            all_changed += changed;
            all_read += read;
            if all_changed + all_read >= MAX_TURN_ROWS {
                break;
            }
        }
        Ok(vec![SqlResult { rows: counts, changed: Some(all_changed), ..SqlResult::default() }])
    }

    /// Runs statements; `None` if they were refused and undone. If the transaction has to become large, the whole turn fails.
    fn try_statements(
        &mut self,
        statements: &Statements,
        cancellation: &Arc<QueryCancellation>,
    ) -> Result<Option<Vec<SqlResult>>, SqlError> {
        let savepoint = self.savepoints.len();
        self.savepoint();
        let results = match self.inner.with_executor(statements, cancellation, Executor::run) {
            Err(SqlError::Refused(failure)) if !failure.needs_large_transaction() => {
                self.restore(savepoint).map(|()| None)
            }
            results => results.map(Some),
        };
        self.release(savepoint);
        results
    }
}

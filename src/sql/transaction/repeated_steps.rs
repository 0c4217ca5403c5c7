//! Runs the steps of a driver's `executemany` in one turn of their transaction.
//!
//! The steps of a plain `INSERT` become one batch of rows (`dml/repeated_insert`). Others run one after the other, as if each
//! had been sent alone. The turn ends before a step that fails, which its driver then runs alone. So no error has to be
//! traced to its step, and one that ends the transaction does that at the right place.

use std::sync::Arc;

use super::executor::Executor;
use super::interactive::InteractiveTransaction;
use super::work::WorkResult;
use crate::errors::SqlError;
use crate::limits::QueryCancellation;
use crate::parse::Statements;
use ddb_model::{SqlParams, SqlQuery, Value};

/// A turn ends once its steps have read or changed so many rows. Rights and locks are checked between turns.
const MAX_TURN_ROWS: u64 = 10_000;

impl InteractiveTransaction {
    /// Runs a statement with the first of these lists of arguments. The result tells how many steps have run.
    pub(super) fn run_repeated(
        &mut self,
        statement: &Statements,
        steps: &[Vec<Value>],
        cancellation: &Arc<QueryCancellation>,
    ) -> Result<WorkResult, SqlError> {
        if statement.is_insert()
            && let Some(inserted) = self.attempt(statement, cancellation, |executor| executor.insert_repeated(steps))?
        {
            return Ok(inserted);
        }
        let mut context = statement.context;
        let mut done = WorkResult::default();
        let mut rows = 0;
        for arguments in steps {
            let query = SqlQuery { text: statement.text.to_string(), params: SqlParams::Listed(arguments.clone()) };
            let mut step = Statements::parse_until(&query, cancellation)?;
            step.context = context;
            let Some((result, counts)) = self.attempt(&step, cancellation, |executor| executor.run_counted())? else {
                break;
            };
            let changed = result.changed.unwrap_or(0);
            context.changes = u32::try_from(changed).unwrap_or(u32::MAX);
            context.last_insert_rowid = counts.last_insert_rowid;
            done.results.push(result);
            done.counts.push(counts);
            rows += changed + counts.rows_read;
            if rows >= MAX_TURN_ROWS {
                break;
            }
        }
        Ok(done)
    }

    /// Runs a statement; `None` if it was refused and undone. If the transaction has to become large, the whole turn fails.
    fn attempt<T>(
        &mut self,
        statement: &Statements,
        cancellation: &Arc<QueryCancellation>,
        run: impl FnOnce(&mut Executor<'_>) -> Result<T, SqlError>,
    ) -> Result<Option<T>, SqlError> {
        let savepoint = self.savepoints.len();
        self.savepoint();
        let result = match self.inner.with_executor(statement, cancellation, run) {
            Err(SqlError::Refused(failure)) if !failure.needs_large_transaction() => {
                self.restore(savepoint).map(|()| None)
            }
            result => result.map(Some),
        };
        self.release(savepoint);
        result
    }
}

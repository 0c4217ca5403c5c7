//! Finds the result columns of a statement without running it.

use std::sync::Arc;

use super::open_transaction::Transaction;
use crate::catalog::select_for;
use crate::dml::NewIds;
use crate::errors::SqlError;
use crate::limits::QueryCancellation;
use crate::parse::{Statement, Statements};
use crate::query::KeyCheck;
use ddb_model::{SqlColumn, TableRight};
use ddb_store::View;

/// The columns of the first statement.
///
/// # Errors
/// It is invalid, or names a table that the reader may not use.
pub fn describe(
    view: View,
    statements: &Statements,
    cancellation: &Arc<QueryCancellation>,
) -> Result<Vec<SqlColumn>, SqlError> {
    Transaction::begin(view, NewIds::new(String::new), 0)?.with_executor(statements, cancellation, |executor| {
        let session = executor.session.clone();
        Ok(match statements.all.first() {
            Some(Statement::Read(text)) => {
                session.prepare(select_for(text, &statements.context).as_ref().unwrap_or(text))?.columns.to_vec()
            }
            Some(Statement::CheckKeys(_)) => KeyCheck::columns(),
            Some(statement) if let Some(dml) = statement.dml().filter(|dml| !dml.is_numbering()) => {
                let table = executor.table(TableRight::Insert, &dml.table)?;
                executor.returning_query(&session, dml, &table)?.map(|query| query.columns.to_vec()).unwrap_or_default()
            }
            _ => Vec::new(),
        })
    })
}

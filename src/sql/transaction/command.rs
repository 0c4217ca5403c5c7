//! Commands on rows within an open transaction. They run by their own rules, not as SQL.

use super::executor::{Executor, check_keys};
use crate::{SqlError, add_defaults};
use ddb_model::column_name::quote;
use ddb_model::{Effect, Failure, Operation, PutMode, SqlParams, SqlQuery, SqlResult, Value, Write};
use ddb_store::RemoteFormats;

/// Statements that use the same tables in the same way as a command. They are routed, locked and audited in its place.
pub fn command_footprint(write: &Write) -> Result<SqlQuery, Failure> {
    let (Write::Transaction { checks, operations } | Write::KeyedTransaction { checks, operations, .. }) = write else {
        return Err(Failure::internal("this write cannot be part of an open transaction"));
    };
    let read = |table: &str| format!("SELECT 1 FROM {};", quote(table));
    let statement = |operation: &Operation| match operation {
        Operation::Put { table, mode: PutMode::Insert, .. } => format!("INSERT INTO {} DEFAULT VALUES;", quote(table)),
        Operation::Put { table, .. } => format!("UPDATE {} SET x = 0 WHERE 0;", quote(table)),
        Operation::Delete { table, .. } => format!("DELETE FROM {} WHERE 0;", quote(table)),
        Operation::Get { table, .. } => read(table),
    };
    let mut statements: Vec<String> =
        operations.iter().map(statement).chain(checks.iter().map(|check| read(&check.table))).collect();
    statements.dedup();
    Ok(SqlQuery { text: statements.concat(), params: SqlParams::Listed(Vec::new()) })
}

/// The effect of a command, from the results of its footprint.
pub fn command_effect(results: &[SqlResult]) -> Result<Effect, Failure> {
    match results.first().and_then(|result| result.rows.first()?.first()) {
        Some(Value::Bytes(effect)) if let Ok(effect) = postcard::from_bytes(effect) => Ok(effect),
        _ => Err(Failure::internal("a command has no result")),
    }
}

/// The remarks on a command, which follow its effect.
pub fn command_remarks(results: &[SqlResult]) -> impl Iterator<Item = String> {
    let values = results.first().and_then(|result| result.rows.first()).into_iter().flatten();
    values.filter_map(|value| if let Value::Text(remark) = value { Some(remark.clone()) } else { None })
}

impl Executor<'_> {
    pub(super) fn command(&mut self, mut write: Write) -> Result<SqlResult, SqlError> {
        let (view, now_ms) = (self.draft.view(), self.notes.now_ms);
        self.draft.check(std::slice::from_ref(&write))?;
        let mut warnings = view.prepare_input(&mut write, now_ms, &RemoteFormats::new(), &self.ids.text)??;
        warnings.refusal.take().map_or(Ok(()), Err)?;
        let remarks = std::mem::take(&mut warnings.remarks).into_iter().map(Value::Text);
        add_defaults(&view, &mut write, self.cancellation, now_ms)?;
        self.use_settings(self.statements.context)?;
        let effect = self.run_command(&write)?;
        check_keys(self.draft)?;
        warnings.into_vec().into_iter().for_each(|warning| self.notes.warn(warning));
        let effect = postcard::to_extend(&effect, Vec::new()).map_err(|error| Failure::internal(error.to_string()))?;
        Ok(SqlResult {
            rows: vec![[Value::Bytes(effect)].into_iter().chain(remarks).collect()],
            ..SqlResult::default()
        })
    }
}

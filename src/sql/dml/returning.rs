//! The rows that statements answer with: those of a SELECT, and those of RETURNING.

use std::sync::{Arc, OnceLock};

use rusqlite::types::ValueRef;
use sqlite3_parser::dialect::TokenType::TK_SELECT;

use super::set_subqueries::{has_random, selects_from};
use super::validate::misused_aggregate;
use crate::errors::SqlError;
use crate::parse::Dml;
use crate::query::{Prepared, Query, Session};
use crate::text::{Tokens, lex, quoted};
use crate::transaction::{Executor, Input, by_id, target};
use crate::values::value;
use ddb_model::{Code, ColumnType, Failure, MAX_TRANSACTION_BYTES, SqlResult, Table, Value};

/// The most that one query answers.
const MAX_ANSWER_BYTES: usize = 4 * MAX_TRANSACTION_BYTES;
/// The same in an open transaction, as for any response to a driver.
const MAX_READ_BYTES: usize = 128 << 20;
const READ_HINT: &str = "read the rows in pages";

/// The part of a `WritePlan` for RETURNING.
#[derive(Default)]
pub(super) struct ReturningPlan {
    query: OnceLock<Arc<Prepared>>,
    has_subquery: OnceLock<bool>,
}

/// The result of a statement that writes, as it grows.
#[derive(Default)]
pub(crate) struct Returning<'s> {
    /// The SELECT for one row.
    query: Option<Query<'s>>,
    /// What prepares it again for the first row, if it has common tables or random subqueries to compute then.
    deferred: Option<(&'s Session, Dml)>,
    rows: Vec<Vec<Value>>,
    changed: u64,
    /// Whether each row has to be added before the next is written, which a subquery would see.
    pub(super) is_row_by_row: bool,
}

impl Returning<'_> {
    /// Counts a written row, and adds what RETURNING gives for its current state.
    pub(super) fn add(&mut self, run: &mut Executor<'_>, table: &Table, row_id: &str) -> Result<(), SqlError> {
        self.changed += 1;
        if let Some((session, dml)) = self.deferred.as_ref().filter(|_| self.changed == 1) {
            let dml = run.compute_random(table, run.compute_deferred(dml, false)?)?;
            // The names of the columns come from the text as it was written.
            let columns = self.query.take().map(|query| query.columns).unwrap_or_default();
            self.query = run.returning_query(session, &dml, table)?;
            if let Some(query) = &mut self.query {
                query.columns = columns;
            }
        }
        if let Some(query) = &mut self.query {
            self.rows.extend(run.answer(query, &[(ColumnType::Text, &table.ids().value(row_id))])?);
        }
        Ok(())
    }

    /// The result for the rows that were added since the last call.
    pub(super) fn take(&mut self) -> SqlResult {
        let columns = self.query.as_ref().map(|query| query.columns.to_vec()).unwrap_or_default();
        SqlResult { columns, rows: std::mem::take(&mut self.rows), changed: Some(std::mem::take(&mut self.changed)) }
    }
}

impl Executor<'_> {
    /// Prepares the RETURNING of an INSERT or UPDATE. `is_valid` says that SQLite has accepted the statement.
    pub(crate) fn returning<'s>(
        &self,
        session: &'s Session,
        dml: &Dml,
        table: &Arc<Table>,
        is_valid: bool,
    ) -> Result<Returning<'s>, SqlError> {
        let Some(text) = &dml.returning else { return Ok(Returning::default()) };
        let plan = &self.plan(dml, table).returning;
        let mut query =
            self.planned_query(session, &plan.query, || self.query_of_results(session, dml, table, text))?;
        if !is_valid && has_rows(&mut query)? {
            return Err(misused_aggregate());
        }
        let has_subquery = *plan.has_subquery.get_or_init(|| lex(text).any(|(_, kind)| matches!(kind, Ok(TK_SELECT))));
        let has_tables = !dml.deferred_tables.is_empty();
        let is_random = has_subquery && (has_random(text) || has_random(&dml.with));
        let deferred = (has_tables || is_random).then(|| (session, dml.clone()));
        let is_row_by_row = has_tables || table.is_exact() && has_subquery;
        Ok(Returning { query: Some(query), deferred, is_row_by_row, ..Returning::default() })
    }

    /// The statement with the results of the random subqueries in its RETURNING. SQLite runs an uncorrelated one only
    /// once, unless it selects from the changed table.
    fn compute_random(&self, table: &Table, dml: Dml) -> Result<Dml, SqlError> {
        let Some(text) = dml.returning.clone() else { return Ok(dml) };
        let tokens = Tokens::new(&text, &self.env.budget)?;
        let found = self.random_subqueries(table, &dml, &tokens, |query| selects_from(&tokens, query, table))?;
        let returning = Some(self.with_constants(&dml.with, &text, &found)?);
        Ok(Dml { returning, ..dml })
    }

    /// The SELECT of RETURNING for one row. Until an id is bound, it only has a row if it aggregates.
    pub(crate) fn returning_query<'s>(
        &self,
        session: &'s Session,
        dml: &Dml,
        table: &Table,
    ) -> Result<Option<Query<'s>>, SqlError> {
        dml.returning.as_ref().map(|columns| self.query_of_results(session, dml, table, columns)).transpose()
    }

    fn query_of_results<'s>(
        &self,
        session: &'s Session,
        Dml { with, alias, .. }: &Dml,
        table: &Table,
        columns: &str,
    ) -> Result<Query<'s>, SqlError> {
        let prepare = |alias: &str| {
            self.prepare(
                session,
                &format!("{with} SELECT {columns} FROM {}{}", target(table, alias), by_id(table, alias)),
            )
        };
        // In RETURNING, SQLite knows the table by its own name, PostgreSQL by its alias.
        prepare(alias).or_else(|_| prepare(&quoted(&table.name)))
    }

    /// All rows of a SELECT, converted for an answer.
    pub(crate) fn answer(&mut self, query: &mut Query<'_>, inputs: &[Input<'_>]) -> Result<Vec<Vec<Value>>, SqlError> {
        self.answer_rows(query, inputs, false)
    }

    /// As `answer`. With `has_ids`, the first column has the ids of rows to change, which are no part of the answer.
    pub(crate) fn answer_rows(
        &mut self,
        query: &mut Query<'_>,
        inputs: &[Input<'_>],
        has_ids: bool,
    ) -> Result<Vec<Vec<Value>>, SqlError> {
        let (mut rows, mut bytes) = (Vec::new(), 0);
        let is_command = self.statements.all.is_empty();
        let is_open_read = self.is_interactive && !is_command && self.statements.writes_nothing();
        let limit =
            if is_open_read { ddb_memory::scaled(MAX_READ_BYTES).max(MAX_ANSWER_BYTES) } else { MAX_ANSWER_BYTES };
        self.bind(query, inputs)?;
        query.for_each(|row, columns| {
            self.answers.grow(size_of::<Vec<Value>>())?;
            let mut values = Vec::with_capacity(columns.len());
            for (at, column) in columns.iter().enumerate() {
                let value = row.get_ref(at).unwrap_or(ValueRef::Null);
                // The response to a driver is counted as it is written.
                let size = match is_open_read && self.statements.context.is_driver {
                    true => size_of::<Value>() + value.as_bytes().map_or(0, <[u8]>::len),
                    false => value::answer_bytes(value),
                };
                self.answers.grow(size).map_err(|failure| {
                    if is_open_read && failure.code == Code::TooLarge { failure.hint(READ_HINT) } else { failure }
                })?;
                values.push(if self.statements.context.is_driver {
                    value::verbatim(value)
                } else {
                    self.env.report.warn_of_text_as_bytes(column, value);
                    value::told(column.kind, value)
                });
            }
            bytes += values.iter().skip(has_ids.into()).map(Value::size).sum::<usize>();
            rows.push(values);
            self.steps.check_count(if has_ids { rows.len() } else { 0 })?;
            if bytes > limit { Err(answers_too_much(is_open_read.then_some(limit))) } else { Ok(()) }
        })?;
        Ok(rows)
    }
}

/// Whether a query has any row; meant for one that should have none.
pub(super) fn has_rows(query: &mut Query<'_>) -> Result<bool, SqlError> {
    let mut rows = 0;
    query.for_each(|_, _| {
        rows += 1;
        if rows > ddb_model::MAX_SCRIPT_ROWS { Err(misused_aggregate()) } else { Ok(()) }
    })?;
    Ok(rows > 0)
}

fn answers_too_much(read_limit: Option<usize>) -> SqlError {
    if let Some(limit) = read_limit {
        return Failure::new(Code::TooLarge, format!("the response is larger than {} MiB", limit >> 20))
            .hint(READ_HINT)
            .into();
    }
    Failure::new(Code::TooLarge, "the statements answer too much at once; nothing was written")
        .hint("send the SELECT alone: then its rows come as they are read")
        .into()
}

#[cfg(test)]
mod tests {
    use crate::transaction::Tables;

    #[test]
    fn only_an_uncorrelated_random_subquery_runs_once() {
        for kind in ["OFF", "EXACT"] {
            let tables = Tables::with(&format!(
                "-- ddb dump \nPRAGMA sqlite_types = {kind}; CREATE TABLE t (id INTEGER PRIMARY KEY, a INT)"
            ));
            for statement in [
                "INSERT INTO t VALUES (1, 0), (2, 0)",
                "INSERT INTO t VALUES (1, 0), (2, 0) ON CONFLICT DO UPDATE SET a = (SELECT random())",
                "UPDATE t SET a = 1",
            ] {
                let results = "a, (SELECT random()), (SELECT random() WHERE id), (SELECT random() FROM t)";
                let result = tables.write(&format!("{statement} RETURNING {results}")).unwrap().remove(0);
                let same = [0_usize, 1, 2, 3].map(|at| result.rows[0][at] == result.rows[1][at]);
                assert_eq!(same, [true, true, false, false], "{kind}: {statement}");
                assert_eq!(result.columns[1].name, "(SELECT random())");
            }
        }
    }
}

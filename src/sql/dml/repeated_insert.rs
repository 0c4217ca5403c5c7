//! Writes the steps of a driver's `executemany` as one batch of rows.
//!
//! Each step has to see the earlier ones, and has its foreign keys checked at its own end. A batch gives the same result
//! if no row can depend on another one of it, except by a conflict, which fails the whole batch. After any failure the
//! caller runs the steps one by one, which also finds the step to blame.

use sqlite3_parser::dialect::TokenType::{TK_VALUES, TK_VARIABLE};

use super::insert::{insert_places, insert_targets};
use super::listed_values::as_bound;
use super::new_values::{footprint, given_id};
use crate::errors::{SqlError, bad};
use crate::parse::{Insert, OnClash, Statement};
use crate::text::{Tokens, alike, position_of, words};
use crate::transaction::{DriverCounts, Executor, WorkResult};
use ddb_model::{Failure, SqlResult, Table, TableRight, Value};

fn needs_single_steps() -> Failure {
    bad("the steps have to run one by one")
}

/// For a `VALUES` of one row that has only numbered parameters, the index of each among the arguments.
fn argument_indexes(tokens: &Tokens<'_>) -> Option<Vec<usize>> {
    let values = tokens.inside(1).filter(|values| tokens.kind(0) == TK_VALUES && values.end + 1 == tokens.len())?;
    let index_of = |at: usize| position_of(&tokens.text(at)[1..])?.checked_sub(1);
    tokens
        .items(values)
        .map(|value| (value.len() == 1 && tokens.kind(value.start) == TK_VARIABLE).then(|| index_of(value.start))?)
        .collect()
}

impl Executor<'_> {
    /// Runs its only statement as one insert, with a row for each list of arguments.
    pub(crate) fn insert_repeated(&mut self, steps: &[Vec<Value>]) -> Result<WorkResult, SqlError> {
        let statements = self.statements;
        let [statement @ Statement::Insert(insert)] = &statements.all[..] else {
            return Err(needs_single_steps().into());
        };
        self.enter_statement(statement, statements.settings(0))?;
        let rowids = self.insert_steps(insert, steps)?;
        self.leave_statement(&SqlResult { changed: Some(rowids.len() as u64), ..SqlResult::default() })?;

        let result = SqlResult { changed: Some(1), ..SqlResult::default() };
        let counts = |last_insert_rowid| DriverCounts { last_insert_rowid, ..DriverCounts::default() };
        Ok(WorkResult {
            results: vec![result; rowids.len()],
            counts: rowids.into_iter().map(counts).collect(),
            command: None,
        })
    }

    /// Returns `last_insert_rowid()` after each step.
    fn insert_steps(&mut self, own: &Insert, steps: &[Vec<Value>]) -> Result<Vec<Option<i64>>, SqlError> {
        let table = self.table(TableRight::Insert, &own.dml.table)?;
        let places = insert_places(&table, own)?;
        let indexes = argument_indexes(&Tokens::new(own.rows.as_deref().unwrap_or_default(), &self.env.budget)?);
        let indexes = indexes.filter(|indexes| indexes.len() == places.len()).ok_or_else(needs_single_steps)?;
        if !own.upserts.is_empty() || own.dml.returning.is_some() || !self.has_independent_rows(&table)? {
            return Err(needs_single_steps().into());
        }

        let mut memory = self.env.budget.empty();
        let mut rows = Vec::with_capacity(steps.len());
        for arguments in steps {
            let value = |index: &usize| as_bound(arguments.get(*index).ok_or_else(needs_single_steps)?);
            let row: Vec<Value> = indexes.iter().map(value).collect::<Result<_, _>>()?;
            memory.grow(row.iter().map(footprint).sum())?;
            rows.push(row);
        }
        let mut targets = insert_targets(&table, places);
        self.apply_affinities(&table, &targets, &mut rows)?;
        self.generate_values(&table, &mut targets, &mut rows)?;

        let given: Vec<Option<String>> = rows.iter().map(|row| given_id(&table, &targets, row)).collect();
        // A generated id would depend on the given ones before it.
        if given.iter().any(Option::is_some) && given.iter().any(Option::is_none) {
            return Err(needs_single_steps().into());
        }
        let ids = self.with_ids(&table, given)?;
        self.write_new_rows(&table, &targets, &ids, (rows, memory))?;
        let rowid = |id: &String| if let Value::Int(rowid) = table.ids().value(id) { Some(rowid) } else { None };
        Ok(ids.iter().map(rowid).collect())
    }

    /// Whether a new row of this table has a rowid, and neither its values nor its parents can depend on the rows before it.
    fn has_independent_rows(&self, table: &Table) -> Result<bool, SqlError> {
        for (_, sql) in table.computed_defaults() {
            if words::ask_for_last_write(&Tokens::new(sql, &self.env.budget)?) {
                return Ok(false);
            }
        }
        Ok(table.has_rowid()
            && table.auto_column().is_none()
            && table.full_text().is_none()
            && !table.has_triggers()
            && self.on_clash(table) == OnClash::Refuse
            && table.foreign_keys().all(|key| !alike(&key.table, &table.name)))
    }
}

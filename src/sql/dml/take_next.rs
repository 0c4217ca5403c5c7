//! Takes the next row of a queue: an UPDATE or DELETE of the first row that a SELECT finds. The script offers several
//! rows, and the first one that is still unchanged is taken when it is applied. So concurrent workers get different
//! rows, and few of them have to try again.

use std::sync::Arc;

use super::new_values::Layout;
use super::update_delete::delete;
use crate::catalog::place;
use crate::errors::SqlError;
use crate::parse::{Constant, Delete, Next, Statement, Test, Update};
use crate::transaction::{Executor, id_of};
use crate::values::value::text_of;
use ddb_model::{Choice, ColumnType, Failure, Filter, KeyMode, Op, RowKey, SqlResult, Table, TableRight, Value, Write};

/// Rows of a queue to offer.
#[derive(Default)]
pub(crate) struct Taken {
    pub(crate) choices: Vec<Choice>,
    /// The answer for each choice.
    pub(crate) answers: Vec<Vec<SqlResult>>,
    /// Filters that each row passes as long as it is in the queue.
    pub(crate) filters: Vec<Filter>,
}

/// The id of a row, the write that takes it, and its result.
type Offer = (String, Write, SqlResult);

impl Executor<'_> {
    /// The first rows of a queue, at most `most`, each with the write that takes it. `None` if there are none, or if the
    /// statement is more complex.
    pub(crate) fn take_next(&mut self, statement: &Statement, most: usize) -> Result<Option<Taken>, SqlError> {
        let (dml, next) = match statement {
            Statement::Update(own) => (&own.dml, &own.selection.next),
            Statement::Delete(own) => (&own.dml, &own.selection.next),
            _ => return Ok(None),
        };
        let (table, session) = (self.table(TableRight::Write, &dml.table)?, self.session.clone());
        let compares_ids = |next: &&Next| next.columns.iter().all(|column| matches!(place(&table, column), Ok(None)));
        let Some(next) = next.as_ref().filter(compares_ids) else { return Ok(None) };
        if self.draft.view().reaches_triggers(&table.name)? {
            return Ok(None);
        }
        let first_rows = format!("{} LIMIT {most}", next.rows);
        let mut query = self.prepare(&session, &first_rows)?;
        let rows = self.answer(&mut query, &[])?;
        // Whether the statement is refused then depends on its first row alone.
        if !rows.is_empty() && self.audit(&query, Layout::Keyed, &[], None)?.is_some() {
            return Ok(None);
        }
        let rank = |id: &str| rows.iter().position(|row| text(&row[0]) == id);
        let selection = format!(" WHERE {}.{} IN ({first_rows})", dml.alias, id_of(&table));
        let offers = match statement {
            Statement::Update(own) if !rows.is_empty() => self.update_offers(&table, own, &selection, rank)?,
            Statement::Delete(own) if !rows.is_empty() => self.delete_offers(&table, own, &selection, rank)?,
            _ => Vec::new(),
        };
        // What keys do for one row may depend on the others, which are not taken with it.
        if self.draft.has_key_work() || self.statements.settings(0).key_mode != KeyMode::default() {
            return Ok(None);
        }
        let mut taken = Taken { filters: self.filters(&table, next), ..Taken::default() };
        for (row_id, write, result) in offers {
            taken.choices.push(choice(&table, &row_id, write)?);
            taken.answers.push(vec![result]);
        }
        // The chosen row is checked on its own.
        self.env.reads.iter().for_each(|reads| reads.forget(&table));
        Ok(Some(taken).filter(|taken| !taken.choices.is_empty()))
    }

    fn update_offers(
        &mut self,
        table: &Arc<Table>,
        own: &Update,
        selection: &str,
        rank: impl Fn(&str) -> Option<usize>,
    ) -> Result<Vec<Offer>, SqlError> {
        let (session, mut offers) = (self.session.clone(), Vec::new());
        let mut returning = self.returning(&session, &own.dml, table, self.check_update(table, own)?)?;
        let mut source = self.update_query(&session, table, (own, &own.set.values), selection)?;
        if source.targets.id.is_some() {
            return Ok(offers);
        }
        let (mut rows, _memory) = self.compute(table, &mut source, &[])?;
        rows.sort_by_cached_key(|values| rank(&text(&values[0])));
        for values in rows {
            let (row_id, write) = self.changing(table, text(&values[0]), &source.targets, values)?;
            // It may conflict with the new values of an earlier row. No row after it may be taken in its place.
            if self.try_write(table, write.clone())?.is_some() {
                break;
            }
            returning.add(self, table, &row_id)?;
            offers.push((row_id, write, returning.take()));
        }
        Ok(offers)
    }

    fn delete_offers(
        &mut self,
        table: &Arc<Table>,
        own: &Delete,
        selection: &str,
        rank: impl Fn(&str) -> Option<usize>,
    ) -> Result<Vec<Offer>, SqlError> {
        if self.check_delete(table, own)? {
            return Ok(Vec::new());
        }
        let session = self.session.clone();
        let (columns, mut rows) = self.deleted_rows(self.delete_query(&session, table, &own.dml, selection)?)?;
        rows.sort_by_cached_key(|(row_id, _)| rank(row_id));
        self.write_each(table, &rows, |_, (row_id, _)| Ok(delete(table, row_id)))?;
        let offer = |(row_id, row): (String, Vec<Value>)| {
            let (write, rows) = (delete(table, &row_id), if columns.is_empty() { Vec::new() } else { vec![row] });
            (row_id, write, SqlResult { columns: columns.clone(), rows, changed: Some(1) })
        };
        Ok(rows.into_iter().map(offer).collect())
    }

    /// Filters that each row of the queue passes. Conditions that filters do not have are left out.
    fn filters(&self, table: &Table, next: &Next) -> Vec<Filter> {
        let filter = |test: &Test| {
            let column = &table.columns[place(table, &test.column).ok()??];
            let value = match &test.value {
                Constant::Value(value) => value,
                Constant::Parameter(name) => self.statements.given.get(name)?,
            };
            let text = match (column.kind.for_commands(), test.op, value) {
                (_, Op::Null, Value::Bool(is_null)) => is_null.to_string(),
                (ColumnType::Bool, Op::Eq | Op::Ne, Value::Int(truth @ (0 | 1))) => (*truth == 1).to_string(),
                (ColumnType::Bool, Op::Eq | Op::Ne, Value::Bool(truth)) => truth.to_string(),
                (ColumnType::Int | ColumnType::Float, _, number @ (Value::Int(_) | Value::Float(_))) => text(number),
                (ColumnType::Text | ColumnType::Date, _, Value::Text(text)) => text.clone(),
                // Filters take a number and its text for the same, so fewer rows are unequal to them.
                (ColumnType::Any, Op::Eq, value @ (Value::Int(_) | Value::Float(_) | Value::Text(_))) => text(value),
                _ => return None,
            };
            Some(Filter { column: column.name.clone(), op: test.op, text }).filter(|filter| filter.bind(table).is_ok())
        };
        next.tests.iter().filter_map(filter).collect()
    }
}

fn choice(table: &Table, row_id: &str, write: Write) -> Result<Choice, SqlError> {
    let row = RowKey::new(table, row_id).map_err(Failure::from)?;
    Ok(Choice { table: table.name.clone(), row, steps: vec![write], answer: None })
}

/// A value as filters write it.
fn text(value: &Value) -> String {
    text_of(value).unwrap_or_default()
}

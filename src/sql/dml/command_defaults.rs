//! Computes `DEFAULT (expression)` for the rows of writes that do not come from SQL.

use std::collections::btree_map::{BTreeMap, Entry};
use std::sync::Arc;

use ddb_model::{
    Cell, Code, Column, ComputedDefault, Failure, MAX_TRANSACTION_BYTES, Operation, PutMode, PutRow, Reason, Refusal,
    Table, Value, Write,
};
use ddb_store::View;

use super::generated_values::single_value;
use super::update_delete::row_id;
use crate::errors::SqlError;
use crate::limits::{QueryCancellation, supervise};
use crate::query::{Environment, Query, Session};
use crate::values::convert_value;

/// Gives each row that a write may create or replace the computed defaults that it lacks, by the schemas of `view`.
///
/// # Errors
/// An expression fails, or its values are too large or do not fit their column.
pub fn add_defaults(
    view: &View,
    write: &mut Write,
    cancellation: &Arc<QueryCancellation>,
    now_ms: u64,
) -> Result<(), SqlError> {
    let env = Arc::new(Environment { now_ms, ..Environment::default() });
    let session = Session::open(view.clone(), cancellation, &env, None)?;
    Evaluator { view, session: &session, cancellation, queries: BTreeMap::new(), bytes: 0 }.fill_write(write)
}

struct Evaluator<'a> {
    view: &'a View,
    session: &'a Session,
    cancellation: &'a Arc<QueryCancellation>,
    /// The prepared expressions, by their texts.
    queries: BTreeMap<&'a str, Query<'a>>,
    /// The size of all values so far.
    bytes: usize,
}

impl<'a> Evaluator<'a> {
    fn fill_write(&mut self, write: &mut Write) -> Result<(), SqlError> {
        match write {
            Write::Put { table, cells, mode, .. } if *mode != PutMode::Update => self.fill_row(table, cells, false),
            Write::InsertNew { table, cells, .. } => self.fill_row(table, cells, true),
            Write::PutRows { table, columns, rows, .. } | Write::AppendRows { table, columns, rows, .. } => {
                self.fill_batch(table, columns, rows)
            }
            Write::Transaction { operations, .. } => self.fill_operations(operations, false),
            Write::KeyedTransaction { operations, .. } => self.fill_operations(operations, true),
            Write::Continue { write, .. } => self.fill_write(write),
            _ => Ok(()),
        }
    }

    fn fill_operations(&mut self, operations: &mut [Operation], needs_id: bool) -> Result<(), SqlError> {
        operations.iter_mut().try_for_each(|operation| match operation {
            Operation::Put { table, cells, mode, .. } if *mode != PutMode::Update => {
                self.fill_row(table, cells, needs_id)
            }
            _ => Ok(()),
        })
    }

    fn fill_row(&mut self, table: &str, cells: &mut Vec<(String, Cell)>, needs_id: bool) -> Result<(), SqlError> {
        let Some(table) = self.view.schema_for_write(table) else { return Ok(()) };
        cells.retain(|(_, cell)| !cell.is_stale_default(table));
        let missing: Vec<_> = table.missing_defaults(cells.iter().map(|(name, cell)| (name, cell)), needs_id).collect();
        for (place, sql) in missing {
            cells.push((table.columns[place].name.clone(), self.compute(table, place, sql)?));
        }
        Ok(())
    }

    fn fill_batch(&mut self, table: &str, columns: &mut Vec<String>, rows: &mut [PutRow]) -> Result<(), SqlError> {
        let Some(table) = self.view.schema_for_write(table) else { return Ok(()) };
        for row in rows {
            row.cells.retain(|(_, cell)| !cell.is_stale_default(table));
            let missing: Vec<_> = table.missing_defaults(row.named_cells(columns), row.row_id.is_empty()).collect();
            for (place, sql) in missing {
                let name = &table.columns[place].name;
                let index = columns.iter().position(|column| column == name).unwrap_or_else(|| {
                    columns.push(name.clone());
                    columns.len() - 1
                });
                row.cells.push((index as u32, self.compute(table, place, sql)?));
            }
        }
        Ok(())
    }

    /// The default of the column at `place`, converted as INSERT does.
    fn compute(&mut self, table: &Table, place: usize, sql: &'a str) -> Result<Cell, SqlError> {
        let (Column { name, kind, .. }, env) = (&table.columns[place], &self.session.env);
        let mut value = supervise(sql.len(), self.cancellation, &env.budget, || self.evaluate(sql))?;
        self.bytes += value.size();
        if self.bytes > MAX_TRANSACTION_BYTES {
            let message =
                format!("the computed defaults have more than {MAX_TRANSACTION_BYTES} bytes; nothing was written");
            return Err(Failure::new(Code::TooLarge, message).hint("write fewer rows at once").into());
        }
        convert_value::check_blob(name, *kind, &value)?;
        convert_value::read_vector(table, place, &mut value)?;
        let value = if table.is_id_column(name) {
            row_id(table, value).map_or(Value::Null, Value::Text)
        } else {
            let mut cell = convert_value::constant(*kind, value);
            cell.set_time(env.now_ms, || Some(*kind));
            let unfit = |value| Reason::DefaultUnfit { column: name.clone(), kind: *kind, value };
            cell.fit(*kind).map_err(|value| Failure::from(Refusal::from(unfit(value))))?
        };
        Ok(Cell::Default(Box::new(ComputedDefault { value, schema_revision: table.revision })))
    }

    fn evaluate(&mut self, sql: &'a str) -> Result<Value, SqlError> {
        self.session.check_cancelled()?;
        let query = match self.queries.entry(sql) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(self.session.prepare(&format!("SELECT ({sql})"))?),
        };
        single_value(query)
    }
}

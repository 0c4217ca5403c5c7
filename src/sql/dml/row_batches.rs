//! Writes the new rows of a plain `INSERT` in batches, which name their table and columns once.
//!
//! A batch is one step, in the draft as in the log. It takes effect as a whole or not at all, and its refusals are those of an
//! import. So the rows of a refused batch are written again one by one, which gives the error of the row to blame.

use std::sync::Arc;

use super::new_values::{Rows, Targets, drain};
use super::update_delete::put;
use crate::errors::SqlError;
use crate::transaction::Executor;
use ddb_model::{OnConflict, PutMode, PutRow, Table, Value, Write};

/// A batch ends after so many rows, or bytes of values. Limits are checked in between.
const MAX_ROWS: usize = if cfg!(test) { 3 } else { 128 };
const MAX_BYTES: usize = 32 << 10;

impl Executor<'_> {
    /// Inserts rows with these ids. The first one that is refused fails the statement.
    pub(super) fn write_new_rows(
        &mut self,
        table: &Arc<Table>,
        targets: &Targets,
        ids: &[String],
        (rows, memory): Rows,
    ) -> Result<(), SqlError> {
        debug_assert_eq!(ids.len(), rows.len());
        let mut rows = ids.iter().zip(drain(rows, memory)).peekable();
        // Single rows are combined with those of the next statements.
        if ids.len() == 1 {
            return self.write_each(table, rows, |run, (id, values)| {
                Ok(put(table, id.clone(), run.cells(table, targets, values), PutMode::Insert))
            });
        }
        let columns: Vec<(usize, usize)> = targets.columns().collect();
        let names: Vec<String> = columns.iter().map(|(place, _)| table.columns[*place].name.clone()).collect();
        while rows.peek().is_some() {
            let mut batch = Vec::with_capacity(MAX_ROWS.min(ids.len()));
            let mut bytes = 0;
            while batch.len() < MAX_ROWS
                && bytes < MAX_BYTES
                && let Some((id, mut values)) = rows.next()
            {
                bytes += values.iter().map(Value::size).sum::<usize>();
                let cells = columns.iter().map(|(place, index)| self.take_cell(table, *place, &mut values[*index]));
                batch.push(PutRow {
                    line: batch.len() as u64 + 1,
                    row_id: id.clone(),
                    cells: (0..).zip(cells).collect(),
                });
            }
            let write = Write::PutRows {
                table: table.name.clone(),
                columns: names.clone(),
                rows: batch,
                on_conflict: OnConflict::Error,
            };
            if let Some(Write::PutRows { rows: refused, .. }) = self.write_batch(table, write)? {
                self.write_each(table, refused, |_, PutRow { row_id, cells, .. }| {
                    let cells = names.iter().cloned().zip(cells.into_iter().map(|(_, cell)| cell));
                    Ok(put(table, row_id, cells.collect(), PutMode::Insert))
                })?;
            }
        }
        Ok(())
    }
}

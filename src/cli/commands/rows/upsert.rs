//! `update --upsert`: updates a row, or inserts it if it is missing.
//!
//! An update takes effect only if the row exists, and an insert only if it does not. They alternate until one succeeds,
//! so concurrent clients lose no change.

use super::condition::{If, bare};
use super::primary_key::{PrimaryKey, key_hint};
use super::show::show_rows;
use super::written;
use crate::context::Context;
use crate::error::CliError;
use crate::print::value_text;
use ddb_client::Client;
use ddb_model::{Cell, Code, ColumnSpec, Failure, Operation, Precondition, PutMode, Table, Value};

/// How often a duplicate may be the key of a row that was inserted meanwhile, before it counts as one in another column.
const DUPLICATE_RETRIES: usize = 5;

/// The row of an upsert.
pub(crate) struct Upsert<'a> {
    pub(crate) client: &'a Client,
    pub(crate) table: &'a str,
    /// The row id, or the value of `key`.
    pub(crate) name: &'a str,
    pub(crate) key: Option<&'a PrimaryKey>,
    pub(crate) cells: &'a [(String, Cell)],
    pub(crate) returning: &'a [String],
}

impl Upsert<'_> {
    /// Writes the row and reports it. The client's deadline limits the attempts.
    pub(crate) async fn run(
        &self,
        update: impl AsyncFn() -> Result<(), CliError>,
        context: &Context,
    ) -> Result<(), CliError> {
        let mut retries = if self.key.is_some() { DUPLICATE_RETRIES } else { 0 };
        loop {
            match update().await {
                Err(error) if error.has_code(Code::RowNotFound) && !self.lacks_key_flag().await => {}
                result => return result,
            }
            match self.insert(context).await {
                Err(error) if error.has_code(Code::RowExists) && self.key.is_none() => {}
                Err(error) if error.has_code(Code::UniqueViolation) && retries > 0 => retries -= 1,
                result => return result,
            }
        }
    }

    /// Whether the row id is the primary key of a row, beside which an insert would put a second one.
    async fn lacks_key_flag(&self) -> bool {
        self.key.is_none()
            && key_hint(self.client, self.table, &[self.name]).await.is_some()
            && self.client.linearizable().row(self.table, self.name).await.is_err()
    }

    async fn insert(&self, context: &Context) -> Result<(), CliError> {
        let Upsert { client, table, name, key, returning, .. } = *self;
        let cells = self.new_cells().await?;
        if context.transaction.is_some() {
            let insert = Operation::Put { table: table.into(), row_id: name.into(), cells, mode: PutMode::Insert };
            return If::default().transact(client, insert, key, returning, context).await;
        }
        if returning.is_empty() {
            let written = match key {
                Some(_) => client.insert_new(table, &cells).await?,
                None => client.put(table, name, &cells, PutMode::Insert, Precondition::Always).await?.written,
            };
            return context.done(&written::named_row(
                "inserted",
                "into",
                &written,
                key.map(|key| key.describe(name)),
                context,
            ));
        }
        let rows = if key.is_some() {
            // A transaction cannot generate the row id, so the row is read as of its insert.
            let written = client.insert_new(table, &cells).await?;
            let row_id = value_text(&written.row_id.unwrap_or(Value::Null));
            let row = context.client()?.linearizable().at(Some(written.revision.to_string())).row(table, &row_id).await;
            let message = |error| format!("the row was inserted, but could not be read: {error}");
            vec![row.map_err(|error| Failure::internal(message(error)))?]
        } else {
            let row_id = client.canonical_id(table, name).await.into_owned();
            let get = Operation::Get { table: table.into(), row_id: row_id.clone() };
            let put = Operation::Put { table: table.into(), row_id, cells, mode: PutMode::Insert };
            let done = client.transact(&[], &[put, get], false).await.map_err(bare)?;
            done.results.into_iter().filter_map(|outcome| outcome.row).collect()
        };
        show_rows(&context.client()?, table, rows, returning, true, context).await
    }

    /// The cells of the new row: with its key, and with each increment added to the column's default.
    async fn new_cells(&self) -> Result<Vec<(String, Cell)>, CliError> {
        let mut cells = self.cells.to_vec();
        let mut increments = cells.iter_mut().filter(|(_, cell)| matches!(cell, Cell::Increment(_))).peekable();
        if increments.peek().is_some() {
            let columns = self.client.linearizable().schema(self.table).await?.columns;
            for (name, cell) in increments {
                if columns.iter().any(|column| column.name == *name && column.options.default_sql.is_some()) {
                    let message =
                        format!("cannot increment the computed default of column \"{name}\"; nothing was written");
                    return Err(Failure::new(Code::BadRequest, message).hint("insert the row first").into());
                }
                let column = columns.iter().find(|column| column.name == *name && column.default.is_some());
                *cell = match (column, &*cell) {
                    (Some(column), _) => Cell::Exact(add_to_default(self.table, column, cell.clone())?),
                    (None, Cell::Increment(amount)) => Cell::Exact(amount.clone()),
                    (None, _) => continue,
                };
            }
        }
        for filter in self.key.map(|key| key.filters(self.name)).transpose()?.unwrap_or_default() {
            if cells.iter().all(|(name, _)| *name != filter.column) {
                cells.push((filter.column, Cell::Text(filter.text)));
            }
        }
        Ok(cells)
    }
}

/// The sum by the rules of the nodes.
fn add_to_default(table: &str, column: &ColumnSpec, increment: Cell) -> Result<Value, Failure> {
    if let Cell::Increment(amount) = &increment
        && let Some(sum) = column.add_to_decimal_default(amount)
    {
        return Ok(sum);
    }
    let table = Table::declare_named(
        0,
        table,
        &[ColumnSpec::plain(&column.name, column.kind)],
        0,
        if column.name == "row_id" { ddb_model::Naming::Sql } else { ddb_model::Naming::Punctuated },
    )?;
    let mut sum = column.default.clone().unwrap_or(Value::Null);
    table.fill_one(&Value::Null, 0, increment, std::slice::from_mut(&mut sum))?;
    Ok(sum)
}

//! Shows rows that were read or changed by id: all columns, some, or one as a plain value.

use crate::context::Context;
use crate::error::CliError;
use crate::print::{View, escape, value_text};
use crate::rows::{JsonColumns, REVISION, ROW_ID, Shape};
use ddb_client::Client;
use ddb_model::{Code, Failure, suggestion};
use ddb_protocol::RowObject;

/// Refuses a `wanted` column that is not among the `known` ones of a table.
pub(crate) fn check_columns(table: &str, wanted: &[String], known: &[&str]) -> Result<(), Failure> {
    let is_known = |name: &str| [ROW_ID, REVISION].contains(&name) || known.contains(&name);
    let Some(name) = wanted.iter().find(|name| !is_known(name)) else { return Ok(()) };
    let failure = Failure::new(Code::UnknownColumn, format!("table \"{table}\" has no column \"{name}\""));
    let hint = suggestion(name, known.iter().copied());
    Err(failure.hint(hint.unwrap_or_else(|| format!("its columns are: {}", known.join(", ")))))
}

/// Refuses columns that a table does not have, before a write that is to return them.
pub(crate) async fn check_returning(client: &Client, table: &str, wanted: &[String]) -> Result<(), CliError> {
    if wanted.is_empty() {
        return Ok(());
    }
    let columns = client.schema(table).await?.columns;
    Ok(check_columns(table, wanted, &columns.iter().map(|column| column.name.as_str()).collect::<Vec<_>>())?)
}

/// Shows these columns of the rows, by default all. In JSON a `single` row is an object.
pub(crate) async fn show_rows(
    client: &Client,
    table: &str,
    rows: Vec<RowObject>,
    columns: &[String],
    single: bool,
    context: &Context,
) -> Result<(), CliError> {
    let shape = rows.first().filter(|_| columns.is_empty()).map_or_else(|| Shape::only(columns), Shape::of);
    let mut rows: Vec<_> = rows.into_iter().map(|row| shape.flat(row)).collect();
    if columns.len() == 1 && context.wants_plain_values() {
        let mut pages = context.pages();
        for value in rows.iter().flatten().map(value_text) {
            pages
                .write(&format!("{}\n", if context.style.terminal { escape(&value) } else { value.as_str().into() }))?;
        }
        return pages.end();
    }
    JsonColumns::of(client, table, context.format, &shape).await?.quote(&mut rows);
    context.show(&View { columns: shape.columns().to_vec(), rows, single, ..View::default() })
}

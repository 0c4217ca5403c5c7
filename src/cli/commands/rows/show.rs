//! Shows rows that were read or changed by id: all columns, some, or one as a plain value.

use crate::arguments::values::known_columns;
use crate::context::Context;
use crate::error::CliError;
use crate::print::{Format, View, escape, value_text};
use crate::rows::{JsonColumns, REVISION, ROW_ID, Shape};
use ddb_client::Client;
use ddb_model::{Code, Failure, Reason, Refusal, column_name, suggestion};
use ddb_protocol::RowObject;

/// Refuses a `wanted` column that is not among the `known` ones of a table.
pub(crate) fn check_columns(table: &str, wanted: &[String], known: &[&str]) -> Result<(), Failure> {
    let is_known = |name: &str| [ROW_ID, REVISION].contains(&name) || known.contains(&name);
    let Some(name) = wanted.iter().find(|name| !is_known(name)) else { return Ok(()) };
    let failure = Failure::new(Code::UnknownColumn, format!("table \"{table}\" has no column \"{name}\""));
    let hint = suggestion(name, known.iter().copied());
    Err(failure.hint(hint.unwrap_or_else(|| format!("its columns are: {}", known.join(", ")))))
}

/// The names in an option such as `--columns 'a,"b,c"'`, which was split at every comma.
pub(crate) async fn column_list(table: &str, words: &[String], context: &Context) -> Vec<String> {
    if !words.iter().any(|word| word.starts_with('"')) {
        return words.to_vec();
    }
    let (columns, list) = (known_columns(table, context).await, words.join(","));
    let name = |word| column_name::resolve(word, |name| columns.iter().any(|column| column.name == name)).into_owned();
    column_name::split_list(&list).into_iter().map(name).collect()
}

/// As `column_list`, for the columns to print. Refuses `row_id` if that is ambiguous.
pub(crate) async fn printed_columns(table: &str, words: &[String], context: &Context) -> Result<Vec<String>, CliError> {
    let columns = column_list(table, words, context).await;
    if columns.iter().any(|name| name == ROW_ID)
        && let Ok(schema) = context.client()?.schema(table).await
        && schema.columns.iter().any(|column| column.name == ROW_ID)
        && schema.primary_key != [ROW_ID]
    {
        return Err(ambiguous_row_id(table));
    }
    Ok(columns)
}

pub(crate) fn ambiguous_row_id(table: &str) -> CliError {
    Failure::from(Refusal::from(Reason::AmbiguousRowId { table: table.into() })).into()
}

/// Whether the table of these rows declares a column `row_id`.
pub(crate) fn has_row_id_column(rows: &[RowObject]) -> bool {
    rows.first().is_some_and(|row| row.data.iter().any(|(name, _)| name == ROW_ID))
}

/// All columns of some rows. People at a terminal see the primary key first, in place of a row id that is no column.
pub(crate) async fn default_shape(client: &Client, table: &str, rows: &[RowObject], context: &Context) -> Shape {
    let shape = Shape::of_all(rows);
    if has_row_id_column(rows) {
        return shape;
    }
    let is_for_people = context.style.terminal && context.format == Format::Table;
    // Only an exact table has names that are made of its values. Others need no further request.
    let may_be_exact = rows.first().is_some_and(|row| {
        let name = value_text(&row.id);
        name.starts_with("rowid:")
            || row.data.iter().any(|(_, value)| {
                name.strip_prefix(&value_text(value)).is_some_and(|rest| rest.is_empty() || rest.starts_with(','))
            })
    });
    let Some((_, columns)) =
        shape.columns().split_first().filter(|(first, _)| *first == ROW_ID && (is_for_people || may_be_exact))
    else {
        return shape;
    };
    match client.schema(table).await {
        Ok(schema) if schema.exact && schema.has_name_columns() => Shape::only(columns),
        Ok(schema)
            if is_for_people
                && schema.has_separate_key()
                && schema.primary_key.iter().all(|name| columns.contains(name)) =>
        {
            let others = columns.iter().filter(|name| !schema.primary_key.contains(name));
            Shape::only(&Vec::from_iter(schema.primary_key.iter().chain(others).cloned()))
        }
        _ => shape,
    }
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
    let shape = if columns.is_empty() && !rows.is_empty() {
        default_shape(client, table, &rows[..1], context).await
    } else {
        Shape::only(columns)
    };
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

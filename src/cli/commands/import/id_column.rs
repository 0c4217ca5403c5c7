//! `--id COLUMN` for a table that exists.

use crate::error::{CliError, usage};
use crate::print::value_text;
use ddb_client::{Client, Import, Search};
use ddb_ingest::{kept_name, plain_name};
use ddb_model::{ColumnSpec, ColumnType, OnConflict, Value, excerpt};

const SAMPLE_ROWS: u64 = 100;

/// The column for the name after `--id`, which may be spelled as in the file that the table was created from.
pub(super) fn resolve(name: &str, columns: &[ColumnSpec]) -> String {
    let has = |name: &str| columns.iter().any(|column| column.name == name);
    [ddb_model::column_name::resolve(name, has).into(), kept_name(name), plain_name(name)]
        .into_iter()
        .find(|column| has(column))
        .unwrap_or_else(|| name.into())
}

/// Refuses to merge by a column whose values are not the table's row ids, as they would name other rows, or none.
pub(super) async fn check_merge(client: &Client, import: &Import, columns: &[ColumnSpec]) -> Result<(), CliError> {
    let merges = !matches!(import.on_conflict, OnConflict::Error | OnConflict::Same);
    // Other types may store a value in another spelling than its row id has.
    let is_verbatim = |kind| matches!(kind, ColumnType::Int | ColumnType::Text | ColumnType::Any | ColumnType::Variant);
    let Some(name) = import
        .id
        .as_ref()
        .filter(|name| merges && columns.iter().any(|column| column.name == **name && is_verbatim(column.kind)))
    else {
        return Ok(());
    };
    let table = &import.table;
    let search =
        Search { table: table.clone(), columns: vec![name.clone()], limit: Some(SAMPLE_ROWS), ..Search::default() };
    let rows = client.search(&search).next().await?.map(|page| page.rows).unwrap_or_default();
    let (equal, different): (Vec<_>, Vec<_>) = rows
        .iter()
        .filter_map(|row| Some((&row.id, &row.data.iter().find(|(column, _)| column == name)?.1)))
        .filter(|(_, value)| matches!(value, Value::Int(_) | Value::Text(_)))
        .map(|(id, value)| (value_text(id), value_text(value)))
        .partition(|(id, value)| id == value || id.parse::<f64>().is_ok_and(|id| value.parse() == Ok(id)));
    // A few values may have been updated since they became row ids.
    match different.first().filter(|_| different.len() > equal.len()) {
        None => Ok(()),
        Some((id, value)) => Err(usage(
            format!(
                "column \"{name}\" is not the row id of table \"{table}\": row {id} has {name}={}",
                excerpt(value, 80)
            ),
            "to match rows by that column, import into a new table, and use UPDATE … FROM in ddb sql",
        )),
    }
}

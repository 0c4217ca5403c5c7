//! Refuses a filter such as `until.lt=now` on a column that keeps its times as text, by a sample of the rows.
//!
//! Nodes check only the rows that a write would take, so this also covers reads, and filters that match nothing.

use crate::context::Context;
use crate::error::CliError;
use ddb_client::{Client, Search};
use ddb_model::{ColumnType, Failure, Filter, Op, Value};

const SAMPLE_ROWS: u64 = 20;

pub(crate) async fn check_time_filters(table: &str, filters: &[Filter], context: &Context) -> Result<(), CliError> {
    for filter in filters.iter().filter(|filter| filter.has_relative_bound()) {
        if let Some((kind, values)) = sample_texts(&context.client()?, table, &filter.column).await {
            values.iter().try_for_each(|value| filter.check_text_date(kind, value)).map_err(Failure::from)?;
        }
    }
    Ok(())
}

/// The type of a column with texts, and some of those that may be dates. Errors are left to the command itself.
async fn sample_texts(client: &Client, table: &str, column: &str) -> Option<(ColumnType, Vec<Value>)> {
    let kind = client.schema(table).await.ok()?.columns.iter().find(|own| own.name == column)?.kind;
    if !matches!(kind, ColumnType::Text | ColumnType::Any) {
        return None;
    }
    let (filters, columns) = (vec![Filter::new(column, Op::Contains, "-").ok()?], vec![column.into()]);
    let search = Search { table: table.into(), filters, columns, limit: Some(SAMPLE_ROWS), ..Search::default() };
    let rows = client.search(&search).next().await.ok()??.rows;
    Some((kind, rows.into_iter().flat_map(|row| row.data).map(|(_, value)| value).collect()))
}

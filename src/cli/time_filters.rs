//! Refuses a filter such as `until.lt=now` on a column that keeps its times as text, where every date sorts before `now`.
//!
//! Nodes must go on comparing such a column with the word, since filters are in the logs of earlier releases.

use crate::context::Context;
use crate::error::CliError;
use ddb_client::{Client, Search};
use ddb_model::{ColumnType, Failure, Filter, Op, Reason, Refusal, Value, is_date};

const SAMPLE_ROWS: u64 = 20;

pub(crate) async fn check_time_filters(table: &str, filters: &[Filter], context: &Context) -> Result<(), CliError> {
    for Filter { column, text, .. } in filters.iter().filter(|filter| filter.has_relative_bound()) {
        if let Some(kind) = type_if_dates_are_text(&context.client()?, table, column).await {
            let reason = Reason::NotTimestamp { column: column.clone(), kind, word: text.clone() };
            return Err(Failure::from(Refusal::from(reason)).into());
        }
    }
    Ok(())
}

/// Errors are left to the command itself.
async fn type_if_dates_are_text(client: &Client, table: &str, column: &str) -> Option<ColumnType> {
    let kind = client.schema(table).await.ok()?.columns.iter().find(|own| own.name == column)?.kind;
    if !matches!(kind, ColumnType::Text | ColumnType::Any) {
        return None;
    }
    let (filters, columns) = (vec![Filter::new(column, Op::Contains, "-").ok()?], vec![column.into()]);
    let search = Search { table: table.into(), filters, columns, limit: Some(SAMPLE_ROWS), ..Search::default() };
    let rows = client.search(&search).next().await.ok()??.rows;
    let begins_with_date = |value: &Value| matches!(value, Value::Text(text) if text.get(..10).is_some_and(is_date));
    rows.iter().flat_map(|row| &row.data).any(|(_, value)| begins_with_date(value)).then_some(kind)
}

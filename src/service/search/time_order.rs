//! The order of a search by a column whose times are spelled in several ways. SQLite and indexes compare texts
//! and ignore zones, so such a column is sorted by its instants instead.

use std::sync::Arc;

use crate::request::{run_slice, store_failure};
use crate::state::Service;
use ddb_model::{Failure, Order, StoredFormat, Table, Value};
use ddb_protocol::decode_ordered_cursor;
use ddb_store::View;

/// For each column of times in an order, some of its values.
pub(crate) type TimeSamples = Vec<Vec<Value>>;

pub(crate) async fn sample_times(
    service: &Service,
    view: &View,
    table: &Arc<Table>,
    order: &Order,
) -> Result<TimeSamples, Failure> {
    let columns = order.time_columns(table);
    if columns.is_empty() {
        return Ok(Vec::new());
    }
    let view = view.clone();
    let table = table.clone();
    let sample = move || -> Result<TimeSamples, Failure> {
        columns.into_iter().map(|place| view.sample_ends(&table, place).map_err(store_failure)).collect()
    };
    Box::pin(run_slice(&service.node.answers.scan_permits, sample)).await
}

/// Whether one of the samples has mixed spellings.
pub(crate) fn has_mixed_times(samples: &[Vec<Value>]) -> bool {
    samples.iter().any(|values| StoredFormat::are_mixed(values))
}

/// The order by instants, if the samples need it. A later page keeps the order of the first, which its cursor tells.
pub(crate) fn with_instants(order: Order, table: &Table, samples: &[Vec<Value>], cursor: Option<(u32, &str)>) -> Order {
    let by_instants = order.by_instants(table);
    let is_needed = match cursor {
        Some((id, cursor)) => decode_ordered_cursor(id, &by_instants, cursor).is_ok(),
        None => has_mixed_times(samples),
    };
    if is_needed { by_instants } else { order }
}

/// Parses the order of a search. Shards whose rows are merged have to agree on it, and so get the same `samples`.
pub(super) async fn search_order(
    service: &Service,
    view: &View,
    table: &Arc<Table>,
    order: Option<&str>,
    cursor: Option<&str>,
    samples: Option<TimeSamples>,
) -> Result<Option<Order>, Failure> {
    for term in order.into_iter().flat_map(ddb_model::column_name::split_list) {
        table.check_unambiguous(term.strip_prefix('-').unwrap_or(term))?;
    }
    let Some(order) = order.map(|order| Order::parse(table, order)).transpose()?.flatten() else { return Ok(None) };
    let samples = match samples {
        None if cursor.is_none() => sample_times(service, view, table, &order).await?,
        samples => samples.unwrap_or_default(),
    };
    Ok(Some(with_instants(order, table, &samples, cursor.map(|cursor| (view.cursor_id(table), cursor)))))
}

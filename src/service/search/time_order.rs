//! The order of a search by a column whose times are spelled in several ways. SQLite and indexes put all numbers first
//! and ignore zones, so such a column is sorted by its instants instead.

use std::sync::Arc;

use crate::request::{run_slice, store_failure};
use crate::state::Service;
use ddb_model::{Failure, Order, Table, TimeScale};
use ddb_protocol::decode_ordered_cursor;
use ddb_store::View;

/// Parses the order of a search. A later page keeps the order of the first, which its cursor tells.
pub(super) async fn search_order(
    service: &Service,
    view: &View,
    table: &Arc<Table>,
    order: Option<&str>,
    cursor: Option<&str>,
) -> Result<Option<Order>, Failure> {
    for term in order.into_iter().flat_map(ddb_model::column_name::split_list) {
        table.check_unambiguous(term.strip_prefix('-').unwrap_or(term))?;
    }
    let Some(order) = order.map(|order| Order::parse(table, order)).transpose()?.flatten() else { return Ok(None) };
    let columns = order.time_columns(table);
    // The parts of a hashed table have to agree on their order.
    if columns.is_empty() || view.distribution(&table.name).is_hashed() {
        return Ok(Some(order));
    }
    let scale = if let Some(cursor) = cursor {
        let continues = |scale: &TimeScale| {
            decode_ordered_cursor(view.cursor_id(table), &order.by_instants(table, *scale), cursor).is_ok()
        };
        [TimeScale::Millis, TimeScale::Seconds].into_iter().find(continues)
    } else {
        let view = view.clone();
        let table = table.clone();
        let sample = move || {
            let scale = columns.into_iter().find_map(|place| view.mixed_times(&table, place).transpose());
            scale.transpose().map_err(store_failure)
        };
        Box::pin(run_slice(&service.answers.scan_permits, sample)).await?
    };
    Ok(Some(scale.map(|scale| order.by_instants(table, scale)).unwrap_or(order)))
}

//! Finds the first matching rows in a given order, for requests that change them.

use std::sync::Arc;

use tokio::time::Instant;

use super::access_path::{AccessPath, index_rows};
use super::filter_guard::FilterGuard;
use super::matching_rows::MatchingRows;
use super::sort::Sort;
use crate::request::{check_deadline, run_slice};
use crate::state::Service;
use ddb_model::{Failure, Order, Table};
use ddb_store::View;

/// The ids of the first `limit` matching rows, by row id if there is no order.
pub(crate) async fn first_rows(
    service: &Service,
    view: &View,
    table: &Arc<Table>,
    guard: &FilterGuard,
    order: Option<Order>,
    limit: usize,
    deadline: Instant,
) -> Result<Vec<String>, Failure> {
    let conditions = guard.checked.conditions.as_slice();
    let path = AccessPath::choose(service, view, table, conditions, order.as_ref(), Some(limit as u64)).await?;
    guard.probe_index(service, &path).await?;
    let rows = match (&path, order) {
        (AccessPath::Index(index), _) => index_rows(&service.group, view, table, index),
        (path, None) => path.rows(&service.group, view, table, None, conditions),
        (path, Some(order)) if order.is_rows_backwards() => {
            path.rows_descending(&service.group, view, table, None, conditions)
        }
        (path, Some(order)) => {
            let rows = path.rows(&service.group, view, table, None, conditions);
            let mut sort = Sort::new(order, MatchingRows::new(rows, conditions.into()), None, Some(limit as u64));
            while !sort.is_done() {
                check_deadline(deadline)?;
                sort = run_slice(&service.node.answers.scan_permits, move || sort.slice().map(|()| sort)).await?;
            }
            return Ok(sort.finish().0.iter().map(|key| key.text(table)).collect());
        }
    };
    Ok(MatchingRows::new(rows, conditions.into()).first_ids(service, table, limit, deadline).await?.0)
}

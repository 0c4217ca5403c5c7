//! Checks filters that may order unlike values, such as `price.lt=` or `at.lt=now` in an application's table. A search
//! gets a warning. A write is refused if it would take a row for no other reason.

use std::sync::Arc;

use tokio::time::Instant;

use super::matching_rows::Rows;
use super::numeric_ids::find_first;
use crate::request::{run_slice, store_failure};
use crate::state::Service;
use ddb_model::{Condition, Failure, Filter, LooseBound, Row, Table, Value};
use ddb_store::View;

/// The most rows and bytes that a warning is based on, so that a search by an index stays cheap.
const SAMPLE_ROWS: usize = 64;
const SAMPLE_BYTES: usize = 1 << 20;

/// The warning if the first rows have a value that a bound cannot be compared with. It is an error if the bound is a
/// time and they have none, as in a column of seconds.
pub(crate) async fn sample_bounds(
    service: &Service,
    view: &View,
    table: &Arc<Table>,
    filters: &[Filter],
) -> Result<Option<String>, Failure> {
    let bounds = LooseBound::all(filters, table);
    if bounds.is_empty() {
        return Ok(None);
    }
    let (view, table) = (view.clone(), table.clone());
    let sample = move || {
        let (mut rows, mut bytes, mut warning) = (Vec::new(), 0, None);
        for found in view.scan(&table, None).take(SAMPLE_ROWS) {
            let (_, row) = found.map_err(store_failure)?;
            bytes += row.values.iter().map(Value::size).sum::<usize>();
            rows.push(row);
            if bytes > SAMPLE_BYTES {
                break;
            }
        }
        for bound in &bounds {
            let Some(mismatch) = rows.iter().find_map(|row| bound.mismatch(row)) else { continue };
            let is_no_time = |row: &Row| match &row.values[bound.place] {
                Value::Null => true,
                value => matches!(value, Value::Int(_) | Value::Float(_)) && bound.mismatch(row).is_some(),
            };
            if bound.compares_times() && rows.iter().all(is_no_time) {
                return Err(mismatch);
            }
            let result =
                if bound.compares_times() { "such rows are left out" } else { "such rows are in SQLite's order" };
            warning = Some(format!("{}; {result}", mismatch.message));
        }
        Ok(warning)
    };
    Box::pin(run_slice(&service.answers.scan_permits, sample)).await
}

/// The refusal of a write, if one of its rows passes only by the order of unlike values.
pub(crate) async fn misordered_refusal(
    service: &Service,
    (table, filters, conditions): (&Table, &[Filter], &[Condition]),
    rows: impl FnOnce() -> Rows,
    deadline: Instant,
) -> Result<Option<Failure>, Failure> {
    let (bounds, conditions) = (LooseBound::all(filters, table), conditions.to_vec());
    if bounds.iter().all(LooseBound::compares_times) {
        return Ok(None);
    }
    let refusals = rows().map(move |examined| {
        let passed = examined?.found.filter(|(_, row)| Condition::all_pass(&conditions, row));
        Ok(passed.and_then(|(_, row)| LooseBound::refusal(&bounds, &row)))
    });
    Box::pin(find_first(service, refusals, deadline)).await
}

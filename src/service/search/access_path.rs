//! The access path of a search, an export or a bulk change: by row id, by an index, or by reading all rows.
//!
//! Rows found by an index are read one by one from all over the table, which is several times more expensive per row
//! than reading them in order. So if an index yields more than a part of the table, the whole table is read.

use std::sync::Arc;

use super::matching_rows::Rows;
use crate::request::{read_error, run_slice};
use crate::state::Service;
use ddb_model::{Condition, Failure, IndexPlan, KeyRange, Order, RowIdPlan, RowKey, Table};
use ddb_replication::Group;
use ddb_sql::search_index;
use ddb_store::{Examined, StoreError, View, try_nonblocking};

/// The part of a table that an index may yield, as a divisor, with bounds.
const MAX_INDEX_SHARE: u64 = 4;
const MIN_KEYS: u64 = 1_000;
const MAX_KEYS: u64 = 100_000;

/// The access path.
pub(crate) enum AccessPath {
    /// By row id.
    Rows(RowIdPlan),
    /// By an index, whose rows are read on demand.
    Index(IndexPlan),
    /// By the row ids that an index yields, in their order; without one, by those that have some words.
    Keys { index: Option<usize>, keys: Arc<[RowKey]> },
}

impl AccessPath {
    /// The best access path for rows that pass the conditions. The rows come by row id or, if possible, in the
    /// requested `order`.
    pub(crate) async fn choose(
        service: &Service,
        view: &View,
        table: &Arc<Table>,
        conditions: &[Condition],
        order: Option<&Order>,
        limit: Option<u64>,
    ) -> Result<AccessPath, Failure> {
        let access = RowIdPlan::of(table, conditions);
        let index = match access {
            RowIdPlan::Point(_) => None,
            _ if table.indexes.is_empty() => None,
            _ => match try_nonblocking(|| search_index(view, table, conditions, order, limit)) {
                Some(index) => index.map_err(read_error(&service.group))?,
                None => {
                    let (view, table, group) = (view.clone(), table.clone(), service.group.clone());
                    let (conditions, order) = (conditions.to_vec(), order.cloned());
                    let choose = move || {
                        search_index(&view, &table, &conditions, order.as_ref(), limit).map_err(read_error(&group))
                    };
                    run_slice(&service.node.answers.scan_permits, choose).await?
                }
            },
        };
        let Some(index) = index else { return Ok(AccessPath::Rows(access)) };
        let as_wanted = if order.is_some() { index.ordered } else { index.by_row_id };
        if as_wanted {
            return Ok(AccessPath::Index(index));
        }
        let (view, table, group) = (view.clone(), table.clone(), service.group.clone());
        let position = index.index;
        let keys = run_slice(&service.node.answers.scan_permits, move || {
            index_keys(&view, &table, &index).map_err(read_error(&group))
        })
        .await?;
        Ok(keys.map_or(AccessPath::Rows(access), |keys| AccessPath::Keys { index: Some(position), keys: keys.into() }))
    }

    /// Its name: `point`, `range`, `scan`, `index NAME`.
    pub(crate) fn name(&self, table: &Arc<Table>) -> String {
        let index = |position: usize| format!("index {}", table.indexes[position].name);
        match self {
            AccessPath::Rows(access) => access.name().into(),
            AccessPath::Keys { index: None, .. } => "full text".into(),
            AccessPath::Index(IndexPlan { index: position, .. }) | AccessPath::Keys { index: Some(position), .. } => {
                index(*position)
            }
        }
    }

    /// The position of the index that it reads.
    pub(crate) fn index(&self) -> Option<usize> {
        match self {
            AccessPath::Rows(_) => None,
            AccessPath::Index(plan) => Some(plan.index),
            AccessPath::Keys { index, .. } => *index,
        }
    }

    /// The memory that it uses.
    pub(crate) fn bytes(&self) -> usize {
        match self {
            AccessPath::Keys { keys, .. } => keys.iter().map(key_bytes).sum(),
            AccessPath::Rows(_) | AccessPath::Index(_) => 0,
        }
    }

    /// The candidate rows for `conditions` after `after`, by descending row id. An index was already positioned.
    pub(crate) fn rows_descending(
        &self,
        group: &Group,
        view: &View,
        table: &Arc<Table>,
        after: Option<&RowKey>,
        conditions: &[Condition],
    ) -> Rows {
        let read_range = |range: &KeyRange| {
            let range = after.map_or(range.clone(), |after| range.clone().before(after));
            rows_within(group, view, table, range, true, conditions)
        };
        let keys: Arc<[RowKey]> = match self {
            AccessPath::Rows(RowIdPlan::Point(keys)) => keys.as_slice().into(),
            AccessPath::Keys { keys, .. } => keys.clone(),
            AccessPath::Index(index) => return index_rows(group, view, table, index),
            AccessPath::Rows(RowIdPlan::Range(range)) => return read_range(range),
            AccessPath::Rows(RowIdPlan::Scan) => return read_range(&KeyRange::default()),
        };
        let end = after.map_or(keys.len(), |after| keys.partition_point(|key| key < after));
        rows_by_key(group, view, table, (0..end).rev().map(move |position| Ok(keys[position].clone())))
    }

    /// The candidate rows for `conditions`; those after `after` if they come by row id.
    pub(crate) fn rows(
        &self,
        group: &Group,
        view: &View,
        table: &Arc<Table>,
        after: Option<&RowKey>,
        conditions: &[Condition],
    ) -> Rows {
        let read_range = |range: &KeyRange| {
            let range = after.map_or(range.clone(), |after| range.clone().after(after));
            rows_within(group, view, table, range, false, conditions)
        };
        match self {
            AccessPath::Rows(RowIdPlan::Point(keys)) => rows_after(group, view, table, keys.as_slice().into(), after),
            AccessPath::Rows(RowIdPlan::Range(range)) => read_range(range),
            AccessPath::Rows(RowIdPlan::Scan) => read_range(&KeyRange::default()),
            AccessPath::Index(index) => {
                index_rows(group, view, table, &after.map_or(index.clone(), |after| index.clone().after_row(after)))
            }
            AccessPath::Keys { keys, .. } => rows_after(group, view, table, keys.clone(), after),
        }
    }
}

/// The memory of a key.
pub(crate) fn key_bytes(key: &RowKey) -> usize {
    size_of::<RowKey>() + key.0.capacity()
}

/// The keys of the rows that the index yields, by row id; `None` if there are too many.
fn index_keys(view: &View, table: &Arc<Table>, index: &IndexPlan) -> Result<Option<Vec<RowKey>>, StoreError> {
    let max_keys = (view.rows(table)? / MAX_INDEX_SHARE).clamp(MIN_KEYS, MAX_KEYS) as usize;
    let scan = view.index_scan(table, &table.indexes[index.index], &index.ranges);
    // Each key still has the capacity of its whole index entry; shrink it, as up to 100,000 are kept.
    let shrunk = |mut key: RowKey| {
        key.0.shrink_to_fit();
        key
    };
    let mut keys = scan.take(max_keys + 1).map(|key| key.map(shrunk)).collect::<Result<Vec<RowKey>, StoreError>>()?;
    if keys.len() > max_keys {
        return Ok(None);
    }
    keys.sort_unstable();
    Ok(Some(keys))
}

/// The candidate rows for `conditions` in a range of keys.
fn rows_within(
    group: &Group,
    view: &View,
    table: &Arc<Table>,
    range: KeyRange,
    is_backwards: bool,
    conditions: &[Condition],
) -> Rows {
    let mut parts = range.parts(table, conditions);
    if let [range] = &parts[..] {
        return report_errors(group, view.filtered(table, range, is_backwards, conditions));
    } else if is_backwards {
        parts.reverse();
    }
    let (view, table, conditions) = (view.clone(), table.clone(), conditions.to_vec());
    report_errors(
        group,
        parts.into_iter().flat_map(move |part| view.filtered(&table, &part, is_backwards, &conditions)),
    )
}

/// The rows that an index yields, in its order.
pub(crate) fn index_rows(group: &Group, view: &View, table: &Arc<Table>, index: &IndexPlan) -> Rows {
    rows_by_key(group, view, table, view.walk(table, index))
}

/// The rows with these keys, which are sorted, after `after`.
fn rows_after(group: &Group, view: &View, table: &Arc<Table>, keys: Arc<[RowKey]>, after: Option<&RowKey>) -> Rows {
    let first = after.map_or(0, |after| keys.partition_point(|key| key <= after));
    rows_by_key(group, view, table, (first..keys.len()).map(move |position| Ok(keys[position].clone())))
}

/// The rows with these keys that exist.
pub(crate) fn rows_by_key(
    group: &Group,
    view: &View,
    table: &Arc<Table>,
    keys: impl Iterator<Item = Result<RowKey, StoreError>> + Send + 'static,
) -> Rows {
    report_errors(group, view.rows_under(table, keys).map(|row| row.map(Examined::one)))
}

/// The same rows; read errors are reported to the group.
fn report_errors(group: &Group, rows: impl Iterator<Item = Result<Examined, StoreError>> + Send + 'static) -> Rows {
    let group = group.clone();
    Box::new(rows.inspect(move |row| {
        if let Err(error) = row {
            group.note(error);
        }
    }))
}

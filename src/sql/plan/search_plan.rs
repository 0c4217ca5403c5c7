//! The index for a search, chosen by the same estimates and costs as for SQL.

use std::borrow::Cow;
use std::sync::Arc;

use super::choose_index::{Asked, Needs, ScanPlan, Sign, VtabColumn, through};
use super::partial_index::with_implied_indexes;
use super::statistics::{MIN_ROWS, add_estimates};
use crate::query::estimate;
use ddb_model::{Condition, IndexPlan, Op, Order, RowKey, Table, Value, Walk};
use ddb_store::{StoreError, View};

/// The cheapest of the indexes that serve a search. Where there is a choice, this may have to take samples.
///
/// # Errors
/// The store cannot be read.
pub fn search_index(
    view: &View,
    table: &Arc<Table>,
    conditions: &[Condition],
    order: Option<&Order>,
    limit: Option<u64>,
) -> Result<Option<IndexPlan>, StoreError> {
    let conditions = &*without_absent_values(view, table, conditions);
    let mut asked: Vec<Asked> = conditions.iter().enumerate().filter_map(constraint).collect();
    let partial = with_implied_indexes(table, &asked);
    let planned = partial.as_ref().unwrap_or(table);
    let mut candidates = Vec::new();
    for index in 0..table.indexes.len() {
        let mut candidate = IndexPlan::of(planned, index, conditions, order);
        // Long texts with the same beginning are in no order there.
        if candidate.as_ref().is_some_and(|plan| plan.ordered)
            && order.is_some_and(Order::may_have_long_texts)
            && view.has_long_values(table, &table.indexes[index])?
        {
            candidate = IndexPlan::of(planned, index, conditions, None);
        }
        candidates.extend(candidate);
    }
    if candidates.len() < 2 {
        return Ok(candidates.pop());
    }
    let rows = estimate(view.rows(table)?);
    add_estimates(view, table, rows, &mut asked);
    let costs = candidates.into_iter().filter_map(|candidate| {
        // A search orders nulls and untyped values as an index does, and SQL does not.
        let is_ordered = if order.is_some() { candidate.ordered } else { candidate.by_row_id };
        let plan = through(planned, candidate.index, rows.max(MIN_ROWS) as f64, &asked, Needs::default())?;
        let plan = ScanPlan { walk: is_ordered.then_some(candidate.walk), ..plan };
        Some((plan.ordered_cost(&asked, limit.map(|limit| limit.max(1) as f64)), candidate))
    });
    Ok(costs.min_by(|(left, _), (right, _)| left.total_cmp(right)).map(|(_, candidate)| candidate))
}

/// The keys of the first and the last row that a search finds in an index, if that has the column at this position.
///
/// # Errors
/// The store cannot be read.
pub fn index_ends(
    view: &View,
    table: &Table,
    index: usize,
    column: usize,
    conditions: &[Condition],
) -> Result<Vec<RowKey>, StoreError> {
    let asked: Vec<Asked> = conditions.iter().enumerate().filter_map(constraint).collect();
    let partial = with_implied_indexes(table, &asked);
    let planned = partial.as_ref().unwrap_or(table);
    let has_column = planned.indexes[index].columns.contains(&table.columns[column].id);
    let Some(mut plan) = IndexPlan::of(planned, index, conditions, None).filter(|_| has_column) else {
        return Ok(Vec::new());
    };
    let Some(first) = view.walk(table, &plan).next() else { return Ok(Vec::new()) };
    plan.ranges.reverse();
    plan.walk = Walk::Backward;
    [first].into_iter().chain(view.walk(table, &plan).next()).collect()
}

/// The conditions with an equality for each that asks for several spellings, of which an index has only one. Only after
/// an equality can that index also give the order.
fn without_absent_values<'c>(view: &View, table: &Table, conditions: &'c [Condition]) -> Cow<'c, [Condition]> {
    let mut narrowed = Cow::Borrowed(conditions);
    for (position, condition) in conditions.iter().enumerate().filter(|_| table.has_sqlite_types()) {
        let mut alternatives = condition.alternatives();
        alternatives.retain(|alternative| {
            let mut tried = narrowed.to_vec();
            tried[position] = alternative.clone();
            let mut plans = (0..table.indexes.len()).filter_map(|index| IndexPlan::of(table, index, &tried, None));
            plans.all(|plan| view.walk(table, &plan).next().is_some())
        });
        if let [only] = &alternatives[..] {
            narrowed.to_mut()[position] = only.clone();
        }
    }
    narrowed
}

/// What the planner can use of a search's condition.
fn constraint((at, condition): (usize, &Condition)) -> Option<Asked> {
    let (sign, literal) = match condition.comparison() {
        (Op::Null, Some(Value::Bool(true))) => (Sign::Null, Some(Value::Null)),
        (Op::Null | Op::Ne | Op::Contains | Op::Time(_) | Op::Typed(..), _) => (Sign::NotNull, None),
        (Op::Eq, Some(Value::Bool(truth))) => (Sign::Equal, Some(Value::Int(truth.into()))),
        (Op::Eq, literal) => (Sign::Equal, literal),
        (Op::In, _) => (Sign::AnyOf, None),
        (Op::Lt | Op::Le, literal) => (Sign::AtMost, literal),
        (Op::Gt | Op::Ge | Op::Prefix, literal) => (Sign::AtLeast, literal),
    };
    let place = VtabColumn::Column(condition.column()?);
    Some(Asked { at, place, sign, literal, is_indexable: true, is_join: false, matches_null: false, selectivity: None })
}

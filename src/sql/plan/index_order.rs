//! The order of rows that a plan promises: whether an index has it, and how its ranges are read to keep the promise.

use std::cmp::Ordering;

use super::choose_index::{Sign, VtabColumn};
use super::read_plan::ReadPlan;
use super::rows_to_read::{Sought, filter, null_filter};
use crate::vtab::compare;
use ddb_model::{ColumnType, Condition, Filter, IndexPlan, KeyRange, Op, Table, Value, Walk};
use ddb_store::{StoreError, View};

/// A term of `ORDER BY`: a column, and whether it is descending.
pub(crate) type SortTerm = (VtabColumn, bool);

/// In a column without a type, SQL puts all numbers before all texts, and an index does not.
fn is_typed(table: &Table, column: VtabColumn) -> bool {
    column.kind(table) != ColumnType::Any && (column != VtabColumn::RowId || !table.has_untyped_ids())
}

/// The columns of an index; `None` if it has expressions in their place.
pub(crate) fn index_columns(table: &Table, index: usize) -> Option<Vec<VtabColumn>> {
    let ids = Some(&table.indexes[index].columns).filter(|ids| !ids.is_empty())?;
    ids.iter().map(|id| Some(VtabColumn::at(table, table.place_of(*id)?))).collect()
}

/// The terms of an order, without the columns that have only one value.
pub(crate) fn unfixed(table: &Table, fixed: &[VtabColumn], order: &[SortTerm]) -> impl Iterator<Item = SortTerm> {
    order.iter().copied().filter(|(column, _)| !(fixed.contains(column) && is_typed(table, *column)))
}

/// How many of the first terms of an order are the next columns of an index, in any directions.
pub(super) fn indexed_terms(table: &Table, columns: &[VtabColumn], fixed: usize, order: &[SortTerm]) -> usize {
    let pairs = unfixed(table, &columns[..fixed], order).zip(&columns[fixed..]);
    pairs
        .take_while(|((term, _), column)| term == *column && *term != VtabColumn::RowId && is_typed(table, *term))
        .count()
}

/// How to walk an index on `columns` for this order, if its first `fixed` columns have one value each.
pub(crate) fn index_walk(table: &Table, columns: &[VtabColumn], fixed: usize, order: &[SortTerm]) -> Option<Walk> {
    let (mut rest, mut direction) = (columns[fixed..].iter(), None);
    for (column, is_descending) in unfixed(table, &columns[..fixed], order) {
        let is_first = direction.is_none();
        let has_same_direction = *direction.get_or_insert(is_descending) == is_descending;
        // Nulls come last in an index and first in SQL. Those of the first column are read as a range of their own.
        let may_be_null = matches!(column, VtabColumn::Column(position) if !table.columns[position].not_null);
        match rest.next() {
            None if column == VtabColumn::RowId && has_same_direction => {}
            None if column == VtabColumn::RowId && !is_descending => return Some(Walk::BackwardByValues),
            Some(next)
                if *next == column && has_same_direction && is_typed(table, *next) && (is_first || !may_be_null) => {}
            _ => return None,
        }
        if column == VtabColumn::RowId {
            break;
        }
    }
    (!order.is_empty()).then_some(if direction == Some(true) { Walk::Backward } else { Walk::Forward })
}

/// Whether the entries of an index are sorted by these terms. Long texts with the same beginning are not.
pub(crate) fn keeps_order(view: &View, table: &Table, index: usize, order: &[SortTerm]) -> Result<bool, StoreError> {
    let may_be_long = |(column, _): &SortTerm| {
        *column != VtabColumn::RowId
            && matches!(
                column.kind(table),
                ColumnType::Text | ColumnType::Variant | ColumnType::Exact(_) | ColumnType::Bytes
            )
    };
    Ok(!(order.iter().any(may_be_long) && view.has_long_values(table, &table.indexes[index])?))
}

/// The ranges of a plan's index in the order in which they give its rows. `None` if the values of its equalities are in
/// more than one place, as the number 7 is in a text column: `'7'` and `'07'`.
pub(crate) fn ordered_ranges(
    table: &Table,
    index: usize,
    plan: &ReadPlan,
    values: &[Sought],
    now_ms: u64,
) -> Option<Vec<KeyRange>> {
    if super::term_columns::has_exact_values(table, index) {
        return super::exact_ranges::ordered(table, index, plan, values);
    }
    let (mut conditions, mut fixed) = (Vec::<Condition>::new(), 0);
    for ((column, sign), sought) in plan.bounds.iter().zip(values) {
        let filter = match sought {
            _ if sign.is_null_test() => Some(null_filter(column.name(table), *sign == Sign::Null)),
            Sought::One(Some(Value::Null)) => return Some(Vec::new()),
            Sought::One(Some(value)) => filter(table, column.name(table), *sign, value, now_ms),
            _ => None,
        };
        // An untyped array or object equals its other spellings.
        let is_point = |filter: &Filter| {
            filter.op != Op::In && !(column.kind(table) == ColumnType::Any && filter.text.starts_with(['[', '{']))
        };
        let condition = filter.filter(is_point).and_then(|filter| filter.bind(table).ok());
        if sign.is_equal() {
            fixed += 1;
            conditions.push(condition?);
        } else {
            conditions.extend(condition);
        }
    }
    let Some(next) = table.index_columns(&table.indexes[index]).get(fixed).copied() else {
        return Some(IndexPlan::of(table, index, &conditions, None)?.ranges);
    };
    let ranges = |is_null: bool| {
        let conditions = [&conditions[..], &[null_filter(next, is_null).bind(table).ok()?]].concat();
        // Conditions on the row id do not narrow an index.
        Some(
            IndexPlan::of(table, index, &conditions, None)
                .map_or_else(|| vec![KeyRange::default()], |plan| plan.ranges),
        )
    };
    let has_nulls = plan.bounds.len() == fixed && !table.is_id_column(next);
    let mut all = if has_nulls { [ranges(true)?, ranges(false)?].concat() } else { ranges(false)? };
    if plan.walk != Some(Walk::Forward) {
        all.reverse();
    }
    Some(all)
}

/// Compares two rows, given by their values for the terms, as SQLite sorts them.
pub(crate) fn compare_rows(
    table: &Table,
    order: &[SortTerm],
    left: &[Value],
    right: &[Value],
    now_ms: u64,
) -> Ordering {
    let mut orders = order.iter().zip(left.iter().zip(right)).map(|((column, is_descending), (left, right))| {
        let nulls_first = (*left != Value::Null).cmp(&(*right != Value::Null));
        let order = compare((column.kind(table), column.is_nocase(table)), left, right, now_ms).unwrap_or(nulls_first);
        if *is_descending { order.reverse() } else { order }
    });
    orders.find(|order| order.is_ne()).unwrap_or(Ordering::Equal)
}

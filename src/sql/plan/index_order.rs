//! The order of the rows of a plan, and whether an index has it.

use std::cmp::Ordering;

use super::choose_index::{Asked, Sign, VtabColumn};
use crate::values::value;
use crate::vtab::compare;
use ddb_model::{ColumnType, ExactType, RowKey, Table, Value, ValueRef, Walk, equality_range};
use ddb_store::{StoreError, View};

/// A term of `ORDER BY`, or of the `tie_order`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SortTerm {
    pub(crate) column: VtabColumn,
    pub(crate) is_descending: bool,
    /// Whether it only orders ties. Its values then sort as in an index, even long and untyped ones.
    pub(crate) is_tie: bool,
}

impl SortTerm {
    pub(crate) fn new(column: VtabColumn, is_descending: bool) -> SortTerm {
        SortTerm { column, is_descending, is_tie: false }
    }

    pub(super) fn tie(column: VtabColumn, is_descending: bool) -> SortTerm {
        SortTerm { column, is_descending, is_tie: true }
    }

    /// Whether nulls are its least values, as in SQLite. In an index they are the greatest.
    pub(crate) fn has_nulls_first(self, table: &Table) -> bool {
        !self.is_tie || table.is_exact() && self.column.is_nullable(table)
    }

    /// Whether an index on its column has the other values in its order.
    fn is_indexable(self, table: &Table) -> bool {
        self.is_tie && self.column != VtabColumn::RowId || is_typed(table, self.column)
    }

    /// What `compare_rows` needs of a stored value.
    pub(crate) fn sort_key(self, table: &Table, stored: ValueRef<'_>) -> Value {
        if let (VtabColumn::RowId, ValueRef::Text(id)) = (self.column, stored) {
            return Value::Bytes(RowKey::of_text(table, id).0.as_slice().into());
        }
        let read = || value::as_read(self.column.kind(table), stored);
        let Some(position) = self.column.position().filter(|_| self.is_tie) else { return read() };
        let is_numeric = matches!(self.column.kind(table), ColumnType::Exact(ExactType::Integer | ExactType::Real));
        let stored = match stored {
            // Numbers come before all bytes, and need no encoding.
            ValueRef::Int(_) | ValueRef::Float(_) if is_numeric => return read(),
            ValueRef::Null if self.has_nulls_first(table) => return Value::Null,
            ValueRef::Bool(truth) => Value::Bool(truth),
            ValueRef::Text(text) => Value::Text(text.into()),
            ValueRef::Json(text) => Value::Json(text.into()),
            ValueRef::Decimal(number) => Value::Decimal(number),
            _ => read(),
        };
        Value::Bytes(equality_range(table, [(position, &stored)]).from.as_slice().into())
    }
}

/// In a column without a type, SQL puts all numbers before all texts, and an index does not.
fn is_typed(table: &Table, column: VtabColumn) -> bool {
    column.kind(table) != ColumnType::Any && (column != VtabColumn::RowId || !table.has_untyped_ids())
}

/// The columns of an index; `None` if it has expressions in their place.
pub(crate) fn index_columns(table: &Table, index: usize) -> Option<Vec<VtabColumn>> {
    let ids = Some(&table.indexes[index].columns).filter(|ids| !ids.is_empty())?;
    ids.iter().map(|id| Some(VtabColumn::at(table, table.place_of(*id)?))).collect()
}

/// Whether an index is on all of the `used` columns, so that SQLite would not read the table.
pub(super) fn has_columns(table: &Table, index: usize, used: &[usize]) -> bool {
    used.iter().all(|position| table.indexes[index].columns.contains(&table.columns[*position].id))
}

/// The terms of an order, without the columns that have only one value.
pub(crate) fn unfixed(table: &Table, fixed: &[VtabColumn], order: &[SortTerm]) -> impl Iterator<Item = SortTerm> {
    order.iter().copied().filter(|term| !(fixed.contains(&term.column) && term.is_indexable(table)))
}

/// Whether an order begins with the columns of the `IN` lists among an index's conditions, all in one direction. Their
/// values can then be read one after the other.
pub(super) fn begins_with_lists(table: &Table, taken: &[Asked], order: &[SortTerm]) -> bool {
    let lists = taken.iter().filter(|taken| taken.sign == Sign::AnyOf).map(|taken| taken.place);
    let single = taken.iter().filter(|taken| taken.sign.is_equal() && taken.sign != Sign::AnyOf);
    let fixed: Vec<VtabColumn> = single.map(|taken| taken.place).collect();
    let terms: Vec<SortTerm> = unfixed(table, &fixed, order).take(lists.clone().count()).collect();
    lists.eq(terms.iter().map(|term| term.column))
        && terms.iter().all(|term| term.is_descending == terms[0].is_descending)
}

/// How many of the first terms of an order are the next columns of an index, in any directions.
pub(super) fn indexed_terms(table: &Table, columns: &[VtabColumn], fixed: usize, order: &[SortTerm]) -> usize {
    let pairs = unfixed(table, &columns[..fixed], order).zip(&columns[fixed..]);
    pairs
        .take_while(|(term, column)| {
            term.column == **column && term.column != VtabColumn::RowId && term.is_indexable(table)
        })
        .count()
}

/// How to walk an index on `columns` for this order, if its first `fixed` columns have one value each.
pub(crate) fn index_walk(table: &Table, columns: &[VtabColumn], fixed: usize, order: &[SortTerm]) -> Option<Walk> {
    let (mut rest, mut direction) = (columns[fixed..].iter(), None);
    for term @ SortTerm { column, is_descending, .. } in unfixed(table, &columns[..fixed], order) {
        let is_first = direction.is_none();
        let has_same_direction = *direction.get_or_insert(is_descending) == is_descending;
        // Nulls come last in an index and first in SQL. Those of the first column are read as a range of their own.
        let moves_nulls = term.has_nulls_first(table) && column.is_nullable(table);
        match rest.next() {
            None if column == VtabColumn::RowId && has_same_direction => {}
            None if column == VtabColumn::RowId && !is_descending => return Some(Walk::BackwardByValues),
            Some(next)
                if *next == column && has_same_direction && term.is_indexable(table) && (is_first || !moves_nulls) => {}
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
    let may_be_long = |SortTerm { column, is_tie, .. }: &SortTerm| {
        !is_tie
            && *column != VtabColumn::RowId
            && matches!(
                column.kind(table),
                ColumnType::Text | ColumnType::Variant | ColumnType::Exact(_) | ColumnType::Bytes
            )
    };
    Ok(!(order.iter().any(may_be_long) && view.has_long_values(table, &table.indexes[index])?))
}

/// Compares two rows, given by their `sort_key` for each term, as SQLite sorts them.
pub(crate) fn compare_rows(
    table: &Table,
    order: &[SortTerm],
    left: &[Value],
    right: &[Value],
    now_ms: u64,
) -> Ordering {
    for (SortTerm { column, is_descending, .. }, pair) in order.iter().zip(left.iter().zip(right)) {
        let order = match pair {
            (Value::Int(left), Value::Int(right)) => left.cmp(right),
            (Value::Bytes(left), Value::Bytes(right)) => left.cmp(right),
            (left, right) => compare((column.kind(table), column.is_nocase(table)), left, right, now_ms)
                .unwrap_or_else(|| (*left != Value::Null).cmp(&(*right != Value::Null))),
        };
        if order.is_ne() {
            return if *is_descending { order.reverse() } else { order };
        }
    }
    Ordering::Equal
}

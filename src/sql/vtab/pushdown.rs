//! Predicate pushdown: rows that fail a comparison are skipped before SQLite sees them.
//!
//! SQLite tests each row again. So only rows that certainly fail are skipped, and none are where SQLite compares
//! differently.

use crate::plan::{Asked, Comparison, Sign, Sought, VtabColumn, filter};
use ddb_model::{ColumnType, Filter, Table, Value, ValueRef, compare_numbers};
use ddb_store::{RowCursor, StoreError};

/// The conditions to test on each row, except those that the plan already ensures.
pub(super) fn tested(table: &Table, asked: &[Asked], taken: &[Asked]) -> Vec<Asked> {
    let fits = |own: &&Asked| {
        let VtabColumn::Column(column) = own.place else { return false };
        !matches!(own.sign, Sign::AnyOf | Sign::Null | Sign::NotNull)
            && !own.matches_null
            && !crate::plan::is_term_column(&table.columns[column])
            && taken.iter().all(|taken| taken.at != own.at)
            && match table.columns[column].kind.for_commands() {
                ColumnType::Int | ColumnType::Float | ColumnType::Bool | ColumnType::Decimal(_) => true,
                ColumnType::Text | ColumnType::Date => own.sign == Sign::Equal && !table.is_nocase(column),
                ColumnType::Any
                | ColumnType::Json
                | ColumnType::Timestamp
                | ColumnType::Variant
                | ColumnType::Exact(_)
                | ColumnType::Bytes => false,
            }
    };
    asked.iter().filter(fits).cloned().collect()
}

/// A comparison of a column with a value.
#[derive(Clone, serde::Serialize, serde::Deserialize)]
pub(crate) struct Test {
    column: usize,
    sign: Sign,
    value: Value,
}

impl Test {
    /// Whether the row certainly fails one of the tests.
    pub(crate) fn any_fails(tests: &[Test], row: &RowCursor) -> Result<bool, StoreError> {
        for test in tests {
            if test.fails(row)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The comparisons of a plan, with their values.
    pub(crate) fn bind(table: &Table, comparisons: &[Comparison], values: &[Sought]) -> Vec<Test> {
        let bind = |pair: (&Comparison, &Sought)| match pair {
            // A numeric exact column may have texts, and this one may count as a number.
            ((column, _), Sought::One(Some(Value::Text(_))))
                if table.is_exact() && column.kind(table).has_numeric_affinity() =>
            {
                None
            }
            (&(VtabColumn::Column(column), sign), Sought::One(Some(value))) => {
                Some(Test { column, sign, value: value.clone() })
            }
            _ => None,
        };
        comparisons.iter().zip(values).filter_map(bind).collect()
    }

    /// A filter that passes at least the same rows, if there is one.
    pub(crate) fn to_filter(&self, table: &Table, now_ms: u64) -> Option<Filter> {
        filter(table, &table.columns[self.column].name, self.sign, &self.value, now_ms)
    }

    /// Whether the cursor's current row certainly fails.
    #[inline]
    pub(super) fn fails(&self, row: &RowCursor) -> Result<bool, StoreError> {
        let order = match (row.value(self.column)?, ValueRef::from(&self.value)) {
            (ValueRef::Int(own), ValueRef::Int(other)) => Some(own.cmp(&other)),
            // A comparison with null never passes.
            (ValueRef::Null, _) | (_, ValueRef::Null) => return Ok(true),
            (ValueRef::Text(own), ValueRef::Text(other)) => Some(own.cmp(other)),
            (ValueRef::Bool(own), other) => compare_numbers(ValueRef::Int(own.into()), other),
            (own, other) => compare_numbers(own, other),
        };
        Ok(order.is_some_and(|order| !self.sign.holds(order)))
    }
}

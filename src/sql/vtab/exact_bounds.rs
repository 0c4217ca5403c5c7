//! The bounds of a plan that the cursor tests in place of SQLite.
//!
//! Normally SQLite tests each row that a cursor finds. But for `id = random()` it would compare the row with another
//! number than the one by which it was found.

use std::cmp::Ordering;

use crate::plan::{Comparison, Sought};
use crate::values::{moment, parse_number, value};
use ddb_model::{ColumnType, Table, Value, compare_numbers, sql_literal};
use ddb_store::{RowCursor, StoreError};

/// A comparison of a column with values, of which one must hold.
pub(super) struct ExactBound {
    comparison: Comparison,
    kind: ColumnType,
    is_nocase: bool,
    values: Vec<Value>,
}

impl ExactBound {
    /// Applies the column's affinity to the values, also for the search. `None` if one has no equivalent in ddb.
    pub(super) fn new(table: &Table, comparison: Comparison, sought: &mut Sought) -> Option<ExactBound> {
        let (kind, is_nocase) = (comparison.0.kind(table), comparison.0.is_nocase(table));
        let slots = match sought {
            Sought::One(value) => std::slice::from_mut(value),
            Sought::AnyOf(values) => values,
        };
        slots.iter_mut().for_each(|slot| *slot = slot.take().map(|value| with_affinity(kind, value)));
        Some(ExactBound { comparison, kind, is_nocase, values: slots.iter().cloned().collect::<Option<_>>()? })
    }

    /// Whether the cursor's current row passes.
    pub(super) fn holds(&self, row: &RowCursor, now_ms: u64) -> Result<bool, StoreError> {
        let (column, sign) = self.comparison;
        let stored = value::as_read(self.kind, value::of(row, column)?);
        Ok(self.values.iter().any(|value| {
            compare((self.kind, self.is_nocase), &stored, value, now_ms).is_some_and(|order| sign.holds(order))
        }))
    }
}

/// SQLite's order in a column of this type and collation: numbers, texts, blobs. `None` for a null.
pub(crate) fn compare(
    (kind, is_nocase): (ColumnType, bool),
    left: &Value,
    right: &Value,
    now_ms: u64,
) -> Option<Ordering> {
    let class = |value: &Value| (matches!(value, Value::Bytes(_)), matches!(value, Value::Text(_)));
    Some(match (left, right) {
        (Value::Null, _) | (_, Value::Null) => return None,
        (Value::Text(left), Value::Text(right)) if kind == ColumnType::Timestamp => {
            moment::compare(left, right, now_ms)
        }
        (Value::Text(left), Value::Text(right)) if is_nocase => {
            left.to_ascii_lowercase().cmp(&right.to_ascii_lowercase())
        }
        (Value::Text(left), Value::Text(right)) => left.cmp(right),
        (Value::Bytes(left), Value::Bytes(right)) => left.cmp(right),
        _ => compare_numbers(left.into(), right.into()).unwrap_or_else(|| class(left).cmp(&class(right))),
    })
}

fn with_affinity(kind: ColumnType, value: Value) -> Value {
    use ColumnType::{Bool, Date, Decimal, Float, Int, Text, Timestamp};
    match (kind.for_commands(), &value) {
        (Int | Float | Bool | ColumnType::Variant | Decimal(_), Value::Text(text)) => {
            parse_number(text).unwrap_or(value)
        }
        (Text | Timestamp | Date, Value::Int(_) | Value::Float(_)) => Value::Text(sql_literal(&value)),
        _ => value,
    }
}

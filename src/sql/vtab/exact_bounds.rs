//! The bounds of a plan that the cursor tests in place of SQLite.
//!
//! Normally SQLite tests each row that a cursor finds. But for `id = random()` it would compare the row with another
//! number than the one by which it was found.

use std::cmp::Ordering;

use crate::plan::{Comparison, ReadPlan, Sign, Sought, VtabColumn};
use crate::values::{moment, parse_number, value};
use ddb_model::{
    ColumnType, KeyRange, MAX_INDEXED_BYTES, NumericId, Table, Value, compare_numbers, equality_range, sql_literal, utc,
};
use ddb_store::{RowCursor, StoreError};

/// A comparison of a column with values, of which one must hold.
pub(super) struct ExactBound {
    comparison: Comparison,
    kind: ColumnType,
    is_nocase: bool,
    is_numeric_id: bool,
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
        let is_numeric_id = comparison.0 == VtabColumn::RowId && table.has_numeric_ids();
        Some(ExactBound {
            comparison,
            kind,
            is_nocase,
            is_numeric_id,
            values: slots.iter().cloned().collect::<Option<_>>()?,
        })
    }

    /// Whether the cursor's current row passes.
    pub(super) fn holds(&self, row: &RowCursor, now_ms: u64) -> Result<bool, StoreError> {
        let (column, sign) = self.comparison;
        let stored = value::as_read(self.kind, value::of(row, column)?);
        Ok(self.values.iter().any(|value| match (&stored, value) {
            (Value::Text(id), Value::Text(bound)) if self.is_numeric_id => {
                sign.holds(NumericId::new(id).cmp(&NumericId::new(bound)))
            }
            _ => compare((self.kind, self.is_nocase), &stored, value, now_ms).is_some_and(|order| sign.holds(order)),
        }))
    }
}

/// The range of a plan's index that has no other rows than those within its exact bounds, if the values allow one.
pub(super) fn tight_range(table: &Table, plan: &ReadPlan, values: &[Sought], now_ms: u64) -> Option<KeyRange> {
    let (mut prefix, mut range) = (Vec::new(), None);
    for ((column, sign), sought) in plan.bounds.iter().zip(values) {
        let (position, Sought::One(Some(value))) = (column.position()?, sought) else { return None };
        let stored = match (column.kind(table).for_commands(), value) {
            (ColumnType::Int, Value::Int(_)) | (ColumnType::Text, Value::Text(_)) => value.clone(),
            _ if sign.is_equal() || value.size() >= MAX_INDEXED_BYTES => return None,
            (ColumnType::Timestamp, Value::Text(text)) => Value::Text(moment::named(text, now_ms).and_then(utc)?),
            (ColumnType::Variant, Value::Int(_) | Value::Text(_)) => value.clone(),
            _ => return None,
        };
        if sign.is_equal() {
            prefix.push((position, value));
            continue;
        }
        let point = |value| equality_range(table, prefix.iter().copied().chain([(position, value)]));
        let (from, to) =
            range.get_or_insert_with(|| (equality_range(table, prefix.iter().copied()).from, point(&Value::Null).from));
        let edge = if matches!(sign, Sign::AtLeast | Sign::Less) { point(&stored).from } else { point(&stored).to? };
        if matches!(sign, Sign::AtLeast | Sign::Greater) {
            *from = edge.max(from.clone())
        } else {
            *to = edge.min(to.clone())
        }
    }
    range.map(|(from, to)| KeyRange { to: Some(to.max(from.clone())), from })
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
        (ColumnType::Variant, Value::Text(_)) => ddb_model::ExactType::Numeric.store(value.clone()).unwrap_or(value),
        (Int | Float | Bool | Decimal(_), Value::Text(text)) => parse_number(text).unwrap_or(value),
        (Text | Timestamp | Date, Value::Int(_) | Value::Float(_)) => Value::Text(sql_literal(&value)),
        _ => value,
    }
}

//! Row ids without a declared type are texts, so `id.lt=3` passes row 10. This finds the rows for which that matters.

use crate::value::value_from_text;
use crate::{ColumnType, Filter, Op, Table, Value, ValueRef, compare_numbers};

impl Table {
    /// Whether its row ids are texts only because no type was declared for them.
    pub fn has_untyped_ids(&self) -> bool {
        matches!(self.id_type(), None | Some(ColumnType::Any))
    }
}

/// Whether a row id is a text that spells an integer.
pub fn is_integer_id(id: ValueRef<'_>) -> bool {
    matches!(id, ValueRef::Text(text) if text.parse::<i64>().is_ok())
}

/// A filter such as `id.lt=3`.
#[derive(Clone)]
pub struct NumericIdBound {
    /// The filter as it was written.
    pub filter: Filter,
    number: Value,
}

impl NumericIdBound {
    /// The bound, if the filter is one in a table with untyped ids.
    pub fn new(filter: &Filter) -> Option<NumericIdBound> {
        if !matches!((filter.column.as_str(), filter.op), ("id" | "row_id", Op::Lt | Op::Le | Op::Gt | Op::Ge)) {
            return None;
        }
        let float = || value_from_text::number(&filter.text).map(Value::Float);
        Some(NumericIdBound {
            number: filter.text.parse().ok().map(Value::Int).or_else(float)?,
            filter: filter.clone(),
        })
    }

    /// The bounds among the filters for a table.
    pub fn all(filters: &[Filter], table: &Table) -> Vec<NumericIdBound> {
        filters
            .iter()
            .filter(|filter| filter.column != "id" || table.is_id_column("id"))
            .filter_map(NumericIdBound::new)
            .filter(|_| table.has_untyped_ids())
            .collect()
    }

    /// Whether an id passes as a text but not as a number, or the reverse.
    pub fn misjudges(&self, id: &str) -> bool {
        let passes = |order: std::cmp::Ordering| match self.filter.op {
            Op::Lt => order.is_lt(),
            Op::Le => order.is_le(),
            Op::Gt => order.is_gt(),
            _ => order.is_ge(),
        };
        let as_number = id.parse().ok().and_then(|id| compare_numbers(ValueRef::Int(id), (&self.number).into()));
        as_number.is_some_and(|order| passes(order) != passes(id.cmp(&self.filter.text)))
    }
}

//! Bounds on untyped row ids. They follow the order of the rows, so that paging skips none. So they may pass a row that
//! they would not pass in another untyped column: `id.lt=3` passes 10 where ids sort as texts, and `id.ge=2025` passes
//! `2024-01-05` where integers come first.

use crate::{Filter, Op, Table, ValueRef, compare_untyped, untyped_number};

/// Whether a row id is a text that spells an integer.
pub fn is_integer_id(id: ValueRef<'_>) -> bool {
    matches!(id, ValueRef::Text(text) if text.parse::<i64>().is_ok())
}

/// A filter such as `id.lt=3`.
#[derive(Clone)]
pub struct IdBound {
    /// The filter as it was written.
    pub filter: Filter,
}

impl IdBound {
    /// The bound, if the filter is one in a table with untyped ids.
    pub fn new(filter: &Filter) -> Option<IdBound> {
        matches!((filter.column.as_str(), filter.op), ("id" | "row_id", Op::Lt | Op::Le | Op::Gt | Op::Ge))
            .then(|| IdBound { filter: filter.clone() })
    }

    /// The bounds among the filters for a table that may pass other rows than in another untyped column.
    pub fn all(filters: &[Filter], table: &Table) -> Vec<IdBound> {
        filters
            .iter()
            .filter(|filter| filter.column != "id" || table.is_id_column("id"))
            .filter_map(IdBound::new)
            .filter(|bound| table.has_numeric_ids() || table.has_untyped_ids() && bound.is_number())
            .collect()
    }

    /// Whether it is a number.
    pub fn is_number(&self) -> bool {
        untyped_number(&self.filter.text).is_some()
    }

    /// Whether the filter would not pass this id in another untyped column.
    pub fn excludes(&self, id: &str) -> bool {
        let order = compare_untyped(ValueRef::Text(id), ValueRef::Text(&self.filter.text));
        match self.filter.op {
            Op::Lt => order.is_ge(),
            Op::Le => order.is_gt(),
            Op::Gt => order.is_le(),
            _ => order.is_lt(),
        }
    }
}

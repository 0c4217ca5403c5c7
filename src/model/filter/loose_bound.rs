//! Filters such as `price.lt=` on columns that order values of any kind, where a row can pass by accident.

use crate::TimeFormat;
use crate::value::ends_with_year;
use crate::{
    Code, ColumnType, Failure, Filter, Row, Table, Value, ValueRef, excerpt, is_misordered, sql_literal, stored_instant,
};

/// A filter with `.lt=` or its like on a `variant` column, or with a time on a `text` column.
#[derive(Clone)]
pub struct LooseBound {
    filter: Filter,
    /// The position of the column.
    pub place: usize,
    is_text_column: bool,
    /// Whether the column is declared as a time, and the bound is a number such as a year or seconds.
    is_coarse_number: bool,
}

impl LooseBound {
    /// The loose bounds among normalized filters.
    pub fn all(filters: &[Filter], table: &Table) -> Vec<LooseBound> {
        let bind = |filter: &Filter| {
            let place = table.columns.iter().position(|column| column.name == filter.column)?;
            let is_text_column = match table.columns[place].kind.for_commands() {
                ColumnType::Variant | ColumnType::Int | ColumnType::Float if table.columns[place].kind.is_dynamic() => {
                    false
                }
                ColumnType::Text
                    if stored_instant(ValueRef::Text(&filter.text)).is_some() || ends_with_year(&filter.text) =>
                {
                    true
                }
                _ => return None,
            };
            let is_coarse_number =
                table.is_declared_time(place) && matches!(filter.text.parse::<u64>(), Ok(1_900..10_000_000_000));
            Some(LooseBound { filter: filter.clone(), place, is_text_column, is_coarse_number })
        };
        filters.iter().filter(|filter| filter.op.is_order()).filter_map(bind).collect()
    }

    /// Whether it compares instants, so that no other value passes.
    pub fn compares_times(&self) -> bool {
        self.filter.op.is_on_times()
    }

    /// The error if the bound cannot be compared with a row's value.
    pub fn mismatch(&self, row: &Row) -> Option<Failure> {
        let (value, Filter { column, text, .. }) = (&row.values[self.place], &self.filter);
        let is_mismatch = match value {
            Value::Null => false,
            _ if self.is_coarse_number && TimeFormat::of(value.into()) == Some(TimeFormat::Millis) => true,
            _ if !self.compares_times() => is_misordered(value, &Value::Text(text.clone()), self.is_text_column),
            Value::Int(_) | Value::Float(_) if text.parse::<f64>().is_ok() => false,
            _ => stored_instant(value.into()).is_none(),
        };
        is_mismatch.then(|| {
            let (value, text) = (String::from_iter(sql_literal(value).chars().take(60)), excerpt(text, 60));
            Failure::new(Code::TypeMismatch, format!("cannot compare {value} in column \"{column}\" with \"{text}\""))
                .hint("write the bound as the column stores its values")
        })
    }

    /// The refusal of a write, if a row that passes its filters does so by accident.
    pub fn refusal(bounds: &[LooseBound], row: &Row) -> Option<Failure> {
        let failure = bounds.iter().find_map(|bound| bound.mismatch(row))?;
        Some(failure.with_consequence("nothing was written"))
    }
}

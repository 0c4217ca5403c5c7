//! Adds a number to the value of a column. Replicas apply these rules, so they never change.

use super::json;
use super::value::Misfit;
use crate::{Cell, Column, ColumnSpec, ColumnType, Reason, Table, Value};

/// The sum of a column's value and `amount`. Null counts as 0. A column of type `any` keeps what is typed in the shell
/// as text, so there the text of a number counts as that number.
pub(crate) fn add(table: &str, column: &Column, value: &Value, amount: &Value) -> Result<Value, Reason> {
    let parsed = match value {
        Value::Null => Some(Value::Int(0)),
        Value::Text(text) if column.kind.for_commands() == ColumnType::Any => json::parse(text).ok(),
        _ => None,
    };
    let is_decimal = matches!(column.kind, ColumnType::Decimal(_));
    let (table, column) = (table.to_string(), column.name.clone());
    if let (true, Some(value)) = (is_decimal, parsed.as_ref().unwrap_or(value).as_decimal()) {
        let sum = amount.as_decimal().and_then(|amount| value.checked_add(amount));
        return sum.map(Value::Decimal).ok_or(Reason::IncrementOverflows { table, column });
    }
    let finite = |sum: f64| sum.is_finite().then_some(Value::Float(sum));
    let sum = match (parsed.as_ref().unwrap_or(value), amount) {
        (Value::Int(value), Value::Int(amount)) => value.checked_add(*amount).map(Value::Int),
        (Value::Int(int), Value::Float(float)) | (Value::Float(float), Value::Int(int)) => finite(*int as f64 + float),
        (Value::Float(value), Value::Float(amount)) => finite(value + amount),
        _ => return Err(Reason::IncrementedNotNumber { table, column, value: Misfit::new(value.clone()) }),
    };
    sum.ok_or(Reason::IncrementOverflows { table, column })
}

/// Whether an application has declared a column for decimals, which SQLite stores as integers and floats.
fn is_declared_decimal(kind: ColumnType, declared: Option<&str>) -> bool {
    let mut words = declared.unwrap_or_default().split(|c: char| !c.is_ascii_alphabetic());
    let first = words.find(|word| !word.is_empty()).unwrap_or_default();
    kind.for_commands() == ColumnType::Variant
        && ["DECIMAL", "NUMERIC", "NUMBER", "MONEY"].iter().any(|name| first.eq_ignore_ascii_case(name))
}

/// The integer or float that is nearest to the decimal sum. `None` leaves the sum to `add`.
fn decimal_sum(value: &Value, amount: &Value) -> Option<Value> {
    // `add` refuses an overflow of integers.
    if matches!((value, amount), (Value::Int(_), Value::Int(_))) {
        return None;
    }
    let sum = value.as_decimal()?.checked_add(amount.as_decimal()?)?;
    let nearest = sum.to_float();
    nearest.is_finite().then_some(sum.to_int().map_or(Value::Float(nearest), Value::Int))
}

impl Table {
    /// Replaces each increment of an application's decimal by its exact sum with `values`. Since edition 6.
    pub fn add_decimals(&self, cells: &mut [(String, Cell)], values: &[Value]) {
        for (name, cell) in cells {
            if let Cell::Increment(amount) = &*cell
                && self.has_sqlite_types()
                && let Ok(place) = self.column(name)
                && is_declared_decimal(self.columns[place].kind, self.declared_type(place))
                && let Some(sum) = decimal_sum(&values[place], amount)
            {
                *cell = Cell::Exact(sum);
            }
        }
    }
}

impl ColumnSpec {
    /// The exact sum of the default and `amount`, if the column has an application's decimals.
    pub fn add_to_decimal_default(&self, amount: &Value) -> Option<Value> {
        let is_decimal = is_declared_decimal(self.kind, self.options.declared_type.as_deref());
        decimal_sum(self.default.as_ref().filter(|_| is_decimal)?, amount)
    }
}

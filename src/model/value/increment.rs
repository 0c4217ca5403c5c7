//! Adds a number to the value of a column. Replicas apply these rules, so they never change.

use super::json;
use super::value::Misfit;
use crate::{Column, ColumnType, Reason, Value};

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

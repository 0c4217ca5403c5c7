//! Converts SQL values to the types of columns, as words from the shell are converted.
//!
//! SQLite has no types for truth values, instants or JSON: 1 and 0 become a `bool`, `2024-06-01 10:00:00` becomes an
//! instant in UTC. A value that cannot be converted stays as it is, and the store refuses it.

use rusqlite::types::ValueRef;

use crate::errors::refused;
use ddb_model::{Cell, Code, ColumnType, Decimal, Failure, Table, Value, parse_vector, spelling};

/// Converts an SQL value to a `Value`.
///
/// # Errors
/// `bad_sql` for infinite numbers; `type_mismatch` for a text that is not UTF-8.
pub(crate) fn own(value: ValueRef<'_>) -> Result<Value, Failure> {
    Ok(match value {
        ValueRef::Null => Value::Null,
        ValueRef::Integer(number) => Value::Int(number),
        ValueRef::Real(number) if number.is_finite() => Value::Float(number),
        ValueRef::Real(_) => return Err(refused("ddb keeps no infinite numbers", "write NULL instead")),
        ValueRef::Text(text) => Value::Text(String::from_utf8(text.into()).map_err(|_| {
            Failure::new(Code::TypeMismatch, "a text is not valid UTF-8; nothing was written")
                .hint("write bytes as text: hex(…), or base64")
        })?),
        ValueRef::Blob(bytes) => Value::Bytes(bytes.into()),
    })
}

/// Refuses a blob for a column of another type than `bytes`.
pub(crate) fn check_blob(column: &str, kind: ColumnType, value: &Value) -> Result<(), Failure> {
    if kind == ColumnType::Bytes || kind.is_dynamic() || !matches!(value, Value::Bytes(_)) {
        return Ok(());
    }
    let message = format!("column \"{column}\" is of type {kind}, and keeps no bytes");
    Err(refused(message, "declare it BLOB, or write them as text: hex(…)"))
}

/// Reads a text as a list if the column at `place` holds vectors as bytes. The bytes of the text would pass as other numbers.
pub(crate) fn read_vector(table: &Table, place: usize, value: &mut Value) -> Result<(), Failure> {
    let column = &table.columns[place];
    let holds_vectors =
        || table.declared_dimensions(place, "F32_BLOB").is_some() || table.vector_index_on(place).is_some();
    if column.kind == ColumnType::Bytes && matches!(value, Value::Text(_)) && holds_vectors() {
        return read_list(&column.name, value);
    }
    Ok(())
}

/// Turns a text for this column of vectors into its blob.
pub(crate) fn read_list(column: &str, value: &mut Value) -> Result<(), Failure> {
    let Value::Text(text) = value else { return Ok(()) };
    let blob = parse_vector(text.as_bytes()).map_err(|error| {
        Failure::new(Code::TypeMismatch, format!("invalid value for column \"{column}\": {error}; nothing was written"))
            .hint("write a list such as '[1, 2.5]', or a blob")
    })?;
    *value = Value::Bytes(blob);
    Ok(())
}

/// Converts a value for a column of type `kind`.
pub(crate) fn constant(kind: ColumnType, value: Value) -> Cell {
    let exact = Cell::Exact;
    match (kind, value) {
        (ColumnType::Exact(_), value) => exact(value),
        (ColumnType::Bool, Value::Int(number @ (0 | 1))) => exact(Value::Bool(number == 1)),
        (ColumnType::Bool, Value::Float(number @ (0.0 | 1.0))) => exact(Value::Bool(number != 0.0)),
        (ColumnType::Int, Value::Float(number)) if number.trunc() == number && number.abs() < 2f64.powi(63) => {
            exact(Value::Int(number as i64))
        }
        (ColumnType::Text, value @ (Value::Int(_) | Value::Float(_))) => {
            let mut text = String::new();
            value.write_json(&mut text);
            exact(Value::Text(text))
        }
        (ColumnType::Json, Value::Text(text)) => Cell::of_json_text(text),
        (ColumnType::Bytes, Value::Text(text)) => exact(Value::Bytes(text.into())),
        (ColumnType::Decimal(precision), value) => {
            let number = match &value {
                Value::Float(number) => Decimal::from_computed(*number),
                Value::Text(text) => Decimal::parse(text.trim()),
                other => other.as_decimal(),
            };
            exact(number.and_then(|number| number.round(precision).fit(precision)).map_or(value, Value::Decimal))
        }
        (ColumnType::Timestamp, Value::Int(millis)) if let Some(time) = spelling::from_millis(millis) => {
            exact(Value::Text(time))
        }
        (ColumnType::Timestamp, Value::Float(millis))
            if millis.fract() == 0.0
                && let Some(time) = spelling::from_millis(millis as i64) =>
        {
            exact(Value::Text(time))
        }
        (kind, Value::Text(text)) => exact(spelling::parse(kind, &text).unwrap_or(Value::Text(text))),
        (_, value) => exact(value),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_made_to_fit_or_left_alone() {
        let text = |text: &str| Value::Text(text.into());
        for (kind, given, wanted) in [
            (ColumnType::Bool, Value::Int(1), Some(Value::Bool(true))),
            (ColumnType::Bool, Value::Int(2), None),
            (ColumnType::Bool, Value::Float(1.0), Some(Value::Bool(true))),
            (ColumnType::Bool, text("false"), Some(Value::Bool(false))),
            (ColumnType::Int, Value::Float(3.0), Some(Value::Int(3))),
            (ColumnType::Int, Value::Float(3.5), None),
            (ColumnType::Bool, text("Yes"), Some(Value::Bool(true))),
            (ColumnType::Bool, text("1"), Some(Value::Bool(true))),
            (ColumnType::Int, text("7"), Some(Value::Int(7))),
            (ColumnType::Int, text(" 7.0"), Some(Value::Int(7))),
            (ColumnType::Float, text("0.5"), Some(Value::Float(0.5))),
            (ColumnType::Float, text("9007199254740993"), None),
            (ColumnType::Text, text(" 7"), Some(text(" 7"))),
            (ColumnType::Float, Value::Int(7), Some(Value::Float(7.0))),
            (ColumnType::Text, Value::Int(7), Some(text("7"))),
            (ColumnType::Text, Value::Float(1.0), Some(text("1.0"))),
            (ColumnType::Any, text("7"), Some(text("7"))),
            (ColumnType::Json, text("[1,2]"), Some(Value::Json("[1,2]".into()))),
            (ColumnType::Json, text("x"), None),
            (ColumnType::Date, text("2024-06-01"), Some(text("2024-06-01"))),
            (ColumnType::Timestamp, text("2024-06-01 10:00:00"), Some(text("2024-06-01T10:00:00Z"))),
            (ColumnType::Timestamp, text("2024-06-01 10:00:00.5+02:00"), Some(text("2024-06-01T10:00:00.5+02:00"))),
            (ColumnType::Timestamp, text("2024-06-01 10:00"), Some(text("2024-06-01T10:00:00Z"))),
            (ColumnType::Timestamp, text("2024-06-01 10:00:00+02"), Some(text("2024-06-01T10:00:00+02:00"))),
            (ColumnType::Timestamp, text("2024-06-01"), Some(text("2024-06-01T00:00:00Z"))),
            (ColumnType::Timestamp, text("yesterday"), None),
            (ColumnType::Timestamp, Value::Int(7), None),
        ] {
            assert_eq!(constant(kind, given.clone()).fit(kind).ok(), wanted, "{given:?} in {kind}");
        }
        assert!(own(ValueRef::Real(f64::INFINITY)).is_err());
    }
}

//! Conversion of values to and from SQLite.

use std::borrow::Cow;
use std::fmt::Write as _;

use rusqlite::types::{ToSqlOutput, Value as Owned, ValueRef};

use super::moment;
use crate::plan::VtabColumn;
use ddb_model as model;
use ddb_model::{ColumnType, Decimal, Value};
use ddb_store::{RowCursor, StoreError};

/// Converts a value of a column of type `kind` for SQLite.
pub(crate) fn shown<'v>(kind: ColumnType, value: impl Into<model::ValueRef<'v>>) -> ToSqlOutput<'v> {
    let value = value.into();
    let text = |text: String| ToSqlOutput::Owned(Owned::Text(text));
    match (kind, value) {
        // In quotes, as in JSON: the text "5" is not the number.
        (ColumnType::Json, model::ValueRef::Text(own)) => {
            let mut json = String::new();
            Value::Text(own.into()).write_json(&mut json);
            text(json)
        }
        (ColumnType::Timestamp, model::ValueRef::Text(own)) => match moment::shown(own) {
            Cow::Borrowed(own) => ToSqlOutput::Borrowed(ValueRef::Text(own.as_bytes())),
            Cow::Owned(own) => text(own),
        },
        (
            ColumnType::Any
            | ColumnType::Text
            | ColumnType::Int
            | ColumnType::Float
            | ColumnType::Bool
            | ColumnType::Json
            | ColumnType::Timestamp
            | ColumnType::Date
            | ColumnType::Variant
            | ColumnType::Exact(_)
            | ColumnType::Bytes
            | ColumnType::Decimal(_),
            _,
        ) => given(value),
    }
}

/// As `shown`, but as a `Value`.
pub(crate) fn as_read<'v>(kind: ColumnType, value: impl Into<model::ValueRef<'v>>) -> Value {
    match shown(kind, value) {
        ToSqlOutput::Borrowed(value) => verbatim(value),
        ToSqlOutput::Owned(value) => verbatim((&value).into()),
        _ => Value::Null,
    }
}

/// Converts a value for SQLite.
pub(crate) fn given<'v>(value: impl Into<model::ValueRef<'v>>) -> ToSqlOutput<'v> {
    ToSqlOutput::Borrowed(bound(value.into()))
}

/// The same as SQLite reads it.
pub(crate) fn bound(value: model::ValueRef<'_>) -> ValueRef<'_> {
    match value {
        model::ValueRef::Null => ValueRef::Null,
        model::ValueRef::Bool(truth) => ValueRef::Integer(i64::from(truth)),
        model::ValueRef::Int(number) => ValueRef::Integer(number),
        model::ValueRef::Float(number) => ValueRef::Real(number),
        model::ValueRef::Decimal(number) => ValueRef::Real(number.to_float()),
        model::ValueRef::Bytes(bytes) => ValueRef::Blob(bytes),
        model::ValueRef::Text(text) | model::ValueRef::Json(text) => ValueRef::Text(text.as_bytes()),
    }
}

/// A row's revision; null if it is after the `latest`, as scripts do not know the revision of their own changes yet.
pub(crate) fn revision(own: model::ValueRef<'_>, latest: u64) -> ToSqlOutput<'_> {
    match own {
        model::ValueRef::Int(number) if number.cast_unsigned() > latest => given(model::ValueRef::Null),
        own => given(own),
    }
}

/// The value of the current row in this column.
pub(crate) fn of(rows: &RowCursor, place: VtabColumn) -> Result<model::ValueRef<'_>, StoreError> {
    match place {
        VtabColumn::RowId => rows.id(),
        VtabColumn::Column(column) => rows.value(column),
        VtabColumn::Revision => Ok(model::ValueRef::Int(i64::try_from(rows.revision()?).unwrap_or(i64::MAX))),
    }
}

/// Converts a value that SQLite searches for, if there is an equivalent.
pub(crate) fn sought(value: ValueRef<'_>) -> Option<Value> {
    let ours = match value {
        ValueRef::Blob(bytes) => return Some(Value::Bytes(bytes.into())),
        ValueRef::Real(number) => number.is_finite(),
        ValueRef::Text(text) => str::from_utf8(text).is_ok(),
        ValueRef::Null | ValueRef::Integer(_) => true,
    };
    ours.then(|| answered(value))
}

/// Whether a value is a text that filters treat as a number.
pub(crate) fn is_number_as_text(value: model::ValueRef<'_>) -> bool {
    // Most texts are not numbers, which is quick to find out.
    let number = |text: &str| matches!(Value::parse_json(text), Ok(Value::Int(_) | Value::Float(_)));
    matches!(value, model::ValueRef::Text(text) if text.parse::<f64>().is_ok() && number(text))
}

/// The memory for a value in an answer: as a `Value`, and encoded.
pub(crate) fn answer_bytes(value: ValueRef<'_>) -> usize {
    // JSON has six bytes for a control character, and a byte that is not UTF-8 becomes three.
    let text = |text: &[u8]| match text.len() {
        length @ ..256 => 2 * length,
        length if str::from_utf8(text).is_err() => 7 * length,
        length => 2 * length + 5 * text.iter().filter(|byte| **byte < b' ').count(),
    };
    size_of::<Value>()
        + match value {
            ValueRef::Null | ValueRef::Integer(_) | ValueRef::Real(_) => 8,
            ValueRef::Text(bytes) => text(bytes),
            ValueRef::Blob(bytes) => 4 * bytes.len(),
        }
}

/// Converts a value in an answer from a column of type `kind`: a JSON string is returned without its quotes.
pub(crate) fn told(kind: ColumnType, value: ValueRef<'_>) -> Value {
    if let (ColumnType::Variant | ColumnType::Exact(_) | ColumnType::Bytes, ValueRef::Blob(bytes)) = (kind, value) {
        return Value::Bytes(bytes.into());
    }
    match (kind, answered(value)) {
        (ColumnType::Decimal(precision), Value::Float(number)) => Decimal::from_float(number)
            .and_then(|exact| exact.fit(precision))
            .map_or(Value::Float(number), Value::Decimal),
        (ColumnType::Json, Value::Text(text)) if text.starts_with('"') => {
            Value::parse_json(&text).unwrap_or(Value::Text(text))
        }
        (_, value) => value,
    }
}

/// Converts a value so that `given` makes the same of it.
pub(crate) fn verbatim(value: ValueRef<'_>) -> Value {
    match value {
        ValueRef::Real(number) => Value::Float(number),
        ValueRef::Blob(bytes) => Value::Bytes(bytes.into()),
        value => answered(value),
    }
}

/// Converts a value in an answer. JSON has no infinity and no bytes, so these become text.
pub(crate) fn answered(value: ValueRef<'_>) -> Value {
    match value {
        ValueRef::Null => Value::Null,
        ValueRef::Integer(number) => Value::Int(number),
        ValueRef::Real(number) if number.is_finite() => Value::Float(number),
        ValueRef::Real(number) => Value::Text(if number > 0.0 { "Infinity" } else { "-Infinity" }.into()),
        ValueRef::Text(text) => Value::Text(String::from_utf8_lossy(text).into_owned()),
        ValueRef::Blob(bytes) => {
            let mut text = String::with_capacity(3 + 2 * bytes.len());
            text.push_str("X'");
            for byte in bytes {
                // Writing to a String cannot fail.
                let _ = write!(text, "{byte:02X}");
            }
            text.push('\'');
            Value::Text(text)
        }
    }
}

/// A value as text; `None` for null.
pub(crate) fn text_of(value: &Value) -> Option<String> {
    match value {
        Value::Null => None,
        Value::Text(text) => Some(text.clone()),
        other => {
            let mut text = String::new();
            other.write_json(&mut text);
            Some(text)
        }
    }
}

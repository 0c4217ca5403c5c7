//! The column types of exact tables, which store any value after SQLite's affinity. Replicas apply these rules, so they
//! never change. Since edition 5.

use serde::{Deserialize, Serialize};

use super::{Misfit, with_affinity};
use crate::expression::FloatText;
use crate::{ColumnType, Value};

/// The affinity of a column in an exact table, and what commands take the column for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ExactType {
    /// INTEGER affinity.
    Integer,
    /// REAL affinity.
    Real,
    /// TEXT affinity.
    Text,
    /// No affinity, declared as `BLOB`.
    Blob,
    /// No affinity, and no declared type.
    Untyped,
    /// NUMERIC affinity.
    Numeric,
    /// NUMERIC affinity, declared as `BOOLEAN`. It stores 0 and 1 as `Value::Bool`.
    Boolean,
}

impl ExactType {
    /// The type that is closest to one of ddb's.
    pub fn like(kind: ColumnType) -> ExactType {
        match kind {
            ColumnType::Int => ExactType::Integer,
            ColumnType::Float => ExactType::Real,
            ColumnType::Text => ExactType::Text,
            ColumnType::Bytes => ExactType::Blob,
            ColumnType::Any => ExactType::Untyped,
            ColumnType::Bool => ExactType::Boolean,
            ColumnType::Json
            | ColumnType::Timestamp
            | ColumnType::Date
            | ColumnType::Decimal(_)
            | ColumnType::Variant => ExactType::Numeric,
            ColumnType::Exact(exact) => exact,
        }
    }

    /// The storage class of a value; `None` for null.
    pub fn of_value(value: &Value) -> Option<ExactType> {
        match value {
            Value::Null => None,
            Value::Int(_) | Value::Bool(_) => Some(ExactType::Integer),
            Value::Float(_) | Value::Decimal(_) => Some(ExactType::Real),
            Value::Text(_) | Value::Json(_) => Some(ExactType::Text),
            Value::Bytes(_) => Some(ExactType::Blob),
        }
    }

    /// A type name that declares it.
    pub fn sql(self) -> &'static str {
        match self {
            ExactType::Integer => "INT",
            ExactType::Real => "REAL",
            ExactType::Text => "TEXT",
            ExactType::Blob => "BLOB",
            ExactType::Untyped => "",
            ExactType::Numeric => "NUM",
            ExactType::Boolean => "BOOLEAN",
        }
    }

    /// Whether its affinity turns the text of a number into that number.
    pub fn is_numeric(self) -> bool {
        !matches!(self, ExactType::Text | ExactType::Blob | ExactType::Untyped)
    }

    /// The value as the column stores it. Only a text that would become infinity does not fit.
    pub fn store(self, value: Value) -> Result<Value, Misfit> {
        let value = match value {
            Value::Bool(truth) => Value::Int(truth.into()),
            Value::Decimal(number) => Value::Float(number.to_float()),
            Value::Json(text) => Value::Text(text),
            value => value,
        };
        Ok(match (self, if self.is_numeric() { with_affinity(value)? } else { value }) {
            (ExactType::Real, Value::Int(number)) => Value::Float(number as f64),
            (ExactType::Boolean, Value::Int(number @ (0 | 1))) => Value::Bool(number == 1),
            (ExactType::Text, Value::Int(number)) => Value::Text(number.to_string()),
            (ExactType::Text, Value::Float(number)) => Value::Text(stored_text(number)),
            (_, value) => value,
        })
    }
}

/// The text of a float in a TEXT column. As in SQLite, a number that needs more than 14 digits gets 17.
fn stored_text(number: f64) -> String {
    let scientific = format!("{number:e}");
    let (digits, exponent) = scientific.split_once('e').unwrap_or_default();
    let trim = |text: &str| {
        let text = text.trim_end_matches('0');
        format!("{text}{}", if text.ends_with('.') { "0" } else { "" })
    };
    match exponent.parse::<i32>() {
        _ if digits.bytes().filter(u8::is_ascii_digit).count() <= 14 => FloatText::Shortest.of(number),
        Ok(exponent @ -4..=16) => trim(&format!("{number:.*}", (16 - exponent).max(1) as usize)),
        Ok(exponent) => {
            format!("{}e{exponent:+03}", trim(format!("{number:.16e}").split('e').next().unwrap_or(digits)))
        }
        Err(_) => FloatText::Shortest.of(number),
    }
}

impl ColumnType {
    /// The type by which commands, files and the dashboard read and describe a column.
    pub fn for_commands(self) -> ColumnType {
        match self {
            ColumnType::Exact(ExactType::Integer) => ColumnType::Int,
            ColumnType::Exact(ExactType::Real) => ColumnType::Float,
            ColumnType::Exact(ExactType::Text) => ColumnType::Text,
            ColumnType::Exact(ExactType::Blob) => ColumnType::Bytes,
            ColumnType::Exact(ExactType::Untyped) => ColumnType::Any,
            ColumnType::Exact(ExactType::Numeric) => ColumnType::Variant,
            ColumnType::Exact(ExactType::Boolean) => ColumnType::Bool,
            kind => kind,
        }
    }

    /// Whether a column holds numbers, texts and blobs, in SQLite's order.
    pub fn is_dynamic(self) -> bool {
        matches!(self, ColumnType::Variant | ColumnType::Exact(_))
    }

    /// Whether SQL turns the text of a number into that number, when it compares it with such a column.
    pub fn has_numeric_affinity(self) -> bool {
        use ColumnType::{Bool, Decimal, Float, Int, Variant};
        matches!(self.for_commands(), Int | Float | Bool | Variant | Decimal(_))
    }
}

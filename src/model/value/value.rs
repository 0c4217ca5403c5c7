//! Values, and which value fits which column type.
//!
//! A value that does not fit is refused, never changed.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::json;
use super::json::vanishes;
use super::time::{instant, is_date, relative_time};
use crate::{Code, ColumnType, ComputedDefault, Decimal, Failure, decode_base64, encode_base64, excerpt};

/// A value of a column: any JSON value, with full 64-bit integers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Value {
    /// No value.
    Null,
    /// `true` or `false`.
    Bool(bool),
    /// A 64-bit signed integer.
    Int(i64),
    /// A finite 64-bit float.
    Float(f64),
    /// Text; also the value of a `timestamp` or `date` column, exactly as written.
    Text(String),
    /// A JSON array or object as compact text: keys in their original order, numbers as written.
    Json(String),
    /// The value of a `bytes` column.
    Bytes(Vec<u8>),
    /// The value of a `decimal` column.
    Decimal(Decimal),
}

// There is no NaN: neither JSON nor the conversion of text produces one.
impl Eq for Value {}

/// A value that borrows its text.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum ValueRef<'a> {
    /// No value.
    Null,
    /// `true` or `false`.
    Bool(bool),
    /// An integer.
    Int(i64),
    /// A float.
    Float(f64),
    /// A text, a timestamp or a date.
    Text(&'a str),
    /// A JSON array or object.
    Json(&'a str),
    /// Binary data.
    Bytes(&'a [u8]),
    /// An exact number.
    Decimal(Decimal),
}

impl<'a> From<&'a Value> for ValueRef<'a> {
    fn from(value: &'a Value) -> ValueRef<'a> {
        match value {
            Value::Null => ValueRef::Null,
            Value::Bool(truth) => ValueRef::Bool(*truth),
            Value::Int(number) => ValueRef::Int(*number),
            Value::Float(number) => ValueRef::Float(*number),
            Value::Text(text) => ValueRef::Text(text),
            Value::Json(text) => ValueRef::Json(text),
            Value::Bytes(bytes) => ValueRef::Bytes(bytes),
            Value::Decimal(number) => ValueRef::Decimal(*number),
        }
    }
}

/// A value in a request, before the table's schema is known.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Cell {
    /// A typed value, from JSON.
    Exact(Value),
    /// Text to be converted to the column's type, such as a shell argument.
    Text(String),
    /// A number to add to the current value; only in updates. From edition 3 on.
    Increment(Value),
    /// A default that a node has computed. Only a new or replaced row takes it. From edition 4 on.
    Default(Box<ComputedDefault>),
}

impl Cell {
    /// Replaces a time like `now` or `+30m` by the timestamp that it means at `now_ms`, if the column's type is
    /// `timestamp`.
    pub fn set_time(&mut self, now_ms: u64, kind: impl FnOnce() -> Option<ColumnType>) {
        if let Cell::Text(text) | Cell::Exact(Value::Text(text)) = self
            && let Some(time) = relative_time(text, now_ms)
            && kind() == Some(ColumnType::Timestamp)
        {
            *text = time;
        }
    }

    /// The increment of `column` by `amount`.
    ///
    /// # Errors
    /// `type_mismatch` unless the amount is a number.
    pub fn increment(column: &str, amount: Option<Value>) -> Result<Cell, Failure> {
        let number = amount.filter(|amount| matches!(amount, Value::Int(_) | Value::Float(_) | Value::Decimal(_)));
        number.map(Cell::Increment).ok_or_else(|| {
            let column = excerpt(column, 80);
            Failure::new(Code::TypeMismatch, format!("the increment of column \"{column}\" is not a 64-bit number"))
        })
    }

    /// Converts to a value of a column of this type.
    ///
    /// # Errors
    /// The value, for a message that reads "… does not fit".
    pub fn fit(self, kind: ColumnType) -> Result<Value, Misfit> {
        match self {
            Cell::Exact(value) | Cell::Increment(value) => fit_exact(value, kind),
            Cell::Text(text) => fit_text(text, kind),
            Cell::Default(default) => fit_exact(default.value, kind),
        }
    }

    /// The cell for the text of a `json` column. A document is parsed here, as replicas refuse its integers beyond 64
    /// bits in a text.
    pub fn of_json_text(text: String) -> Cell {
        match Value::parse_json(&text) {
            Ok(document @ Value::Json(_)) => Cell::Exact(document),
            _ => Cell::Text(text),
        }
    }
}

fn fit_exact(value: Value, kind: ColumnType) -> Result<Value, Misfit> {
    let value = match (value, kind) {
        // JSON has strings for these.
        (Value::Text(text), ColumnType::Bytes | ColumnType::Decimal(_)) => return fit_text(text, kind),
        (value, _) => value,
    };
    let fits = match kind {
        _ if value == Value::Null => true,
        ColumnType::Variant => return super::variant::with_affinity(value),
        ColumnType::Exact(exact) => return exact.store(value),
        ColumnType::Bytes => matches!(value, Value::Bytes(_)),
        ColumnType::Decimal(precision) => {
            let fitted = value.as_decimal().and_then(|number| number.fit(precision));
            return fitted.map(Value::Decimal).ok_or_else(|| Misfit::new(value));
        }
        ColumnType::Any | ColumnType::Json => !matches!(value, Value::Bytes(_) | Value::Decimal(_)),
        ColumnType::Text => matches!(value, Value::Text(_)),
        ColumnType::Int => matches!(value, Value::Int(_)),
        ColumnType::Float => match value {
            Value::Int(n) => return exact_float(n).ok_or_else(|| Misfit::new(value)),
            _ => matches!(value, Value::Float(_)),
        },
        ColumnType::Bool => matches!(value, Value::Bool(_)),
        ColumnType::Timestamp => matches!(&value, Value::Text(text) if instant(text).is_some()),
        ColumnType::Date => matches!(&value, Value::Text(text) if is_date(text)),
    };
    if fits { Ok(value) } else { Err(Misfit::new(value)) }
}

/// The float that equals `n`, if there is one: above 2^53 floats skip integers.
pub(crate) fn exact_float(n: i64) -> Option<Value> {
    let float = n as f64;
    (float as i128 == i128::from(n)).then_some(Value::Float(float))
}

fn fit_text(text: String, kind: ColumnType) -> Result<Value, Misfit> {
    let value = match kind {
        ColumnType::Any | ColumnType::Text => return Ok(Value::Text(text)),
        ColumnType::Variant => return super::variant::with_affinity(Value::Text(text)),
        ColumnType::Exact(exact) => return exact.store(Value::Text(text)),
        ColumnType::Int => text.parse().ok().map(Value::Int),
        ColumnType::Float => {
            text.parse().ok().filter(|f: &f64| f.is_finite() && !vanishes(&text, *f)).map(Value::Float)
        }
        ColumnType::Bool => text.parse().ok().map(Value::Bool),
        ColumnType::Timestamp => instant(&text).map(|_| Value::Text(text.clone())),
        ColumnType::Date => is_date(&text).then(|| Value::Text(text.clone())),
        ColumnType::Json => json::parse(&text).ok(),
        ColumnType::Bytes => decode_base64(&text).map(Value::Bytes),
        ColumnType::Decimal(precision) => {
            Decimal::parse(&text).and_then(|number| number.fit(precision)).map(Value::Decimal)
        }
    };
    value.ok_or_else(|| Misfit::new(Value::Text(text)))
}

/// A value that does not fit, as shown in messages: `text "abc"`, `integer 7`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Misfit(Value);

impl Misfit {
    /// How many characters of a text are shown. One more is stored, to tell whether the text is longer.
    const MAX_SHOWN_CHARS: usize = 60;

    pub(crate) fn new(mut value: Value) -> Misfit {
        if let Value::Text(text) | Value::Json(text) = &mut value
            && let Some((end, _)) = text.char_indices().nth(Misfit::MAX_SHOWN_CHARS + 1)
        {
            *text = text[..end].into();
        }
        if let Value::Bytes(bytes) = &mut value {
            bytes.truncate(Misfit::MAX_SHOWN_CHARS);
        }
        Misfit(value)
    }

    /// What to write instead, if it is a time as other databases keep them.
    pub(crate) fn time_hint(&self, kind: ColumnType) -> Option<&'static str> {
        let is_number = self.text().map_or(self.0.as_decimal().is_some(), |text| text.parse::<i64>().is_ok());
        let is_zero_date = self.text().is_some_and(|text| text.starts_with("0000-00-00"));
        Some(match kind {
            ColumnType::Timestamp | ColumnType::Date if is_zero_date => {
                "write NULL for no time, or declare the column as TEXT to keep such values"
            }
            ColumnType::Timestamp if is_number => {
                "write a time such as 2001-02-03T04:05:06Z; SQL converts seconds by datetime(n, 'unixepoch') and \
                 milliseconds by datetime(n / 1000.0, 'unixepoch', 'subsec'); to keep numbers, declare the column as INTEGER"
            }
            ColumnType::Date if is_number => {
                "write a date such as 2001-02-03; SQL converts seconds by date(n, 'unixepoch'); \
                 to keep numbers, declare the column as INTEGER"
            }
            _ => return None,
        })
    }

    /// The beginning of the value, if it is a text.
    pub(crate) fn text(&self) -> Option<&str> {
        if let Value::Text(text) = &self.0 { Some(text) } else { None }
    }
}

impl fmt::Display for Misfit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let short = |text: &str| {
            let dots = if text.chars().nth(Misfit::MAX_SHOWN_CHARS).is_some() { "…" } else { "" };
            excerpt(text, Misfit::MAX_SHOWN_CHARS) + dots
        };
        match &self.0 {
            Value::Null => f.write_str("null"),
            Value::Bool(truth) => write!(f, "bool {truth}"),
            Value::Int(number) => write!(f, "integer {number}"),
            Value::Float(number) => write!(f, "float {number:?}"),
            Value::Text(text) => write!(f, "text \"{}\"", short(text)),
            Value::Json(text) => write!(f, "JSON {}", short(text)),
            Value::Bytes(bytes) => write!(f, "bytes \"{}\"", short(&encode_base64(bytes))),
            Value::Decimal(number) => write!(f, "decimal {number}"),
        }
    }
}

impl Value {
    /// Its approximate size in bytes.
    pub fn size(&self) -> usize {
        match self {
            Value::Text(text) | Value::Json(text) => 8 + text.len(),
            Value::Bytes(bytes) => 8 + bytes.len(),
            Value::Null | Value::Bool(_) | Value::Int(_) | Value::Float(_) | Value::Decimal(_) => 8,
        }
    }

    /// A number as a decimal; a float as the shortest one that it is nearest to.
    pub fn as_decimal(&self) -> Option<Decimal> {
        match self {
            Value::Int(number) => Some(Decimal::from(*number)),
            Value::Float(number) => Decimal::from_float(*number),
            Value::Decimal(number) => Some(*number),
            Value::Null | Value::Bool(_) | Value::Text(_) | Value::Json(_) | Value::Bytes(_) => None,
        }
    }

    /// Appends the value as JSON text.
    pub fn write_json(&self, out: &mut String) {
        use std::fmt::Write as _;
        // Writing to a String cannot fail.
        let _ = match self {
            Value::Null => out.write_str("null"),
            Value::Bool(b) => write!(out, "{b}"),
            Value::Int(n) => write!(out, "{n}"),
            Value::Float(f) => write!(out, "{}", serde_json::json!(f)),
            Value::Text(text) => write!(out, "{}", serde_json::json!(text)),
            Value::Json(text) => out.write_str(text),
            Value::Bytes(bytes) => write!(out, "\"{}\"", encode_base64(bytes)),
            Value::Decimal(number) => write!(out, "{number}"),
        };
    }
}

impl Value {
    /// Parses JSON text into a value. An integer beyond 64 bits becomes a float if that keeps all digits. Within an
    /// array or object it stays as it is written.
    ///
    /// # Errors
    /// What is wrong and where, including repeated keys and numbers that no column type can represent exactly.
    pub fn parse_json(text: &str) -> Result<Value, String> {
        json::parse_input(text).or_else(|why| json::large(text).ok_or(why))
    }
}

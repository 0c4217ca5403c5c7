//! The values that expressions compute with, and their conversions. They are those of SQLite, with exact decimals.

use std::borrow::Cow;
use std::cmp::Ordering;

use super::float_text::FloatText;
use super::tree::{Affinity, Collation, Rule};
use crate::value::value_from_text;
use crate::{ColumnType, Decimal, Value, ValueRef, compare_numbers, instant, utc};

/// A value in an expression.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Operand<'v> {
    Null,
    Int(i64),
    Real(f64),
    Decimal(Decimal),
    Text(Cow<'v, str>),
    Blob(Cow<'v, [u8]>),
}

impl<'v> Operand<'v> {
    /// The value of a column as SQL sees it.
    pub(super) fn of(kind: ColumnType, value: &'v Value) -> Operand<'v> {
        match (kind, value) {
            (_, Value::Null) => Operand::Null,
            (_, Value::Bool(truth)) => Operand::Int(i64::from(*truth)),
            (_, Value::Int(number)) => Operand::Int(*number),
            (_, Value::Float(number)) => Operand::Real(*number),
            (_, Value::Decimal(number)) => Operand::Decimal(*number),
            (_, Value::Bytes(bytes)) => Operand::Blob(bytes.into()),
            (ColumnType::Json, Value::Text(text)) => Operand::Text(serde_json::json!(text).to_string().into()),
            (ColumnType::Timestamp, Value::Text(text)) if !text.ends_with('Z') || !text.contains('T') => {
                Operand::Text(instant(text).and_then(utc).map_or(text.into(), Cow::Owned))
            }
            (_, Value::Text(text) | Value::Json(text)) => Operand::Text(text.into()),
        }
    }

    /// The result of a floating-point operation, which is null if it is no number.
    pub(super) fn real(number: f64) -> Operand<'v> {
        if number.is_nan() { Operand::Null } else { Operand::Real(number) }
    }

    pub(super) fn from_truth(truth: Option<bool>) -> Operand<'v> {
        truth.map_or(Operand::Null, |truth| Operand::Int(truth.into()))
    }

    /// Whether it is true; `None` for null.
    pub(super) fn truth(&self) -> Option<bool> {
        self.float().map(|number| number != 0.0)
    }

    /// As a number: a text counts as the one at its beginning, or 0.
    pub(super) fn number(&self) -> Operand<'static> {
        match self {
            Operand::Null => Operand::Null,
            Operand::Int(number) => Operand::Int(*number),
            Operand::Real(number) => Operand::Real(*number),
            Operand::Decimal(number) => Operand::Decimal(*number),
            Operand::Text(text) => leading_number(text).map_or(Operand::Int(0), |(number, _)| number),
            Operand::Blob(bytes) => Operand::Text(String::from_utf8_lossy(bytes)).number(),
        }
    }

    /// As an integer: a text counts as the one at its beginning, so `1e2` is 1.
    pub(super) fn integer(&self) -> i64 {
        match self {
            Operand::Int(number) => *number,
            Operand::Text(text) => match leading_number(text.split(['.', 'e', 'E']).next().unwrap_or_default()) {
                Some((number, _)) => number.integer(),
                None => 0,
            },
            Operand::Blob(bytes) => Operand::Text(String::from_utf8_lossy(bytes)).integer(),
            other => other.float().unwrap_or_default() as i64,
        }
    }

    pub(super) fn float(&self) -> Option<f64> {
        match self.number() {
            Operand::Int(number) => Some(number as f64),
            Operand::Real(number) => Some(number),
            Operand::Decimal(number) => Some(number.to_float()),
            Operand::Null | Operand::Text(_) | Operand::Blob(_) => None,
        }
    }

    pub(super) fn decimal(&self) -> Option<Decimal> {
        match self.number() {
            Operand::Int(number) => Some(number.into()),
            Operand::Real(number) => Decimal::from_float(number),
            Operand::Decimal(number) => Some(number),
            Operand::Null | Operand::Text(_) | Operand::Blob(_) => None,
        }
    }

    /// As a text; `None` for null.
    pub(super) fn text(&self, floats: FloatText) -> Option<Cow<'v, str>> {
        Some(match self {
            Operand::Null => return None,
            Operand::Int(number) => number.to_string().into(),
            Operand::Real(number) => floats.of(*number).into(),
            Operand::Decimal(number) => floats.of(number.to_float()).into(),
            Operand::Text(text) => text.clone(),
            Operand::Blob(Cow::Borrowed(bytes)) => String::from_utf8_lossy(bytes),
            Operand::Blob(Cow::Owned(bytes)) => String::from_utf8_lossy(bytes).into_owned().into(),
        })
    }

    /// The bytes of a blob, or of any other value's text; `None` for null.
    pub(super) fn bytes(&self, floats: FloatText) -> Option<Cow<'v, [u8]>> {
        match self {
            Operand::Blob(bytes) => Some(bytes.clone()),
            other => Some(other.text(floats)?.into_owned().into_bytes().into()),
        }
    }

    fn with(&self, affinity: Affinity, floats: FloatText) -> Cow<'_, Operand<'v>> {
        let converted = match (affinity, self) {
            (Affinity::Numeric, Operand::Text(text)) => {
                leading_number(text).filter(|(_, rest)| rest.trim_ascii().is_empty()).map(|(number, _)| number)
            }
            (Affinity::Text, Operand::Int(_) | Operand::Real(_) | Operand::Decimal(_)) => {
                self.text(floats).map(Operand::Text)
            }
            _ => None,
        };
        converted.map_or(Cow::Borrowed(self), Cow::Owned)
    }

    /// The order of two values: numbers, texts, blobs. `None` if one is null.
    pub(super) fn compare(&self, other: &Operand<'v>, rule: Rule, floats: FloatText) -> Option<Ordering> {
        let number = |operand: &Operand<'_>| match operand {
            Operand::Int(number) => Some(ValueRef::Int(*number)),
            other => other.float().map(ValueRef::Float),
        };
        Some(match (&*self.with(rule.affinity, floats), &*other.with(rule.affinity, floats)) {
            (Operand::Null, _) | (_, Operand::Null) => return None,
            (Operand::Blob(one), Operand::Blob(other)) => one.cmp(other),
            (Operand::Blob(_), _) => Ordering::Greater,
            (_, Operand::Blob(_)) => Ordering::Less,
            (Operand::Text(one), Operand::Text(other)) => compare_texts(one, other, rule.collation),
            (Operand::Text(_), _) => Ordering::Greater,
            (_, Operand::Text(_)) => Ordering::Less,
            (one, other) => compare_numbers(number(one)?, number(other)?)?,
        })
    }
}

fn compare_texts(one: &str, other: &str, collation: Collation) -> Ordering {
    let time = |text: &str| instant(&value_from_text::timestamp(text)?);
    match collation {
        Collation::Binary => one.cmp(other),
        Collation::NoCase => {
            one.bytes().map(|byte| byte.to_ascii_lowercase()).cmp(other.bytes().map(|byte| byte.to_ascii_lowercase()))
        }
        Collation::Instant => time(one).zip(time(other)).map_or_else(|| one.cmp(other), |(one, other)| one.cmp(&other)),
    }
}

/// The text before the first NUL, which is all that many of SQLite's functions read.
pub(super) fn until_nul(text: &str) -> &str {
    text.split_once('\0').map_or(text, |(start, _)| start)
}

/// Whether SQLite skips a character around numbers and times.
pub(super) fn is_space(character: char) -> bool {
    matches!(character, '\t'..='\r' | ' ')
}

/// The number at the beginning of a text, and the rest.
pub(super) fn leading_number(text: &str) -> Option<(Operand<'static>, &str)> {
    let text = text.trim_ascii_start();
    let bytes = text.as_bytes();
    let signed = |at: usize| at + usize::from(matches!(bytes.get(at), Some(b'+' | b'-')));
    let digits = |at: usize| at + bytes[at..].iter().take_while(|byte| byte.is_ascii_digit()).count();
    let mut end = digits(signed(0));
    if bytes.get(end) == Some(&b'.') {
        end = digits(end + 1);
    }
    if matches!(bytes.get(end), Some(b'e' | b'E')) && digits(signed(end + 1)) > signed(end + 1) {
        end = digits(signed(end + 1));
    }
    let (number, rest) = text.split_at(end);
    Some((number.parse().map(Operand::Int).or_else(|_| number.parse().map(Operand::Real)).ok()?, rest))
}

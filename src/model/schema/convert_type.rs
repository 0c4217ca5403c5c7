//! Conversion of values to another column type. All replicas must agree, so what is accepted here stays accepted.
//!
//! Only the spelling may be lost: a value that the other type cannot represent does not fit. Texts are parsed as in
//! files (`value_from_text`): ` 3.0` is an int, `yes` a bool, `2001-02-03` a timestamp.

use crate::value::{Misfit, exact_float, json, shown, value_from_text};
use crate::{ColumnType, Decimal, Value};

impl Value {
    /// Converts the value of a column of type `from` to type `to`.
    ///
    /// # Errors
    /// The value, for a message.
    pub(crate) fn converted(self, from: ColumnType, to: ColumnType) -> Result<Value, Misfit> {
        let text = match &self {
            Value::Null => return Ok(self),
            Value::Bool(truth) if matches!(from, ColumnType::Exact(_)) => {
                return Value::Int((*truth).into()).converted(from, to);
            }
            Value::Text(text) => Some(text.trim()),
            // Other types take them as their text, or as the number that it is.
            Value::Bytes(_) if to == ColumnType::Bytes || to.is_dynamic() => return Ok(self),
            Value::Bytes(bytes) => {
                let text = String::from_utf8(bytes.clone()).map_err(|_| Misfit::new(self.clone()))?;
                return Value::Text(text).converted(ColumnType::Text, to);
            }
            Value::Decimal(number) if !matches!(to, ColumnType::Text | ColumnType::Decimal(_)) => {
                return number.to_int().map_or(Value::Float(number.to_float()), Value::Int).converted(from, to);
            }
            Value::Decimal(_) => None,
            Value::Bool(_) | Value::Int(_) | Value::Float(_) | Value::Json(_) => None,
        };
        let converted = match to {
            ColumnType::Any => return Ok(self),
            ColumnType::Variant | ColumnType::Exact(_) => {
                return match self {
                    Value::Text(text) if from == ColumnType::Json => {
                        Ok(Value::Text(serde_json::json!(text).to_string()))
                    }
                    value => crate::ExactType::like(to).store(value),
                };
            }
            ColumnType::Json if from.is_dynamic() && text.is_some() => text.and_then(|text| json::parse(text).ok()),
            // JavaScript's milliseconds. A smaller number may be seconds.
            ColumnType::Timestamp
                if let (ColumnType::Variant | ColumnType::Exact(_), Value::Int(millis @ 100_000_000_000..)) =
                    (from, &self) =>
            {
                crate::utc(i128::from(*millis) * 1_000_000).map(Value::Text)
            }

            // A text column contains JSON as its text; in columns of other types, text becomes a JSON string.
            ColumnType::Json if from == ColumnType::Text => text.and_then(|text| json::parse(text).ok()),
            ColumnType::Json => return Ok(self),
            ColumnType::Text => Some(Value::Text(shown(&self).into_owned())),
            ColumnType::Int => match &self {
                Value::Int(number) => Some(Value::Int(*number)),
                Value::Bool(truth) => Some(Value::Int(i64::from(*truth))),
                Value::Float(number) => whole(*number),
                _ => text.and_then(value_from_text::whole_number).map(Value::Int),
            },
            ColumnType::Float => match &self {
                Value::Int(number) => exact_float(*number),
                Value::Float(number) => Some(Value::Float(*number)),
                _ => text.and_then(value_from_text::number).map(Value::Float),
            },
            ColumnType::Bool => match &self {
                Value::Bool(truth) => Some(Value::Bool(*truth)),
                Value::Int(number @ (0 | 1)) => Some(Value::Bool(*number == 1)),
                _ => text.and_then(value_from_text::boolean).map(Value::Bool),
            },
            ColumnType::Timestamp => text.and_then(value_from_text::timestamp).map(Value::Text),
            ColumnType::Date => text.and_then(value_from_text::date).map(Value::Text),
            ColumnType::Bytes => text.map(|_| Value::Bytes(shown(&self).as_bytes().into())),
            ColumnType::Decimal(precision) => text
                .map_or(self.as_decimal(), Decimal::parse)
                .and_then(|number| number.fit(precision))
                .map(Value::Decimal),
        };
        converted.ok_or_else(|| Misfit::new(self))
    }
}

/// The integer that equals a float.
fn whole(number: f64) -> Option<Value> {
    let fits = number.fract() == 0.0 && (-(2f64.powi(63))..2f64.powi(63)).contains(&number);
    fits.then_some(Value::Int(number as i64))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_fits_another_type_if_nothing_of_it_is_lost() {
        use ColumnType::{Any, Bool, Date, Float, Int, Json, Text, Timestamp};
        let text = |text: &str| Value::Text(text.into());
        for (from, value, to, converted) in [
            (Text, text("29"), Int, Some(Value::Int(29))),
            (Any, text(" 007 "), Int, Some(Value::Int(7))),
            (Text, text("3.0"), Int, Some(Value::Int(3))),
            (Text, text("3.5"), Int, None),
            (Text, text("1,999"), Int, None),
            (Text, text(""), Int, None),
            (Text, text("9223372036854775808"), Int, None),
            (Float, Value::Float(-3.0), Int, Some(Value::Int(-3))),
            (Float, Value::Float(9_223_372_036_854_775_808.0), Int, None),
            (Bool, Value::Bool(true), Int, Some(Value::Int(1))),
            (Int, Value::Int(7), Float, Some(Value::Float(7.0))),
            (Int, Value::Int(9_007_199_254_740_993), Float, None),
            (Text, text("9007199254740993"), Float, None),
            (Text, text("1e3"), Float, Some(Value::Float(1000.0))),
            (Text, text("inf"), Float, None),
            (Int, Value::Int(1), Bool, Some(Value::Bool(true))),
            (Int, Value::Int(2), Bool, None),
            (Text, text("No"), Bool, Some(Value::Bool(false))),
            (Int, Value::Int(7), Text, Some(text("7"))),
            (Json, Value::Json("[1]".into()), Text, Some(text("[1]"))),
            (Text, text("[1, 2]"), Json, Some(Value::Json("[1,2]".into()))),
            (Text, text("word"), Json, None),
            (Any, text("word"), Json, Some(text("word"))),
            (Text, text("2001-02-03"), Timestamp, Some(text("2001-02-03T00:00:00Z"))),
            (Text, text("2001-02-03 04:05"), Timestamp, Some(text("2001-02-03T04:05:00Z"))),
            (Text, text("2001-02-03 04:05:06.5+01"), Timestamp, Some(text("2001-02-03T04:05:06.5+01:00"))),
            (Text, text("2001-02-03T04:05:06+0100"), Timestamp, Some(text("2001-02-03T04:05:06+01:00"))),
            (Text, text("05/03/2024"), Timestamp, None),
            (Text, text("soon, on a Monday é"), Timestamp, None),
            (Timestamp, text("2001-02-03T01:00:00+01:00"), Date, Some(text("2001-02-03"))),
            (Timestamp, text("2001-02-03T04:05:06Z"), Date, None),
            (Date, text("2001-02-03"), Text, Some(text("2001-02-03"))),
            (Text, Value::Null, Date, Some(Value::Null)),
        ] {
            assert_eq!(value.clone().converted(from, to).ok(), converted, "{value:?} as {to}");
        }
    }
}

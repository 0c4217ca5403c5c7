//! The values of a `variant` column, which has SQLite's NUMERIC affinity. Replicas apply these rules, so they never change.

use crate::{Misfit, Value};

/// The value as the column stores it. A number that is too large for a float does not fit.
pub(crate) fn with_affinity(value: Value) -> Result<Value, Misfit> {
    Ok(match value {
        Value::Bool(truth) => Value::Int(truth.into()),
        Value::Float(number) => reduced(number),
        Value::Decimal(number) => reduced(number.to_float()),
        Value::Json(text) => Value::Text(text),
        Value::Text(text) => {
            let word = text.trim_matches([' ', '\t', '\n', '\x0b', '\x0c', '\r']);
            // Rust also parses `inf` and `nan`.
            if !word.bytes().all(|byte| byte.is_ascii_digit() || b"+-.eE".contains(&byte)) {
                return Ok(Value::Text(text));
            }
            match (word.parse(), word.parse::<f64>()) {
                (Ok(number), _) => Value::Int(number),
                (_, Ok(number)) if number.is_finite() => reduced(number),
                (_, Ok(_)) => return Err(Misfit::new(Value::Text(text))),
                (_, Err(_)) => Value::Text(text),
            }
        }
        Value::Null | Value::Int(_) | Value::Bytes(_) => value,
    })
}

fn reduced(number: f64) -> Value {
    if number.fract() == 0.0 && number.abs() < 2f64.powi(63) { Value::Int(number as i64) } else { Value::Float(number) }
}

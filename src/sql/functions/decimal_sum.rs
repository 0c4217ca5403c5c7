//! `sum` for statements that read decimals. SQLite gets them as floats, so this adds their 15-digit forms exactly.

use rusqlite::functions::{Aggregate, Context, WindowAggregate};
use rusqlite::types::{Value, ValueRef};
use rusqlite::{Connection, Error, Result};

use super::builtins::PURE;
use ddb_model::Decimal;

/// The same for a sum that will be added to others. It fails if a float cannot hold all its digits.
pub(crate) const PARTIAL_SUM: &str = "_partial_sum";

/// Replaces SQLite's `sum`.
pub(super) fn register(connection: &Connection) -> Result<()> {
    connection.create_aggregate_function(PARTIAL_SUM, 1, PURE, DecimalSum { is_partial: true })?;
    connection.create_window_function("sum", 1, PURE, DecimalSum { is_partial: false })
}

struct DecimalSum {
    is_partial: bool,
}

/// The sum so far.
struct Total {
    /// The number of values, and of those that are no integers.
    values: i64,
    floats: i64,
    /// `None` once a value did not fit.
    exact: Option<Decimal>,
    /// The sum of the terms with at most six places, which need no formatting. It is not in `exact`.
    millionths: i128,
    /// The sum in floating point, and its rounding error.
    approximate: (f64, f64),
}

impl Total {
    /// Adds a value, or takes it away if `sign` is -1.
    fn add(&mut self, value: ValueRef<'_>, sign: i64) {
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_string();
        let (integer, float) = match value {
            ValueRef::Null => return,
            ValueRef::Integer(number) => (Some(number), number as f64),
            ValueRef::Real(number) => (None, number),
            ValueRef::Text(bytes) => (text(bytes).parse().ok(), leading_number(&text(bytes))),
            ValueRef::Blob(bytes) => (None, leading_number(&text(bytes))),
        };
        self.values += sign;
        self.floats += if integer.is_some() { 0 } else { sign };
        // A product of decimals is off by a few units in the last place. A quotient has more digits.
        let is_near = |exact: f64| (exact - float).abs() <= float.abs() * 2.0 * f64::EPSILON;
        let millionths = (float * 1e6).round();
        if millionths.abs() < 1e15 && is_near(millionths / 1e6) {
            self.millionths += i128::from(millionths as i64 * sign);
        } else if let Some(sum) = self.exact {
            let term = integer
                .map(Decimal::from)
                .or_else(|| Decimal::from_computed(float).filter(|term| is_near(term.to_float())));
            self.exact = term.and_then(|term| sum.checked_add(if sign < 0 { term.negated() } else { term }));
        }
        let ((sum, error), term) = (self.approximate, float * sign as f64);
        let next = sum + term;
        let lost = if sum.abs() > term.abs() { (sum - next) + term } else { (term - next) + sum };
        self.approximate = (next, if lost.is_finite() { error + lost } else { error });
    }

    fn exact_sum(&self) -> Option<Decimal> {
        self.exact?.checked_add(Decimal::parse(&format!("{}e-6", self.millionths))?.normalized())
    }

    fn value(&self) -> Result<Value> {
        Ok(match self.exact_sum() {
            _ if self.values == 0 => Value::Null,
            Some(sum) if self.floats == 0 => {
                Value::Integer(sum.to_int().ok_or_else(|| Error::UserFunctionError("integer overflow".into()))?)
            }
            Some(sum) => Value::Real(sum.to_float()),
            None => Value::Real(self.approximate.0 + self.approximate.1),
        })
    }
}

/// The number at the beginning of a text, or 0, as SQLite reads it.
pub(super) fn leading_number(text: &str) -> f64 {
    let length = text.bytes().take(64).take_while(|byte| byte.is_ascii_digit() || b"+-.eE".contains(byte)).count();
    (1..=length).rev().find_map(|end| text[..end].parse().ok()).unwrap_or(0.0)
}

impl Aggregate<Total, Value> for DecimalSum {
    fn init(&self, _: &mut Context<'_>) -> Result<Total> {
        Ok(Total { values: 0, floats: 0, exact: Some(Decimal::from(0)), millionths: 0, approximate: (0.0, 0.0) })
    }

    fn step(&self, context: &mut Context<'_>, total: &mut Total) -> Result<()> {
        total.add(context.get_raw(0), 1);
        Ok(())
    }

    fn finalize(&self, _: &mut Context<'_>, total: Option<Total>) -> Result<Value> {
        if self.is_partial
            && let Some(sum) = total.as_ref().filter(|total| total.floats > 0).and_then(Total::exact_sum)
            && Decimal::from_computed(sum.to_float()) != Some(sum.normalized())
        {
            return Err(Error::UserFunctionError("the sum has more than 15 digits".into()));
        }
        total.map_or(Ok(Value::Null), |total| total.value())
    }
}

impl WindowAggregate<Total, Value> for DecimalSum {
    fn value(&self, total: Option<&mut Total>) -> Result<Value> {
        total.map_or(Ok(Value::Null), |total| total.value())
    }

    fn inverse(&self, context: &mut Context<'_>, total: &mut Total) -> Result<()> {
        total.add(context.get_raw(0), -1);
        Ok(())
    }
}

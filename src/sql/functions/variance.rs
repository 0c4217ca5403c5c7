//! Variance and standard deviation. Their sums are exact, so neither a large mean nor an outlier that has left a window
//! costs any digits.

use rusqlite::functions::{Aggregate, Context, WindowAggregate};
use rusqlite::types::ValueRef;
use rusqlite::{Connection, Error, Result};

use super::builtins::PURE;
use super::decimal_sum::leading_number;

pub(super) const NAMES: [&str; 4] = ["var_pop", "var_samp", "stddev_pop", "stddev_samp"];

/// With larger values, the square of a sum could overflow.
const MAX_MAGNITUDE: f64 = 1e140;

/// Registers a function of `NAMES`.
pub(super) fn register(connection: &Connection, name: &'static str) -> Result<()> {
    connection.create_window_function(name, 1, PURE, Variance(name))
}

/// An exact sum, as floats whose digits do not overlap, the smallest first (Shewchuk, 1997).
#[derive(Default)]
struct Expansion(Vec<f64>);

impl Expansion {
    fn add(&mut self, mut carry: f64) {
        self.0.retain_mut(|part| {
            let (large, small) = if carry.abs() > part.abs() { (carry, *part) } else { (*part, carry) };
            carry = large + small;
            *part = small - (carry - large);
            *part != 0.0
        });
        self.0.push(carry);
    }

    fn add_product(&mut self, left: f64, right: f64) {
        self.add(left.mul_add(right, -(left * right)));
        self.add(left * right);
    }
}

#[derive(Default)]
struct Moments {
    count: f64,
    sum: Expansion,
    squares: Expansion,
}

/// The function of this name.
struct Variance(&'static str);

impl Variance {
    /// Adds a value, or removes it if `sign` is -1.
    fn add(&self, moments: &mut Moments, value: ValueRef<'_>, sign: f64) -> Result<()> {
        let number = match value {
            ValueRef::Null => return Ok(()),
            ValueRef::Integer(number) => number as f64,
            ValueRef::Real(number) => number,
            ValueRef::Text(bytes) | ValueRef::Blob(bytes) => leading_number(String::from_utf8_lossy(bytes).trim()),
        };
        if number.abs() > MAX_MAGNITUDE {
            return Err(Error::UserFunctionError(format!("value out of range in {}()", self.0).into()));
        }
        moments.count += sign;
        moments.sum.add(sign * number);
        moments.squares.add_product(sign * number, number);
        Ok(())
    }

    fn result(&self, Moments { count, sum, squares }: &Moments) -> Option<f64> {
        let mut numerator = Expansion::default();
        squares.0.iter().for_each(|part| numerator.add_product(*count, *part));
        for left in &sum.0 {
            sum.0.iter().for_each(|right| numerator.add_product(-left, *right));
        }
        let degrees = if self.0.ends_with("samp") { count - 1.0 } else { *count };
        let variance = (degrees > 0.0).then(|| numerator.0.iter().sum::<f64>().abs() / (count * degrees))?;
        Some(if self.0.starts_with("stddev") { variance.sqrt() } else { variance })
    }
}

impl Aggregate<Moments, Option<f64>> for Variance {
    fn init(&self, _: &mut Context<'_>) -> Result<Moments> {
        Ok(Moments::default())
    }

    fn step(&self, context: &mut Context<'_>, moments: &mut Moments) -> Result<()> {
        self.add(moments, context.get_raw(0), 1.0)
    }

    fn finalize(&self, _: &mut Context<'_>, moments: Option<Moments>) -> Result<Option<f64>> {
        Ok(moments.and_then(|moments| self.result(&moments)))
    }
}

impl WindowAggregate<Moments, Option<f64>> for Variance {
    fn value(&self, moments: Option<&mut Moments>) -> Result<Option<f64>> {
        Ok(moments.and_then(|moments| self.result(moments)))
    }

    fn inverse(&self, context: &mut Context<'_>, moments: &mut Moments) -> Result<()> {
        self.add(moments, context.get_raw(0), -1.0)
    }
}

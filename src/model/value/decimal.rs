//! Exact decimal numbers. Replicas apply these rules, so they never change.
//!
//! A column holds at most 15 digits, which a float keeps apart and in order. So decimals are compared and indexed by
//! their nearest floats. They are stored with 128 bits, which leaves room for more digits.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The most significant digits of a stored decimal.
const MAX_DIGITS: u32 = 15;
/// The most places of a column with a fixed scale.
const MAX_SCALE: u32 = 8;
/// The largest scale of any decimal, either way: within the range of floats.
const MAX_EXPONENT: i32 = 280;

/// The number `coefficient × 10^-scale`. Equal numbers may differ in their scale.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[repr(Rust, packed(8))]
pub struct Decimal {
    coefficient: i128,
    scale: i16,
}

/// The `(p,s)` of a decimal column.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Precision {
    digits: u16,
    scale: u8,
}

impl Precision {
    /// The precision of `decimal(digits,scale)`; the inner `None` is that of a plain `decimal`, which has too many places
    /// to fix them.
    pub fn new(digits: u32, scale: u32) -> Option<Option<Precision>> {
        let digits = u16::try_from(digits).ok().filter(|_| (1..=1_000).contains(&digits) && scale <= digits)?;
        Some((scale <= MAX_SCALE).then_some(Precision { digits, scale: scale as u8 }))
    }
}

impl fmt::Display for Precision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "({},{})", self.digits, self.scale)
    }
}

impl From<i64> for Decimal {
    fn from(number: i64) -> Decimal {
        Decimal { coefficient: number.into(), scale: 0 }
    }
}

impl Decimal {
    fn parts(self) -> (i128, i16) {
        (self.coefficient, self.scale)
    }

    /// Parses `12.50`, `-.5` or `1e-3`, with the places that are written.
    pub fn parse(text: &str) -> Option<Decimal> {
        let (mantissa, exponent) = match text.split_once(['e', 'E']) {
            Some((mantissa, exponent)) => (mantissa, exponent.parse::<i16>().ok()?),
            None => (text, 0),
        };
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        if !fraction.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
        let digits = [whole, fraction].concat();
        // Zeros at the end of a long number go into the exponent.
        let zeros = digits.bytes().skip(36).rev().take_while(|byte| *byte == b'0').count();
        let scale = i64::try_from(fraction.len()).ok()? - i64::try_from(zeros).ok()? - i64::from(exponent);
        let scale = i16::try_from(scale).ok().filter(|scale| i32::from(*scale).abs() <= MAX_EXPONENT)?;
        Some(Decimal { coefficient: digits[..digits.len() - zeros].parse().ok()?, scale })
    }

    /// The shortest decimal that has this float as its nearest.
    pub fn from_float(number: f64) -> Option<Decimal> {
        Decimal::parse(&format!("{number:e}"))
    }

    /// A float rounded to 15 digits, which removes the error of a few operations.
    pub fn from_computed(number: f64) -> Option<Decimal> {
        Decimal::parse(&format!("{number:.14e}")).map(Decimal::normalized)
    }

    /// The nearest float.
    pub fn to_float(self) -> f64 {
        let (coefficient, scale) = self.parts();
        if coefficient.unsigned_abs() < 1 << 53 && (0..=18).contains(&scale) {
            // Both are exact, so the quotient is rounded once.
            return coefficient as i64 as f64 / 10_i64.pow(scale as u32) as f64;
        }
        format!("{coefficient}e{}", -i32::from(scale)).parse().unwrap_or_default()
    }

    /// The integer that it equals.
    pub fn to_int(self) -> Option<i64> {
        self.rescaled(0)?.coefficient.try_into().ok()
    }

    /// The same number without zeros at the end.
    pub fn normalized(self) -> Decimal {
        let (mut coefficient, mut scale) = self.parts();
        while coefficient != 0 && coefficient % 10 == 0 {
            (coefficient, scale) = (coefficient / 10, scale.saturating_sub(1));
        }
        Decimal { coefficient, scale: if coefficient == 0 { 0 } else { scale } }
    }

    /// The same number with this scale, if it has no further places.
    fn rescaled(self, to: i16) -> Option<Decimal> {
        let (coefficient, scale) =
            if self.scale > to || { self.coefficient } == 0 { self.normalized() } else { self }.parts();
        let zeros = if coefficient == 0 { 0 } else { u32::try_from(i32::from(to) - i32::from(scale)).ok()? };
        Some(Decimal { coefficient: coefficient.checked_mul(10_i128.checked_pow(zeros)?)?, scale: to })
    }

    /// The number as a column with this precision stores it; `None` if it has too many digits or places.
    pub fn fit(self, precision: Option<Precision>) -> Option<Decimal> {
        let (fitted, digits) = match precision {
            Some(Precision { digits, scale }) => (self.rescaled(scale.into())?, MAX_DIGITS.min(digits.into())),
            None => (self.normalized(), MAX_DIGITS),
        };
        let (coefficient, scale) = fitted.parts();
        (coefficient.unsigned_abs() < 10_u128.pow(digits) && i32::from(scale).abs() <= MAX_EXPONENT).then_some(fitted)
    }

    /// Rounds to the places of a column, half away from zero.
    #[must_use]
    pub fn round(self, precision: Option<Precision>) -> Decimal {
        let (coefficient, scale) = self.parts();
        let Some(to) = precision.map(|precision| i16::from(precision.scale)).filter(|to| *to < scale) else {
            return self;
        };
        let rounded = 10_i128.checked_pow((scale - to) as u32).map_or(0, |unit| {
            coefficient / unit + if (coefficient % unit).abs() >= unit / 2 { coefficient.signum() } else { 0 }
        });
        Decimal { coefficient: rounded, scale: to }
    }

    /// The sum, unless it has more than 38 digits.
    pub fn checked_add(self, other: Decimal) -> Option<Decimal> {
        let scale = self.scale.max(other.scale);
        let coefficient = self.rescaled(scale)?.parts().0.checked_add(other.rescaled(scale)?.coefficient)?;
        Some(Decimal { coefficient, scale })
    }

    /// The product, unless it has more than 38 digits.
    pub fn checked_mul(self, other: Decimal) -> Option<Decimal> {
        let scale = self.scale.checked_add(other.scale).filter(|scale| i32::from(*scale).abs() <= MAX_EXPONENT)?;
        Some(Decimal { coefficient: self.parts().0.checked_mul(other.coefficient)?, scale })
    }

    /// The number with the other sign.
    #[must_use]
    pub fn negated(self) -> Decimal {
        Decimal { coefficient: self.parts().0.saturating_neg(), ..self }
    }
}

impl fmt::Display for Decimal {
    /// A JSON number with all places.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (coefficient, scale) = self.parts();
        let (sign, digits) = (if coefficient < 0 { "-" } else { "" }, coefficient.unsigned_abs().to_string());
        let places = usize::from(scale.unsigned_abs());
        match scale {
            // Readers of JSON refuse integers beyond 64 bits.
            ..=0 if digits.len() + places <= 18 => write!(f, "{sign}{digits}{}", "0".repeat(places)),
            1..=40 => {
                let digits = format!("{digits:0>width$}", width = places + 1);
                let (whole, fraction) = digits.split_at(digits.len() - places);
                write!(f, "{sign}{whole}.{fraction}")
            }
            _ => write!(f, "{sign}{digits}e{}", -i32::from(scale)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn precision(digits: u32, scale: u32) -> Option<Precision> {
        Precision::new(digits, scale).unwrap()
    }

    fn fitted(text: &str, precision: Option<Precision>) -> Option<String> {
        Decimal::parse(text)?.fit(precision).map(|number| number.to_string())
    }

    #[test]
    fn fixed_scale_has_all_places_and_refuses_more() {
        for (text, expected) in
            [("12.5", "12.50"), ("-.05", "-0.05"), ("1e2", "100.00"), ("0e200", "0.00"), ("1.2300", "1.23")]
        {
            assert_eq!(fitted(text, precision(5, 2)).as_deref(), Some(expected));
        }
        for text in ["1.005", "1000", "", ".", "-", "1.-2", "1e", "NaN", "1 "] {
            assert_eq!(fitted(text, precision(5, 2)), None, "{text}");
        }
        assert_eq!(fitted("10000000000000", precision(30, 2)), None);
    }

    #[test]
    fn free_scale_keeps_fifteen_digits() {
        for (text, expected) in
            [("12.50", "12.5"), ("1200", "1200"), ("1e30", "1e30"), ("0.000123456789012345", "0.000123456789012345")]
        {
            assert_eq!(fitted(text, precision(20, 10)).as_deref(), Some(expected));
        }
        assert_eq!(fitted("1234567890123456", None), None);
    }

    #[test]
    fn computed_floats_round_half_away_from_zero() {
        for (number, expected) in
            [(1.005, "1.01"), (-1.005, "-1.01"), (0.1 + 0.2, "0.30"), (1.0049, "1.00"), (1e-200, "0.00")]
        {
            let rounded = Decimal::from_computed(number).unwrap().round(precision(9, 2));
            assert_eq!(rounded.fit(precision(9, 2)).unwrap().to_string(), expected);
        }
    }

    proptest::proptest! {
        #[test]
        fn fifteen_digits_survive_a_float(coefficient in -999_999_999_999_999_i128..=999_999_999_999_999, scale in -30_i16..60) {
            let number = Decimal { coefficient, scale };
            assert_eq!(number.to_float(), number.to_string().parse::<f64>().unwrap());
            assert_eq!(Decimal::from_float(number.to_float()).unwrap().fit(None), number.fit(None));
        }
    }
}

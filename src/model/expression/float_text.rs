//! The text of a float in an expression. Replicas apply these rules, so they never change.
//!
//! A stored expression has to give the text that a query gives, but replicas cannot ask SQLite, whose digits differ between
//! versions. So the rule of SQLite 3.54 is repeated here. It multiplies the float by a power of ten that is cut to 64 bits, which
//! gives 18 or 19 digits. It rounds those to 17, or to fewer if they end in zeros or nines and the shorter text is the same float.
//! The last digit is not always the nearest, so no correct formatter can stand in for this.

/// The significant digits of a text, unless fewer suffice.
const PRECISION: usize = 17;

/// How the expressions of a table turn a float into a text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FloatText {
    /// With the fewest digits that tell it from other floats.
    Shortest,
    /// As a query does. Since edition 8.
    Sqlite,
}

impl FloatText {
    /// The text of a float, which always has a point.
    pub(crate) fn of(self, number: f64) -> String {
        if self == FloatText::Shortest || number == 0.0 || !number.is_finite() {
            return shortest_text(number);
        }
        let (digits, exponent) = significant_digits(number.abs());
        let sign = if number < 0.0 { "-" } else { "" };
        let with_point = |digits: &str, whole: usize| {
            let padded = format!("{digits:0<width$}", width = whole + 1);
            format!("{sign}{}.{}", &padded[..whole], &padded[whole..])
        };
        match exponent {
            -4..0 => with_point(&("0".repeat(exponent.unsigned_abs() as usize) + &digits), 1),
            0..=16 => with_point(&digits, exponent as usize + 1),
            _ => format!("{}e{exponent:+03}", with_point(&digits, 1)),
        }
    }
}

fn shortest_text(number: f64) -> String {
    let scientific = format!("{number:e}");
    let point = |digits: &str| if digits.contains('.') { "" } else { ".0" };
    match scientific.split_once('e').and_then(|(digits, exponent)| Some((digits, exponent.parse::<i32>().ok()?))) {
        Some((_, -4..=16)) => format!("{}{}", number + 0.0, point(&number.to_string())),
        Some((digits, exponent)) => format!("{digits}{}e{exponent:+03}", point(digits)),
        None => scientific.replace("inf", "Inf"),
    }
}

/// The digits of a positive number without trailing zeros, and the decimal exponent of the first.
fn significant_digits(number: f64) -> (String, i32) {
    let (scaled, scale) = scale_to_integer(number);
    let dropped = (scaled.ilog10() as usize + 1).saturating_sub(kept_digits(number, scaled, scale));
    let unit = 10_u64.pow(dropped as u32);
    let rounded = ((scaled + unit / 2) / unit).to_string();
    (rounded.trim_end_matches('0').into(), (rounded.len() + dropped) as i32 - 1 - scale)
}

/// How many digits of `scaled`, which is about `number` times ten to the power of `scale`, the text keeps.
fn kept_digits(number: f64, scaled: u64, scale: i32) -> usize {
    let digits = scaled.to_string();
    let (length, carry) = if &digits[14..16] == "99" {
        (digits[..14].trim_end_matches('9').len(), 1)
    } else if scale <= 0 || &digits[13..16] == "000" {
        (digits[..13].trim_end_matches('0').len(), 0)
    } else {
        return PRECISION;
    };
    let cut = (digits.len() - length) as u32;
    let shorter = format!("{}e{}", scaled / 10_u64.pow(cut) + carry, cut as i32 - scale);
    if shorter.parse() == Ok(number) { length + 1 } else { PRECISION }
}

/// A positive number times a power of ten, as an integer of 18 or 19 digits, and the exponent of that power.
fn scale_to_integer(number: f64) -> (u64, i32) {
    let (fraction, biased) = (number.to_bits() & ((1 << 52) - 1), (number.to_bits() >> 52) as i32);
    let significand = if biased == 0 { fraction } else { fraction | 1 << 52 };
    let shift = significand.leading_zeros();
    let exponent = biased.max(1) - 1075 - shift as i32;
    // The factor is log10(2), with 18 bits after the point.
    let scale = PRECISION as i32 - (((exponent + 63) * 78_913) >> 18);
    let (power, power_exponent) = power_of_ten(scale);
    let halves = (u128::from(significand << shift) * u128::from(power)) >> (-(exponent + power_exponent) - 1);
    (halves.div_ceil(2) as u64, scale)
}

/// The first 64 bits of a power of ten, and the power of two by which they have to be multiplied.
fn power_of_ten(exponent: i32) -> (u64, i32) {
    // This leaves room for a factor of ten. The errors of all steps stay far below the first 64 bits.
    const BITS: i32 = 124;
    let (mut significand, mut binary_exponent) = (1_u128 << (BITS - 1), 1 - BITS);
    for _ in 0..exponent.unsigned_abs() {
        significand = if exponent > 0 { significand * 10 } else { significand / 10 };
        let excess = significand.ilog2() as i32 + 1 - BITS;
        significand = if excess > 0 { significand >> excess } else { significand << -excess };
        binary_exponent += excess;
    }
    ((significand >> (BITS - 64)) as u64, binary_exponent + BITS - 64)
}

//! The text of a vector, with each number as SQLite's `printf('%g')` prints it.

/// The significant digits of `%g`.
const DIGITS: i32 = 6;

/// The list of the numbers in a blob, without spaces.
pub(super) fn vector_text(blob: &[u8]) -> String {
    let numbers: Vec<String> = blob.as_chunks().0.iter().map(|bytes| number_text(f32::from_le_bytes(*bytes))).collect();
    format!("[{}]", numbers.join(","))
}

fn number_text(number: f32) -> String {
    let sign = if number < 0.0 { "-" } else { "" };
    if number.is_nan() {
        return "NaN".into();
    } else if number.is_infinite() {
        return format!("{sign}Inf");
    }
    // libSQL rounds a tie away from zero, and Rust to even. The next float of 64 bits is no tie, and crosses no other.
    let magnitude = if number == 0.0 { 0.0 } else { f64::from(number.abs()).next_up() };
    let scientific = format!("{magnitude:.*e}", DIGITS as usize - 1);
    let (mantissa, exponent) = scientific.split_once('e').unwrap_or_default();
    match exponent.parse::<i32>().unwrap_or_default() {
        exponent @ -4..DIGITS => {
            let plain = format!("{magnitude:.*}", (DIGITS - 1 - exponent) as usize);
            format!("{sign}{}", without_trailing_zeros(&plain))
        }
        exponent => format!("{sign}{}e{exponent:+03}", without_trailing_zeros(mantissa)),
    }
}

fn without_trailing_zeros(number: &str) -> &str {
    if number.contains('.') { number.trim_end_matches('0').trim_end_matches('.') } else { number }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_printed_as_by_sqlite() {
        let sqlite = crate::limits::sandbox::open().unwrap();
        let mut printf = sqlite.prepare("SELECT printf('%g', ?)").unwrap();
        let edges =
            [0.0, -0.0, 1e5, 1e6, 999_999.5, 100_000.5, 1_234_565.0, 1e-4, 9.999_999e-5, f32::MAX, f32::INFINITY];
        let ties = (1..2_000_u16).map(|numerator| f32::from(numerator) / -1_024.0);
        let spread = (0..u32::MAX).step_by(400_009).map(f32::from_bits).filter(|number| !number.is_nan());
        for number in edges.into_iter().chain(ties).chain(spread) {
            // Unlike libSQL's, this SQLite rounds a few ties down.
            let expected: String = printf.query_row([f64::from(number) * (1.0 + 1e-14)], |row| row.get(0)).unwrap();
            assert_eq!(number_text(number), expected, "{number:e}");
        }
        assert_eq!(vector_text(&[f32::NAN.to_le_bytes(), 1.5_f32.to_le_bytes()].concat()), "[NaN,1.5]");
    }
}

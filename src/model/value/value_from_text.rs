//! The accepted spellings of values in files, and in text columns that change their type.
//!
//! Replicas convert a text in this way whenever a row is older than its column's type. So the rules never change, and
//! no spelling is added or removed. A file reader that accepts more converts them to these first (`ingest`).

use super::json::vanishes;
use super::time::{instant, is_date, utc};

const DAY: i128 = 86_400_000_000_000;

/// Parses a boolean.
pub fn boolean(word: &str) -> Option<bool> {
    match word.to_ascii_lowercase().as_str() {
        "true" | "t" | "yes" | "y" | "1" => Some(true),
        "false" | "f" | "no" | "n" | "0" => Some(false),
        _ => None,
    }
}

/// Parses an integer; accepts `007` and `3.0`.
pub fn whole_number(word: &str) -> Option<i64> {
    let (digits, decimals) = word.split_once('.').unwrap_or((word, "0"));
    let is_whole = !decimals.is_empty() && decimals.bytes().all(|digit| digit == b'0');
    digits.parse().ok().filter(|_| is_whole)
}

/// Parses a number, if a float can represent it.
pub fn number(word: &str) -> Option<f64> {
    let number: f64 = word.parse().ok()?;
    (number.is_finite() && !is_rounded(word, number) && !vanishes(word, number)).then_some(number)
}

/// Whether a float would round this integer: above 2^53 floats skip some.
fn is_rounded(word: &str, number: f64) -> bool {
    word.parse::<i128>().is_ok_and(|whole| number as i128 != whole)
}

/// Converts to an RFC 3339 timestamp. A date becomes midnight; without a time zone, UTC is assumed.
pub fn timestamp(word: &str) -> Option<String> {
    if instant(word).is_some() {
        return Some(word.into());
    }
    if is_date(word) {
        return Some(format!("{word}T00:00:00Z"));
    }
    let (date, rest) = word.split_at_checked(10)?;
    let rest = rest.strip_prefix([' ', 'T', 't'])?;
    let (time, zone) = rest.split_at(rest.find(|c: char| !matches!(c, '0'..='9' | ':' | '.')).unwrap_or(rest.len()));
    let zone = match (zone.len(), zone.split_at_checked(3)) {
        (0, _) => "Z".into(),
        (3, _) => format!("{zone}:00"),
        (5, Some((hours, minutes))) => format!("{hours}:{minutes}"),
        _ => zone.to_string(),
    };
    let seconds = if time.len() == 5 { ":00" } else { "" };
    Some(format!("{date}T{time}{seconds}{zone}")).filter(|text| instant(text).is_some())
}

/// Parses a date, or a timestamp at midnight UTC.
pub fn date(word: &str) -> Option<String> {
    if is_date(word) {
        return Some(word.into());
    }
    let begins = instant(word).filter(|nanos| nanos.rem_euclid(DAY) == 0)?;
    utc(begins)?.get(..10).map(String::from)
}

//! Times as applications store them in SQLite: as ISO text, or as a number. Replicas apply these rules, so they never
//! change.

use super::time::{LAST_MS, instant};
use super::value::ValueRef;
use super::value_from_text;

/// Smaller numbers are more likely seconds before the year 2286 than milliseconds before May 1970.
pub(crate) const MIN_MILLIS: i64 = 10_000_000_000;
/// The same limit in `stored_instant`.
const MIN_CERTAIN_MILLIS: u64 = 100_000_000_000;
/// The last second of the year 9999.
pub(crate) const MAX_SECONDS: i64 = 253_402_300_799;
pub(crate) const NANOS_PER_MS: i128 = 1_000_000;
pub(crate) const NANOS_PER_SECOND: i128 = 1_000_000_000;
/// What Rails stores before a time of day.
pub(crate) const DUMMY_DATE: &str = "2000-01-01 ";

/// The nanoseconds since 1970 of a time that is stored as text or as milliseconds.
pub fn stored_instant(value: ValueRef<'_>) -> Option<i128> {
    match value {
        ValueRef::Int(millis) if matches!(millis.unsigned_abs(), 0 | MIN_CERTAIN_MILLIS..=LAST_MS) => {
            Some(i128::from(millis) * NANOS_PER_MS)
        }
        ValueRef::Float(millis) if millis.abs() >= 1.0 => stored_instant(ValueRef::Int(millis.floor() as i64)),
        ValueRef::Text(text) => instant(text).or_else(|| {
            // Sequelize and Go put a space before the offset.
            let text = text.strip_suffix(" UTC").unwrap_or(text).replace(" +", "+").replace(" -", "-");
            instant(&value_from_text::timestamp(&text)?)
        }),
        _ => None,
    }
}

/// How a filter reads stored times. Since edition 6.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimeScale {
    /// Texts and milliseconds.
    Millis,
    /// Texts, seconds, and milliseconds that are too large for seconds.
    Seconds,
    /// Times of day.
    TimeOfDay,
}

impl TimeScale {
    /// The nanoseconds of a value since 1970, or since midnight.
    pub fn read(self, value: ValueRef<'_>) -> Option<i128> {
        match (self, value) {
            (TimeScale::TimeOfDay, _) => stored_time_of_day(value),
            (TimeScale::Seconds, ValueRef::Int(seconds)) if (-MAX_SECONDS..=MAX_SECONDS).contains(&seconds) => {
                Some(i128::from(seconds) * NANOS_PER_SECOND)
            }
            (TimeScale::Seconds, ValueRef::Float(seconds)) if seconds.abs() <= MAX_SECONDS as f64 => {
                Some((seconds * 1e6).round() as i128 * 1_000)
            }
            // Small negative numbers often stand for no time.
            (TimeScale::Millis, ValueRef::Int(millis))
                if (-MAX_SECONDS..=-1_000).contains(&millis) || (MIN_MILLIS..=MAX_SECONDS).contains(&millis) =>
            {
                Some(i128::from(millis) * NANOS_PER_MS)
            }
            _ => stored_instant(value),
        }
    }
}

/// The nanoseconds since midnight of `HH:MM[:SS[.fraction]]`, which may follow `DUMMY_DATE`.
pub(crate) fn stored_time_of_day(value: ValueRef<'_>) -> Option<i128> {
    let ValueRef::Text(text) = value else { return None };
    let time = text.strip_prefix(DUMMY_DATE).unwrap_or(text);
    if time.as_bytes().get(2) != Some(&b':') {
        return None;
    }
    let seconds = if time.len() == 5 { ":00" } else { "" };
    instant(&format!("1970-01-01T{time}{seconds}Z"))
}

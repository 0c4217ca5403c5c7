//! Times as applications store them in SQLite: as ISO text, or as a number. Replicas apply these rules, so they never
//! change. Only the filters in the logs of releases up to 0.7 read numbers as times; a node now refuses such a command.

use super::time::{LAST_MS, instant};
use super::value::ValueRef;
use super::value_from_text;

/// Smaller numbers are more likely seconds before the year 2286 than milliseconds before May 1970.
const MIN_MILLIS: i64 = 10_000_000_000;
/// The same limit in `stored_instant`.
const MIN_CERTAIN_MILLIS: u64 = 100_000_000_000;
/// The last second of the year 9999.
pub(crate) const MAX_SECONDS: i64 = 253_402_300_799;
/// A day later, because time zones and rounding move the last second that a program knows.
pub(crate) const MAX_NEVER_SECONDS: i64 = MAX_SECONDS + 86_400;
pub(crate) const NANOS_PER_MS: i128 = 1_000_000;
pub(crate) const NANOS_PER_SECOND: i128 = 1_000_000_000;
pub(crate) const NANOS_PER_HOUR: i128 = 3_600 * NANOS_PER_SECOND;
/// The most digits of the hours in a time of day.
const MAX_HOUR_DIGITS: usize = 6;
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
pub(crate) enum TimeScale {
    /// Texts and milliseconds.
    Millis,
    /// Texts, seconds, and milliseconds that are too large for seconds.
    Seconds,
    /// Times of day.
    TimeOfDay,
    /// As `Millis`, and a number beyond the year 9999 is later than every time. Since edition 7.
    UnboundedMillis,
    /// The same for `Seconds`. Since edition 7.
    UnboundedSeconds,
    /// Times of day, also of 24 hours or more. Since edition 7.
    Elapsed,
}

impl TimeScale {
    /// The nanoseconds of a value since 1970, or since midnight.
    pub(crate) fn read(self, value: ValueRef<'_>) -> Option<i128> {
        match (self, value) {
            (TimeScale::TimeOfDay, _) => stored_time_of_day(value),
            (TimeScale::Elapsed, _) => stored_elapsed_time(value),
            (TimeScale::UnboundedMillis | TimeScale::UnboundedSeconds, _) if is_never(value) => Some(i128::MAX),
            (TimeScale::UnboundedMillis, _) => TimeScale::Millis.read(value),
            (TimeScale::UnboundedSeconds, _) => seconds_or_instant(value, MAX_NEVER_SECONDS),
            (TimeScale::Seconds, _) => seconds_or_instant(value, MAX_SECONDS),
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

/// The nanoseconds since 1970 of a number of seconds up to `max_seconds`, or else as `stored_instant`.
fn seconds_or_instant(value: ValueRef<'_>, max_seconds: i64) -> Option<i128> {
    match value {
        ValueRef::Int(seconds) if (-MAX_SECONDS..=max_seconds).contains(&seconds) => {
            Some(i128::from(seconds) * NANOS_PER_SECOND)
        }
        ValueRef::Float(seconds) if (-MAX_SECONDS as f64..=max_seconds as f64).contains(&seconds) => {
            Some((seconds * 1e6).round() as i128 * 1_000)
        }
        _ => stored_instant(value),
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

/// As `stored_time_of_day`, also with 24 hours or more, as in timetables and durations.
pub(crate) fn stored_elapsed_time(value: ValueRef<'_>) -> Option<i128> {
    stored_time_of_day(value).or_else(|| {
        let ValueRef::Text(text) = value else { return None };
        let (hours, rest) = text.split_once(':')?;
        let is_plain = hours.bytes().all(|digit| digit.is_ascii_digit()) && !hours.starts_with('0');
        let hours: i128 = hours.parse().ok().filter(|_| is_plain && (2..=MAX_HOUR_DIGITS).contains(&hours.len()))?;
        Some(hours * NANOS_PER_HOUR + stored_time_of_day(ValueRef::Text(&format!("00:{rest}")))?)
    })
}

/// Whether a number is beyond the year 9999 even as milliseconds. Applications store such numbers for "never".
fn is_never(value: ValueRef<'_>) -> bool {
    match value {
        ValueRef::Int(number) => number > LAST_MS as i64,
        ValueRef::Float(number) => number.floor() > LAST_MS as f64,
        _ => false,
    }
}

//! The formats in which applications store times as text: recognizes them, and writes a time in them.

use std::fmt;

use crate::value::{DUMMY_DATE, NANOS_PER_SECOND, stored_elapsed_time};
use crate::{Value, ValueRef, is_date, stored_instant, utc};

/// The ways to end a time. `+HH:MM` stands for any offset.
const ZONES: [&str; 10] = ["", "Z", "+00:00", " +00:00", "+00", "+0000", " UTC", " +0000 UTC", "+HH:MM", " +HH:MM"];

/// How a column stores its times.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimeFormat {
    /// `2001-02-03`.
    Date,
    /// A date and a time of day.
    Text {
        /// A space or `T`.
        separator: char,
        /// The digits of the time of day.
        precision: TimePrecision,
        /// How the zone is written.
        zone: &'static str,
    },
    /// Only a time of day.
    TimeOfDay {
        /// The digits of the time.
        precision: TimePrecision,
        /// Whether it follows the date 2000-01-01, as in Rails.
        has_dummy_date: bool,
    },
}

/// The digits of a time of day.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimePrecision {
    /// Always `00:00:00`, as in the dates of Laravel.
    Midnight,
    /// No seconds.
    Minutes,
    /// Always so many digits after the seconds.
    Fixed(usize),
    /// So many digits unless all are zero, as in Django and Rails.
    Optional(usize),
    /// No trailing zeros, as in Go.
    Trimmed,
}

impl TimePrecision {
    /// All precisions; of those that fit the same times, the more common comes first.
    fn all() -> impl Iterator<Item = TimePrecision> + Clone {
        use TimePrecision::{Fixed, Midnight, Minutes, Optional, Trimmed};
        [Midnight, Fixed(0), Optional(6)].into_iter().chain((1..=9).map(Fixed)).chain([Optional(3), Trimmed, Minutes])
    }

    fn fits(self, time: &str) -> bool {
        let (whole, fraction) = time.split_once('.').unwrap_or((time, ""));
        match self {
            TimePrecision::Midnight => time == "00:00:00",
            TimePrecision::Minutes => time.len() == 5,
            _ if whole.len() != 8 => false,
            TimePrecision::Fixed(digits) => fraction.len() == digits,
            TimePrecision::Optional(_) if fraction.bytes().all(|digit| digit == b'0') => fraction.is_empty(),
            TimePrecision::Optional(digits) => fraction.len() == digits,
            TimePrecision::Trimmed => !fraction.ends_with('0'),
        }
    }

    /// The smallest step, in nanoseconds.
    fn resolution(self) -> i128 {
        match self {
            TimePrecision::Midnight => TimeFormat::Date.resolution(),
            TimePrecision::Minutes => 60 * NANOS_PER_SECOND,
            TimePrecision::Fixed(digits) | TimePrecision::Optional(digits) => 10_i128.pow(9 - digits as u32),
            TimePrecision::Trimmed => 1,
        }
    }

    /// Writes `HH:MM:SS` and a fraction, with more digits than usual if it needs them.
    fn write(self, whole: &str, nanos: i128) -> String {
        let fraction = format!("{nanos:09}");
        let needed = fraction.trim_end_matches('0').len();
        let digits = match self {
            TimePrecision::Minutes if needed == 0 && whole.ends_with(":00") => return whole[..5].into(),
            TimePrecision::Optional(_) if needed == 0 => 0,
            TimePrecision::Fixed(digits) | TimePrecision::Optional(digits) if digits >= needed => digits,
            TimePrecision::Trimmed => needed,
            _ => needed.next_multiple_of(3),
        };
        if digits == 0 { whole.into() } else { format!("{whole}.{}", &fraction[..digits]) }
    }
}

impl fmt::Display for TimePrecision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            TimePrecision::Midnight => f.write_str("00:00:00"),
            TimePrecision::Minutes => f.write_str("HH:MM"),
            TimePrecision::Fixed(0) => f.write_str("HH:MM:SS"),
            TimePrecision::Fixed(digits) => write!(f, "HH:MM:SS.{}", "f".repeat(digits)),
            TimePrecision::Optional(digits) => write!(f, "HH:MM:SS[.{}]", "f".repeat(digits)),
            TimePrecision::Trimmed => f.write_str("HH:MM:SS[.f...]"),
        }
    }
}

/// The separator, time of day and zone of a stored timestamp.
pub(super) fn split_timestamp(text: &str) -> Option<(char, &str, &str)> {
    stored_instant(ValueRef::Text(text))?;
    let rest = text.get(11..)?;
    let (time, zone) = rest.split_at(rest.find([' ', '+', '-', 'Z', 'z']).unwrap_or(rest.len()));
    Some((text.chars().nth(10)?, time, zone))
}

fn zone_fits(pattern: &str, zone: &str) -> bool {
    pattern == zone || pattern.contains('H') && pattern.starts_with(' ') == zone.starts_with(' ') && zone.len() > 1
}

pub(crate) fn is_number(value: ValueRef<'_>) -> bool {
    matches!(value, ValueRef::Int(_) | ValueRef::Float(_))
}

impl TimeFormat {
    /// The format of `CURRENT_TIMESTAMP`.
    pub const DEFAULT: TimeFormat = TimeFormat::Text { separator: ' ', precision: TimePrecision::Fixed(0), zone: "" };

    /// The format of `CURRENT_TIME`.
    pub(super) const DEFAULT_TIME_OF_DAY: TimeFormat =
        TimeFormat::TimeOfDay { precision: TimePrecision::Fixed(0), has_dummy_date: false };

    pub(super) fn all() -> impl Iterator<Item = TimeFormat> {
        let with_precision = |precision| {
            let texts = ZONES.map(|zone| [' ', 'T'].map(|separator| TimeFormat::Text { separator, precision, zone }));
            let times = [false, true].map(|has_dummy_date| TimeFormat::TimeOfDay { precision, has_dummy_date });
            texts.into_iter().flatten().chain(times)
        };
        [TimeFormat::Date].into_iter().chain(TimePrecision::all().flat_map(with_precision))
    }

    /// The formats of dates and timestamps that a stored value has, the most likely first.
    pub(crate) fn of_instant(value: ValueRef<'_>) -> Vec<TimeFormat> {
        match value {
            ValueRef::Text(text) if is_date(text) => vec![TimeFormat::Date],
            ValueRef::Text(text) if let Some((separator @ (' ' | 'T'), time, zone)) = split_timestamp(text) => {
                let zones = ZONES.into_iter().filter(|pattern| zone_fits(pattern, zone));
                let precisions = TimePrecision::all().filter(|precision| precision.fits(time));
                let with_zone =
                    |zone| precisions.clone().map(move |precision| TimeFormat::Text { separator, precision, zone });
                zones.flat_map(with_zone).collect()
            }
            _ => Vec::new(),
        }
    }

    /// The formats of times of day that a stored value has, the most likely first.
    pub(super) fn of_time_of_day(value: ValueRef<'_>) -> Vec<TimeFormat> {
        let (ValueRef::Text(text), Some(_)) = (value, stored_elapsed_time(value)) else { return Vec::new() };
        let has_dummy_date = text.starts_with(DUMMY_DATE);
        let time = text.trim_start_matches(DUMMY_DATE);
        // Precisions count on two digits for the hours.
        let time = &time[time.find(':').unwrap_or_default().saturating_sub(2)..];
        let precisions = TimePrecision::all().filter(|precision| precision.fits(time));
        precisions.map(|precision| TimeFormat::TimeOfDay { precision, has_dummy_date }).collect()
    }

    /// Whether an application that writes this format could have written a value.
    pub(super) fn fits(self, value: ValueRef<'_>) -> bool {
        let formats = match self {
            TimeFormat::TimeOfDay { .. } => TimeFormat::of_time_of_day(value),
            _ => TimeFormat::of_instant(value),
        };
        // Whole seconds may be all that a sample has seen of Django's times.
        let django = TimeFormat::Text { separator: ' ', precision: TimePrecision::Optional(6), zone: "" };
        formats.contains(&self) || self == TimeFormat::DEFAULT && formats.contains(&django)
    }

    /// Whether it has a time of day that is always midnight.
    pub(super) fn is_midnight(self) -> bool {
        self != TimeFormat::Date && self.resolution() == TimeFormat::Date.resolution()
    }

    /// The smallest step, in nanoseconds.
    fn resolution(self) -> i128 {
        match self {
            TimeFormat::Date => 86_400 * NANOS_PER_SECOND,
            TimeFormat::Text { precision, .. } | TimeFormat::TimeOfDay { precision, .. } => precision.resolution(),
        }
    }

    /// As `write`, without the digits for which the format has no place.
    pub(crate) fn write_truncated(self, nanos: i128) -> Option<Value> {
        self.write(nanos - nanos.rem_euclid(self.resolution()))
    }

    /// Nanoseconds since 1970, or since midnight, in this format, with the digits that it needs. `None` if a date would
    /// lose a time of day.
    pub fn write(self, nanos: i128) -> Option<Value> {
        let fraction = nanos.rem_euclid(NANOS_PER_SECOND);
        let whole = utc(nanos - fraction)?;
        let date = whole.get(..10)?;
        let time = whole.get(11..19)?;
        Some(match self {
            TimeFormat::Date if nanos % self.resolution() != 0 => return None,
            TimeFormat::Date => Value::Text(date.into()),
            TimeFormat::Text { separator, precision, zone } => {
                let zone = zone.replace("HH:MM", "00:00");
                Value::Text(format!("{date}{separator}{}{zone}", precision.write(time, fraction)))
            }
            TimeFormat::TimeOfDay { precision, has_dummy_date } => {
                let date = if has_dummy_date { DUMMY_DATE } else { "" };
                Value::Text(format!("{date}{}", precision.write(time, fraction)))
            }
        })
    }

    /// As `write`, from a date or an ISO time to the text of a file's cell.
    pub fn convert(self, time: &str) -> Option<String> {
        let value = self.write(stored_instant(ValueRef::Text(time))?)?;
        Some(crate::value::shown(&value).into_owned())
    }
}

impl fmt::Display for TimeFormat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            TimeFormat::Date => f.write_str("YYYY-MM-DD"),
            TimeFormat::Text { separator, precision, zone } => write!(f, "YYYY-MM-DD{separator}{precision}{zone}"),
            TimeFormat::TimeOfDay { precision, has_dummy_date: true } => write!(f, "{DUMMY_DATE}{precision}"),
            TimeFormat::TimeOfDay { precision, has_dummy_date: false } => write!(f, "{precision}"),
        }
    }
}

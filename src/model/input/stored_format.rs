//! How the rows of a column spell their values, and the one rule that finds this out from a sample.

use std::collections::BTreeSet;
use std::fmt;

use super::meaning::Meaning;
use super::time_format::{TimeFormat, split_timestamp, whole_number};
use crate::spelling::from_millis_text;
use crate::value::{MAX_NEVER_SECONDS, MIN_MILLIS, TimeScale, is_never, uuid_spellings};
use crate::{Value, ValueRef, is_date};

/// How many values a sample has.
pub const SAMPLE_VALUES: usize = 15;

/// How the rows of a column spell their values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StoredFormat {
    /// Times, dates or times of day.
    Time(TimeFormat),
    /// Booleans.
    Boolean {
        /// Whether they are `t` and `f`, as in older Rails, instead of 1 and 0.
        as_letters: bool,
    },
    /// UUIDs.
    Uuid {
        /// Whether they have 36 characters instead of 32.
        has_dashes: bool,
    },
    /// Times as numbers, all of which can be seconds as well as milliseconds.
    UnknownUnit,
}

impl StoredFormat {
    /// The format of a column, from its newest values that are not null, newest first. The most frequent one wins, so
    /// that a stray row does not decide. Nor does a value that `abstains`.
    pub fn of_sample(meaning: Meaning, values: &[Value]) -> Option<StoredFormat> {
        let is_ambiguous = |value: &Value| formats_of(meaning, value).len() > 1 && abstains(value.into());
        let has_ambiguous = values.iter().any(is_ambiguous);
        // Zero often stands for no time.
        let values = values.iter().filter(|value| meaning == Meaning::Boolean || **value != Value::Int(0));
        let values = values.filter(|value| !abstains((*value).into()));
        let formats: Vec<StoredFormat> = values.clone().flat_map(|value| formats_of(meaning, value)).collect();
        let count = |format: &StoredFormat| formats.iter().filter(|other| *other == format).count();
        let Some(usual) = formats.iter().copied().rev().max_by_key(count) else {
            return has_ambiguous.then_some(StoredFormat::UnknownUnit);
        };
        let is_typical = match meaning {
            // Nothing in their declaration speaks of times.
            Meaning::Integer | Meaning::Text => 2 * count(&usual) > values.count(),
            Meaning::Uuid => count(&usual) == formats.len(),
            _ => true,
        };
        is_typical.then_some(usual)
    }

    /// How to read a sample of times as instants, if they would not sort as they are stored: some are numbers and others
    /// texts, or the texts differ in their separators or zones.
    pub fn scale_of_mixed(values: &[Value]) -> Option<TimeScale> {
        let texts = values.iter().filter_map(|value| if let Value::Text(text) = value { Some(text) } else { None });
        let shapes: BTreeSet<_> = texts
            .clone()
            .filter_map(|text| split_timestamp(text))
            .map(|(separator, _, zone)| (separator, zone))
            .collect();
        let numbers: Vec<Value> = values.iter().filter(|value| !matches!(value, Value::Text(_))).cloned().collect();
        let unit = StoredFormat::of_sample(Meaning::Timestamp, &numbers);
        let has_texts = !shapes.is_empty() || texts.clone().any(|text| is_date(text));
        let scale =
            if unit == Some(StoredFormat::Time(TimeFormat::Seconds)) { TimeScale::Seconds } else { TimeScale::Millis };
        (shapes.len() > 1 || has_texts && unit.is_some()).then_some(scale)
    }

    /// The format that is displayed as this text.
    pub fn parse(text: &str) -> Option<StoredFormat> {
        StoredFormat::all().chain([StoredFormat::UnknownUnit]).find(|format| format.to_string() == text)
    }

    /// Those of release 0.6, which say how to write a value.
    fn all() -> impl Iterator<Item = StoredFormat> {
        let booleans = [false, true].map(|as_letters| StoredFormat::Boolean { as_letters });
        let uuids = [false, true].map(|has_dashes| StoredFormat::Uuid { has_dashes });
        booleans.into_iter().chain(uuids).chain(TimeFormat::all().map(StoredFormat::Time))
    }

    /// The format of times, if it is one.
    pub fn time(self) -> Option<TimeFormat> {
        if let StoredFormat::Time(format) = self { Some(format) } else { None }
    }
}

/// Whether a number says nothing about the unit of its column: it is a time in either unit, or in neither. Most of these
/// stand for "never", such as the last second of the year 9999.
pub fn abstains(value: ValueRef<'_>) -> bool {
    is_never(value) || whole_number(value).is_some_and(|number| (MIN_MILLIS..=MAX_NEVER_SECONDS).contains(&number))
}

/// Whether a text has 32 hex digits with capitals among them. The format of UUIDs without dashes is in lower case.
pub(super) fn is_capital_hex(text: &str) -> bool {
    text.len() == 32 && text.bytes().any(|digit| digit.is_ascii_uppercase()) && uuid_spellings(text).is_some()
}

/// The formats that a stored value has, and that new values in its column can take.
fn formats_of(meaning: Meaning, value: &Value) -> Vec<StoredFormat> {
    let mut times = match (meaning, value) {
        (Meaning::Boolean, Value::Bool(_) | Value::Int(0 | 1)) => {
            return vec![StoredFormat::Boolean { as_letters: false }];
        }
        (Meaning::Boolean, Value::Text(text)) if text == "t" || text == "f" => {
            return vec![StoredFormat::Boolean { as_letters: true }];
        }
        (Meaning::Uuid, Value::Text(text)) if uuid_spellings(text).is_some() && !is_capital_hex(text) => {
            return vec![StoredFormat::Uuid { has_dashes: text.contains('-') }];
        }
        // Such as 20260301120000.
        (Meaning::Integer, Value::Int(number @ 100_000_000_000..))
            if from_millis_text(&number.to_string()).is_none() =>
        {
            Vec::new()
        }
        (Meaning::TimeOfDay, _) => TimeFormat::of_time_of_day(value.into()),
        (Meaning::Timestamp | Meaning::Date | Meaning::Text, _) | (Meaning::Integer, Value::Int(_)) => {
            TimeFormat::of_instant(value.into())
        }
        _ => Vec::new(),
    };
    times.retain(|format| meaning != Meaning::Timestamp || *format != TimeFormat::Date);
    times.retain(|format| meaning == Meaning::Date || !format.is_midnight());
    times.into_iter().map(StoredFormat::Time).collect()
}

impl fmt::Display for StoredFormat {
    /// Clients and other shards parse this text, so it never changes.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            StoredFormat::Time(format) => write!(f, "{format}"),
            StoredFormat::Boolean { as_letters: false } => f.write_str("1 or 0"),
            StoredFormat::Boolean { as_letters: true } => f.write_str("t or f"),
            StoredFormat::Uuid { has_dashes: false } => f.write_str("hex without dashes"),
            StoredFormat::Uuid { has_dashes: true } => f.write_str("hex with dashes"),
            StoredFormat::UnknownUnit => f.write_str("seconds or milliseconds"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_keep_their_texts() {
        let pinned = include_str!("../../../tests/data/formats/0.6/column-formats.txt");
        assert_eq!(pinned.lines().count(), StoredFormat::all().count());
        for (text, format) in pinned.lines().zip(StoredFormat::all()) {
            assert_eq!(StoredFormat::parse(text), Some(format), "{text}");
        }
    }
}

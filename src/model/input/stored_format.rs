//! How the rows of a column spell their values, and the one rule that finds this out from a sample.

use std::collections::BTreeSet;
use std::fmt;

use super::meaning::Meaning;
use super::time_format::{TimeFormat, is_number, split_timestamp};
use crate::Value;
use crate::value::uuid_spellings;

/// How many values a sample has.
pub const SAMPLE_VALUES: usize = 15;

/// The texts by which release 0.7 knows a column of numbers. With the first, it converts no time either.
const NUMBERS_IN_LAST_RELEASE: [&str; 3] = ["seconds or milliseconds", "seconds", "milliseconds"];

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
    /// Numbers in a column that is declared as a time. No time is written in this format.
    Numbers,
}

impl StoredFormat {
    /// The format of a column, from its newest values that are not null, newest first. The most frequent one wins, so
    /// that a stray row does not decide.
    pub fn of_sample(meaning: Meaning, values: &[Value]) -> Option<StoredFormat> {
        // Zero often stands for no time.
        let values = values.iter().filter(|value| meaning == Meaning::Boolean || **value != Value::Int(0));
        let formats: Vec<StoredFormat> = values.clone().flat_map(|value| formats_of(meaning, value)).collect();
        let count = |format: &StoredFormat| formats.iter().filter(|other| *other == format).count();
        let usual = formats.iter().copied().rev().max_by_key(count)?;
        let is_typical = match meaning {
            // Nothing in its declaration speaks of times.
            Meaning::Text => 2 * count(&usual) > values.count(),
            Meaning::Uuid => count(&usual) == formats.len(),
            _ => true,
        };
        is_typical.then_some(usual)
    }

    /// Whether the times in a sample would not sort as they are stored, because they differ in their separators or zones.
    pub fn are_mixed(values: &[Value]) -> bool {
        let texts = values.iter().filter_map(|value| if let Value::Text(text) = value { Some(text) } else { None });
        let shapes = texts.filter_map(|text| split_timestamp(text)).map(|(separator, _, zone)| (separator, zone));
        shapes.collect::<BTreeSet<_>>().len() > 1
    }

    /// The format that is displayed as this text.
    pub fn parse(text: &str) -> Option<StoredFormat> {
        let found = StoredFormat::all().chain([StoredFormat::Numbers]).find(|format| format.to_string() == text);
        found.or(NUMBERS_IN_LAST_RELEASE.contains(&text).then_some(StoredFormat::Numbers))
    }

    /// Its text for a reader that may be of release 0.7, and would write texts among numbers that it does not recognize.
    pub fn to_portable_text(self) -> String {
        if self == StoredFormat::Numbers { NUMBERS_IN_LAST_RELEASE[0].into() } else { self.to_string() }
    }

    /// Those that say how to write a value.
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
        (Meaning::Timestamp | Meaning::Date | Meaning::TimeOfDay, _) if is_number(value.into()) => {
            return vec![StoredFormat::Numbers];
        }
        (Meaning::TimeOfDay, _) => TimeFormat::of_time_of_day(value.into()),
        (Meaning::Timestamp | Meaning::Date | Meaning::Text, _) => TimeFormat::of_instant(value.into()),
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
            StoredFormat::Numbers => f.write_str("numbers"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_keep_their_texts() {
        let pinned = include_str!("../../../tests/data/formats/0.6/column-formats.txt");
        let (numbers, others): (Vec<&str>, Vec<&str>) = pinned.lines().partition(|text| text.ends_with("seconds"));
        assert_eq!(Vec::from_iter(numbers.into_iter().map(StoredFormat::parse)), [Some(StoredFormat::Numbers); 2]);
        assert_eq!(others.len(), StoredFormat::all().count());
        for (text, format) in others.into_iter().zip(StoredFormat::all()) {
            assert_eq!(StoredFormat::parse(text), Some(format), "{text}");
        }
    }
}

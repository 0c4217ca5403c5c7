//! Times as applications store them in SQLite: as ISO text, or as a number.

use std::cmp::Ordering;

use super::time::{LAST_MS, instant, is_date, is_relative_word};
use super::value::{Value, ValueRef};
use super::value_from_text;

/// Smaller numbers may be seconds.
const MIN_MILLIS: u64 = 100_000_000_000;
pub(crate) const NANOS_PER_MS: i128 = 1_000_000;

/// The nanoseconds since 1970 of a time that is stored as text or as milliseconds. Replicas apply this rule, so it
/// never changes.
pub fn stored_instant(value: ValueRef<'_>) -> Option<i128> {
    match value {
        ValueRef::Int(millis) if matches!(millis.unsigned_abs(), 0 | MIN_MILLIS..=LAST_MS) => {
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

/// How a column stores its times.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimeFormat {
    /// Milliseconds since 1970.
    Millis,
    /// Seconds since 1970.
    Seconds,
    /// `2001-02-03`.
    Date,
    /// A date and a time of day in UTC.
    Text {
        /// A space or `T`.
        separator: char,
        /// The digits after the seconds.
        fraction_digits: usize,
        /// How UTC is written.
        zone: &'static str,
    },
}

impl TimeFormat {
    /// The format of `CURRENT_TIMESTAMP`.
    pub const DEFAULT: TimeFormat = TimeFormat::Text { separator: ' ', fraction_digits: 0, zone: "" };

    /// The format of a stored value, if it is a time.
    pub fn of(value: ValueRef<'_>) -> Option<TimeFormat> {
        Some(match value {
            ValueRef::Int(100_000_000..100_000_000_000) | ValueRef::Float(1e8..1e11) => TimeFormat::Seconds,
            _ if value == ValueRef::Int(0) || stored_instant(value).is_none() => return None,
            ValueRef::Text(text) if is_date(text) => TimeFormat::Date,
            ValueRef::Text(text) => {
                let time = text.get(11..)?;
                let (time, zone) = time.split_at(time.find([' ', '+', '-', 'Z', 'z']).unwrap_or(time.len()));
                let zone = match zone.as_bytes() {
                    [] => "",
                    [b' ', .., b'0', b' ', b'U', b'T', b'C'] => " +0000 UTC",
                    [b' ', ..] => " +00:00",
                    [b'+' | b'-', ..] => "+00:00",
                    _ => "Z",
                };
                let fraction_digits = time.split_once('.').map_or(0, |(_, digits)| digits.len().min(9));
                TimeFormat::Text { separator: text.chars().nth(10)?, fraction_digits, zone }
            }
            _ => TimeFormat::Millis,
        })
    }

    /// The most frequent of these formats, so that a stray row does not decide; the first if several are.
    pub fn most_frequent(formats: &[TimeFormat]) -> Option<TimeFormat> {
        formats.iter().rev().max_by_key(|format| formats.iter().filter(|other| other == format).count()).copied()
    }

    /// A date or an ISO time in this format, unless that would lose a part of it.
    pub fn convert(&self, time: &str) -> Option<String> {
        let nanos = stored_instant(ValueRef::Text(time))?;
        let fraction = nanos.rem_euclid(1_000 * NANOS_PER_MS);
        let whole = crate::utc(nanos - fraction)?;
        let mut format = *self;
        if let TimeFormat::Text { fraction_digits, .. } = &mut format
            && fraction != 0
        {
            *fraction_digits = (*fraction_digits).max(3);
        }
        match format.format(&format!("{}.{:03}Z", whole.get(..19)?, fraction / NANOS_PER_MS)) {
            Value::Text(text) => (stored_instant(ValueRef::Text(&text)) == Some(nanos)).then_some(text),
            number => Some(super::shown(&number).into_owned()),
        }
    }

    /// A result of `relative_time` in this format.
    pub(crate) fn format(&self, timestamp: &str) -> Value {
        let millis = (instant(timestamp).unwrap_or(0) / NANOS_PER_MS) as i64;
        let (date, time, fraction) = (&timestamp[..10], &timestamp[11..19], &timestamp[20..23]);
        match self {
            TimeFormat::Millis => Value::Int(millis),
            TimeFormat::Seconds => Value::Int(millis / 1_000),
            TimeFormat::Date => Value::Text(date.into()),
            // Python leaves out a fraction of zero, and compares the texts.
            TimeFormat::Text { separator, fraction_digits: digits, zone }
                if *digits == 0 || *digits == 6 && fraction == "000" =>
            {
                Value::Text(format!("{date}{separator}{time}{zone}"))
            }
            TimeFormat::Text { separator, fraction_digits: digits, zone } => {
                Value::Text(format!("{date}{separator}{time}.{fraction:0<digits$.digits$}{zone}"))
            }
        }
    }
}

/// Whether a text begins like `2001-02`.
fn starts_with_month(text: &str) -> bool {
    matches!(text.as_bytes().get(..5), Some([year @ .., b'-']) if year.iter().all(u8::is_ascii_digit))
}

/// Whether a text is a date such as `31/12/2020`.
pub(crate) fn ends_with_year(text: &str) -> bool {
    let lengths: Vec<usize> = text.split(['/', '.', '-']).take(4).map(str::len).collect();
    matches!(lengths[..], [1 | 2, 1 | 2, 4]) && !text.contains(char::is_alphabetic)
}

/// Whether SQLite's order of two values says nothing about what they stand for: they are a number and a text, a time
/// and a word, or times whose texts sort the wrong way. With `is_text_column`, only words such as `now` and
/// `31/12/2020` count.
pub fn is_misordered(left: &Value, right: &Value, is_text_column: bool) -> bool {
    let stored = |value: &Value| if is_text_column { Ok(value.clone()) } else { super::with_affinity(value.clone()) };
    match (stored(left), stored(right)) {
        (Ok(Value::Text(left)), Ok(Value::Text(right))) if starts_with_month(&left) != starts_with_month(&right) => {
            !is_text_column || [left, right].iter().any(|text| is_relative_word(text) || ends_with_year(text))
        }
        (Ok(Value::Text(left)), Ok(Value::Text(right))) => {
            let time = |text: &str| stored_instant(ValueRef::Text(text)).filter(|_| !is_date(text));
            let order = time(&left).zip(time(&right)).map_or(Ordering::Equal, |(left, right)| left.cmp(&right));
            order.is_ne() && order != left.cmp(&right)
        }
        (Ok(Value::Null), _)
        | (_, Ok(Value::Null))
        | (Ok(Value::Int(_) | Value::Float(_)), Ok(Value::Int(_) | Value::Float(_)))
        | (Ok(Value::Bytes(_)), Ok(Value::Bytes(_))) => false,
        _ => !is_text_column,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_format_round_trips() {
        let texts = ["2030-03-17", "2030-03-17 17:46:40", "2030-03-17 17:46:40.250000", "2030-03-17T17:46:40.250Z"];
        let zoned =
            ["2030-03-17T17:46:40.250+00:00", "2030-03-17 17:46:40.250 +00:00", "2030-03-17 17:46:40 +0000 UTC"];
        let texts = texts.into_iter().chain(zoned).map(|text| Value::Text(text.into()));
        for stored in texts.chain([Value::Int(1_900_000_000_250), Value::Int(1_900_000_000)]) {
            assert_eq!(TimeFormat::of((&stored).into()).unwrap().format("2030-03-17T17:46:40.250Z"), stored);
        }
    }

    #[test]
    fn only_unlike_values_are_misordered() {
        for (left, right, in_variant, in_text) in [
            ("20", "", true, false),
            ("20", "3.5", false, false),
            ("1900000000000", "2024-01-01", true, false),
            ("2030-03-17 18:00:00", "2030-03-17T09:00:00Z", true, true),
            ("2030-03-17 18:00:00", "2030-03-18T09:00:00Z", false, false),
            ("2030-03-17 18:00:00", "2030-03", false, false),
            ("2030-03-17 18:00:00", "now", true, true),
            ("2030-03-17", "31.01.2026", true, true),
            ("apple", "now", false, false),
        ] {
            let (left, right) = (Value::Text(left.into()), Value::Text(right.into()));
            assert_eq!(
                [false, true].map(|is_text| is_misordered(&left, &right, is_text)),
                [in_variant, in_text],
                "{left:?} {right:?}"
            );
        }
    }
}

//! Formats, samples and the order of unlike values.

use super::*;
use crate::value::with_affinity;
use crate::{Value, instant};

fn value(word: &str) -> Value {
    word.parse().map_or_else(|_| Value::Text(word.into()), Value::Int)
}

fn format_of(meaning: Meaning, words: &[&str]) -> Option<StoredFormat> {
    StoredFormat::of_sample(meaning, &words.iter().map(|word| value(word)).collect::<Vec<_>>())
}

#[test]
fn each_format_round_trips() {
    let time = instant("2030-03-17T17:46:40.250Z").unwrap();
    for (meaning, stored) in [
        (Meaning::Date, "2030-03-17"),
        (Meaning::Date, "2030-03-17 00:00:00"),
        (Meaning::Timestamp, "2030-03-17T17:46"),
        (Meaning::Timestamp, "2030-03-17 17:46:40"),
        (Meaning::Timestamp, "2030-03-17 17:46:40.250000"),
        (Meaning::Timestamp, "2030-03-17T17:46:40.250Z"),
        (Meaning::Timestamp, "2030-03-17T17:46:40.250+00:00"),
        (Meaning::Timestamp, "2030-03-17 17:46:40.250 +00:00"),
        (Meaning::Timestamp, "2030-03-17 17:46:40 +0000 UTC"),
        (Meaning::TimeOfDay, "17:46:40.250000"),
        (Meaning::TimeOfDay, "2000-01-01 17:46:40"),
    ] {
        let format = format_of(meaning, &[stored]).unwrap();
        assert_eq!(format.time().unwrap().write_truncated(time), Some(value(stored)));
        assert_eq!(StoredFormat::parse(&format.to_string()), Some(format));
    }
}

#[test]
fn sample_finds_the_format_that_most_values_have() {
    let dashed = "0190a1b2-c3d4-7e5f-8a9b-0c1d2e3f4a5b";
    let plain = "0190a1b2c3d47e5f8a9b0c1d2e3f4a5b";
    let fraction = "2030-03-17 17:46:40.250000";
    for (meaning, words, expected) in [
        (Meaning::Timestamp, &["2030-03-17 17:46:40", fraction][..], Some("YYYY-MM-DD HH:MM:SS[.ffffff]")),
        (Meaning::Timestamp, &[fraction, "2030-03-17 17:46:40.000000"], Some("YYYY-MM-DD HH:MM:SS.ffffff")),
        (Meaning::Timestamp, &[fraction, "1900000000000", "soon", "1800000000000"], Some("numbers")),
        (Meaning::Timestamp, &["2030-03-17", "soon"], None),
        (Meaning::Timestamp, &["0", "0", fraction], Some("YYYY-MM-DD HH:MM:SS[.ffffff]")),
        (Meaning::Integer, &["1900000000"], None),
        (Meaning::Text, &[fraction, "apple", "pear"], None),
        (Meaning::Uuid, &[plain], Some("hex without dashes")),
        (Meaning::Uuid, &["0123456789ABCDEF0123456789ABCDEF"], None),
        (Meaning::Uuid, &[plain, plain, dashed], None),
    ] {
        assert_eq!(format_of(meaning, words).map(|format| format.to_string()).as_deref(), expected, "{words:?}");
    }
}

#[test]
fn stored_times_are_ordered_only_by_times() {
    let time = "2030-03-17 18:00:00";
    for (stored, bound, expected) in [
        ("20", "", [false, true, true]),
        ("20", "3.5", [false; 3]),
        ("1900000000000", "2024-01-01", [false, true, true]),
        ("1900000000000", "1900000000", [false; 3]),
        (time, "1900000000000", [false, true, true]),
        (time, "2030-03-17T09:00:00Z", [false, false, true]),
        (time, "2030-03-18T09:00:00Z", [false; 3]),
        (time, "2030-03-17T06", [false, false, true]),
        (time, "2030-03-17 18:00", [false; 3]),
        (time, "2030-03", [false; 3]),
        (time, "2030-04-31", [false; 3]),
        (time, "2030-03-17 24:00", [false; 3]),
        (time, "2030-03~", [false, false, true]),
        (time, "M", [false, false, true]),
        (time, "3.0.0", [false, false, true]),
        (time, "2030", [false, true, true]),
        (time, "2030-1", [true; 3]),
        (time, "2030-1-5", [true; 3]),
        (time, "2030-31-01", [true; 3]),
        (time, "2030-03-17 9:00", [true; 3]),
        (time, "30d", [true; 3]),
        (time, "now", [true; 3]),
        ("2030-03-17", "31.01.2026", [true; 3]),
        ("31.01.2026", "2030-03-17", [false, false, true]),
        ("10:30:00", "9:00", [true; 3]),
        ("10:30:00", "09:00", [false; 3]),
        ("2030-03-17-my-post", "m", [false; 3]),
        ("apple", "now", [false; 3]),
    ] {
        let found = [OrderedAs::Text, OrderedAs::Variant, OrderedAs::Time].map(|column| {
            let text = Value::Text(bound.into());
            let bound = if column == OrderedAs::Text { text } else { with_affinity(text).unwrap() };
            is_misordered((&value(stored)).into(), &bound, column, std::cmp::Ordering::Greater)
        });
        assert_eq!(found, expected, "{stored} and {bound}");
    }
}

//! Timestamps in SQL: shown in UTC, and compared as instants.
//!
//! Texts produced by SQLite's own functions are comparable as well: `datetime('now')` is an instant in UTC, and a date
//! is its midnight. `now` and `-10m` are times, as they are in a write.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use rusqlite::{Connection, Result};

use crate::query::Shared;
use ddb_model::{instant, is_date, relative_time, span_ms, spelling, utc};

/// The collation of columns with the type timestamp.
pub(crate) const COLLATION: &str = "INSTANT";

/// The function that turns a midnight into its date, and the collation in which the two are equal.
pub(crate) const MIDNIGHT: &str = "_ddb_midnight";

/// In nanoseconds.
const DAY: i128 = 86_400_000_000_000;

/// Registers the collation. It warns about a text that is no time, such as `yesterday`.
pub(crate) fn add(connection: &Connection, shared: Arc<Shared>) -> Result<()> {
    connection.create_collation(COLLATION, move |a, b| {
        let now_ms = shared.now_ms.load(Relaxed);
        let is_time = |text: &str| is_utc(text) || is_prefix(text) || named(text, now_ms).is_some();
        if !(shared.has_warned.load(Relaxed) || is_time(a) && is_time(b)) {
            shared.has_warned.store(true, Relaxed);
            shared.request().iter().for_each(|request| request.env.report.warn(NO_TIME.into()));
        }
        compare(a, b, now_ms)
    })
}

const NO_TIME: &str = "a timestamp was compared with a text that is not a time, letter by letter; \
                       write for example 'now', '-10m' or datetime('now', '-1 day')";

/// Whether a text has the form of the beginning of a time, such as `2024-06`.
fn is_prefix(text: &str) -> bool {
    const FORM: &[u8] = b"0000-00-00T00:00:00";
    let fits = |(byte, form): (u8, &u8)| match form {
        b'0' => byte.is_ascii_digit(),
        b'T' if text.len() == FORM.len() => matches!(byte, b'T' | b' '),
        _ => byte == *form,
    };
    text.len() <= FORM.len() && text.bytes().zip(FORM).all(fits)
}

/// Whether a text sorts among times where its writer means it to. `today`, `2024-5-1` and `31.12.2024` do not.
pub(crate) fn is_sortable(text: &str) -> bool {
    let date = text.get(..10).unwrap_or(text);
    let is_time_of_day = matches!(text.as_bytes(), [b'0'..=b'9', b'0'..=b'9', b':', ..]);
    let is_open_end = text.chars().count() <= 1 || matches!(text, "infinity" | "-infinity");
    is_prefix(date) && !matches!(date.len(), 6 | 9) || is_relative(text) || is_time_of_day || is_open_end
}

/// The date of a text that is a midnight in its own time zone.
pub(crate) fn date_of_midnight(text: &str) -> Option<&str> {
    let clock = text.get(11..)?.split(['+', '-', 'Z', 'z', 'U']).next()?;
    let is_midnight = clock.bytes().all(|byte| b"0:. ".contains(&byte)) && named(text, 0).is_some();
    text.get(..10).filter(|date| is_midnight && is_date(date))
}

/// Whether a text is a time such as `now` or `-10m`.
pub(crate) fn is_relative(text: &str) -> bool {
    text.eq_ignore_ascii_case("now") || text.strip_prefix(['+', '-']).and_then(span_ms).is_some()
}

/// Converts a timestamp to UTC. One that is in UTC already keeps its digits.
pub(crate) fn shown(text: &str) -> Cow<'_, str> {
    let other = || instant(text).and_then(utc);
    if is_utc(text) { text.into() } else { other().map_or(text.into(), Cow::Owned) }
}

/// Converts a timestamp to a bound for an index: everything that compares as greater or less than `text` is on the same
/// side of the bound, or equal to it.
pub(crate) fn bound(text: &str, now_ms: u64) -> Option<String> {
    const FIRST: &str = "0000-01-01T00:00:00Z";
    let first = || matches!(text.len(), 4 | 7 | 10).then(|| format!("{text}{}", &FIRST[text.len()..]));
    named(text, now_ms).and_then(utc).or_else(first).filter(|bound| instant(bound).is_some())
}

/// Converts a date to a bound for an index in the same way: a year or month to its first day, an instant to its day.
pub(crate) fn day(text: &str) -> Option<String> {
    const FIRST: &str = "0000-01-01";
    let text = text.get(..FIRST.len()).unwrap_or(text);
    let day = matches!(text.len(), 4 | 7 | 10).then(|| format!("{text}{}", &FIRST[text.len()..]));
    day.filter(|day| is_date(day))
}

/// Compares by keys, so it is a total order of all texts.
pub(crate) fn compare(a: &str, b: &str, now_ms: u64) -> Ordering {
    // The key of these begins with their first ten bytes.
    let is_plain = |text: &str| is_utc(text) || text.len() == 10 && text.as_bytes()[0].is_ascii_digit();
    let by_day = if is_plain(a) && is_plain(b) { a.as_bytes()[..10].cmp(&b.as_bytes()[..10]) } else { Ordering::Equal };
    by_day.then_with(|| key(a, now_ms).cmp(&key(b, now_ms)))
}

/// The digits of the instant in `text`, which sort chronologically; any other text is its own key.
pub(crate) fn key(text: &str, now_ms: u64) -> Cow<'_, str> {
    let digits = if is_utc(text) {
        Cow::Borrowed(text)
    } else {
        let Some(instant) = named(text, now_ms) else { return text.into() };
        // In UTC it may be in the year before the first, or after the last, one with four digits.
        let before = || utc(instant + DAY).map(|text| format!("/{text}"));
        let after = || utc(instant - DAY).map(|text| format!(":{text}"));
        utc(instant).or_else(before).or_else(after).map_or(text.into(), Cow::Owned)
    };
    let length = digits.len() - 1;
    let whole = digits[..length].find('.').map_or(length, |_| digits[..length].trim_end_matches('0').len());
    match digits {
        Cow::Borrowed(digits) => digits[..whole].trim_end_matches('.').into(),
        Cow::Owned(digits) => digits[..whole].trim_end_matches('.').to_string().into(),
    }
}

/// The instant in `text`; without an offset it is in UTC, as in SQLite.
pub(crate) fn named(text: &str, now_ms: u64) -> Option<i128> {
    if let Some(time) = relative_time(if text.eq_ignore_ascii_case("now") { "now" } else { text }, now_ms) {
        return instant(&time);
    }
    match text.len() {
        10 => instant(&format!("{text}T00:00:00Z")),
        ..16 => None,
        16 => instant(&format!("{text}:00Z")),
        _ => instant(text).or_else(|| instant(&format!("{text}Z"))).or_else(|| foreign(text)),
    }
}

/// The instant in a text as other programs write it: with the offset `+02`, ` +0200` or ` UTC`, or at `24:00:00`.
fn foreign(text: &str) -> Option<i128> {
    let (day, rest) = text.split_at_checked(11)?;
    if rest == "24:00:00" {
        return instant(&format!("{day}00:00:00Z")).map(|midnight| midnight + DAY);
    }
    // Times as only people write them, such as `9:00 PM`, sort as text.
    let has_seconds = matches!(rest.as_bytes(), [b'0'..=b'9', _, b':', _, _, b':', ..]);
    let has_zone = rest.contains(['+', '-']) || rest.ends_with(" UTC");
    if has_seconds && has_zone { instant(&spelling::timestamp(&format!("{}T{rest}", day.get(..10)?))?) } else { None }
}

/// Whether a timestamp is written as by `utc`, except for trailing zeros. A leap second is not.
fn is_utc(text: &str) -> bool {
    let bytes = text.as_bytes();
    matches!(bytes.len(), 20 | 22..=30)
        && bytes[10] == b'T'
        && bytes[17..19] != *b"60"
        && bytes[19] == if bytes.len() == 20 { b'Z' } else { b'.' }
        && bytes[bytes.len() - 1] == b'Z'
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn texts_sort_as_the_instants_that_they_name() {
        let rising = [
            "",
            "0000-01-01T00:00:00+00:01",
            "0000-01-01T00:00:00Z",
            "2001",
            "2001-01",
            "2001-01-01T00:00:00Z",
            "2001-01-01 00:00:00.5",
            "2001-01-01T01:00:00.55+01:00",
            "2001-01-01T00:00:01Z",
            "2001-01-01 00:01",
            "2001-01-01T02:00:00+01:00",
            "2001-01-01t23:00:00-02:00",
            "9999-12-31T23:59:59Z",
            "9999-12-31T23:59:59-00:01",
            "abc",
        ];
        for (at, a) in rising.iter().enumerate() {
            for (other, b) in rising.iter().enumerate() {
                assert_eq!(compare(a, b, 0), at.cmp(&other), "{a} {b}");
            }
        }
        for equal in [
            "2001-01-01",
            "2001-01-01T00:00:00.000Z",
            "2001-01-01 00:00:00",
            "2001-01-01 00:00",
            "2000-12-31T23:00:00-01:00",
            "2001-01-01 02:00:00+02",
            "2001-01-01 02:30:00 +0230",
            "2001-01-01 00:00:00 UTC",
            "2000-12-31 24:00:00",
        ] {
            assert_eq!(compare(equal, "2001-01-01T00:00:00Z", 0), Ordering::Equal, "{equal}");
        }
    }

    #[test]
    fn what_is_in_utc_is_shown_as_it_was_written() {
        for own in ["2024-01-01T00:00:00Z", "2024-01-01T00:00:00.000Z", "0000-01-01T00:00:00+01:00"] {
            assert_eq!(shown(own), own);
        }
        assert_eq!(shown("2024-01-01T01:00:00.50+02:00"), "2023-12-31T23:00:00.5Z");
        assert_eq!(shown("2024-01-01 00:00:00z"), "2024-01-01T00:00:00Z");
    }

    #[test]
    fn a_text_is_bounded_by_its_day() {
        for (text, day_of) in [
            ("2001", Some("2001-01-01")),
            ("2001-02", Some("2001-02-01")),
            ("2001-02-03 04:05", Some("2001-02-03")),
            ("2001-1", None),
            ("2001-02-31", None),
            ("abc", None),
            ("", None),
        ] {
            assert_eq!(day(text).as_deref(), day_of, "{text}");
        }
    }

    fn timestamp() -> impl Strategy<Value = String> {
        let year = proptest::sample::select(&["0000-01-01", "2001-01-01", "2000-12-31", "9999-12-31"][..]);
        let fraction = proptest::sample::select(&["", ".0", ".5", ".50", ".05", ".123456789", ".1234567891"][..]);
        let offset = proptest::sample::select(&["Z", "+00:00", "+01:00", "-01:00", "+23:59", "-23:59"][..]);
        (year, 0..24, fraction, offset)
            .prop_map(|(year, hour, fraction, offset)| format!("{year}T{hour:02}:00:00{fraction}{offset}"))
    }

    proptest! {
        #[test]
        fn timestamps_compare_as_filters_do(a in timestamp(), b in timestamp()) {
            prop_assert_eq!(compare(&a, &b, 0), instant(&a).cmp(&instant(&b)), "{} {}", a, b);
            prop_assert_eq!(instant(&shown(&a)), instant(&a));
        }

        #[test]
        fn bounds_leave_no_timestamp_out(a in timestamp(), word in "(2001|2001-01|2001-01-01|2001-01-01[ T]0[0-9]:00(:00(\\.5)?)?)") {
            let bound = bound(&word, 0).unwrap();
            let side = compare(&a, &word, 0);
            prop_assert!(side != Ordering::Less || instant(&a) <= instant(&bound));
            prop_assert!(side != Ordering::Greater || instant(&a) >= instant(&bound));
            prop_assert!(side != Ordering::Equal || instant(&a) == instant(&bound));
        }
    }
}

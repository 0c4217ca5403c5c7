//! Whether SQLite's order of a stored value and the bound of a filter says anything about what they stand for.

use std::cmp::Ordering;

use super::time_format::is_number;
use crate::value::{is_relative_word, stored_elapsed_time};
use crate::{Value, ValueRef, is_date, span_ms, spelling, stored_instant};

/// The digits and separators of a time in ISO 8601.
const TIME_SHAPE: &str = "0000-00-00T00:00:00";
const DATE_LENGTH: usize = 10;

/// How a column orders its values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OrderedAs {
    /// As texts.
    Text,
    /// Numbers before texts.
    Variant,
    /// Likewise, and it is declared as a time.
    Time,
}

/// Whether the order of a stored value and a bound is an accident of how they are written. The bound has the column's
/// affinity. `tie` is the side on which the operator puts a value that equals it: `Greater` for `<` and `>=`, `Less` for
/// `<=` and `>`.
pub(crate) fn is_misordered(stored: ValueRef<'_>, bound: &Value, column: OrderedAs, tie: Ordering) -> bool {
    match (stored, bound) {
        (ValueRef::Null, _) => false,
        (ValueRef::Text(stored), Value::Text(bound)) if column == OrderedAs::Time => {
            !times_are_ordered(stored, bound, tie)
        }
        (ValueRef::Text(text), Value::Text(bound)) => {
            (is_time(text) || stored_elapsed_time(stored).is_some()) && is_malformed_time(bound)
        }
        _ if column == OrderedAs::Text => false,
        _ => !(is_number(stored) && is_number(bound.into())),
    }
}

fn times_are_ordered(stored: &str, bound: &str, tie: Ordering) -> bool {
    let agree = |(left, right): (i128, i128)| left.cmp(&right).then(tie) == stored.cmp(bound).then(tie);
    let instant = |text: &str| stored_instant(ValueRef::Text(text));
    if let Some(time) = stored_elapsed_time(ValueRef::Text(stored)).filter(|_| !starts_with_date(stored)) {
        let typed = spelling::time_of_day(bound).and_then(|bound| stored_elapsed_time(ValueRef::Text(&bound)));
        return typed.is_some_and(|bound| agree((time, bound)));
    }
    match (is_time(stored), is_time(bound)) {
        (true, true) if is_date(bound) || instant(stored).is_none() => true,
        (true, true) if let Some(instants) = instant(stored).zip(instant(bound)) => agree(instants),
        (true, _) => has_time_shape(bound) && !differ_in_separator(stored, bound),
        (false, true) => starts_with_date(stored) || has_time_shape(stored),
        (false, false) if starts_with_date(stored) || stored.len() > 4 && has_time_shape(stored) => {
            !is_relative_word(bound)
        }
        (false, false) => !has_time_shape(bound),
    }
}

/// Whether two times are of the same day, and one has a `T` after it where the other has a space.
fn differ_in_separator(stored: &str, bound: &str) -> bool {
    let separators = stored.as_bytes().get(DATE_LENGTH).zip(bound.as_bytes().get(DATE_LENGTH));
    stored.get(..DATE_LENGTH) == bound.get(..DATE_LENGTH) && separators.is_some_and(|(left, right)| left != right)
}

fn starts_with_date(text: &str) -> bool {
    text.get(..DATE_LENGTH).is_some_and(is_date)
}

/// Whether a text is a date, or begins with a date and a time of day.
fn is_time(text: &str) -> bool {
    starts_with_date(text) && matches!(text.as_bytes()[DATE_LENGTH..], [] | [b' ' | b'T', _, _, b':', _, ..])
}

/// Whether a text has the first fields of a time, as `2026-03` does, and so sorts among times. Its month must exist, but
/// its day need not.
fn has_time_shape(text: &str) -> bool {
    let text = text.strip_suffix(['-', ' ', 'T', ':']).unwrap_or(text);
    let fits = |(byte, shape): (u8, u8)| match shape {
        b'0' => byte.is_ascii_digit(),
        b'T' => matches!(byte, b'T' | b' '),
        _ => byte == shape,
    };
    matches!(text.len(), 4 | 7 | 10 | 13 | 16 | 19)
        && text.bytes().zip(TIME_SHAPE.bytes()).all(fits)
        && text.get(5..7).is_none_or(|month| ("01"..="12").contains(&month))
}

/// The beginning of a time with another separator after its date; `None` if it is no such beginning, or ends earlier.
pub(crate) fn with_separator(text: &str, separator: char) -> Option<String> {
    let has_separator = has_time_shape(text) && matches!(text.as_bytes().get(DATE_LENGTH), Some(b' ' | b'T'));
    has_separator.then(|| format!("{}{separator}{}", &text[..DATE_LENGTH], &text[DATE_LENGTH + 1..]))
}

/// Whether a text is meant as a time relative to now: `now`, `-1d`, or a guess at that syntax such as `30d`.
pub(crate) fn resembles_relative_time(text: &str) -> bool {
    is_relative_word(text) || span_ms(text).is_some()
}

/// Whether a text looks like a time but does not sort among times, as with `2026-1-5`, `31.12.2026`, `9:00` or `now`.
pub(crate) fn is_malformed_time(text: &str) -> bool {
    // What follows the minutes cannot put it far from its place.
    let length = text.bytes().take(16).take_while(|byte| byte.is_ascii_digit() || b"-./: T".contains(byte)).count();
    let head = text[..length].trim_end_matches(|c: char| !c.is_ascii_digit());
    let widths: Vec<usize> = head.split(|c: char| !c.is_ascii_digit()).map(str::len).collect();
    let separator = head.bytes().find(|byte| !byte.is_ascii_digit());
    match (separator, &widths[..]) {
        (Some(b'-' | b'/'), [4, 1 | 2, ..]) | (Some(b'.'), [4, 1 | 2, 1 | 2, ..]) => !has_time_shape(head),
        (Some(b'-' | b'/' | b'.'), [1 | 2, 1 | 2, 4, ..]) | (Some(b'/'), [1 | 2, 1 | 2, 2, ..]) => true,
        (Some(b':'), [1, 2, ..]) => true,
        _ => resembles_relative_time(text),
    }
}

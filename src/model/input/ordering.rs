//! Whether SQLite's order of a stored value and a bound says anything about what they stand for. Filters and the audit
//! of `ddb sql` share this rule.

use std::cmp::Ordering;

use super::time_format::whole_number;
use crate::value::{MAX_SECONDS, MIN_MILLIS, is_relative_word, stored_time_of_day, with_affinity};
use crate::{Value, ValueRef, is_date, spelling, stored_instant};

/// How a column orders its values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OrderedAs {
    /// As texts.
    Text,
    /// Numbers before texts.
    Variant,
    /// Likewise, and it is declared as a time.
    Time,
    /// Numbers before texts, even if those spell numbers, as between two computed values in SQL.
    Computed,
}

/// Whether the order of a stored value and a bound is an accident of how they are written. `tie` is the side on which
/// the operator puts a value that equals the bound: `Greater` for `<` and `>=`, `Less` for `<=` and `>`.
pub fn is_misordered(stored: &Value, bound: &Value, column: OrderedAs, tie: Ordering) -> bool {
    let compared = |value: &Value| match (column, value) {
        (OrderedAs::Text, Value::Int(number)) => Some(Value::Text(number.to_string())),
        (OrderedAs::Text | OrderedAs::Computed, _) => Some(value.clone()),
        _ => with_affinity(value.clone()).ok(),
    };
    let (Some(stored), Some(bound)) = (compared(stored), compared(bound)) else { return true };
    let numbers = whole_number((&stored).into()).zip(whole_number((&bound).into()));
    match (&stored, &bound, numbers) {
        (Value::Null, ..) | (_, Value::Null, _) | (Value::Bytes(_), Value::Bytes(_), _) => false,
        (_, _, Some((stored, bound))) => column == OrderedAs::Time && differ_in_unit(stored, bound),
        (Value::Text(_), Value::Text(_), _) if column == OrderedAs::Computed => false,
        (Value::Text(stored), Value::Text(bound), _) => !texts_are_ordered(stored, bound, column, tie),
        _ => column != OrderedAs::Text,
    }
}

/// Whether a stored time is in seconds or milliseconds, and a bound is not in the same unit.
fn differ_in_unit(stored: i64, bound: i64) -> bool {
    // Between these ranges, a number can be in either unit.
    let seconds = 100_000_000..MIN_MILLIS;
    let bound = bound.saturating_abs();
    if seconds.contains(&stored) {
        bound > MAX_SECONDS || (2..seconds.start).contains(&bound)
    } else {
        stored.saturating_abs() > MAX_SECONDS && (2..seconds.end).contains(&bound)
    }
}

fn texts_are_ordered(stored: &str, bound: &str, column: OrderedAs, tie: Ordering) -> bool {
    let agree = |(left, right): (i128, i128)| left.cmp(&right).then(tie) == stored.cmp(bound).then(tie);
    let instant = |text: &str| stored_instant(ValueRef::Text(text));
    if let Some(time) = stored_time_of_day(ValueRef::Text(stored)).filter(|_| !starts_with_date(stored)) {
        let typed = spelling::time_of_day(bound).and_then(|bound| stored_time_of_day(ValueRef::Text(&bound)));
        // In a text column, `10:30` may be something else.
        return typed.map_or(column == OrderedAs::Text, |bound| agree((time, bound)));
    }
    match (is_time(stored), is_time(bound)) {
        (true, true) if is_date(bound) => true,
        (true, true) => instant(stored).zip(instant(bound)).map_or(instant(stored).is_none(), agree),
        (true, false) => is_time_prefix(bound),
        (false, true) => {
            starts_with_date(stored) || is_time_prefix(stored) || stored.is_empty() && column == OrderedAs::Text
        }
        (false, false) if starts_with_date(stored) || stored.len() > 4 && is_time_prefix(stored) => {
            !is_relative_word(bound)
        }
        (false, false) => column != OrderedAs::Time || !is_time_prefix(bound),
    }
}

fn starts_with_date(text: &str) -> bool {
    text.get(..10).is_some_and(is_date)
}

/// Whether a text is a date, or begins with a date and a time of day.
fn is_time(text: &str) -> bool {
    starts_with_date(text) && matches!(text.as_bytes()[10..], [] | [b' ' | b'T', _, _, b':', _, ..])
}

/// Whether a text has the first fields of a time, as `2026-03` does.
fn is_time_prefix(text: &str) -> bool {
    const EARLIEST: &str = "0000-01-01 00:00:00";
    let text = text.strip_suffix(['-', ' ', 'T', ':']).unwrap_or(text);
    let is_valid = || stored_instant(ValueRef::Text(&format!("{text}{}", &EARLIEST[text.len()..]))).is_some();
    matches!(text.len(), 4 | 7 | 10 | 13) && is_valid()
}

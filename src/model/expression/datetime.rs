//! `date`, `datetime` and `unixepoch` of SQLite's time values, without modifiers or a clock.

use std::ops::RangeInclusive;

use time::{Date, Month, OffsetDateTime};

use super::error::{EvaluationError, Result};
use super::float_text::FloatText;
use super::operand::{Operand, is_space, leading_number, until_nul};
use super::tree::Function;

const DAY: i64 = 86_400;
/// The Unix times from Julian day 0 to the end of the year 9999.
const RANGE: RangeInclusive<i64> = -210_866_760_000..=253_402_300_799;
/// The Unix time of 2000-01-01, the date of a time that has none.
const DEFAULT_DATE: i64 = 946_684_800;

impl Function {
    /// Whether SQLite would read its clock for a call with this argument.
    pub fn reads_clock(self, argument: &str) -> bool {
        matches!(self, Function::Date | Function::DateTime | Function::UnixEpoch)
            && ["now", "subsec", "subsecond"].iter().any(|word| word.eq_ignore_ascii_case(until_nul(argument)))
    }
}

/// The result of a function; `None` if the argument is not a time.
pub(super) fn call(function: Function, time: &Operand<'_>, floats: FloatText) -> Result<Option<Operand<'static>>> {
    let Some(text) = time.text(floats) else { return Ok(None) };
    if function.reads_clock(&text) {
        return Err(EvaluationError::Invalid("non-deterministic use of 'now'"));
    }
    let text = until_nul(&text);
    let seconds =
        parse_date(text).or_else(|| Some(DEFAULT_DATE + parse_time(text)?)).or_else(|| parse_julian_day(text));
    Ok(seconds.filter(|seconds| RANGE.contains(seconds)).and_then(|seconds| format(function, seconds)))
}

fn format(function: Function, seconds: i64) -> Option<Operand<'static>> {
    if function == Function::UnixEpoch {
        return Some(Operand::Int(seconds));
    }
    let time = OffsetDateTime::from_unix_timestamp(seconds).ok()?;
    let sign = if time.year() < 0 { "-" } else { "" };
    let mut text = format!("{sign}{:04}-{:02}-{:02}", time.year().abs(), u8::from(time.month()), time.day());
    if function == Function::DateTime {
        text += &format!(" {:02}:{:02}:{:02}", time.hour(), time.minute(), time.second());
    }
    Some(Operand::Text(text.into()))
}

/// Reads a prefix and a number that has as many digits as the end of its range. Reads nothing if that fails.
fn field(text: &mut &str, prefix: &str, range: RangeInclusive<i64>) -> Option<i64> {
    let (digits, rest) = text.strip_prefix(prefix)?.split_at_checked(range.end().ilog10() as usize + 1)?;
    let number = digits.parse().ok().filter(|number| range.contains(number) && !digits.starts_with(['+', '-']))?;
    *text = rest;
    Some(number)
}

/// The Unix time of `[-]YYYY-MM-DD` and an optional time. Days past the end of a month carry over into the next.
fn parse_date(mut text: &str) -> Option<i64> {
    let year = field(&mut text, "", 0..=9999).or_else(|| Some(-field(&mut text, "-", 0..=9999)?))?;
    let (month, day) = (field(&mut text, "-", 1..=12)?, field(&mut text, "-", 1..=31)?);
    let first = Date::from_calendar_date(year as i32, Month::try_from(month as u8).ok()?, 1).ok()?;
    let time = match text.trim_start_matches(|c| c == 'T' || is_space(c)) {
        "" => 0,
        time => parse_time(time)?,
    };
    Some(first.midnight().assume_utc().unix_timestamp() + (day - 1) * DAY + time)
}

/// The whole seconds from midnight in UTC to `HH:MM[:SS[.fraction]]` with an optional zone.
fn parse_time(mut text: &str) -> Option<i64> {
    let (mut seconds, mut fraction) = (field(&mut text, "", 0..=24)? * 3600 + field(&mut text, ":", 0..=59)? * 60, "");
    if let Some(second) = field(&mut text, ":", 0..=59) {
        seconds += second;
        if let Some(rest) = text.strip_prefix('.')
            && let digits @ 1.. = rest.bytes().take_while(u8::is_ascii_digit).count()
        {
            (fraction, text) = rest.split_at(digits);
        }
    }
    let offset = parse_zone(text.trim_matches(is_space))?;
    (seconds < DAY || seconds == DAY && fraction.bytes().all(|digit| digit == b'0')).then_some(seconds - offset)
}

/// The seconds that a zone is ahead of UTC.
fn parse_zone(mut text: &str) -> Option<i64> {
    if matches!(text, "" | "Z" | "z") {
        return Some(0);
    }
    let (prefix, sign) = if text.starts_with('-') { ("-", -1) } else { ("+", 1) };
    let minutes = field(&mut text, prefix, 0..=14)? * 60 + field(&mut text, ":", 0..=59)?;
    text.is_empty().then_some(sign * minutes * 60)
}

/// The Unix time of a Julian day number, which is rounded to milliseconds first.
fn parse_julian_day(text: &str) -> Option<i64> {
    let (days, "") = leading_number(text.trim_matches(is_space))? else { return None };
    let milliseconds = days.float().filter(|days| *days >= 0.0)? * (1000 * DAY) as f64;
    Some(RANGE.start() + (milliseconds + 0.5) as i64 / 1000)
}

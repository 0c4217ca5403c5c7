//! Named time zones and microseconds, which SQLite's date functions lack. The zones are part of the program, so that
//! all nodes of a release agree.

use std::sync::Arc;

use jiff::civil::{DateTime, Time, date};
use jiff::fmt::temporal::{DateTimeParser, Pieces};
use jiff::tz::{AmbiguousOffset, Offset, TimeZone};
use jiff::{SignedDuration, Timestamp};
use rusqlite::functions::Context;
use rusqlite::types::ValueRef;
use rusqlite::{Connection, Error, Result};

use super::builtins::{Builtins, Output, PURE, until_nul};
use ddb_model::excerpt;
use ddb_model::spelling::TypedTime;

pub(super) const NAMES: [&str; 3] = ["convert_tz", "timestamp_micros", "unix_micros"];

const EPOCH: DateTime = date(1970, 1, 1).at(0, 0, 0, 0);
const MICROS_PER_SECOND: i64 = 1_000_000;

/// Registers a function of `NAMES`.
pub(super) fn register(connection: &Connection, name: &'static str, builtins: Arc<Builtins>) -> Result<()> {
    let arity = if name == "convert_tz" { 3 } else { 1 };
    connection.create_scalar_function(name, arity, PURE, move |context| call(name, context, &builtins))
}

fn call(name: &str, context: &Context<'_>, builtins: &Builtins) -> Result<Option<Output>> {
    let text = |at: usize| builtins.text(context.get_raw(at));
    let zone = |at: usize| text(at)?.map(|name| parse_zone(&name)).transpose();
    let time = || parse_time(context.get_raw(0), builtins);
    let first = context.get_raw(0).as_str().ok();
    if first.is_some_and(|text| text.eq_ignore_ascii_case("now")) {
        return Err(Error::UserFunctionError(
            format!("{name}() does not take 'now'; write datetime('now', 'subsec')").into(),
        ));
    }
    Ok(match name {
        "timestamp_micros" if first.is_some_and(|text| text.trim().parse::<i64>().is_err()) => None,
        "timestamp_micros" => builtins.integer(context.get_raw(0))?.and_then(format_time),
        "unix_micros" => time()?.and_then(|time| micros_in(time, &TimeZone::UTC)).map(Output::Integer),
        _ => match (time()?, zone(1)?, zone(2)?) {
            (Some(time), Some(from), Some(to)) => micros_in(time, &from).and_then(|micros| {
                // Timestamps end a day before the year 9999 does.
                let instant = Timestamp::from_second(micros.div_euclid(MICROS_PER_SECOND)).unwrap_or(Timestamp::MAX);
                format_time(micros + offset_micros(to.to_offset(instant)))
            }),
            _ => None,
        },
    })
}

/// A name or an offset. POSIX's form is refused, in which `UTC+3` lies west of Greenwich.
fn parse_zone(name: &[u8]) -> Result<TimeZone> {
    let name = String::from_utf8_lossy(name);
    let zone =
        if name.starts_with(['+', '-']) { DateTimeParser::new().parse_time_zone(&*name) } else { TimeZone::get(&name) };
    zone.map_err(|_| Error::UserFunctionError(format!("time zone \"{}\" not recognized", excerpt(&name, 60)).into()))
}

fn offset_micros(offset: Offset) -> i64 {
    i64::from(offset.seconds()) * MICROS_PER_SECOND
}

/// Reads a time. SQLite is asked last, because it drops microseconds.
fn parse_time(value: ValueRef<'_>, builtins: &Builtins) -> Result<Option<TypedTime>> {
    let Some(bytes) = builtins.text(value)? else { return Ok(None) };
    let Ok(text) = std::str::from_utf8(until_nul(&bytes).trim_ascii_end()) else { return Ok(None) };
    let parse = |text: &str| parse_iso(text).or_else(|| TypedTime::parse(text));
    let time = match text.as_bytes() {
        // SQLite would read the clock for `now` and `subsec`.
        [first, ..] if first.is_ascii_alphabetic() => return Ok(None),
        // As in SQLite, a bare time is on the first day of 2000.
        [_, _, b':', ..] => parse(&format!("2000-01-01 {text}")),
        [_, _, _, _, b'-', ..] => parse(text),
        _ => None,
    };
    if time.is_some() {
        return Ok(time);
    }
    let Output::Real(seconds) = builtins.evaluate("unixepoch(?, 'subsec')", &[value])? else { return Ok(None) };
    let nanos = (seconds * 1_000.0).round() as i128 * 1_000_000;
    let has_zone = matches!(text.as_bytes(), [.., b'Z' | b'z'] | [.., b'+' | b'-', _, _, b':', _, _]);
    Ok(Some(if has_zone { TypedTime::Zoned(nanos) } else { TypedTime::Civil(nanos) }))
}

/// Reads ISO 8601, which includes forms that only programs write, such as an offset with seconds.
fn parse_iso(text: &str) -> Option<TypedTime> {
    let pieces = Pieces::parse(text).ok().filter(|pieces| pieces.time_zone_annotation().is_none())?;
    let nanos = pieces.date().to_datetime(pieces.time().unwrap_or(Time::MIN)).duration_since(EPOCH).as_nanos();
    Some(match pieces.to_numeric_offset() {
        Some(offset) => TypedTime::Zoned(nanos - i128::from(offset_micros(offset)) * 1_000),
        None => TypedTime::Civil(nanos),
    })
}

/// Microseconds since 1970. A time without an offset is in `zone`; where that changes, the earlier offset applies.
fn micros_in(time: TypedTime, zone: &TimeZone) -> Option<i64> {
    let micros = match time {
        TypedTime::Zoned(nanos) => return Some(nanos.div_euclid(1_000) as i64),
        TypedTime::Civil(nanos) => nanos.div_euclid(1_000) as i64,
    };
    let civil = EPOCH.checked_add(SignedDuration::from_micros(micros)).ok()?;
    let offset = match zone.to_ambiguous_timestamp(civil).offset() {
        AmbiguousOffset::Unambiguous { offset } => offset,
        AmbiguousOffset::Gap { before, .. } | AmbiguousOffset::Fold { before, .. } => before,
    };
    Some(micros - offset_micros(offset))
}

/// Like SQLite's `datetime`, with six more digits unless they are zero. `None` outside the years 0 to 9999.
fn format_time(micros: i64) -> Option<Output> {
    let time = EPOCH.checked_add(SignedDuration::from_micros(micros)).ok().filter(|time| time.year() >= 0)?;
    let digits = if micros % MICROS_PER_SECOND == 0 { 0 } else { 6 };
    Some(Output::Text(format!("{} {:.digits$}", time.date(), time.time()).into_bytes()))
}

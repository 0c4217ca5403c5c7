//! Times in the local zone: how they are printed for people, and how typed ones are converted for the nodes.

use std::time::SystemTime;

// The machine's own database of time zones: a compiled one would take two of the milliseconds that a command needs.
use chrono::{DateTime, FixedOffset, Local, TimeZone, Utc};

use ddb_model::spelling::TypedTime;
use ddb_model::{Code, Failure, utc};
use ddb_protocol::Moment;

/// Gives a zone's seconds east of UTC for seconds since 1970.
type Zone = fn(i64) -> i32;

fn local_zone(second: i64) -> i32 {
    let time = DateTime::from_timestamp(second, 0).unwrap_or_default();
    Local.offset_from_utc_datetime(&time.naive_utc()).local_minus_utc()
}

fn in_zone(second: i64, zone: Zone) -> Option<DateTime<FixedOffset>> {
    Some(DateTime::from_timestamp(second, 0)?.with_timezone(&FixedOffset::east_opt(zone(second))?))
}

#[expect(clippy::disallowed_methods, reason = "people know what today is")]
fn now() -> DateTime<Utc> {
    SystemTime::now().into()
}

/// The local time of day of a timestamp: `09:30:00`.
pub(crate) fn time_of_day(timestamp: &str) -> String {
    match DateTime::parse_from_rfc3339(timestamp) {
        Ok(time) => time.with_timezone(&Local).format("%H:%M:%S").to_string(),
        Err(_) => timestamp.into(),
    }
}

/// The local time of a timestamp, with the date unless it is today: `09:30:00` or `2026-03-01 09:30:00`. A time that
/// the clocks repeat has its offset too.
pub(crate) fn local(timestamp: &str) -> String {
    local_at(timestamp, now(), local_zone).unwrap_or_else(|| timestamp.into())
}

fn local_at(timestamp: &str, now: DateTime<Utc>, zone: Zone) -> Option<String> {
    let time = in_zone(DateTime::parse_from_rfc3339(timestamp).ok()?.timestamp(), zone)?;
    let is_today = time.date_naive() == in_zone(now.timestamp(), zone)?.date_naive();
    let is_repeated = TypedTime::parse(&time.naive_local().to_string())?.instants(zone).len() > 1;
    let date = if is_today { "" } else { "%Y-%m-%d " };
    let offset = if is_repeated { "%:z" } else { "" };
    let pattern = format!("{date}%H:%M:%S{offset}");
    Some(time.format(&pattern).to_string())
}

/// A moment in the format of the API. A time without a zone is local, and one without a date is the last that has been.
pub(crate) fn moment(text: &str) -> Result<String, Failure> {
    moment_at(text, now(), local_zone)
}

fn moment_at(text: &str, now: DateTime<Utc>, zone: Zone) -> Result<String, Failure> {
    const HINT: &str =
        "write a revision, a local time like 09:30 or '2026-03-01 09:30', or a duration before now like 10m";
    let moment = last_occurrence(text, now, zone).map_or_else(|| resolve(text, zone), Ok)?;
    Moment::parse(&moment).map_err(|failure| failure.hint(HINT))?;
    Ok(moment)
}

/// Converts a time with a date to RFC 3339, and keeps any other text. A time without a zone is local.
pub(crate) fn resolve_local(text: &str) -> Result<String, Failure> {
    resolve(text, local_zone)
}

fn resolve(text: &str, zone: Zone) -> Result<String, Failure> {
    let Some(time) = TypedTime::parse(text) else { return Ok(text.into()) };
    let refusal = |problem: &str| Failure::new(Code::BadRequest, format!("local time \"{text}\" {problem}"));
    let with_offset = |nanos: i128| {
        in_zone(nanos.div_euclid(1_000_000_000) as i64, zone).map(|time| time.to_rfc3339()).unwrap_or_default()
    };
    let instants = time.instants(zone);
    match instants[..] {
        [] => Err(refusal("does not exist: the clocks skip it").hint("add an offset, such as +01:00")),
        [nanos] => Ok(utc(nanos).unwrap_or_else(|| text.into())),
        [first, .., last] => {
            let hint = format!("write {} for the first, or {} for the second", with_offset(first), with_offset(last));
            Err(refusal("is ambiguous: the clocks repeat it").hint(hint))
        }
    }
}

/// When the clocks last showed a time of day, in RFC 3339.
fn last_occurrence(text: &str, now: DateTime<Utc>, zone: Zone) -> Option<String> {
    // Scripts may write `9:5:0`.
    let pad = |part: &str| if part.len() == 1 { format!("0{part}") } else { part.to_string() };
    let clock = text.split(':').map(str::trim).map(pad).collect::<Vec<_>>().join(":");
    let today = in_zone(now.timestamp(), zone)?.date_naive();
    // In a typed zone it may be tomorrow already.
    let days = [today.pred_opt()?, today, today.succ_opt()?];
    let times = days.into_iter().filter_map(|day| TypedTime::parse(&format!("{day}T{clock}")));
    let now_nanos = i128::from(now.timestamp_micros()) * 1_000;
    times.flat_map(|time| time.instants(zone)).filter(|nanos| *nanos <= now_nanos).max().and_then(utc)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// From 2026-03-29T01:00:00Z to 2026-10-25T01:00:00Z.
    const SUMMER: std::ops::Range<i64> = 1_774_746_000..1_792_890_000;

    fn berlin(second: i64) -> i32 {
        if SUMMER.contains(&second) { 7_200 } else { 3_600 }
    }

    #[test]
    fn only_other_days_are_named() {
        let now = Utc.with_ymd_and_hms(2026, 3, 1, 9, 0, 0).unwrap();
        let shown = |timestamp| local_at(timestamp, now, berlin);
        assert_eq!(shown("2026-02-28T23:30:00.123Z").as_deref(), Some("00:30:00"));
        assert_eq!(shown("2026-02-28T22:30:00.123Z").as_deref(), Some("2026-02-28 23:30:00"));
    }

    #[test]
    fn a_time_of_day_is_the_last_one_that_has_been() {
        let now = Utc.with_ymd_and_hms(2026, 3, 1, 9, 0, 0).unwrap();
        for (text, wanted) in [
            ("09:30", "2026-03-01T08:30:00Z"),
            ("09:30:15", "2026-03-01T08:30:15Z"),
            (" 9:5:0", "2026-03-01T08:05:00Z"),
            ("10:30", "2026-02-28T09:30:00Z"),
            ("9:30 PM", "2026-02-28T20:30:00Z"),
            ("08:30 UTC", "2026-03-01T08:30:00Z"),
            ("10m", "10m"),
            ("42", "42"),
        ] {
            assert_eq!(moment_at(text, now, berlin).unwrap(), wanted, "{text}");
        }
    }

    #[test]
    fn a_printed_time_is_read_back_while_the_clocks_change() {
        for change in [SUMMER.start, SUMMER.end] {
            for second in (change - 7_200..change + 7_200).step_by(900) {
                let time = utc(i128::from(second) * 1_000_000_000).unwrap();
                for age in [0, 3_600, 36_000, 200_000] {
                    let now = DateTime::from_timestamp(second + age, 0).unwrap();
                    let printed = local_at(&time, now, berlin).unwrap();
                    assert_eq!(moment_at(&printed, now, berlin).unwrap(), time, "{printed}");
                }
            }
        }
    }

    #[test]
    fn a_skipped_or_repeated_time_needs_an_offset() {
        assert!(resolve("2026-03-29 02:30", berlin).is_err());
        assert_eq!(
            resolve("2026-10-25 02:30", berlin).unwrap_err().hint.as_deref(),
            Some("write 2026-10-25T02:30:00+02:00 for the first, or 2026-10-25T02:30:00+01:00 for the second")
        );
    }
}

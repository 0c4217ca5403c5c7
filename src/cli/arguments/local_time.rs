//! The local time of day: formatting and parsing moments for people.

use std::time::SystemTime;

// The machine's own database of time zones: a compiled one would take two of the milliseconds that a command needs.
use chrono::{DateTime, Local, NaiveTime, TimeZone, Utc};

/// The local time of day of a timestamp: `09:30:00`.
pub(crate) fn time_of_day(timestamp: &str) -> String {
    match DateTime::parse_from_rfc3339(timestamp) {
        Ok(time) => time.with_timezone(&Local).format("%H:%M:%S").to_string(),
        Err(_) => timestamp.into(),
    }
}

/// The local time of a timestamp, with the date unless it is today: `09:30:00` or `2026-03-01 09:30:00`.
#[expect(clippy::disallowed_methods, reason = "people know what today is")]
pub(crate) fn local(timestamp: &str) -> String {
    let now: DateTime<Utc> = SystemTime::now().into();
    local_at(timestamp, now, &Local).unwrap_or_else(|| timestamp.into())
}

fn local_at(timestamp: &str, now: DateTime<Utc>, zone: &impl TimeZone) -> Option<String> {
    let time = DateTime::parse_from_rfc3339(timestamp).ok()?.with_timezone(zone);
    let is_today = time.date_naive() == now.with_timezone(zone).date_naive();
    Some(time.naive_local().format(if is_today { "%H:%M:%S" } else { "%Y-%m-%d %H:%M:%S" }).to_string())
}

/// A moment in the format of the API: `09:30` and `09:30:00` are today's time, or yesterday's if today's is in the
/// future.
#[expect(clippy::disallowed_methods, reason = "a time of day is entered in local time")]
pub(crate) fn moment(text: &str) -> String {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    let now = DateTime::from_timestamp(now.as_secs() as i64, 0).unwrap_or_default();
    at(text, now, &Local).unwrap_or_else(|| text.into())
}

fn at(text: &str, now: DateTime<Utc>, zone: &impl TimeZone) -> Option<String> {
    let time = ["%H:%M:%S", "%H:%M"].iter().find_map(|form| NaiveTime::parse_from_str(text, form).ok())?;
    let today = now.with_timezone(zone).date_naive();
    let day = |day: chrono::NaiveDate| zone.from_local_datetime(&day.and_time(time)).earliest();
    let latest = day(today).filter(|moment| *moment <= now).or_else(|| day(today.pred_opt()?))?;
    Some(latest.with_timezone(&Utc).to_rfc3339_opts(chrono::SecondsFormat::Secs, true))
}

#[cfg(test)]
mod tests {
    use chrono::FixedOffset;

    use super::*;

    fn berlin() -> FixedOffset {
        FixedOffset::east_opt(3600).unwrap()
    }

    #[test]
    fn only_other_days_are_named() {
        let now = Utc.with_ymd_and_hms(2026, 3, 1, 9, 0, 0).unwrap();
        let shown = |timestamp| local_at(timestamp, now, &berlin());
        assert_eq!(shown("2026-02-28T23:30:00.123Z").as_deref(), Some("00:30:00"));
        assert_eq!(shown("2026-02-28T22:30:00.123Z").as_deref(), Some("2026-02-28 23:30:00"));
    }

    #[test]
    fn a_time_of_day_is_the_last_one_that_has_been() {
        let now = Utc.with_ymd_and_hms(2026, 3, 1, 9, 0, 0).unwrap();
        for (text, wanted) in [
            ("09:30", Some("2026-03-01T08:30:00Z")),
            ("09:30:15", Some("2026-03-01T08:30:15Z")),
            ("10:30", Some("2026-02-28T09:30:00Z")),
            ("10m", None),
            ("42", None),
        ] {
            assert_eq!(at(text, now, &berlin()).as_deref(), wanted, "{text}");
        }
    }
}

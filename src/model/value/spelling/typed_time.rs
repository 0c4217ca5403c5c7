//! The grammar of the times that people type. It knows no clock and no time zone, which its callers supply.
//!
//! ```text
//! time  = YYYY-MM-DD [ ("T" | " ") clock [" "] [zone | "AM" | "PM"] ]
//! clock = [H]H:MM[:SS[.fraction]]
//! zone  = "Z" | "UTC" | "GMT" | ("+" | "-") HH [[":"] MM]
//! ```
//!
//! Imports detect timestamps by this grammar, so a new form would change the types that they choose.

use crate::value::NANOS_PER_SECOND;
use crate::{instant, value_from_text};

const SECONDS_PER_DAY: i64 = 86_400;

/// A date and time that may lack its zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TypedTime {
    /// A time with a zone, in nanoseconds since 1970.
    Zoned(i128),
    /// A time without a zone, in nanoseconds since 1970 as if it were in UTC.
    Civil(i128),
}

impl TypedTime {
    /// Parses a time. A date alone is its midnight.
    pub fn parse(word: &str) -> Option<TypedTime> {
        if let Some(nanos) = instant(word) {
            return Some(TypedTime::Zoned(nanos));
        }
        let (text, has_zone) = normalize(word.trim())?;
        instant(&text).map(if has_zone { TypedTime::Zoned } else { TypedTime::Civil })
    }

    /// The instants that the time can mean, in order: none if the clocks skip it, and two if they repeat it.
    /// `offset_at` gives the zone's seconds east of UTC for seconds since 1970.
    pub fn instants(self, offset_at: impl Fn(i64) -> i32) -> Vec<i128> {
        let civil = match self {
            TypedTime::Zoned(nanos) => return vec![nanos],
            TypedTime::Civil(nanos) => nanos,
        };
        let second = civil.div_euclid(NANOS_PER_SECOND) as i64;
        let mut offsets = vec![offset_at(second - SECONDS_PER_DAY), offset_at(second + SECONDS_PER_DAY)];
        offsets.dedup();
        offsets.retain(|offset| offset_at(second - i64::from(*offset)) == *offset);
        offsets.into_iter().map(|offset| civil - i128::from(offset) * NANOS_PER_SECOND).collect()
    }
}

/// Converts a time to RFC 3339. Without a zone it is in UTC.
pub fn timestamp(word: &str) -> Option<String> {
    normalize(word).map(|(text, _)| text)
}

/// Converts a time without a date or a zone, such as `9:00 PM`, to `HH:MM:SS[.fraction]`.
pub fn time_of_day(word: &str) -> Option<String> {
    const DATE: &str = "2000-01-01T";
    let (text, _) = normalize(&format!("{DATE}{word}")).filter(|(_, has_zone)| !has_zone)?;
    Some(text.strip_prefix(DATE)?.strip_suffix('Z')?.into())
}

/// A time in RFC 3339, and whether it was typed with a zone.
fn normalize(word: &str) -> Option<(String, bool)> {
    let (date, rest) = word.split_at_checked(10)?;
    if rest.is_empty() {
        return Some((value_from_text::timestamp(date)?, false));
    }
    let rest = rest.trim_start_matches([' ', 'T', 't']);
    let (clock, suffix) = rest.split_at(rest.find(|c: char| !matches!(c, '0'..='9' | ':' | '.')).unwrap_or(rest.len()));
    let clock = if clock.find(':') == Some(1) { format!("0{clock}") } else { clock.into() };
    let (clock, zone) = match suffix.trim_start() {
        "UTC" | "GMT" => (clock, "Z"),
        "AM" | "am" => (to_24_hours(&clock, 0)?, ""),
        "PM" | "pm" => (to_24_hours(&clock, 12)?, ""),
        zone => (clock, zone),
    };
    Some((value_from_text::timestamp(&format!("{date}T{clock}{zone}"))?, !zone.is_empty()))
}

/// Converts a 12-hour time in the half of the day that begins at `first_hour`.
fn to_24_hours(clock: &str, first_hour: u32) -> Option<String> {
    let (hour, rest) = clock.split_once(':')?;
    let hour = hour.parse::<u32>().ok().filter(|hour| (1..=12).contains(hour))?;
    Some(format!("{:02}:{rest}", first_hour + hour % 12))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_typed_zone_overrides_the_callers() {
        let expected = instant("2027-01-01T10:07:00Z").unwrap();
        for clock in ["19:07", "19:07:00.000", "7:07 PM", "10:07Z", "10:07:00 UTC", "12:07+02", "6:37:00 -0330"] {
            let time = TypedTime::parse(&format!("2027-01-01 {clock}")).unwrap();
            assert_eq!(time.instants(|_| 9 * 3_600), [expected], "{clock}");
        }
        for word in ["", "2026-1-5", "30d", "9:00", "1798798035", "2026-02-30", "2026-01-05 9:00 KST", "2026-01-0é"] {
            assert_eq!(TypedTime::parse(word), None, "{word}");
        }
    }

    #[test]
    fn a_time_of_day_has_no_date_or_zone() {
        for (word, expected) in
            [("9:00", "09:00:00"), ("9:00 PM", "21:00:00"), ("12:05am", "00:05:00"), ("09:00:05.25", "09:00:05.25")]
        {
            assert_eq!(time_of_day(word).as_deref(), Some(expected), "{word}");
        }
        for word in ["", "9", "9:5", "24:00", "13:00 PM", "09:00Z", "09:00+02", "2026-01-05", "2026-01-05 09:00"] {
            assert_eq!(time_of_day(word), None, "{word}");
        }
    }
}

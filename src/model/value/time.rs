//! Timestamps and dates: validation, the instant of a timestamp, the text of an instant, and times relative to now.

use time::format_description::well_known::Rfc3339;
use time::{Date, Month, OffsetDateTime};

/// Nanoseconds since 1970 (UTC), or `None` if `text` is not an RFC 3339 timestamp.
pub fn instant(text: &str) -> Option<i128> {
    OffsetDateTime::parse(text, &Rfc3339).ok().map(OffsetDateTime::unix_timestamp_nanos)
}

/// Formats nanoseconds since 1970 as a timestamp in UTC, with a fraction only if needed; `None` outside the years 0 to
/// 9999.
pub fn utc(nanos: i128) -> Option<String> {
    OffsetDateTime::from_unix_timestamp_nanos(nanos).ok()?.format(&Rfc3339).ok()
}

/// An instant, in milliseconds since 1970, as a timestamp in UTC that always has three digits of a second's fraction.
pub fn utc_ms(ms: u64) -> String {
    let (seconds, fraction) = (ms / 1_000, ms % 1_000);
    let whole = utc(i128::from(seconds) * 1_000_000_000).unwrap_or_else(|| "9999-12-31T23:59:59Z".into());
    format!("{}.{fraction:03}Z", whole.trim_end_matches('Z'))
}

/// The last millisecond of the year 9999.
pub(crate) const LAST_MS: u64 = 253_402_300_799_999;

/// The timestamp that `now`, `+30m` or `-1d` means at `now_ms`; `None` for any other text.
pub fn relative_time(text: &str, now_ms: u64) -> Option<String> {
    let at_ms = match text.split_at_checked(1)? {
        ("+", span) => now_ms.checked_add(span_ms(span)?)?,
        ("-", span) => now_ms.checked_sub(span_ms(span)?)?,
        _ if text == "now" => now_ms,
        _ => return None,
    };
    (at_ms <= LAST_MS).then(|| utc_ms(at_ms))
}

/// Whether a text is `now`, `+30m` or `-1d`, or a guess at that syntax such as `NOW()`.
pub(crate) fn is_relative_word(text: &str) -> bool {
    let word = text.split(['+', '-', '(', ' ']).next().unwrap_or_default();
    ["now", "today", "yesterday", "tomorrow"].iter().any(|own| own.eq_ignore_ascii_case(word))
        || text.strip_prefix(['+', '-']).and_then(span_ms).is_some()
}

/// Whether `relative_time` reads a text, at any time.
pub fn is_relative_time(text: &str) -> bool {
    relative_time(text, LAST_MS / 2).is_some()
}

/// The milliseconds of a duration with its unit: `500ms`, `5s`, `2m`, `1.5h` or `7d`.
pub fn span_ms(text: &str) -> Option<u64> {
    let digits = text.find(|digit: char| digit != '.' && !digit.is_ascii_digit())?;
    let (number, unit) = text.split_at(digits);
    let unit_ms = match unit {
        "ms" => 1,
        "s" => 1_000,
        "m" => 60_000,
        "h" => 3_600_000,
        "d" => 86_400_000,
        _ => return None,
    };
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let billionths: u64 = format!("{fraction:0<9.9}").parse().ok()?;
    whole.parse::<u64>().ok()?.checked_mul(unit_ms)?.checked_add(billionths * unit_ms / 1_000_000_000)
}

/// Whether `text` is a date like `2001-02-03` in the years 0 to 9999; such texts sort chronologically.
pub fn is_date(text: &str) -> bool {
    let [y1, y2, y3, y4, b'-', m1, m2, b'-', d1, d2] = *text.as_bytes() else { return false };
    let number = |digits: &[u8]| {
        let next = |number: u16, digit: &u8| digit.is_ascii_digit().then(|| number * 10 + u16::from(digit - b'0'));
        digits.iter().try_fold(0, next)
    };
    let (Some(year), Some(month), Some(day)) = (number(&[y1, y2, y3, y4]), number(&[m1, m2]), number(&[d1, d2])) else {
        return false;
    };
    let month = Month::try_from(month as u8);
    month.is_ok_and(|month| Date::from_calendar_date(year.into(), month, day as u8).is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_can_be_relative_to_now() {
        let now_ms = 1_000_000_000_500;
        for (text, time) in [
            ("now", "2001-09-09T01:46:40.500Z"),
            ("+30m", "2001-09-09T02:16:40.500Z"),
            ("-1d", "2001-09-08T01:46:40.500Z"),
            ("+1.5h", "2001-09-09T03:16:40.500Z"),
            ("-500ms", "2001-09-09T01:46:40.000Z"),
        ] {
            assert_eq!(relative_time(text, now_ms).as_deref(), Some(time), "{text}");
        }
        for text in ["", "Now", "now ", "30m", "+", "+m", "+30", "+30x", "+-1d", "+1.2.3h", "-99999d", "+9999999d", "é"]
        {
            assert_eq!(relative_time(text, now_ms), None, "{text}");
        }
    }

    #[test]
    fn a_date_is_a_day_that_there_is() {
        for text in ["2001-02-03", "0000-01-01", "9999-12-31", "2024-02-29"] {
            assert!(is_date(text), "{text}");
        }
        for text in ["", "2001-2-3", "2001-02-30", "2023-02-29", "2001-13-01", "2001-00-01", "2001-01-00", "+001-01-01"]
        {
            assert!(!is_date(text), "{text}");
        }
        for text in ["2001-02-03 ", "2001-02-03T00:00:00Z", "03.02.2001", "2001/02/03", "٢٠٠١-02-03"] {
            assert!(!is_date(text), "{text}");
        }
    }
}

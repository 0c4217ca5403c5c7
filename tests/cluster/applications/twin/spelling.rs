//! How applications store values. It shares no code with the product.
//!
//! A value's meaning is one integer: microseconds for times, hundredths for decimals, and the bits of a UUID.

pub(super) const SECOND: i128 = 1_000_000;
pub(super) const DAY: i128 = 86_400 * SECOND;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Spelling {
    /// `2026-03-01 10:00:00`, with six more digits unless they are zeros.
    Spaced,
    /// `2026-03-01 10:00:00.000000`
    Micros,
    /// `2026-03-01T10:00:00.000` and this zone.
    Iso(&'static str),
    Millis,
    Seconds,
    Date,
    /// `10:00:00`
    Clock,
    /// `10:00:00.000000`
    ClockMicros,
    /// `2000-01-01 10:00:00`
    ClockIn2000,
    Decimal,
    /// The words for false and true.
    Boolean(&'static str, &'static str),
    Hex,
    Dashed,
}

impl Spelling {
    pub(super) fn encode(self, value: i128) -> String {
        let fraction = value.rem_euclid(SECOND);
        match self {
            Self::Spaced => format!("{} {}", date(value), Self::Clock.encode(value)),
            Self::Micros => format!("{} {}", date(value), Self::ClockMicros.encode(value)),
            Self::Iso(zone) => format!("{}T{}.{:03}{zone}", date(value), clock(value), fraction / 1000),
            Self::Millis => value.div_euclid(1000).to_string(),
            Self::Seconds => value.div_euclid(SECOND).to_string(),
            Self::Date => date(value),
            Self::Clock if fraction == 0 => clock(value),
            Self::Clock | Self::ClockMicros => format!("{}.{fraction:06}", clock(value)),
            Self::ClockIn2000 => format!("2000-01-01 {}", Self::Clock.encode(value)),
            Self::Decimal => (value as f64 / 100.0).to_string(),
            Self::Boolean(no, yes) => String::from(if value == 0 { no } else { yes }),
            Self::Hex => format!("{value:032x}"),
            Self::Dashed => {
                let hex = Self::Hex.encode(value);
                [&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]].join("-")
            }
        }
    }

    /// Also reads related spellings, so only `is_used_by` tells whether an application would find the text.
    pub(super) fn decode(self, text: &str) -> Option<i128> {
        match self {
            Self::Spaced | Self::Micros | Self::Iso(_) | Self::Date => parse_time(text),
            Self::Millis => Some(i128::from(text.parse::<i64>().ok()?) * 1000),
            Self::Seconds => Some(i128::from(text.parse::<i64>().ok()?) * SECOND),
            Self::Clock | Self::ClockMicros => parse_clock(text),
            Self::ClockIn2000 => parse_clock(text.strip_prefix("2000-01-01 ")?),
            Self::Decimal => Some((text.parse::<f64>().ok()? * 100.0).round() as i128),
            Self::Boolean(no, yes) => (text == no || text == yes).then_some(i128::from(text == yes)),
            Self::Hex | Self::Dashed => {
                let value = u128::from_str_radix(&text.replace('-', ""), 16).ok()? as i128;
                (Self::Hex.encode(value) == text || Self::Dashed.encode(value) == text).then_some(value)
            }
        }
    }

    pub(super) fn is_used_by(self, text: &str) -> bool {
        self.decode(text).is_some_and(|value| self.encode(value) == text)
    }

    pub(super) fn is_epoch(self) -> bool {
        matches!(self, Self::Millis | Self::Seconds)
    }
}

/// Days since 1970. Years are counted from March, so that a leap day comes last.
fn days(year: i128, month: i128, day: i128) -> i128 {
    let year = year - i128::from(month < 3);
    year * 365 + year / 4 - year / 100 + year / 400 + (153 * ((month + 9) % 12) + 2) / 5 + day - 719_469
}

fn date(time: i128) -> String {
    let day = time.div_euclid(DAY);
    let mut year = 1972 + day * 400 / 146_097;
    while days(year, 1, 1) > day {
        year -= 1;
    }
    let month = (1..=12).rfind(|month| days(year, *month, 1) <= day).expect("a month");
    format!("{year:04}-{month:02}-{:02}", day - days(year, month, 0))
}

fn clock(time: i128) -> String {
    let seconds = time.rem_euclid(DAY) / SECOND;
    format!("{:02}:{:02}:{:02}", seconds / 3600, seconds / 60 % 60, seconds % 60)
}

fn digits(text: &str) -> Option<i128> {
    text.parse().ok().filter(|_| text.bytes().all(|byte| byte.is_ascii_digit()))
}

fn parse_clock(text: &str) -> Option<i128> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, "0"));
    let fields: Vec<i128> = whole.split(':').map(digits).collect::<Option<_>>()?;
    let seconds = match fields[..] {
        [hour @ 0..24, minute @ 0..60] if whole == text => hour * 3600 + minute * 60,
        [hour @ 0..24, minute @ 0..60, second @ 0..60] => hour * 3600 + minute * 60 + second,
        _ => return None,
    };
    Some(seconds * SECOND + digits(&format!("{fraction:0<6.6}"))?)
}

fn parse_time(text: &str) -> Option<i128> {
    let text = text.trim_end_matches('Z').trim_end_matches("+00:00");
    let day = days(digits(text.get(..4)?)?, digits(text.get(5..7)?)?, digits(text.get(8..10)?)?);
    Some(day * DAY + text.get(11..).map_or(Some(0), parse_clock)?)
}

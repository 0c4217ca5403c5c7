//! Moments of the past, in the format of all commands and parameters.

use ddb_model::spelling::TypedTime;
use ddb_model::{Code, Failure, excerpt, instant, span_ms};

/// A moment of the past.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    /// Just after this revision.
    Revision(u64),
    /// The last revision written up to this time, in milliseconds since 1970, UTC.
    Time(u64),
    /// The same, for a time this many milliseconds before now.
    Ago(u64),
}

impl Moment {
    /// Parses a revision, a time with a zone, or a duration before now: `42`, `2026-03-01T09:30:00Z`, `10m` or `-10m`.
    /// A time without a zone is refused, because only its sender knows the zone.
    ///
    /// # Errors
    /// `bad_request`.
    pub fn parse(text: &str) -> Result<Moment, Failure> {
        if text.bytes().all(|byte| byte.is_ascii_digit())
            && let Ok(revision) = text.parse()
        {
            return Ok(Moment::Revision(revision));
        }
        // In a URL, + stands for a space.
        let from_url = || instant(&text.replace(' ', "+")).map(TypedTime::Zoned);
        if let Some(TypedTime::Zoned(nanos)) = TypedTime::parse(text).or_else(from_url) {
            return Ok(Moment::Time(u64::try_from(nanos / 1_000_000).unwrap_or(0)));
        }
        let span = text.strip_prefix('-').unwrap_or(text);
        match span_ms(span) {
            Some(ms) => Ok(Moment::Ago(ms)),
            None => Err(Failure::new(Code::BadRequest, format!("\"{}\" is not a moment", excerpt(text, 40)))
                .hint("write a revision, a time with a zone like 2026-03-01T09:30:00+01:00, or a duration like 10m")),
        }
    }

    /// The time of the moment if it is now `now_ms`; `None` for a revision.
    pub fn time(self, now_ms: u64) -> Option<u64> {
        match self {
            Moment::Revision(_) => None,
            Moment::Time(at_ms) => Some(at_ms),
            Moment::Ago(ms) => Some(now_ms.saturating_sub(ms)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_moment_is_a_revision_a_time_or_a_span() {
        for (text, moment) in [
            ("42", Moment::Revision(42)),
            ("1970-01-01T00:00:01.5Z", Moment::Time(1_500)),
            ("1970-01-01T01:00:01 01:00", Moment::Time(1_000)),
            ("1970-01-01 09:00:01 +0900", Moment::Time(1_000)),
            ("10m", Moment::Ago(600_000)),
            ("-10m", Moment::Ago(600_000)),
            ("-1.5h", Moment::Ago(5_400_000)),
            ("7d", Moment::Ago(604_800_000)),
            ("500ms", Moment::Ago(500)),
        ] {
            assert_eq!(Moment::parse(text), Ok(moment), "{text}");
        }
        for bad in
            ["", "-", "-42", "soon", "10x", "2026-03-01", "2026-03-01 09:30:00", "99999999999999999999", "h", "-d"]
        {
            assert_eq!(Moment::parse(bad).map_err(|failure| failure.code), Err(Code::BadRequest), "{bad}");
        }
    }
}

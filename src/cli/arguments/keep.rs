//! The unit `m` in `--keep`, which means minutes but is often typed for months.

use std::time::Duration;

use crate::context::Context;
use crate::error::CliError;
use crate::terminal::confirm_locally;

/// As months, larger numbers would be more than ten years.
const MAX_AMBIGUOUS: Duration = Duration::from_secs(120 * 60);
const MINUTES_PER_MONTH: u32 = 31 * 24 * 60;

/// The longest past that is cut to minutes. It is more than the default history, which scripts purge in this way, and
/// less than a default archive.
const MAX_ERASED: Duration = Duration::from_secs(10 * 86_400);

/// A value such as `6m`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AmbiguousKeep {
    minutes: Duration,
}

impl AmbiguousKeep {
    /// `None` unless the text can mean both minutes and months.
    pub(crate) fn parse(text: &str) -> Option<AmbiguousKeep> {
        let minutes = Duration::from_millis(ddb_model::span_ms(text)?);
        (text.ends_with('m') && !minutes.is_zero() && minutes <= MAX_AMBIGUOUS).then_some(AmbiguousKeep { minutes })
    }

    /// The retention and a warning about it, where `kept` is how much of the past is kept so far.
    ///
    /// # Errors
    /// A person does not confirm minutes.
    pub(crate) fn resolve(self, kept: Duration, context: &Context) -> Result<(Duration, String), CliError> {
        let months = self.minutes * MINUTES_PER_MONTH;
        let days = months.as_secs() / 86_400;
        let seconds = self.minutes.as_secs();
        let advice = format!("write {days}d for months, or {seconds}s for minutes");
        if kept > MAX_ERASED {
            return Ok((months, format!("the unit m of --keep is ambiguous, so {days} days are kept; {advice}")));
        }
        if context.is_interactive() {
            confirm_locally(&format!("m means minutes; keep only the last {seconds} seconds"), false)?;
        }
        Ok((self.minutes, format!("in --keep, m means minutes; {advice}")))
    }
}

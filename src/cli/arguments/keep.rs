//! The unit `m` in `--keep`. It means minutes, but is often typed for months, so it may not shorten a long retention.

use std::time::Duration;

use crate::context::Context;
use crate::error::{CliError, usage};
use crate::terminal::confirm_locally;

/// As months, larger numbers would be more than ten years.
const MAX_AMBIGUOUS: Duration = Duration::from_secs(120 * 60);
const MINUTES_PER_MONTH: u32 = 31 * 24 * 60;

/// The longest retention that is cut to minutes. It is more than the default history, which scripts purge in this way,
/// and less than a default archive.
const MAX_SHORTENED: Duration = Duration::from_secs(10 * 86_400);

/// A value such as `6m`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AmbiguousKeep {
    minutes: Duration,
}

impl AmbiguousKeep {
    /// `None` unless the text may have been typed for months.
    pub(crate) fn parse(text: &str) -> Option<AmbiguousKeep> {
        let minutes = Duration::from_millis(ddb_model::span_ms(text)?);
        (text.ends_with('m') && !minutes.is_zero() && minutes <= MAX_AMBIGUOUS).then_some(AmbiguousKeep { minutes })
    }

    /// The retention that replaces the `current` one, and the warning about it.
    ///
    /// # Errors
    /// The current one is long, or a person does not confirm minutes.
    pub(crate) fn resolve(self, current: Duration, context: &Context) -> Result<(Duration, String), CliError> {
        let days = (self.minutes * MINUTES_PER_MONTH).as_secs() / 86_400;
        let seconds = self.minutes.as_secs();
        if current > MAX_SHORTENED {
            return Err(usage(
                "in --keep, m means minutes, which may not replace a retention of more than 10 days",
                format!("write {seconds}s to shorten it, or {days}d for months"),
            ));
        }
        if context.is_interactive() {
            confirm_locally(&format!("m means minutes; keep only the last {seconds} seconds"), false)?;
        }
        Ok((self.minutes, format!("in --keep, m means minutes; write {days}d for months, or {seconds}s for minutes")))
    }
}

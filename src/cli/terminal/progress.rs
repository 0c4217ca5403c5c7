//! The progress bar on the terminal, shown once a command has taken a second.

use std::io::{IsTerminal as _, stderr};
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};

use super::output;
use crate::context::Context;
use crate::print::escape_multiline;

/// The bar, and when it appears.
pub(crate) struct Progress {
    bar: ProgressBar,
    wanted: bool,
    began: Instant,
}

impl Progress {
    pub(crate) fn new(context: &Context, size: Option<u64>) -> Progress {
        let wanted = stderr().is_terminal() && !context.quiet;
        let bar = ProgressBar::with_draw_target(size, ProgressDrawTarget::hidden());
        let form = if size.is_some() { "[{bar:30}] {percent}%  {msg}  {eta} left" } else { "{spinner} {msg}" };
        // The templates are valid; otherwise the bar would have the default style.
        bar.set_style(ProgressStyle::with_template(form).unwrap_or_else(|_| ProgressStyle::default_bar()));
        Progress { bar, wanted, began: Instant::now() }
    }

    /// Shows the number of rows imported, and the bytes of the file read for them.
    pub(crate) fn rows(&mut self, rows: u64, read: u64) {
        let pace = pace(rows, self.began.elapsed());
        self.show(pace, read);
    }

    /// Shows a message, and the bytes of the file read so far.
    pub(crate) fn show(&mut self, message: String, read: u64) {
        let took = self.began.elapsed();
        if self.wanted && took >= Duration::from_secs(1) {
            self.wanted = false;
            self.bar.set_draw_target(ProgressDrawTarget::stderr());
        }
        self.bar.set_message(escape_multiline(&message));
        self.bar.set_position(read);
    }

    /// Prints a remark above the bar.
    pub(crate) fn remark(&self, text: &str) {
        let text = if stderr().is_terminal() { escape_multiline(text) } else { text.into() };
        self.bar.suspend(|| output::remark(&text));
    }

    /// Hides the bar during a question.
    pub(crate) fn suspend<T>(&self, ask: impl FnOnce() -> T) -> T {
        self.bar.suspend(ask)
    }

    /// Removes the bar.
    pub(crate) fn end(&self) {
        self.bar.finish_and_clear();
    }
}

fn pace(rows: u64, took: Duration) -> String {
    format!("{rows} rows, {:.0} rows/s", rows as f64 / took.as_secs_f64())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_tells_rows_and_their_rate() {
        assert_eq!(pace(1_000, Duration::from_secs(2)), "1000 rows, 500 rows/s");
    }
}

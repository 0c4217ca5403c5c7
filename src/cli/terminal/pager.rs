//! The pager: shows results longer than the screen, if stdout is a terminal.
//!
//! It is `DDB_PAGER`, else `PAGER`, else `less -FRX` if that is installed. `cat` and `--no-pager` turn it off, as does
//! a terminal that is dumb or unknown.

use std::env;
use std::io::{ErrorKind, Write as _};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::Ordering;

use super::output;
use super::row_output::RowOutput;
use crate::error::{CliError, exit};
use crate::print::Format;
use crate::process::signals::PAGED;

/// The default pager.
const LESS: &str = "less -FRX";

/// Output to stdout, or to a pager once it is longer than the screen.
pub(crate) struct Pages {
    /// The pager, and how many lines fit on the screen.
    wanted: Option<(String, usize)>,
    /// Output that still fits on the screen.
    waiting: String,
    running: Option<Child>,
    /// Takes the place of stdout if an import could read it.
    rows: Option<RowOutput>,
}

impl Pages {
    /// Output to stdout; if `wanted`, through a pager if there is one.
    pub(crate) fn new(wanted: bool) -> Pages {
        let wanted = if wanted { pager(|name| env::var(name).ok()).zip(height()) } else { None };
        Pages { wanted, waiting: String::new(), running: None, rows: None }
    }

    /// The same for rows in this format, which are marked as incomplete unless they end.
    pub(crate) fn for_rows(mut self, format: Format) -> Pages {
        if matches!(format, Format::Csv | Format::Tsv | Format::Excel | Format::Jsonl) {
            self.rows = Some(RowOutput);
        }
        self
    }

    /// Writes a part of the result.
    ///
    /// # Errors
    /// It could not be written, or the reader has gone.
    pub(crate) fn write(&mut self, text: &str) -> Result<(), CliError> {
        let Some((pager, height)) = &self.wanted else {
            return self.rows.as_ref().map_or_else(|| output::result(text), |rows| rows.write(text.as_bytes()));
        };
        if self.running.is_none() {
            self.waiting += text;
            // The prompt needs a line as well.
            if self.waiting.lines().count() < *height {
                return Ok(());
            }
            self.running = Some(start(pager)?);
            let waiting = std::mem::take(&mut self.waiting);
            return self.feed(&waiting);
        }
        self.feed(text)
    }

    fn feed(&mut self, text: &str) -> Result<(), CliError> {
        let Some(stdin) = self.running.as_mut().and_then(|child| child.stdin.as_mut()) else { return Ok(()) };
        match stdin.write_all(crate::print::escape_for_terminal(text).as_bytes()) {
            Err(error) if error.kind() == ErrorKind::BrokenPipe => self.wait().and(Err(CliError::ReaderGone)),
            written => written.map_err(CliError::Output),
        }
    }

    /// Shows the rest and waits until the pager is closed.
    ///
    /// # Errors
    /// As `write`.
    pub(crate) fn end(mut self) -> Result<(), CliError> {
        self.rows.take().into_iter().for_each(RowOutput::finish);
        output::result(&std::mem::take(&mut self.waiting))?;
        self.wait()
    }

    /// Waits for the end of the pager.
    fn wait(&mut self) -> Result<(), CliError> {
        let Some(mut child) = self.running.take() else { return Ok(()) };
        drop(child.stdin.take());
        let ended = child.wait();
        PAGED.store(false, Ordering::Relaxed);
        match ended.map_err(CliError::Output)?.code() {
            // The exit codes of a shell for a command that it cannot run.
            Some(126 | 127) => {
                let pager = self.wanted.as_ref().map_or("", |(pager, _)| pager);
                let message =
                    format!("the pager \"{pager}\" cannot be run; name another with DDB_PAGER, or add --no-pager");
                Err(CliError::Result { exit: exit::ERROR, message })
            }
            _ => Ok(()),
        }
    }
}

impl Drop for Pages {
    fn drop(&mut self) {
        // After an error, the earlier results are still shown.
        let _ = output::result(&self.waiting);
        let _ = self.wait();
    }
}

fn start(pager: &str) -> Result<Child, CliError> {
    PAGED.store(true, Ordering::Relaxed);
    let child = Command::new("sh").args(["-c", pager]).stdin(Stdio::piped()).spawn();
    child.map_err(|error| {
        PAGED.store(false, Ordering::Relaxed);
        CliError::Output(error)
    })
}

/// The command of the pager, if there is one.
fn pager(variable: impl Fn(&str) -> Option<String>) -> Option<String> {
    let given = |name: &str| variable(name).filter(|value| !value.trim().is_empty());
    if given("TERM").is_none_or(|term| term == "dumb") {
        return None;
    }
    match given("DDB_PAGER").or_else(|| given("PAGER")) {
        Some(pager) => Some(pager).filter(|pager| pager.trim() != "cat"),
        None => given("PATH")
            .filter(|path| env::split_paths(path).any(|dir| dir.join("less").is_file()))
            .map(|_| LESS.into()),
    }
}

/// The number of lines of the terminal.
pub(crate) fn height() -> Option<usize> {
    let lines = env::var("LINES").ok().and_then(|lines| lines.parse().ok());
    let told = || rustix::termios::tcgetwinsize(std::io::stdout()).ok().map(|size| usize::from(size.ws_row));
    lines.or_else(told).filter(|lines| *lines > 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pager_is_the_one_that_was_named_unless_there_is_none_to_be() {
        let of = |variables: &[(&str, &str)]| {
            pager(|name| variables.iter().find(|(own, _)| *own == name).map(|(_, value)| value.to_string()))
        };
        let term = ("TERM", "xterm");
        assert_eq!(of(&[term, ("DDB_PAGER", "most"), ("PAGER", "more")]).as_deref(), Some("most"));
        assert_eq!(of(&[term, ("DDB_PAGER", ""), ("PAGER", "more")]).as_deref(), Some("more"));
        assert_eq!(of(&[term, ("DDB_PAGER", "cat"), ("PAGER", "more")]), None);
        assert_eq!(of(&[term, ("PATH", "/nowhere")]), None);
        assert_eq!(of(&[("TERM", "dumb"), ("PAGER", "more")]), None);
        assert_eq!(of(&[("PAGER", "more")]), None);
    }
}

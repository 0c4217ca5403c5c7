//! Scripts: running the statements of a file, a pipe or the command line.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Seek as _};

use super::ignored_arguments::IGNORED_ARGUMENTS;
use super::session::{After, Session};
use super::statement::{Next, Progress, Statement, next_after};
use crate::arguments::CURLY;
use crate::arguments::text_file::{Lines, TextError};
use crate::error::{CliError, exit, usage};

/// The source of statements.
pub(crate) enum Source {
    /// The argument of `-c`.
    Text(String),
    /// A file, or `-` for stdin.
    File(String),
}

impl Source {
    fn name(&self) -> &str {
        match self {
            Source::Text(_) => "-c",
            Source::File(file) if file == "-" => "stdin",
            Source::File(file) => file,
        }
    }
}

/// Runs all statements of `sources` in order.
///
/// # Errors
/// The first failure: its exit code and position. With `keep_going` the rest runs first.
pub(crate) fn play(session: &mut Session, sources: &[Source], keep_going: bool) -> Result<(), CliError> {
    session.keep_going = keep_going;
    let mut script = Script { session, run: 0, failed: 0, first: None, awaits_dump: false };
    for source in sources {
        if !script.source(source)? {
            break;
        }
    }
    match script.first {
        None => Ok(()),
        Some(CliError::Stopped { place, exit, .. }) => {
            let left = if keep_going {
                format!("{} of {} statements failed, the first one there", script.failed, script.run)
            } else {
                "the rest was not run".into()
            };
            Err(CliError::Stopped { place, exit, left })
        }
        Some(error) => Err(error),
    }
}

struct Script<'a> {
    session: &'a mut Session,
    run: usize,
    failed: usize,
    first: Option<CliError>,
    /// Whether the first line of a dump was read, and its transaction not yet.
    awaits_dump: bool,
}

impl Script<'_> {
    /// Runs a source and returns whether to run the next one.
    fn source(&mut self, source: &Source) -> Result<bool, CliError> {
        match source {
            Source::Text(text) => Ok(self.rest(source, text, 1, true, &mut Progress::default()).1),
            // Not locked: a statement that reads its rows from stdin gets the following lines.
            Source::File(file) if file == "-" => {
                self.lines(source, |bytes| io::stdin().lock().read_until(b'\n', bytes))
            }
            Source::File(file) => {
                let mut opened = open(source.name()).map_err(|error| error.error_for(file))?;
                self.lines(source, move |bytes| opened.read_until(b'\n', bytes))
            }
        }
    }

    /// Runs statements as their lines arrive, so that a program can wait for each answer.
    fn lines(
        &mut self,
        source: &Source,
        read: impl FnMut(&mut Vec<u8>) -> io::Result<usize>,
    ) -> Result<bool, CliError> {
        let (mut text, mut line) = (String::new(), 1);
        let (mut lines, mut progress) = (Lines::new(read), Progress::default());
        loop {
            let ended = !lines.next(&mut text).map_err(|error| error.error_for(source.name()))?;
            let (read, goes_on) = self.rest(source, &text, line, ended, &mut progress);
            if ended || !goes_on {
                return Ok(goes_on);
            }
            line += text[..read].matches('\n').count();
            text.drain(..read);
        }
    }

    /// Runs the statements in `text`, whose first line has the number `first`. Returns how much of it was run, and
    /// whether to continue.
    fn rest(&mut self, source: &Source, text: &str, first: usize, all: bool, progress: &mut Progress) -> (usize, bool) {
        let mut at = 0;
        loop {
            let above = first + text[..at].matches('\n').count();
            self.awaits_dump |= ddb_sql::is_dump(text[at..].trim_start());
            match next_after(&text[at..], all, progress) {
                Next::Nothing => return (text.len(), true),
                Next::Open(why) if all => {
                    self.session.refuse(usage(
                        format!("the last statement is not complete: {why}"),
                        "complete it or remove it",
                    ));
                    return (text.len(), self.failed(source, above, exit::USAGE));
                }
                Next::Open(_) => return (at, true),
                Next::Whole { statement, line, rest, doubts } => {
                    at += rest;
                    self.run += 1;
                    if doubts.curly {
                        self.session.context().note(&format!("line {}: {CURLY}", above + line));
                    }
                    let statement = self.with_dump_start(statement);
                    let after = self.session.run(statement);
                    if doubts.ignores_arguments && matches!(after, After::Goes(exit::DONE)) {
                        self.session.context().warn(&format!("line {}: {IGNORED_ARGUMENTS}", above + line));
                    }
                    let goes_on = match after {
                        After::Ends => false,
                        After::Goes(exit::DONE) => true,
                        After::Goes(code) => self.failed(source, above + line, code),
                    };
                    if !goes_on {
                        return (at, false);
                    }
                }
            }
        }
    }

    /// Gives the transaction of a dump the comment with which that began, as the kinds of its tables depend on it.
    fn with_dump_start(&mut self, statement: Statement) -> Statement {
        match &statement {
            Statement::Sql(text)
                if self.awaits_dump
                    && let Some(body) = text.strip_prefix("BEGIN;") =>
            {
                self.awaits_dump = false;
                // It has as many lines as before.
                Statement::Sql(format!("{}\nBEGIN; {}", ddb_sql::DUMP_START, body.trim_start()))
            }
            _ => statement,
        }
    }

    fn failed(&mut self, source: &Source, line: usize, exit: u8) -> bool {
        self.failed += 1;
        self.first.get_or_insert(match source {
            // The statement is visible on the command line.
            Source::Text(_) => CliError::Said(exit),
            Source::File(_) => {
                CliError::Stopped { place: format!("{}: line {line}", source.name()), exit, left: String::new() }
            }
        });
        self.session.keep_going
    }
}

/// Opens a script. A file is checked to be text before any of it runs; a pipe is read as it arrives.
fn open(file: &str) -> Result<BufReader<File>, TextError> {
    let mut opened = BufReader::new(File::open(file)?);
    if opened.get_ref().metadata()?.is_file() {
        let mut lines = Lines::new(|bytes| opened.read_until(b'\n', bytes));
        while lines.next(&mut String::new())? {}
        opened.rewind()?;
    }
    Ok(opened)
}

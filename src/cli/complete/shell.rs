//! The protocol with the completion scripts of the shells.

use std::ffi::OsStr;
use std::process::ExitCode;

use clap::ValueEnum;

use super::candidates::{Candidate, offers};
use super::cluster_names::Cluster;
use super::cursor_context::CursorContext;
use super::line::{Line, escape, escape_quoted, split};
use crate::arguments::grammar;
use crate::terminal::output;

/// The supported shells.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Shell {
    /// Version 4 or later.
    Bash,
    /// Version 5 or later.
    Zsh,
    /// Version 3.4 or later.
    Fish,
}

/// The completion script of a shell.
pub(crate) fn script(shell: Shell) -> &'static str {
    match shell {
        Shell::Bash => include_str!("../../../completions/ddb.bash"),
        Shell::Zsh => include_str!("../../../completions/_ddb"),
        Shell::Fish => include_str!("../../../completions/ddb.fish"),
    }
}

/// Answers a script. bash passes its word breaks and the command line. The others pass the words after the program's
/// name, with the cursor's word last.
///
/// The exit code is always 0, because a shell ignores errors here.
pub(crate) fn answer(shell: &OsStr) -> ExitCode {
    let words: Vec<String> = std::env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned()).collect();
    let text = match shell.to_str().and_then(|name| Shell::from_str(name, false).ok()) {
        Some(Shell::Bash) => bash(&words),
        Some(Shell::Zsh) => others(words),
        Some(Shell::Fish) => fish(words),
        None => String::new(),
    };
    let _ = output::result(&text);
    ExitCode::SUCCESS
}

/// The candidates after `words`, without the program's name, that begin with `current`.
pub(crate) fn candidates(words: &[String], current: &str) -> Vec<Candidate> {
    let mut root = grammar();
    root.build();
    let mut place = CursorContext::find(&root, words);
    let mut given = place.given.clone();
    while let Some(nested) = place.nested() {
        given.extend_from_slice(&nested.given);
        place = nested;
    }
    offers(&place, current, &Cluster::of(&given))
}

fn bash(passed: &[String]) -> String {
    let [breaks, text] = passed else { return String::new() };
    let line = split(text, breaks);
    // After a closed quote with spaces in it, bash would append the candidate to the word.
    if line.has_dollar_quote || line.quote.is_none() && text.ends_with(['\'', '"']) && line.current.contains(' ') {
        return String::new();
    }
    let found = candidates(line.words.get(1..).unwrap_or_default(), &line.current);
    found.iter().map(|candidate| bash_replacement(candidate, &line) + "\n").collect()
}

/// The text that bash puts in place of the end of the word, so that the word means the candidate.
fn bash_replacement(Candidate { value, open, .. }: &Candidate, line: &Line) -> String {
    let rest = value.get(line.kept..).unwrap_or_default();
    let Some(quote) = line.quote else {
        let word = match rest.strip_prefix('~').filter(|_| line.home == Some(line.kept)) {
            Some(path) => format!("~{}", escape(path)),
            None => escape(rest),
        };
        return if *open { word } else { word + " " };
    };
    // Readline takes a quote at the start for the opening one, and adds the closing one unless the text ends with a
    // quote.
    let mut word = escape_quoted(rest, quote);
    if word.starts_with(quote) {
        word.insert(0, quote);
    }
    if word.ends_with(quote) {
        word.push(quote);
    }
    word
}

/// One line per candidate, with its description after a tab; complete words end with a space.
fn others(mut words: Vec<String>) -> String {
    let current = words.pop().unwrap_or_default();
    let line = |Candidate { value, help, open, .. }| format!("{value}{}\t{help}\n", if open { "" } else { " " });
    candidates(&words, &current).into_iter().map(line).collect()
}

/// fish passes the last word with its quotes, and decides itself where a space follows.
fn fish(mut words: Vec<String>) -> String {
    let current = split(&words.pop().unwrap_or_default(), "").current;
    let line = |Candidate { value, help, .. }| format!("{value}\t{help}\n");
    candidates(&words, &current).into_iter().map(line).collect()
}

//! Separates the forward part of a migration from the sections that revert it.

use crate::error::{CliError, usage};
use ddb_sql::{Unterminated, continues_statement, find_semicolon, unquoted_tokens};

/// The comments that begin the sections of goose, sql-migrate, dbmate, Play, MyBatis and tern, without their spaces.
const UP_MARKERS: [&str; 4] = ["+gooseup", "+migrateup", "migrate:up", "!ups"];
const DOWN_MARKERS: [&str; 6] =
    ["+goosedown", "+migratedown", "migrate:down", "!downs", "//@undo", "createabove/dropbelow"];

/// The comments that end a statement for Drizzle, goose and sql-migrate, even without a semicolon.
const SEPARATORS: [&str; 3] = ["--> statement-breakpoint", "-- +goose StatementEnd", "-- +migrate StatementEnd"];

/// The part of an SQL file that runs.
pub(crate) struct Forward {
    pub(crate) text: String,
    /// The line of a comment that may begin a rollback. Such a file must not run.
    pub(crate) doubtful_line: Option<usize>,
}

impl Forward {
    pub(crate) fn of(whole: &str) -> Forward {
        let (text, stray_down) = forward_part(whole);
        let doubtful_line = stray_down.or_else(|| doubtful_rollback(whole, &text));
        Forward { text, doubtful_line }
    }
}

/// The error for a file with a `doubtful_line`.
pub(crate) fn unmarked_rollback(path: &str, line: usize) -> CliError {
    usage(
        format!("{path}, line {line}: this comment seems to begin a rollback"),
        "write \"-- migrate:down\" there to skip the lines below it, or remove the comment to run them",
    )
}

/// Refuses the forward part of a file for which goose would replace variables.
pub(super) fn check_no_substitution(path: &str, text: &str) -> Result<(), CliError> {
    let mut start = 0;
    for (line, number) in text.split_inclusive('\n').zip(1..) {
        let words = line.trim_start().strip_prefix("--").unwrap_or_default().to_ascii_lowercase();
        if words.split_whitespace().eq(["+goose", "envsub", "on"]) && !ends_in_quote_or_comment(&text[..start]) {
            return Err(usage(
                format!("{path}, line {number}: ddb does not replace variables; nothing was applied"),
                "write their values into the file, and remove this annotation",
            ));
        }
        start += line.len();
    }
    Ok(())
}

/// A line that begins a section.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Marker {
    Up,
    Down,
    /// `-- Up` and `-- Down`, which may also be ordinary comments.
    PlainUp,
    PlainDown,
}

fn marker(line: &str) -> Option<Marker> {
    let comment = line.trim_start_matches([' ', '\t', '#']).strip_prefix("--")?.to_ascii_lowercase();
    let mut start = String::new();
    // Options may follow the marker of a tool.
    for word in comment.split(|c: char| c.is_whitespace() || matches!(c, '-' | ';')) {
        start += word;
        let start = start.trim_end_matches(|c: char| c.is_ascii_punctuation());
        if UP_MARKERS.contains(&start) {
            return Some(Marker::Up);
        }
        if DOWN_MARKERS.contains(&start) {
            return Some(Marker::Down);
        }
    }
    match start.trim_matches(|c: char| c.is_ascii_punctuation()).trim_end_matches("migration") {
        "up" => Some(Marker::PlainUp),
        "down" => Some(Marker::PlainDown),
        _ => None,
    }
}

/// The text with empty lines in place of its rollback sections, so that errors have the lines of the file. Also returns
/// the line of a `-- Down` that may not begin one, if it begins some statements, and the file has others too.
pub(super) fn forward_part(text: &str) -> (String, Option<usize>) {
    use Marker::{Down, PlainDown, PlainUp, Up};
    let (mut forward, mut section, mut stray_down) = (String::with_capacity(text.len()), None, None);
    let mut rest = text;
    for (line, number) in text.split_inclusive('\n').zip(1..) {
        rest = &rest[line.len()..];
        let found = marker(line).filter(|_| !ends_in_quote_or_comment(&forward));
        match (section, found) {
            (None, Some(PlainUp | PlainDown)) if ends_in_statement(&forward) => {}
            // The last statement of a section needs no semicolon.
            (Some(PlainUp), Some(PlainDown)) if ends_in_statement(&forward) => {
                match continues_statement(unfinished_end(&forward).0, rest) {
                    Some(true) => {}
                    Some(false) => section = found,
                    None => stray_down = Some((number, forward.len())),
                }
            }
            (_, Some(Up | Down)) | (None | Some(PlainDown), Some(PlainUp)) | (Some(PlainUp), Some(PlainDown)) => {
                section = found;
            }
            (None, Some(PlainDown)) => stray_down = Some((number, forward.len())),
            _ => {}
        }
        if found.is_some() || matches!(section, Some(Down | PlainDown)) {
            forward.push('\n');
        } else {
            push_line(&mut forward, line);
        }
    }
    let is_a_part = |start: usize| has_sql(&forward[start..]) && (section.is_some() || has_sql(&forward[..start]));
    let stray_down = stray_down.filter(|(_, start)| is_a_part(*start)).map(|(number, _)| number);
    (forward, stray_down)
}

/// What follows the last complete statement, and what is still open there.
fn unfinished_end(mut text: &str) -> (&str, Unterminated) {
    loop {
        match find_semicolon(text) {
            Ok(at) => text = &text[at + 1..],
            Err((open, _)) => return (text, open),
        }
    }
}

fn ends_in_statement(text: &str) -> bool {
    has_sql(unfinished_end(text).0)
}

fn has_sql(part: &str) -> bool {
    unquoted_tokens(part).any(|range| part[range].starts_with(char::is_alphabetic))
}

/// The line of a comment that is no known marker, but seems to begin a rollback which `forward` still has. It must be
/// the last heading of `text`, and follow an "up" heading and statements.
fn doubtful_rollback(text: &str, forward: &str) -> Option<usize> {
    let mut headings = text.lines().enumerate().filter_map(|(index, line)| Some((index, heading(line)?)));
    headings.find(|(_, found)| matches!(found, Marker::Up | Marker::PlainUp))?;
    let (index, _) = headings.last().filter(|(_, found)| *found == Marker::PlainDown)?;
    let comment = text.lines().nth(index)?;
    let (above, below) = forward.split_at(forward.split_inclusive('\n').take(index).map(str::len).sum());
    let is_inside = ends_in_quote_or_comment(above) || ends_in_statement(above) && marker(comment).is_some();
    (has_sql(above) && has_sql(below) && !is_inside).then_some(index + 1)
}

/// A marker, or a comment that resembles one: `-- Down: drop it`, `/* Rollback */`, `-- +tool Down`.
fn heading(line: &str) -> Option<Marker> {
    if let Some(found) = marker(line) {
        return Some(found);
    }
    let comment = ["--", "/*"].iter().find_map(|start| line.trim_start().strip_prefix(*start))?;
    let comment = comment.to_ascii_lowercase().replace(" - ", ":");
    let (title, description) = comment.split_once([':', '(']).unwrap_or((comment.as_str(), ""));
    let words: Vec<&str> = title
        .split(|c: char| !c.is_alphanumeric() && c != '+')
        .filter(|word| !word.starts_with('+') && !["", "migrate", "migration", "script", "section"].contains(word))
        .collect();
    match words[..] {
        ["up" | "do" | "upgrade" | "forward"] => Some(Marker::PlainUp),
        ["down" | "downgrade"] => Some(Marker::PlainDown),
        // With a description, these usually tell how to revert one statement.
        ["undo" | "rollback" | "revert"] if description.trim().is_empty() => Some(Marker::PlainDown),
        _ => None,
    }
}

/// Appends a line, with a semicolon before a separator that follows none.
fn push_line(forward: &mut String, line: &str) {
    let before = SEPARATORS.iter().find_map(|separator| line.trim_end().strip_suffix(separator));
    *forward += before.unwrap_or_default();
    if before.is_some() && !forward.trim_end().ends_with(';') && !ends_in_quote_or_comment(forward) {
        forward.push(';');
    }
    *forward += &line[before.map_or(0, str::len)..];
}

fn ends_in_quote_or_comment(text: &str) -> bool {
    unfinished_end(text).1 != Unterminated::Statement
}

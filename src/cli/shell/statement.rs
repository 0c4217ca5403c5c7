//! Splitting input into statements: a command ends at the end of its line or at `;`, SQL only at `;`.

use std::iter::Peekable;
use std::str::CharIndices;
use std::sync::LazyLock;

use clap::parser::ValueSource;

use super::ignored_arguments::are_arguments;
use crate::arguments::{grammar, is_curly, is_no_break};
use crate::complete::split;
use ddb_sql::{Control, Unterminated, find_semicolon};

/// The words that SQL begins with; no command is called like one of them.
const SQL: [&str; 15] = [
    "select",
    "with",
    "values",
    "explain",
    "create",
    "alter",
    "drop",
    "replace",
    "begin",
    "pragma",
    "savepoint",
    "release",
    "analyze",
    "reindex",
    "vacuum",
];

/// The words that SQL and commands begin with. Commands are lower-case.
const SHARED: [&str; 3] = ["insert", "update", "delete"];

/// Why a transaction is incomplete.
const NO_COMMIT: &str = "a transaction ends with COMMIT;";

/// Why SQL is incomplete that has neither a semicolon nor an open quote.
const NO_SEMICOLON: &str = "a query ends with ;";

/// Words that SQL ends a transaction with, which `begin` has begun.
const ENDS: [&str; 3] = ["commit", "end", "rollback"];

/// A statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Statement {
    /// A command: its words, unquoted.
    Command(Vec<String>),
    /// A query, without `;`.
    Sql(String),
    /// A transaction from `BEGIN` to its end, with commands among its statements.
    Transaction(String),
    /// A command of the shell itself: the words after the backslash, or those of a dot command with its dot.
    Meta(Vec<String>),
}

/// The beginning of a text.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Next {
    /// Only spaces and comments.
    Nothing,
    /// A complete statement.
    Whole {
        statement: Statement,
        /// The line on which it begins, from 0.
        line: usize,
        /// The position of the remaining text.
        rest: usize,
        doubts: Doubts,
    },
    /// An incomplete statement, with the reason.
    Open(&'static str),
}

/// What the commands of a statement may not mean as they are read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Doubts {
    /// Whether a word begins with a curly quote, which does not quote anything.
    pub(super) curly: bool,
    /// Whether a comment after `--` has only words that could be arguments.
    pub(super) ignores_arguments: bool,
}

/// How much of an incomplete statement was read before, so that a long one is not read again with each of its lines.
#[derive(Debug, Default)]
pub(super) struct Progress {
    /// The start of the last statement in an open transaction.
    last: usize,
    /// The position up to which that statement has no semicolon and no open quote.
    at: usize,
    /// Whether that transaction has a command.
    has_command: bool,
    doubts: Doubts,
}

/// The first statement in `text`; `all` says that there are no more lines.
pub(super) fn next(text: &str, all: bool) -> Next {
    next_after(text, all, &mut Progress::default())
}

/// As `next`, for a text to which lines were added because its statement was incomplete.
pub(super) fn next_after(text: &str, all: bool, progress: &mut Progress) -> Next {
    let start = skip_blanks(text);
    let body = &text[start..];
    let line = text[..start].matches('\n').count();
    let Some(first) = body.chars().next() else { return Next::Nothing };
    let end_of_line = body.find('\n').unwrap_or(body.len());
    if matches!(first, '\\' | '.') {
        let statement = Statement::Meta(words(&body[usize::from(first == '\\')..end_of_line]));
        return Next::Whole { statement, line, rest: start + end_of_line, doubts: Doubts::default() };
    }
    let (read, end) = if is_sql(body) { sql(body, all, progress) } else { command(body, all, &mut progress.doubts) };
    match read {
        Ok(statement) => {
            let doubts = std::mem::take(progress).doubts;
            Next::Whole { statement, line, rest: start + end, doubts }
        }
        Err(why) => Next::Open(why),
    }
}

/// The start of a command that cannot join the open transaction, on its last line; it would swallow the COMMIT.
pub(super) fn command_in_transaction(text: &str) -> Option<usize> {
    let (start, progress) = incomplete_statement(text);
    let line = text[start + progress.last..].trim_start();
    let first =
        line.split_whitespace().next().filter(|_| progress.last > 0 && !line.contains('\n') && !is_sql(line))?;
    let is_command = first == "ddb"
        || first.starts_with('\\')
        || grammar().find_subcommand(first).is_some() && !SHARED.contains(&first);
    is_command.then_some(text.len() - line.len())
}

/// Whether incomplete text is SQL that ends outside of quotes and comments.
pub(super) fn is_between_tokens(mut text: &str) -> bool {
    let mut progress = Progress::default();
    loop {
        match next_after(text, false, &mut progress) {
            Next::Whole { rest, .. } => text = &text[rest..],
            Next::Open(NO_COMMIT) => return semicolon(&text[skip_blanks(text)..], &mut progress) == Err(NO_SEMICOLON),
            other => return other == Next::Open(NO_SEMICOLON),
        }
    }
}

/// Whether a statement that begins like this is SQL.
pub(super) fn is_sql(text: &str) -> bool {
    if text.starts_with("/*") {
        return true;
    }
    let statement = text.split(';').next().unwrap_or_default();
    let mut words = statement.split_whitespace();
    let spelled: String = words.next().unwrap_or_default().chars().take_while(char::is_ascii_alphabetic).collect();
    let mut word = || words.next().unwrap_or_default().to_ascii_lowercase();
    let first = spelled.to_ascii_lowercase();
    match first.as_str() {
        shared if SHARED.contains(&shared) && spelled != first => true,
        "insert" => matches!(word().as_str(), "into" | "or"),
        "delete" => word() == "from",
        "start" => word() == "transaction",
        "set" => word().starts_with("foreign_keys"),
        // There is a command update, and a row may be called set.
        "update" => {
            let second = word();
            let third = word();
            let begins = statement.lines().next().unwrap_or_default().split_whitespace().count();
            let sets =
                |at: usize| statement.split_whitespace().nth(at).is_some_and(|own| own.eq_ignore_ascii_case("set"));
            let is_closed = statement.len() < text.len() && !statement.contains('\n');
            third == "set"
                && (words.next().is_some_and(|next| !next.contains('='))
                    || has_word(statement, "where")
                    || is_closed
                    || begins < 3)
                || third.is_empty() && text.trim_end().len() < text.len() && text.contains('\n')
                // A table may have another name here, and the change another way with conflicts.
                || sets(3) && !third.starts_with('-')
                || sets(4) && (second == "or" || third == "as")
        }
        first => SQL.contains(&first) || ENDS.contains(&first),
    }
}

fn has_word(text: &str, word: &str) -> bool {
    text.split_whitespace().any(|own| own.eq_ignore_ascii_case(word))
}

/// The start of the first statement, after spaces, empty statements and comments.
fn skip_blanks(text: &str) -> usize {
    let mut at = 0;
    loop {
        let rest = &text[at..];
        let blank = rest.len() - rest.trim_start_matches(|c: char| c.is_whitespace() || c == ';').len();
        at += blank;
        let rest = &text[at..];
        at += match comment(rest) {
            Some(length) if !starts_with_option(rest) => length,
            _ if rest.starts_with('#') => line_length(rest),
            _ => return at,
        };
    }
}

/// Whether `text` begins with an option that may precede a command, such as `--quiet`.
fn starts_with_option(text: &str) -> bool {
    static OPTIONS: LazyLock<Vec<String>> = LazyLock::new(|| {
        let root = grammar();
        root.get_arguments().filter_map(clap::Arg::get_long).chain(["help", "version"]).map(String::from).collect()
    });
    let word = text.split(|c: char| c.is_whitespace() || matches!(c, '=' | ';')).next().unwrap_or_default();
    word.strip_prefix("--").is_some_and(|name| OPTIONS.iter().any(|option| option == name))
}

/// The length of the comment of SQL that `text` begins with; `None` if there is none, or if its end is missing.
fn comment(text: &str) -> Option<usize> {
    if text.starts_with("--") {
        return Some(line_length(text));
    }
    text.strip_prefix("/*")?.find("*/").map(|end| end + 4)
}

fn line_length(text: &str) -> usize {
    text.find('\n').unwrap_or(text.len())
}

type Read = (Result<Statement, &'static str>, usize);

/// Reads a command up to the end of its line, or `;`; a backslash at the end joins the next line.
fn command(body: &str, all: bool, doubts: &mut Doubts) -> Read {
    let mut text = String::new();
    let mut quote = None;
    let mut chars = body.char_indices().peekable();
    let mut end = body.len();
    while let Some((at, c)) = chars.next() {
        match (quote, c) {
            (Some(open), c) if c == open => quote = None,
            (None, '"' | '\'') => quote = Some(c),
            (None | Some('"'), '\\') => {
                // Scripts from Windows have a CR before the line feed.
                let returned = quote.is_none() && body[at + 1..].starts_with("\r\n");
                match if returned { chars.nth(1) } else { chars.next() } {
                    Some((at, '\n')) if quote.is_none() && (all || at + 1 < body.len()) => text.push(' '),
                    None | Some((_, '\n')) if quote.is_none() => {
                        return (Err("a backslash joins the next line"), body.len());
                    }
                    None => {}
                    Some((_, hidden)) => text.extend([c, hidden]),
                }
                continue;
            }
            (None, '\n' | ';') => {
                end = at + 1;
                break;
            }
            (None, c) if is_no_break(c) => {
                text.push(' ');
                continue;
            }
            (None, c) if is_curly(c) => {
                doubts.curly |= text.ends_with(|before: char| before.is_whitespace() || before == '=')
            }
            (None, '#' | '-') if begins_comment(&text, &body[at..]) => {
                if let Some(comment) = body[at..][..line_length(&body[at..])].strip_prefix("--") {
                    let comment = comment.split(';').next().unwrap_or_default();
                    doubts.ignores_arguments |= are_arguments(&words(&text), &words(comment));
                }
                skip_line(&mut chars);
                continue;
            }
            (None, '/') if let Some(length) = block_comment(&text, &body[at..]) => {
                while chars.next_if(|(next, _)| *next < at + length).is_some() {}
                continue;
            }
            _ => {}
        }
        text.push(c);
    }
    match quote {
        Some(_) => (Err("a quote is still open"), body.len()),
        None => (Ok(Statement::Command(words(&text))), end),
    }
}

/// Whether `rest` is a comment on the command `before` it. Where an argument is still to come, `--` ends the options.
fn begins_comment(before: &str, rest: &str) -> bool {
    if !before.ends_with(char::is_whitespace) {
        return false;
    }
    let Some(after) = rest.strip_prefix("--") else { return rest.starts_with('#') };
    let next = after.trim_start_matches([' ', '\t', '"', '\'']).split(char::is_whitespace).next();
    let resembles_option = next.is_some_and(|word| word.starts_with('-') && word.contains(char::is_alphanumeric));
    after.starts_with(char::is_whitespace) && !resembles_option && has_last_argument(&words(before))
}

/// The length of a `/* comment */` on the line of the command `before` it. A path such as `/*/*/` is none.
fn block_comment(before: &str, rest: &str) -> Option<usize> {
    if !before.ends_with(char::is_whitespace) {
        return None;
    }
    let length = comment(&rest[..line_length(rest)])?;
    let ends_word = rest[length..].chars().next().is_none_or(|c| c.is_whitespace() || c == ';');
    (ends_word && rest[..length].contains(' ')).then_some(length)
}

/// Whether these words are a valid command without `--`, whose last positional argument has a value.
fn has_last_argument(words: &[String]) -> bool {
    if words.iter().any(|word| word == "--") {
        return false;
    }
    let arguments = words.iter().map(String::as_str).skip_while(|word| *word == "ddb");
    let mut root = grammar();
    let Ok(matches) = root.try_get_matches_from_mut(std::iter::once("ddb").chain(arguments)) else { return false };
    let mut command = &root;
    let mut matches = &matches;
    while let Some((name, below)) = matches.subcommand()
        && let Some(subcommand) = command.find_subcommand(name)
    {
        command = subcommand;
        matches = below;
    }
    let is_given = |id: &str| {
        matches.ids().any(|own| own.as_str() == id) && matches.value_source(id) == Some(ValueSource::CommandLine)
    };
    // With these options, the first value is in the place of the row id.
    if is_given("row_id") && ["filters", "all", "generate_id"].iter().any(|id| is_given(id)) {
        return true;
    }
    command.get_positionals().last().is_none_or(|last| is_given(last.get_id().as_str()))
}

/// SQL up to its `;`; from `begin` on up to that of `commit`, as all of it is one transaction.
fn sql(body: &str, all: bool, progress: &mut Progress) -> Read {
    let begins = ["begin", "start"].contains(&first_word(body).as_str());
    loop {
        let start = progress.last + skip_blanks(&body[progress.last..]);
        if begins && is_row_command(&body[start..]) {
            let (read, end) = command(&body[start..], all, &mut progress.doubts);
            if read.is_err() {
                return (read, body.len());
            }
            *progress = Progress { last: start + end, at: start + end, has_command: true, ..*progress };
            continue;
        }
        let statement = if progress.has_command { Statement::Transaction } else { Statement::Sql };
        let whole = |text: &str, end| (Ok(statement(text.trim_end().into())), end);
        let is_last = !begins || ENDS.contains(&first_word(&body[progress.last..]).as_str());
        match semicolon(body, progress) {
            Ok(end) if is_last && !(begins && is_rollback_to(&body[progress.last..end])) => {
                return whole(&body[..end], end + 1);
            }
            Ok(end) => *progress = Progress { last: end + 1, at: end + 1, ..*progress },
            Err(NO_SEMICOLON) if all => return whole(body, body.len()),
            Err(_) if progress.last > 0 => return (Err(NO_COMMIT), body.len()),
            Err(why) => return (Err(why), body.len()),
        }
    }
}

/// Whether a statement of a transaction is `insert`, `get`, `update` or `delete` as a command. In doubt it is SQL.
fn is_row_command(text: &str) -> bool {
    let line = text.split(['\n', ';']).next().unwrap_or_default();
    let words: Vec<&str> = line.split_whitespace().skip_while(|word| *word == "ddb").take(3).collect();
    let [verb @ ("insert" | "get" | "update" | "delete"), table, row] = words[..] else { return false };
    let is_table = !table.starts_with("--") && !table.contains(['"', '`', '[', '/']);
    is_table && !is_sql(line) && (verb != "update" || line.contains('=') && !row.to_lowercase().starts_with("set"))
}

/// The statements of a transaction, from its `BEGIN` on.
pub(super) fn split_transaction(mut text: &str) -> Vec<Statement> {
    let mut statements = Vec::new();
    loop {
        text = &text[skip_blanks(text)..];
        if text.is_empty() {
            return statements;
        }
        let (read, end) = if is_row_command(text) {
            command(text, true, &mut Doubts::default())
        } else {
            let end = find_semicolon(text).unwrap_or(text.len());
            (Ok(Statement::Sql(text[..end].into())), end)
        };
        statements.extend(read);
        text = &text[end..];
    }
}

fn is_rollback_to(statement: &str) -> bool {
    matches!(Control::parse(statement), Ok(Some(Control::RollbackTo(_))))
}

/// The start of a transaction at the end of `text` that has only complete statements, but no COMMIT.
pub(super) fn unfinished_transaction(text: &str) -> Option<usize> {
    let (start, progress) = incomplete_statement(text);
    (progress.last > 0 && next(&text[start + progress.last..], false) == Next::Nothing).then_some(start)
}

/// The start of what follows the complete statements of `text`, and how much of that was read.
fn incomplete_statement(text: &str) -> (usize, Progress) {
    let mut start = 0;
    let mut progress = Progress::default();
    while let Next::Whole { rest, .. } = next_after(&text[start..], false, &mut progress) {
        start += rest;
    }
    (start + skip_blanks(&text[start..]), progress)
}

/// The first word of SQL after spaces and comments, in lower case.
pub(super) fn first_word(text: &str) -> String {
    let mut rest = text.trim_start();
    while let Some(length) = comment(rest) {
        rest = rest[length..].trim_start();
    }
    rest.chars().take_while(char::is_ascii_alphabetic).collect::<String>().to_ascii_lowercase()
}

/// The position of the next `;`, which may stand in texts, names and comments as well.
fn semicolon(body: &str, progress: &mut Progress) -> Result<usize, &'static str> {
    let found = find_semicolon(&body[progress.at..]);
    progress.at += found.unwrap_or_else(|(_, read)| read);
    found.map(|_| progress.at).map_err(|(open, _)| match open {
        Unterminated::Statement => NO_SEMICOLON,
        Unterminated::Quote => "a quote is still open",
        Unterminated::Comment => "a comment is still open",
    })
}

fn skip_line(chars: &mut Peekable<CharIndices<'_>>) {
    while chars.next_if(|(_, c)| *c != '\n').is_some() {}
}

fn words(text: &str) -> Vec<String> {
    // The space ends the last word.
    split(&format!("{text} "), "").words
}

#[cfg(test)]
mod tests;

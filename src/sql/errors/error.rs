//! Errors of queries, converted from SQLite's.

use rusqlite::{Error, ffi};

use crate::limits::{Ended, QueryCancellation};
use ddb_model::{Code, Detail, Failure, Position, SqlErrorKind};
use ddb_store::StoreError;

/// Why a query has no complete answer.
#[derive(Debug, thiserror::Error)]
pub enum SqlError {
    /// An error in the query, or a limit.
    #[error(transparent)]
    Refused(#[from] Failure),
    /// The store could not be read.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// Makes an error's offset relative to `text`. rusqlite also prepares what follows the first statement, and then counts
/// from there.
pub(crate) fn in_whole_text(mut error: Error, text: &str) -> Error {
    if let Error::SqlInputError { sql, offset: offset @ 0.., .. } = &mut error
        && let Some(first) = text.strip_suffix(sql.as_str()).filter(|first| !first.is_empty())
    {
        *offset = offset.saturating_add(i32::try_from(first.len()).unwrap_or(i32::MAX));
        *sql = text.into();
    }
    error
}

/// SQLite's message, and the position in the query.
pub(crate) fn said(error: &Error) -> (String, Option<Location>) {
    match error {
        Error::SqlInputError { msg, sql, offset, .. } => {
            let before = usize::try_from(*offset).ok().and_then(|offset| sql.get(..offset));
            let place = before.map(|before| {
                let line = before.matches('\n').count() + 1;
                let column = before.rsplit('\n').next().unwrap_or_default().chars().count() + 1;
                Location::Token((line, column))
            });
            (msg.clone(), place)
        }
        Error::SqliteFailure(_, Some(message)) => (message.clone(), None),
        Error::Empty => ("there is no SELECT in it".into(), None),
        Error::MultipleStatement => ("there is more than one statement".into(), None),
        other => (other.to_string(), None),
    }
}

/// SQLite's message, which may quote the query: shortened, with control characters escaped.
pub(crate) fn shown(text: &str) -> String {
    let plain = |c: char| if c.is_control() { c.escape_debug().to_string() } else { c.to_string() };
    text.chars().take(300).map(plain).collect()
}

/// The beginning of the message about an invalid statement.
const CANNOT_RUN: &str = "the query cannot be run: ";

/// The kinds of SQLite's messages, by their beginnings. It has only one code for all of them.
const KINDS: [(&str, SqlErrorKind); 7] = [
    ("near ", SqlErrorKind::Syntax),
    ("incomplete input", SqlErrorKind::Syntax),
    ("unrecognized token", SqlErrorKind::Syntax),
    ("no such function", SqlErrorKind::UndefinedFunction),
    ("wrong number of arguments to function", SqlErrorKind::UndefinedFunction),
    ("ambiguous column name", SqlErrorKind::AmbiguousColumn),
    ("integer overflow", SqlErrorKind::NumericOverflow),
];

pub(crate) fn bad_sql(kind: SqlErrorKind, message: String) -> Failure {
    Failure::new(Code::BadSql, message).with_detail(Detail::Sql(kind))
}

/// The hint for a missing column that is a name of SQLite's rowid.
pub(crate) fn rowid_hint(column: &str) -> Option<String> {
    let hint = "only exact tables and those with an integer primary key have a rowid; the row id is the column id, or else row_id";
    ["rowid", "_rowid_", "oid"].iter().any(|own| own.eq_ignore_ascii_case(column)).then(|| hint.into())
}

/// `bad_sql` for an error in the query, of the kind that SQLite's message tells.
pub(crate) fn bad(said: &str) -> Failure {
    invalid(
        KINDS.iter().find(|(start, _)| said.starts_with(start)).map_or(SqlErrorKind::Other, |(_, kind)| *kind),
        said,
    )
}

/// `bad_sql` for an error in the query, whose kind is known.
pub(crate) fn invalid(kind: SqlErrorKind, reason: &str) -> Failure {
    bad_sql(kind, format!("{CANNOT_RUN}{}", shown(reason)))
}

/// What is wrong with a statement, for a warning about a mistake that has had no effect.
pub(crate) fn mistake(failure: &Failure) -> &str {
    failure.cause().trim_start_matches(CANNOT_RUN)
}

/// Where an error is in the text of a request.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Location {
    /// The line and column of the token.
    Token((usize, usize)),
    /// Only its line.
    Line(usize),
    /// The line and column at which its statement begins.
    Statement((usize, usize)),
}

/// Adds the location to an error, unless it has one.
pub(crate) fn located(failure: Failure, location: impl Into<Option<Location>>) -> Failure {
    match location.into() {
        Some(Location::Token((line, column))) => {
            at(failure, line, Some(column), &format!("at line {line} column {column}"))
        }
        Some(Location::Line(line)) => at(failure, line, None, &format!("at line {line}")),
        Some(Location::Statement((line, column))) => {
            at(failure, line, Some(column), &format!("in the statement at line {line} column {column}"))
        }
        None => failure,
    }
}

/// Adds the line on which one of several statements begins to its error, unless that has a location.
pub(crate) fn at_statement(failure: Failure, (line, _): (usize, usize)) -> Failure {
    at(failure, line, None, &format!("(line {line})"))
}

fn at(mut failure: Failure, line: usize, column: Option<usize>, text: &str) -> Failure {
    if failure.position().line.is_some() {
        return failure;
    }
    failure.position = Some(Box::new(Position { line: Some(line), column, ..failure.position() }));
    let cause = format!("{} {text}", failure.cause());
    failure.with_cause(&cause)
}

/// The error of SQL that may only read, and would do this.
pub fn only_reading(what: &str) -> Failure {
    if what.starts_with(SCHEMA) || what.starts_with("run the PRAGMA") {
        return bad_sql(SqlErrorKind::Unsupported, format!("a query cannot {}", shown(what))).hint(
            "ddb table list shows the tables, and ddb table show NAME the columns of one; \
             a PRAGMA that changes something needs ddb sql --write",
        );
    }
    let unsupported =
        |hint| bad_sql(SqlErrorKind::ReadOnly, format!("ddb cannot {what}; nothing was changed")).hint(hint);
    match what {
        ATTACH => unsupported(ATTACH_HINT),
        LOAD_EXTENSION => unsupported(FUNCTION_HINT),
        _ => {
            let message = format!("SQL only reads, and the query would {}; nothing was changed", shown(what));
            bad_sql(SqlErrorKind::ReadOnly, message).hint("to write: ddb sql --write '…', or \"write\": true over HTTP")
        }
    }
}

/// The error of a query that was ended from outside.
pub(crate) fn ended(gate: &QueryCancellation) -> Failure {
    match gate.ended() {
        Some(Ended::Unwanted) => Failure::new(Code::Timeout, "the query was cancelled: its client has gone"),
        _ => late(gate),
    }
}

/// The error of a query whose time is over.
pub fn late(gate: &QueryCancellation) -> Failure {
    // Part of the given time was used before the query began.
    let time = (gate.time().as_secs_f64() * 100.0).round() / 100.0;
    let index = gate
        .scans
        .missing_index()
        .map(|column| format!("an index on {column} may help; otherwise "))
        .unwrap_or_default();
    Failure::new(Code::Timeout, format!("the query did not finish within {time} s"))
        .with_detail(Detail::Sql(SqlErrorKind::Interrupted))
        .hint(format!("{index}ask for less, or give it more time with --timeout, or timeout= in the URL; a query gets at most 60 s"))
}

/// The error by which a callback stops SQLite.
pub(crate) fn stopped(code: std::ffi::c_int) -> Error {
    Error::SqliteFailure(ffi::Error::new(code), None)
}

pub(crate) const ATTACH_HINT: &str = "a statement uses one database; add the file's tables with: ddb import --all FILE";

pub(crate) const FUNCTION_HINT: &str = "PRAGMA function_list shows the functions; ddb runs none of the client or of extensions, so \
                             compute the value in your program";

/// What a query would do that looks for the tables where SQLite has them.
pub(crate) const SCHEMA: &str = "read SQLite's own, empty table";

pub(crate) const ATTACH: &str = "attach or detach a database";

pub(crate) const LOAD_EXTENSION: &str = "load an extension";

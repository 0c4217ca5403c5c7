//! Splitting input into statements: a command ends at the end of its line or at `;`, SQL only at `;`.

use std::iter::Peekable;
use std::str::CharIndices;

use crate::args::grammar;
use crate::complete::split;
use crate::pasted::{is_curly, is_no_break};
use ddb_sql::{Control, Unterminated, find_semicolon};

/// The words that SQL begins with; no command is called like one of them.
const SQL: [&str; 12] = [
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
        /// Whether a word of a command begins with a curly quote, which does not quote anything.
        curly: bool,
    },
    /// An incomplete statement, with the reason.
    Open(&'static str),
}

/// How much of an incomplete statement was read before, so that a long one is not read again with each of its lines.
#[derive(Debug, Default)]
pub(super) struct Progress {
    /// The start of the last statement in an open transaction.
    last: usize,
    /// The position up to which that statement has no semicolon and no open quote.
    at: usize,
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
        return Next::Whole { statement, line, rest: start + end_of_line, curly: false };
    }
    let mut curly = false;
    let (read, end) = if is_sql(body) { sql(body, all, progress) } else { command(body, all, &mut curly) };
    match read {
        Ok(statement) => {
            *progress = Progress::default();
            Next::Whole { statement, line, rest: start + end, curly }
        }
        Err(why) => Next::Open(why),
    }
}

/// The start of a command on the last line of an open transaction, where it would swallow the COMMIT that follows.
pub(super) fn command_in_transaction(text: &str) -> Option<usize> {
    let (start, progress) = incomplete_statement(text);
    let line = text[start + progress.last..].trim_start();
    let first =
        line.split_whitespace().next().filter(|_| progress.last > 0 && !line.contains('\n') && !is_sql(line))?;
    let is_command = match first {
        // The rest of the SQL may follow on the next line.
        "update" => line.contains('=') && !has_word(line, "set"),
        "insert" | "delete" => line.split_whitespace().count() > 1,
        _ => first == "ddb" || first.starts_with('\\') || grammar().find_subcommand(first).is_some(),
    };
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
            let (second, third) = (word(), word());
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
        // Before a command there may be options, such as --quiet.
        let dashes = rest.strip_prefix("--").is_some_and(|more| !more.starts_with(|c: char| c.is_ascii_lowercase()));
        at += match comment(rest) {
            Some(length) if !rest.starts_with("--") || dashes => length,
            _ if rest.starts_with('#') => line_length(rest),
            _ => return at,
        };
    }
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
fn command(body: &str, all: bool, curly: &mut bool) -> Read {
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
                *curly |= text.ends_with(|before: char| before.is_whitespace() || before == '=')
            }
            (None, '#') if text.ends_with(char::is_whitespace) => {
                skip_line(&mut chars);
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

/// SQL up to its `;`; from `begin` on up to that of `commit`, as all of it is one transaction.
fn sql(body: &str, all: bool, progress: &mut Progress) -> Read {
    let begins = ["begin", "start"].contains(&first_word(body).as_str());
    let whole = |text: &str, end| (Ok(Statement::Sql(text.trim_end().into())), end);
    loop {
        let is_last = !begins || ENDS.contains(&first_word(&body[progress.last..]).as_str());
        match semicolon(body, progress) {
            Ok(end) if is_last && !(begins && is_rollback_to(&body[progress.last..end])) => {
                return whole(&body[..end], end + 1);
            }
            Ok(end) => *progress = Progress { last: end + 1, at: end + 1 },
            Err(NO_SEMICOLON) if all => return whole(body, body.len()),
            Err(_) if progress.last > 0 => return (Err(NO_COMMIT), body.len()),
            Err(why) => return (Err(why), body.len()),
        }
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
    let (mut start, mut progress) = (0, Progress::default());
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
mod tests {
    use super::*;

    /// All statements in a text with their lines, and the reason if the last one is incomplete.
    fn all(text: &str, end: bool) -> (Vec<(usize, Statement)>, Option<&'static str>) {
        let (mut found, mut at) = (Vec::new(), 0);
        loop {
            match next(&text[at..], end) {
                Next::Nothing => return (found, None),
                Next::Open(why) => return (found, Some(why)),
                Next::Whole { statement, line, rest, .. } => {
                    found.push((text[..at].matches('\n').count() + line, statement));
                    at += rest;
                }
            }
        }
    }

    fn command(words: &[&str]) -> Statement {
        Statement::Command(words.iter().map(ToString::to_string).collect())
    }

    #[test]
    fn a_command_is_found_in_an_open_transaction() {
        for line in ["delete students 3", "update t 1 a=2", "status", "\\d"] {
            assert_eq!(command_in_transaction(&format!("get t 1; begin;\n{line}")), Some(16), "{line}");
            assert_eq!(command_in_transaction(line), None, "{line}");
        }
        for line in ["delete", "delete from t", "update t", "update t set a=1", "select\nstatus", "rollback;", ""] {
            assert_eq!(command_in_transaction(&format!("begin;\n{line}")), None, "{line}");
        }
    }

    #[test]
    fn a_command_ends_with_its_line_or_at_a_semicolon() {
        let text =
            "# all students\n\nget t 1; get t 'a;b' # one more\n  insert t 2 name=\"x\ny\" \\\n grade=A;\n;\nstatus";
        let wanted = vec![
            (2, command(&["get", "t", "1"])),
            (2, command(&["get", "t", "a;b"])),
            (3, command(&["insert", "t", "2", "name=x\ny", "grade=A"])),
            (7, command(&["status"])),
        ];
        assert_eq!(all(text, false), (wanted, None));
    }

    #[test]
    fn a_query_ends_at_its_semicolon_wherever_that_line_is() {
        let text =
            "SELECT ';', \"a;\" -- not here;\n FROM t\n;-- then\nwith x as (select 1) select * from x; get t 1\n";
        let wanted = vec![
            (0, Statement::Sql("SELECT ';', \"a;\" -- not here;\n FROM t".into())),
            (3, Statement::Sql("with x as (select 1) select * from x".into())),
            (3, command(&["get", "t", "1"])),
        ];
        assert_eq!(all(text, false), (wanted, None));
        assert_eq!(all("select 1", false), (Vec::new(), Some("a query ends with ;")));
        assert_eq!(all("select 1\n", true).0, [(0, Statement::Sql("select 1".into()))]);
    }

    #[test]
    fn sql_that_writes_is_told_from_commands() {
        for (text, is) in [
            ("insert into t values (1);", true),
            ("insert t 1 a=2", false),
            ("DELETE FROM t", true),
            ("delete t 1", false),
            ("UPDATE t SET a = 1;", true),
            ("update t set a=1 where id = 2;", true),
            ("update t set a=1", false),
            ("update t set a=1;", true),
            ("update t\nset a=1;", true),
            ("update t 7 a=1", false),
            ("CREATE TABLE t (a);", true),
            ("table create t a", false),
        ] {
            assert_eq!(is_sql(text), is, "{text}");
        }
        let text = "begin; update t set a = 1 where id = 1;\ndelete from t where id = 2; commit; get t 1\n";
        let (found, open) = all(text, false);
        assert_eq!((found.len(), open), (2, None));
        assert_eq!(found[0].1, Statement::Sql(text[..text.find("; get").unwrap()].into()));
        assert_eq!(all("begin; delete from t where id = 1;\n", false).1, Some("a transaction ends with COMMIT;"));
        let dump = "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE t (a);\nCOMMIT;\n";
        let (pragma, rest) = dump.trim_end_matches(";\n").split_once(";\n").unwrap();
        assert_eq!(all(dump, false).0, [(0, Statement::Sql(pragma.into())), (1, Statement::Sql(rest.into()))]);
    }

    #[test]
    fn sql_is_found_as_programs_format_it() {
        for text in [
            "UPDATE\n  t\nSET\n  a = 1\nWHERE\n  id = 1;",
            "UPDATE t SET a='x'\nWHERE id = 1;",
            "INSERT\nINTO t VALUES (1);",
            "DELETE\nFROM t WHERE id = 1;",
            "update t as s set a = 1 where s.id = 1;",
            "update t s set a=1;",
            "CREATE\nTRIGGER x AFTER INSERT ON t\nBEGIN\nSELECT CASE 1 WHEN 1 THEN 'a\n;'\nEND;\ndelete from t;\nEND;",
            "BEGIN;\nCREATE TRIGGER x AFTER INSERT ON t BEGIN\nDELETE FROM t;\nEND;\nCOMMIT;",
            "update or ignore t set a=1;",
            "START TRANSACTION;\nDELETE FROM t;\n/* it's all; */ COMMIT;",
            "BEGIN;\nDELETE FROM t;\n-- it's all;\nCOMMIT;",
            "/* it's ; */ SELECT 1 /* ; */, `;`, [;];",
        ] {
            let mut progress = Progress::default();
            let ends: Vec<usize> = text.match_indices('\n').map(|(at, _)| at + 1).collect();
            for end in ends {
                let read = next_after(&text[..end], false, &mut progress);
                assert!(matches!(read, Next::Open(_)), "{:?}: {read:?}", &text[..end]);
            }
            let Next::Whole { statement: Statement::Sql(_), rest, .. } = next_after(text, false, &mut progress) else {
                panic!("{text}");
            };
            assert_eq!(rest, text.len(), "{text}");
        }
        for (text, is) in [("-----\n--It's;\nget t 1", 1), ("/* a */ get t 1", 1), ("--quiet get t 1", 1), ("/* a", 0)]
        {
            assert_eq!(all(text, false).0.len(), is, "{text}");
        }
        assert!(!is_sql("update t --order set --where a=1 b=2"));
    }

    #[test]
    fn a_long_transaction_is_read_once() {
        let line = "INSERT INTO t VALUES (1, 'a text; of some length, as they are');\n";
        let (mut text, mut progress) = (String::from("BEGIN;\n"), Progress::default());
        for _ in 0..3 {
            text.push_str(line);
            assert_eq!(next_after(&text, false, &mut progress), Next::Open("a transaction ends with COMMIT;"));
            assert_eq!(progress.at, text.len());
        }
        text.push_str("COMMIT;\n");
        assert!(matches!(next_after(&text, false, &mut progress), Next::Whole { .. }));
    }

    #[test]
    fn what_is_open_waits_for_more_lines() {
        for (text, why) in [
            ("insert t 1 name='a", "a quote is still open"),
            ("insert t 1 name=\"a\\\"", "a quote is still open"),
            ("insert t 1 \\", "a backslash joins the next line"),
            ("insert t 1 \\\n", "a backslash joins the next line"),
            ("select 'a;", "a quote is still open"),
        ] {
            assert_eq!(next(text, false), Next::Open(why), "{text}");
        }
    }

    #[test]
    fn a_backslash_begins_what_only_a_shell_knows() {
        let text = "\\timing on\n\\set output json\n";
        let meta = |words: &[&str]| Statement::Meta(words.iter().map(ToString::to_string).collect());
        assert_eq!(all(text, false).0, [(0, meta(&["timing", "on"])), (1, meta(&["set", "output", "json"]))]);
        assert_eq!(all("  -- nothing\n#\n;;\n", true), (Vec::new(), None));
    }
}

//! Decides whether a statement without a semicolon goes on in the text after it.

use sqlite3_parser::dialect::TokenType::TK_ID;
use sqlite3_parser::lexer::sql::{Error, Parser, ParserError};
use sqlite3_parser::{Bump, FallibleIterator as _};

use super::lexer::lex;

/// The words that begin statements, and continue none that could end before them.
const VERBS: [&str; 24] = [
    "alter",
    "analyze",
    "attach",
    "begin",
    "commit",
    "create",
    "delete",
    "detach",
    "drop",
    "end",
    "explain",
    "insert",
    "pragma",
    "reindex",
    "release",
    "replace",
    "rollback",
    "savepoint",
    "select",
    "set",
    "update",
    "vacuum",
    "values",
    "with",
];

/// Whether `rest` continues `statement`. `None` if it begins with a name, which may be an alias or another dialect's verb.
pub fn continues_statement(statement: &str, rest: &str) -> Option<bool> {
    if is_incomplete(statement) {
        return Some(true);
    }
    let Some((range, kind)) = lex(rest).next() else { return Some(false) };
    let token = &rest[range];
    let ends = token == ";" || VERBS.iter().any(|verb| verb.eq_ignore_ascii_case(token));
    (!matches!(kind, Ok(TK_ID))).then_some(!ends)
}

fn is_incomplete(statement: &str) -> bool {
    let bump = Bump::new();
    let ended = format!("{statement}\n;");
    match Parser::new(&bump, ended.as_bytes()).next() {
        Err(Error::ParserError(ParserError::SyntaxError(near), _)) => near == ";",
        Err(Error::ParserError(ParserError::UnexpectedEof, _)) => true,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_complete_statement_ends_before_a_verb() {
        for (statement, rest, wanted) in [
            ("SELECT 1 UNION ALL", "SELECT 2", Some(true)),
            ("ALTER TABLE t", "DROP COLUMN a", Some(true)),
            ("CREATE TRIGGER g AFTER INSERT ON t", "BEGIN", Some(true)),
            ("CREATE TRIGGER g AFTER INSERT ON t BEGIN SELECT 1;", "SELECT 2", Some(true)),
            ("CREATE TRIGGER g AFTER INSERT ON t BEGIN SELECT 1", "; END", Some(true)),
            ("DELETE FROM t WHERE a =", "'b'", Some(true)),
            ("DELETE FROM t", "WHERE a", Some(true)),
            ("CREATE TABLE t (a)", "; DROP TABLE t", Some(false)),
            ("CREATE TABLE t (a)", "COMMIT", Some(false)),
            ("CREATE TABLE t (a)", "-- nothing", Some(false)),
            ("ALTER TABLE t ADD b text", "TRUNCATE t", None),
        ] {
            assert_eq!(continues_statement(statement, rest), wanted, "{statement} | {rest}");
        }
    }
}

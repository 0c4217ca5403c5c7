//! Rewrites SQL so that the `sqlite3` program reads it as the library does.
//!
//! That program reads lines. It ends a line at a NUL, drops a carriage return before a line feed, and ends a statement at
//! a line with only `/` or `go`. After that, it would run a line that begins with `.` as a command.

use sqlite3_parser::dialect::TokenType::{TK_FLOAT, TK_INTEGER, TK_STRING};
use sqlite3_parser::lexer::sql::Parser;
use sqlite3_parser::{Bump, FallibleIterator as _};

use crate::catalog::is_mangled;
use crate::text::{lex, unquote};
use ddb_model::{Value, sql_literal};

/// A statement with the same meaning, which the program reads whole.
pub(crate) fn escape(statement: &str) -> String {
    // The `+` removes the affinity of the literal's CAST.
    rewrite(statement, |text| format!("(+{})", sql_literal(&Value::Text(unquote(text).into()))))
}

/// Whether `escape` can keep the meaning of a statement. A name, unlike a text, has no other spelling.
pub(crate) fn can_escape(statement: &str) -> bool {
    if !lex(statement).any(|(range, _)| is_mangled(&statement[range])) {
        return true;
    }
    // SQLite also takes a text for a name, and there NULL is a syntax error.
    let probe = rewrite(statement, |_| " NULL ".into());
    !lex(&probe).any(|(range, _)| is_mangled(&probe[range]))
        && Parser::new(&Bump::new(), probe.as_bytes()).next().is_ok()
}

/// Defuses the lines that would end a statement, and replaces each mangled text.
fn rewrite(statement: &str, replace: impl Fn(&str) -> String) -> String {
    let (mut out, mut copied, mut tokens) = (String::with_capacity(statement.len()), 0, lex(statement).peekable());
    while let Some((range, kind)) = tokens.next() {
        let (gap, token) = (&statement[copied..range.start], &statement[range.clone()]);
        let starts_line = gap.rsplit_once('\n').is_some_and(|(_, indent)| indent.trim().is_empty());
        let ends_line = tokens.peek().is_none_or(|(next, _)| statement[range.end..next.start].contains('\n'));
        out += gap;
        if starts_line && ends_line && (token == "/" || token.eq_ignore_ascii_case("go")) {
            out += "/**/ ";
        }
        if matches!(kind, Ok(TK_STRING)) && is_mangled(token) {
            out += &replace(token);
        } else if matches!(kind, Ok(TK_INTEGER | TK_FLOAT)) {
            // SQLite has separators between digits only since 3.46.
            out += &token.replace('_', "");
        } else {
            out += token;
        }
        copied = range.end;
    }
    out
}

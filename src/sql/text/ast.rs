//! The syntax tree of `sqlite3_parser`, from which declarations are translated. It has no positions.

use sqlite3_parser::ast::{Cmd, Expr, Literal, Name, Stmt};
use sqlite3_parser::lexer::sql::{Error, Parser};
use sqlite3_parser::{Bump, FallibleIterator as _};

use super::lexer::unquote;
use super::names::unquoted;
use crate::errors::{Location, invalid, located};
use ddb_model::SqlErrorKind::Syntax;
use ddb_model::{Failure, normalize_name};

/// Parses a text that has passed `check_size`, and lets `translate` look at its statement.
pub(crate) fn with_tree<T>(
    text: &str,
    line: usize,
    translate: impl FnOnce(Option<&Stmt<'_>>) -> Result<T, Failure>,
) -> Result<T, Failure> {
    let bump = Bump::new();
    let command = Parser::new(&bump, text.as_bytes()).next().map_err(|error| {
        let said = error.to_string();
        // Its column is that of the rewritten text.
        let offset = if let Error::ParserError(_, Some(place)) = &error { place.line - 1 } else { 0 };
        located(invalid(Syntax, said.split(" at line: ").next().unwrap_or(&said)), Location::Line(line + offset))
    })?;
    translate(if let Some(Cmd::Stmt(statement)) = &command { Some(statement) } else { None })
}

/// A name without its quotes.
pub(crate) fn plain(name: &Name<'_>) -> String {
    normalize_name(&unquote(name.0)).into_owned()
}

/// The text of an expression that is a single name or literal, without quotes.
pub(crate) fn single_word(expression: &Expr<'_>) -> Option<String> {
    match expression {
        Expr::Id(id) => Some(unquoted(id.0)),
        Expr::Name(name) => Some(plain(name)),
        Expr::Literal(Literal::String(word) | Literal::Keyword(word) | Literal::Numeric(word)) => Some(unquoted(word)),
        _ => None,
    }
}

//! Parses statements other than queries and changes of rows into a tree, for `translate_ddl`.

use sqlite3_parser::ast::{Cmd, Expr, Literal, Name, QualifiedName, SortedColumn, Stmt};
use sqlite3_parser::dialect::TokenType::{TK_LP, TK_RP};
use sqlite3_parser::lexer::sql::{Error, Parser};
use sqlite3_parser::{Bump, FallibleIterator as _};

use super::clauses::Statement;
use super::translate_ddl;
use super::unsupported::refused;
use crate::model::Failure;
use crate::model::SqlErrorKind::Syntax;
use crate::sql::error::{Location, invalid, located};
use crate::sql::lexer::{Tokens, unquote};

/// The name of the constraint that replaces `GENERATED … AS IDENTITY`, which SQLite's grammar does not have.
pub(super) const IDENTITY: &str = "generated as identity";

/// Limits that bound the tree's memory, and the recursion over it. They allow 40 tokens for each of 1,000 columns.
const MAX_TOKENS: usize = 40_000;
const MAX_DEPTH: usize = 500;

/// Parses the statement that begins on this line.
pub(super) fn parse(tokens: &Tokens<'_>, line: usize, foreign_keys: bool) -> Result<Statement, Failure> {
    let mut depths = tokens.indexes().scan(0_usize, |depth, at| {
        *depth = (*depth + usize::from(tokens.kind(at) == TK_LP)).saturating_sub(usize::from(tokens.kind(at) == TK_RP));
        Some(*depth)
    });
    if tokens.len() > MAX_TOKENS || depths.any(|depth| depth > MAX_DEPTH) {
        let hint = "only SELECT, INSERT, UPDATE and DELETE can be this large; check how it begins";
        return Err(refused("the statement is too long, or nested too deeply", hint));
    }
    let mut replaced_until = 0;
    let text = tokens.rewrite(tokens.len(), |at| {
        if at < replaced_until {
            return Some(String::new());
        }
        replaced_until = identity_end(tokens, at)?;
        Some(format!("CONSTRAINT \"{IDENTITY}\" NULL "))
    });
    let bump = Bump::new();
    let command = Parser::new(&bump, text.as_bytes()).next().map_err(|error| {
        let said = error.to_string();
        // Its column is that of the rewritten text.
        let offset = if let Error::ParserError(_, Some(place)) = &error { place.line - 1 } else { 0 };
        located(invalid(Syntax, said.split(" at line: ").next().unwrap_or(&said)), Location::Line(line + offset))
    })?;
    match command {
        Some(Cmd::Stmt(Stmt::Begin(..))) => Ok(Statement::Begin),
        Some(Cmd::Stmt(Stmt::Commit(_))) => Ok(Statement::Commit),
        Some(Cmd::Stmt(Stmt::Rollback { savepoint_name: None, .. })) => Ok(Statement::Rollback),
        Some(Cmd::Stmt(statement)) => translate_ddl::declared(&statement, foreign_keys),
        _ => Ok(Statement::Read(tokens.source.into())),
    }
}

/// The end of a `GENERATED … AS IDENTITY` that begins at `at`, with its options.
fn identity_end(tokens: &Tokens<'_>, at: usize) -> Option<usize> {
    let forms: [&[&str]; 2] =
        [&["generated", "always", "as", "identity"], &["generated", "by", "default", "as", "identity"]];
    let is_here = |form: &&[&str]| (at..).zip(*form).all(|(at, word)| tokens.text(at).eq_ignore_ascii_case(word));
    let end = at + forms.into_iter().find(is_here)?.len();
    Some(tokens.inside(end).map_or(end, |options| options.end + 1))
}

/// A name without its quotes.
pub(super) fn plain(name: &Name<'_>) -> String {
    unquoted(name.0)
}

pub(super) fn unquoted(name: &str) -> String {
    unquote(name).into_owned()
}

/// There is only one schema, which has SQLite's and PostgreSQL's names.
pub(super) fn check_schema(schema: &str) -> Result<(), Failure> {
    if ["main", "public"].iter().any(|known| known.eq_ignore_ascii_case(schema)) {
        return Ok(());
    }
    Err(refused(format!("there is no schema \"{schema}\""), "leave the schema out"))
}

/// The name of a table or index.
pub(super) fn own_name(name: &QualifiedName<'_>) -> Result<String, Failure> {
    name.db_name.iter().try_for_each(|schema| check_schema(&plain(schema)))?;
    Ok(plain(&name.name))
}

/// The text of an expression that is a single name or literal, without quotes.
pub(super) fn single_word(expression: &Expr<'_>) -> Option<String> {
    match expression {
        Expr::Id(id) => Some(unquoted(id.0)),
        Expr::Name(name) => Some(plain(name)),
        Expr::Literal(Literal::String(word) | Literal::Keyword(word) | Literal::Numeric(word)) => Some(unquoted(word)),
        _ => None,
    }
}

/// The column of an index or key, which must not be an expression.
pub(super) fn column(sorted: &SortedColumn<'_>) -> Result<String, Failure> {
    single_word(&sorted.expr).ok_or_else(|| not_a_column(matches!(sorted.expr, Expr::Collate(..))))
}

/// The error for an expression in place of an index's column.
pub(super) fn not_a_column(is_collated: bool) -> Failure {
    if is_collated {
        refused("an index has no COLLATE", "leave it out: texts are in the order of their bytes")
    } else {
        refused("ddb indexes columns, not expressions", "keep the value in a column of its own")
    }
}

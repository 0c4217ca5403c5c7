//! Parses statements other than queries and changes of rows into a tree, for `translate_ddl`.

use sqlite3_parser::ast::{Name, QualifiedName, Stmt};
use sqlite3_parser::dialect::TokenType::{TK_LP, TK_RP};

use super::clauses::Statement;
use super::parse_alter;
use crate::ddl::translate_ddl;
use crate::errors::refused;
use crate::text::{Tokens, check_schema, plain, with_tree};
use ddb_model::{Failure, Naming, TableKind, check_name};

/// The name of the constraint that replaces `GENERATED … AS IDENTITY`, which SQLite's grammar does not have.
pub(crate) const IDENTITY: &str = "generated as identity";
/// The same for one whose options have numbers other than 1.
pub(crate) const OTHER_IDENTITY: &str = "generated as identity, with options";
/// Limits that bound the tree's memory, and the recursion over it. They allow 40 tokens for each of 1,000 columns.
const MAX_TOKENS: usize = 40_000;
const MAX_DEPTH: usize = 500;

/// Refuses tokens whose tree would be too large.
pub(super) fn check_size(tokens: &Tokens<'_>, range: std::ops::Range<usize>) -> Result<(), Failure> {
    let mut depths = range.clone().scan(0_usize, |depth, at| {
        *depth = (*depth + usize::from(tokens.kind(at) == TK_LP)).saturating_sub(usize::from(tokens.kind(at) == TK_RP));
        Some(*depth)
    });
    if range.len() > MAX_TOKENS || depths.any(|depth| depth > MAX_DEPTH) {
        let hint = "only SELECT, INSERT, UPDATE and DELETE can be this large; check how it begins";
        return Err(refused("the statement is too long, or nested too deeply", hint));
    }
    Ok(())
}

/// Parses the statement that begins on this line.
pub(crate) fn parse(tokens: &Tokens<'_>, line: usize, kind: TableKind) -> Result<Statement, Failure> {
    check_size(tokens, tokens.indexes())?;
    let mut replaced_until = 0;
    let text = tokens.rewrite(tokens.len(), |at| {
        if at < replaced_until {
            return Some(String::new());
        }
        replaced_until = identity_end(tokens, at)?;
        let counts_otherwise =
            (at..replaced_until).any(|at| tokens.text(at).parse::<u64>().is_ok_and(|number| number != 1));
        Some(format!("CONSTRAINT \"{}\" NULL ", if counts_otherwise { OTHER_IDENTITY } else { IDENTITY }))
    });
    if let Some(declared) = parse_alter::declared(tokens, line)? {
        return Ok(Statement::declaring(declared, tokens.source, kind));
    }
    with_tree(&text, line, |statement| match statement {
        Some(Stmt::Begin(..)) => Ok(Statement::Begin),
        Some(Stmt::Commit(_)) => Ok(Statement::Commit),
        Some(Stmt::Rollback { savepoint_name: None, .. }) => Ok(Statement::Rollback),
        Some(statement) => translate_ddl::declared(statement, tokens, kind),
        None => Ok(Statement::Read(tokens.source.into())),
    })
}

/// The end of a `GENERATED … AS IDENTITY` that begins at `at`, with its options.
fn identity_end(tokens: &Tokens<'_>, at: usize) -> Option<usize> {
    let forms: [&[&str]; 2] =
        [&["generated", "always", "as", "identity"], &["generated", "by", "default", "as", "identity"]];
    let is_here = |form: &&[&str]| (at..).zip(*form).all(|(at, word)| tokens.text(at).eq_ignore_ascii_case(word));
    let end = at + forms.into_iter().find(is_here)?.len();
    Some(tokens.inside(end).map_or(end, |options| options.end + 1))
}

/// Whether a table is one of those in which SQLite keeps the results of `ANALYZE`.
pub(crate) fn is_statistics(table: &str) -> bool {
    matches!(table.to_ascii_lowercase().strip_prefix("sqlite_stat"), Some("1" | "2" | "3" | "4"))
}

/// The name of something new; `what` is the noun for the message.
pub(crate) fn new_name(what: &str, name: &Name<'_>, kind: TableKind) -> Result<String, Failure> {
    let name = plain(name);
    if kind == TableKind::Ddb {
        check_name(what, &name)?;
    } else {
        let hint = "use any printable name of up to 255 bytes but _revision and _ddb_…; before an import, rename it in the file";
        Naming::Punctuated.check(what, &name).map_err(|refusal| Failure::from(refusal).hint(hint))?;
    }
    Ok(name)
}

/// The name of a table or index.
pub(crate) fn own_name(name: &QualifiedName<'_>) -> Result<String, Failure> {
    name.db_name.iter().try_for_each(|schema| check_schema(&plain(schema)))?;
    Ok(plain(&name.name))
}

//! The type names in the declarations of a dump, which SQLite and ddb understand differently.

use ddb_model::{Failure, TableKind};
use sqlite3_parser::dialect::TokenType::*;

use crate::limits::Budget;
use crate::text::Tokens;

/// Types that ddb keeps as text, and in which SQLite would make a number of `'007'`.
const TEXT_TYPES: [&str; 4] = ["uuid", "string", "time", "enum"];
const JSON_TYPES: [&str; 2] = ["json", "jsonb"];
/// In front of a type, this keeps SQLite from converting values. It is removed when the table is loaded.
pub(super) const NO_AFFINITY: &str = " _ddb_blob ";

/// The positions of the one-word types in a `CREATE TABLE` or `ALTER TABLE`.
fn type_positions(tokens: &Tokens<'_>) -> Vec<usize> {
    let list = tokens
        .top_level(tokens.indexes())
        .take_while(|at| !matches!(tokens.kind(*at), TK_AS | TK_ADD))
        .find_map(|at| tokens.inside(at));
    let added = tokens.indexes().find(|at| tokens.kind(0) == TK_ALTER && tokens.kind(*at) == TK_ADD);
    let added = added.map(|at| at + 1 + usize::from(tokens.kind(at + 1) == TK_COLUMNKW));
    let names = list.into_iter().flat_map(|list| tokens.items(list)).map(|item| item.start).chain(added);
    names
        .filter(|name| tokens.kind(*name) != TK_CONSTRAINT && tokens.kind(name + 2) != TK_ID)
        .map(|name| name + 1)
        .collect()
}

/// Such a statement, with types under which SQLite keeps the values that ddb would.
pub(super) fn for_staging(text: &str, kind: TableKind) -> Result<String, Failure> {
    let tokens = Tokens::new(text, &Budget::default())?;
    let types = type_positions(&tokens);
    if kind == TableKind::Exact {
        return Ok(text.into());
    } else if kind == TableKind::Ddb {
        return Ok(tokens.rewrite(tokens.len(), |at| match types.contains(&at) {
            true if tokens.is_any(at, &JSON_TYPES) => Some("JSON TEXT"),
            true if tokens.is_any(at, &TEXT_TYPES) => Some("TEXT"),
            _ => None,
        }));
    }
    let is_strict = tokens.top_level(tokens.indexes()).any(|at| tokens.is_any(at, &["strict"]));
    let mut staged = text.to_string();
    for at in types.into_iter().rev() {
        if tokens.is_any(at, &TEXT_TYPES) || tokens.is_any(at, &["any"]) && !is_strict {
            staged.insert_str(tokens.bytes(at).start, NO_AFFINITY);
        }
    }
    Ok(staged)
}

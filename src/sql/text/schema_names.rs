//! Finds the schemas in front of the tables of a query. SQLite finds ddb's tables under any schema, so it never objects.

use sqlite3_parser::dialect::TokenType::*;

use super::lexer::{lex, unquote};

/// The first schema that is not known, and in which a query names a table.
pub(crate) fn unknown_schema(select: &str, is_known: impl Fn(&str) -> bool) -> Option<String> {
    // For each open parenthesis: whether a comma there separates tables.
    let (mut in_from, mut is_table, mut previous) = (vec![false], false, TK_EOF);
    let mut tokens = lex(select).filter_map(|(range, kind)| Some((range, kind.ok()?))).peekable();
    while let Some((range, kind)) = tokens.next() {
        let name = unquote(&select[range]);
        if is_table && matches!(tokens.peek(), Some((_, TK_DOT))) && !is_known(&name) {
            return Some(name.into());
        }
        let starts_from = kind == TK_FROM && previous != TK_DISTINCT;
        match kind {
            TK_LP => in_from.push(is_table && previous != TK_IN),
            TK_RP => _ = in_from.pop(),
            TK_FROM if starts_from => *in_from.last_mut()? = true,
            TK_SELECT | TK_VALUES | TK_WHERE | TK_GROUP | TK_ORDER | TK_LIMIT => *in_from.last_mut()? = false,
            _ => {}
        }
        is_table = starts_from || kind == TK_IN || matches!(kind, TK_JOIN | TK_COMMA | TK_LP) && *in_from.last()?;
        previous = kind;
    }
    None
}

//! Tells a trigger's `old.x` and `new.x` from the columns of tables that have the name or alias `old` or `new`.
//!
//! SQLite looks first in the tables of the innermost SELECT or write, then in the trigger's row, then in outer queries.

use std::collections::HashSet;
use std::ops::Range;
use std::sync::Arc;

use sqlite3_parser::dialect::TokenType::*;

use super::declare::outline;
use crate::catalog::{Scratch, place};
use crate::errors::SqlError;
use crate::limits::{Budget, QueryCancellation};
use crate::query::used_tables;
use crate::text::Tokens;
use ddb_model::Table;
use ddb_store::View;

const ROW_NAMES: &[&str] = &["old", "new"];

/// A SELECT or a write. It reaches to the end of its parentheses, and one that begins later takes precedence.
struct Scope {
    range: Range<usize>,
    /// The written table, and the FROM.
    sources: Vec<Range<usize>>,
}

/// The positions in a statement of a trigger on `table` at which `old.x` or `new.x` is no column of the trigger's row.
pub(super) fn table_columns(
    tokens: &Tokens<'_>,
    table: &Table,
    view: &View,
    limits: (&Arc<QueryCancellation>, &Budget),
) -> Result<HashSet<usize>, SqlError> {
    let mut found = HashSet::new();
    if !tokens.indexes().any(|at| may_name_table(tokens, at)) {
        return Ok(found);
    }
    let levels = tokens.indexes().filter_map(|at| tokens.inside(at)).chain([tokens.indexes()]);
    let mut scopes: Vec<Scope> = levels.flat_map(|level| scopes_in(tokens, level)).collect();
    scopes.sort_by_key(|scope| scope.range.start);
    let used = used_tables(view, tokens.source)?;
    let schema: Vec<String> =
        used.iter().filter_map(|name| view.schema_for_write(name)).map(|table| outline(table)).collect();
    for at in tokens.indexes().filter(|at| is_qualifier(tokens, *at)) {
        let name = tokens.name(at);
        let has_name = |scope: &Scope| {
            let mut words = scope.sources.iter().flat_map(|source| tokens.top_level(source.clone()));
            words.any(|word| may_name_table(tokens, word) && tokens.is_any(word, &[&*name]))
        };
        let mut enclosing = scopes.iter().rev().filter(|scope| scope.range.contains(&at));
        let is_column = if place(table, &tokens.name(at + 2)).is_err() {
            enclosing.any(has_name)
        } else if let Some(scope) = enclosing.next().filter(|scope| has_name(scope)) {
            let query = column_query(tokens, scope, at);
            let statements: Vec<&String> = schema.iter().chain([&query]).collect();
            let missing = format!("no such column: {name}.");
            let result = Scratch::with(&statements, limits, |_| Ok(()))?;
            !result.is_err_and(|error| error.to_string().starts_with(&missing))
        } else {
            false
        };
        found.extend(is_column.then_some(at));
    }
    Ok(found)
}

/// Whether the token is the `old` or `new` of `old.x` or `new.x`.
pub(super) fn is_qualifier(tokens: &Tokens<'_>, at: usize) -> bool {
    tokens.is_any(at, ROW_NAMES) && tokens.kind(at + 1) == TK_DOT && tokens.previous(at) != TK_DOT
}

fn may_name_table(tokens: &Tokens<'_>, at: usize) -> bool {
    tokens.is_any(at, ROW_NAMES) && tokens.kind(at + 1) != TK_DOT
}

/// The scopes that begin directly within a statement or a pair of parentheses.
fn scopes_in(tokens: &Tokens<'_>, level: Range<usize>) -> Vec<Scope> {
    let ends_source = |at: &usize| match tokens.kind(*at) {
        TK_ON => tokens.kind(at + 1) == TK_CONFLICT,
        TK_SET | TK_WHERE | TK_GROUP | TK_HAVING | TK_ORDER | TK_LIMIT | TK_UNION | TK_EXCEPT | TK_INTERSECT => true,
        _ => false,
    };
    let source = |start: usize| start..tokens.top_level(start..level.end).find(ends_source).unwrap_or(level.end);
    let scope = |at: usize, table: Option<Range<usize>>| Scope { range: at..level.end, sources: Vec::from_iter(table) };
    let mut found = Vec::new();
    let mut inserted = None;
    for at in tokens.top_level(level.clone()) {
        match tokens.kind(at) {
            TK_SELECT | TK_VALUES | TK_DELETE | TK_LIMIT => found.push(scope(at, None)),
            TK_INTO => inserted = Some(at + 1..if tokens.kind(at + 2) == TK_AS { at + 4 } else { at + 2 }),
            TK_CONFLICT if tokens.previous(at) == TK_ON => found.push(scope(at, inserted.clone())),
            TK_UPDATE if at == 0 => found.push(scope(at, Some(source(if tokens.kind(1) == TK_OR { 3 } else { 1 })))),
            TK_FROM if tokens.previous(at) != TK_DISTINCT => {
                if let Some(current) = found.last_mut() {
                    current.sources.push(source(at + 1));
                }
            }
            _ => {}
        }
    }
    found
}

/// A statement that looks up the column at `at` in the tables of a scope alone, and reads nothing.
fn column_query(tokens: &Tokens<'_>, scope: &Scope, at: usize) -> String {
    let sources: Vec<String> = scope.sources.iter().map(|source| without_row(tokens, source.clone())).collect();
    let mut query = format!("SELECT {} FROM {}", tokens.span(at..at + 3), sources.join(", "));
    for with in (0..scope.range.start).rev().filter(|with| tokens.kind(*with) == TK_WITH) {
        let end = tokens.enclosing(with).map_or(tokens.len(), |open| tokens.after(open));
        let select = tokens.top_level(with..end).find(|at| matches!(tokens.kind(*at), TK_SELECT | TK_VALUES));
        if let Some(select) = select.filter(|_| at < end) {
            query = format!("{} SELECT * FROM ({query})", without_row(tokens, with..select));
        }
    }
    format!("EXPLAIN {query}")
}

/// These tokens with null for each `old.x` and `new.x`.
fn without_row(tokens: &Tokens<'_>, range: Range<usize>) -> String {
    let mut words = Vec::new();
    let mut at = range.start;
    while at < range.end {
        if is_qualifier(tokens, at) && tokens.kind(at + 2) != TK_STAR {
            words.push("NULL");
            if tokens.names_derived_column(at) {
                words.extend(["AS", tokens.text(at + 2)]);
            }
            at += 3;
        } else {
            words.push(tokens.text(at));
            at += 1;
        }
    }
    words.join(" ")
}

//! Tells a trigger's `old.x` and `new.x` from the columns of tables that have the name or alias `old` or `new`.
//!
//! SQLite looks first in the tables of the innermost SELECT or write, then in the trigger's row, then in outer queries.

use std::collections::HashSet;
use std::ops::Range;
use std::sync::Arc;

use sqlite3_parser::dialect::TokenType::{TK_DOT, TK_STAR};

use super::declare::outline;
use crate::catalog::{Scratch, place};
use crate::errors::SqlError;
use crate::limits::{Budget, QueryCancellation};
use crate::query::used_tables;
use crate::text::Tokens;
use crate::text::tree::{Action, Core, Join, Root, Source, TableName, Tree};
use ddb_model::Table;
use ddb_store::View;

const ROW_NAMES: &[&str] = &["old", "new"];

/// A SELECT or a write. One that begins later takes precedence.
struct Scope {
    range: Range<usize>,
    /// The tokens of the written table, and of the FROM.
    sources: Vec<Range<usize>>,
    /// The tokens by which their tables are named.
    names: Vec<usize>,
}

impl Scope {
    fn new(range: Range<usize>, written: Option<usize>, from: &[Join<'_>]) -> Scope {
        let sources = written.map(|table| table..table + 1).into_iter().chain(Join::range_of(from)).collect();
        let mut names = Vec::from_iter(written);
        let mut pending = Vec::from_iter(from);
        while let Some(join) = pending.pop() {
            match (join.alias, join.source) {
                (Some(name), _) | (None, Source::Table(&TableName { name, .. })) => names.push(name),
                (None, Source::Nested(joins)) => pending.extend(joins),
                (None, Source::Query(_)) => {}
            }
        }
        Scope { range, sources, names }
    }
}

/// The positions in a statement of a trigger on `table` at which `old.x` or `new.x` is no column of the trigger's row.
pub(super) fn table_columns(
    tokens: &Tokens<'_>,
    tree: &Tree<'_>,
    table: &Table,
    view: &View,
    limits: (&Arc<QueryCancellation>, &Budget),
) -> Result<HashSet<usize>, SqlError> {
    let mut found = HashSet::new();
    let scopes = scopes(tree);
    if !scopes.iter().flat_map(|scope| &scope.names).any(|name| tokens.is_any(*name, ROW_NAMES)) {
        return Ok(found);
    }
    let used = used_tables(view, tokens.source)?;
    let schema: Vec<String> =
        used.iter().filter_map(|name| view.schema_for_write(name)).map(|table| outline(table)).collect();
    for at in tokens.indexes().filter(|at| is_qualifier(tokens, *at)) {
        let name = tokens.name(at);
        let has_name = |scope: &Scope| scope.names.iter().any(|own| tokens.is_any(*own, &[&*name]));
        let mut enclosing = scopes.iter().rev().filter(|scope| scope.range.contains(&at));
        let is_column = if place(table, &tokens.name(at + 2)).is_err() {
            enclosing.any(has_name)
        } else if let Some(scope) = enclosing.next().filter(|scope| has_name(scope)) {
            let query = column_query(tokens, tree, scope, at);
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

/// The scopes of a statement, in the order in which they begin.
fn scopes(tree: &Tree<'_>) -> Vec<Scope> {
    let mut scopes = Vec::new();
    if let Root::Write(write) = tree.root {
        let written = |range: Range<usize>, from| Scope::new(range, Some(write.table), from);
        match write.action {
            Action::Insert { upserts, .. } => scopes.extend(upserts.iter().map(|own| written(own.range.clone(), &[]))),
            Action::Update { from, .. } => scopes.push(written(write.verb..write.tail.end, from)),
            Action::Delete => scopes.push(written(write.verb..write.tail.end, &[])),
        }
    }
    for query in tree.queries {
        for part in query.parts {
            let from = if let Core::Select(select) = part.core { select.from } else { &[] };
            // The last one also has the ORDER BY.
            scopes.push(Scope::new(part.range.start..query.range.end, None, from));
        }
        scopes.extend(query.limit.first().map(|limit| Scope::new(limit.range.start..query.range.end, None, &[])));
    }
    scopes.sort_by_key(|scope| scope.range.start);
    scopes
}

/// A statement that looks up the column at `at` in the tables of a scope alone, and reads nothing.
fn column_query(tokens: &Tokens<'_>, tree: &Tree<'_>, scope: &Scope, at: usize) -> String {
    let sources: Vec<String> = scope.sources.iter().map(|source| without_row(tokens, tree, source.clone())).collect();
    let mut query = format!("SELECT {} FROM {}", tokens.span(at..at + 3), sources.join(", "));
    for outer in tree.queries.iter().rev().filter(|outer| !outer.with.is_empty() && outer.range.contains(&at)) {
        query = format!("{} SELECT * FROM ({query})", without_row(tokens, tree, outer.with_range()));
    }
    format!("EXPLAIN {query}")
}

/// These tokens with null for each `old.x` and `new.x`.
fn without_row(tokens: &Tokens<'_>, tree: &Tree<'_>, range: Range<usize>) -> String {
    let derived = tree.derived_columns();
    let mut words = Vec::new();
    let mut at = range.start;
    while at < range.end {
        if is_qualifier(tokens, at) && tokens.kind(at + 2) != TK_STAR {
            words.push("NULL");
            if derived.contains(&at) {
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

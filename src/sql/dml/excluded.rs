//! `excluded.x` in an upsert of an exact table. For SQLite it is the new value itself: it has no collation, and stays
//! JSON if a JSON function has made it.
//!
//! Here the new row comes back into `DO UPDATE` as parameters, which lose the subtype by which SQLite tells JSON from
//! text. So the query for the new rows also returns the `subtype()` of those values, and the update calls `json()` where
//! there was one. Defaults are not covered.

use std::collections::BTreeMap;

use sqlite3_parser::dialect::TokenType::TK_DOT;

use crate::catalog::place;
use crate::errors::SqlError;
use crate::limits::Budget;
use crate::parse::Insert;
use crate::query::used_tables;
use crate::text::tree::{Arena, Core, Expr, ExprKind, Query, Root, Select, SetOperator};
use crate::text::{INPUT, Tokens};
use ddb_model::{Failure, Table, TriggerEvent};
use ddb_store::View;

/// The result for a value with a subtype. Its collation makes it equal to the empty text, so `DISTINCT` ignores it.
pub(super) const JSON_FLAG: &str = " ";

fn is_reference(tokens: &Tokens<'_>, at: usize) -> bool {
    tokens.is_any(at, &["excluded"]) && tokens.kind(at + 1) == TK_DOT && tokens.is_word(at + 2)
}

/// The position of the column that the `excluded.x` at this token names.
fn referenced_column(tokens: &Tokens<'_>, at: usize, table: &Table) -> Option<usize> {
    place(table, &tokens.name(at + 2)).ok()?
}

/// The positions of the columns of `excluded` in the clauses that could tell JSON from text.
pub(super) fn subtyped_columns(table: &Table, insert: &Insert, budget: &Budget) -> Result<Vec<usize>, Failure> {
    let mut columns = Vec::new();
    for (set, condition) in insert.upserts.iter().filter_map(|clause| clause.update.as_ref()) {
        let text = format!("{} {}", set.values, condition.as_deref().unwrap_or_default());
        let lower_case = text.to_ascii_lowercase();
        if table.is_exact() && (lower_case.contains("json") || lower_case.contains("subtype")) {
            let tokens = Tokens::new(&text, budget)?;
            let references = tokens.indexes().filter(|at| is_reference(&tokens, *at));
            columns.extend(references.filter_map(|at| referenced_column(&tokens, at, table)));
        }
    }
    columns.sort_unstable();
    columns.dedup();
    Ok(columns)
}

/// The query with each `excluded.x` in a call, so that the other side of a comparison decides the collation. The inputs
/// from `first_flag` on say whether the values of the `subtyped` columns are JSON.
pub(super) fn as_new_values(
    query: &str,
    table: &Table,
    subtyped: &[usize],
    first_flag: usize,
    budget: &Budget,
) -> Result<String, Failure> {
    let tokens = &Tokens::new(query, budget)?;
    let derived = Arena::new(budget).statement(tokens, tokens.indexes())?.derived_columns();
    let mut end = 0;
    Ok(tokens.rewrite(tokens.len(), |at| {
        if at < end {
            return Some(String::new());
        }
        if !is_reference(tokens, at) || derived.contains(&at) {
            return None;
        }
        end = at + 3;
        let value = tokens.span(at..end);
        Some(match referenced_column(tokens, at, table).and_then(|place| subtyped.binary_search(&place).ok()) {
            Some(flag) => format!(" iif(:{INPUT}{}, json({value}), {value})", first_flag + flag),
            None => format!(" ifnull({value}, NULL)"),
        })
    }))
}

/// The query for the new rows, with one more result for each of the values at `indexes`: whether it has a subtype.
/// `None` if none of them can have one. A row has `width` values.
pub(super) fn with_subtypes(
    view: &View,
    table: &Table,
    insert: &Insert,
    indexes: &[usize],
    width: usize,
    budget: &Budget,
) -> Result<Option<String>, SqlError> {
    let Some(text) = insert.rows.as_deref().filter(|_| !indexes.is_empty()) else { return Ok(None) };
    let tokens = Tokens::new(text, budget)?;
    let arena = Arena::new(budget);
    let Root::Query(query) = arena.statement(&tokens, tokens.indexes())?.root else { return Ok(None) };
    // A compound that compares its rows loses their subtypes.
    if query.parts.iter().any(|part| part.operator != SetOperator::UnionAll) {
        return Ok(None);
    }
    // In these cases SQLite first copies the rows to a temporary table, which keeps no subtypes.
    let is_single_row = matches!(query.parts, [only] if matches!(only.core, Core::Values([_])));
    let has_trigger = table.triggers().any(|trigger| trigger.event == TriggerEvent::Insert);
    if !is_single_row
        && (has_trigger || insert.dml.returning.is_some() || used_tables(view, text)?.contains(&table.name))
    {
        return Ok(None);
    }
    let mut memory = budget.empty();
    let mut suffixes = BTreeMap::new();
    let mut has_subtype = false;
    for (values, end) in value_lists(query) {
        let mut suffix = String::new();
        for index in indexes {
            let value = expression_at(&values, *index, width).filter(|value| !is_plain(value));
            has_subtype |= value.is_some();
            let flag = |value: &Expr<'_>| {
                format!(", iif(subtype({}), '{JSON_FLAG}', '') COLLATE RTRIM", tokens.span(value.range.clone()))
            };
            suffix += &value.map_or(", ''".into(), flag);
        }
        memory.grow(2 * (size_of::<String>() + suffix.len()))?;
        suffixes.insert(end - 1, suffix);
    }
    let extended = |at: usize| suffixes.get(&at).map(|suffix| format!("{}{suffix} ", tokens.text(at)));
    Ok(has_subtype.then(|| tokens.rewrite(tokens.len(), extended)))
}

/// The values of each row of `VALUES` and the results of each `SELECT`, with the token after them. `None` stands for a `*`.
fn value_lists<'t>(query: &Query<'t>) -> Vec<(Vec<Option<&'t Expr<'t>>>, usize)> {
    let mut lists = Vec::new();
    for part in query.parts {
        match part.core {
            Core::Values(rows) => {
                lists.extend(rows.iter().map(|row| (row.iter().map(Some).collect(), row[row.len() - 1].range.end)));
            }
            Core::Select(Select { results, .. }) => {
                let values = results.iter().map(|result| result.value.as_ref()).collect();
                lists.push((values, results[results.len() - 1].range.end));
            }
        }
    }
    lists
}

/// The expression for the value at `index` of `width`. `None` if a `*` stands for it.
fn expression_at<'t>(values: &[Option<&'t Expr<'t>>], index: usize, width: usize) -> Option<&'t Expr<'t>> {
    let from_start = values.iter().map_while(|value| *value).nth(index);
    from_start.or_else(|| values.iter().rev().map_while(|value| *value).nth(width - 1 - index))
}

/// Whether an expression is a literal or a parameter, which has no subtype.
fn is_plain(value: &Expr<'_>) -> bool {
    matches!(value.kind, ExprKind::Literal | ExprKind::Parameter)
}

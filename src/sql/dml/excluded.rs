//! `excluded.x` in an upsert of an exact table. For SQLite it is the new value itself: it has no collation, and stays
//! JSON if a JSON function has made it.
//!
//! Here the new row comes back into `DO UPDATE` as parameters, which lose the subtype by which SQLite tells JSON from
//! text. So the query for the new rows also returns the `subtype()` of those values, and the update calls `json()` where
//! there was one. Defaults are not covered.

use std::collections::BTreeMap;
use std::ops::Range;

use sqlite3_parser::dialect::TokenType::*;

use crate::catalog::place;
use crate::errors::SqlError;
use crate::limits::Budget;
use crate::parse::Insert;
use crate::query::used_tables;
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

/// The text with each `excluded.x` in a call, so that the other side of a comparison decides the collation. The inputs
/// from `first_flag` on say whether the values of the `subtyped` columns are JSON.
pub(super) fn as_new_values(tokens: &Tokens<'_>, table: &Table, subtyped: &[usize], first_flag: usize) -> String {
    let mut end = 0;
    tokens.rewrite(tokens.len(), |at| {
        if at < end {
            return Some(String::new());
        }
        if !is_reference(tokens, at) || tokens.names_derived_column(at) {
            return None;
        }
        end = at + 3;
        let value = tokens.span(at..end);
        Some(match referenced_column(tokens, at, table).and_then(|place| subtyped.binary_search(&place).ok()) {
            Some(flag) => format!(" iif(:{INPUT}{}, json({value}), {value})", first_flag + flag),
            None => format!(" ifnull({value}, NULL)"),
        })
    })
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
    let Some(lists) = value_lists(&tokens) else { return Ok(None) };
    // In these cases SQLite first copies the rows to a temporary table, which keeps no subtypes.
    let is_single_row = matches!(&lists[..], [only] if tokens.previous(only.start) == TK_LP);
    let has_trigger = table.triggers().any(|trigger| trigger.event == TriggerEvent::Insert);
    if !is_single_row
        && (has_trigger || insert.dml.returning.is_some() || used_tables(view, text)?.contains(&table.name))
    {
        return Ok(None);
    }
    let mut memory = budget.empty();
    let mut suffixes = BTreeMap::new();
    let mut has_subtype = false;
    for list in lists {
        let items: Vec<Range<usize>> = tokens.items(list.clone()).collect();
        let mut suffix = String::new();
        for index in indexes {
            let value = expression_at(&tokens, &items, *index, width).filter(|value| !is_plain(&tokens, value));
            has_subtype |= value.is_some();
            let flag = |value| format!(", iif(subtype({}), '{JSON_FLAG}', '') COLLATE RTRIM", tokens.span(value));
            suffix += &value.map_or(", ''".into(), flag);
        }
        memory.grow(2 * (size_of::<String>() + suffix.len()))?;
        suffixes.insert(list.end - 1, suffix);
    }
    let extended = |at: usize| suffixes.get(&at).map(|suffix| format!("{}{suffix} ", tokens.text(at)));
    Ok(has_subtype.then(|| tokens.rewrite(tokens.len(), extended)))
}

/// The values of each row of `VALUES`, and the results of each `SELECT`. `None` for a compound that compares its rows,
/// which loses their subtypes.
fn value_lists(tokens: &Tokens<'_>) -> Option<Vec<Range<usize>>> {
    let ends_results = |at: &usize| match tokens.kind(*at) {
        TK_FROM => tokens.previous(*at) != TK_DISTINCT,
        kind => matches!(kind, TK_WHERE | TK_GROUP | TK_HAVING | TK_ORDER | TK_LIMIT | TK_UNION),
    };
    let mut lists = Vec::new();
    let mut is_in_values = false;
    for at in tokens.top_level(tokens.indexes()) {
        match tokens.kind(at) {
            TK_EXCEPT | TK_INTERSECT => return None,
            TK_UNION if tokens.kind(at + 1) != TK_ALL => return None,
            TK_VALUES => is_in_values = true,
            TK_LP if is_in_values => lists.push(tokens.inside(at)?),
            TK_SELECT => {
                is_in_values = false;
                let start = at + 1 + usize::from(matches!(tokens.kind(at + 1), TK_DISTINCT | TK_ALL));
                let end = tokens.top_level(start..tokens.len()).find(ends_results).unwrap_or(tokens.len());
                lists.push(start..end);
            }
            _ => {}
        }
    }
    Some(lists)
}

/// The expression for the value at `index` of `width`, without its alias. `None` if a `*` stands for it.
fn expression_at(tokens: &Tokens<'_>, items: &[Range<usize>], index: usize, width: usize) -> Option<Range<usize>> {
    let is_star = |item: &Range<usize>| tokens.previous(item.end) == TK_STAR;
    let from_start = items.iter().take_while(|item| !is_star(item)).nth(index);
    let from_end = || items.iter().rev().take_while(|item| !is_star(item)).nth(width - 1 - index);
    let Range { start, end } = from_start.or_else(from_end)?.clone();
    let last = end.checked_sub(1)?;
    let is_name = tokens.kind(last) == TK_STRING
        || tokens.is_word(last) && !matches!(tokens.kind(last), TK_END | TK_ISNULL | TK_NOTNULL);
    let alias_tokens = match tokens.previous(last) {
        _ if last == start || !is_name => 0,
        TK_AS => 2,
        TK_RP | TK_END | TK_ID | TK_KEY | TK_NULL | TK_STRING | TK_BLOB | TK_INTEGER | TK_FLOAT | TK_VARIABLE => 1,
        _ => 0,
    };
    Some(start..end - alias_tokens)
}

/// Whether an expression is a literal or a parameter, which has no subtype.
fn is_plain(tokens: &Tokens<'_>, value: &Range<usize>) -> bool {
    value.len() == 1 && (tokens.kind(value.start) == TK_NULL || !tokens.is_word(value.start))
}

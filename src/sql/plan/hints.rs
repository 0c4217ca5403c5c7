//! What a plan has to know about a statement, and SQLite does not tell a virtual table.
//!
//! SQLite does not pass on the affinity of a comparison, which decides whether the text `'07'` equals 7. These hints
//! err towards reading more rows.

use std::collections::HashSet;
use std::sync::Arc;

use sqlite3_parser::dialect::TokenType::{
    TK_CAST, TK_COMMA, TK_DISTINCT, TK_DOT, TK_GROUP, TK_ID, TK_IN, TK_JOIN, TK_LIMIT, TK_LP, TK_OFFSET, TK_RP,
    TK_SELECT, TK_STAR, TK_VALUES,
};

use crate::text::{SimpleSelect, Tokens};
use crate::values::ComparedColumns;
use ddb_model::Table;

/// Facts about the text of a statement.
#[derive(Debug, Default)]
pub(crate) struct PlanHints {
    pub(crate) compared: ComparedColumns,
    /// After about how many ordered rows SQLite may stop.
    pub(crate) limit: Option<f64>,
    pub(crate) has_join: bool,
    /// The table and column of an `anti_join`.
    pub(crate) anti_join: Option<(u32, usize)>,
    pub(crate) groups_without_limit: bool,
    /// Whether a constant may come from a `CAST`, and so have an affinity, unlike a literal.
    pub(crate) casts_constants: bool,
    /// Whether a subquery may have `DISTINCT`. If a plan takes some columns of `(a, b) IN (SELECT DISTINCT …)`, SQLite
    /// drops the others from the subquery, so that its `LIMIT` counts other rows.
    pub(crate) has_distinct: bool,
    /// Whether rows that differ only in their ids give the same result as one of them.
    pub(crate) ignores_duplicates: bool,
    /// The lower-case names that seem to occur only before `<`, `BETWEEN` and their like.
    pub(crate) only_bounded: HashSet<String>,
    /// The lower-case columns in `(a, b) IN (SELECT …)`, and whether others may be there under another name.
    row_value_columns: HashSet<String>,
    has_unknown_row_value: bool,
}

impl PlanHints {
    /// The hints for a statement that uses these tables.
    pub(crate) fn new(tokens: &Tokens<'_>, tables: &[Arc<Table>], compared: ComparedColumns) -> PlanHints {
        let all = |kind| tokens.indexes().filter(move |at| tokens.kind(*at) == kind);
        let has = |kind| all(kind).next().is_some();
        let columns = std::cell::LazyCell::new(|| -> HashSet<String> {
            let declared = tables.iter().flat_map(|table| &table.columns);
            declared.map(|column| column.name.to_ascii_lowercase()).chain(["row_id".into()]).collect()
        });
        let name = |at: usize| tokens.name(at).to_ascii_lowercase();
        // SQLite replaces the columns of a subquery by their expressions, which may be constants.
        let has_subquery = all(TK_SELECT).nth(1).is_some() || has(TK_VALUES);
        let is_variable = |at: usize| match (tokens.kind(at), tokens.kind(at + 1)) {
            (kind, TK_LP) => kind == TK_ID,
            _ => !has_subquery && tokens.is_word(at) && columns.contains(&name(tokens.qualified_end(at))),
        };
        let mut hints = PlanHints {
            compared,
            limit: limit(tokens),
            has_join: has(TK_JOIN),
            anti_join: super::anti_join::find(tokens, tables),
            ignores_duplicates: ignores_duplicates(tokens),
            only_bounded: only_bounded(tokens),
            has_distinct: has(TK_DISTINCT),
            groups_without_limit: has(TK_GROUP) && !has(TK_LIMIT),
            casts_constants: all(TK_CAST).any(|at| tokens.kind(at + 1) == TK_LP && !is_variable(at + 2)),
            ..PlanHints::default()
        };
        for at in all(TK_IN).filter(|at| tokens.previous(*at) == TK_RP) {
            let Some(open) = tokens.enclosing(at - 1) else { continue };
            let row = tokens.without_parentheses(open..at);
            if tokens.previous(open) == TK_ID
                || tokens.items(row.clone()).count() < 2
                || is_literal_list(tokens, at + 1)
            {
                continue;
            }
            for item in tokens.items(row) {
                let last = tokens.qualified_end(item.start);
                if last + 1 == item.end && columns.contains(&name(last)) {
                    hints.row_value_columns.insert(name(last));
                } else {
                    hints.has_unknown_row_value = true;
                }
            }
        }
        hints
    }

    /// Whether a column may be part of a row value before `IN`. If a plan takes such a condition, SQLite checks it
    /// again without the affinity and collation of the other side, and drops rows that match.
    pub(crate) fn is_in_row_value(&self, column: &str) -> bool {
        self.has_unknown_row_value
            || !self.row_value_columns.is_empty() && self.row_value_columns.contains(&column.to_ascii_lowercase())
    }
}

/// Whether it is a `SELECT DISTINCT` or `GROUP BY` from one table, without ids and functions. SQLite always reports the id
/// as used. The text of a statement with views begins with theirs, and so is no simple query.
fn ignores_duplicates(tokens: &Tokens<'_>) -> bool {
    let may_differ = |at: usize| match tokens.kind(at) {
        TK_STAR => true,
        TK_LP => tokens.is_word(at - 1) && !tokens.is_any(at - 1, &["distinct", "where", "and", "or", "not", "in"]),
        _ => ["id", "row_id", "rowid", "_rowid_", "oid"].iter().any(|name| tokens.name(at).eq_ignore_ascii_case(name)),
    };
    SimpleSelect::parse(tokens).is_some_and(|select| tokens.kind(1) == TK_DISTINCT || !select.group.is_empty())
        && !tokens.indexes().any(may_differ)
}

fn only_bounded(tokens: &Tokens<'_>) -> HashSet<String> {
    let is_bounded = |at: &usize| {
        ["<", "<=", ">", ">=", "between"].iter().any(|sign| tokens.text(at + 1).eq_ignore_ascii_case(sign))
    };
    let words = || tokens.indexes().filter(|at| tokens.is_word(*at));
    let mut names: HashSet<String> =
        words().filter(is_bounded).take(16).map(|at| tokens.name(at).to_ascii_lowercase()).collect();
    // `*` reads them, and SQLite makes bounds of its own for a pattern.
    if tokens
        .indexes()
        .any(|at| tokens.kind(at) == TK_STAR && tokens.previous(at) != TK_LP || tokens.is_any(at, &["like", "glob"]))
    {
        names.clear();
    }
    names.retain(|name| words().all(|at| !tokens.is_any(at, &[name]) || is_bounded(&at)));
    names
}

/// The least limit with its offset, or 1 for the `min` or `max` of all rows.
fn limit(tokens: &Tokens<'_>) -> Option<f64> {
    const ASSUMED_LIMIT: f64 = 50.0;
    let number = |at: usize| tokens.text(at).parse().unwrap_or(ASSUMED_LIMIT);
    let has_groups = tokens.indexes().any(|at| tokens.kind(at) == TK_GROUP);
    let limits = tokens.indexes().filter_map(|at| match (tokens.kind(at), tokens.kind(at + 2)) {
        (TK_LIMIT, TK_OFFSET | TK_COMMA) => Some(number(at + 1) + number(at + 3)),
        (TK_LIMIT, _) => Some(number(at + 1).max(1.0)),
        _ => (!has_groups && tokens.kind(at + 1) == TK_LP && tokens.is_any(at, &["min", "max"])).then_some(1.0),
    });
    limits.reduce(f64::min)
}

/// Whether the parentheses at `open` hold only literals and parameters, which have no affinity.
fn is_literal_list(tokens: &Tokens<'_>, open: usize) -> bool {
    let is_literal = |at| !tokens.is_word(at) && tokens.kind(at) != TK_DOT || tokens.is_any(at, &["values", "null"]);
    tokens.inside(open).is_some_and(|mut list| list.all(is_literal))
}

//! Keeps comparisons of timestamps chronological where SQLite forgets the collation of their column.
//!
//! A column's collation does not pass through `max`, `coalesce`, `CASE`, `UNION` or a subquery, and loses to that of a
//! column on its left. One that is written out does not, so `COLLATE` is added there. It is also added to `'now'` where
//! that is compared with a date.

use std::collections::BTreeSet;
use std::sync::Arc;

use sqlite3_parser::dialect::TokenType;
use sqlite3_parser::dialect::TokenType::{
    TK_AND, TK_AS, TK_BETWEEN, TK_COLLATE, TK_COMMA, TK_DISTINCT, TK_ELSE, TK_END, TK_EQ, TK_FROM, TK_GE, TK_GROUP,
    TK_GT, TK_IN, TK_IS, TK_LE, TK_LP, TK_LT, TK_NE, TK_NOT, TK_OR, TK_ORDER, TK_RP, TK_SELECT, TK_STRING, TK_THEN,
    TK_UNION, TK_USING, TK_VARIABLE, TK_WHEN,
};

use super::column_types::ColumnTypes;
use super::lexer::Tokens;
use crate::values::moment::{COLLATION, is_relative};
use ddb_model::{ColumnType, Table};

/// What is added after a token. It is removed from the names of result columns.
pub(crate) const COLLATE: &str = " COLLATE [INSTANT]";

/// The warning for a statement to which it could not be added.
pub(crate) const COMPARED_AS_TEXT: &str =
    "a computed timestamp may be compared as text here; compare unixepoch(…, 'subsec') of both sides";

/// Functions that return one of their arguments.
const SELECTORS: [&str; 12] = [
    "min",
    "max",
    "coalesce",
    "ifnull",
    "nullif",
    "iif",
    "if",
    "lag",
    "lead",
    "first_value",
    "last_value",
    "nth_value",
];

/// How many tokens of an operand are looked at, so that the time stays linear.
const MAX_OPERAND_TOKENS: usize = 32;

/// Where a statement needs `COLLATE`.
#[derive(Default)]
pub(crate) struct Collated {
    /// The tokens after which it is added.
    pub(crate) after: BTreeSet<usize>,
    /// Whether it was left out where it may be needed, as for a name that is a timestamp in one table and a text in
    /// another.
    pub(crate) is_incomplete: bool,
}

fn is_comparison(kind: TokenType) -> bool {
    matches!(kind, TK_EQ | TK_NE | TK_LT | TK_LE | TK_GT | TK_GE | TK_IS | TK_BETWEEN)
}

/// Finds the places in a statement that uses these tables. `has_relative_time` says that a parameter is one.
pub(crate) fn collate(tokens: &Tokens<'_>, tables: &[Arc<Table>], has_relative_time: bool) -> Collated {
    let mut collated = Collated::default();
    let mut kinds = tables.iter().flat_map(|table| &table.columns).map(|column| column.kind);
    let is_chosen = |at| tokens.previous(at) == TK_COLLATE && tokens.is_any(at, &["binary"]);
    if !kinds.any(|kind| matches!(kind, ColumnType::Timestamp | ColumnType::Date)) || tokens.indexes().any(is_chosen) {
        return collated;
    }
    let mut types = ColumnTypes::new(tokens, tables);
    for at in tokens.indexes().filter(|at| tokens.is_word(*at)) {
        let end = selector(tokens, at).map_or(at + 1, |open| tokens.after(open));
        if tokens.kind(end) == TK_AS && tokens.kind(end + 2) != TK_RP {
            types.add_alias(at, end + 1);
        }
    }
    let has_union = tokens.indexes().any(|at| tokens.kind(at) == TK_UNION);
    for at in tokens.indexes() {
        let is_relative_time = match tokens.kind(at) {
            TK_STRING => is_relative(&tokens.name(at)),
            kind => kind == TK_VARIABLE && has_relative_time,
        };
        if is_relative_time && is_compared_with_time(tokens, &types, at) {
            collated.after.insert(at);
        } else if types.of(at).timestamp && !is_collated_by_user(tokens, at) {
            collated.add_timestamp(tokens, &types, at, has_union);
        }
    }
    collated
}

impl Collated {
    fn add_timestamp(&mut self, tokens: &Tokens<'_>, types: &ColumnTypes<'_>, at: usize, has_union: bool) {
        let (start, call) = (tokens.qualified_start(at), selector(tokens, at));
        let is_branch = matches!(tokens.previous(start), TK_THEN | TK_ELSE)
            && matches!(tokens.kind(at + 1), TK_WHEN | TK_ELSE | TK_END);
        let is_timestamp = |at: usize| types.of(at).timestamp && !types.of(at).text;
        let (left, list) = (left_operand(tokens, start), list_of(tokens, at));
        let is_on_the_right = left.is_some_and(|left| tokens.is_word(left) && !is_timestamp(left))
            || list.is_some_and(|open| left_operand(tokens, open).is_some());
        let may_be_united = has_union && (left.is_some() || is_comparison(tokens.kind(at + 1)));
        let (first, end) = call.map_or((start, at + 1), |open| (open - 1, tokens.after(open)));
        let own = (call.is_some() || is_branch || is_on_the_right || may_be_united).then_some(at);
        let mut places = own.into_iter().chain(scalar_subquery(tokens, first, end));
        // In these two lists, only the collation of the left side counts.
        self.is_incomplete |= list.is_some_and(|open| match tokens.previous(open) {
            TK_IN => !(2..=3).any(|back| is_timestamp(open.wrapping_sub(back))),
            kind => kind == TK_USING && (types.of(at).text || types.of(at).date),
        });
        if is_timestamp(at) {
            self.after.extend(places);
        } else {
            self.is_incomplete |= places.next().is_some();
        }
    }
}

/// Whether the condition with this token goes on to name a collation.
fn is_collated_by_user(tokens: &Tokens<'_>, at: usize) -> bool {
    (at..at + MAX_OPERAND_TOKENS)
        .take_while(|at| !matches!(tokens.kind(*at), TK_AND | TK_OR | TK_FROM | TK_GROUP | TK_ORDER))
        .any(|at| tokens.kind(at) == TK_COLLATE && !tokens.is_any(at + 1, &[COLLATION]))
}

/// Whether the value at `at` is compared with a date or timestamp, or with something that is computed from one.
fn is_compared_with_time(tokens: &Tokens<'_>, types: &ColumnTypes<'_>, at: usize) -> bool {
    let operand = match left_operand(tokens, at) {
        Some(last) if tokens.kind(last) == TK_RP => tokens.enclosing(last).unwrap_or(last)..last,
        Some(last) if tokens.kind(last) == TK_END => last.saturating_sub(3)..last,
        Some(last) => last..last + 1,
        None if !is_comparison(tokens.kind(at + 1)) => return false,
        None if tokens.kind(at + 3) == TK_LP => at + 2..tokens.after(at + 3),
        None => at + 2..tokens.after(tokens.qualified_end(at + 2)),
    };
    let mut result = operand.take(MAX_OPERAND_TOKENS).take_while(|at| tokens.kind(*at) != TK_FROM);
    result.any(|at| types.of(at).date || types.of(at).timestamp)
}

/// The `(` of the list of which the column at `at` is a whole item.
fn list_of(tokens: &Tokens<'_>, at: usize) -> Option<usize> {
    let is_item = matches!(tokens.previous(tokens.qualified_start(at)), TK_LP | TK_COMMA | TK_DISTINCT)
        && matches!(tokens.kind(at + 1), TK_RP | TK_COMMA);
    tokens.enclosing(at).filter(|open| is_item && tokens.kind(open + 1) != TK_SELECT)
}

/// The `(` of the selector of which the column at `at` is a whole argument.
fn selector(tokens: &Tokens<'_>, at: usize) -> Option<usize> {
    list_of(tokens, at).filter(|open| tokens.is_any(open.wrapping_sub(1), &SELECTORS))
}

/// The last token of what is compared with the operand that begins at `start`, if that is on the right.
fn left_operand(tokens: &Tokens<'_>, start: usize) -> Option<usize> {
    let before = start.checked_sub(1)?;
    let operator = match tokens.kind(before) {
        kind if is_comparison(kind) => before,
        TK_NOT if tokens.previous(before) == TK_IS => before - 1,
        TK_SELECT if tokens.previous(before) == TK_LP && tokens.previous(before - 1) == TK_IN => before - 2,
        TK_AND => {
            let last = before.checked_sub(1)?;
            let name = if tokens.kind(last) == TK_RP { tokens.enclosing(last)?.checked_sub(1)? } else { last };
            tokens.qualified_start(name).checked_sub(1).filter(|at| tokens.kind(*at) == TK_BETWEEN)?
        }
        _ => return None,
    };
    operator.checked_sub(if tokens.previous(operator) == TK_NOT { 2 } else { 1 })
}

/// The `)` of the subquery whose only result is `first..end`, if that is compared or selected from.
fn scalar_subquery(tokens: &Tokens<'_>, first: usize, end: usize) -> Option<usize> {
    let open = first.checked_sub(2).filter(|_| tokens.previous(first) == TK_SELECT && tokens.kind(end) == TK_FROM)?;
    let close = tokens.inside(open)?.end;
    let is_selected = tokens.previous(open) == TK_LP && tokens.is_any(open.wrapping_sub(2), &SELECTORS);
    (is_selected || left_operand(tokens, open).is_some() || is_comparison(tokens.kind(close + 1))).then_some(close)
}

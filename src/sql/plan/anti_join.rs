//! Recognizes `LEFT JOIN t ON t.c = u.d WHERE t.id IS NULL`, by which ORMs find rows without a match. The query discards
//! all matches, so a lookup in `t` can stop at its first.

use std::ops::Range;
use std::sync::Arc;

use ddb_model::{ColumnType, Table};
use sqlite3_parser::dialect::TokenType::*;

use crate::parse::conjuncts;
use crate::text::Tokens;
use crate::transaction::column_of;

/// The id of `t` and the position of `c`, which is an integer column, if the last join of a simple query is such a one.
pub(super) fn find(tokens: &Tokens<'_>, tables: &[Arc<Table>]) -> Option<(u32, usize)> {
    let kinds = |range: Range<usize>| range.map(|at| tokens.kind(at));
    let join = tokens.top_level(tokens.indexes()).filter(|at| tokens.kind(*at) == TK_JOIN).last()?;
    let side = join.checked_sub(1 + usize::from(tokens.is_any(join.wrapping_sub(1), &["outer"])))?;
    let on = (join + 2..join + 5).find(|at| tokens.kind(*at) == TK_ON)?;
    let is_simple = tokens.is_reliable
        && tokens.kind(0) == TK_SELECT
        && !(1..tokens.len()).any(|at| tokens.is_any(at, &["select", "values", "right", "full"]));
    let is_left = tokens.kind(side) == TK_JOIN_KW
        && tokens.is_any(side, &["left"])
        && !matches!(tokens.previous(side), TK_AS | TK_DOT);
    let has_one_equality = kinds(on + 1..on + 9).eq([TK_ID, TK_DOT, TK_ID, TK_EQ, TK_ID, TK_DOT, TK_ID, TK_WHERE]);
    if !(is_simple && is_left && has_one_equality && kinds(join + 1..on).all(|kind| matches!(kind, TK_ID | TK_AS))) {
        return None;
    }
    let table = tables.iter().find(|table| tokens.is_any(join + 1, &[&table.name]))?;
    let uses = tokens
        .indexes()
        .filter(|at| tokens.kind(at + 1) != TK_DOT && tokens.name(*at).eq_ignore_ascii_case(&table.name));
    let column =
        |at: usize| column_of(table, &tokens.name(at + 2)).ok().filter(|_| tokens.is_any(at, &[&tokens.name(on - 1)]));
    let joined = column(on + 1)
        .xor(column(on + 5))
        .filter(|place| table.columns[*place].kind.for_commands() == ColumnType::Int)?;
    let end = tokens
        .top_level(on..tokens.len())
        .find(|at| matches!(tokens.kind(*at), TK_GROUP | TK_HAVING | TK_ORDER | TK_LIMIT | TK_SEMI));
    let rejects_matches = |term: Range<usize>| {
        kinds(term.clone()).eq([TK_ID, TK_DOT, TK_ID, TK_IS, TK_NULL])
            && column(term.start).is_some_and(|place| place == joined || Some(place) == table.id_column())
    };
    (uses.count() == 1 && conjuncts(tokens, on + 9..end.unwrap_or(tokens.len())).into_iter().any(rejects_matches))
        .then_some((table.id, joined))
}

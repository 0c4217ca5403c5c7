//! What a plan has to know about a statement, and SQLite does not tell a virtual table.
//!
//! SQLite does not pass on the affinity of a comparison, which decides whether the text `'07'` equals 7. These hints
//! err towards reading more rows.

use std::collections::{BTreeMap, BTreeSet};

use super::choose_index::VtabColumn;
use crate::values::ComparedColumns;

/// What the analyzer has found in a statement and its views. A column follows the id of its table.
#[derive(Debug, Default)]
pub(crate) struct PlanHints {
    pub(crate) compared: ComparedColumns,
    /// After about how many ordered rows SQLite may stop.
    pub(crate) limit: Option<f64>,
    /// How many of those rows an `OFFSET` skips.
    pub(crate) offset: f64,
    /// Whether the statement is a query of the user, and no part of a write.
    pub(crate) is_query: bool,
    pub(crate) has_join: bool,
    pub(crate) has_one_table: bool,
    pub(crate) has_order_by: bool,
    /// Whether it calls `vector_top_k`, whose order a join by rowid has to keep.
    pub(crate) searches_vectors: bool,
    /// By the id of a table: whether its rows only go into counts, sums, `EXISTS` and their like.
    pub(crate) hides_order: BTreeMap<u32, bool>,
    /// The table and column of `LEFT JOIN t ON t.c = u.d WHERE t.id IS NULL`. The query discards all matches, so a
    /// lookup in `t` can stop at its first.
    pub(crate) anti_join: Option<(u32, usize)>,
    pub(crate) groups_without_limit: bool,
    /// Whether a constant may come from a `CAST`, and so have an affinity, unlike a literal.
    pub(crate) casts_constants: bool,
    /// Whether a subquery may have `DISTINCT`. If a plan takes some columns of `(a, b) IN (SELECT DISTINCT …)`, SQLite
    /// drops the others from the subquery, so that its `LIMIT` counts other rows.
    pub(crate) has_distinct: bool,
    /// Whether rows that differ only in their ids give the same result as one of them.
    pub(crate) ignores_duplicates: bool,
    /// The columns that occur only before `<`, `BETWEEN` and their like.
    pub(crate) only_bounded: BTreeSet<(u32, VtabColumn)>,
    /// The columns in `a IN (SELECT b COLLATE c …)`. SQLite reports the collation of `a`, but compares by `c`.
    pub(crate) with_collated_subquery: BTreeSet<(u32, VtabColumn)>,
    /// The columns in `(a, b) IN (SELECT …)`. If a plan takes such a condition, SQLite checks it again without the
    /// affinity and collation of the other side, and drops rows that match.
    pub(crate) row_value_columns: BTreeSet<(u32, VtabColumn)>,
}

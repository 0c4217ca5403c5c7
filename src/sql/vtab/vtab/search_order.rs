//! Keeps a table that is joined to `vector_top_k` in the inner loop, so that the nearest row comes first.
//!
//! The search claims to cost nothing. But for a small table or a selective filter the other order costs about as little, and
//! SQLite may take either.

use rusqlite::vtab::{IndexConstraintOp, IndexInfo};

use super::Tab;
use crate::plan::{PlanHints, VtabColumn};
use crate::vector::rowid_column;

const OUTER_LOOP_PENALTY: f64 = 1e6;

impl Tab {
    /// The factor for the cost of a plan. It is high if the table would precede one to which it is joined by its rowid.
    pub(super) fn search_order_penalty(&self, info: &IndexInfo, hints: &PlanHints) -> f64 {
        let is_rowid = |place| place == VtabColumn::RowId || Some(place) == rowid_column(&self.source.table);
        let is_outer_loop = || {
            info.constraints().any(|constraint| {
                !constraint.is_usable()
                    && constraint.operator() == IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_EQ
                    && self.place(constraint.column()).is_some_and(is_rowid)
            })
        };
        if hints.searches_vectors && is_outer_loop() { OUTER_LOOP_PENALTY } else { 1.0 }
    }
}

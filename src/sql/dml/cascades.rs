//! Tells from the schema whether a write can reach the tables that refer to its own.
//!
//! Most writes of an ORM cannot: they insert a row, or set columns that no key refers to. Their transaction need not lock
//! those tables, of which there may be hundreds.

use crate::catalog::place;
use crate::parse::{Assignments, OnClash, Statement};
use ddb_store::{StoreError, View};

impl Statement {
    /// Whether it may change or check rows of other tables than its own and that table's parents.
    pub(crate) fn may_cascade(&self, view: &View) -> Result<bool, StoreError> {
        let (dml, assignments): (_, Vec<&Assignments>) = match self {
            Statement::Insert(insert) => {
                let updates = insert.upserts.iter().filter_map(|upsert| upsert.update.as_ref());
                (&insert.dml, updates.map(|(assignments, _)| assignments).collect())
            }
            Statement::Update(update) => (&update.dml, vec![&update.set]),
            _ => return Ok(true),
        };
        let [table] = &view.named_ignoring_case(&dml.table)[..] else { return Ok(true) };
        let may_delete = matches!(OnClash::of(dml.on_clash, table), OnClash::Replace | OnClash::AsDeclared);
        if may_delete || table.has_triggers() || table.view().is_some() || table.full_text().is_some() {
            return Ok(true);
        }
        for name in assignments.iter().flat_map(|assignments| &assignments.columns) {
            // An unknown column fails when the statement runs.
            if view.concerns_children(table, place(table, name).unwrap_or(None))? {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

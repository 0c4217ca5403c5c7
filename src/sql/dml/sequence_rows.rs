//! The row in `sqlite_sequence` of an exact table that has used no id.
//!
//! ddb derives the counter from a table's ids, and lists it once that is positive. But SQLite adds the row at the end of the
//! first `INSERT`, even one without rows, and keeps it at 0 until it is deleted. Programs rely on that when they set the first id
//! with an `UPDATE`. So a table records whether it has such a row.

use std::sync::Arc;

use crate::catalog::ClusterCatalog;
use crate::catalog::generate::has_autoincrement;
use crate::errors::SqlError;
use crate::transaction::Executor;
use ddb_model::{EIGHTH_EDITION, ScriptStep, Table, Write};

impl Executor<'_> {
    /// Whether a table has to change so that it has such a row, or none.
    pub(super) fn changes_listing(&self, table: &Table, is_listed: bool) -> bool {
        let view = self.draft.before();
        table.is_exact()
            && table.has_sequence_row() != is_listed
            && has_autoincrement(table)
            && view.edition() >= EIGHTH_EDITION
            && !view.distribution(&table.name).is_hashed()
    }

    /// Adds or removes that row.
    pub(super) fn list_sequence(&mut self, table: &Arc<Table>, is_listed: bool) -> Result<(), SqlError> {
        if !self.changes_listing(table, is_listed)
            || is_listed && ClusterCatalog::sequence(&self.draft.view(), table)? > 0
        {
            return Ok(());
        }
        self.step(&table.name, Write::Step(ScriptStep::ListSequence { table: table.name.clone(), is_listed }))
    }
}

//! Counts the rows that a dry run changes through foreign keys and triggers.

use std::collections::BTreeMap;

use super::draft::Draft;
use crate::{StoreError, View};
use ddb_model::Write;

/// By table, the rows that are deleted, and those that are inserted or updated.
#[derive(Default)]
pub struct SideEffects(BTreeMap<String, [u64; 2]>);

impl SideEffects {
    /// Adds the changes of a draft in the tables that its reader may see.
    pub fn add_draft(&mut self, draft: &Draft) {
        let (view, counts) = (draft.view(), draft.changed_rows());
        for table in view.shown().filter(|table| !table.is_temporary()) {
            if let Some([deleted, written]) = counts.get(&table.id) {
                let sum = self.0.entry(table.name.clone()).or_default();
                *sum = [sum[0] + deleted, sum[1] + written];
            }
        }
    }

    /// Adds the changes that a write would make.
    pub fn add_write(&mut self, view: &View, write: &Write, now_ms: u64) -> Result<(), StoreError> {
        let mut draft = Draft::for_log(view)?;
        draft.catalog.counters.now_ms = now_ms;
        if draft.apply_whole(write)? {
            self.add_draft(&draft);
        }
        Ok(())
    }

    /// Leaves out rows that were changed directly.
    pub fn subtract(&mut self, table: &str, is_deletion: bool, rows: u64) {
        for (_, counts) in self.0.iter_mut().filter(|(name, _)| name.eq_ignore_ascii_case(table)) {
            let count = &mut counts[usize::from(!is_deletion)];
            *count = count.saturating_sub(rows);
        }
    }

    /// The warning that names each table with its count.
    pub fn warning(&self) -> Option<String> {
        let counts = self
            .0
            .iter()
            .flat_map(|(table, [deleted, written])| [("deletes", deleted, table), ("changes", written, table)]);
        let parts = counts.filter(|(_, rows, _)| **rows > 0);
        let parts = parts
            .map(|(verb, rows, table)| format!("{verb} {rows} row{} of {table}", if *rows == 1 { "" } else { "s" }));
        parts.reduce(|list, part| format!("{list}, {part}")).map(|list| format!("this also {list}"))
    }
}

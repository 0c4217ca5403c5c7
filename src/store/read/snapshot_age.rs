//! Compares the view of a long transaction with the current one: which tables have changed, and what the old view retains.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::View;
use crate::engine::MemTable;

impl View {
    /// Whether the tables of this name, in any case, may differ from those in an `earlier` view. The answer depends on when
    /// this node started, so apply must not use it.
    pub fn has_changed_since(&self, earlier: &View, name: &str) -> bool {
        let (tables, summary) = (self.named_ignoring_case(name), &self.snapshot().summary);
        tables != earlier.named_ignoring_case(name)
            || tables.iter().any(|table| summary.last_change(table.id) > earlier.revision())
    }

    /// Gives a script its revision if the script's tables are unchanged, so that apply has fewer changes to compare.
    pub fn advance_script(&self, script: &mut ddb_model::Script) {
        if script
            .seen
            .iter()
            .filter_map(|seen| seen.id)
            .all(|id| self.snapshot().summary.last_change(id) <= script.revision)
        {
            script.revision = script.revision.max(self.revision());
        }
    }

    /// The bytes of the changes since an `earlier` view, whose pages in the file cannot be reused while it exists.
    pub fn changed_bytes_since(&self, earlier: &View) -> u64 {
        self.snapshot().log.end().saturating_sub(earlier.snapshot().log.end())
    }

    /// For each of some earlier views, the memory that neither this view nor those before it keep.
    pub fn retained_bytes<'v>(&self, earlier: impl Iterator<Item = &'v View>) -> Vec<usize> {
        let mut counted: BTreeSet<_> = self.memtables().map(Arc::as_ptr).collect();
        let retained = |view: &View| {
            view.memtables().filter(|table| counted.insert(Arc::as_ptr(table))).map(|table| table.bytes()).sum()
        };
        earlier.map(retained).collect()
    }

    fn memtables(&self) -> impl Iterator<Item = &Arc<MemTable>> {
        let snapshot = self.snapshot();
        [&snapshot.active].into_iter().chain(&snapshot.sealed).chain(snapshot.written.iter())
    }
}

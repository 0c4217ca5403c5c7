//! What a view tells the code that runs triggers.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::{StoreError, View};
use ddb_model::{Table, Trigger, Write};

impl View {
    /// All triggers with their tables, whoever may read those.
    pub fn triggers(&self) -> impl Iterator<Item = (&Arc<Table>, &Arc<Trigger>)> {
        let tables = self.snapshot().summary.triggered.iter().filter_map(|name| self.schema_for_write(name));
        tables.flat_map(|table| table.triggers().map(move |trigger| (table, trigger)))
    }

    /// Whether any table has triggers.
    pub fn has_triggers(&self) -> bool {
        !self.snapshot().summary.triggered.is_empty()
    }

    /// Whether an update or deletion in a table may fire a trigger, also through foreign keys.
    pub fn reaches_triggers(&self, table: &str) -> Result<bool, StoreError> {
        let triggered = &self.snapshot().summary.triggered;
        if triggered.is_empty() || triggered.contains(table) {
            return Ok(!triggered.is_empty());
        }
        let mut names = BTreeSet::from([table.to_string()]);
        self.add_descendants(&mut names)?;
        Ok(names.iter().any(|name| triggered.contains(name)))
    }

    /// Whether there are views that would follow a rename of a table or of its columns. They all lie in shard 0.
    pub fn views_follow(&self, table: &str) -> bool {
        self.schema_for_write(table).is_some_and(|table| table.is_exact() && !table.is_temporary())
            && self.shard_id() == ddb_model::MAIN
            && !self.distribution(table).is_hashed()
            && self.all_views().any(|view| view.stored_setting().is_none())
    }

    /// Whether a command changes rows of a table that has triggers, or names that views have to follow.
    pub fn fires_triggers(&self, write: &Write) -> bool {
        let (triggered, mut fires) = (&self.snapshot().summary.triggered, false);
        match write {
            _ if write.changed_names().is_some_and(|table| self.views_follow(table)) => return true,
            _ if triggered.is_empty() || write.script().is_some() => {}
            Write::Continue { write, .. } => return self.fires_triggers(write),
            Write::Revert { .. } => {}
            write => write.each_row(&mut |table, _| fires |= triggered.contains(table)),
        }
        fires
    }
}

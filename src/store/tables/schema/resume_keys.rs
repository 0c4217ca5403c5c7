//! Enforces the foreign keys that release 0.7 has suspended, without a check of their rows.
//!
//! That happens when edition 8 begins, and whenever a table gets its name later: from a backup, a move or an undo of its
//! drop. A raise takes no revision, so the history has no record of it. The leader builds the index of a key afterwards;
//! until then, children are found by a scan.

use std::sync::Arc;

use crate::error::StoreError;
use crate::tables::apply::WriteExecutor;
use crate::tables::keys;
use crate::tables::records::{Progress, encode, encode_table};
use ddb_model::{ForeignKey, IndexState, is_hidden};

impl WriteExecutor<'_, '_> {
    /// Resumes the keys of all visible tables.
    pub(crate) fn resume_all_keys(&mut self) -> Result<(), StoreError> {
        let names: Vec<String> = self.catalog.tables.keys().filter(|name| !is_hidden(name)).cloned().collect();
        names.iter().try_for_each(|name| self.resume_keys(name))
    }

    /// Resumes the keys of one table, if the edition has begun.
    pub(crate) fn resume_keys(&mut self, name: &str) -> Result<(), StoreError> {
        let Some(before) = self.load(name)? else { return Ok(()) };
        if !self.catalog.edition.tolerates_old_orphans() || !before.foreign_keys().any(ForeignKey::is_suspended) {
            return Ok(());
        }
        let mut table = before.without_suspended_keys(true);
        // A key also works without its index. So that is only added if there is room, and nothing else changes.
        let mut indexed = table.clone();
        let has_room = table.awaited().is_none() && indexed.update_key_indexes(false).is_ok();
        if has_room && indexed.indexes.starts_with(&table.indexes) {
            table = indexed;
        }
        let file = self.batch.file();
        for index in &table.indexes[before.indexes.len()..] {
            debug_assert_eq!(index.state, IndexState::Building);
            self.batch.put(keys::build(table.id, index.id), encode(file, &Progress::default())?);
        }
        self.batch.put(keys::table(name), encode_table(file, &table)?);
        self.catalog.set_table(Arc::new(table));
        Ok(())
    }
}

//! The dropped tables that a view still has. `tables/schema/retained_tables` has the writes.

use ddb_model::Table;

use crate::engine::Snapshot;
use crate::tables::{decode_table, keys};
use crate::{StoreError, View};

/// The retained tables, each after the revision of its drop, oldest first.
pub(crate) fn retained_tables(snapshot: &Snapshot) -> Result<Vec<(u64, Table)>, StoreError> {
    let mut tables = Vec::new();
    for pair in snapshot.range(vec![keys::RETAINED], keys::end(&[keys::RETAINED]))? {
        let (key, record) = pair?;
        let invalid = || StoreError::damaged(snapshot.file(), "the key of a dropped table is invalid");
        tables.push((keys::change_revision(&key).ok_or_else(invalid)?, decode_table(snapshot.file(), &record)?));
    }
    Ok(tables)
}

impl View {
    /// The retained tables to purge so that the rest fit into `room` bytes beside the history. Later drops are kept first.
    pub fn retained_beyond(&self, room: u64) -> Result<Vec<(u64, Table)>, StoreError> {
        let (mut excess, mut room) = (Vec::new(), room.saturating_sub(self.history_size()?.bytes));
        for (dropped_at, table) in retained_tables(self.snapshot())?.into_iter().rev() {
            match room.checked_sub(self.bytes(&table, self.rows(&table)?)?) {
                Some(left) => room = left,
                None => excess.push((dropped_at, table)),
            }
        }
        Ok(excess)
    }

    /// Whether a table would be among those if it were dropped now.
    pub fn would_purge(&self, table: &Table, room: u64) -> Result<bool, StoreError> {
        Ok(self.bytes(table, self.rows(table)?)? > room.saturating_sub(self.history_size()?.bytes))
    }

    /// The revisions that dropped the retained tables of this name which the reader could read, oldest first.
    pub fn retained_drops(&self, name: &str) -> Result<Vec<u64>, StoreError> {
        let mut drops = Vec::new();
        for (dropped_at, table) in retained_tables(self.snapshot())? {
            if table.name == name && self.may_read_dropped(&table, dropped_at)? {
                drops.push(dropped_at);
            }
        }
        Ok(drops)
    }
}

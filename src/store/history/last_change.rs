//! Bounds the part of the history that concerns one table, so that a quiet table does not pay for busy ones.

use std::ops::Range;

use crate::tables::{decode, keys, row_revision};
use crate::{StoreError, View};
use ddb_model::Table;

/// The most bytes of rows and tombstones that are read to find the last change of a table.
const MAX_INSPECTED_BYTES: usize = 256 << 10;

impl View {
    /// The revisions of the history that may have changed the rows of a table: after `start`, up to `end`.
    pub(super) fn active_revisions(&self, table: &Table) -> Result<Range<u64>, StoreError> {
        let created = table.columns.iter().map(|column| column.since.saturating_sub(1)).min().unwrap_or(0);
        let end = match self.snapshot().schemas.values().find(|current| current.id == table.id) {
            Some(current) if self.snapshot().summary.last_changes.contains_key(&current.id) => {
                self.last_change(current)
            }
            // The node has started since the last change.
            Some(current) => self.newest_row(table.id)?.unwrap_or(u64::MAX).min(self.last_change(current)),
            None => self.dropped_at(table.id)?.unwrap_or(self.revision()),
        };
        Ok(self.oldest().max(created)..end)
    }

    /// A revision after which neither the rows nor the schema of a current table have changed.
    pub fn last_change(&self, table: &Table) -> u64 {
        self.snapshot().summary.last_change(table.id)
    }

    /// The revision that ended the last schema of a table which is gone.
    pub(super) fn dropped_at(&self, id: u32) -> Result<Option<u64>, StoreError> {
        let mut schemas = self.snapshot().range_back(keys::schema(id, 0), keys::schema(id, u64::MAX))?;
        Ok(schemas.next().transpose()?.and_then(|(key, _)| keys::schema_end(&key)))
    }

    /// The last revision that wrote or deleted a row of a small table; `None` for a large one.
    fn newest_row(&self, id: u32) -> Result<Option<u64>, StoreError> {
        let snapshot = self.snapshot();
        let mut newest = 0;
        let mut bytes = 0;
        for prefix in [keys::rows(id), keys::tombstone(id, &[])] {
            let end = keys::end(&prefix);
            for pair in snapshot.range(prefix, end)? {
                let (key, record) = pair?;
                newest = newest.max(match key[0] {
                    keys::TOMBSTONE => decode(snapshot.file(), &record)?,
                    _ => row_revision(snapshot.file(), &record)?,
                });
                bytes += key.len() + record.len();
                if bytes > MAX_INSPECTED_BYTES {
                    return Ok(None);
                }
            }
        }
        Ok(Some(newest))
    }
}

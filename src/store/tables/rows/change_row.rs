//! Changing rows: every insert, update and delete of a row goes through here.
//!
//! This keeps the row count, the indexes and the constraints consistent with the rows, so that no kind of write can forget them.

use std::sync::Arc;

use ddb_model::{Reason, RowKey, Table, TriggerEvent, Value, WriteCost, is_hidden};

use super::row_buffers::EncodedRow;
use crate::error::StoreError;
use crate::tables::apply::{ApplyError, WriteExecutor};
use crate::tables::change_log::LoggedRow;
use crate::tables::cost_meter::cost_of;
use crate::tables::records::{decode, decode_row, encode, encode_row, row_revision};
use crate::tables::{keys, limits};

/// What a write needs of the row that it changes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Wanted {
    Revision,
    Values,
}

/// What a write would make of a row, before any constraint is checked.
pub struct IntendedRow {
    /// Its table.
    pub table: Arc<Table>,
    /// Its key.
    pub key: RowKey,
    /// Whether it exists now.
    pub exists: bool,
    /// Its values; `None` if it is deleted.
    pub values: Option<Vec<Value>>,
}

/// An existing row.
#[derive(Default)]
pub(crate) struct Found {
    pub(crate) revision: u64,
    /// In the table's column order; empty if only the revision was wanted.
    pub(crate) values: Vec<Value>,
    /// The row's record if the change log needs it, otherwise empty.
    record: Vec<u8>,
    /// The length of its record.
    bytes: usize,
}

impl Found {
    /// Reads what is `wanted` from a row's record; keeps the record itself if the change log needs it.
    pub(super) fn read(
        &mut self,
        file: &str,
        table: &Table,
        wanted: Wanted,
        logs: bool,
        record: &[u8],
    ) -> Result<(), StoreError> {
        let kept = if logs { record } else { &[] };
        kept.clone_into(&mut self.record);
        self.bytes = record.len();
        self.revision = if wanted == Wanted::Revision {
            self.values.clear();
            row_revision(file, record)?
        } else {
            decode_row(file, table, record, &mut self.values, |_| true)?
        };
        Ok(())
    }
}

impl WriteExecutor<'_, '_> {
    /// Whether the change log records changes of this table's rows.
    pub(crate) fn logs(&self, table: &Table) -> bool {
        self.catalog.log.is_on() && !is_hidden(&table.name) && table.view().is_none()
    }

    /// Replaces the stored row `before` by the values `after`, which are in the table's column order; `None` means that
    /// there is no row. The values in `before` are only needed if `needs_values`. A refusal changes nothing.
    pub(crate) fn change_row(
        &mut self,
        table: &Arc<Table>,
        key: &RowKey,
        before: Option<&Found>,
        after: Option<&[Value]>,
    ) -> Result<(), ApplyError> {
        if let Some(intended) = &mut self.catalog.key_work.intended {
            intended.push(IntendedRow {
                table: table.clone(),
                key: key.clone(),
                exists: before.is_some(),
                values: after.map(<[Value]>::to_vec),
            });
            return Ok(());
        }
        self.check_triggers(table, TriggerEvent::of(before.is_some(), after.is_some()))?;
        let after = after.map(|values| self.with_generated(table, key, values)).transpose()?;
        let after = after.as_deref();
        let Some(links) = self.links(table)? else { return self.write_row(table, key, before, after) };
        self.all_or_nothing(|step| {
            step.write_row(table, key, before, after)?;
            step.follow_keys(&links, before.map(|row| (key, row.values.as_slice())), after.map(|values| (key, values)))
        })
    }

    /// Whether replacing a row of this table needs its old values.
    pub(super) fn needs_values(&mut self, table: &Arc<Table>) -> Result<bool, StoreError> {
        Ok(!table.has_no_entries() || table.has_rules() || self.links(table)?.is_some())
    }

    /// As `change_row`, without foreign keys. All checks that may refuse the change are made before anything changes.
    pub(crate) fn write_row(
        &mut self,
        table: &Arc<Table>,
        key: &RowKey,
        before: Option<&Found>,
        after: Option<&[Value]>,
    ) -> Result<(), ApplyError> {
        self.write_row_up_to(table, key, before, after, limits::MAX_ROW_BYTES)
    }

    /// As `write_row`, with another limit of its size.
    pub(crate) fn write_row_up_to(
        &mut self,
        table: &Arc<Table>,
        key: &RowKey,
        before: Option<&Found>,
        after: Option<&[Value]>,
        max_bytes: usize,
    ) -> Result<(), ApplyError> {
        self.batch.consume_budget(1)?;
        let mut encoded = std::mem::take(&mut self.batch.buffers.encoded);
        let EncodedRow { key: place, record, entries } = &mut encoded;
        keys::put_row(place, table.id, key);
        // As in SQLite, these come before unique values. Edition 2 has them in the other order, and no checks.
        let is_checked_first = table.is_exact() || table.checks().next().is_some();
        if let Some(values) = after.filter(|_| is_checked_first) {
            table.check_nulls(values)?;
            table.check_row(key, values)?;
        }
        self.index_changes(table, key, before.map(|before| before.values.as_slice()), after, entries)?;
        self.catalog.child_indexes.note_row(table, key);
        // A draft records nothing, but the write that it prepares will.
        let is_logged = self.catalog.key_work.is_draft || self.logs(table);
        let cost = |bytes: Option<usize>| {
            let change = is_logged.then(|| WriteCost::change(before.map_or(0, |row| row.bytes), bytes));
            WriteCost::pair(place.len() + bytes.unwrap_or(0)) + cost_of(&entries.list) + change.unwrap_or_default()
        };
        match after {
            Some(values) => {
                if !is_checked_first {
                    table.check_nulls(values)?;
                }
                encode_row(table, self.revision, values, record);
                if record.len() > max_bytes {
                    let (bytes, most) = (record.len() as u64, max_bytes as u64);
                    let (table, row_id) = (table.name.clone(), table.row_name(key, values));
                    return Err(Reason::RowTooLarge { table, row_id, bytes, most }.into());
                }
                self.catalog.meter.charge(cost(Some(record.len())))?;
                self.log_row(table, key, before, Some(record))?;
                self.batch.put(place, record);
                self.keep_number(table, values)?;
            }
            None => {
                self.catalog.meter.charge(cost(None))?;
                self.log_row(table, key, before, None)?;
                self.batch.delete(place);
            }
        }
        self.batch.change_all(&entries.list);
        self.batch.buffers.encoded = encoded;
        match (before, after) {
            (None, Some(_)) => self.catalog.count(self.batch.snapshot, &table.name, key, true)?,
            (Some(_), None) => {
                self.catalog.count(self.batch.snapshot, &table.name, key, false)?;
                self.keep_id(table, key)?;
            }
            _ => {}
        }
        Ok(())
    }

    /// Adds the change of a row to the change log. A deletion also leaves a tombstone with its revision.
    fn log_row(
        &mut self,
        table: &Table,
        key: &RowKey,
        before: Option<&Found>,
        after: Option<&[u8]>,
    ) -> Result<(), StoreError> {
        if !self.logs(table) {
            return Ok(());
        }
        let (file, key) = (self.batch.file(), key.0.as_slice());
        let mut tombstone = None;
        if after.is_none() {
            let place = keys::tombstone(table.id, key);
            // A tombstone from before the history may already have been removed on some replicas, so all of them ignore
            // it.
            let oldest = self.catalog.history.map_or(0, |history| history.oldest);
            let earlier = self.batch.look(&place, |record| decode(file, record))?;
            tombstone = Some(earlier.filter(|revision| *revision > oldest).unwrap_or(0));
            self.batch.put_aside(place, encode(file, &self.revision)?);
        }
        let before = before.map(|before| before.record.as_slice());
        self.catalog.log.row(LoggedRow { table: table.id, key, before, after, tombstone, expired: false });
        Ok(())
    }

    /// Runs `work` and checks the foreign keys; undoes all changes if it is refused. Within another such call it leaves that to the
    /// outer one, which is then refused as well.
    pub(crate) fn all_or_nothing<T>(
        &mut self,
        work: impl FnOnce(&mut Self) -> Result<T, ApplyError>,
    ) -> Result<T, ApplyError> {
        if self.batch.has_savepoint() {
            return work(self);
        }
        self.batch.savepoint();
        self.catalog.savepoint();
        let keys_before = self.catalog.meter.write.keys;
        let mut result = work(self);
        if result.is_ok() && !self.catalog.key_work.checks.is_empty() && !self.catalog.key_work.is_draft {
            result = self.check_keys(true).and(result);
        }
        let result = result.and_then(|done| self.charge_copied_pages(keys_before).map(|()| done));
        if result.is_ok() {
            self.batch.keep();
            self.catalog.keep();
        } else {
            self.batch.roll_back();
            self.catalog.roll_back();
        }
        result
    }
}

//! Reverts only the columns that an update has changed, and keeps what others have written to the row since.

use std::collections::BTreeMap;

use super::plan_memory::PlanMemory;
use super::precheck::UndoError;
use super::revert::{Revert, with_generated};
use super::select_changes::{RowHash, Survey, row_hash};
use crate::history::changes::Records;
use crate::history::lineage::primary_key;
use crate::tables::{Logged, decode, keys};
use crate::{StoreError, View};
use ddb_model::{RowKey, Table, Value};

#[derive(Clone)]
struct ColumnChange {
    place: usize,
    before: Value,
    after: Value,
}

/// What the selected updates have done to a row.
#[derive(Clone)]
pub(super) struct Update {
    /// The revision of the first one.
    revision: u64,
    /// The changed columns, and those of the primary key, which must stay as they are.
    columns: Vec<ColumnChange>,
}

impl Update {
    /// Returns `None` if the primary key has changed.
    pub(super) fn new(table: &Table, revision: u64, before: &[Value], after: &[Value]) -> Option<Update> {
        let key = primary_key(table);
        let mut columns = Vec::new();
        for (place, (before, after)) in before.iter().zip(after).enumerate() {
            let is_key = key.contains(&place);
            if is_key && before != after {
                return None;
            } else if is_key || before != after && table.generated(place).is_none() {
                columns.push(ColumnChange { place, before: before.clone(), after: after.clone() });
            }
        }
        Some(Update { revision, columns })
    }

    /// Adds a later update. Returns `None` if another write has changed one of the columns in between.
    pub(super) fn then(mut self, later: Update) -> Option<Update> {
        for change in later.columns {
            match self.columns.iter_mut().find(|own| own.place == change.place) {
                Some(own) if own.after == change.before => own.after = change.after,
                Some(_) => return None,
                None => self.columns.push(change),
            }
        }
        Some(self)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.columns.iter().all(|column| column.before == column.after)
    }

    pub(super) fn memory(&self) -> usize {
        let values: usize = self.columns.iter().map(|column| column.before.size() + column.after.size()).sum();
        self.columns.capacity() * size_of::<ColumnChange>() + values
    }

    /// Whether a row has the earlier values again.
    pub(super) fn is_reverted_in(&self, values: &[Value]) -> bool {
        self.columns.iter().all(|column| values[column.place] == column.before)
    }

    /// The position of the first column in which a row no longer has the value of the update.
    pub(super) fn overwritten_in(&self, values: &[Value]) -> Option<usize> {
        self.columns.iter().find(|column| values[column.place] != column.after).map(|column| column.place)
    }

    /// The values of a current row without the update; `None` if it was overwritten, or if this is another row.
    pub(super) fn merge(
        &self,
        view: &View,
        table: &Table,
        key: &RowKey,
        current: &[Value],
    ) -> Result<Option<Vec<Value>>, StoreError> {
        let snapshot = view.snapshot();
        let deleted_at = snapshot.look(&keys::tombstone(table.id, &key.0), |record| decode(snapshot.file(), record))?;
        // Triggers update an FTS5 document by deleting it and inserting it again.
        let is_another_row = deleted_at > Some(self.revision) && table.full_text().is_none();
        if is_another_row || self.overwritten_in(current).is_some() {
            return Ok(None);
        }
        let mut values = current.to_vec();
        for column in &self.columns {
            values[column.place].clone_from(&column.before);
        }
        Ok(Some(with_generated(table, key, values)))
    }
}

impl Revert {
    /// Reads the row again in a later view. Returns false, and changes nothing, if it has a conflict by now.
    pub(super) fn refresh(&mut self, latest: &View) -> Result<bool, StoreError> {
        let Revert { table, key, .. } = self;
        let now = latest.snapshot().schemas.get(&table.name);
        if now.is_none_or(|now| now.id != table.id || now.revision != table.revision) {
            // Apply refuses the write, and the undo plans again.
            return Ok(true);
        }
        let current = latest.row(table, key)?;
        if current.as_ref().map(|row| row.revision) == self.current.as_ref().map(|row| row.revision) {
            return Ok(true);
        }
        let Some((update, row)) = self.update.as_ref().zip(current) else { return Ok(false) };
        let Some(target) = update.merge(latest, table, key, &row.values)? else { return Ok(false) };
        self.current = Some(row);
        self.target = Some(target);
        Ok(true)
    }
}

/// The rows of the selected tables that undos have written since, with the last such revision. An interrupted undo
/// recognizes its rows by this, after the application has written them again.
pub(super) fn find_undone_rows(
    view: &View,
    survey: &Survey,
    memory: &mut PlanMemory<'_>,
) -> Result<BTreeMap<RowHash, u64>, UndoError> {
    let mut rows = BTreeMap::new();
    let Some(first) = survey.segments.first() else { return Ok(rows) };
    let mut records = Records::new(view.snapshot(), first.start)?;
    while let Some(record) = records.next()? {
        if !record.head.is_undo || survey.selector.has(record.head) {
            continue;
        }
        for change in record.iter(view.snapshot().file()) {
            if let Logged::Row(row) = change?
                && survey.tables.values().any(|table| table.id == row.table)
                && rows.insert(row_hash(row.table, row.key), record.head.revision).is_none()
            {
                memory.charge_items::<(RowHash, u64)>(1)?;
            }
        }
    }
    Ok(rows)
}

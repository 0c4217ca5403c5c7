//! Changes of column types in the store: checking all rows in steps, and rebuilding the indexes that contain a changed
//! column.
//!
//! A small table is done at once, within the write that asked for it. For larger ones the leader proposes the steps
//! (`Write::FitRows`), as for an index. In the meantime each write also updates the new indexes, so that they are
//! complete after the last step.

use std::sync::Arc;

use ddb_model::{Awaited, Effect, Reason, Retype, RowKey, Table, Thresholds, Unfit, Value};

use crate::tables::apply::{ApplyError, WriteExecutor};
use crate::tables::cost_meter::cost_of;
use crate::tables::indexes::{EntryChanges, STEP_BYTES};
use crate::tables::keys;
use crate::tables::records::{Progress, RowRecord, decode, encode};

/// The most rows checked within the write that changes a type. All replicas must use the same number.
const FIRST_ROWS: usize = 1_000;

/// Since edition 5, a step ends after this many bytes of index entries.
const STEP_ENTRY_BYTES: u64 = 8 << 20;

impl WriteExecutor<'_, '_> {
    /// Gives a table another schema as soon as all its rows fit it.
    pub(crate) fn await_rows(&mut self, before: &Table, after: Table) -> Result<Effect, ApplyError> {
        self.all_or_nothing(|step| {
            let changes_ttl = step.catalog.edition.changes_ttl_with_types() && after.ttl != before.ttl;
            let table = Arc::new(if changes_ttl { before.awaiting_with_ttl(after) } else { before.awaiting(after) });
            step.put_table(&before.name, Table::clone(&table))?;
            if step.look_at_rows(&table, FIRST_ROWS.min(Thresholds::current().batch_rows))? {
                return step.arrive(&table);
            }
            Ok(Effect::Altering(Table::clone(&table).with(Retype::default()).with_options(Vec::new())))
        })
    }

    /// Checks the next rows of a table whose types change. Ends the change after the last row, or at one that does not
    /// fit.
    pub(crate) fn fit_rows(&mut self, name: &str, rows: u32) -> Result<Effect, ApplyError> {
        let table = self.table(name)?;
        if table.unchecked().next().is_some() {
            return self.validate_step(&table, rows as usize);
        }
        match self.look_at_rows(&table, rows as usize) {
            Ok(false) => {}
            Ok(true) => drop(self.arrive(&table)?),
            Err(ApplyError::Rejected(why)) if table.awaited().is_some() => {
                for index in table.awaited().into_iter().flat_map(|next| next.new_indexes(&table)) {
                    self.batch.put(keys::dropped_index(table.id, index.id), Vec::new());
                }
                self.batch.delete(keys::types(table.id));
                self.put_table(name, table.stays(why))?;
            }
            Err(stop) => return Err(stop),
        }
        Ok(Effect::Built)
    }

    /// Puts the new schema into effect, as all rows fit.
    fn arrive(&mut self, table: &Table) -> Result<Effect, ApplyError> {
        self.batch.delete(keys::types(table.id));
        match table.arrived(self.revision) {
            Some(next) => self.put_table(&table.name, next),
            None => Err(Reason::TypesNotChanging { table: table.name.clone() }.into()),
        }
    }

    /// Checks more rows against the next schema and adds them to its new indexes; returns whether these were the last.
    fn look_at_rows(&mut self, table: &Arc<Table>, rows: usize) -> Result<bool, ApplyError> {
        let Some(next) = table.awaited() else {
            return Err(Reason::TypesNotChanging { table: table.name.clone() }.into());
        };
        let file = self.batch.file();
        let progress = self.batch.look(&keys::types(table.id), |record| decode::<Progress>(file, record))?;
        let mut progress = progress.unwrap_or_default();
        let prefix = keys::rows(table.id);
        let from = progress.after.as_ref().map_or(prefix.clone(), |last| [keys::row(table.id, last), vec![0]].concat());
        let found = self.batch.range(&from, &keys::end(&prefix), rows, STEP_BYTES)?;
        let mut is_last =
            found.len() < rows && found.pairs().map(|(_, record)| record.len()).sum::<usize>() < STEP_BYTES;
        let pairs_before = self.catalog.meter.write.pairs;
        for (place, record) in found.pairs() {
            if self.catalog.edition.limits_retype_entries()
                && self.catalog.meter.write.pairs - pairs_before > STEP_ENTRY_BYTES
            {
                is_last = false;
                break;
            }
            let key = keys::row_key(place);
            let values = RowRecord::read(file, table, record)?.values;
            let fitted = next.values(table, &values).map_err(|Unfit { column, kind, value }| Reason::RowUnfit {
                table: table.name.clone(),
                row_id: key.text(table),
                column,
                kind,
                value,
            })?;
            let mut entries = EntryChanges::default();
            self.new_entries(table, next, &key, None, Some(&fitted), &mut entries)?;
            self.catalog.meter.write += cost_of(&entries.list);
            self.batch.change_all(&entries.list);
            progress.rows += 1;
            progress.after = Some(key);
        }
        if !is_last {
            self.batch.put(keys::types(table.id), encode(file, &progress)?);
        }
        Ok(is_last)
    }

    /// Adds the changes that a changed row causes in the indexes of the next schema.
    pub(crate) fn awaited_changes(
        &self,
        table: &Table,
        key: &RowKey,
        before: Option<&[Value]>,
        after: Option<&[Value]>,
        changes: &mut EntryChanges,
    ) -> Result<(), ApplyError> {
        let Some(next) = table.awaited() else { return Ok(()) };
        // A row that did not fit is not in the indexes.
        let old = before.and_then(|values| next.values(table, values).ok());
        let new = after.map(|values| next.values(table, values)).transpose();
        let new = new.map_err(|Unfit { column, kind, value }| Reason::ValueUnfit {
            table: table.name.clone(),
            column,
            kind,
            value,
        })?;
        self.new_entries(table, next, key, old.as_deref(), new.as_deref(), changes)
    }

    fn new_entries(
        &self,
        table: &Table,
        next: &Awaited,
        key: &RowKey,
        before: Option<&[Value]>,
        after: Option<&[Value]>,
        changes: &mut EntryChanges,
    ) -> Result<(), ApplyError> {
        if let Some(values) = after {
            next.table().check_nulls(values)?;
        }
        for index in next.new_indexes(table) {
            self.index_change(next.table(), index, key, before, after, changes)?;
        }
        Ok(())
    }
}

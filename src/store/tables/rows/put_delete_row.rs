//! Applies the insert, update or delete of one row: checks its precondition, and fills in the defaults of a new row.

use std::sync::Arc;

use ddb_model::{Cell, Change, Effect, Precondition, PutMode, Reason, RowKey, Table, Value};

use super::change_row::{Found, Wanted};
use super::named_rows::Target;
use super::row_buffers::plain_value;
use crate::tables::apply::{ApplyError, WriteExecutor};
use crate::tables::records::assign;
use crate::tables::{keys, limits};

impl WriteExecutor<'_, '_> {
    pub(crate) fn put(
        &mut self,
        name: &str,
        row_id: &str,
        cells: &[(String, Cell)],
        mode: PutMode,
        when: Precondition,
    ) -> Result<Effect, ApplyError> {
        let table = self.table(name)?;
        let target = if mode != PutMode::Update && self.uses_names(&table) {
            self.target_by_name(&table, row_id, cells)?
        } else if let Some(key) = self.locate(&table, row_id)? {
            Target { key, name: row_id.into(), implied: Vec::new() }
        } else {
            limits::check_when(when, name, row_id, None)?;
            return Err(Reason::UpdatedNotFound { table: name.into(), row_id: row_id.into() }.into());
        };
        self.put_row(&table, &target, cells, mode, when)
    }

    pub(super) fn put_row(
        &mut self,
        table: &Arc<Table>,
        target: &Target,
        cells: &[(String, Cell)],
        mode: PutMode,
        when: Precondition,
    ) -> Result<Effect, ApplyError> {
        let (name, Target { key, name: row_id, .. }) = (&table.name, target);
        // A row that is replaced completely and is in no index need not be decoded. Without a condition or a change
        // log, it need not even be read.
        let wanted =
            if mode != PutMode::Update && !self.needs_values(table)? { Wanted::Revision } else { Wanted::Values };
        let is_unread = wanted == Wanted::Revision && when == Precondition::Always && !self.logs(table);
        let before = if is_unread && !self.catalog.key_work.is_draft {
            self.batch.has(&keys::row(table.id, key))?.then(Found::default)
        } else {
            let before = self.find(table, key, wanted)?;
            limits::check_when(when, name, row_id, before.as_ref().map(|before| before.revision))?;
            before
        };
        let exists = || Reason::RowExists { table: name.into(), row_id: row_id.into() }.into();
        let mut values = match (mode, &before) {
            (PutMode::Insert, Some(_)) if !table.is_exact() || self.is_command() => return Err(exists()),
            (PutMode::Update, None) => {
                return Err(Reason::UpdatedNotFound { table: name.into(), row_id: row_id.into() }.into());
            }
            (PutMode::Update, Some(before)) => self.copy_values(&before.values),
            (PutMode::Insert | PutMode::Replace, _) => table.defaults_at(self.catalog.counters.now_ms),
        };
        if mode != PutMode::Update {
            table.check_defaults(cells.iter().map(|(name, cell)| (name, cell)), false)?;
        }
        let given = cells.iter().filter(|(_, cell)| mode != PutMode::Update || !cell.is_default());
        let mut cells = fill_plain_cells(table, given, &mut values);
        if let Some(now_ms) = self.now_ms() {
            let kind = |name: &str| table.columns.iter().find(|column| column.name == name).map(|column| column.kind);
            cells.iter_mut().for_each(|(name, cell)| cell.set_time(now_ms, || kind(name)));
        }
        for (name, cell) in cells.iter_mut().filter(|_| table.is_exact() && self.is_command()) {
            *cell = self.read_input(table, table.column(name)?, std::mem::replace(cell, Cell::Exact(Value::Null)))?;
        }
        if self.catalog.edition.adds_decimals_exactly() {
            table.add_decimals(&mut cells, &values);
        }
        table.fill(&key.id(table), cells, &mut values)?;
        values = target.complete(values);
        if mode == PutMode::Insert && before.is_some() {
            return self.check_before_conflict(table, key, &values).and(Err(exists()));
        }
        if mode != PutMode::Update {
            self.fill_number(table, before.as_ref().map(|before| before.values.as_slice()), &mut values)?;
        }
        self.change_row(table, key, before.as_ref(), Some(&values))?;
        let ids = table.name_type();
        let effect = if before.is_some() { Effect::Updated(ids) } else { Effect::Inserted(ids) };
        self.batch.buffers.values = values;
        self.recycle(before);
        Ok(effect)
    }

    /// As in SQLite, the row of an exact table has to be valid before its rowid can conflict.
    pub(super) fn check_before_conflict(
        &mut self,
        table: &Arc<Table>,
        key: &RowKey,
        values: &[Value],
    ) -> Result<(), ApplyError> {
        if table.is_exact() {
            let values = self.with_generated(table, key, values)?;
            table.check_nulls(&values).and_then(|()| table.check_row(key, &values))?;
        }
        Ok(())
    }

    /// Changes a row that a search has found.
    pub(crate) fn change_by_stored_id(
        &mut self,
        table: &Arc<Table>,
        row_id: &str,
        change: &Change,
    ) -> Result<Effect, ApplyError> {
        let target = Target::by_row_id(table, row_id)?;
        match change {
            Change::Update(cells) => self.put_row(table, &target, cells, PutMode::Update, Precondition::Always),
            Change::Delete => self.delete_row(table, Some(target.key), row_id, Precondition::Always),
        }
    }

    pub(crate) fn delete(&mut self, name: &str, row_id: &str, when: Precondition) -> Result<Effect, ApplyError> {
        let table = self.table(name)?;
        self.delete_row(&table, self.locate(&table, row_id)?, row_id, when)
    }

    fn delete_row(
        &mut self,
        table: &Arc<Table>,
        key: Option<RowKey>,
        row_id: &str,
        when: Precondition,
    ) -> Result<Effect, ApplyError> {
        let name = &table.name;
        let old = key.as_ref().map_or(Ok(None), |key| self.find(table, key, Wanted::Values))?;
        limits::check_when(when, name, row_id, old.as_ref().map(|old| old.revision))?;
        let Some((key, old)) = key.zip(old) else {
            return Err(Reason::DeletedNotFound { table: name.into(), row_id: row_id.into() }.into());
        };
        self.change_row(table, &key, Some(&old), None)?;
        self.recycle(Some(old));
        Ok(Effect::Deleted(table.name_type()))
    }
}

/// Writes the cells that need no conversion into `values`, and returns the others. It stops at a cell that is out of the
/// columns' order, since that may be for the same column as an earlier one.
fn fill_plain_cells<'c>(
    table: &Table,
    mut cells: impl Iterator<Item = &'c (String, Cell)>,
    values: &mut [Value],
) -> Vec<(String, Cell)> {
    let mut others = Vec::new();
    let mut places = 0..table.columns.len();
    for named @ (name, cell) in cells.by_ref() {
        let Some(place) = places.find(|place| table.columns[*place].name == *name) else {
            others.push(named.clone());
            break;
        };
        match plain_value(table, place, cell) {
            Some(value) => assign(&mut values[place], value),
            None => others.push(named.clone()),
        }
    }
    others.extend(cells.cloned());
    others
}

//! Applies the insert, update or delete of one row: checks its precondition, and fills in the defaults of a new row.

use ddb_model::{Cell, Effect, Precondition, PutMode, Reason, RowKey};

use super::change_row::{Found, Wanted};
use crate::tables::apply::{ApplyError, WriteExecutor};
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
        let key = RowKey::new(&table, row_id)?;
        let place = keys::row(table.id, &key);
        // A row that is replaced completely and is in no index need not be decoded. Without a condition or a change
        // log, it need not even be read.
        let wanted =
            if mode != PutMode::Update && !self.needs_values(&table)? { Wanted::Revision } else { Wanted::Values };
        let (file, logs) = (self.batch.file(), self.logs(&table));
        let before =
            if wanted == Wanted::Revision && when == Precondition::Always && !logs && !self.catalog.key_work.is_draft {
                self.batch.has(&place)?.then(Found::default)
            } else {
                let before = self.batch.look(&place, |record| Found::read(file, &table, wanted, logs, record))?;
                limits::check_when(when, name, row_id, before.as_ref().map(|before| before.revision))?;
                before
            };
        let mut values = match (mode, &before) {
            (PutMode::Insert, Some(_)) => {
                return Err(Reason::RowExists { table: name.into(), row_id: row_id.into() }.into());
            }
            (PutMode::Update, None) => {
                return Err(Reason::UpdatedNotFound { table: name.into(), row_id: row_id.into() }.into());
            }
            (PutMode::Update, Some(before)) => before.values.clone(),
            (PutMode::Insert, None) | (PutMode::Replace, _) => table.defaults_at(self.catalog.counters.now_ms),
        };
        let mut cells = cells.to_vec();
        if mode == PutMode::Update {
            cells.retain(|(_, cell)| !cell.is_default());
        } else {
            table.check_defaults(cells.iter().map(|(name, cell)| (name, cell)), false)?;
        }
        if let Some(now_ms) = self.now_ms() {
            let kind = |name: &str| table.columns.iter().find(|column| column.name == name).map(|column| column.kind);
            cells.iter_mut().for_each(|(name, cell)| cell.set_time(now_ms, || kind(name)));
        }
        table.fill(&key.id(&table), cells, &mut values)?;
        if mode != PutMode::Update {
            self.fill_number(&table, before.as_ref().map(|before| before.values.as_slice()), &mut values)?;
        }
        self.change_row(&table, &key, before.as_ref(), Some(&values))?;
        let ids = table.ids();
        Ok(if before.is_some() { Effect::Updated(ids) } else { Effect::Inserted(ids) })
    }

    pub(crate) fn delete(&mut self, name: &str, row_id: &str, when: Precondition) -> Result<Effect, ApplyError> {
        let table = self.table(name)?;
        let key = RowKey::new(&table, row_id)?;
        let (file, logs) = (self.batch.file(), self.logs(&table));
        let find = |record: &[u8]| Found::read(file, &table, Wanted::Values, logs, record);
        let old = self.batch.look(&keys::row(table.id, &key), find)?;
        limits::check_when(when, name, row_id, old.as_ref().map(|old| old.revision))?;
        let Some(old) = old else {
            return Err(Reason::DeletedNotFound { table: name.into(), row_id: row_id.into() }.into());
        };
        self.change_row(&table, &key, Some(&old), None)?;
        Ok(Effect::Deleted(table.ids()))
    }
}

//! Checks the existing rows of a table for its new constraints, which hold for writes already.
//!
//! A small table is done within the write that adds them. For a larger one the leader proposes the steps
//! (`Write::FitRows`). If a row fails, the constraints are removed again, and the table keeps the reason.

use std::sync::Arc;

use crate::tables::apply::{ApplyError, WriteExecutor};
use crate::tables::indexes::STEP_BYTES;
use crate::tables::keys;
use crate::tables::records::{Progress, decode, decode_row, encode};
use crate::tables::rows::check_parent_key;
use ddb_model::{Effect, Index, IndexState, Reason, Table, Thresholds, Unchecked};

/// The most rows, and steps of `STEP_BYTES`, that one write checks or indexes. They are part of edition 3.
const MAX_ROWS_AT_ONCE: u64 = 10_000;
const MAX_STEPS_AT_ONCE: usize = 128;

impl WriteExecutor<'_, '_> {
    /// Builds the indexes that a small table has got since `before`, and checks its rows.
    pub(super) fn validate_at_once(&mut self, before: &Table) -> Result<(), ApplyError> {
        let name = &before.name;
        if self.row_count(name)? > MAX_ROWS_AT_ONCE.min(Thresholds::current().batch_rows as u64) {
            return Ok(());
        }
        self.validate_in_steps(name, MAX_STEPS_AT_ONCE, &before.indexes)
    }

    /// Builds the indexes of a table other than the `old` ones, and checks its rows, as far as this many steps get.
    pub(crate) fn validate_in_steps(&mut self, name: &str, steps: usize, old: &[Index]) -> Result<(), ApplyError> {
        let is_new = |index: &&Index| index.state == IndexState::Building && old.iter().all(|old| old.id != index.id);
        for _ in 0..steps {
            let table = self.table(name)?;
            if let Some(index) = table.indexes.iter().find(is_new) {
                self.build_index(name, &index.name, MAX_ROWS_AT_ONCE as u32)?;
                self.catalog.meter.check()?;
            } else if table.unchecked().next().is_some() {
                self.validate_rows(&table, MAX_ROWS_AT_ONCE as usize)?;
            } else {
                break;
            }
        }
        Ok(())
    }

    /// Checks the next rows, and removes the new constraints if one fails.
    pub(super) fn validate_step(&mut self, table: &Arc<Table>, rows: usize) -> Result<Effect, ApplyError> {
        match self.validate_rows(table, rows) {
            Err(ApplyError::Rejected(refusal)) => self.end_validation(table.without_unchecked().stays(refusal))?,
            result => result?,
        }
        Ok(Effect::Built)
    }

    fn validate_rows(&mut self, table: &Arc<Table>, rows: usize) -> Result<(), ApplyError> {
        let is_new = |name: &String| {
            table
                .unchecked()
                .any(|part| matches!(part, Unchecked::Constraint(own) | Unchecked::Enforcement(own) if own == name))
        };
        for index in table.indexes.iter().filter(|index| index.unique && is_new(&index.name)) {
            match &index.state {
                IndexState::Building => return Ok(()),
                IndexState::Refused(refusal) => return Err(refusal.clone().into()),
                IndexState::Ready | IndexState::Failed(_) => {}
            }
        }
        let all = self.links(table)?;
        let links: Vec<_> = all.iter().flat_map(|links| &links.parents).filter(|link| is_new(&link.key.name)).collect();
        links.iter().try_for_each(|link| check_parent_key(link))?;
        let (file, prefix) = (self.batch.file(), keys::rows(table.id));
        let mut progress =
            self.batch.look(&keys::types(table.id), |record| decode::<Progress>(file, record))?.unwrap_or_default();
        let from = progress.after.as_ref().map_or(prefix.clone(), |last| [keys::row(table.id, last), vec![0]].concat());
        let found = self.batch.range(&from, &keys::end(&prefix), rows, STEP_BYTES)?;
        if found.is_empty() {
            return self.end_validation(table.checked());
        }
        let mut values = Vec::new();
        for (place, record) in found.pairs() {
            let key = keys::row_key(place);
            decode_row(file, table, record, &mut values, |_| true)?;
            if let Err(refusal) = table.check_nulls(&values)
                && let Reason::NullValue { table: name, column } = refusal.reason().clone()
            {
                return Err(Reason::RowHasNull { table: name, column, row_id: self.name_of(table, &key)? }.into());
            }
            table.check_row(&key, &values)?;
            table.check_vectors(&key, &values)?;
            for link in &links {
                if self.batch.is_orphan(link, &key, &values)? {
                    return Err(self.violation(link, &key, false));
                }
            }
            (progress.rows, progress.after) = (progress.rows + 1, Some(key));
        }
        self.batch.put(keys::types(table.id), encode(file, &progress)?);
        Ok(())
    }

    fn end_validation(&mut self, mut table: Table) -> Result<(), ApplyError> {
        self.batch.delete(keys::types(table.id));
        table.revision = self.revision;
        self.put_table(&table.name.clone(), table).map(drop)
    }
}

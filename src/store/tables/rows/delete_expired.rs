//! Applies the deletion of expired rows: each is checked again, by the time in the log.

use ddb_model::{Effect, MAX_TRANSACTION_BYTES, Precondition};

use crate::tables::apply::{ApplyError, WriteExecutor};

impl WriteExecutor<'_, '_> {
    /// Deletes the given rows that exist and have expired. The leader found them by its own clock, so they are
    /// checked again.
    pub(crate) fn expire(&mut self, name: &str, row_ids: &[String]) -> Result<Effect, ApplyError> {
        let table = self.table(name)?;
        let now_ms = self.catalog.counters.now_ms;
        self.catalog.log.set_expiring(true);
        let expire_row = |step: &mut Self, row_id: &str| {
            let is_expired =
                step.whole_row(&table, row_id)?.is_some_and(|(row, _)| table.is_expired(&row.values, now_ms));
            if is_expired { step.delete(name, row_id, Precondition::Always).map(|_| 1) } else { Ok(0) }
        };
        let mut rows = 0;
        if self.links(&table)?.is_none() {
            rows = self.all_or_nothing(|step| row_ids.iter().map(|row_id| expire_row(step, row_id)).sum())?;
            return Ok(Effect::Changed { rows, through: None, last: true });
        }
        for row_id in row_ids {
            if self.catalog.log.written() >= MAX_TRANSACTION_BYTES {
                break;
            }
            self.begin_row()?;
            match expire_row(self, row_id) {
                Ok(deleted) => rows += deleted,
                // A row that a foreign key holds stays until it can go.
                Err(error) if error.is_of_data() => {}
                Err(ApplyError::Rejected(_)) if rows > 0 => break,
                Err(error) => return Err(error),
            }
        }
        Ok(Effect::Changed { rows, through: None, last: true })
    }
}

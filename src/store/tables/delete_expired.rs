//! Applies the deletion of expired rows: each is checked again, by the time in the log.

use crate::model::{Effect, Precondition};

use super::apply::{ApplyError, WriteExecutor};

impl WriteExecutor<'_, '_> {
    /// Deletes the given rows that exist and have expired. The leader found them by its own clock, so they are
    /// checked again.
    pub(super) fn expire(&mut self, name: &str, row_ids: &[String]) -> Result<Effect, ApplyError> {
        let table = self.table(name)?;
        let now_ms = self.catalog.counters.now_ms;
        self.catalog.log.expire();
        self.all_or_nothing(|step| {
            let mut rows = 0;
            for row_id in row_ids {
                let row = step.whole_row(&table, row_id)?;
                if row.is_some_and(|(row, _)| table.is_expired(&row.values, now_ms)) {
                    step.delete(name, row_id, Precondition::Always)?;
                    rows += 1;
                }
            }
            Ok(Effect::Changed { rows, through: None, last: true })
        })
    }
}

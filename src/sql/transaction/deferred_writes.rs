//! Makes the writes that the functions of an undo's script have asked for.

use super::executor::Executor;
use crate::errors::SqlError;
use crate::migration::DeferredWrite;
use ddb_model::Write;

impl Executor<'_> {
    pub(crate) fn apply_deferred_writes(&mut self) -> Result<(), SqlError> {
        let writes = std::mem::take(&mut *self.env.report.deferred_writes.lock());
        writes.into_iter().try_for_each(|write| match write {
            DeferredWrite::TurnOffKey { table, number } => {
                self.stop_enforcing(&*self.altered(&table)?, number.wrapping_sub(1))
            }
            DeferredWrite::Step(step) => self.step("", Write::Step(step)),
        })
    }
}

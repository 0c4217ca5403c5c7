//! Turns off one foreign key of a table, which no alteration does by itself.

use crate::errors::{SqlError, bad};
use crate::transaction::Executor;
use ddb_model::{Alteration, Constraint, ForeignKey, Table};

impl Executor<'_> {
    /// Turns off the key at this position, as `no-enforce` does. Those that follow are declared again too, because their
    /// order is visible.
    pub(crate) fn stop_enforcing(&mut self, child: &Table, position: usize) -> Result<(), SqlError> {
        let mut keys: Vec<ForeignKey> = child.foreign_keys().skip(position).cloned().collect();
        keys.first_mut().ok_or_else(|| bad("there is no such foreign key"))?.is_enforced = false;
        let drops = keys.iter().map(|key| Constraint::Drop(key.name.clone()));
        let additions = keys.iter().map(|key| {
            let columns = key.columns.iter().map(|id| child.column_name(*id).to_string()).collect();
            Constraint::AddForeignKey(key.with_columns(columns))
        });
        self.alter(&child.name, drops.chain(additions).map(Alteration::Constrain).collect())?;
        // The change has discarded the text of the declaration, which is still right.
        if let Some(source) = child.source() {
            self.set_source(source.clone())?;
        }
        self.reopen()
    }
}

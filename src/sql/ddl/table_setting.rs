//! Carries out the PRAGMAs for the settings of a table.

use crate::catalog::TableSetting;
use crate::errors::{SqlError, bad};
use crate::transaction::Executor;
use ddb_model::{Alteration, excerpt};

impl Executor<'_> {
    pub(super) fn set_table_setting(&mut self, setting: &TableSetting) -> Result<(), SqlError> {
        let table = self.altered(setting.table())?;
        match setting {
            TableSetting::Expiry { column, .. } => {
                self.alter(&table.name, vec![Alteration::Ttl { column: Some(column.clone()) }])
            }
            TableSetting::NoEnforce { columns, .. } => {
                let mut keys =
                    table.foreign_keys().enumerate().filter(|(_, key)| setting.exempts(&table, key)).peekable();
                if keys.peek().is_none() {
                    let columns = excerpt(columns, 80);
                    return Err(bad(&format!("table \"{}\" has no such foreign key on ({columns})", table.name)).into());
                }
                keys.try_for_each(|(position, _)| self.stop_enforcing(&*self.altered(&table.name)?, position))
            }
        }
    }
}

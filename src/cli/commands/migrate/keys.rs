//! Foreign keys that are not enforced, because a file declared them after `PRAGMA foreign_keys = OFF`.

use std::collections::HashSet;

use super::apply::{Migrator, query};
use super::files::Migration;
use super::remarks::Remarks;
use crate::commands::work::{self, Work};
use crate::error::CliError;
use ddb_model::{Alteration, Code, Constraint, placement_key};
use ddb_protocol::TableInfo;
use ddb_sql::Statements;

impl Migrator<'_> {
    async fn tables_with_unenforced_keys(&self) -> Result<Vec<TableInfo>, CliError> {
        let mut tables = self.client().tables().await?.tables;
        tables.iter_mut().for_each(|table| table.foreign_keys.retain(|key| !key.enforced));
        // Migrations always enforce the keys of an exact table, so a user has turned these off.
        tables.retain(|table| !table.foreign_keys.is_empty() && (self.enforce_keys || !table.exact));
        Ok(tables)
    }

    /// Enforces the keys that earlier runs have not. Tables that no file writes stay as they are: a restored copy must
    /// not follow the deletions of its parent.
    pub(super) async fn enforce_old_keys(&self, files: &[Migration], remarks: &mut Remarks) -> Result<(), CliError> {
        let tables = self.tables_with_unenforced_keys().await?;
        if tables.is_empty() {
            return Ok(());
        }
        let mut written = HashSet::new();
        for statements in files.iter().filter_map(|file| Statements::parse(&query(file.text.clone())).ok()) {
            written.extend(statements.written_tables().map(|name| placement_key(&name)));
        }
        for TableInfo { name, .. } in tables.iter().filter(|table| written.contains(&placement_key(&table.name))) {
            self.enforce(name).await.map_err(|error| {
                error.map_failure(|failure| {
                    failure.message = format!("cannot enforce the keys of table \"{name}\": {}", failure.message);
                    if failure.code == Code::ForeignKeyViolation {
                        failure.hint = Some("correct or delete the rows that PRAGMA foreign_key_check lists".into());
                    }
                })
            })?;
            remarks.notes.push(format!("enforced the foreign keys of table {name}"));
        }
        Ok(())
    }

    async fn enforce(&self, table: &str) -> Result<(), CliError> {
        let altered = self.client().alter_table(table, &[Alteration::Constrain(Constraint::Enforce)]).await?;
        if altered.type_change.is_none() {
            return Ok(());
        }
        let progress = |info: &TableInfo| match info.type_change.as_ref().map(|change| change.failure()) {
            None => Work::Ended(Ok(())),
            Some(Some(failure)) => Work::Ended(Err(failure.into())),
            Some(None) => Work::Goes(format!("checking the keys of table {table}")),
        };
        let still = format!("the keys of table {table} are still being checked");
        work::ended(self.context, table, still, progress).await.map(drop)
    }

    /// Names the keys that are not enforced. A failure to list them does not fail the run.
    pub(super) async fn key_warning(&self) -> Option<String> {
        let mut keys = Vec::new();
        for table in self.tables_with_unenforced_keys().await.ok()? {
            let names = table.foreign_keys.iter().map(|key| format!("\"{}\" of table \"{}\"", key.name, table.name));
            keys.extend(names);
        }
        let remedy = if self.enforces_keys() { "run" } else { "add --enforce-keys, or run" };
        (!keys.is_empty()).then(|| {
            format!("foreign keys are not enforced: {}; {remedy}: ddb table alter TABLE enforce", keys.join(", "))
        })
    }
}

//! The kind of the tables that a history of migrations makes.
//!
//! It is that of the table `ddb_migrations`, unless an index there names another. Unlike a column, an index leaves the rows as
//! scripts know them.

use super::apply::Migrator;
use super::files::Migration;
use crate::error::{CliError, exit, usage};
use ddb_model::{Code, IndexSpec, MIGRATIONS_TABLE, TableKind};
use ddb_sql::Statements;

/// Marks a history that has changed to exact tables after it began.
const EXACT_INDEX: &str = "exact_tables";
/// Marks a history that began with ddb's own tables, after a run for exact ones had left it empty.
const OWN_INDEX: &str = "ddb_own_tables";

impl Migrator<'_> {
    /// The kind of tables that earlier runs have chosen.
    pub(super) async fn recorded_kind(&self) -> Result<TableKind, CliError> {
        let table = self.client().linearizable().schema(MIGRATIONS_TABLE).await?;
        let has_index = |name: &str| table.indexes.iter().any(|index| index.name == name);
        let is_exact = has_index(EXACT_INDEX) || table.sqlite_types && !has_index(OWN_INDEX);
        Ok(if is_exact { TableKind::Exact } else { TableKind::Ddb })
    }

    /// Makes later runs keep the kind of this one.
    pub(super) async fn record_kind(&self) -> Result<(), CliError> {
        if !self.recorded_kind().await.is_ok_and(|kind| kind != self.kind) {
            return Ok(());
        }
        let name = if self.kind == TableKind::Exact { EXACT_INDEX } else { OWN_INDEX };
        let index = IndexSpec { name: Some(name.into()), columns: vec!["applied_at".into()], unique: false };
        match self.client().create_index(MIGRATIONS_TABLE, &index).await.map_err(CliError::from) {
            Err(error) if error.is_outage() || error.exit() == exit::UNKNOWN => Err(error),
            // Another job was faster, or this user may only write rows.
            _ => Ok(()),
        }
    }

    /// Refuses a file that would convert the values of an exact table, only because the history makes ddb's own tables.
    pub(super) async fn check_rebuilds(&self, file: &Migration, statements: &Statements) -> Result<(), CliError> {
        if self.kind == TableKind::Exact || self.is_kind_chosen {
            return Ok(());
        }
        for name in statements.rebuilt_tables() {
            match self.client().linearizable().schema(name).await {
                Ok(table) if table.exact => {
                    return Err(usage(
                        format!(
                            "{} rebuilds the exact table \"{name}\", and this history makes ddb's own tables",
                            file.path
                        ),
                        "keep it exact with --sqlite-types=exact, or convert its values with --sqlite-types=off",
                    ));
                }
                Err(error) if !error.has_code(Code::TableNotFound) => return Err(error.into()),
                _ => {}
            }
        }
        Ok(())
    }
}

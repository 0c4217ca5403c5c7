//! Keeps a restore from taking the name of a vector index. A search names no table, so it would then find other rows.

use std::collections::BTreeSet;
use std::sync::Arc;

use tokio::time::Instant;

use super::restore_options::RestoreOptions;
use crate::session::Session;
use ddb_model::{Code, Failure, Table};
use ddb_sql::find_vector_indexes;

impl Session {
    /// Refuses a backup with these schemas if a table that stays has a vector index with the name of a restored one.
    #[crate::boxed]
    pub(super) async fn check_vector_index_names(
        &self,
        schemas: &[Arc<Table>],
        dropped: &[String],
        options: &RestoreOptions,
        deadline: Instant,
    ) -> Result<(), Failure> {
        let is_restored = |table: &&Arc<Table>| table.has_vector_index() && options.name(&table.name).is_some();
        let restored: Vec<Arc<Table>> = schemas.iter().filter(is_restored).map(|table| options.schema(table)).collect();
        if restored.is_empty() {
            return Ok(());
        }
        let mut kept: Vec<Arc<Table>> = self.read_latest(deadline).await?.privileged().shown().cloned().collect();
        // As for `CREATE INDEX`, a shard that is down does not count.
        if let Some(remote) = self.remote_schemas(deadline).await? {
            kept.extend_from_slice(&remote.tables);
        }
        let replaced = schemas.iter().filter_map(|table| options.name(&table.name));
        let removed: BTreeSet<&str> = replaced.chain(dropped.iter().map(String::as_str)).collect();
        kept.retain(|table| table.has_vector_index() && !removed.contains(table.name.as_str()));
        for table in &restored {
            for (index, _) in table.vector_indexes() {
                let name = table.declared_index_name(index).unwrap_or(&index.name);
                if let Some(other) = find_vector_indexes(&kept, name).pop() {
                    let message = format!(
                        "table \"{}\" already has a vector index \"{name}\"; nothing was restored",
                        other.table.name
                    );
                    let hint = "restore the table under another name with --as, or drop that index first";
                    return Err(Failure::new(Code::IndexExists, message).hint(hint));
                }
            }
        }
        Ok(())
    }
}

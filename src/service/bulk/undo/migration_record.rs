//! Finds the record of a migration that ran in another shard than `ddb_migrations`. An undo cannot remove it.
//!
//! `ddb migrate` writes such a record as a continuation of the migration's command.

use std::time::Duration;

use tokio::time::Instant;

use crate::session::Session;
use ddb_model::{Actor, Failure, MIGRATIONS_TABLE, Value, shell_word};
use ddb_protocol::Undo;
use ddb_shards::calls;
use ddb_store::{StoreError, View};

/// How long an undo waits for the shard of the records, which it does not need otherwise.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);

calls! {
    /// Asks for the migration whose record was written after a command, as a part of it.
    pub(crate) FindMigration = "find-migration" { actor: Actor, command: u64 } -> Option<String>;
}

fn find_record(view: &View, command: u64) -> Result<Option<String>, StoreError> {
    let Ok(table) = view.table(MIGRATIONS_TABLE) else { return Ok(None) };
    let Some(id) = table.columns.iter().position(|column| column.name == "id") else { return Ok(None) };
    for row in view.scan(&table, None) {
        let (_, row) = row?;
        if row.revision > command.max(view.oldest())
            && let Some(Value::Text(name)) = row.values.get(id)
        {
            let written = view.changes(row.revision - 1, |_| false)?.without_values().next().transpose()?;
            if written.is_some_and(|written| written.revision == row.revision && written.command == command) {
                return Ok(Some(name.clone()));
            }
        }
    }
    Ok(None)
}

impl Session {
    pub(crate) async fn find_migration(
        &self,
        call: FindMigration,
        deadline: Instant,
    ) -> Result<Option<String>, Failure> {
        let FindMigration { actor, command } = call;
        let view = self.on_behalf_of(actor).read_latest(deadline).await?;
        self.group().read_blocking(move || find_record(&view, command)).await
    }

    /// The warning if an undo reverts a migration whose record stays.
    #[crate::boxed]
    pub(super) async fn migration_warning(&self, undo: &Undo) -> Option<String> {
        let shards = &self.service.shards;
        let shard = shards.local()?.map.distribution(MIGRATIONS_TABLE).first();
        let command = undo.revision?;
        let call = FindMigration { actor: self.requester.actor.clone(), command };
        let name = shell_word(&shards.call(shard, &call, Instant::now() + LOOKUP_TIMEOUT).await.ok()??);
        Some(format!("migration {name} stays recorded; after the undo, run: ddb delete {MIGRATIONS_TABLE} {name}"))
    }
}

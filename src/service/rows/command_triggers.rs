//! Runs the triggers of commands. Such a write is replaced by a script, which runs again after a conflict.

use std::collections::BTreeSet;
use std::sync::Arc;

use tokio::time::Instant;

use crate::session::{Sender, Session};
use crate::sql::sql_failure;
use crate::transactions::{COMMIT_MARGIN, Runs, retries_exhausted, run_blocking};
use ddb_model::{Answer, Distribution, Failure, IdempotencyKey, MAIN, Need, Reason, Refusal, TableRight, Write};
use ddb_replication::ReadWant;
use ddb_sql::{CommandOutput, NewIds, run_with_triggers};
use ddb_store::View;
use ddb_world::time_uuids;

/// Refuses tables that a move or a restore has closed, and may have replaced by now. Apply cannot do that for a script that
/// only stores a refusal, because it names no table.
fn check_not_closed(view: &View, tables: &[String]) -> Result<(), Failure> {
    let Some(local) = view.shard() else { return Ok(()) };
    match tables.iter().find(|name| local.map.is_closed(name) && !view.named_ignoring_case(name).is_empty()) {
        Some(table) => Err(Refusal::from(Reason::WrongShard { table: table.clone() }).into()),
        None => Ok(()),
    }
}

impl Session {
    async fn run_as_script(&self, view: View, write: Arc<Write>, deadline: Instant) -> Result<CommandOutput, Failure> {
        let remote = if write.changed_names().is_some() { self.remote_schemas(deadline).await? } else { None };
        let now_ms = self.group().leaders_time_ms();
        let ids = NewIds::new(time_uuids(now_ms));
        let output = run_blocking(self, 0, deadline, move |cancellation| {
            run_with_triggers(&view, &write, (now_ms, ids), remote, cancellation)
        });
        output.await?.map_err(|error| sql_failure(error, self.group()))
    }

    /// Refuses a command that changes names which views use, unless these can follow.
    #[crate::boxed]
    pub(crate) async fn check_views(&self, write: &Write, key: Option<&str>, deadline: Instant) -> Result<(), Failure> {
        let Some(name) = write.changed_names() else { return Ok(()) };
        let view = self.read_latest(deadline).await?;
        if !view.schema_for_write(name).is_some_and(|table| table.is_exact()) {
            return self.check_rename(view, write.clone(), deadline).await;
        } else if !self.is_sharded() || view.distribution(name) == Distribution::whole(MAIN) {
            return Ok(());
        }
        let shards = &self.service.shards;
        shards.refresh(deadline).await?;
        if self.group().local().views().next().is_none() {
            return Ok(());
        }
        let Err(refusal) = self.run_as_script(view, Arc::new(write.clone()), deadline).await?.answer else {
            return Ok(());
        };
        // Apply finds all other refusals, and answers a retry.
        let is_for_apply = !matches!(refusal.reason(), Reason::TriggerFailed { .. })
            || shards.stored_answer(&self.requester.actor, key.map(String::from), deadline).await?.is_some();
        if is_for_apply { Ok(()) } else { Err(refusal.into()) }
    }

    /// The same for a table that is not exact.
    async fn check_rename(&self, mut view: View, write: Write, deadline: Instant) -> Result<(), Failure> {
        // Apply refuses that, and must not be preceded by an error that tells of the table.
        if view.check(Need::Table(TableRight::Schema, write.changed_names().unwrap_or_default())).is_err() {
            return Ok(());
        } else if self.is_sharded() && view.shard_id() != MAIN {
            self.service.shards.refresh(deadline).await?;
            view = self.read_latest(deadline).await?;
        }
        let check =
            run_blocking(self, 0, deadline, move |cancellation| ddb_sql::check_rename(&view, &write, cancellation));
        check.await?.map_err(|error| sql_failure(error, self.group()))
    }

    /// Replicates a write with what its triggers do. After conflicts, other writes to its tables wait for it.
    #[crate::boxed]
    pub(crate) async fn propose_with_triggers(
        &self,
        sender: Sender<'_>,
        write: &Write,
        key: Option<&IdempotencyKey>,
        deadline: Instant,
    ) -> Answer {
        let (Sender::Client(requester) | Sender::OtherShard(requester)) = sender;
        self.service.auth.check_write(requester, write).await?;
        let write = Arc::new(write.clone());
        let mut tables = BTreeSet::new();
        write.each_table(|_, table| _ = tables.insert(table.to_lowercase()));
        let own_tables: Vec<String> = tables.iter().cloned().collect();
        let mut runs = Runs::default();
        loop {
            let run = Box::pin(async {
                let view = self.service.read(requester, ReadWant::default(), deadline).await?;
                check_not_closed(&view, &own_tables)?;
                let script = self.run_as_script(view, write.clone(), deadline).await?.write;
                script.each_table(|_, table| _ = tables.insert(table.to_lowercase()));
                Ok::<_, Failure>(self.propose_as_is(sender, &script, key, deadline).await)
            });
            let answer = runs.attempt(self, &own_tables, deadline, run).await?;
            match answer {
                Err(failure) if matches!(failure.reason(), Some(Reason::ReadChanged {} | Reason::ReadTooOld {})) => {
                    runs.record_conflict(&failure, false);
                    runs.tables.append(&mut tables);
                }
                answer => return answer,
            }
            if Instant::now() + COMMIT_MARGIN > deadline {
                return Err(retries_exhausted());
            }
        }
    }
}

//! Runs the triggers of commands. Such a write is replaced by a script, which runs again after a conflict.

use std::collections::BTreeSet;
use std::sync::Arc;

use tokio::time::Instant;

use crate::session::{Sender, Session};
use crate::sql::sql_failure;
use crate::transactions::{COMMIT_MARGIN, Runs, retries_exhausted, run_blocking};
use ddb_model::{Answer, Failure, IdempotencyKey, Reason, Write};
use ddb_replication::ReadWant;
use ddb_sql::{NewIds, run_with_triggers};
use ddb_world::time_uuids;

impl Session {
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
                let (write, now_ms) = (write.clone(), self.group().leaders_time_ms());
                let ids = NewIds::new(time_uuids(now_ms));
                let output = run_blocking(self, 0, deadline, move |cancellation| {
                    run_with_triggers(&view, &write, (now_ms, ids), cancellation)
                });
                let script = output.await?.map_err(|error| sql_failure(error, self.group()))?.write;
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

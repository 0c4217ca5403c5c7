//! Runs the triggers of commands. Such a write is replaced by a script, which runs again after a conflict.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use crate::Session;
use crate::session::Sender;
use crate::sql::sql_failure;
use crate::transaction::run_blocking;
use crate::transaction_retry::{COMMIT_MARGIN, OPTIMISTIC_RUNS, retries_exhausted};
use ddb_model::{Answer, Applied, Failure, IdempotencyKey, Reason, Write};
use ddb_replication::{HoldScope, ReadWant};
use ddb_sql::{CommandOutput, NewIds, QueryCancellation, SqlError, run_with_triggers};
use ddb_store::{StoreError, View};
use ddb_world::time_uuids;

/// The time for the triggers of a write that is only tried, or has no client.
const TRIAL_TIMEOUT: Duration = Duration::from_secs(30);

/// Whether apply has refused a write because of its triggers.
pub(crate) fn lacks_triggers(answer: &Answer) -> bool {
    answer.as_ref().is_err_and(|failure| matches!(failure.reason(), Some(Reason::TriggersNotRun {})))
}

/// Makes a script of a write, on this thread.
pub(crate) fn expand(view: &View, write: &Write, now_ms: u64) -> Result<CommandOutput, SqlError> {
    run_with_triggers(
        view,
        write,
        (now_ms, NewIds::new(time_uuids(now_ms))),
        &Arc::new(QueryCancellation::new(TRIAL_TIMEOUT)),
    )
}

/// The answer that a write would get, with its triggers. It blocks.
pub(crate) fn dry_run_write(view: &View, write: &Write, now_ms: u64) -> Result<Answer, StoreError> {
    let answer = view.dry_run_write(write, now_ms)?;
    match lacks_triggers(&answer).then(|| expand(view, write, now_ms)) {
        None => Ok(answer),
        Some(Ok(CommandOutput { answer: Ok(effect), .. })) => {
            Ok(Ok(Applied { revision: view.next_revision(), effect }))
        }
        Some(Ok(CommandOutput { answer: Err(refusal), .. })) => Ok(Err(refusal.redacted(|table| view.may_see(table)))),
        Some(Err(SqlError::Refused(failure))) => Ok(Err(failure)),
        Some(Err(SqlError::Store(error))) => Err(error),
    }
}

impl Session {
    /// Replicates a write with what its triggers do. After conflicts, other writes to its tables wait for it.
    pub(crate) async fn propose_with_triggers(
        &self,
        sender: Sender<'_>,
        write: &Write,
        key: Option<&IdempotencyKey>,
        deadline: Instant,
    ) -> Answer {
        let (Sender::Client(requester) | Sender::OtherShard(requester)) = sender;
        self.service.auth.check_write(requester, write).await?;
        let (write, mut tables, mut locks) = (Arc::new(write.clone()), BTreeSet::new(), None);
        write.each_table(|_, table| _ = tables.insert(table.to_lowercase()));
        let own_tables: Vec<String> = tables.iter().cloned().collect();
        for conflicts in 0.. {
            if locks.is_none() && (conflicts > 0 || self.service.table_locks.is_any_locked(&own_tables)) {
                locks = Some(self.service.table_locks.lock(&own_tables, deadline).await.ok_or_else(retries_exhausted)?);
            }
            let scope = (conflicts >= OPTIMISTIC_RUNS).then(|| HoldScope::Tables(tables.clone()));
            let attempt = async {
                let view = self.service.read(requester, ReadWant::default(), deadline).await?;
                let (write, now_ms) = (write.clone(), self.group().leaders_time_ms());
                let ids = NewIds::new(time_uuids(now_ms));
                let output = run_blocking(self, 0, deadline, move |cancellation| {
                    run_with_triggers(&view, &write, (now_ms, ids), cancellation)
                });
                let script = output.await?.map_err(|error| sql_failure(error, self.group()))?.write;
                script.each_table(|_, table| _ = tables.insert(table.to_lowercase()));
                Ok::<_, Failure>(self.propose_as_is(sender, &script, key, deadline).await)
            };
            let answer = match scope {
                Some(scope) => {
                    self.group().holding_writes(scope, deadline, attempt).await.ok_or_else(retries_exhausted)??
                }
                None => attempt.await?,
            };
            if !answer
                .as_ref()
                .is_err_and(|failure| matches!(failure.reason(), Some(Reason::ReadChanged {} | Reason::ReadTooOld {})))
            {
                return answer;
            } else if Instant::now() + COMMIT_MARGIN > deadline {
                break;
            }
        }
        Err(retries_exhausted())
    }
}

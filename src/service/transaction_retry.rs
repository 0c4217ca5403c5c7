//! Statements that are a whole transaction, as those of one request are. After a conflict they run again, until their
//! deadline. From the third run on, other writes to their tables wait meanwhile, so that it succeeds.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::commit::{Committed, changed_rows};
use super::request_options::RequestOptions;
use super::row_ids::RowIds;
use super::session::Session;
use super::wait_for_constraints::wait_for_constraints;
use super::wait_for_index::wait_for_index;
use super::warnings::history_lost;
use crate::model::{Code, Detail, Failure, IdempotencyKey, Principal, Reason, SqlQuery, THIRD_EDITION, WriteOutcome};
use crate::protocol::sql_key;
use crate::replication::HoldScope;
use crate::sql::Statements;

/// After a conflict, nothing is proposed any more this long before the deadline.
const COMMIT_MARGIN: Duration = Duration::from_millis(100);

/// After this many conflicts, other writes are held back.
const OPTIMISTIC_RUNS: u32 = 2;

/// What a request knows from its runs so far.
#[derive(Default)]
struct Runs {
    ids: RowIds,
    conflicts: u32,
    /// The tables that they used, in lower case.
    tables: BTreeSet<String>,
    /// Whether one could not be checked, because too much was written to any tables.
    was_outrun: bool,
}

impl Runs {
    /// The writes that have to wait for the next run, if any.
    fn hold_scope(&self) -> Option<HoldScope> {
        let scope = || if self.was_outrun { HoldScope::All } else { HoldScope::Tables(self.tables.clone()) };
        (self.conflicts >= OPTIMISTIC_RUNS).then(scope)
    }
}

impl Session {
    /// Runs the statements of `query` as one transaction, and commits it.
    ///
    /// # Errors
    /// A statement is invalid or refused; `conflict` if no attempt succeeded in time; those of any write.
    pub async fn execute(
        &self,
        query: &SqlQuery,
        statements: &Arc<Statements>,
        options: &RequestOptions<'_>,
    ) -> Result<Committed, Failure> {
        let result = self.execute_with_retries(query, statements, options).await;
        self.audit_statements(statements, result.is_ok() && !options.dry_run);
        result
    }

    async fn execute_with_retries(
        &self,
        query: &SqlQuery,
        statements: &Arc<Statements>,
        options: &RequestOptions<'_>,
    ) -> Result<Committed, Failure> {
        let (service, deadline) = (&self.service, options.deadline);
        let principal = self.group().access().principal(&self.requester.actor);
        let user = principal.as_ref().and_then(Principal::user);
        let key = options.key.map(|key| sql_key(key.as_bytes(), query, user)).transpose()?;
        let tables = statements.changed_tables();
        let _worker = statements.takes_next().then(|| service.queue_workers.clone());
        let (mut locks, mut needs_locks, mut runs) = (None, false, Runs::default());
        let mut committed = loop {
            if locks.is_none() && (needs_locks || service.table_locks.is_any_locked(&tables)) {
                locks = Some(service.table_locks.lock(&tables, deadline).await.ok_or_else(retries_exhausted)?);
            }
            let (scope, run) = (runs.hold_scope(), self.attempt(statements, key.as_ref(), &mut runs, options));
            let result = match scope {
                Some(scope) => {
                    Box::pin(self.group().holding_writes(scope, deadline, run)).await.ok_or_else(retries_exhausted)?
                }
                None => run.await,
            };
            match result {
                Err(failure) if failure.code == Code::Conflict && Instant::now() < deadline => {
                    runs.conflicts += 1;
                    runs.was_outrun |= matches!(failure.detail(), Some(Detail::Refusal(Reason::ReadTooOld {})));
                    needs_locks = runs.ids.reserve(|write| self.propose(write, None, deadline)).await;
                }
                Err(failure) if failure.code == Code::Conflict => return Err(retries_exhausted()),
                // Without the others it would have been in time.
                Err(Failure { code: Code::Timeout, fate: WriteOutcome::NotApplied, .. }) if runs.conflicts > 0 => {
                    return Err(retries_exhausted());
                }
                result => break result?,
            }
        };
        let created_index = statements.created_index().filter(|_| !statements.roll_back());
        if options.dry_run {
            let unchecked =
                |(_, index)| format!("a dry run does not build index \"{index}\", so its rows are not checked");
            committed.warnings.extend(created_index.map(unchecked));
        } else {
            if let Some(table) = statements.checked_table().filter(|_| self.group().local().edition() >= THIRD_EDITION)
            {
                wait_for_constraints(self, table, committed.revision, deadline).await?;
            }
            if let Some((table, index)) = created_index {
                wait_for_index(self, table, index, deadline).await?;
            }
            let changed = changed_rows(&committed.results);
            committed.warnings.extend(history_lost(self, committed.revision, changed, deadline).await);
        }
        self.trace.add_rows(0, committed.results.iter().map(|result| result.rows.len() as u64).sum());
        Ok(committed)
    }

    /// Runs the statements once, and commits them.
    async fn attempt(
        &self,
        statements: &Arc<Statements>,
        key: Option<&IdempotencyKey>,
        Runs { ids, conflicts, tables, .. }: &mut Runs,
        &RequestOptions { deadline, dry_run, .. }: &RequestOptions<'_>,
    ) -> Result<Committed, Failure> {
        let transaction = self.begin(deadline).await?;
        let mut prepared = transaction.prepare(self, statements, &ids.reserved, key, dry_run, deadline).await?;
        ids.needed = std::mem::take(&mut prepared.generated_ids);
        tables.extend(std::mem::take(&mut prepared.tables));
        // If a write is still on its way when the time is up, nobody can tell whether it took effect.
        let is_too_late = *conflicts > 0 && Instant::now() + COMMIT_MARGIN > deadline;
        if prepared.writes() && (is_too_late || ids.are_contested(&self.service.contested)) {
            return Err(retries_exhausted());
        }
        let result = prepared.commit(self, key.cloned(), deadline).await;
        if result.as_ref().is_err_and(|failure| failure.code == Code::Conflict) {
            // Another transaction has probably used the same integers.
            self.service.contested.insert(ids.needed.keys());
        }
        result
    }
}

fn retries_exhausted() -> Failure {
    let message = "others kept changing what the statements read, until the time was up; nothing was written";
    Failure::new(Code::Conflict, message).hint("send it again, or give it more time: --timeout 30s")
}

//! Statements that are a whole transaction, as those of one request are. After a conflict they run again, until their
//! deadline.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::commit::{Committed, changed_rows};
use super::request_options::RequestOptions;
use super::row_ids::RowIds;
use super::session::Session;
use super::wait_for_index::wait_for_index;
use super::warnings::history_lost;
use crate::model::{Code, Failure, IdempotencyKey, Principal, SqlQuery, WriteOutcome};
use crate::protocol::sql_key;
use crate::sql::Statements;

/// After a conflict, nothing is proposed any more this long before the deadline.
const COMMIT_MARGIN: Duration = Duration::from_millis(100);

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
        let (mut locks, mut ids) = (None, RowIds::default());
        let (mut needs_locks, mut had_conflict) = (false, false);
        let mut committed = loop {
            if locks.is_none() && (needs_locks || service.table_locks.is_any_locked(&tables)) {
                locks = Some(service.table_locks.lock(&tables, deadline).await.ok_or_else(retries_exhausted)?);
            }
            match self.attempt(statements, key.as_ref(), &mut ids, had_conflict, options).await {
                Err(failure) if failure.code == Code::Conflict && Instant::now() < deadline => {
                    had_conflict = true;
                    needs_locks = ids.reserve(|write| self.propose(write, None, deadline)).await;
                }
                Err(failure) if failure.code == Code::Conflict => return Err(retries_exhausted()),
                // Without the others it would have been in time.
                Err(Failure { code: Code::Timeout, fate: WriteOutcome::NotApplied, .. }) if had_conflict => {
                    return Err(retries_exhausted());
                }
                result => break result?,
            }
        };
        if !options.dry_run {
            if let Some((table, index)) = statements.created_index() {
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
        ids: &mut RowIds,
        had_conflict: bool,
        &RequestOptions { deadline, dry_run, .. }: &RequestOptions<'_>,
    ) -> Result<Committed, Failure> {
        let transaction = self.begin(deadline).await?;
        let mut prepared = transaction.prepare(self, statements, &ids.reserved, key, dry_run, deadline).await?;
        ids.needed = std::mem::take(&mut prepared.generated_ids);
        // If a write is still on its way when the time is up, nobody can tell whether it took effect.
        let is_too_late = had_conflict && Instant::now() + COMMIT_MARGIN > deadline;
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

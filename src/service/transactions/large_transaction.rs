//! Large transactions. They run under the write lock, and their rows enter the log in pieces before their script does.
//!
//! A sender cannot tell a large transaction from a node that hangs. So clients and nodes first send a request with its
//! usual timeout, and ask that a large one be *deferred*. Only then do they send it again, and wait for minutes.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::commit::Committed;
use super::fenced_commit::new_secret;
use super::open::busy;
use super::staging::PIECE_TIMEOUT;
use crate::request::RequestOptions;
use crate::session::Session;
use ddb_model::{Code, Failure, IdempotencyKey, LARGE_TIMEOUT, SqlQuery, WriteOutcome};
use ddb_replication::{WriteLock, enter_large_stage};
use ddb_sql::{LargeLimits, Statements, TableReferences, Work};

impl Session {
    /// Whether statements that have failed so can run again as a large transaction.
    pub(crate) fn may_become_large(&self, failure: &Failure) -> bool {
        failure.needs_large_transaction() && !failure.settled && self.may_write_any()
    }

    /// Waits for the large transactions of other databases.
    pub(crate) async fn acquire_large_permit(&self, lock: &mut WriteLock, deadline: Instant) -> Result<(), Failure> {
        let is_acquired = self.group().acquire_large_permit(lock, deadline).await;
        is_acquired.then_some(()).ok_or_else(|| busy().hint("another database runs a large transaction; try again"))
    }

    /// The limits of a transaction that has the write lock and that permit; `secret` is that of an open one. An earlier large one has
    /// lost the lock, and now loses its memory.
    pub(crate) async fn large_limits(&self, secret: Option<u128>, deadline: Instant) -> LargeLimits {
        self.service.transactions.replace_large(secret);
        self.group().await_large_checkpoint(deadline).await;
        enter_large_stage("running").await;
        LargeLimits { bytes: self.group().transaction_limit().await, transaction: ddb_world::random_u64() }
    }

    /// The deadline of a request that has become large.
    pub(crate) fn large_deadline(&self, deadline: Instant) -> Result<Instant, Failure> {
        let Some(timeout) = self.large_timeout else {
            let failure = Failure::new(Code::TooLarge, "the transaction is large; nothing was written");
            return Err(Failure { retryable: true, ..failure.hint("send it again without Prefer: small-transaction") });
        };
        Ok(deadline.max(self.trace.began + timeout))
    }

    /// Sets `large_timeout` to the user's timeout, or else to the default.
    pub fn allow_large(&mut self, timeout: Option<Duration>) {
        self.large_timeout = Some(timeout.unwrap_or(LARGE_TIMEOUT));
    }

    /// Runs the statements of a request as a large transaction. They only have a conflict if the lock was lost.
    #[crate::boxed]
    pub(crate) async fn execute_large(
        &self,
        (query, statements): (&SqlQuery, &Arc<Statements>),
        key: Option<&IdempotencyKey>,
        &RequestOptions { deadline, dry_run, .. }: &RequestOptions<'_>,
    ) -> Result<Committed, Failure> {
        let (SqlQuery { text, params }, context) = (query.clone(), statements.context);
        let references =
            self.analyze(text.len(), deadline, move || TableReferences::of_query(&text, Some(&params))).await?;
        let busy_deadline =
            || if context.is_driver { deadline.min(Instant::now() + context.busy_timeout()) } else { deadline };
        let work = Work::Sql(statements.clone());
        loop {
            let mut lock = self.acquire_write_lock(false, busy_deadline()).await?;
            self.acquire_large_permit(&mut lock, busy_deadline()).await?;
            let tables = self.tables_to_lock(&self.read_latest(deadline).await?, &references, &work)?;
            lock.extend(tables.iter(), deadline).await.then_some(()).ok_or_else(busy)?;
            // The snapshot comes second, so that it does not keep the previous large transaction in memory.
            let limits = self.large_limits(None, deadline).await;
            let mut transaction =
                self.with_leader(deadline.min(Instant::now() + PIECE_TIMEOUT), || self.begin(deadline)).await?;
            transaction.large = Some(limits);
            let prepared = transaction.prepare(self, &work, key, dry_run, deadline).await?;
            let result = if context.is_driver && key.is_none() {
                let key = IdempotencyKey::for_fence(self.group().now_ms(), new_secret());
                WriteLock::pass(prepared.commit_fenced(self, key, busy_deadline(), deadline)).await
            } else {
                WriteLock::pass(prepared.commit(self, key.cloned(), deadline)).await
            };
            if !matches!(result, Err(Failure { code: Code::Conflict, fate: WriteOutcome::NotApplied, .. }))
                || Instant::now() >= deadline
            {
                return result;
            }
        }
    }
}

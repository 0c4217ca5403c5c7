//! Begins SQL transactions, and executes their statements.
//!
//! Statements run over a private draft of one snapshot, without locks. `commit` proposes their writes with what they have
//! read, and takes effect only if that is still unchanged; otherwise it fails with `conflict`. Dropping a transaction
//! rolls it back.

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::time::Instant;

use super::audit_log::{AuditLevel, sql_details};
use super::commit::{Committed, Prepared, changed_rows};
use super::session::Session;
use super::sql::{sql_failure, wait_for_memory};
use super::warnings::history_lost;
use crate::model::{Answer, AuthMode, Code, Detail, Failure, IdempotencyKey, SqlErrorKind, SqlResult};
use crate::sql::{self, ExecutionContext, NewIds, QueryCancellation, ReservedIds, ScriptOutput, SqlError, Statements};
use crate::store::View;
use crate::world::time_uuids;

/// How many rows of a queue are offered per concurrent request that takes one. Other nodes have as many requests, and
/// few of them should find all of their rows taken.
const CHOICES_PER_WORKER: usize = 4;
const MAX_CHOICES: usize = 64;

/// An open transaction. For the logs it is a part of the operation that began it.
pub struct Transaction {
    session: Session,
    /// The snapshot that it reads.
    view: View,
    state: State,
    executed: Vec<Arc<Statements>>,
    changed_rows: u64,
}

enum State {
    New,
    Open(Box<sql::Transaction>),
    /// A statement has failed or was cancelled, perhaps after a part of its writes.
    Aborted,
}

/// What the statements of a whole transaction have led to.
enum Execution {
    /// They took effect earlier, under the same key.
    Replayed(Answer),
    Finished(Box<ScriptOutput>, BTreeMap<String, u32>),
}

impl Session {
    /// Begins a transaction at the current revision.
    ///
    /// # Errors
    /// There is no quorum, or the login has ended.
    pub async fn begin(&self, deadline: Instant) -> Result<Transaction, Failure> {
        let view = self.read_latest(deadline).await?;
        Ok(Transaction { session: self.clone(), view, state: State::New, executed: Vec::new(), changed_rows: 0 })
    }

    /// Tells the audit log what the statements of a transaction were, and whether they took effect.
    pub(super) fn audit_statements(&self, executed: &[Arc<Statements>], is_committed: bool) {
        let changes_schema = executed.iter().any(|statements| statements.declare());
        let level = if changes_schema { AuditLevel::Changes } else { AuditLevel::Writes };
        let mut notes = self.trace.audit.lock();
        notes.level = Some(level).filter(|_| is_committed);
        if !is_committed || self.service.audit_level() >= level {
            notes.details = Some(sql_details(executed.iter().flat_map(|statements| statements.actions()).collect()));
        }
    }
}

impl Transaction {
    /// Runs statements, which see the snapshot and the writes of those before them.
    ///
    /// # Errors
    /// A statement is invalid or refused, or a limit is exceeded. The transaction can then only be dropped.
    pub async fn execute(
        &mut self,
        statements: &Arc<Statements>,
        deadline: Instant,
    ) -> Result<Vec<SqlResult>, Failure> {
        let (open, shared) = (self.take_open(ReservedIds::new())?, statements.clone());
        self.executed.push(statements.clone());
        self.session.audit_statements(&self.executed, false);
        let work = move |cancellation: &Arc<QueryCancellation>| {
            open()?.execute(&shared, cancellation).map(|executed| (executed, cancellation.tables()))
        };
        let executed = self.run_blocking(deadline, work).await?;
        let ((open, results), tables) = executed.map_err(|error| sql_failure(error, self.session.group()))?;
        // The snapshot has the rights of its own revision.
        if let Some(mut revocation) = self.session.revocation_check(tables) {
            revocation.check().await?;
        }
        self.changed_rows += changed_rows(&results);
        self.state = State::Open(Box::new(open));
        Ok(results)
    }

    /// Applies all its writes at one revision, or none.
    ///
    /// # Errors
    /// `conflict` if others have changed what it has read; those of any write.
    pub async fn commit(mut self, key: Option<IdempotencyKey>, deadline: Instant) -> Result<Committed, Failure> {
        let open = self.take_open(ReservedIds::new())?;
        let output = self.run_blocking(deadline, move |_| open()?.finish()).await?;
        let output = output.map_err(|error| sql_failure(error, self.session.group()))?;
        let mut committed = Prepared::new(output, key.is_some(), true)?.commit(&self.session, key, deadline).await?;
        committed.warnings.extend(history_lost(&self.session, committed.revision, self.changed_rows, deadline).await);
        self.session.audit_statements(&self.executed, true);
        Ok(committed)
    }

    /// Runs the only statements of a new transaction and prepares its commit, with one change of threads.
    pub(super) async fn prepare(
        mut self,
        statements: &Arc<Statements>,
        reserved: &ReservedIds,
        key: Option<&IdempotencyKey>,
        dry_run: bool,
        deadline: Instant,
    ) -> Result<Prepared, Failure> {
        // If logins are required, a stored answer is only returned when the write is applied, which checks the sender's
        // rights.
        let replayable = key.filter(|_| self.session.group().auth_mode() != AuthMode::On);
        let execution = loop {
            self.state = State::New;
            let (open, statements, key) = (self.take_open(reserved.clone())?, statements.clone(), replayable.cloned());
            let choices =
                (CHOICES_PER_WORKER * Arc::strong_count(&self.session.service.queue_workers)).min(MAX_CHOICES);
            let work = move |cancellation: &Arc<QueryCancellation>| {
                let mut open = open()?;
                if let Some(answer) = key.map(|key| open.stored_answer(&key)).transpose()?.flatten() {
                    return Ok(Execution::Replayed(answer));
                }
                let (output, ids) = open.execute_all(&statements, ExecutionContext { cancellation, choices })?;
                Ok(Execution::Finished(Box::new(output), ids.needed))
            };
            match self.run_blocking(deadline, work).await? {
                Err(SqlError::Refused(failure)) if wait_for_memory(&failure, deadline).await => {}
                execution => break execution,
            }
        };
        let may_write = !dry_run && !statements.writes_nothing();
        match execution {
            Ok(Execution::Replayed(answer)) => Prepared::replayed(answer?),
            Ok(Execution::Finished(output, generated_ids)) => {
                let mut prepared = Prepared::new(*output, key.is_some(), may_write)?;
                prepared.generated_ids = generated_ids;
                Ok(prepared)
            }
            // Another attempt with this key may be in progress, and must get the same answer.
            Err(SqlError::Refused(failure))
                if key.is_some() && may_write && !failure.retryable && failure.code != Code::Forbidden =>
            {
                Ok(Prepared::refused(failure, self.view.revision()))
            }
            Err(error) => Err(sql_failure(error, self.session.group())),
        }
    }

    /// Takes the draft for another thread, where a new one is made. Until it is put back, this counts as aborted.
    fn take_open(
        &mut self,
        reserved: ReservedIds,
    ) -> Result<impl FnOnce() -> Result<sql::Transaction, SqlError> + Send + use<>, Failure> {
        let open = match std::mem::replace(&mut self.state, State::Aborted) {
            State::New => None,
            State::Open(open) => Some(open),
            State::Aborted => {
                let message = "current transaction is aborted; nothing was written";
                let failure = Failure::new(Code::BadSql, message).hint("roll it back, and begin another one");
                return Err(failure.with_detail(Detail::Sql(SqlErrorKind::TransactionState)));
            }
        };
        let (view, now_ms) = (self.view.clone(), self.session.group().now_ms());
        Ok(move || match open {
            Some(open) => Ok(*open),
            None => Ok(sql::Transaction::begin(view, NewIds { reserved, ..NewIds::new(time_uuids(now_ms)) }, now_ms)?),
        })
    }

    /// Runs `work` on a thread for SQL. It is cancelled at the deadline, or if this future is dropped.
    fn run_blocking<T: Send + 'static, W: FnOnce(&Arc<QueryCancellation>) -> T + Send + 'static>(
        &self,
        deadline: Instant,
        work: W,
    ) -> impl Future<Output = Result<T, Failure>> + use<'_, T, W> {
        // Only the session is borrowed: the draft cannot be shared between threads.
        let session = &self.session;
        async move {
            let (permit, cancellation) = session.admit_statements(deadline).await?;
            let shared = cancellation.0.clone();
            let result = crate::world::spawn_blocking(move || {
                let _permit = permit;
                work(&shared)
            });
            let result = result.await;
            session.trace.record_scans(&cancellation.0.scans());
            result.map_err(|error| {
                Failure::new(Code::Internal, format!("the statements broke off: {error}; nothing was written"))
            })
        }
    }
}

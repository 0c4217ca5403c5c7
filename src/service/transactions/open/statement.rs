//! Runs statements in an open transaction: prepares its draft, and executes them there.

use std::sync::Arc;

use tokio::time::Instant;

use super::messages::{Executed, Request, Restart, STATEMENT_TIMEOUT, TransactionId};
use super::open_transactions::{Entry, OpenTransaction, lost};
use crate::request::{Destination, Route, read_error};
use crate::session::Session;
use crate::sql::{Behavior, TextHash, sql_failure};
use crate::transactions::commit::changed_rows;
use crate::transactions::transaction::MAX_ACTIONS;
use ddb_model::{
    Code, Detail, Failure, Reason, ShardId, SqlContext, SqlErrorKind, SqlQuery, TransactionMode, TypedResults,
};
use ddb_sql::{Command, InteractiveTransaction, QueryCancellation, SqlError, TableReferences, Work, WorkResult};
use ddb_store::View;
use ddb_world::time_uuids;

/// The memory for a savepoint or a table of a transaction, besides its name.
const SAVEPOINT_BYTES: usize = 1 << 10;
const TABLE_BYTES: usize = 256;

/// One request's use of a transaction.
pub(super) struct Turn<'a> {
    pub(super) session: &'a Session,
    pub(super) id: TransactionId,
    pub(super) entry: &'a Entry,
    pub(super) open: &'a mut OpenTransaction,
    pub(super) context: SqlContext,
    /// Until when it waits for the lock, or for a leader.
    pub(super) busy_deadline: Instant,
    pub(super) deadline: Instant,
    /// Whether the node's own rights suffice while it has the access lease. They may lack a new grant.
    pub(super) lease: LeaseUse,
    /// The time of the statement, once it has run.
    pub(super) now_ms: Option<u64>,
    /// Whether the request comes from the journal of a transaction that restarts here.
    pub(super) is_replay: bool,
    /// Whether the request may run over the unsettled commits of the lock's earlier holders.
    pub(super) may_speculate: bool,
}

/// Whether a request relies on its node's access lease.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum LeaseUse {
    Allowed,
    Used,
    Refused,
}

pub(super) enum Placed {
    Here(Executed),
    /// The transaction has used no table yet, and needs this shard.
    Elsewhere(ShardId),
    /// It has used no existing table yet, and needs another shard.
    Restart(Arc<Restart>),
}

/// What the client has sent.
pub(super) enum Source {
    Query(Arc<SqlQuery>),
    Command(Arc<Command>),
}

impl Turn<'_> {
    async fn parse(&mut self, request: &Request) -> Result<(Source, Work), Failure> {
        match request {
            Request::Execute(query) => {
                let statements = self.session.parse_in(query, self.context, self.deadline).await?;
                Ok((Source::Query(query.clone()), Work::Sql(statements)))
            }
            Request::Repeat(query, arguments) => {
                let mut statement = self.session.parse_text(query, self.deadline).await?;
                statement.context = self.context;
                let work = Work::Repeated { statement: Arc::new(statement), arguments: arguments.clone() };
                Ok((Source::Query(query.clone()), work))
            }
            Request::Command(write) => {
                let command = Arc::new(Command::new(write.clone(), self.context)?);
                Ok((Source::Command(command.clone()), Work::Command(command)))
            }
            _ => Err(Failure::internal("the request has no statements")),
        }
    }

    async fn references(&mut self, source: &Source) -> Result<Arc<TableReferences>, Failure> {
        match source {
            Source::Query(query) => {
                let shared = query.clone();
                let parse = move || TableReferences::of_query(&shared.text, Some(&shared.params));
                self.session.analyze(query.text.len(), self.deadline, parse).await
            }
            Source::Command(command) => Ok(Arc::new(command.references())),
        }
    }

    pub(super) async fn execute(&mut self, request: &Request) -> Result<Placed, Failure> {
        let (source, work) = self.parse(request).await?;
        if self.open.mode == TransactionMode::ReadOnly && !work.writes_nothing() {
            let failure = Failure::new(Code::BadSql, "attempt to write a readonly database");
            return Err(failure.with_detail(Detail::Sql(SqlErrorKind::ReadOnly)).hint("the transaction is READONLY"));
        }
        let is_sharded = self.session.is_sharded();
        let references = self.references(&source).await?;
        if references.reads_catalog && self.session.group().access().is_on() {
            self.lease = LeaseUse::Refused;
        }
        let uses_only_rows = matches!(work, Work::Sql(_)) && !work.changes_schema() && !references.reads_catalog;
        self.may_speculate = uses_only_rows && self.is_small_and_plain();
        let is_first = self.open.draft.is_none();
        loop {
            self.check_not_moved(&self.session.group().local(), &self.open.tables)?;
            let route = match is_sharded {
                true => self.route(&source).await?,
                false => Route::default(),
            };
            if let Destination::Remote(shard) = route.destination {
                return self.elsewhere(shard, &route).await;
            }
            let result = match self.prepare(&references, &work, &route).await {
                Ok(()) => {
                    let result = self.run(&source, &work).await;
                    self.record_statement(request, &references, &route, &result);
                    match (result, &work) {
                        (Ok(executed), Work::Sql(statements)) if references.reads_catalog => self
                            .record_catalog_read(request, &references, statements, &executed)
                            .await
                            .map(|()| executed),
                        (result, _) => result,
                    }
                }
                Err(failure) => Err(failure),
            };
            let is_misplaced =
                result.as_ref().is_err_and(|failure| matches!(failure.code, Code::TableMoved | Code::CrossShard));
            if is_first && is_misplaced {
                (self.open.lock, self.open.tables) = Default::default();
            }
            // With shards, reading the catalog must not decide one. Without, it begins the snapshot.
            self.open.has_read_catalog |= references.reads_catalog && !is_sharded;
            if self.open.tables.is_empty()
                && !self.open.has_read_catalog
                && self.open.draft.take_if(|draft| draft.is_empty()).is_some()
            {
                (self.open.journal, self.open.defines_views) = Default::default();
            }
            let Err(failure) = &result else { return result.map(Placed::Here) };
            match failure.detail() {
                Some(Detail::Refusal(Reason::OtherShard { shard })) => {
                    return self.elsewhere(ShardId::try_from(*shard).unwrap_or(0), &route).await;
                }
                _ if failure.code == Code::Forbidden && self.lease == LeaseUse::Used => self.lease = LeaseUse::Refused,
                _ if is_misplaced && Box::pin(self.session.is_outdated(&route, failure, self.busy_deadline)).await => {}
                _ => return result.map(Placed::Here),
            }
        }
    }

    /// Begins the draft, with the savepoints so far.
    pub(super) fn begin_draft(&mut self, view: View) -> Result<(), Failure> {
        self.set_draft(InteractiveTransaction::begin(view).map_err(read_error(self.session.group()))?);
        Ok(())
    }

    pub(super) fn set_draft(&mut self, mut draft: InteractiveTransaction) {
        self.open.shard = draft.snapshot().shard().cloned();
        self.open.savepoints.iter().for_each(|_| draft.savepoint());
        self.open.draft = Some(Box::new(draft));
    }

    async fn run(&mut self, source: &Source, work: &Work) -> Result<Executed, Failure> {
        let text = match source {
            Source::Query(query) => TextHash::of(query),
            Source::Command(_) => TextHash::of_actions(&work.actions()),
        };
        let speculated = if self.is_speculative() { self.run_speculatively(text, work).await? } else { None };
        let output = match speculated.or_else(|| self.run_inline(text, work)) {
            Some(output) => Ok(output),
            None => self.run_at_any_size(text, work).await,
        };
        // The draft does not shrink when a statement is undone.
        if let Err(failure) = self.account() {
            self.leave_pool(failure).await?;
        }
        let (WorkResult { results, counts, command }, warnings) = output?;
        let open = &mut *self.open;
        open.draft.iter_mut().for_each(|draft| draft.keep_statement());
        for action in work.actions() {
            if open.actions.len() < MAX_ACTIONS && !open.actions.contains(&action) {
                open.actions.push(action);
            }
        }
        open.changes_schema |= work.changes_schema();
        open.changed_rows += changed_rows(&results);
        let revision = open.draft.as_ref().map_or(0, |draft| draft.snapshot().revision());
        Ok(Executed {
            revision,
            results: TypedResults(results),
            warnings,
            rows_read: self.session.trace.rows_examined(),
            counts,
            command: command.map(Box::new),
        })
    }

    fn statement_time(&mut self) -> u64 {
        *self.now_ms.get_or_insert_with(|| self.session.group().now_ms())
    }

    pub(super) fn run_inline(&mut self, text: Option<TextHash>, work: &Work) -> Option<(WorkResult, Vec<String>)> {
        let now_ms = self.statement_time();
        let behaviors = &self.session.service.behaviors;
        let may_be_quick = !work.changes_schema() && !matches!(work, Work::Repeated { .. });
        let text = text.filter(|text| may_be_quick && behaviors.get(*text) != Some(Behavior::Slow))?;
        behaviors.run_inline(text, |cancellation| {
            let output = self.open.draft.as_mut()?.execute(work, (now_ms, time_uuids(now_ms)), cancellation).ok()?;
            self.session.trace.record_scans(cancellation);
            Some(output)
        })
    }

    #[crate::boxed]
    async fn run_at_any_size(
        &mut self,
        text: Option<TextHash>,
        work: &Work,
    ) -> Result<(WorkResult, Vec<String>), Failure> {
        let until = self.deadline.min(Instant::now() + STATEMENT_TIMEOUT);
        let result = loop {
            match self.run_on_thread(text, work.clone()).await {
                Err(failure) if crate::sql::wait_for_index(&failure, until).await => {}
                result => break result,
            }
        };
        if !result.as_ref().is_err_and(|failure| self.session.may_become_large(failure)) {
            return result;
        }
        self.deadline = self.session.large_deadline(self.deadline)?;
        self.make_large().await?;
        self.run_on_thread(text, work.clone()).await
    }

    pub(super) async fn make_large(&mut self) -> Result<(), Failure> {
        if let Some(lock) = &mut self.open.lock {
            let deadline = if self.context.is_driver { self.busy_deadline } else { self.deadline };
            self.session.acquire_large_permit(lock, deadline).await?;
        }
        let limits = self.session.large_limits(Some(self.id.secret), self.deadline).await;
        self.open.draft.iter_mut().for_each(|draft| draft.make_large(limits));
        Ok(())
    }

    /// Makes a transaction large that `account` has refused for its own size, or else ends it.
    #[crate::boxed]
    async fn leave_pool(&mut self, refusal: Failure) -> Result<(), Failure> {
        if refusal.code != Code::TooLarge {
            return Err(lost(&refusal.message));
        }
        let is_small = self.open.draft.as_ref().is_some_and(|draft| !draft.is_large());
        if is_small && self.open.lock.is_some() && self.session.may_write_any() {
            self.make_large().await.map_err(|busy| lost(&busy.message))?;
            if self.account().is_ok() {
                return Ok(());
            }
        }
        self.session.service.transactions.abort(self.id.secret, lost(&refusal.message));
        // Unlike a lost transaction, this one would fail again.
        Err(refusal.hint("it was rolled back; divide it into smaller transactions"))
    }

    pub(super) async fn run_on_thread(
        &mut self,
        text: Option<TextHash>,
        work: Work,
    ) -> Result<(WorkResult, Vec<String>), Failure> {
        let session = self.session;
        let now_ms = self.statement_time();
        let run = self.on_thread(work.text_bytes(), move |draft, cancellation| {
            // An inline run may have stopped half way.
            draft.undo_statement()?;
            let began = ddb_sql::thread_cpu_time();
            let result = draft.execute(&work, (now_ms, time_uuids(now_ms)), cancellation);
            if result.is_err() {
                draft.undo_statement()?;
            }
            Ok((result, ddb_sql::thread_cpu_time().saturating_sub(began)))
        });
        let (result, cpu_time) = run.await?.map_err(|error| self.broken(error))?;
        let behaviors = &session.service.behaviors;
        if let Some(text) = text.filter(|text| behaviors.get(*text) == Some(Behavior::Slow)) {
            behaviors.set(text, Behavior::of(cpu_time));
        }
        result.map_err(|error| sql_failure(error, session.group()))
    }

    /// Lends the draft to a thread for SQL. The transaction is lost if there is none in time.
    pub(super) async fn on_thread<T: Send + 'static>(
        &mut self,
        text_bytes: usize,
        work: impl FnOnce(&mut InteractiveTransaction, &Arc<QueryCancellation>) -> T + Send + 'static,
    ) -> Result<T, Failure> {
        let mut draft = self.open.draft.take().ok_or_else(|| lost("its draft is missing"))?;
        let deadline =
            if draft.is_large() { self.deadline } else { self.deadline.min(Instant::now() + STATEMENT_TIMEOUT) };
        let run =
            crate::transactions::transaction::run_blocking(self.session, text_bytes, deadline, move |cancellation| {
                (work(&mut draft, cancellation), draft)
            });
        let (result, draft) = run.await.map_err(|failure| lost(failure.cause()))?;
        self.open.draft = Some(draft);
        Ok(result)
    }

    /// The error of a draft that cannot be used any more.
    pub(super) fn broken(&self, error: SqlError) -> Failure {
        lost(sql_failure(error, self.session.group()).cause())
    }

    /// Counts the transaction's memory.
    pub(super) fn account(&self) -> Result<(), Failure> {
        let OpenTransaction { draft, savepoints, tables, journal, catalog_reads, .. } = &*self.open;
        let savepoints: usize =
            savepoints.iter().map(|name| SAVEPOINT_BYTES + name.len() + tables.len() * size_of::<String>()).sum();
        self.session.service.transactions.resize(
            self.entry,
            draft.as_ref().map_or(0, |draft| draft.bytes())
                + savepoints
                + tables.len() * TABLE_BYTES
                + journal.bytes
                + catalog_reads.bytes,
        )
    }
}

//! Validates what a transaction has read of the catalog, when it takes a write lock.
//!
//! The read set has no entry for `sqlite_master`, `sqlite_sequence` or a PRAGMA, so only the lock keeps such a read true. But
//! a deferred transaction reads before it has the lock. With shards any transaction does, because only its first existing
//! table tells which lock it needs. Two instances of an application would both find a migration pending, and both run it.
//!
//! Each such query is therefore recorded with a digest of its result on the committed state, without the transaction's own
//! writes. When the transaction takes a lock, the queries run again on the latest state, and a difference is a conflict. If
//! the transaction restarts in another shard, they go there as the first steps of its journal.
//!
//! A query that also uses a table, chance or the time cannot be compared that way. In its place, a query of all schemas or all
//! sequences is recorded, so that any change of them is a conflict. Sizes, versions and checks of rows are left out.

use std::sync::Arc;

use super::catalog_reads::CatalogReads;
use super::journal::{digest_of, is_transient};
use super::messages::{Executed, Outcome, Request, Step};
use super::statement::Turn;
use crate::sql::sql_failure;
use crate::transactions::transaction::run_blocking;
use ddb_model::{Code, Failure, SqlParams, SqlQuery, TransactionMode, TypedResults};
use ddb_sql::{ClusterCatalog, InteractiveTransaction, SqlError, Statements, TableReferences};
use ddb_store::View;

const ALL_SCHEMAS: &str = "SELECT type, name, tbl_name, sql FROM sqlite_master ORDER BY 1, 2, 3";
const ALL_SEQUENCES: &str = "SELECT name, seq FROM sqlite_sequence ORDER BY 1";

fn catalog_changed() -> Failure {
    Failure::new(Code::Conflict, "database is locked")
        .hint("what the transaction has read of the schema or of sqlite_sequence has changed, so run it again")
}

impl Turn<'_> {
    /// Whether the transaction may still take a lock, here or in another shard.
    fn may_take_lock(&self) -> bool {
        self.open.mode != TransactionMode::ReadOnly
            && (self.open.lock.is_none() || self.session.is_sharded() && !self.open.journal.is_closed)
    }

    /// Records what a statement with this result has read of the catalog.
    #[crate::boxed]
    pub(super) async fn record_catalog_read(
        &mut self,
        request: &Request,
        references: &TableReferences,
        statements: &Statements,
        executed: &Executed,
    ) -> Result<(), Failure> {
        let Some(draft) = self.open.draft.as_ref().filter(|_| self.may_take_lock()) else { return Ok(()) };
        let mut requests = Vec::new();
        if references.reads_only_schemas {
            requests.push(request.clone());
        } else if statements.writes_nothing() {
            let needed = [(references.reads_schemas, ALL_SCHEMAS), (references.reads_sequences, ALL_SEQUENCES)];
            // The first result is the one that has to hold.
            for (_, text) in needed.into_iter().filter(|(is_read, text)| *is_read && !self.open.catalog_reads.has(text))
            {
                requests.push(Request::Execute(Arc::new(SqlQuery {
                    text: text.into(),
                    params: SqlParams::Listed(Vec::new()),
                })));
            }
        }
        let has_outcome = references.reads_only_schemas && statements.cluster_catalog.is_none() && draft.is_empty();
        let snapshot = draft.snapshot().clone();
        for request in requests {
            let mut step = Step { request, context: self.context, now_ms: None, outcome: None };
            step.outcome = if has_outcome {
                digest_of(&executed.results).map(Ok)
            } else {
                let catalog = statements.cluster_catalog.as_deref().map(|own| Arc::new(own.to_canonical()));
                self.outcome_on(snapshot.clone(), catalog, &step).await?
            };
            self.open.catalog_reads.insert(step)?;
        }
        self.account()
    }

    /// Takes over a step of a journal if it is such a query, and returns whether it is.
    pub(super) async fn adopt_catalog_read(&mut self, step: &Step) -> Result<bool, Failure> {
        let Request::Execute(query) = &step.request else { return Ok(false) };
        let shared = query.clone();
        let parse = move || TableReferences::of(&shared.text);
        let is_catalog_read = self.session.analyze(query.text.len(), self.deadline, parse).await?.reads_only_schemas;
        if is_catalog_read {
            self.open.catalog_reads.insert(step.clone())?;
        }
        Ok(is_catalog_read)
    }

    /// Runs the recorded queries again. The caller holds the lock, and has caught up with its last holder.
    ///
    /// # Errors
    /// `conflict` if a result has changed.
    #[crate::boxed]
    pub(super) async fn validate_catalog_reads(&mut self) -> Result<(), Failure> {
        debug_assert!(self.open.lock.is_some());
        let session = self.session;
        let catalog = match session.is_sharded() {
            true => session.fetch_catalog(Arc::default(), self.deadline).await?.map(|own| Arc::new(own.to_canonical())),
            false => None,
        };
        let latest = session.group().local().seen_by(&session.requester)?;
        let steps: Vec<Step> = self.open.catalog_reads.steps().cloned().collect();
        for step in &steps {
            if self.outcome_on(latest.clone(), catalog.clone(), step).await? != step.outcome {
                return Err(catalog_changed());
            }
        }
        self.open.catalog_reads.needs_validation = false;
        if !self.may_take_lock() {
            self.open.catalog_reads = CatalogReads::default();
        }
        Ok(())
    }

    /// The outcome of a query on a committed state.
    async fn outcome_on(
        &mut self,
        view: View,
        catalog: Option<Arc<ClusterCatalog>>,
        step: &Step,
    ) -> Result<Option<Outcome>, Failure> {
        let Request::Execute(query) = &step.request else { return Ok(None) };
        let Turn { session, deadline, .. } = *self;
        let mut statements = session.parse_text(query, deadline).await?;
        statements.context = step.context;
        statements.cluster_catalog = catalog;
        let now_ms = session.group().now_ms();
        let run = run_blocking(session, query.text.len(), deadline, move |cancellation| {
            let (done, _) = InteractiveTransaction::begin(view)?.execute(
                &statements.into(),
                (now_ms, String::new),
                cancellation,
            )?;
            Ok::<_, SqlError>(digest_of(&TypedResults(done.results)))
        });
        match run.await?.map_err(|error| sql_failure(error, session.group())) {
            Ok(digest) => Ok(digest.map(Ok)),
            Err(failure) if is_transient(&failure) => Err(failure),
            Err(failure) => Ok(Some(Err(failure.code))),
        }
    }
}

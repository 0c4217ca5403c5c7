//! Restarts a transaction in the shard of the first existing table that it uses.
//!
//! The node with the draft hands its journal to the host, which has it replayed in that shard. The old draft is dropped only
//! if all results were the same. The host sends a commit to one draft only, so the other never takes effect.

use std::sync::Arc;

use tokio::time::Instant;

use super::journal::{is_transient, outcome_of};
use super::messages::{Executed, Outcome, ROLLBACK_TIMEOUT, Reply, Request, Restart, Step};
use super::open_transactions::{OpenTransaction, lost};
use super::statement::{Placed, Turn};
use crate::request::Route;
use ddb_model::column_name::quote;
use ddb_model::{Code, Failure};
use ddb_shards::NodeId;
use ddb_sql::TableReferences;

impl Turn<'_> {
    /// Adds a statement that has run to the journal, or closes that if the statement ties the transaction to its shard.
    pub(super) fn record_statement(
        &mut self,
        request: &Request,
        references: &TableReferences,
        route: &Route,
        result: &Result<Executed, Failure>,
    ) {
        self.open.defines_views |= !references.defined_views.is_empty();
        if self.open.journal.is_closed
            || !self.session.is_sharded()
            || self.open.draft.as_ref().is_some_and(|draft| draft.is_large())
            || self.open.defines_views
            || route.tables.iter().any(|name| self.existed(name))
            || !self.used_tables().is_empty()
        {
            return self.open.journal.close();
        }
        // Queries of the catalog are in `catalog_reads`.
        let uses_tables = references.defines || references.writes || references.names_tables();
        if uses_tables && !result.as_ref().is_err_and(is_transient) {
            match outcome_of(result) {
                None => self.open.journal.close(),
                outcome => self.record(request.clone(), outcome),
            }
        }
    }

    pub(super) fn record(&mut self, request: Request, outcome: Option<Outcome>) {
        let step = Step { request, context: self.context, now_ms: self.now_ms, outcome };
        self.open.journal.push(step, &self.open.savepoints);
        if self.account().is_err() {
            self.open.journal.close();
        }
    }

    /// On the host: continues the transaction in another shard. After an error it is where it was, unless it is lost.
    #[crate::boxed]
    pub(super) async fn restart(&mut self, restart: Arc<Restart>) -> Result<(), Failure> {
        let session = self.session;
        let shards = &session.service.shards;
        let relay = if restart.shard == shards.id() {
            shards.refresh(self.deadline).await?;
            self.replay(&restart).await?;
            None
        } else {
            Some(self.replay_remotely(restart).await?)
        };
        let previous = std::mem::replace(&mut self.entry.activity.lock().relay, relay);
        if let Some(node) = previous {
            let deadline = Instant::now() + ROLLBACK_TIMEOUT;
            // A draft that cannot be reached expires.
            let _ = session
                .send_to(node, session.transaction_call(self.id, Request::Rollback, self.context, deadline))
                .await;
        }
        Ok(())
    }

    async fn replay_remotely(&mut self, restart: Arc<Restart>) -> Result<NodeId, Failure> {
        let Turn { session, deadline, busy_deadline, .. } = *self;
        let shards = &session.service.shards;
        let shard = restart.shard;
        let begin = Request::Begin { mode: restart.mode, savepoints: Vec::new(), began_with_savepoint: false };
        let begin = session.transaction_call(self.id, begin, self.context, deadline);
        let begun = session.with_leader(busy_deadline, || shards.call_once(shard, &begin, deadline)).await??;
        if let Reply::Begun(node) = begun
            && let Reply::Done(_) = self.relay(node, Request::Replay(restart)).await?
        {
            self.reset();
            return Ok(node);
        }
        // The replay may still arrive, and would then undo later statements.
        Err(lost(&format!("shard {shard} does not answer")))
    }

    /// Drops this node's draft and lock.
    fn reset(&mut self) {
        *self.open = OpenTransaction { overrides: self.open.overrides, ..OpenTransaction::default() };
        // Shrinking cannot fail.
        let _ = self.account();
    }

    /// Builds the transaction on this node from its journal. An error leaves nothing of it here.
    #[crate::boxed]
    pub(super) async fn replay(&mut self, restart: &Restart) -> Result<(), Failure> {
        self.reset();
        self.open.mode = restart.mode;
        self.open.savepoints.clone_from(&restart.savepoints);
        self.open.began_with_savepoint = restart.began_with_savepoint;
        for step in &restart.steps {
            let mut turn =
                Turn { open: &mut *self.open, context: step.context, now_ms: step.now_ms, is_replay: true, ..*self };
            let failure = match turn.repeat(step).await {
                Ok(true) => continue,
                Ok(false) => self.not_repeatable(restart),
                Err(failure) => failure,
            };
            self.reset();
            return Err(failure);
        }
        Ok(())
    }

    /// Runs a step again, and returns whether its outcome is the same.
    async fn repeat(&mut self, step: &Step) -> Result<bool, Failure> {
        tokio::task::yield_now().await;
        if step.outcome.is_none() {
            return self.serve(step.request.clone()).await.map(|_| true);
        } else if self.adopt_catalog_read(step).await? {
            return Ok(true);
        }
        let result = match self.execute(&step.request).await {
            Ok(Placed::Here(executed)) => Ok(executed),
            Ok(_) => return Ok(false),
            Err(failure) if is_transient(&failure) => return Err(failure),
            Err(failure) => Err(failure),
        };
        Ok(outcome_of(&result) == step.outcome)
    }

    fn not_repeatable(&self, Restart { shard, tables, .. }: &Restart) -> Failure {
        let view = self.session.group().local().seen_by(&self.session.requester);
        let table = view.ok().and_then(|view| tables.iter().find(|name| !view.tables_ignoring_case(name).is_empty()));
        let message = format!(
            "the statement needs shard {shard}, where the earlier statements of its transaction give other results"
        );
        Failure::new(Code::CrossShard, message).hint(match table {
            Some(name) => format!("begin the transaction with: SELECT 1 FROM {} LIMIT 0", quote(name)),
            None => "send this statement first".to_string(),
        })
    }
}

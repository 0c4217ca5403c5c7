//! The first runs of a small transaction: on the thread of its request, without asking the quorum, and over the writes
//! that this node has in flight. So transactions that change the same rows, or generate ids, share a log entry.
//!
//! Such a run may read anything that is outdated or never happens, because apply checks all of it. Therefore it only
//! counts if its script is applied. An error, or a result without a write, is left to an ordinary run.

use std::sync::Arc;

use super::commit::Prepared;
use crate::session::Session;
use crate::sql::{Behavior, TextHash};
use ddb_model::IdempotencyKey;
use ddb_sql::{ExecutionContext, NewIds, QueryCancellation, ScriptOutput, Transaction, Work};
use ddb_store::{Ticket, View, try_nonblocking};
use ddb_world::time_uuids;

/// A script in the pipeline, until this is dropped.
pub(super) struct InFlight<'s> {
    session: &'s Session,
    ticket: Ticket,
    /// Its revision, once it is committed.
    pub(super) revision: Option<u64>,
}

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        let applied = self.session.group().local().revision();
        self.session.service.pipeline.lock().finish(self.ticket, self.revision, applied);
    }
}

impl Session {
    /// Runs statements, and adds their script to the pipeline. `None` if they need an ordinary run.
    pub(super) fn prepare_pipelined(
        &self,
        text: TextHash,
        work: &Work,
        key: Option<&IdempotencyKey>,
    ) -> Option<(Prepared, InFlight<'_>)> {
        let (behaviors, behavior) = (&self.service.behaviors, self.service.behaviors.get(text));
        // Transactions run one after the other, so that each sees the previous ones.
        let mut pipeline = self.service.pipeline.lock();
        let latest = self.group().local();
        self.route.check_served(&latest).ok()?;
        let run =
            |view: &View| behaviors.run_inline(text, |cancellation| self.run_on(view.clone(), work, cancellation));
        let view = match behavior {
            Some(Behavior::QuickWithRanges) => latest.clone(),
            _ => try_nonblocking(|| pipeline.view(latest.clone()))?.ok()?,
        };
        let mut output = run(&view)?;
        if view.is_speculative() && !output.reads_only_by_id {
            behaviors.set(text, Behavior::QuickWithRanges);
            output = run(&latest)?;
        }
        let prepared = Prepared::new(output, key.is_some(), true).ok()?;
        let ticket = pipeline.push(prepared.write()?, None);
        Some((prepared, InFlight { session: self, ticket, revision: None }))
    }

    fn run_on(&self, view: View, work: &Work, cancellation: &Arc<QueryCancellation>) -> Option<ScriptOutput> {
        let (guard, now_ms) = (view.schema_guard(), self.group().now_ms());
        let ids = NewIds::new(time_uuids(now_ms));
        let transaction = Transaction::begin(view.seen_by(&self.requester).ok()?, ids, now_ms).ok()?;
        let lacks_shard_key = transaction.lacks_shard_key();
        let (mut output, _) = transaction.execute_all(work, ExecutionContext { cancellation, choices: 0 }).ok()?;
        if lacks_shard_key() && self.route.retry_shard.is_some() {
            return None;
        }
        self.trace.record_scans(cancellation);
        output.guards.push(guard);
        Some(output)
    }
}

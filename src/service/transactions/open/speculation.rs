//! Runs a transaction that has inherited the write lock while the commits of earlier holders are unsettled.
//!
//! Its draft begins on those commits. A statement answers only if it has succeeded and read nothing that they change.
//! Otherwise it is retracted, and runs again when the commits are settled and the draft has moved to a snapshot with them.
//! Anything but a driver's small statement on rows waits for that from the start.

use tokio::time::timeout_at;

use super::open_transactions::busy;
use super::statement::Turn;
use crate::request::read_error;
use crate::sql::TextHash;
use ddb_model::{Code, Failure, Level};
use ddb_mutants::{Mutant, on};
use ddb_replication::ReadWant;
use ddb_sql::{InteractiveTransaction, Work, WorkResult};
use ddb_store::View;

impl Turn<'_> {
    pub(super) fn is_speculative(&self) -> bool {
        self.open.draft.as_ref().is_some_and(|draft| draft.is_speculative())
    }

    pub(super) fn trusts_settled_commits(&self) -> bool {
        on(Mutant::RefusedRowAnswers) && !self.session.service.commits.has_unsettled()
    }

    /// Whether it is of a kind that may overlap with other commits. Warnings and hints for other clients read rows that
    /// are in no read set.
    pub(super) fn is_small_and_plain(&self) -> bool {
        self.context.is_driver
            && !self.session.is_sharded()
            && !self.open.changes_schema
            && self.open.draft.as_ref().is_none_or(|draft| draft.is_small() && !draft.has_key_work())
    }

    /// Begins the draft of the lock's holder, on a view that has the commits of earlier holders.
    pub(super) async fn begin_after_commits(&mut self, latest: View) -> Result<View, Failure> {
        let (session, commits) = (self.session, &self.session.service.commits);
        if !commits.is_ahead_of(&latest) {
            return self.begin_draft(latest.clone()).map(|()| latest);
        }
        let Some((committed, speculative)) = self.may_speculate.then(|| commits.views(session.group())).flatten()
        else {
            let latest = self.await_commits().await?;
            return self.begin_draft(latest.clone()).map(|()| latest);
        };
        let committed = committed.seen_by(&session.requester)?;
        let draft = InteractiveTransaction::begin_over(committed.clone(), speculative.seen_by(&session.requester)?);
        self.set_draft(draft.map_err(read_error(session.group()))?);
        Ok(committed)
    }

    /// Runs a statement on a speculative draft. After `None`, the draft is an ordinary one, and the statement has not run.
    pub(super) async fn run_speculatively(
        &mut self,
        text: Option<TextHash>,
        work: &Work,
    ) -> Result<Option<(WorkResult, Vec<String>)>, Failure> {
        let Some(reads) = self.open.draft.as_ref().map(|draft| draft.mark_reads()) else { return Ok(None) };
        let output = match self.run_inline(text, work) {
            Some(output) => Some(output),
            None => match Box::pin(self.run_on_thread(text, work.clone())).await {
                Err(failure) if failure.code == Code::TransactionLost => return Err(failure),
                result => result.ok(),
            },
        };
        let is_trusted = self.trusts_settled_commits();
        let Some(draft) = &mut self.open.draft else { return Ok(None) };
        if output.is_some() && (draft.is_independent(&reads) || is_trusted) {
            return Ok(output);
        }
        draft.retract(reads).map_err(|error| self.broken(error))?;
        if output.is_some() || !on(Mutant::ErrorInFlightAnswers) {
            self.end_speculation().await?;
        }
        Ok(None)
    }

    /// Moves a speculative draft to a snapshot in which the commits under it are settled.
    #[crate::boxed]
    pub(super) async fn end_speculation(&mut self) -> Result<(), Failure> {
        let latest = self.await_commits().await?;
        match self.open.draft.as_ref().is_some_and(|draft| draft.is_unused()) {
            true => self.begin_draft(latest),
            false => self.rebase(latest).await,
        }
    }

    async fn await_commits(&mut self) -> Result<View, Failure> {
        let Turn { session, busy_deadline, deadline, .. } = *self;
        let revision = timeout_at(busy_deadline, session.service.commits.settle()).await.map_err(|_| busy())?;
        let want = ReadWant { level: Level::Stale, min_revision: Some(revision) };
        session.group().read(&session.requester, want, deadline).await
    }
}

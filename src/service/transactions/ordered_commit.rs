//! Takes one commit through the `commit_pipeline`.
//!
//! Its first attempt is that of its group. Without success there, it repeats itself alone once all earlier commits are
//! settled, and is fenced if it stays in doubt.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::{Instant, timeout_at};

use crate::observe::Wait;
use crate::session::Session;
use ddb_model::{Answer, Code, Failure, IdempotencyKey, Write, WriteOutcome};
use ddb_mutants::{Mutant, on};
use ddb_replication::{CommitGuard, KeyedWrite, WriteLock};
use ddb_store::Ticket;

/// A commit in the pipeline. It counts as settled when this is dropped.
struct Place<'s> {
    session: &'s Session,
    ticket: Ticket,
    revision: Option<u64>,
    _guard: CommitGuard,
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        self.session.service.commits.finish(self.ticket, self.revision, self.session.group().local().revision());
    }
}

impl Session {
    /// As `propose_fenced`, but the next transaction may take over the lock at once.
    #[crate::boxed]
    pub(super) async fn propose_in_order(
        &self,
        write: Write,
        key: IdempotencyKey,
        lock: WriteLock,
        busy_deadline: Instant,
        deadline: Instant,
    ) -> Answer {
        self.service.auth.check_write(&self.requester, &write).await?;
        let commit = Arc::new(KeyedWrite { actor: self.requester.actor.clone(), write, key });
        let (ticket, receiver) = self.service.commits.push(commit.clone());
        let mut place = Place { session: self, ticket, revision: None, _guard: lock.hand_on() };
        let patience = busy_deadline.saturating_duration_since(Instant::now());
        let answer = match self.trace.measure(Wait::Write, place.first_attempt(receiver, deadline)).await {
            Ok(applied) => {
                self.trace.record_write();
                Ok(applied)
            }
            Err(failure) => WriteLock::pass(place.repeat(&commit, failure, patience, deadline)).await,
        };
        place.revision = answer.as_ref().ok().map(|applied| applied.revision);
        answer
    }
}

impl Place<'_> {
    /// The answer from its group, whoever proposes that.
    async fn first_attempt(&self, mut receiver: oneshot::Receiver<Answer>, deadline: Instant) -> Answer {
        let pipeline = &self.session.service.commits;
        let attempt = async {
            tokio::select! {
                biased;
                answer = &mut receiver => return answer,
                () = pipeline.wait_for_turn(self.ticket) => {}
            }
            pipeline.send_group(self.ticket, self.session.group(), deadline).await;
            receiver.await
        };
        if let Ok(Ok(answer)) = timeout_at(deadline, attempt).await {
            return answer;
        }
        Err(match pipeline.withdraw(self.ticket) {
            true => Failure::new(Code::Timeout, "earlier commits were not settled in time; nothing was written"),
            false => Failure::new(Code::Timeout, "the commit was proposed, but its outcome is unknown").unknown(),
        })
    }

    /// Proposes it alone after a failure, and waits for a leader for `patience` once it has its turn.
    async fn repeat(&self, commit: &KeyedWrite, failure: Failure, patience: Duration, deadline: Instant) -> Answer {
        let (session, is_in_doubt) = (self.session, failure.fate == WriteOutcome::Unknown);
        if !on(Mutant::CommitsRepeatedOutOfOrder) {
            // If the deadline comes first, it is not proposed again.
            let _ = timeout_at(deadline, session.service.commits.wait_for_turn(self.ticket)).await;
        }
        let KeyedWrite { write, key, .. } = commit;
        if Instant::now() < deadline {
            let busy_deadline = deadline.min(Instant::now() + patience);
            session.propose_fenced(write, key, is_in_doubt, busy_deadline, deadline).await
        } else if is_in_doubt {
            session.resolve_doubt(key, failure).await
        } else {
            Err(failure)
        }
    }
}

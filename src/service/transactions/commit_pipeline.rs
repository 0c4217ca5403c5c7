//! The commits of open transactions that have handed the write lock on, until they are settled.
//!
//! Each has drawn its ids after those before it, so they must reach the log in order. The first unsettled commit proposes
//! all that wait, as one log entry. Whichever of them has no success then repeats itself alone, in its turn, and is fenced
//! if it stays in doubt. The next group waits for that.
//!
//! Single writes have a pipeline of their own, in `pipelining`, because they may lack a key.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{oneshot, watch};
use tokio::time::{Instant, timeout_at};

use crate::observe::Wait;
use crate::session::Session;
use ddb_model::{Answer, Code, Failure, IdempotencyKey, Write, WriteOutcome};
use ddb_mutants::{Mutant, on};
use ddb_replication::{CommitGuard, Group, KeyedWrite, WriteLock};
use ddb_store::{Pipeline, Ticket, View, try_nonblocking};

/// The commits of one database on this node.
#[derive(Default)]
pub(crate) struct CommitPipeline {
    state: Mutex<State>,
    unsettled: watch::Sender<BTreeSet<Ticket>>,
}

#[derive(Default)]
struct State {
    scripts: Pipeline,
    unsent: BTreeMap<Ticket, (Arc<KeyedWrite>, oneshot::Sender<Answer>)>,
    /// The highest revision of a settled commit, which this node may not have applied yet.
    last_revision: u64,
}

/// A commit in the pipeline. It counts as settled when this is dropped.
struct Place<'s> {
    session: &'s Session,
    ticket: Ticket,
    revision: Option<u64>,
    guard: CommitGuard,
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        let pipeline = &self.session.service.commits;
        let mut state = pipeline.state.lock();
        state.unsent.remove(&self.ticket);
        state.scripts.finish(self.ticket, self.revision, self.session.group().local().revision());
        state.last_revision = state.last_revision.max(self.revision.unwrap_or(0));
        pipeline.unsettled.send_modify(|tickets| _ = tickets.remove(&self.ticket));
    }
}

impl CommitPipeline {
    pub(super) fn has_unsettled(&self) -> bool {
        !self.unsettled.borrow().is_empty()
    }

    /// Whether this view may lack one of the commits.
    pub(super) fn is_ahead_of(&self, view: &View) -> bool {
        self.has_unsettled() || self.state.lock().last_revision > view.revision()
    }

    /// This node's tables without and with the commits; `None` if their effect cannot be told at once.
    pub(super) fn views(&self, group: &Group) -> Option<(View, View)> {
        let mut state = self.state.lock();
        let committed = group.local();
        let speculative = try_nonblocking(|| state.scripts.complete_view(committed.clone()))?.ok()??;
        Some((committed, speculative))
    }

    /// Waits until the commits so far are settled, and returns a revision that includes them.
    pub(super) async fn settle(&self) -> u64 {
        let last = self.unsettled.borrow().last().copied();
        self.wait_for_first(|first| Some(first) > last).await;
        self.state.lock().last_revision
    }

    async fn wait_for_turn(&self, ticket: Ticket) {
        self.wait_for_first(|first| first == ticket).await;
    }

    async fn wait_for_first(&self, is_due: impl Fn(Ticket) -> bool) {
        // The sender lives as long as `self`.
        let _ = self.unsettled.subscribe().wait_for(|tickets| tickets.first().is_none_or(|first| is_due(*first))).await;
    }

    /// Proposes all waiting commits, unless the one with this ticket was already sent.
    async fn send_group(&self, ticket: Ticket, group: &Group, deadline: Instant) {
        let (commits, mut senders): (Vec<_>, Vec<_>) = {
            let mut state = self.state.lock();
            if !state.unsent.contains_key(&ticket) {
                return;
            }
            std::mem::take(&mut state.unsent).into_values().unzip()
        };
        let answers = match group.propose_together(&commits, deadline).await {
            Ok(answers) => answers,
            Err(failure) => vec![Err(failure); commits.len()],
        };
        if on(Mutant::CommitsRepeatedOutOfOrder) && answers.iter().all(Result::is_err) {
            senders.reverse();
        }
        for (sender, answer) in senders.into_iter().zip(answers) {
            // Its request may have been cancelled.
            let _ = sender.send(answer);
        }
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
        let (pipeline, (sender, receiver)) = (&self.service.commits, oneshot::channel());
        let ticket = {
            let mut state = pipeline.state.lock();
            let ticket = state.scripts.push(&commit.write, Some(&commit.key));
            state.unsent.insert(ticket, (commit.clone(), sender));
            pipeline.unsettled.send_modify(|tickets| _ = tickets.insert(ticket));
            ticket
        };
        let mut place = Place { session: self, ticket, revision: None, guard: lock.hand_on() };
        let patience = busy_deadline.saturating_duration_since(Instant::now());
        let answer = match self.trace.measure(Wait::Write, place.first_attempt(receiver, deadline)).await {
            Ok(applied) => {
                self.trace.record_write();
                Ok(applied)
            }
            Err(failure) => place.guard.pass(place.repeat(&commit, failure, patience, deadline)).await,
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
        let is_unsent = pipeline.state.lock().unsent.remove(&self.ticket).is_some();
        Err(match is_unsent {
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
            session.repeat_fenced(write, key, is_in_doubt, busy_deadline, deadline).await
        } else if is_in_doubt {
            session.resolve_doubt(key, failure).await
        } else {
            Err(failure)
        }
    }
}

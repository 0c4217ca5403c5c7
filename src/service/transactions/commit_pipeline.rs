//! The commits of open transactions that have handed the write lock on, until they are settled.
//!
//! Each has drawn its ids after those before it, so they must reach the log in order. The first unsettled commit proposes
//! all that wait, as one log entry. The next group waits until each of them is settled, by `ordered_commit`.
//!
//! Single writes have a pipeline of their own, in `pipelining`, because they may lack a key.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{oneshot, watch};
use tokio::time::Instant;

use ddb_model::Answer;
use ddb_mutants::{Mutant, on};
use ddb_replication::{Group, KeyedWrite};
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

impl CommitPipeline {
    /// Adds a commit. The receiver gets the answer from its group, and `finish` has to follow.
    pub(super) fn push(&self, commit: Arc<KeyedWrite>) -> (Ticket, oneshot::Receiver<Answer>) {
        let (sender, receiver) = oneshot::channel();
        let mut state = self.state.lock();
        let ticket = state.scripts.push(&commit.write, Some(&commit.key));
        state.unsent.insert(ticket, (commit, sender));
        self.unsettled.send_modify(|tickets| _ = tickets.insert(ticket));
        (ticket, receiver)
    }

    /// Keeps a commit out of the next group. False if it was already sent.
    pub(super) fn withdraw(&self, ticket: Ticket) -> bool {
        self.state.lock().unsent.remove(&ticket).is_some()
    }

    /// Settles a commit, with its revision if it has taken effect. `applied` is the store's revision.
    pub(super) fn finish(&self, ticket: Ticket, revision: Option<u64>, applied: u64) {
        let mut state = self.state.lock();
        state.unsent.remove(&ticket);
        state.scripts.finish(ticket, revision, applied);
        state.last_revision = state.last_revision.max(revision.unwrap_or(0));
        self.unsettled.send_modify(|tickets| _ = tickets.remove(&ticket));
    }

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

    pub(super) async fn wait_for_turn(&self, ticket: Ticket) {
        self.wait_for_first(|first| first == ticket).await;
    }

    async fn wait_for_first(&self, is_due: impl Fn(Ticket) -> bool) {
        // The sender lives as long as `self`.
        let _ = self.unsettled.subscribe().wait_for(|tickets| tickets.first().is_none_or(|first| is_due(*first))).await;
    }

    /// Proposes all waiting commits, unless the one with this ticket was already sent.
    pub(super) async fn send_group(&self, ticket: Ticket, group: &Group, deadline: Instant) {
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

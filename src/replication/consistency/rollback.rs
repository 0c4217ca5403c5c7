//! Notices disks that have gone back in time, as after a virtual machine was rolled back.
//!
//! One such follower only gets its entries again. But a leader that such nodes have elected may lack committed entries.
//! A node that has applied those is quarantined, before the leader's entries or snapshot replace them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use openraft::type_config::async_runtime::WatchReceiver as _;
use parking_lot::Mutex;

use super::monitor::ask_peers;
use crate::group_state::GroupState;
use crate::members::node_of;
use crate::peer::{Request, Response};
use crate::raft::{LogId, Vote};
use crate::read::missing;
use ddb_model::{NodeStatus, Role};

/// How long the answer to an outdated leader waits for the terms of the other nodes.
const TERMS_TIMEOUT: Duration = Duration::from_millis(300);

/// The last log index that each follower has acknowledged, and to which leadership.
#[derive(Default)]
pub(crate) struct Acknowledged(Mutex<BTreeMap<u64, (Vote, u64)>>);

impl Acknowledged {
    pub(crate) fn record(&self, peer: u64, vote: Vote, index: u64) {
        self.0.lock().insert(peer, (vote, index));
    }

    /// Whether the follower has acknowledged this index.
    pub(crate) fn includes(&self, peer: u64, vote: Vote, index: u64) -> bool {
        let all = self.0.lock();
        all.get(&peer).is_some_and(|(own, last)| *own == vote && index <= *last)
    }

    /// Logs, once, that the follower lacks an index that it had acknowledged before it was asked.
    pub(crate) fn report_loss(&self, peer: u64) {
        if self.0.lock().remove(&peer).is_some() {
            let node = node_of(peer);
            tracing::error!(
                "acknowledged log entries are gone from node {node}, as after a rollback; sending them again"
            );
        }
    }
}

/// Whether no log can have both entries: terms never fall as indexes rise.
fn conflicts(a: LogId, b: LogId) -> bool {
    let by_term = a.committed_leader_id().term.cmp(&b.committed_leader_id().term);
    by_term.is_ne() && by_term != a.index.cmp(&b.index)
}

impl GroupState {
    /// This node's term, and the last entry that it has applied. Every leader from that term on must have the entry.
    pub(crate) fn applied_mark(&self) -> Option<(u64, LogId)> {
        let metrics = self.raft().metrics();
        let metrics = metrics.borrow_watched();
        let saved_term = self.log.saved_vote().map_or(0, |vote| vote.leader_id.term);
        metrics.last_applied.map(|applied| (metrics.current_term.max(saved_term), applied))
    }

    /// Refuses entries of a leader's log that contradict what this node has applied.
    pub(crate) fn check_history(
        self: &Arc<GroupState>,
        vote: Vote,
        mut entries: impl Iterator<Item = LogId>,
    ) -> Result<(), String> {
        if let Some((term, applied)) = self.applied_mark()
            && vote.leader_id.term >= term
            && (self.had_other_leader(vote, applied) || entries.any(|entry| conflicts(entry, applied)))
        {
            self.record_conflict(vote.leader_id.voted_for, applied.index);
        }
        if self.is_fenced() { Err(self.fence_reason()) } else { Ok(()) }
    }

    /// Checks a leader whose term is earlier than that of an entry applied here. A majority has stored that entry, so only
    /// a rollback can leave one in the leader's term. This node would otherwise depose the leader and win the election,
    /// and all the others would go into quarantine.
    pub(crate) async fn check_earlier_leader(self: &Arc<GroupState>, vote: Vote) {
        let term = vote.leader_id.term;
        if let Some((_, applied)) = self.applied_mark()
            && term < applied.committed_leader_id().term
            && !self.is_fenced()
        {
            let follows = |response| matches!(response, Response::Voted(voted) if voted == term).then_some(());
            let followers = Box::pin(ask_peers(self, Request::Voted, TERMS_TIMEOUT, follows)).await;
            if missing(&followers.into_keys().collect(), &self.voters()) == 0 {
                self.record_conflict(vote.leader_id.voted_for, applied.index);
            }
        }
    }

    /// Whether this node knew another leader in the term of `vote`: voters that were rolled back use terms again.
    fn had_other_leader(&self, vote: Vote, applied: LogId) -> bool {
        let term = vote.leader_id.term;
        self.log.saved_vote().is_some_and(|own| {
            // After a restart, a former leader's own vote is no longer marked as committed.
            let had_leader = own.committed || applied.committed_leader_id().term == term;
            had_leader && own.leader_id.term == term && own.leader_id.voted_for != vote.leader_id.voted_for
        })
    }

    /// Checks that a leader's log reaches the `applied_mark` from before its status was requested. Its
    /// entries need not contradict it, if the same node leads in the same term again.
    pub(crate) fn check_log_length(
        self: &Arc<GroupState>,
        peer: u64,
        status: &NodeStatus,
        (term, applied): (u64, LogId),
    ) {
        if status.role == Some(Role::Leader) && status.term >= Some(term) && status.last_log_index < Some(applied.index)
        {
            self.record_conflict(peer, applied.index);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_conflict_if_the_later_one_has_the_earlier_term() {
        for (term, index, expected) in
            [(2, 4, false), (2, 5, false), (1, 4, false), (3, 6, false), (3, 5, true), (3, 4, true), (1, 6, true)]
        {
            assert_eq!(conflicts(LogId::new_term_index(term, index), LogId::new_term_index(2, 5)), expected);
        }
    }
}

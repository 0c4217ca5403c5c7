//! The ReadIndex round (Raft dissertation, section 6.4): finds the log index that a read must have applied.
//!
//! The leader records its commit index, and then a quorum must confirm that there is no newer leader, because they have
//! not voted in a later term. A follower asks the leader. If these two are a quorum, as in a cluster of three, the
//! follower's own vote is sufficient, and nobody else is asked.

use std::collections::BTreeSet;
use std::future::Future;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use openraft::type_config::async_runtime::WatchReceiver as _;
use tokio::time::{Instant, sleep, timeout};

use super::leader_lease::RoundStart;
use crate::group_state::GroupState;
use crate::peer::{ReadIndex, Request, Response};
use crate::raft::{LogId, Vote};
use ddb_model::{Code, Failure};
use ddb_mutants::{Mutant, on};

/// The timeout of a round between nearby nodes.
const ROUND_TIMEOUT: Duration = Duration::from_millis(500);
/// How long the peers that answered last time have, before all others are asked as well.
const HEAD_START: Duration = Duration::from_millis(5);

/// The leader's state at the beginning of a round.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Mark {
    /// Its term.
    pub(super) term: u64,
    /// Its commit index.
    pub(super) index: u64,
    /// The sets of voters, each of which needs a majority.
    voters: Vec<BTreeSet<u64>>,
}

fn no_leader(why: impl Into<String>) -> Failure {
    Failure::new(Code::NoLeader, why)
}

fn changed() -> Failure {
    no_leader("the leader has changed")
}

fn no_quorum() -> Failure {
    no_leader("the leader has no quorum behind it")
}

impl GroupState {
    /// Runs a round: on this node if it leads, else through the leader.
    pub(crate) async fn read_index(self: Arc<GroupState>) -> Result<u64, Failure> {
        let leader = self.health.borrow().leader.ok_or_else(|| no_leader("no leader is known"))?;
        if leader == self.disk() {
            let mark = self.mark().await?;
            return self.confirm(mark).await;
        }
        let answer = self.network.service(leader).call(&Request::ReadIndex, Instant::now() + self.round_time()).await;
        match answer {
            Ok(Response::ReadIndex(read)) => {
                let read = read?;
                // Checked after the answer has arrived, which may have taken long.
                settled(read, self.voted_term())
            }
            Ok(other) => Err(no_leader(format!("an unexpected answer: {other:?}"))),
            Err(e) => Err(no_leader(e.to_string())),
        }
    }

    /// The timeout of a round: a follower's request goes to the leader, and from there to the others.
    fn round_time(&self) -> Duration {
        ROUND_TIMEOUT + self.network.round_trips.most() * 2
    }

    /// The leader's answer to a follower's read.
    pub(crate) async fn read_index_for(&self, follower: u64) -> Result<ReadIndex, Failure> {
        let mark = self.mark().await?;
        if are_quorum(&BTreeSet::from([self.disk(), follower]), &mark.voters) {
            return Ok(ReadIndex { index: mark.index, unless_voted_beyond: Some(mark.term) });
        }
        let index = self.confirm(mark).await?;
        Ok(ReadIndex { index, unless_voted_beyond: None })
    }

    /// The term of this node's newest vote; `None` if it is fenced, or its Raft has stopped.
    ///
    /// A vote counts only once `save_vote` has returned, so the log's vote is never behind one that counts. Raft's own
    /// task need not be asked, which would double the work of a voter.
    pub(crate) fn voted_term(&self) -> Option<u64> {
        let is_voting = !self.is_fenced() && self.raft().metrics().borrow_watched().running_state.is_ok();
        if !is_voting && !on(Mutant::FencedNodeAnswers) {
            return None;
        }
        Some(self.log.saved_vote().map_or(0, |vote| vote.leader_id.term))
    }

    pub(super) async fn mark(&self) -> Result<Mark, Failure> {
        let id = self.disk();
        let known = self.raft().with_raft_state(move |state| {
            let voters = state.membership_state.effective().membership().get_joint_config().clone();
            Mark::of(id, state.vote_ref(), state.cluster_committed(), voters)
        });
        let stuck = || no_leader("this node's Raft does not answer");
        timeout(ROUND_TIMEOUT, known).await.map_err(|_| stuck())?.map_err(|_| stuck())?
    }

    /// The mark's index, once a quorum has confirmed that there was no newer leader.
    async fn confirm(&self, mark: Mark) -> Result<u64, Failure> {
        let start = RoundStart { term: mark.term, instant: Instant::now(), wall_ms: self.world.clock.now_ms() };
        let peers = self.by_answer(&mark.voters);
        let asking = ask_around(&mark, self.disk(), peers, |peer| self.ask_vote(peer));
        timeout(self.round_time(), asking).await.unwrap_or_else(|_| Err(no_quorum()))?;
        self.leader_lease.extend(start);
        Ok(mark.index)
    }

    /// The newest term in which a peer has voted.
    async fn ask_vote(&self, peer: u64) -> Result<u64, String> {
        match self.network.service(peer).call(&Request::Voted, Instant::now() + self.round_time()).await {
            Ok(Response::Voted(term)) => {
                self.answered(peer);
                Ok(term)
            }
            Err(_) if on(Mutant::NoQuorum) => Ok(0),
            Ok(other) => Err(format!("an unexpected answer: {other:?}")),
            Err(e) => Err(e.to_string()),
        }
    }

    /// The other voters; those that answered last come first.
    fn by_answer(&self, voters: &[BTreeSet<u64>]) -> Vec<u64> {
        let answered = self.answered.lock();
        let mut peers: Vec<u64> = voters.iter().flatten().copied().filter(|peer| *peer != self.disk()).collect();
        peers.sort_by_key(|peer| (answered.iter().position(|other| other == peer).unwrap_or(usize::MAX), *peer));
        peers.dedup();
        peers
    }

    /// Records that a peer answered. Other answers do not count, so that a peer that is slow with these comes last.
    fn answered(&self, peer: u64) {
        let mut answered = self.answered.lock();
        answered.retain(|other| *other != peer);
        answered.insert(0, peer);
    }
}

/// The index in a leader's answer, if it is valid for a follower that has voted in term `voted`.
fn settled(read: ReadIndex, voted: Option<u64>) -> Result<u64, Failure> {
    match read.unless_voted_beyond {
        Some(term) if voted.is_none_or(|voted| voted > term) => Err(changed()),
        _ => Ok(read.index),
    }
}

impl Mark {
    /// The state of node `id`, if it leads: its term, commit index and voters.
    fn of(id: u64, vote: &Vote, committed: Option<&LogId>, voters: Vec<BTreeSet<u64>>) -> Result<Mark, Failure> {
        if !vote.committed || vote.leader_id.voted_for != id {
            return Err(changed());
        }
        let term = vote.leader_id.term;
        // A leader knows everything committed before only once an entry of its own term is committed.
        match committed {
            Some(committed) if committed.committed_leader_id().term == term => {
                Ok(Mark { term, index: committed.index, voters })
            }
            _ => Err(no_leader("the leader has only begun")),
        }
    }
}

/// Asks as many of `peers` as the leader `id` needs for a quorum, in order, and after a moment all others, for their
/// last vote. Completes once a quorum has not voted in a later term.
async fn ask_around<F, A>(mark: &Mark, id: u64, peers: Vec<u64>, ask: F) -> Result<(), Failure>
where
    F: Fn(u64) -> A,
    A: Future<Output = Result<u64, String>>,
{
    let (mut with, mut asked, mut peers) = (BTreeSet::from([id]), FuturesUnordered::new(), peers.into_iter());
    let mut head_start = pin!(sleep(HEAD_START));
    let mut late = false;
    while !are_quorum(&with, &mark.voters) {
        let wanted = if late { usize::MAX } else { missing(&with, &mark.voters) };
        while asked.len() < wanted
            && let Some(peer) = peers.next()
        {
            let answer = ask(peer);
            asked.push(async move { (peer, answer.await) });
        }
        tokio::select! {
            biased;
            Some((peer, answer)) = asked.next() => match answer {
                Ok(voted) if voted > mark.term => return Err(changed()),
                Ok(_) => drop(with.insert(peer)),
                Err(e) => tracing::debug!("node {peer} did not say what it has voted: {e}"),
            },
            () = &mut head_start, if !late => late = true,
            else => return Err(no_quorum()),
        }
    }
    Ok(())
}

/// How many more votes are needed for a majority of each set.
pub(crate) fn missing(with: &BTreeSet<u64>, voters: &[BTreeSet<u64>]) -> usize {
    let missing = |voters: &BTreeSet<u64>| (voters.len() / 2 + 1).saturating_sub(voters.intersection(with).count());
    voters.iter().map(missing).max().unwrap_or(0)
}

/// Whether these nodes are a majority of each set.
fn are_quorum(nodes: &BTreeSet<u64>, voters: &[BTreeSet<u64>]) -> bool {
    missing(nodes, voters) == 0
}

#[cfg(test)]
mod tests {
    use parking_lot::Mutex;

    use super::*;

    #[test]
    fn a_leader_knows_once_an_entry_of_its_own_term_is_committed() {
        let committed = |term, index| Some(LogId::new_term_index(term, index));
        for (vote, committed, index) in [
            (Vote::new_committed(3, 1), committed(3, 9), Some(9)),
            (Vote::new_committed(3, 1), committed(2, 9), None),
            (Vote::new_committed(3, 1), None, None),
            // A candidate, and a follower.
            (Vote::new(3, 1), committed(2, 9), None),
            (Vote::new_committed(3, 2), committed(3, 9), None),
        ] {
            let mark = Mark::of(1, &vote, committed.as_ref(), Vec::new());
            assert_eq!(mark.as_ref().ok().map(|mark| (mark.term, mark.index)), index.map(|index| (3, index)), "{vote}");
        }
    }

    #[test]
    fn a_follower_that_has_voted_for_another_does_not_take_a_former_leaders_word() {
        for (unless_voted_beyond, voted, taken) in [
            (None, None, true),
            (None, Some(5), true),
            (Some(4), Some(4), true),
            (Some(4), Some(3), true),
            (Some(4), Some(5), false),
            (Some(4), None, false),
        ] {
            let index = settled(ReadIndex { index: 9, unless_voted_beyond }, voted).ok();
            assert_eq!(index, taken.then_some(9), "{unless_voted_beyond:?} {voted:?}");
        }
    }

    #[test]
    fn a_quorum_is_a_majority_of_each_set_of_voters() {
        let three = BTreeSet::from([1, 2, 3]);
        for (voters, nodes, lack) in [
            (vec![BTreeSet::from([1])], vec![1], 0),
            (vec![BTreeSet::from([1, 2])], vec![2], 1),
            (vec![three.clone()], vec![1], 1),
            (vec![three.clone()], vec![1, 3], 0),
            (vec![three.clone()], vec![1, 4], 1),
            (vec![BTreeSet::from([1, 2, 3, 4])], vec![1, 2], 1),
            (vec![BTreeSet::from([1, 2, 3, 4, 5])], vec![1], 2),
            (vec![BTreeSet::from([1, 2, 3, 4, 5])], vec![1, 2, 3], 0),
            (vec![three.clone(), BTreeSet::from([2, 3, 4])], vec![2, 3], 0),
            (vec![three, BTreeSet::from([2, 3, 4])], vec![1, 2], 1),
        ] {
            let nodes = BTreeSet::from_iter(nodes);
            assert_eq!(missing(&nodes, &voters), lack, "{voters:?} {nodes:?}");
        }
    }

    /// Runs `ask_around` as node 1 of `voters` in term 5. Returns the result, and which peers were asked, and when, in
    /// milliseconds. `votes` has the answers of the peers and their times; other peers never answer.
    async fn asked(voters: u64, votes: &[(u64, u64, Result<u64, &str>)]) -> (Option<String>, Vec<(u64, u128)>) {
        let mark = Mark { term: 5, index: 9, voters: vec![(1..=voters).collect()] };
        let (began, asked) = (Instant::now(), Mutex::new(Vec::new()));
        let ask = |peer| {
            asked.lock().push((peer, began.elapsed().as_millis()));
            let vote = votes.iter().find(|(other, ..)| *other == peer).copied();
            async move {
                let Some((_, after, answer)) = vote else { return std::future::pending().await };
                sleep(Duration::from_millis(after)).await;
                answer.map_err(String::from)
            }
        };
        let round = ask_around(&mark, 1, (2..=voters).collect(), ask);
        let outcome = timeout(ROUND_TIMEOUT, round).await.unwrap_or_else(|_| Err(no_leader("nobody answers")));
        (outcome.err().map(|failure| failure.message), asked.into_inner())
    }

    #[tokio::test(start_paused = true)]
    async fn only_as_many_are_asked_as_are_needed_unless_they_are_late_or_fail() {
        assert_eq!(asked(1, &[]).await, (None, vec![]));
        assert_eq!(asked(3, &[(2, 1, Ok(5))]).await, (None, vec![(2, 0)]));
        assert_eq!(asked(5, &[(2, 1, Ok(5)), (3, 1, Ok(4))]).await, (None, vec![(2, 0), (3, 0)]));
        assert_eq!(asked(3, &[(2, 1, Err("away")), (3, 1, Ok(5))]).await, (None, vec![(2, 0), (3, 1)]));
        assert_eq!(asked(3, &[(3, 1, Ok(5))]).await, (None, vec![(2, 0), (3, 5)]));
        let all = vec![(2, 0), (3, 0), (4, 5), (5, 5)];
        assert_eq!(asked(5, &[(3, 9, Ok(5)), (5, 1, Ok(5))]).await, (None, all));
    }

    #[tokio::test(start_paused = true)]
    async fn nothing_is_read_by_a_leader_without_a_quorum() {
        let both = vec![(2, 0), (3, 5)];
        assert_eq!(asked(3, &[]).await, (Some("nobody answers".into()), both));
        let (why, _) = asked(3, &[(2, 1, Err("away")), (3, 1, Err("away"))]).await;
        assert_eq!(why, Some(no_quorum().message));
        let (why, _) = asked(5, &[(2, 1, Ok(5)), (3, 1, Ok(6))]).await;
        assert_eq!(why, Some(changed().message));
    }
}

//! The differences between the nodes' clocks, as seen by this node.
//!
//! Since edition 2 the cluster uses the leader's clock, so it must agree with most others. A node outside a majority
//! that agrees may be elected, but hands leadership over, and does not get it back.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tokio::time::Instant;

use super::alarms::Cause;
use crate::group_state::GroupState;
use crate::members::node_of;

/// The largest accepted difference between the leader's clock and the others, in milliseconds.
const MAX_SKEW_MS: u64 = 1_000;

/// How long this node's clock differs before it counts as wrong: the others may have been set at the same moment.
const CONFIRMATION_TIME: Duration = Duration::from_millis(1_500);

/// The other nodes' clocks.
#[derive(Default)]
pub(crate) struct Clocks {
    state: Mutex<State>,
    correction_ms: AtomicI64,
}

impl Clocks {
    /// How far a majority is ahead of this node's clock, once that is known to be wrong; else 0.
    pub(crate) fn correction_ms(&self) -> i64 {
        self.correction_ms.load(Ordering::Relaxed)
    }
}

#[derive(Default)]
struct State {
    /// What each clock showed, and when. The time since then is monotonic, so a jump of this node's clock is noticed at
    /// once.
    heard: BTreeMap<u64, (u64, Instant)>,
    /// What this node's clock showed at the last check, and when.
    own: Option<(u64, Instant)>,
    /// Since when it is outside a majority that agrees.
    outlier_since: Option<Instant>,
}

impl State {
    /// What the clock of `node` shows now, if it has not been set since.
    fn shows(&self, node: u64) -> Option<u64> {
        self.heard.get(&node).map(|(ms, at)| ms + at.elapsed().as_millis() as u64)
    }

    /// What all known clocks show while that of node `own` shows `now_ms`.
    fn all(&self, own: u64, now_ms: u64) -> BTreeMap<u64, u64> {
        let others = self.heard.keys().filter_map(|id| Some((*id, self.shows(*id)?)));
        others.chain([(own, now_ms)]).collect()
    }
}

/// The smallest difference between the clock of `leader` and those that differ from it, if these are most of the
/// others.
fn skew(clocks: &BTreeMap<u64, u64>, leader: u64, voters: &BTreeSet<u64>) -> Option<u64> {
    let leaders = *clocks.get(&leader)?;
    let others: Vec<u64> = voters.iter().filter(|id| **id != leader).copied().collect();
    let apart = others.iter().filter_map(|id| Some(clocks.get(id)?.abs_diff(leaders)));
    let apart: Vec<u64> = apart.filter(|apart| *apart > MAX_SKEW_MS).collect();
    if apart.len() * 2 > others.len() { apart.into_iter().min() } else { None }
}

/// Whether most voters' clocks are known to agree with that of `leader`, which counts itself if it votes.
fn agree(clocks: &BTreeMap<u64, u64>, leader: u64, voters: &BTreeSet<u64>) -> bool {
    let Some(leaders) = clocks.get(&leader) else { return false };
    let agrees = |id: &&u64| clocks.get(id).is_some_and(|ms| ms.abs_diff(*leaders) <= MAX_SKEW_MS);
    voters.iter().filter(agrees).count() * 2 > voters.len()
}

/// The time of a majority of the voters that agrees, if `node` is known to be outside it.
fn outvoting_time(clocks: &BTreeMap<u64, u64>, node: u64, voters: &BTreeSet<u64>) -> Option<u64> {
    let own = clocks.get(&node).filter(|_| !agree(clocks, node, voters))?;
    let agreed = voters.iter().filter(|voter| agree(clocks, **voter, voters)).filter_map(|voter| clocks.get(voter));
    agreed.copied().find(|ms| ms.abs_diff(*own) > MAX_SKEW_MS)
}

impl GroupState {
    fn clocks(&self) -> (BTreeSet<u64>, MutexGuard<'_, State>) {
        let voters = self.voting_nodes().into_iter().flatten().collect();
        (voters, self.clocks.state.lock())
    }

    /// Records that the clock of node `peer` shows `peers_ms`.
    pub(crate) fn heard_clock(&self, peer: u64, peers_ms: u64) {
        self.clocks().1.heard.insert(peer, (peers_ms, Instant::now()));
    }

    /// Logs a jump of this node's clock, and updates its correction.
    pub(crate) fn check_own_clock(&self) {
        let (voters, mut state) = self.clocks();
        let now_ms = self.world.clock.now_ms();
        let expected = state.own.replace((now_ms, Instant::now())).map(|(ms, at)| ms + at.elapsed().as_millis() as u64);
        if let Some(expected) = expected.filter(|expected| expected.abs_diff(now_ms) > MAX_SKEW_MS) {
            tracing::warn!("the clock of this node has jumped by {:+.1} s", (now_ms as f64 - expected as f64) / 1e3);
        }
        let right_ms = outvoting_time(&state.all(self.id, now_ms), self.id, &voters);
        state.outlier_since = right_ms.map(|_| state.outlier_since.unwrap_or_else(Instant::now));
        let right_ms =
            right_ms.filter(|_| state.outlier_since.is_some_and(|since| since.elapsed() > CONFIRMATION_TIME));
        self.clocks.correction_ms.store(right_ms.map_or(0, |ms| ms as i64 - now_ms as i64), Ordering::Relaxed);
    }

    /// Whether a node's clock is outside a majority that agrees.
    pub(crate) fn has_wrong_clock(&self, node: u64) -> bool {
        let (voters, state) = self.clocks();
        outvoting_time(&state.all(self.id, self.world.clock.now_ms()), node, &voters).is_some()
    }

    /// This leader's time, if most voters' clocks agree with it. Only such a time may delete anything: an alarm comes up
    /// to a second after a clock was set, which is too late.
    pub(crate) fn agreed_time(&self) -> Option<u64> {
        let (voters, state) = self.clocks();
        let now_ms = self.world.clock.now_ms();
        agree(&state.all(self.id, now_ms), self.id, &voters).then_some(now_ms)
    }

    /// The time that the leader would stamp on a write now, as far as this node knows.
    pub(crate) fn leaders_time(&self) -> u64 {
        let leader = self.health.borrow().leader.map(node_of).filter(|leader| *leader != self.id);
        let shown = leader.and_then(|leader| self.clocks.state.lock().shows(leader));
        shown.unwrap_or_else(|| self.world.clock.now_ms())
    }

    /// The alarms about clocks outside a majority that agrees, and about a leader's that differs from most others.
    pub(crate) fn clock_skew(&self) -> Vec<Cause> {
        let leader = self.health.borrow().leader.map(node_of);
        let (voters, state) = self.clocks();
        let clocks = state.all(self.id, self.world.clock.now_ms());
        drop(state);
        let alarm = |(&node, own_ms): (&u64, &u64)| {
            let leads = leader == Some(node);
            let outvoted = outvoting_time(&clocks, node, &voters).map(|ms| ms.abs_diff(*own_ms));
            let seconds = skew(&clocks, node, &voters).filter(|_| leads).or(outvoted)? as f64 / 1e3;
            let role = if leads { ", which leads," } else { "" };
            let message = format!("the clock of node {node}{role} is {seconds:.1} s away from most others");
            Some(Cause::new(
                "clock_skew",
                node,
                message,
                "set the clocks of all nodes by NTP: timedatectl set-ntp true",
            ))
        };
        clocks.iter().filter(|(node, _)| **node == self.id || self.alarms.answers(**node)).filter_map(alarm).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leader_is_told_apart_whose_clock_differs_from_most_others() {
        for (clocks, leader, apart, agreed) in [
            (vec![(1, 2_000), (2, 2_003), (3, 1_100)], 1, None, true),
            (vec![(1, 2_000), (2, 3_500), (3, 3_400)], 1, Some(1_400), false),
            // Another node's clock is wrong.
            (vec![(1, 2_000), (2, 62_000), (3, 2_000)], 1, None, true),
            (vec![(1, 2_000), (2, 62_000), (3, 2_000)], 2, Some(60_000), false),
            // Too few clocks are known.
            (vec![(1, 2_000), (2, 62_000)], 2, None, false),
            (vec![(1, 2_000)], 2, None, false),
        ] {
            let (clocks, voters) = (clocks.into_iter().collect(), BTreeSet::from([1, 2, 3]));
            let found = (skew(&clocks, leader, &voters), agree(&clocks, leader, &voters));
            assert_eq!(found, (apart, agreed), "{clocks:?} {leader}");
        }
        assert!(agree(&BTreeMap::from([(1, 5)]), 1, &BTreeSet::from([1])), "a single node has nobody to ask");
    }
}

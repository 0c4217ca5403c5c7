//! Leadership management: when to stand for election, when to hand leadership back, and when to hand it over because of
//! a full disk or a wrong clock.
//!
//! Raft alone decides who may lead; this task only chooses when to ask. All nodes have the same election timeout, which
//! is also the leader's lease. Once the lease has expired, or the leader's process is known to have ended
//! (`failure_detector`), the voter with the lowest id stands first, the next one `RANK_DELAY` later, and so on.
//! Pre-votes prevent a node that cannot win from disturbing a leader. openraft's own timer is the fallback.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::Instant as _;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use crate::directory::SpaceLeft;
use crate::group_state::{GroupState, Health};
use crate::members::node_of;
use crate::raft::RaftMetrics;

/// The interval of the task.
const TICK: Duration = Duration::from_millis(20);
/// The interval while an election is near or in progress, because writes are waiting.
const QUICK_TICK: Duration = Duration::from_millis(2);
/// Margin: other followers may notice the loss of the leader up to 5 ms after this node.
const SLACK: Duration = Duration::from_millis(5);
/// The delay between the elections of consecutive ranks, at least two round trips, so that the requests of the first
/// arrive earlier.
const RANK_DELAY: Duration = Duration::from_millis(80);
/// The pause between a node's own attempts, doubled each time up to a second. It is at least two round trips, or the
/// next attempt would end the previous one.
const RETRY_PAUSE: [Duration; 2] = [Duration::from_millis(40), Duration::from_millis(160)];
/// The additional pause per rank, so that two nodes do not stand at the same time.
const RETRY_PAUSE_PER_RANK: Duration = Duration::from_millis(7);
/// How long the preferred leader must have been healthy before it gets leadership back.
const HAND_BACK_DELAY: Duration = Duration::from_secs(2);
/// The pause before a node that was not ready to lead is asked again.
const NOT_READY_PAUSE: Duration = Duration::from_secs(1);
/// After leading for this long, the preferred leader's earlier failures are forgotten.
const FORGET_FAILURES_AFTER: Duration = Duration::from_secs(30);
/// How many entries its log may be behind at that point.
const MAX_HAND_BACK_LAG: u64 = 64;

/// Runs until the node stops.
pub(crate) async fn run(core: Arc<GroupState>) {
    let (leaderless, hand_back, silent) = Default::default();
    let mut driver = LeadershipManager { core, leaderless, hand_back, led: None, silent, entering: None };
    super::formation::run(&driver.core).await;
    // Even while the node retires: waiting tasks must learn who leads next.
    let mut gone = driver.core.gone.subscribe();
    while let Some(pause) = driver.step().await {
        // Until the pause is over, or a leader is found dead.
        let _ = tokio::time::timeout(pause, gone.changed()).await;
    }
}

struct LeadershipManager {
    core: Arc<GroupState>,
    leaderless: LeaderlessPeriod,
    hand_back: HandBack,
    /// The last term in which this node was the leader, and since when.
    led: Option<(u64, Instant)>,
    /// The followers that did not answer this leader at the last check.
    silent: BTreeSet<u64>,
    /// The pending proposal of a newer edition.
    entering: Option<JoinHandle<()>>,
}

/// A period without a leader, as seen by this node.
#[derive(Default)]
struct LeaderlessPeriod {
    announced: bool,
    attempts: u32,
    last_attempt: Option<Instant>,
}

struct HandBack {
    well_since: Option<Instant>,
    /// Since when this node follows the preferred leader.
    back_since: Option<Instant>,
    not_before: Option<Instant>,
    pause: Duration,
    /// Whether it was logged that the preferred leader lacks disk space.
    told: bool,
}

impl Default for HandBack {
    fn default() -> HandBack {
        HandBack { well_since: None, back_since: None, not_before: None, pause: Duration::from_secs(3), told: false }
    }
}

impl HandBack {
    /// Records that this node is a follower; forgets failures once the preferred leader has led for long enough.
    fn follow(&mut self, preferred_leads: bool) {
        self.well_since = None;
        let since = preferred_leads.then(|| self.back_since.unwrap_or_else(Instant::now));
        self.back_since = since;
        if since.is_some_and(|since| since.elapsed() > FORGET_FAILURES_AFTER) {
            *self = HandBack { back_since: since, ..HandBack::default() };
        }
    }
}

impl LeadershipManager {
    /// Checks the state once. Returns when to check again; `None` once Raft has stopped.
    async fn step(&mut self) -> Option<Duration> {
        let metrics = self.core.metrics();
        if let Err(e) = &metrics.running_state {
            if !self.core.stopping.load(Ordering::Relaxed) && !self.core.is_fenced() {
                tracing::error!("this node has stopped taking part: {e}");
            }
            return None;
        }
        let leads = metrics.state.is_leader();
        let heard = self.core.raft().with_raft_state(|state| state.vote_last_modified());
        let Ok(heard) = tokio::time::timeout(self.core.lease(), heard).await else {
            // Raft is waiting for the disk, so earlier knowledge about the leadership is outdated.
            self.report(&metrics, Duration::MAX);
            return Some(TICK);
        };
        let heard = heard.ok()?;
        let gone = self.core.gone.borrow().and_then(|gone| gone.age(metrics.vote, heard));
        let silence = heard.map_or(Duration::MAX, |at| at.elapsed());
        // A dead leader counts as silent forever.
        let fresh = self.report(&metrics, gone.map_or(silence, |_| Duration::MAX));
        let near = !fresh || (!leads && silence > self.core.lease().saturating_sub(TICK));
        let pause = if near && silence < self.core.lease() * 3 { QUICK_TICK } else { TICK };
        if self.core.stopping.load(Ordering::Relaxed) {
            return Some(pause);
        }
        self.switch_timers(&metrics);
        if leads {
            self.leaderless = LeaderlessPeriod::default();
            self.follow_edition();
            self.tell_silent(&metrics);
            self.maybe_hand_over(&metrics).await;
            self.maybe_hand_back(&metrics).await;
        } else {
            self.silent.clear();
            self.hand_back.follow(metrics.current_leader.map(node_of) == self.core.preferred_leader());
            self.maybe_stand(&metrics, silence, gone).await;
        }
        Some(pause)
    }

    /// Turns openraft's heartbeats and elections on or off. Setting a switch wakes its task, so only changes are set.
    fn switch_timers(&self, metrics: &RaftMetrics) {
        let settings = self.core.raft().runtime_config();
        let sends_heartbeats = !(metrics.state.is_leader() && self.pauses_heartbeats(metrics));
        if settings.is_heartbeat_enabled() != sends_heartbeats {
            settings.heartbeat(sends_heartbeats);
        }
        // With openraft's own timer, distant nodes would repeatedly stand at the same time.
        let elects = self.core.network.round_trips.most() * 2 < self.core.lease();
        if settings.is_elect_enabled() != elects {
            settings.elect(elects);
        }
    }

    /// Makes the store reach the oldest edition, and that of the directory, even without writes.
    fn follow_edition(&mut self) {
        if self.entering.as_ref().is_some_and(|task| !task.is_finished()) {
            return;
        }
        // If it fails there is another attempt, or another leader.
        if self.core.needs_raise() {
            self.entering = Some(ddb_world::spawn(self.core.clone().raise_to_oldest_edition()));
        } else if self.core.lags_behind_edition() {
            let core = self.core.clone();
            self.entering = Some(ddb_world::spawn(async move { drop(core.enter_edition().await) }));
        }
    }

    /// Reports the leader to the rest of the node, the log and the metrics; returns whether it is certain.
    fn report(&mut self, metrics: &RaftMetrics, silence: Duration) -> bool {
        let core = &self.core;
        let leads = metrics.state.is_leader();
        let voters = metrics.membership_config.membership().voter_ids().count();
        let fresh = if leads {
            let acked = metrics.last_quorum_acked.map(|at| at.elapsed());
            voters == 1 || acked.is_some_and(|age| age < core.lease() * 2)
        } else {
            metrics.current_leader.is_some() && silence < core.lease() * 2
        };
        let health = Health { leader: metrics.current_leader, fresh: fresh && !core.is_fenced() };
        core.health.send_if_modified(|old| std::mem::replace(old, health) != health);
        metrics::gauge!("ddb_term").set(metrics.current_term as f64);
        let behind = metrics.last_log_index.unwrap_or(0).saturating_sub(*core.applied.borrow());
        metrics::gauge!("ddb_replication_lag_entries").set(behind as f64);
        let purged = metrics.purged.map_or(0, |id| id.index);
        metrics::gauge!("ddb_log_entries").set(metrics.last_log_index.unwrap_or(0).saturating_sub(purged) as f64);
        if leads && self.led.is_none_or(|(term, _)| term != metrics.current_term) {
            self.led = Some((metrics.current_term, Instant::now()));
            metrics::counter!("ddb_leader_changes_total").increment(1);
            if core.preferred_leader() == Some(core.id) {
                tracing::info!("This node is MASTER");
            } else {
                tracing::warn!("[WARNING] I am the new TEMP MASTER");
            }
        }
        fresh
    }

    /// Whether this leader should be silent for now: it reaches some followers but no majority, and those that it does
    /// not reach may need their votes. It alternates between silence and heartbeats every two leases, as the majority
    /// may come back. openraft's `quorum_loss_probe_interval` would also silence a leader that reaches nobody, and cancel
    /// snapshots, both of which delay recovery.
    fn pauses_heartbeats(&self, metrics: &RaftMetrics) -> bool {
        let (lease, began) = (self.core.lease(), self.led.map_or(Duration::ZERO, |(_, since)| since.elapsed()));
        let ages = metrics.heartbeat.iter().flatten().filter(|(id, _)| **id != self.core.disk());
        let ages = ages.map(|(_, acked)| acked.map_or(began, |at| at.elapsed()));
        let majority = metrics.last_quorum_acked.map_or(began, |at| at.elapsed());
        ages.min().is_some_and(|latest| is_heartbeat_pause(majority, latest, lease))
    }

    /// Logs, once each time, which followers stop answering and which come back.
    fn tell_silent(&mut self, metrics: &RaftMetrics) {
        if self.led.is_none_or(|(_, since)| since.elapsed() < self.core.lease() * 2) {
            return;
        }
        for (id, _) in metrics.membership_config.nodes().filter(|(id, _)| **id != self.core.disk()) {
            let age = GroupState::heartbeat_age(metrics, *id);
            if age.is_none_or(|age| age > self.core.lease() * 2) && self.silent.insert(*id) {
                tracing::warn!("node {} does not answer", node_of(*id));
            } else if age.is_some_and(|age| age < self.core.lease()) && self.silent.remove(id) {
                tracing::info!("node {} answers again", node_of(*id));
            }
        }
    }

    /// Stands for election once the lost leader's lease (unless it is known to be dead) and the delay of this node's
    /// rank have passed.
    async fn maybe_stand(&mut self, metrics: &RaftMetrics, silence: Duration, gone: Option<Duration>) {
        let membership = metrics.membership_config.membership();
        // After a restart of all nodes, the former leader is not lost but one of the candidates.
        let heard_of = metrics.vote.committed && (gone.is_some() || metrics.last_leader_contact.is_some());
        let lost = heard_of.then_some(metrics.vote.leader_id.voted_for);
        let mut standing: Vec<u64> = membership.voter_ids().filter(|id| Some(*id) != lost).collect();
        standing.sort_by_key(|id| node_of(*id));
        let Some(rank) = standing.iter().position(|id| *id == self.core.disk()) else { return };
        // A node that is about to stop stands last.
        let rank =
            if self.core.draining.load(Ordering::Relaxed) { rank + membership.voter_ids().count() } else { rank };
        let trips = self.core.network.round_trips.all().into_iter().filter(|(id, _)| Some(*id) != lost);
        // A single slow peer does not delay the others for long.
        let rounds = (trips.map(|(_, trip)| trip).max().unwrap_or_default() * 2).min(self.core.lease() * 2);
        let turn = SLACK + RANK_DELAY.max(rounds) * rank as u32;
        // A candidate that got this node's vote will be heard of again once it leads.
        let lease = if metrics.vote.committed { self.core.lease() } else { self.core.lease().max(rounds) };
        let (passed, wait) = match gone {
            Some(since) => (since, turn),
            None => (silence.min(self.core.started.elapsed()), lease + turn),
        };
        if passed < wait {
            if gone.is_none() && silence < self.core.lease() {
                self.leaderless = LeaderlessPeriod::default();
            }
            return;
        }
        // If others have not noticed yet that the leader is dead, they will.
        let attempts = if gone.is_some_and(|since| since < self.core.lease()) { 1 } else { self.leaderless.attempts };
        let retry = (RETRY_PAUSE[0] * 2_u32.pow(attempts.saturating_sub(1).min(8))).min(RETRY_PAUSE[1]).max(rounds);
        let retry = retry + RETRY_PAUSE_PER_RANK * rank as u32;
        if self.leaderless.last_attempt.is_some_and(|at| at.elapsed() < retry) {
            return;
        }
        self.leaderless.attempts += 1;
        self.leaderless.last_attempt = Some(Instant::now());
        if !std::mem::replace(&mut self.leaderless.announced, true) {
            tracing::warn!("Master is down! Trying to become master...");
        }
        // Fails only once Raft has stopped, which the next check will find.
        let _ = self.core.raft().trigger().elect(true).await;
    }

    /// Gives leadership to the preferred leader once it has been up and caught up for a while.
    async fn maybe_hand_back(&mut self, metrics: &RaftMetrics) {
        let preferred = self
            .core
            .preferred_leader()
            .filter(|preferred| *preferred != self.core.id && !self.core.is_hand_back_paused());
        let preferred = preferred.filter(|preferred| !self.core.has_wrong_clock(*preferred));
        let preferred = preferred.map(|preferred| self.core.network.book().disk(preferred));
        let Some(target) = preferred.filter(|target| is_well(&self.core, metrics, *target)) else {
            self.hand_back.well_since = None;
            return;
        };
        let since = *self.hand_back.well_since.get_or_insert_with(Instant::now);
        let now = Instant::now();
        if now - since < HAND_BACK_DELAY {
            return;
        }
        let has_room = self.core.disk_space.may_return(target);
        let lacks_room = !has_room && self.core.disk_space.reported_by(target).is_some();
        if lacks_room && !std::mem::replace(&mut self.hand_back.told, true) {
            let node = node_of(target);
            tracing::info!("node {node} does not get leadership back before there is more room on its disk");
        }
        if has_room {
            self.hand_back.told = false;
            self.transfer(vec![target], "handing leadership back").await;
        }
    }

    /// Gives leadership to the node with the lowest id that has disk space, if this node's disk is getting full, or that
    /// also has the right time, if this node's clock is wrong.
    async fn maybe_hand_over(&mut self, metrics: &RaftMetrics) {
        let core = &self.core;
        let is_full = core.disk_space.should_hand_over() || core.log.is_full();
        if !is_full && core.clocks.correction_ms() == 0 {
            return;
        }
        let is_better = |id: u64| match is_full {
            true => core.disk_space.may_take_over(id),
            false => core.disk_space.may_return(id) && !core.has_wrong_clock(node_of(id)),
        };
        let fit = |id: &u64| *id != core.disk() && is_better(*id) && is_well(core, metrics, *id);
        let mut fit: Vec<u64> = metrics.membership_config.membership().voter_ids().filter(fit).collect();
        fit.sort_by_key(|id| core.disk_space.successor_rank(*id));
        let why = if is_full { "the disk is nearly full" } else { "the clock is wrong" };
        self.transfer(fit, &format!("{why}: handing leadership over")).await;
    }

    /// Gives leadership to the first of these that is ready, and says why. A transfer cannot be called off; one that
    /// fails ends in an election, and is not tried again at once.
    async fn transfer(&mut self, fit: Vec<u64>, why: &str) {
        let now = Instant::now();
        if fit.is_empty() || self.hand_back.not_before.is_some_and(|then| now < then) {
            return;
        }
        let target = match self.core.disk_space.left_on(fit[0]) {
            SpaceLeft::Enough => first_ready(&self.core, fit).await,
            // A node with a full disk is never ready, but may accept deletions that this one refuses.
            _ => still_has_more_space(&self.core, fit[0]).await.then_some(fit[0]),
        };
        let Some(target) = target else {
            self.hand_back.not_before = Some(now + NOT_READY_PAUSE);
            return;
        };
        self.hand_back.not_before = Some(now + self.hand_back.pause);
        self.hand_back.pause = (self.hand_back.pause * 2).min(Duration::from_secs(60));
        tracing::info!("{why} to node {}", node_of(target));
        let _ = self.core.transfer_leadership(target).await;
    }
}

/// Whether a new report shows that `peer` is healthy, and has the disk space to take over.
async fn still_has_more_space(core: &GroupState, peer: u64) -> bool {
    let (status, _) = core.node_status(peer, core.lease() / 2).await;
    status.is_healthy() && core.disk_space.may_take_over(peer)
}

/// Whether a leader that last heard from a majority, and from any node, this long ago should be silent now.
fn is_heartbeat_pause(majority: Duration, anybody: Duration, lease: Duration) -> bool {
    majority > anybody + lease && ((majority - lease).as_millis() / (lease * 2).as_millis()).is_multiple_of(2)
}

/// Whether `target` can lead, in this leader's view: a voter that answered just now and has caught up.
pub(crate) fn is_well(core: &GroupState, metrics: &RaftMetrics, target: u64) -> bool {
    let is_voter = metrics.membership_config.membership().voter_ids().any(|id| id == target);
    // A follower whose disk hangs still answers heartbeats, and with few writes it is not far behind.
    is_voter && has_caught_up(core, metrics, target) && !core.stalled_followers(metrics).contains(&node_of(target))
}

/// Whether this leader has heard of `target` just now, and that has all but the last entries.
pub(crate) fn has_caught_up(core: &GroupState, metrics: &RaftMetrics, target: u64) -> bool {
    let heard = GroupState::heartbeat_age(metrics, target).is_some_and(|age| age < core.lease());
    let matched = metrics.replication.as_ref().and_then(|replication| replication.get(&target).copied().flatten());
    let last = metrics.last_log_index.unwrap_or(0);
    heard && matched.is_some_and(|matched| matched.index + MAX_HAND_BACK_LAG >= last)
}

/// The first of these healthy nodes that is also ready to lead: it serves, and is not about to stop.
pub(crate) async fn first_ready(core: &GroupState, fit: impl IntoIterator<Item = u64>) -> Option<u64> {
    for id in fit {
        if core.network.is_ready(id, core.within(core.lease() / 2, id)).await {
            return Some(id);
        }
        tracing::debug!("node {} is not ready to lead", node_of(id));
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leader_that_reaches_some_but_no_majority_is_silent_by_turns() {
        for (majority, anybody, silent) in [
            (100, 100, false),
            // All are gone, so nobody could hear it.
            (9_000, 9_000, false),
            (9_000, 8_600, false),
            (499, 0, false),
            (501, 0, true),
            (1_499, 980, true),
            (1_501, 1_000, false),
            (2_499, 10, false),
            (2_501, 10, true),
        ] {
            let [majority, anybody, lease] = [majority, anybody, 500].map(Duration::from_millis);
            assert_eq!(is_heartbeat_pause(majority, anybody, lease), silent, "{majority:?} {anybody:?}");
        }
    }
}

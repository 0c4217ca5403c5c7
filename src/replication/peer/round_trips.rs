//! The round trip to each peer, as measured by this node.
//!
//! Each peer gets a small request regularly. This keeps the connection open on which this node would ask for votes, so
//! that an election between distant nodes need not begin with dialling. The answer also contains the free space on the
//! peer's disk (`disk_space`).

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, MissedTickBehavior};

use crate::group_state::GroupState;
use crate::members::node_of;
use ddb_config::timings_for;

/// The interval of the requests.
const PING_INTERVAL: Duration = Duration::from_secs(1);
/// Their timeout.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// How many answers are remembered: the fastest one reflects the network alone, without other work of the nodes.
const SAMPLES: usize = 8;
/// The least interval between log lines about a peer that does not receive large messages.
const REMINDER_INTERVAL: Duration = Duration::from_secs(60);

/// The round trips to all peers that have ever answered.
#[derive(Default)]
pub(crate) struct RoundTrips {
    peers: Mutex<BTreeMap<u64, Way>>,
    /// The longest round trip, in microseconds; atomic because every ReadIndex round reads it.
    most: AtomicU64,
}

struct Way {
    /// The last round trips.
    trips: VecDeque<Duration>,
    answered: Instant,
    /// When it was last logged that the peer does not receive large messages.
    told: Option<Instant>,
}

impl Way {
    fn trip(&self) -> Duration {
        self.trips.iter().min().copied().unwrap_or_default()
    }
}

impl RoundTrips {
    fn note(&self, peer: u64, trip: Duration) {
        let mut peers = self.peers.lock();
        let now = Instant::now();
        let way = peers.entry(peer).or_insert_with(|| Way { trips: VecDeque::new(), answered: now, told: None });
        way.answered = now;
        if way.trips.len() == SAMPLES {
            way.trips.pop_front();
        }
        way.trips.push_back(trip);
        let most = peers.values().map(Way::trip).max().unwrap_or_default();
        self.most.store(most.as_micros() as u64, Ordering::Relaxed);
    }

    /// Forgets a peer that is no member any more.
    fn forget(&self, peer: u64) {
        let mut peers = self.peers.lock();
        peers.remove(&peer);
        let most = peers.values().map(Way::trip).max().unwrap_or_default();
        self.most.store(most.as_micros() as u64, Ordering::Relaxed);
    }

    /// The longest known round trip to any peer.
    pub(crate) fn most(&self) -> Duration {
        Duration::from_micros(self.most.load(Ordering::Relaxed))
    }

    /// The round trip to each peer that has ever answered.
    pub(crate) fn all(&self) -> BTreeMap<u64, Duration> {
        let peers = self.peers.lock();
        peers.iter().map(|(peer, way)| (*peer, way.trip())).collect()
    }

    /// The round trip to a peer; zero if it has never answered.
    pub(crate) fn to(&self, peer: u64) -> Duration {
        self.all().get(&peer).copied().unwrap_or_default()
    }

    /// Logs that a peer has not answered a message of `size` bytes, if it has answered small ones since that was
    /// `sent`; returns whether it was logged.
    pub(crate) fn tell_swallowed(&self, peer: u64, sent: Instant, size: usize) -> bool {
        let mut peers = self.peers.lock();
        let Some(way) = peers.get_mut(&peer) else { return false };
        if way.answered <= sent || way.told.is_some_and(|told| told.elapsed() < REMINDER_INTERVAL) {
            return false;
        }
        way.told = Some(Instant::now());
        let node = node_of(peer);
        tracing::warn!(
            "node {node} answers small messages, but not one of {size} bytes: its disk is very slow, or the network between \
             loses large packets, as a VPN with a smaller MTU does"
        );
        true
    }
}

/// Measures the way to `peer` until the node stops, or the cluster no longer has that disk.
pub(crate) async fn measure(core: Arc<GroupState>, peer: u64) {
    let (mut due, mut open, mut far) = (tokio::time::interval(PING_INTERVAL), false, false);
    due.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let (node, mut is_first) = (node_of(peer), true);
    while core.is_running() {
        due.tick().await;
        if core.network.book().nodes().get(&node) != Some(&peer) {
            core.network.round_trips.forget(peer);
            core.disk_space.forget(peer);
            // Its place may have another disk by now, which is measured too.
            if !core.network.book().nodes().contains_key(&node) {
                core.alarms.forget(node);
            }
            return;
        }
        core.metrics().membership_config.log_id().iter().for_each(|id| _ = core.observe_membership(id.index));
        let (asked, applied) = (Instant::now(), core.applied_mark());
        let status = core.describe(peer, asked + ANSWER_TIMEOUT).await.ok();
        if let (Some(status), Some(applied)) = (&status, applied) {
            core.check_log_length(peer, status, applied);
        }
        // Nodes start together, so one that misses the first question does not count as down.
        if !std::mem::take(&mut is_first) && status.is_none() {
            core.disk_space.heard(peer, None, &core.voters());
        }
        core.alarms.heard(node, status.clone());
        let answered = status.is_some();
        let was_open = std::mem::replace(&mut open, answered);
        // The first answer includes the time for dialling.
        if answered && !was_open {
            due.reset_immediately();
        } else if answered {
            core.network.round_trips.note(peer, asked.elapsed());
            core.met(peer);
            // A late answer says too little about when the clock was read.
            let is_prompt = asked.elapsed() < PING_INTERVAL + core.network.round_trips.to(peer);
            if let Some(peers_ms) = status.and_then(|status| status.time_ms).filter(|_| is_prompt) {
                let way_back = asked.elapsed().as_millis() as u64 / 2;
                core.heard_clock(node, peers_ms + way_back);
            }
            let trip = core.network.round_trips.to(peer);
            let timings = timings_for(trip, core.config.election_timeout_ms);
            if let Some(timings) = timings.as_ref().filter(|_| !far) {
                tracing::warn!(
                    "node {node} is {} ms away and back, too far for election_timeout_ms: a lost leader may be replaced late; \
                     write {timings} into the configuration of all nodes",
                    trip.as_millis()
                );
            }
            far = timings.is_some();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_distance_is_the_quickest_of_the_last_answers() {
        let (round_trips, ms) = (RoundTrips::default(), Duration::from_millis);
        assert_eq!((round_trips.to(2), round_trips.most()), (ms(0), ms(0)));
        [90, 60, 400].iter().for_each(|trip| round_trips.note(2, ms(*trip)));
        round_trips.note(3, ms(70));
        assert_eq!((round_trips.to(2), round_trips.most()), (ms(60), ms(70)));
        (0..SAMPLES).for_each(|_| round_trips.note(2, ms(200)));
        assert_eq!((round_trips.to(2), round_trips.most()), (ms(200), ms(200)), "the way has become longer");
    }

    #[tokio::test(start_paused = true)]
    async fn a_peer_that_answers_small_messages_only_is_told_of_now_and_then() {
        let round_trips = RoundTrips::default();
        let swallowed = || round_trips.tell_swallowed(2, Instant::now() - PING_INTERVAL, 5_000);
        assert!(!swallowed(), "it has never answered");
        round_trips.note(2, Duration::ZERO);
        assert!(swallowed() && !swallowed());
        tokio::time::advance(REMINDER_INTERVAL).await;
        assert!(!swallowed(), "it answers nothing at all");
        round_trips.note(2, Duration::ZERO);
        assert!(swallowed());
    }
}

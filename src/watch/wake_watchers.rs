//! The task that wakes all watchers of a node, after writes and when their feeds must end.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::memory::FeedMemory;
use super::shard_reader::Polls;
use super::shared::Selections;
use ddb_model::{Code, Failure};
use ddb_replication::Group;

/// How often the node's state is checked while nothing is written.
const IDLE_INTERVAL: Duration = Duration::from_millis(100);

/// The pause after waking the watchers: a base time, plus a time per watcher, up to a maximum. With many watchers each
/// is woken less often, because each has its own bytes to send.
const BASE_PAUSE: Duration = Duration::from_millis(5);
const PAUSE_PER_WATCHER: Duration = Duration::from_micros(80);
const MAX_PAUSE: Duration = Duration::from_millis(100);

/// How long a feed continues without a leader.
pub(super) const LEADERLESS_TIMEOUT: Duration = Duration::from_secs(5);

/// The state that is passed to the watchers.
#[derive(Clone, Debug, Default)]
pub(super) struct FeedState {
    /// The last revision that this node has applied.
    pub(super) revision: u64,
    /// Why all feeds must end, if they must.
    pub(super) end: Option<Failure>,
    /// Why feeds must end that need current data, if they must.
    pub(super) stale: Option<Failure>,
}

/// The feeds of a database on one node.
pub struct Feeds {
    pub(super) group: Group,
    pub(super) selections: Selections,
    pub(super) memory: Arc<FeedMemory>,
    pub(super) polls: Polls,
    state: watch::Sender<FeedState>,
    watchers: AtomicUsize,
    /// Whether the task is running.
    runs: AtomicBool,
}

impl Feeds {
    /// The feeds of `group`.
    pub fn new(group: Group) -> Arc<Feeds> {
        Feeds::with_memory(group, Arc::default())
    }

    /// The feeds of another database of this node, which share the memory of these.
    pub fn beside(&self, group: Group) -> Arc<Feeds> {
        Feeds::with_memory(group, self.memory.clone())
    }

    fn with_memory(group: Group, memory: Arc<FeedMemory>) -> Arc<Feeds> {
        let (state, watchers, runs) = (watch::Sender::default(), AtomicUsize::new(0), AtomicBool::new(false));
        Arc::new(Feeds {
            group,
            selections: Selections::default(),
            memory,
            polls: Polls::default(),
            state,
            watchers,
            runs,
        })
    }

    /// Counts a watcher until the returned guard is dropped.
    pub(super) fn enter(self: &Arc<Self>) -> Watcher {
        self.watchers.fetch_add(1, Ordering::SeqCst);
        if !self.runs.swap(true, Ordering::SeqCst) {
            ddb_world::spawn(self.clone().run());
        }
        Watcher { feeds: self.clone(), state: self.state.subscribe() }
    }

    /// Runs as long as there are watchers.
    async fn run(self: Arc<Self>) {
        let mut led = Instant::now();
        loop {
            if self.watchers.load(Ordering::SeqCst) == 0 {
                self.runs.store(false, Ordering::SeqCst);
                // A new watcher may have assumed that this task is still running.
                if self.watchers.load(Ordering::SeqCst) == 0 || self.runs.swap(true, Ordering::SeqCst) {
                    return;
                }
            }
            if self.group.known_leader().is_some() {
                led = Instant::now();
            }
            let revision = self.group.local().revision();
            let (end, stale) = (self.ending(), (led.elapsed() >= LEADERLESS_TIMEOUT).then(leaderless));
            self.state.send_if_modified(|state| {
                let is_new = state.revision != revision
                    || state.end.is_some() != end.is_some()
                    || state.stale.is_some() != stale.is_some();
                *state = FeedState { revision, end, stale };
                is_new
            });
            let many = self.watchers.load(Ordering::Relaxed) as u32;
            sleep((BASE_PAUSE + PAUSE_PER_WATCHER * many).min(MAX_PAUSE)).await;
            // The next check shows whether anything changed.
            let _ = timeout(IDLE_INTERVAL, self.group.applied_beyond(revision)).await;
        }
    }

    /// Why all feeds of this node end.
    pub(super) fn ending(&self) -> Option<Failure> {
        if let Err(closed) = self.group.check_open() {
            return Some(closed);
        }
        let ends = self.group.is_ending();
        ends.then(|| Failure::new(Code::ShuttingDown, "this node is shutting down").hint("continue at another node"))
    }
}

/// The error that ends a feed after `LEADERLESS_TIMEOUT`.
pub(super) fn leaderless() -> Failure {
    let message = "this node has had no leader for 5 s, so its feeds would be outdated";
    Failure::new(Code::NoLeader, message).hint("continue at another node, or with level=stale")
}

/// A watcher's registration.
pub(super) struct Watcher {
    pub(super) feeds: Arc<Feeds>,
    pub(super) state: watch::Receiver<FeedState>,
}

impl Drop for Watcher {
    fn drop(&mut self) {
        self.feeds.watchers.fetch_sub(1, Ordering::SeqCst);
    }
}

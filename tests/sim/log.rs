//! Log lines of simulated nodes: some are counted, and all can be shown.

use std::cell::{Cell, RefCell};
use std::fmt::Write as _;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use tracing::field::{Field, Visit};
use tracing::span::{Attributes, Id};
use tracing::{Event, Subscriber};
use tracing_subscriber::layer::{Context, Layer, SubscriberExt as _};
use tracing_subscriber::{EnvFilter, Registry};

thread_local! {
    /// The seed that runs on this thread.
    static SEED: Cell<Option<u64>> = const { Cell::new(None) };
    /// The panics on this thread.
    static PANICS: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
}

/// Counts of relevant log lines, and their last senders.
#[derive(Clone, Default)]
pub(crate) struct Said {
    pub(crate) led: Arc<AtomicU64>,
    pub(crate) installed: Arc<AtomicU64>,
    /// How often a log resumed after its disk had been full.
    pub(crate) resumed: Arc<AtomicU64>,
    /// How often a node reported that replicas differ.
    pub(crate) differences: Arc<AtomicU64>,
    /// Whether a disk was rolled back. Otherwise no node may lack an entry that it has acknowledged.
    pub(crate) expects_rollback: Arc<AtomicBool>,
    /// The last node that became leader; 0 for none.
    pub(crate) leader: Arc<AtomicU64>,
    /// The last granted vote, by whom and to whom, until it is taken.
    pub(crate) granted: Arc<Mutex<Option<(u64, u64)>>>,
    /// The lines about the steps of moves, until they are taken.
    pub(crate) moves: Arc<Mutex<Vec<String>>>,
    /// How often a shard was reported to be rolled back or emptied, until it is taken.
    pub(crate) shard_alarms: Arc<AtomicU64>,
    /// The node that is currently running.
    running: Arc<AtomicU64>,
}

/// The number after `mark`.
fn number_after(text: &str, mark: &str) -> Option<u64> {
    let (_, rest) = text.split_once(mark)?;
    rest.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()
}

struct Message(String);

impl Visit for Message {
    fn record_debug(&mut self, field: &Field, value: &dyn std::fmt::Debug) {
        let _ = if field.name() == "message" {
            write!(self.0, "{value:?}")
        } else {
            write!(self.0, " {}={value:?}", field.name())
        };
    }
}

struct Listening {
    said: Said,
}

impl<S: Subscriber> Layer<S> for Listening {
    /// turmoil opens a span for each host that it runs.
    fn on_new_span(&self, span: &Attributes<'_>, _: &Id, _: Context<'_, S>) {
        if span.metadata().name() == "node" {
            let mut name = Message(String::new());
            span.record(&mut name);
            self.said.running.store(number_after(&name.0, "name=\"n").unwrap_or(0), Ordering::Relaxed);
        }
    }

    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let mut message = Message(String::new());
        event.record(&mut message);
        let text = message.0;
        if text.starts_with("This node is MASTER") || text.starts_with("[WARNING] I am the new TEMP MASTER") {
            self.said.led.fetch_add(1, Ordering::Relaxed);
            self.said.leader.store(self.said.running.load(Ordering::Relaxed), Ordering::Relaxed);
        } else if text.starts_with("installed a snapshot") {
            self.said.installed.fetch_add(1, Ordering::Relaxed);
        } else if text.starts_with("replicas differ") {
            self.said.differences.fetch_add(1, Ordering::Relaxed);
        } else if text.starts_with("acknowledged log entries are gone") {
            assert!(self.said.expects_rollback.load(Ordering::Relaxed), "{text}");
        } else if ["shard_fenced:", "other_cluster:"].iter().any(|code| text.contains(code)) {
            self.said.shard_alarms.fetch_add(1, Ordering::Relaxed);
        } else if text.starts_with("move ") {
            self.said.moves.lock().unwrap().push(text.clone());
        } else if text.starts_with("the log has room again") {
            self.said.resumed.fetch_add(1, Ordering::Relaxed);
        } else if text.starts_with("handle vote request result") && text.ends_with("result: Ok(())") {
            // The candidate is named by the id of its disk, whose lower half is that of its node.
            let candidate = number_after(&text, "-N").map(|disk| disk & u64::from(u32::MAX));
            let granted = candidate.map(|to| (self.said.running.load(Ordering::Relaxed), to));
            *self.said.granted.lock().unwrap() = granted;
        }
    }
}

struct Printer;

impl<S: Subscriber> Layer<S> for Printer {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let mut message = Message(String::new());
        event.record(&mut message);
        let at = turmoil::sim_elapsed().unwrap_or_default().as_secs_f64();
        let (level, target) = (event.metadata().level(), event.metadata().target());
        eprintln!("{at:9.4} {level:5} {target}: {}", message.0);
    }
}

/// Runs `f` while counting the nodes' log lines, and shows them as SIM_LOG says.
pub(crate) fn listening<T>(said: &Said, f: impl FnOnce() -> T) -> T {
    let printer = Printer.with_filter(EnvFilter::new(std::env::var("SIM_LOG").as_deref().unwrap_or("off")));
    // Faults react to the counted lines, so SIM_LOG must not hide any.
    let counter = Listening { said: said.clone() }.with_filter(EnvFilter::new("info"));
    let subscriber = Registry::default().with(counter).with(printer);
    tracing::subscriber::with_default(subscriber, f)
}

/// Records the panics of `seed` on this thread until it is over, including those that a task's runtime catches.
///
/// Each panic is printed immediately, as it may be the last: if a runtime drops its tasks after a panic and one of them
/// wakes another, tokio panics again, and a panic during a panic aborts the process.
pub(crate) fn watch_panics(seed: Option<u64>) {
    static ONCE: std::sync::Once = std::sync::Once::new();
    ONCE.call_once(|| {
        let before = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |info| {
            before(info);
            if let Some(seed) = SEED.get() {
                eprintln!("it was seed {seed} that panicked");
                let panic = info.to_string().replacen(":\n", ": ", 1);
                #[cfg(debug_assertions)]
                crate::mutants::found(seed, &panic);
                PANICS.with_borrow_mut(|panics| panics.push(panic));
            }
        }));
    });
    SEED.set(seed);
}

/// The seed that runs on this thread.
pub(crate) fn seed() -> u64 {
    SEED.get().unwrap_or_default()
}

/// The panics on this thread since the last call.
pub(crate) fn panics() -> Vec<String> {
    PANICS.take()
}

//! A complete run of a seed: start, faults, recovery, checks, and statistics.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use turmoil::{Builder, Sim};

use crate::check;
use crate::client::{Client, Record};
use crate::extra::{Extra, NAMES};
use crate::http::log_out;
use crate::judge::{judge, prepare};
use crate::log::{Said, listening, panics, watch_panics};
use crate::mixed;
use crate::nemesis::{Faults, Nemesis};
use crate::operator::Operator;
use crate::rights;
use crate::upgrades::Finisher;
use crate::workload;
use crate::world::{Shared, name, node};

/// The resolution of simulated time; also the lowest latency, so that no message arrives before it was sent.
pub(crate) const TICK: Duration = Duration::from_millis(2);
/// The highest latency of a good link.
pub(crate) const SLOWEST: Duration = Duration::from_millis(12);
/// The most simulated time for the beginning, and for the end.
const PHASE_TIME: Duration = Duration::from_secs(60);
const CLIENTS: u64 = 4;

/// The clients' names on the network.
pub(crate) fn clients() -> impl Iterator<Item = String> {
    (1..=CLIENTS).map(|id| format!("c{id}")).chain(NAMES.map(String::from))
}

/// The length of a simulation.
#[derive(Clone, Copy)]
pub(crate) struct Length {
    /// The duration of faults.
    pub(crate) faults: Duration,
    /// Whether the nodes' disks only pretend to sync.
    pub(crate) lying: bool,
}

impl Default for Length {
    fn default() -> Length {
        let secs = std::env::var("FAULTS").ok().map_or(12, |text| text.parse().unwrap());
        Length { faults: Duration::from_secs(secs), lying: false }
    }
}

impl Length {
    /// The options that select the same length.
    pub(crate) fn says(self) -> String {
        format!(" FAULTS={}", self.faults.as_secs())
    }
}

/// Statistics of simulations.
#[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize)]
#[serde(bound(deserialize = "'de: 'static"))]
pub(crate) struct Counts {
    pub(crate) operations: usize,
    pub(crate) acknowledged: usize,
    pub(crate) refused: usize,
    pub(crate) unknown: usize,
    pub(crate) leaders: u64,
    pub(crate) installed: u64,
    pub(crate) disks_failed: u64,
    /// How often a log had no space and resumed later.
    pub(crate) no_room: u64,
    pub(crate) simulated_secs: u64,
    /// Other events that clients recorded.
    pub(crate) extra: Faults,
    pub(crate) faults: Faults,
}

impl Counts {
    pub(crate) fn add(&mut self, other: &Counts) {
        self.operations += other.operations;
        self.acknowledged += other.acknowledged;
        self.refused += other.refused;
        self.unknown += other.unknown;
        self.leaders += other.leaders;
        self.installed += other.installed;
        self.disks_failed += other.disks_failed;
        self.no_room += other.no_room;
        self.simulated_secs += other.simulated_secs;
        other.extra.iter().for_each(|(what, times)| *self.extra.entry(what).or_default() += times);
        other.faults.iter().for_each(|(fault, times)| *self.faults.entry(fault).or_default() += times);
    }

    /// Events that did not occur, although the result means nothing without them.
    pub(crate) fn missing(&self) -> Vec<&'static str> {
        let fault = |name| self.faults.get(name).copied().unwrap_or(0) > 0;
        let extra = |name| self.extra.get(name).copied().unwrap_or(0) > 0;
        let facts = [
            ("acknowledged writes", self.acknowledged > 100),
            ("failed conditions", self.refused > 0),
            ("unknown outcomes", self.unknown > 0),
            ("changes of leader", self.leaders > 10),
            ("installed snapshots", self.installed > 0),
            (
                "losses of power",
                fault("power lost") && self.faults.keys().any(|name| name.starts_with("power lost by")),
            ),
            ("isolated nodes", fault("isolated")),
            ("slow disks", fault("slow disk")),
            // Only one fault in twenty-five, so a short batch may not have it.
            ("nodes that lost their disk", fault("id used twice") || self.simulated_secs < 120),
            ("most nodes without their disks", fault("most disks replaced")),
            ("voters that lost power", fault("power lost after a vote")),
            // Not every full disk is written to before its node refuses writes.
            ("logs without room", self.no_room > 0 || self.faults.get("no room at all").copied().unwrap_or(0) < 20),
            // A leader with a full disk usually hands over before a client notices.
            (
                "answers that a disk is full",
                extra("answers that a disk is full") || self.faults.get("disk full").copied().unwrap_or(0) < 20,
            ),
            ("nodes that moved", fault("moved")),
            ("disks lost for good", fault("disk lost for good") || self.simulated_secs < 3_000),
            ("replaced disks", extra("replaced disks") || self.simulated_secs < 3_000),
            ("finished upgrades", extra("finished upgrades")),
            ("refused upgrades", extra("refused upgrades") || self.extra.get("finished upgrades") < Some(&20)),
            // Not every directory has recorded the edition yet.
            (
                "older releases on newer data",
                extra("older releases on newer data") || self.faults.get("older release knocked") < Some(&20),
            ),
            ("revoked rights", extra("revoked rights")),
            ("transactions", extra("transactions")),
            ("open transactions", extra("open transactions") || self.simulated_secs < 3_000),
            ("backups", extra("backups")),
            ("restores", extra("restores") || self.extra.get("backups") < Some(&20)),
            ("steps of the mixed workload", self.extra.get("steps of the mixed workload") > Some(&50)),
        ];
        // Faults leave time for few steps, so only a long batch has every kind.
        let is_short = self.extra.get("steps of the mixed workload") < Some(&2_000);
        let kinds = workload::kind_names().map(|kind| (kind, is_short || extra(kind)));
        facts.into_iter().chain(kinds).filter(|(_, shown)| !shown).map(|(name, _)| name).collect()
    }
}

/// The result of a seed.
pub(crate) struct Outcome {
    pub(crate) seed: u64,
    pub(crate) problems: Vec<String>,
    /// The history, with times to the microsecond.
    pub(crate) history: Vec<u8>,
    pub(crate) counts: Counts,
}

/// Runs one seed.
pub(crate) fn run(seed: u64, length: Length) -> Outcome {
    watch_panics(Some(seed));
    ddb_world::simulate(seed);
    mixed::thresholds(seed).install();
    log_out();
    let said = Said::default();
    // If a task panics, its runtime and the simulation end, and nothing is left to check.
    let outcome = catch_unwind(AssertUnwindSafe(|| listening(&said, || simulate(seed, length, &said))));
    watch_panics(None);
    outcome.unwrap_or_else(|_| Outcome { seed, problems: panics(), history: Vec::new(), counts: Counts::default() })
}

fn simulate(seed: u64, length: Length, said: &Said) -> Outcome {
    let shared = Shared::new(if seed.is_multiple_of(4) { 5 } else { 3 }, length.lying);
    let record = Record::new(shared.clone());
    let extra = Extra::of(seed);
    let mut nemesis = Nemesis::new(seed, shared.clone(), said.clone());
    let mut sim = build(seed, &shared);
    let begun = act(&mut sim, &shared, "the beginning", prepare(record.clone()));
    if begun && rights::begin(&mut sim, seed, &record) {
        let until = sim.elapsed() + length.faults;
        for id in 1..=CLIENTS {
            let client = Client::new(id, seed, record.clone());
            let finisher = Finisher::new("upgrade", seed, &record).filter(|_| id == 1);
            let operator = Operator::new("operator", seed, &record).filter(|_| id == 1);
            sim.client(format!("c{id}"), async move {
                match (finisher, operator) {
                    (Some(finisher), _) => tokio::join!(client.work(), finisher.work()).0,
                    (_, Some(operator)) => tokio::join!(client.work(), operator.work()).0,
                    _ => client.work().await,
                }
            });
        }
        extra.start(&mut sim, seed, &record);
        rights::start(&mut sim, seed, &record);
        while sim.elapsed() < until && step(&mut sim, &shared) {
            nemesis.step(&mut sim);
        }
        nemesis.heal(&mut sim);
        record.stop.set(true);
        if let Some(operator) = Operator::new("last-operator", seed, &record) {
            act_with(&mut sim, &shared, "the votes", operator.end(), |sim| nemesis.empty_removed(sim));
        }
        let ended = act(&mut sim, &shared, "the end", judge(seed, record.clone(), extra));
        if let Some(finisher) = Finisher::new("last-upgrade", seed, &record).filter(|_| ended) {
            nemesis.upgrade(&mut sim);
            act(&mut sim, &shared, "the end of the upgrade", finisher.end());
        }
        if shared.problems.borrow().is_empty() {
            mixed::check_tolerance(&mut sim, &shared, seed);
        }
    }
    let simulated_secs = sim.elapsed().as_secs();
    drop(sim);
    conclude(seed, &record, said, nemesis.faults, simulated_secs)
}

/// Checks the history and the nodes' logs, and counts what happened.
fn conclude(seed: u64, record: &Record, said: &Said, faults: Faults, simulated_secs: u64) -> Outcome {
    let shared = &record.shared;
    if said.differences.load(Ordering::Relaxed) > 0 {
        shared.problem("a node reported that replicas differ");
    }
    panics().into_iter().for_each(|panic| shared.problem(panic));
    let history = record.history.take();
    let report = check::check(&history, check::BUDGET);
    let mut problems = shared.problems.take();
    problems.extend(report.violations);
    problems.extend(report.unsettled.into_iter().map(|row| format!("the order of row {row} could not be settled")));
    keep(seed, &problems, &history);
    let told = |which: fn(&check::Outcome) -> bool| history.iter().filter(|entry| which(&entry.outcome)).count();
    let counts = Counts {
        operations: history.len(),
        acknowledged: told(|outcome| matches!(outcome, check::Outcome::Wrote { .. })),
        refused: told(|outcome| matches!(outcome, check::Outcome::Refused { .. })),
        unknown: told(|outcome| matches!(outcome, check::Outcome::Unknown)),
        leaders: said.led.load(Ordering::Relaxed),
        installed: said.installed.load(Ordering::Relaxed),
        disks_failed: *shared.failed.borrow(),
        no_room: said.resumed.load(Ordering::Relaxed),
        simulated_secs,
        extra: {
            record.extra.borrow_mut().insert("older releases on newer data", shared.refused.get());
            record.extra.take()
        },
        faults,
    };
    let mut lines = Vec::new();
    check::write_lines(&history, &mut lines).unwrap();
    Outcome { seed, problems, history: lines, counts }
}

pub(crate) fn build(seed: u64, shared: &Rc<Shared>) -> Sim<'static> {
    build_with_tick(seed, shared, TICK)
}

pub(crate) fn build_with_tick(seed: u64, shared: &Rc<Shared>, tick: Duration) -> Sim<'static> {
    let mut sim = Builder::new()
        .rng_seed(seed)
        .epoch(std::time::UNIX_EPOCH)
        .tick_duration(tick)
        .simulation_duration(Duration::from_secs(3_600))
        .min_message_latency(TICK)
        .max_message_latency(SLOWEST)
        .repair_rate(0.1)
        .tcp_capacity(4_096)
        .enable_random_order()
        .build();
    for id in shared.ids() {
        let shared = shared.clone();
        sim.host(name(id), move || node(shared.clone(), id));
    }
    sim
}

/// Runs one tick; false if the simulation itself failed.
pub(crate) fn step(sim: &mut Sim<'_>, shared: &Shared) -> bool {
    match sim.step() {
        Ok(_) => true,
        Err(e) => {
            shared.problem(format!("the simulation broke: {e}"));
            false
        }
    }
}

/// Runs until `play` and all clients have ended; returns whether they did.
pub(crate) fn act(
    sim: &mut Sim<'_>,
    shared: &Shared,
    what: &str,
    play: impl Future<Output = turmoil::Result> + 'static,
) -> bool {
    act_with(sim, shared, what, play, |_| {})
}

/// As `act`, with something to do after each tick.
fn act_with<'a>(
    sim: &mut Sim<'a>,
    shared: &Shared,
    what: &str,
    play: impl Future<Output = turmoil::Result> + 'static,
    mut also: impl FnMut(&mut Sim<'a>),
) -> bool {
    sim.client(format!("judge of {what}"), play);
    let until = sim.elapsed() + PHASE_TIME;
    while sim.elapsed() < until {
        match sim.step() {
            Ok(true) => return true,
            Ok(false) => also(sim),
            Err(e) => {
                shared.problem(format!("{what} broke: {e}"));
                return false;
            }
        }
    }
    shared.problem(format!("{what} took longer than {PHASE_TIME:?}"));
    false
}

/// Saves the history of a failed seed in the directory SIM_KEEP.
fn keep(seed: u64, problems: &[String], history: &[check::Entry]) {
    let Some(dir) = std::env::var_os("SIM_KEEP").filter(|_| !problems.is_empty()) else { return };
    let path = std::path::Path::new(&dir).join(format!("sim-{seed}.jsonl"));
    check::write_lines(history, std::fs::File::create(&path).unwrap()).unwrap();
    eprintln!("the history of seed {seed} is in {}", path.display());
}

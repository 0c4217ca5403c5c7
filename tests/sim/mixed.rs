//! The mixed workload on a simulated cluster of its own, with laws L1 to L8. Nodes are away or lose power between its
//! steps, so it gets much further than under the faults of `nemesis`.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::mpsc::{Sender, channel};
use std::time::Duration;

use ddb_disk::SimDisk;
use ddb_model::Thresholds;
use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::json;
use tokio::time::{Instant, timeout};
use turmoil::Sim;

use crate::http::Http;
use crate::judge::{SERVES_AGAIN, compare};
use crate::lost_answers::LostAnswers;
use crate::mistakes::{DiskCopies, Fault, Mistake};
use crate::replay;
use crate::run::{TICK, act};
use crate::scene::{Scene, play_seed};
use crate::workload::hrana::PIPELINE;
use crate::workload::{Checked, Options, Release, Request, Response, Transport, Workload};
use crate::world::{Shared, name};

/// The steps between two faults, and the least number of such phases.
const PHASE_STEPS: u64 = 30;
const PHASES: u64 = 5;

/// The simulated network with this many nodes.
pub(crate) struct Network(pub(crate) u64);

impl Transport for Network {
    fn nodes(&self) -> u64 {
        self.0
    }

    async fn send(&self, node: u64, request: &Request) -> Result<Response, bool> {
        // A driver cannot retry, so it waits until an idle holder has given up the lock.
        send_within(Duration::from_millis(if request.path == PIPELINE { 4_000 } else { 900 }), node, request).await
    }
}

/// One attempt; the error says whether the request may have arrived.
pub(crate) async fn send_within(time: Duration, node: u64, request: &Request) -> Result<Response, bool> {
    Http::default().send(node, time, request).await
}

/// The thresholds of a seed: odd ones have tiny batches and read sets. In half of those, a few rows make a
/// transaction large.
pub(crate) fn thresholds(seed: u64) -> Thresholds {
    let mut rng = StdRng::seed_from_u64(seed);
    let low = Thresholds { seen_rows: rng.random_range(2..12), batch_rows: rng.random_range(2..5), ..Thresholds::NONE };
    match seed % 4 {
        1 => Thresholds { script_rows: rng.random_range(2..5), ..low },
        3 => low,
        _ => Thresholds::NONE,
    }
}

/// L8: stops as many nodes as the status says may fail, and requires a write. In half of the seeds one is down before.
pub(crate) fn check_tolerance(sim: &mut Sim<'_>, shared: &Rc<Shared>, seed: u64) {
    let (mut rng, mut nodes) = (StdRng::seed_from_u64(seed), shared.ids().collect::<Vec<_>>());
    nodes.shuffle(&mut rng);
    let (network, asked) = (Network(nodes.len() as u64), nodes[rng.random_range(0..2)]);
    if rng.random_bool(0.5) {
        sim.crash(name(nodes.pop().unwrap()));
    }
    let (sender, receiver) = channel();
    act(sim, shared, "the status", async move {
        let status = network.get(asked, "/v1/status".into()).await?;
        Ok(sender.send((network, status.json["tolerates"].as_u64().unwrap() as usize))?)
    });
    let Ok((network, tolerates)) = receiver.try_recv() else { return };
    nodes.shuffle(&mut rng);
    nodes.drain(..tolerates).for_each(|id| sim.crash(name(id)));
    act(sim, shared, "L8", async move {
        let request = Request::new("PUT", "/v1/tables/t/rows/tolerated").json(json!({"data": {"v": 1}}));
        match timeout(SERVES_AGAIN, network.retry(nodes[0], &request)).await {
            Ok(Ok(response)) if response.is_ok() => Ok(()),
            _ => Err(format!("the status said that {tolerates} may fail, and nodes {nodes:?} take no write").into()),
        }
    });
}

/// Runs phases until every kind of operation has taken effect, each with a node away or a power failure at its end,
/// and then a mistake of the operator. The last mistake deletes a directory.
async fn phases(options: Options, faults: Sender<Fault>) -> Checked {
    let (mut workload, mut rng) =
        (Workload::new(LostAnswers(Network(3)), options), StdRng::seed_from_u64(options.seed));
    let cause = |fault| faults.send(fault).unwrap();
    let mut mistakes = Mistake::REVERSIBLE.into_iter().cycle().skip(rng.random_range(0..Mistake::REVERSIBLE.len()));
    while workload.steps < PHASES * PHASE_STEPS || !workload.is_complete()? {
        cause(Fault::Snapshot);
        let away = rng.random_bool(0.5).then(|| rng.random_range(1..=3));
        away.into_iter().map(Fault::PowerOff).for_each(cause);
        for _ in 0..PHASE_STEPS {
            workload.step().await?;
        }
        away.map_or(1..=3, |node| node..=node)
            .flat_map(|node| [Fault::PowerOff(node), Fault::Start(node)])
            .for_each(cause);
        workload.check_nodes().await?;
        mistakes.next().unwrap().make(&mut workload, &mut rng, &faults).await?;
    }
    // A node that joins makes the leader purge its log.
    cause(Fault::KeepLog);
    Mistake::Delete.make(&mut workload, &mut rng, &faults).await?;
    eprintln!("seed {}: {} steps", options.seed, workload.steps);
    compare(Instant::now()).await.map_or(Ok(()), Err)
}

/// Runs `phases` on a single host, as each host slows all later ticks. Returns a disk with the whole log, too.
fn run_phases(scene: &mut Scene, options: Options) -> (Checked, SimDisk) {
    let ((sender, faults), (finish, result)) = (channel(), channel());
    scene.sim.client("workload", async move { Ok(finish.send(phases(options, sender).await)?) });
    let mut copies = DiskCopies::default();
    let checked = loop {
        match scene.sim.step() {
            Ok(false) => faults.try_iter().for_each(|fault| fault.cause(scene, &mut copies)),
            Ok(true) => break result.recv().unwrap(),
            Err(error) => break Err(error.to_string()),
        }
    };
    (checked, copies.whole_log.unwrap_or_else(|| scene.copy_disk(1)))
}

/// Runs a seed, and panics if a law is broken. Returns the kinds of writes that took effect.
pub(crate) fn run(seed: u64) -> BTreeSet<&'static str> {
    let has_small_records = seed.is_multiple_of(3);
    Thresholds { record_bytes: if has_small_records { 400 } else { usize::MAX }, ..thresholds(seed) }.install();
    let mut kinds = BTreeSet::new();
    play_seed(seed, 3, |scene| {
        // `replay` needs the whole log.
        scene.shared.snapshot_entries.set(1_000_000);
        scene.sim.set_max_message_latency(TICK * 2);
        scene.begin();
        let options = Options { is_exclusive: true, ..Options::shared(seed, "mixed", Release::Current) };
        let (lived, disk) = run_phases(scene, options);
        if lived.is_ok() {
            check_tolerance(&mut scene.sim, &scene.shared, seed);
        }
        scene.shared.ids().for_each(|node| scene.lose_power(node, seed));
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
        // L1 is reported first: it breaks other laws too, and names the entries.
        let checked = runtime.block_on(replay::check(seed, &disk)).and_then(|kinds| lived.map(|()| kinds));
        kinds = checked.unwrap_or_else(|error| panic!("{error}\nreplay it: make workload SEED={seed}"));
    });
    kinds
}

/// Runs seeds on all cores, and returns their results. None may fail.
pub(crate) fn in_parallel<T: Send + 'static>(seeds: &[u64], run: fn(u64) -> T) -> Vec<T> {
    let (mut results, mut failed) = (Vec::new(), Vec::new());
    for seeds in seeds.chunks(std::thread::available_parallelism().map_or(1, usize::from)) {
        let threads: Vec<_> = seeds.iter().map(|&seed| (seed, std::thread::spawn(move || run(seed)))).collect();
        for (seed, thread) in threads {
            thread.join().map_or_else(|_| failed.push(seed), |result| results.push(result));
        }
    }
    assert!(failed.is_empty(), "{} of {} seeds failed: {failed:?}", failed.len(), seeds.len());
    results
}

/// The number of seeds in SEEDS, beginning with SEED.
pub(crate) fn chosen_seeds() -> Vec<u64> {
    let number = |name: &str| std::env::var(name).map_or(1, |text| text.parse::<u64>().unwrap());
    (number("SEED")..).take(number("SEEDS") as usize).collect()
}

/// Three or more seeds must have every kind of write between them.
fn run_all(seeds: &[u64]) {
    let kinds: BTreeSet<&str> = in_parallel(seeds, run).into_iter().flatten().collect();
    // `shards` replays the steps of shards, and `dropped_tables` those of a full disk. Each restore from
    // an archive replays its confirmations. `databases` has nodes replay the steps of those after crashes. Only
    // edition 7 proposes `CreateKeyless`, which the pinned logs have.
    let mut elsewhere = vec!["Database", "Shard", "PurgeRetained", "Archive", "CreateKeyless"];
    elsewhere.extend(seeds.iter().all(|seed| thresholds(*seed).script_rows == usize::MAX).then_some("StagePiece"));
    let missing: Vec<_> =
        replay::KINDS.iter().filter(|kind| !kinds.contains(*kind) && !elsewhere.contains(kind)).collect();
    assert!(seeds.len() < 3 || missing.is_empty(), "these kinds of writes never took effect: {missing:?}");
}

#[test]
#[ignore = "slow"]
fn one_seed_keeps_the_eight_laws() {
    run_all(&[1]);
}

#[test]
#[ignore = "slow"]
fn every_kind_of_write_keeps_the_eight_laws() {
    run_all(&[1, 2, 3]);
}

#[test]
#[ignore = "make workload runs it"]
fn seeds() {
    run_all(&chosen_seeds());
}

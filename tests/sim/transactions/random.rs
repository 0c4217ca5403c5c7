//! Law L9 for open transactions, while nodes lose power or are cut off for longer than a lease, and tables move.

use std::rc::Rc;
use std::time::Duration;

use futures::future::{try_join, try_join_all};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::json;

use super::scenario::pass;
use crate::mixed::{Network, chosen_seeds, in_parallel, thresholds};
use crate::run::TICK;
use crate::scene::{Scene, play_seed, play_with_tick};
use crate::shards::succeed;
use crate::workload::serializability::{History, TABLES};
use crate::workload::{Checked, Request, Transport as _};
use crate::world::{address, name};

const CLUSTER: Network = Network(3);
const CLIENTS: usize = 4;

/// A run ends after this many commits of open transactions, and fails if they take too long.
const COMMITS: usize = 25;
const MAX_TIME: Duration = Duration::from_secs(300);

async fn run_clients(mut rng: StdRng, is_sharded: bool) -> Checked {
    match rng.random_range(0..4) {
        0 => History::create_tables(&CLUSTER).await?,
        1 => History::create_with_exact(&CLUSTER, &TABLES).await?,
        choice => History::create_with_exact(&CLUSTER, &[TABLES[choice - 2]]).await?,
    }
    let history = History::default();
    let is_over = || history.commits() >= COMMITS;
    let clients = try_join_all((0..CLIENTS).map(|_| history.run_client(&CLUSTER, StdRng::from_rng(&mut rng), is_over)));
    try_join(clients, move_tables(&TABLES, rng, || !is_sharded || is_over())).await?;
    history.check(&CLUSTER).await
}

/// Moves tables from shard to shard.
pub(super) async fn move_tables(tables: &[&str], mut rng: StdRng, is_over: impl Fn() -> bool) -> Checked {
    for shard in (0..3).cycle().skip(1).take_while(|_| !is_over()) {
        let body = json!({"tables": tables, "shards": [shard]});
        let response = CLUSTER.retry(1, &Request::new("POST", "/v1/move?yes=true&timeout=700ms").json(body)).await?;
        assert!(response.is_ok() || response.code() == "change_in_progress", "{response}");
        pass(rng.random_range(1_000..4_000)).await;
    }
    Ok(())
}

fn disturb(scene: &mut Scene, rng: &mut StdRng) {
    let node = rng.random_range(1..=3);
    if rng.random() {
        scene.lose_power(node, rng.random());
        scene.pass(Duration::from_millis(rng.random_range(0..500)));
        return scene.restart(node);
    }
    let others = || (1..=3).filter(|other| *other != node).map(name);
    others().for_each(|other| scene.sim.hold(name(node), other));
    scene.pass(Duration::from_millis(rng.random_range(500..3_000)));
    others().for_each(|other| scene.sim.release(name(node), other));
}

/// In every third seed, each node is a shard.
pub(super) fn is_sharded(seed: u64) -> bool {
    seed.is_multiple_of(3)
}

/// Causes faults until the clients have ended. They are told whether there are shards.
pub(super) fn run_under_faults<F: Future<Output = Checked> + 'static>(
    scene: &mut Scene,
    seed: u64,
    run_clients: fn(StdRng, bool) -> F,
) {
    let (mut rng, is_sharded) = (StdRng::seed_from_u64(seed), is_sharded(seed));
    scene.sim.set_max_message_latency(TICK * 2);
    scene.shared.shard_size.set(is_sharded.then_some(1));
    for shard in (1..3).filter(|_| is_sharded) {
        succeed(scene, 1, "POST", "/v1/shards", json!({"id": shard, "address": address(shard + 1)}));
    }
    let (clients, running) = (run_clients(StdRng::from_rng(&mut rng), is_sharded), Rc::new(()));
    let alive = Rc::downgrade(&running);
    scene.sim.client("clients", async move {
        let _running = running;
        clients.await.unwrap_or_else(|problem| panic!("{problem}\nreplay it: make workload SEED={seed}"));
        Ok(())
    });
    while alive.strong_count() > 0 {
        assert!(scene.sim.elapsed() < MAX_TIME, "the transactions make no progress");
        scene.pass(Duration::from_millis(rng.random_range(1_000..4_000)));
        disturb(scene, &mut rng);
    }
}

async fn run_crowd(mut rng: StdRng, _: bool) -> Checked {
    History::create_with_exact(&CLUSTER, &TABLES[..rng.random_range(0..=TABLES.len())]).await?;
    let history = History::crowded();
    let is_over = || history.commits() >= 8 * COMMITS;
    try_join_all((0..2 * CLIENTS).map(|_| history.run_client(&CLUSTER, StdRng::from_rng(&mut rng), is_over))).await?;
    history.check(&CLUSTER).await
}

pub(crate) fn run(seed: u64) {
    thresholds(seed).install();
    if seed % 3 == 2 && seed > 3 {
        return run_crowded(seed);
    }
    play_seed(seed, 3, |scene| run_under_faults(scene, seed, run_clients));
}

/// Messages are quick, so that the next transaction begins before a commit is settled.
fn run_crowded(seed: u64) {
    play_with_tick(seed, 3, Duration::from_millis(1), |scene| {
        for (a, b) in scene.pairs() {
            scene.sim.set_link_latency(name(a), name(b), Duration::from_millis(8));
        }
        run_under_faults(scene, seed, run_crowd);
    });
}

#[test]
#[ignore = "slow"]
fn open_transactions_are_serializable_under_faults() {
    in_parallel(&[1, 2, 3, 5], run);
}

#[test]
#[ignore = "make workload runs it"]
fn seeds() {
    in_parallel(&chosen_seeds(), run);
}

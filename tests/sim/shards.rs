//! Three shards of three nodes, whose tables keep moving while nodes lose power and shards are cut off from each other.

use std::rc::Rc;
use std::time::Duration;

use ddb_model::Thresholds;
use ddb_protocol::digest_text;
use ddb_secrets::{digest_of, new_token};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};

use crate::http::{log_in, log_out};
use crate::mixed::{chosen_seeds, in_parallel};
use crate::replay;
use crate::run::TICK;
use crate::scene::{Scene, ask, play_seed};
use crate::shard_clients::{CLUSTER, Ledger, NODES, TABLES, dump, move_tables, search, watch, write};
use crate::workload::{Checked, Options, Release, Request, Transport as _, Workload};
use crate::world::{address, name};

/// The number of faults of a run.
const FAULTS: u64 = 10;

/// The number of steps of the mixed workload.
const MIXED_STEPS: u64 = 80;

pub(crate) fn nodes_of(shard: u64) -> std::ops::RangeInclusive<u64> {
    3 * shard + 1..=3 * shard + 3
}

/// Sends a request through a node until it succeeds.
pub(crate) fn succeed(scene: &mut Scene, node: u64, method: &'static str, path: &str, body: Value) {
    let request = Request::new(method, path).json(body);
    scene.ask(&request.to_string(), async move {
        loop {
            let response = CLUSTER.retry(node, &request).await.unwrap();
            if response.code() != "node_unfit" {
                break assert!(response.is_ok(), "{request}: {response}");
            }
        }
    });
}

/// Adds the shards, and creates a table in each.
pub(crate) fn begin(scene: &mut Scene) {
    scene.shared.shard_size.set(Some(3));
    scene.sim.set_max_message_latency(TICK * 3);
    for (shard, table) in (0..).zip(TABLES) {
        if shard > 0 {
            succeed(scene, 1, "POST", "/v1/shards", json!({"id": shard, "address": address(3 * shard + 2)}));
        }
        succeed(
            scene,
            1,
            "POST",
            "/v1/tables",
            json!({"name": table, "columns": ["id:int", "n:int"], "shards": [shard]}),
        );
    }
}

/// Causes a fault, lets it last, and ends it.
pub(crate) fn disturb(scene: &mut Scene, rng: &mut StdRng) {
    let (shard, time) = (rng.random_range(0..3), Duration::from_millis(rng.random_range(100..1_500)));
    let (other, preferred) = ((shard + rng.random_range(1..3)) % 3, 3 * shard + 1);
    let links: Vec<(u64, u64)> = match rng.random_range(0..5) {
        0 => (1..=NODES).filter(|node| *node != preferred).map(|node| (preferred, node)).collect(),
        1..3 => nodes_of(shard).flat_map(|a| nodes_of(other).map(move |b| (a, b))).collect(),
        kind => {
            let nodes = if kind == 3 { preferred..=preferred } else { nodes_of(shard) };
            nodes.clone().for_each(|node| scene.lose_power(node, rng.random()));
            scene.pass(time);
            return nodes.for_each(|node| scene.restart(node));
        }
    };
    // Their messages arrive late, when the fault ends.
    links.iter().for_each(|(a, b)| scene.sim.hold(name(*a), name(*b)));
    scene.pass(time);
    links.iter().for_each(|(a, b)| scene.sim.release(name(*a), name(*b)));
}

pub(crate) fn start(scene: &mut Scene, name: &str, client: impl Future<Output = Checked> + 'static) {
    let shared = scene.shared.clone();
    scene.sim.client(name, async move {
        client.await.unwrap_or_else(|problem| shared.problem(problem));
        Ok(())
    });
}

pub(crate) fn run(seed: u64) {
    // A move then has several pieces.
    Thresholds { batch_rows: 2 + seed as usize % 3, ..Thresholds::NONE }.install();
    let replays = seed % 2 == 1;
    play_seed(seed, NODES, |scene| {
        scene.shared.snapshot_entries.set(if replays { 1_000_000 } else { 64 });
        begin(scene);
        let (ledger, mut rng) = (Rc::new(Ledger::default()), StdRng::seed_from_u64(seed));
        for writer in 1..=4 {
            start(scene, &format!("writer{writer}"), write(ledger.clone(), StdRng::from_rng(&mut rng), writer));
        }
        start(scene, "one", watch(ledger.clone(), StdRng::from_rng(&mut rng), vec!["a"]));
        start(scene, "all", watch(ledger.clone(), StdRng::from_rng(&mut rng), TABLES.into()));
        start(scene, "dump", dump(ledger.clone(), StdRng::from_rng(&mut rng)));
        start(scene, "search", search(ledger.clone(), StdRng::from_rng(&mut rng)));
        start(scene, "mover", move_tables(ledger.clone(), StdRng::from_rng(&mut rng)));
        for _ in 0..FAULTS {
            scene.pass(Duration::from_millis(rng.random_range(300..1_500)));
            disturb(scene, &mut rng);
        }
        ledger.is_over.set(true);
        // It also waits for the clients.
        let verified = scene.ask("the replicas", async { CLUSTER.retry(1, &Request::new("POST", "/v1/verify")).await });
        assert_eq!(verified.unwrap().json["equal"], true);
        if scene.shared.problems.borrow().is_empty() {
            ledger.check().unwrap_or_else(|problem| scene.shared.problem(problem));
        }
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
        for node in [2, 5].into_iter().filter(|_| replays) {
            scene.lose_power(node, seed);
            assert!(runtime.block_on(replay::check(seed, &scene.copy_disk(node))).unwrap().contains("Shard"));
        }
    });
}

/// The mixed workload through all nodes, under faults, on tables that move between its steps. On hashed tables it runs
/// until each kind of operation that they take has taken effect.
fn run_mixed(seed: u64, is_hashed: bool) {
    crate::mixed::thresholds(seed).install();
    play_seed(seed, NODES, |scene| {
        begin(scene);
        let (is_running, mut rng) = (Rc::new(()), StdRng::seed_from_u64(seed));
        let running = is_running.clone();
        start(scene, "workload", async move {
            let _running = running;
            let mut workload = Workload::new(
                crate::lost_answers::LostAnswers(CLUSTER),
                Options { is_hashed, ..Options::shared(seed, "mixed", Release::Current) },
            );
            let (places, period): ([&[u64]; 3], _) =
                if is_hashed { ([&[0, 1, 2], &[1, 2], &[0, 2]], 23) } else { ([&[0], &[1], &[2]], 7) };
            while workload.steps < MIXED_STEPS || is_hashed && !workload.is_complete()? {
                workload.step().await?;
                if workload.steps % period == 1 {
                    workload.move_table(places[(workload.steps / period + 1) as usize % 3]).await?;
                }
            }
            workload.check_nodes().await
        });
        while Rc::strong_count(&is_running) > 1 {
            scene.pass(Duration::from_millis(rng.random_range(1_000..3_000)));
            disturb(scene, &mut rng);
        }
    });
}

#[test]
#[ignore = "slow"]
fn the_mixed_workload_holds_in_any_shard() {
    run_mixed(2, false);
}

#[test]
#[ignore = "slow"]
fn the_mixed_workload_holds_on_hashed_tables() {
    run_mixed(1, true);
}

#[test]
#[ignore = "slow"]
fn the_mixed_workload_holds_on_a_hashed_exact_table() {
    run_mixed(3, true);
}

#[test]
#[ignore = "slow"]
fn tables_keep_their_rows_and_changes_while_they_move() {
    run(1);
}

#[test]
#[ignore = "make shards runs it"]
fn seeds() {
    in_parallel(&chosen_seeds(), |seed| (run_mixed(seed, false), run_mixed(seed, true), run(seed)));
}

#[test]
#[ignore = "slow"]
pub(crate) fn a_revocation_waits_for_all_shards() {
    play_seed(1, NODES, |scene| {
        begin(scene);
        let [admin, reader] = [1, 2].map(|byte| new_token([byte; 32]));
        succeed(scene, 4, "PUT", "/v1/users/root", json!({"rights": ["admin"], "password": "correct horse battery"}));
        for (name, token) in [("admin", &admin), ("reader", &reader)] {
            let body =
                json!({"name": name, "user": "root", "rights": ["as:root"], "sha256": digest_text(&digest_of(token))});
            succeed(scene, 7, "POST", "/v1/tokens", body);
        }
        log_in(&admin);
        succeed(scene, 4, "PUT", "/v1/auth", json!({"mode": "on"}));
        let status = |scene: &mut Scene, token: &str, node, (method, path): (&'static str, &'static str)| {
            log_in(token);
            scene.ask(&format!("{path} at {:?}", scene.sim.elapsed()), ask(node, method, path, None)).unwrap().0
        };
        let (read, revoke) = (("GET", "/v1/tables/b/rows"), ("DELETE", "/v1/tokens/reader?timeout=2s"));
        assert_eq!(status(scene, &reader, 7, read), 200);
        let links: Vec<(u64, u64)> = nodes_of(0).flat_map(|a| nodes_of(1).map(move |b| (a, b))).collect();
        links.iter().for_each(|(a, b)| scene.sim.hold(name(*a), name(*b)));
        assert_eq!([status(scene, &admin, 1, revoke), status(scene, &admin, 1, revoke)], [504, 504]);
        assert_eq!(status(scene, &admin, 4, read), 200, "a shard serves its tables without main");
        links.iter().for_each(|(a, b)| scene.sim.release(name(*a), name(*b)));
        scene.pass(Duration::from_secs(1));
        assert_eq!([status(scene, &admin, 1, revoke), status(scene, &reader, 4, read)], [404, 401]);
        log_out();
    });
}

#[test]
#[ignore = "slow"]
fn a_move_begins_again_if_the_history_has_lost_its_position() {
    Thresholds { batch_rows: 2, ..Thresholds::NONE }.install();
    play_seed(1, NODES, |scene| {
        begin(scene);
        succeed(scene, 1, "PUT", "/v1/history", json!({"max_mb": 1}));
        succeed(scene, 1, "POST", "/v1/tables", json!({"name": "large", "columns": ["id:int", "text"]}));
        let rows = "WITH RECURSIVE n (i) AS (SELECT 1 UNION SELECT i + 1 FROM n WHERE i < 60) INSERT INTO a SELECT i, i FROM n";
        succeed(scene, 1, "POST", "/v1/sql", json!({"query": rows, "write": true}));
        succeed(scene, 1, "POST", "/v1/move?yes=true&timeout=400ms", json!({"tables": ["a"], "shards": [1, 2]}));
        let links: Vec<(u64, u64)> = nodes_of(0).flat_map(|a| nodes_of(2).map(move |b| (a, b))).collect();
        links.iter().for_each(|(a, b)| scene.sim.hold(name(*a), name(*b)));
        succeed(scene, 1, "DELETE", "/v1/tables/a/rows/1", json!({}));
        // The second change is larger than the whole history may be.
        for letter in ["x", "y"] {
            succeed(scene, 1, "PUT", "/v1/tables/large/rows/1", json!({"data": {"text": letter.repeat(700_000)}}));
        }
        links.iter().for_each(|(a, b)| scene.sim.release(name(*a), name(*b)));
        let table = scene.ask("the move", async {
            while let shards = CLUSTER.get(1, "/v1/shards".into()).await.unwrap()
                && !shards.json["move"].is_null()
            {
                tokio::time::sleep(Duration::from_millis(200)).await;
            }
            CLUSTER.get(1, "/v1/tables/a".into()).await.unwrap().json
        });
        assert_eq!((&table["shards"], &table["rows"]), (&json!([1, 2]), &json!(59)));
    });
}

#[test]
#[ignore = "slow"]
fn lagging_node_does_not_report_a_running_move_as_cancelled() {
    play_seed(1, NODES, |scene| {
        begin(scene);
        // With one of these delays, node 2 is cut off after the answer to its proposal, and before it has applied that.
        for (round, delay) in (0..50).map(|round| (round, 12 + round % 25)) {
            let body = json!({"tables": ["a"], "shards": [1 + round % 2]});
            let request = Request::new("POST", "/v1/move?yes=true&timeout=300ms").json(body.clone());
            start(scene, &format!("mover{round}"), async move {
                let response = CLUSTER.retry(2, &request).await?;
                if response.is_ok() { Ok(()) } else { Err(format!("delay {delay}: {response}")) }
            });
            scene.pass(TICK * delay);
            scene.sim.hold(name(1), name(2));
            scene.pass(Duration::from_millis(350));
            scene.sim.release(name(1), name(2));
            succeed(scene, 1, "POST", &format!("/v1/move?yes=true&timeout={}s", 20 + round), body);
        }
    });
}

#[test]
#[ignore = "slow"]
fn a_shard_that_was_given_up_takes_no_write_when_it_starts_again() {
    play_seed(1, NODES, |scene| {
        begin(scene);
        nodes_of(1).for_each(|node| scene.kill(node));
        assert_eq!(scene.ask("the removal", ask(1, "DELETE", "/v1/shards/1?yes=true&lost=true", None)).unwrap().0, 200);
        let put = |node| ask(node, "PUT", "/v1/tables/b/rows/1", Some(json!({"data": {"n": 1}})));
        assert_eq!(scene.ask("main", put(1)).unwrap().1["error"]["code"], "shard_lost");
        nodes_of(1).for_each(|node| scene.restart(node));
        while !scene.is_removed(4) {
            let answer = scene.ask(&format!("a write at {:?}", scene.sim.elapsed()), put(4));
            assert!(!matches!(answer, Ok((200..300, _))) && scene.sim.elapsed().as_secs() < 60, "{answer:?}");
        }
    });
}

#[test]
#[ignore = "slow"]
fn an_upgrade_checks_all_shards_before_it_raises_any() {
    play_seed(1, NODES, |scene| {
        let (new, old) = (ddb_model::NEWEST_EDITION, ddb_model::NEWEST_EDITION - 1);
        (1..=NODES).for_each(|node| scene.runs(node, Some(old)));
        begin(scene);
        let renew = |scene: &mut Scene, node| {
            scene.runs(node, None);
            scene.restart(node);
            scene.pass(Duration::from_secs(1));
        };
        (1..NODES).for_each(|node| renew(scene, node));
        let mut number = 0;
        let mut send = |scene: &mut Scene, node, method, path: &str| {
            let request = Request::new(method, path).json(json!({}));
            number += 1;
            scene.ask(&number.to_string(), async move { CLUSTER.retry(node, &request).await.unwrap() })
        };
        let refused = send(scene, 5, "POST", "/v1/upgrade");
        assert!(refused.code() == "needs_upgrade" && refused.to_string().contains("node 203"), "{refused}");
        #[cfg(feature = "next-edition")]
        assert_eq!(send(scene, 1, "POST", "/v1/tables/a/truncate").code(), "needs_upgrade");
        renew(scene, NODES);
        let finished = send(scene, 5, "POST", "/v1/upgrade").json;
        assert_eq!((&finished["edition"], finished["nodes"].as_array().map(Vec::len)), (&json!(new), Some(9)));
        #[cfg(feature = "next-edition")]
        for table in TABLES {
            assert_eq!(send(scene, 1, "POST", &format!("/v1/tables/{table}/truncate")).status, 200);
        }
    });
}

//! Scenarios that begin with the directories of an older release, whose nodes were killed: the leader raises their edition.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::time::Duration;

use ddb_disk::Disk;
use ddb_model::OLDEST_EDITION;
use ddb_testing::fixtures::read;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::divergence::{request, tamper};
use crate::run::TICK;
use crate::scene::{Scene, ask, play_seed};

const RELEASES: [&str; 6] = ["0.1", "0.2", "0.3", "0.4", "0.5", "0.6"];
/// A row that all of them have.
const OLD_ROW: &str = "/v1/tables/students/rows/900";

/// Longer than an election and a raise take.
const SETTLE_TIME: Duration = Duration::from_secs(5);
/// Longer than a snapshot takes on the simulated network.
const PATIENCE: Duration = Duration::from_secs(40);

fn fixture(release: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/formats").join(release)
}

fn copy(from: &Path, to: &dyn Disk) {
    for path in fs::read_dir(from).unwrap().map(|entry| entry.unwrap().path()) {
        let name = path.file_name().unwrap().to_str().unwrap();
        if path.is_dir() {
            copy(&path, &*to.directory(name).unwrap());
            continue;
        }
        let file = to.create(name.trim_end_matches(".gz")).unwrap();
        file.write_at(0, &read(&path)).unwrap();
        file.sync_data().unwrap();
    }
    to.sync_dir().unwrap();
}

/// Plays a scenario with the three nodes of a release.
fn play_release(release: &str, seed: u64, play: impl FnOnce(&mut Scene)) {
    eprintln!("release {release}, seed {seed}");
    play_seed(seed, 3, |scene| {
        scene.shared.cluster.set(if release == "0.1" { "kept" } else { "bar" });
        for id in scene.shared.ids() {
            scene.shared.with(id, |node| copy(&fixture(release).join(format!("cluster/node-{id}")), &node.disk));
        }
        play(scene);
    });
}

fn read_file(disk: &dyn Disk, name: &str) -> Vec<u8> {
    let file = disk.open(name).unwrap();
    let mut bytes = vec![0; file.len().unwrap() as usize];
    file.read_at(0, &mut bytes).unwrap();
    bytes
}

/// The edition that a node's directory demands of a release.
fn marked_edition(scene: &Scene, id: u64) -> Value {
    let stamp = scene.shared.with(id, |node| read_file(&node.disk, "node.json"));
    serde_json::from_slice::<Value>(&stamp).unwrap()["value"]["edition"].clone()
}

/// Erases the last batches of a node's log, as if they had not reached it.
fn shorten_log(scene: &Scene, id: u64, batches: usize) {
    let log = scene.shared.with(id, |node| node.disk.directory("log").unwrap());
    let segment = log.list().unwrap().into_iter().max().unwrap();
    let bytes = read_file(&*log, &segment);
    let mut starts = (0..bytes.len()).step_by(32).filter(|at| bytes[*at..].starts_with(b"ddbL"));
    let end = starts.nth_back(batches - 1).unwrap();
    let file = log.open(&segment).unwrap();
    file.write_at(end as u64, &vec![0; bytes.len() - end]).unwrap();
    file.sync_data().unwrap();
}

fn insert(scene: &mut Scene, node: u64) -> (u16, Value) {
    let row = json!({"data": {"name": "new"}});
    let what = format!("a write through node {node} at {:?}", scene.sim.elapsed());
    scene
        .ask(&what, async move { ask(node, "PUT", &format!("/v1/tables/students/rows/70{node}"), Some(row)).await })
        .unwrap()
}

fn await_ready(scene: &mut Scene, node: u64) {
    scene.ask(&format!("node {node} is ready after {:?}", scene.sim.elapsed()), async move {
        let began = Instant::now();
        while !matches!(ask(node, "GET", "/readyz?for=reads", None).await, Ok((200, _))) {
            assert!(began.elapsed() < PATIENCE, "node {node} is not ready");
            sleep(Duration::from_millis(100)).await;
        }
    });
}

/// Requires that these nodes have the oldest edition and an old row, and take a new one.
fn require_raised(scene: &mut Scene, nodes: &[u64]) {
    for &node in nodes {
        await_ready(scene, node);
        let (status, row) = request(scene, node, "GET", OLD_ROW);
        assert_eq!((status, &row["data"]["name"]), (200, &json!("keyed")), "node {node}: {row}");
        assert_eq!(request(scene, node, "GET", "/v1/upgrade").1["edition"], OLDEST_EDITION, "node {node}");
        assert_eq!(marked_edition(scene, node), OLDEST_EDITION, "node {node}");
        let (status, answer) = insert(scene, node);
        assert!(matches!(status, 200 | 201), "node {node}: {answer}");
    }
}

fn require_equal(scene: &mut Scene) {
    let report = request(scene, 1, "POST", "/v1/verify").1;
    assert!(report["equal"] == true && report["complete"] == true, "{report}");
}

/// Requires that these nodes stay at edition 2, say why, and serve only stale reads.
fn require_held_back(scene: &mut Scene, nodes: &[u64]) {
    scene.pass(SETTLE_TIME);
    for &node in nodes {
        let status = request(scene, node, "GET", "/v1/status").1;
        assert!(status["healthy"] == false && status["problems"].to_string().contains("ddb recover"), "{status}");
        let finish = request(scene, node, "POST", "/v1/upgrade");
        for (code, refusal) in [insert(scene, node), request(scene, node, "GET", OLD_ROW), finish] {
            assert!(code == 503 && refusal.to_string().contains("has edition 2"), "{refusal}");
        }
        assert_eq!(request(scene, node, "GET", "/readyz").0, 503);
        assert_eq!(request(scene, node, "GET", "/v1/tables/students/rows/900?level=stale").0, 200);
        let (status, found) = request(scene, node, "GET", "/v1/tables/students/rows?filter=name=keyed&level=stale");
        assert_eq!((status, found["rows"].as_array().map(Vec::len)), (200, Some(1)), "{found}");
        assert_eq!(request(scene, node, "GET", "/v1/backup?level=stale").0, 200);
        assert_eq!(marked_edition(scene, node), 2);
    }
}

/// One log is shorter than the others, and power fails on each node within moments of its directory being marked.
fn raise_with_power_losses(release: &str, seed: u64) {
    play_release(release, seed, |scene| {
        let mut rng = StdRng::seed_from_u64(seed);
        shorten_log(scene, seed % 3 + 1, rng.random_range(2..6));
        let mut unmarked: Vec<u64> = scene.shared.ids().collect();
        while !unmarked.is_empty() {
            assert!(scene.sim.elapsed() < PATIENCE, "nodes {unmarked:?} are not raised");
            scene.pass(TICK);
            let Some(at) = unmarked.iter().position(|node| marked_edition(scene, *node) == OLDEST_EDITION) else {
                continue;
            };
            let node = unmarked.remove(at);
            scene.pass(TICK * rng.random_range(0..4));
            scene.lose_power(node, rng.random());
            scene.restart(node);
        }
        require_raised(scene, &[1, 2, 3]);
        require_equal(scene);
    });
}

#[test]
#[ignore = "slow"]
fn every_older_release_is_raised_through_power_losses() {
    (1..).zip(RELEASES).for_each(|(seed, release)| raise_with_power_losses(release, seed));
}

#[test]
#[ignore = "make upgrade runs it"]
fn seeds() {
    crate::mixed::in_parallel(&crate::mixed::chosen_seeds(), |seed| {
        raise_with_power_losses(RELEASES[(seed / 3) as usize % RELEASES.len()], seed);
    });
}

#[test]
#[ignore = "slow"]
fn a_majority_is_enough_and_a_late_node_replays_the_old_entries() {
    for (seed, release) in (1..).zip(RELEASES).filter(|(_, release)| *release != "0.2") {
        play_release(release, seed, |scene| {
            // In odd seeds the log is purged meanwhile, so the node gets a snapshot.
            scene.shared.snapshot_entries.set(if seed % 2 == 0 { 1_000_000 } else { 2 });
            shorten_log(scene, 1, 5);
            scene.kill(1);
            require_raised(scene, &[2, 3]);
            scene.restart(1);
            require_raised(scene, &[1]);
            require_equal(scene);
        });
    }
}

#[test]
fn a_node_without_a_majority_marks_nothing() {
    play_release("0.6", 1, |scene| {
        [2, 3].into_iter().for_each(|node| scene.kill(node));
        scene.pass(SETTLE_TIME);
        assert_eq!(insert(scene, 1).0, 503);
        assert_eq!(request(scene, 1, "GET", "/v1/tables/students/rows/900?level=stale").0, 200);
        assert_eq!(marked_edition(scene, 1), 6);
    });
}

#[test]
#[ignore = "slow"]
fn edition_2_waits_for_all_members() {
    play_release("0.2", 1, |scene| {
        scene.kill(3);
        require_held_back(scene, &[1, 2]);
        scene.restart(3);
        require_raised(scene, &[1, 2, 3]);
    });
}

#[test]
#[ignore = "slow"]
fn edition_2_keeps_a_minority_that_differs_until_a_recovery_chooses_it() {
    play_release("0.2", 1, |scene| {
        tamper(scene, 3, "extra");
        require_held_back(scene, &[1, 2, 3]);
        let status = request(scene, 1, "GET", "/v1/status").1;
        assert!(status["problems"].to_string().contains("node 3 has other data than nodes 1, 2;"), "{status}");
        assert_eq!(request(scene, 2, "POST", "/v1/verify").1["equal"], false);
        scene.shared.ids().for_each(|node| scene.kill(node));
        scene.said.differences.store(0, Ordering::Relaxed);
        let shared = scene.shared.clone();
        scene.ask("the recovery", async move { shared.recover(3).await.unwrap() });
        scene.restart(3);
        await_ready(scene, 3);
        assert_eq!(request(scene, 3, "GET", "/v1/tables/extra").0, 200);
        assert_eq!(insert(scene, 3).0, 201);
    });
}

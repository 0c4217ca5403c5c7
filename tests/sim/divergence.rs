//! Scenarios of replicas that differ: how soon that is noticed.

use std::sync::atomic::Ordering;
use std::time::Duration;

use ddb_model::{ColumnSpec, IdempotencyKey, OLDEST_EDITION, Proposal, Write};
use ddb_store::{RaftMetadata, Store};
use serde_json::{Value, json};

use crate::scene::{Scene, ask, play};

/// The promised time until a difference is noticed.
const NOTICED: Duration = Duration::from_secs(10);

/// Starts the cluster, and waits for its first digest and checkpoint.
fn settle(scene: &mut Scene) {
    scene.begin();
    scene.pass(Duration::from_secs(16));
}

/// Restarts a node with a write that is in no log. Creating `t` is refused, which only the digest shows.
pub(crate) fn tamper(scene: &mut Scene, node: u64, table: &str) {
    scene.lose_power(node, 0);
    let store =
        Store::in_file(scene.shared.with(node, |node| node.disk.open_or_create("store.redb").unwrap())).unwrap();
    let write = Write::CreateTable { name: table.into(), columns: vec![ColumnSpec::parse("v").unwrap()] };
    let key = Some(IdempotencyKey { key: "tampered".into(), digest: 0 });
    store.apply(&[Proposal { write, key, at_ms: 1 }], RaftMetadata::default()).unwrap();
    store.checkpoint().unwrap();
    drop(store);
    scene.restart(node);
}

pub(crate) fn request(scene: &mut Scene, node: u64, method: &'static str, path: &'static str) -> (u16, Value) {
    let what = format!("{path} at {:?}", scene.sim.elapsed());
    scene.ask(&what, ask(node, method, path, (method == "POST").then(|| json!({})))).unwrap()
}

/// Requires that every node has the alarm, and that just these are quarantined.
fn require_alarm(scene: &mut Scene, quarantined: &[u64]) {
    for node in scene.shared.ids() {
        let status = request(scene, node, "GET", "/v1/status").1;
        let is_raised = status["alarms"].as_array().unwrap().iter().any(|alarm| alarm["code"] == "replicas_differ");
        assert!(is_raised && status["healthy"] == false, "{status}");
        let expected = if quarantined.contains(&node) { 503 } else { 200 };
        assert_eq!(request(scene, node, "GET", "/readyz").0, expected, "node {node}: {status}");
    }
    scene.said.differences.store(0, Ordering::Relaxed);
}

#[test]
#[ignore = "slow"]
fn a_different_checksum_quarantines_a_node_under_load_and_no_snapshot_reaches_it() {
    play(3, |scene| {
        settle(scene);
        tamper(scene, 3, "extra");
        scene.write_at_last(1);
        let writes = async {
            while ask(1, "PUT", "/v1/tables/t/rows/1", Some(json!({"data": {"v": 2}}))).await.unwrap().0 == 200 {}
        };
        scene.ask("the load", async { tokio::time::timeout(NOTICED / 2, writes).await }).expect_err("writes go on");
        require_alarm(scene, &[3]);
        scene.lose_power(3, 1);
        scene.restart(3);
        scene.pass(Duration::from_secs(3));
        require_alarm(scene, &[3]);
        assert_eq!(request(scene, 3, "GET", "/v1/tables/extra?level=stale").0, 200);
    });
}

#[test]
#[ignore = "slow"]
pub(crate) fn a_quarantined_node_does_not_count_for_a_quorum() {
    play(3, |scene| {
        settle(scene);
        tamper(scene, 3, "extra");
        scene.write_at_last(1);
        scene.pass(NOTICED);
        require_alarm(scene, &[3]);
        scene.ask("the removal", async {
            let (status, answer) = ask(1, "POST", "/v1/nodes?yes=true", Some(json!({"remove": [2]}))).await.unwrap();
            assert_eq!((status, &answer["error"]["code"]), (409, &json!("would_lose_quorum")), "{answer}");
        });
        scene.sim.hold(crate::world::name(1), crate::world::name(2));
        scene.ask("the read", async {
            let (status, answer) = ask(1, "GET", "/v1/tables?timeout=300ms", None).await.unwrap();
            assert!(status >= 500, "{answer}");
        });
    });
}

#[test]
#[ignore = "slow"]
fn without_a_majority_that_agrees_nobody_is_quarantined() {
    play(3, |scene| {
        settle(scene);
        tamper(scene, 2, "one");
        tamper(scene, 3, "another");
        scene.pass(NOTICED);
        require_alarm(scene, &[]);
        scene.write(3).unwrap();
    });
}

#[test]
#[ignore = "slow"]
fn the_daily_digest_finds_what_the_checksum_does_not_cover() {
    play(3, |scene| {
        settle(scene);
        tamper(scene, 1, "t");
        scene.pass(NOTICED);
        assert_eq!((scene.said.differences.load(Ordering::Relaxed), scene.leader()), (0, 1));
        scene.shared.ids().for_each(|node| scene.set_clock(node, 24 * 3_600_000));
        scene.pass(NOTICED);
        require_alarm(scene, &[1]);
        scene.write(3).unwrap();
    });
}

#[test]
#[ignore = "slow"]
fn a_node_that_differs_and_was_left_out_of_the_upgrade_serves_no_read() {
    play(3, |scene| {
        scene.runs(3, Some(OLDEST_EDITION));
        settle(scene);
        tamper(scene, 3, "extra");
        scene.kill(3);
        let finished = scene.ask("the upgrade", ask(1, "POST", "/v1/upgrade", Some(json!({"without": [3]}))));
        assert_eq!(finished.unwrap().0, 200);
        scene.runs(3, None);
        scene.restart(3);
        scene.pass(Duration::from_millis(100));
        let (status, answer) = request(scene, 3, "GET", "/v1/tables/extra");
        assert!(status == 503 && answer.to_string().contains("quarantined"), "{answer}");
        require_alarm(scene, &[3]);
    });
}

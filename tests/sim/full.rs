//! Scenarios with full disks: a single one stops nobody; with all disks full, deletions are still accepted.

use std::time::Duration;

use serde_json::{Value, json};

use crate::backups::{fetch, restore_copy};
use crate::scene::{Scene, ask, play};
use crate::world::LARGE;

const MIB: u64 = 1 << 20;
/// Too little for writes, but enough for deletions.
const FULL: u64 = 50 * MIB;

/// The status and code of an answer of `node`.
fn answer(scene: &mut Scene, node: u64, method: &'static str, row: &str, body: Option<Value>) -> (u16, Value) {
    let path = format!("/v1/tables/t/rows/{row}");
    let what = format!("{method} {row} through node {node} at {:?}", scene.sim.elapsed());
    let (status, body) = scene.ask(&what, async move { ask(node, method, &path, body).await }).unwrap();
    (status, body["error"]["code"].clone())
}

fn put(scene: &mut Scene, node: u64, row: &str) -> (u16, Value) {
    answer(scene, node, "PUT", row, Some(json!({"data": {"v": 1}})))
}

#[test]
#[ignore = "slow"]
fn a_leader_whose_disk_gets_full_makes_way_until_it_has_room_again() {
    for free in [70 * MIB, FULL, 0] {
        play(3, |scene| {
            scene.begin();
            scene.pass(Duration::from_secs(4));
            assert_eq!(scene.leader(), 1);
            scene.leave(1, free);
            let took = scene.write_at_last(1);
            assert!(took < Duration::from_secs(3), "{free} bytes free: {took:?}");
            scene.pass(Duration::from_secs(8));
            assert_eq!(scene.leader(), 2, "{free} bytes free");
            for node in 1..=3 {
                let took = scene.write(node).unwrap_or_else(|e| panic!("{free} bytes free, through node {node}: {e}"));
                assert!(took < Duration::from_millis(500), "{free} bytes free, through node {node}: {took:?}");
            }
            // At the limit the state does not oscillate.
            scene.leave(1, 100 * MIB);
            scene.pass(Duration::from_secs(5));
            assert_eq!(scene.leader(), 2, "{free} bytes free");
            scene.leave(1, LARGE);
            scene.pass(Duration::from_secs(8));
            assert_eq!(scene.leader(), 1, "{free} bytes free");
            assert_eq!(answer(scene, 1, "GET", "1", None).0, 200, "{free} bytes free");
        });
    }
}

#[test]
#[ignore = "slow"]
fn a_full_leader_makes_way_for_followers_with_little_more_room() {
    for (own, others, written) in [(FULL, 80 * MIB, 201), (20 * MIB, FULL, 507)] {
        play(3, |scene| {
            scene.begin();
            assert_eq!(put(scene, 1, "old").0, 201);
            scene.pass(Duration::from_secs(4));
            [2, 3].iter().for_each(|node| scene.leave(*node, others));
            scene.pass(Duration::from_secs(2));
            scene.leave(1, own);
            scene.pass(Duration::from_secs(3));
            assert_eq!((put(scene, 2, "new").0, answer(scene, 2, "DELETE", "old", None).0), (written, 200));
        });
    }
}

#[test]
#[ignore = "slow"]
fn full_disks_take_deletions_and_nothing_else() {
    // All three; or two of them, without which there is no majority.
    for full in [[1, 2, 3].as_slice(), &[2, 3]] {
        play(3, |scene| {
            scene.begin();
            for node in 1..=3 {
                assert_eq!(put(scene, node, &format!("r{node}")).0, 201);
            }
            scene.pass(Duration::from_secs(4));
            full.iter().for_each(|node| scene.leave(*node, FULL));
            scene.pass(Duration::from_secs(2));
            assert_eq!(scene.leader(), 1, "nobody has room to take over");
            for node in 1..=3 {
                assert_eq!(put(scene, node, "new"), (507, json!("disk_full")), "{full:?}, node {node}");
                assert_eq!(answer(scene, node, "DELETE", &format!("r{node}"), None).0, 200, "{full:?}, node {node}");
            }
            full.iter().for_each(|node| scene.leave(*node, 10 * MIB));
            scene.pass(Duration::from_secs(2));
            let gone = answer(scene, 1, "DELETE", "r1", None);
            assert_eq!(gone, (507, json!("disk_full")), "{full:?}: what is left is for what was taken before");
            full.iter().for_each(|node| scene.leave(*node, LARGE));
            scene.pass(Duration::from_secs(2));
            for node in 1..=3 {
                assert_eq!(put(scene, node, &format!("r{node}")).0, 201, "{full:?}, node {node}");
            }
        });
    }
}

#[test]
fn a_node_that_starts_on_a_disk_that_gets_full_keeps_the_log_that_its_store_lacks() {
    play(3, |scene| {
        scene.begin();
        scene.write(3).unwrap();
        // The first start applies the log in memory only; the second one needs it again.
        scene.restart(3);
        scene.pass(Duration::from_millis(100));
        scene.leave(3, 100 * MIB);
        scene.pass(Duration::from_secs(1));
        scene.restart(3);
        scene.pass(Duration::from_secs(1));
        assert_eq!(answer(scene, 3, "GET", "1", None).0, 200);
    });
}

#[test]
#[ignore = "slow"]
fn a_backup_that_finds_no_room_is_refused_and_leaves_nothing() {
    play(3, |scene| {
        scene.begin();
        scene.write(3).unwrap();
        let file = scene.ask("a backup", fetch(2));
        let restore = |scene: &mut Scene, node| {
            let file = file.clone();
            let what = format!("a restore through node {node} at {:?}", scene.sim.elapsed());
            scene.ask(&what, restore_copy(node, file))
        };
        scene.pass(Duration::from_secs(4));
        scene.leave(3, FULL);
        scene.pass(Duration::from_secs(2));
        assert_eq!(restore(scene, 3), (507, json!("disk_full")), "it has no room for the file");
        scene.leave(2, FULL);
        scene.pass(Duration::from_secs(2));
        assert_eq!(restore(scene, 1), (507, json!("disk_full")), "there is no majority with room");
        [2, 3].iter().for_each(|node| scene.leave(*node, LARGE));
        scene.pass(Duration::from_secs(2));
        let tables = scene.ask("the tables", ask(3, "GET", "/v1/tables", None)).unwrap().1;
        assert_eq!(tables["tables"].as_array().map(Vec::len), Some(1), "{tables}");
        assert_eq!(restore(scene, 3), (200, Value::Null));
    });
}

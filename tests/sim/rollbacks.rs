//! Scenarios in which disks go back in time, or a node takes no entries.

use std::sync::atomic::Ordering;
use std::time::Duration;

use serde_json::{Value, json};

use crate::scene::{Scene, ask, play};
use crate::world::LARGE;

fn request(scene: &mut Scene, node: u64, method: &'static str, path: &str) -> (u16, Value) {
    let (what, path) = (format!("{path} at {:?}", scene.sim.elapsed()), path.to_string());
    let body = (method == "PUT").then(|| json!({"data": {"v": 1}}));
    scene.ask(&what, async move { ask(node, method, &path, body).await }).unwrap()
}

fn insert(scene: &mut Scene, node: u64, prefix: &str, count: u64) {
    for row in 0..count {
        assert_eq!(request(scene, node, "PUT", &format!("/v1/tables/t/rows/{prefix}{row}")).0, 201);
    }
}

fn settle(scene: &mut Scene) {
    scene.begin();
    scene.pass(Duration::from_secs(4));
}

#[test]
#[ignore = "slow"]
fn a_follower_that_was_rolled_back_gets_its_entries_again() {
    // From the log, and by a snapshot.
    for rows in [3, 40] {
        play(3, |scene| {
            settle(scene);
            let old = scene.copy_disk(3);
            insert(scene, 1, "a", rows);
            scene.roll_back(3, old);
            scene.pass(Duration::from_secs(2));
            assert_eq!(request(scene, 3, "GET", "/v1/tables/t/rows?level=stale").1["count"], rows);
            scene.kill(2);
            scene.write(3).unwrap();
            assert_eq!(scene.said.led.load(Ordering::Relaxed), 1);
        });
    }
}

#[test]
#[ignore = "slow"]
fn the_node_with_writes_that_a_majority_has_lost_keeps_them_in_quarantine() {
    // The majority uses a lost term again. If several were lost, the node returns with a later term than its leader's.
    for (later_rows, lost_terms) in [(0, 0), (8, 0), (60, 0), (0, 1), (8, 1), (60, 1), (0, 3), (60, 3)] {
        play(3, |scene| {
            settle(scene);
            let old = [2, 3].map(|node| (node, scene.copy_disk(node)));
            for _ in 0..lost_terms {
                scene.restart(scene.leader());
                scene.write_at_last(1);
                scene.pass(Duration::from_millis(100));
            }
            insert(scene, 1, "lost", 5);
            scene.pass(Duration::from_secs(1));
            scene.kill(1);
            old.into_iter().for_each(|(node, disk)| scene.roll_back(node, disk));
            scene.write_at_last(2);
            insert(scene, 2, "later", later_rows);
            scene.restart(1);
            scene.pass(Duration::from_secs(4));
            let status = request(scene, 2, "GET", "/v1/status").1;
            let is_reported = status["nodes"][0]["quarantined"] == true && status["healthy"] == false;
            assert!(is_reported, "{later_rows}, {lost_terms}: {status}");
            assert_eq!(request(scene, 1, "GET", "/v1/tables/t/rows/lost4?level=stale").0, 200);
            assert_eq!(request(scene, 1, "GET", "/v1/tables/t/rows/lost4").0, 503);
            scene.said.differences.store(0, Ordering::Relaxed);
        });
    }
}

#[test]
#[ignore = "slow"]
fn a_node_that_takes_no_entries_does_not_count_until_it_does() {
    play(3, |scene| {
        settle(scene);
        for (free, tolerates) in [(0, 0), (LARGE, 1)] {
            scene.leave(3, free);
            scene.pass(Duration::from_secs(2));
            scene.write(1).unwrap();
            scene.pass(Duration::from_secs(5));
            for node in scene.shared.ids() {
                let status = request(scene, node, "GET", "/v1/status").1;
                assert_eq!(status["tolerates"], tolerates, "{status}");
                assert_eq!(status["alarms"].to_string().contains("replication_stalled"), tolerates == 0);
                assert_eq!(status["nodes"][2]["healthy"], tolerates == 1);
            }
            let remove = async { ask(1, "POST", "/v1/nodes?dry_run=true", Some(json!({"remove": [2]}))).await };
            let (code, answer) = scene.ask(&format!("a removal with {free} bytes free"), remove).unwrap();
            assert_eq!(code == 200, tolerates == 1, "{answer}");
        }
    });
}

//! Scenarios in which the members of the cluster change while nodes are lost, and in which a change is refused.

use std::time::Duration;

use ddb_disk::SimDisk;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::http::{Http, Reply};
use crate::scene::{Scene, ask, play};
use crate::world::{LARGE, address, name};

/// The time within which a change of the members ends once all nodes are up.
const CHANGED: Duration = Duration::from_secs(30);

/// Requests a change through a node until the cluster has accepted it.
pub(crate) fn change(scene: &mut Scene, through: u64, what: Value) {
    let title = format!("the change {what} at {:?}", scene.sim.elapsed());
    // If an answer is lost, the key shows whether the change was accepted; another one may still be in progress.
    let headers = [("idempotency-key", format!("change-{}", scene.sim.elapsed().as_millis()))];
    scene.ask(&title, async move {
        let (began, mut http) = (Instant::now(), Http::default());
        let request = ("POST", "/v1/nodes?yes=true&timeout=300ms");
        loop {
            let answer = http.ask(through, Duration::from_secs(10), request, &headers, Some(what.clone())).await;
            if matches!(&answer, Reply::Answer(status, ..) if status.is_success()) {
                return;
            }
            assert!(began.elapsed() < Duration::from_secs(20), "it was not accepted");
            sleep(Duration::from_millis(50)).await;
        }
    });
}

/// Whether these nodes are up and are the only voters, and no other node joins; asked of node `through`.
async fn are_voters(through: u64, voters: &[u64]) -> bool {
    let Ok((200, nodes)) = ask(through, "GET", "/v1/nodes", None).await else { return false };
    let nodes = nodes.as_array().cloned().unwrap_or_default();
    let is_voter = |node: &Value| voters.contains(&node["id"].as_u64().unwrap_or_default());
    let is_done = |node: &Value| match is_voter(node) {
        true => node["member"] == "voter" && node["up"] == true,
        false => node["member"] != "voter" && node["member"] != "joining",
    };
    nodes.iter().filter(|node| is_voter(node)).count() == voters.len() && nodes.iter().all(is_done)
}

/// Waits until these nodes are up and are the only voters.
fn settle(scene: &mut Scene, through: u64, voters: &'static [u64]) {
    let title = format!("the end of the change at {:?}", scene.sim.elapsed());
    scene.ask(&title, async move {
        let began = Instant::now();
        while !are_voters(through, voters).await {
            if began.elapsed() > CHANGED {
                panic!("it does not end: {:?}", ask(through, "GET", "/v1/nodes", None).await);
            }
            sleep(Duration::from_millis(50)).await;
        }
    });
}

/// As `Scene::begin`, which waits only for a majority. A node notices at its next tick that it is no longer empty.
fn begin_with_data_on_node_3(scene: &mut Scene) {
    scene.begin();
    scene.write_at_last(3);
    scene.pass(Duration::from_millis(200));
}

/// The moments after the request for a change at which the leader is lost.
const MOMENTS: [u64; 9] = [0, 20, 40, 70, 110, 160, 230, 400, 900];

#[test]
#[ignore = "slow"]
pub(crate) fn a_lost_disk_is_replaced_though_the_leader_is_lost_between_two_steps() {
    for pause in MOMENTS {
        play(3, |scene| {
            scene.begin();
            scene.write(2).unwrap();
            scene.change_disk(3, SimDisk::default());
            change(scene, 2, json!({"replace": [{"id": 3}]}));
            scene.pass(Duration::from_millis(pause));
            scene.restart(1);
            settle(scene, 2, &[1, 2, 3]);
            // The new disk has the data and a vote.
            scene.kill(1);
            let took = scene.write_at_last(3);
            assert!(took < Duration::from_secs(5), "{took:?} after a pause of {pause} ms");
        });
    }
}

#[test]
#[ignore = "slow"]
fn a_node_is_removed_and_added_again_though_the_leader_is_lost_between_two_steps() {
    for pause in MOMENTS {
        play(3, |scene| {
            scene.begin();
            scene.write(2).unwrap();
            change(scene, 2, json!({"remove": [3]}));
            scene.pass(Duration::from_millis(pause));
            scene.restart(1);
            settle(scene, 2, &[1, 2]);
            scene.change_disk(3, SimDisk::default());
            change(scene, 2, json!({"add": [{"id": 3, "address": address(3)}]}));
            scene.pass(Duration::from_millis(pause));
            scene.restart(1);
            settle(scene, 2, &[1, 2, 3]);
            scene.kill(1);
            let took = scene.write_at_last(3);
            assert!(took < Duration::from_secs(5), "{took:?} after a pause of {pause} ms");
        });
    }
}

#[test]
#[ignore = "slow"]
pub(crate) fn one_node_becomes_three_and_takes_writes_meanwhile() {
    let one_way = Duration::from_millis(200);
    play(3, |scene| {
        scene.lists(1, 1);
        scene.begin();
        // The log no longer has the first entries, so the new nodes need a snapshot.
        for _ in 0..60 {
            scene.write(1).unwrap();
        }
        for (a, b) in scene.pairs() {
            scene.sim.set_link_latency(name(a), name(b), one_way);
        }
        scene.pass(Duration::from_secs(3));
        let new = |node| json!({"id": node, "address": address(node)});
        change(scene, 1, json!({"add": [new(2), new(3)]}));
        let (began, mut longest) = (scene.sim.elapsed(), Duration::ZERO);
        while !scene.ask(&format!("the members at {:?}", scene.sim.elapsed()), are_voters(1, &[1, 2, 3])) {
            longest = longest.max(scene.write(1).unwrap());
            assert!(scene.sim.elapsed() - began < CHANGED, "it does not end");
            scene.pass(Duration::from_millis(100));
        }
        eprintln!("a write took up to {longest:?} while two nodes joined");
        assert!(longest < one_way * 6, "a write took {longest:?}");
    });
}

/// Begins to add nodes 2 and 3 to a cluster of one. Node 3 is far away: it has been checked, but not invited yet.
fn add_two_to_one(scene: &mut Scene) {
    scene.lists(1, 1);
    scene.begin();
    scene.sim.set_link_latency(name(1), name(3), Duration::from_millis(200));
    scene.pass(Duration::from_secs(3));
    let new = |node| json!({"id": node, "address": address(node)});
    change(scene, 1, json!({"add": [new(2), new(3)]}));
}

#[test]
fn a_node_with_a_full_disk_joins_once_it_has_space() {
    play(3, |scene| {
        add_two_to_one(scene);
        scene.leave(3, 0);
        scene.pass(Duration::from_secs(3));
        assert_eq!(*scene.shared.problems.borrow(), Vec::<String>::new());
        assert!(!scene.ask("the members", are_voters(1, &[1, 2, 3])));
        scene.write(1).unwrap();
        scene.leave(3, LARGE);
        settle(scene, 1, &[1, 2, 3]);
        scene.write(3).unwrap();
    });
}

#[test]
fn a_node_that_moves_right_after_its_invitation_joins() {
    play(3, |scene| {
        add_two_to_one(scene);
        let operations = |scene: &Scene| scene.shared.with(3, |node| node.disk.operations());
        let (began, before) = (scene.sim.elapsed(), operations(scene));
        while operations(scene) == before {
            assert!(scene.sim.elapsed() - began < CHANGED, "it is not invited");
            scene.pass(Duration::from_millis(10));
        }
        // The leader does not get the answer.
        scene.restart(1);
        scene.move_away(3);
        settle(scene, 1, &[1, 2, 3]);
    });
}

#[test]
fn replacement_is_cancelled_when_the_old_disk_returns_before_the_invitation() {
    play(3, |scene| {
        begin_with_data_on_node_3(scene);
        let old = scene.change_disk(3, SimDisk::default());
        scene.sim.set_link_latency(name(1), name(3), Duration::from_millis(100));
        change(scene, 1, json!({"replace": [{"id": 3}]}));
        scene.change_disk(3, old);
        settle(scene, 1, &[1, 2, 3]);
        scene.kill(1);
        scene.write_at_last(3);
    });
}

#[test]
pub(crate) fn a_mistaken_change_of_the_members_is_refused() {
    play(3, |scene| {
        begin_with_data_on_node_3(scene);
        for (kills, path, change, wanted) in [
            (None, "/v1/nodes?yes=true", json!({"replace": [{"id": 3}]}), "node_unfit"),
            (None, "/v1/nodes", json!({"remove": [3]}), "confirmation_needed"),
            // Node 3 answered a moment ago.
            (Some(3), "/v1/nodes?yes=true", json!({"remove": [2]}), "would_lose_quorum"),
        ] {
            kills.into_iter().for_each(|node| scene.kill(node));
            scene.ask(wanted, async move {
                let (status, answer) = ask(1, "POST", path, Some(change.clone())).await.unwrap();
                assert_eq!((status, &answer["error"]["code"]), (409, &json!(wanted)), "{change}: {answer}");
            });
        }
        scene.write(1).unwrap();
    });
}

#[test]
pub(crate) fn a_replaced_disk_is_refused_for_ever() {
    play(3, |scene| {
        begin_with_data_on_node_3(scene);
        let old = scene.change_disk(3, SimDisk::default());
        change(scene, 1, json!({"replace": [{"id": 3}]}));
        settle(scene, 1, &[1, 2, 3]);
        let new = scene.change_disk(3, old);
        scene.pass(Duration::from_secs(3));
        assert!(scene.is_removed(3), "the old disk takes part again");
        scene.change_disk(3, new);
        settle(scene, 1, &[1, 2, 3]);
        scene.kill(2);
        scene.write_at_last(3);
    });
}

#[test]
pub(crate) fn a_node_that_moves_is_found_at_its_new_address() {
    // The leader may be lost meanwhile.
    for loss in [None, Some(0), Some(150), Some(600)] {
        play(3, |scene| {
            scene.begin();
            scene.move_away(3);
            if let Some(pause) = loss {
                scene.pass(Duration::from_millis(pause));
                scene.restart(1);
            }
            scene.ask("the new address", async {
                let (began, moved) = (Instant::now(), json!(address(3)));
                loop {
                    let answer = ask(2, "GET", "/v1/nodes", None).await;
                    if let Ok((200, nodes)) = &answer
                        && nodes[2]["address"] == moved
                        && nodes.as_array().into_iter().flatten().all(|node| node["up"] == true)
                    {
                        return;
                    }
                    assert!(began.elapsed() < Duration::from_secs(10), "the cluster does not note it: {answer:?}");
                    sleep(Duration::from_millis(50)).await;
                }
            });
            // The node takes part in the quorum.
            scene.kill(2);
            let took = scene.write_at_last(1);
            assert!(took < Duration::from_secs(3), "{took:?}");
        });
    }
}

#[test]
#[ignore = "slow"]
fn one_change_replaces_all_voters() {
    play(6, |scene| {
        (1..=3).for_each(|node| scene.lists(node, 3));
        scene.begin();
        let new: Vec<Value> = (4..=6).map(|id| json!({"id": id, "address": address(id)})).collect();
        change(scene, 1, json!({"add": new, "remove": [1, 2, 3]}));
        scene.pass(Duration::from_secs(10));
        assert!(scene.ask("the voters", are_voters(4, &[4, 5, 6])));
        assert!((1..=3).all(|node| scene.is_removed(node)));
        scene.write(5).unwrap();
    });
}

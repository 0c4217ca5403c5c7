//! Scenarios in which the clock of the leader is wrong.

use std::time::Duration;

use serde_json::{Value, json};

use crate::scene::{Scene, ask, play};

/// Sends a request to `node`, which must succeed.
fn done(scene: &mut Scene, node: u64, method: &'static str, path: &'static str, body: Option<Value>) -> Value {
    let what = format!("{method} {path} through node {node} at {:?}", scene.sim.elapsed());
    let (status, answer) = scene.ask(&what, async move { ask(node, method, path, body).await }).unwrap();
    assert!(status < 300, "{what}: {status} {answer}");
    answer
}

#[test]
#[ignore = "slow"]
fn a_wrong_clock_of_the_leader_deletes_neither_rows_nor_changes() {
    play(3, |scene| {
        scene.begin();
        scene.pass(Duration::from_secs(4));
        assert_eq!(scene.leader(), 1);
        let table = json!({"name": "sessions", "columns": ["id:int", "until:timestamp"], "ttl": "until"});
        done(scene, 1, "POST", "/v1/tables", Some(table));
        let row = |until: &str| Some(json!({"data": {"until": until}}));
        done(scene, 2, "PUT", "/v1/tables/sessions/rows/1", row("+10m"));
        let oldest = |scene: &mut Scene| done(scene, 1, "GET", "/v1/history", None)["oldest"].clone();
        let rows = |scene: &mut Scene| done(scene, 1, "GET", "/v1/tables/sessions/rows", None)["count"].clone();
        let before = oldest(scene);
        for ahead in [3_600_000, 10 * 86_400_000] {
            scene.set_clock(1, ahead);
            scene.pass(Duration::from_secs(7));
            assert_eq!((rows(scene), oldest(scene)), (json!(1), before.clone()), "the clock is {ahead} ms ahead");
        }
        // On every node, `now` is the time of the leader, which is another node by now.
        assert_eq!(scene.leader(), 2);
        let due = "/v1/tables/sessions/rows?filter=until.lt=now&dry_run=true";
        assert_eq!(done(scene, 1, "DELETE", due, None)["rows"], 0);

        scene.set_clock(1, 0);
        done(scene, 2, "PUT", "/v1/tables/sessions/rows/2", row("+1s"));
        assert_eq!(rows(scene), 2);
        scene.pass(Duration::from_secs(4));
        assert_eq!(rows(scene), 1, "rows expire again");
    });
}

#[test]
#[ignore = "slow"]
fn a_master_gets_leadership_back_only_with_the_right_time() {
    play(3, |scene| {
        scene.begin();
        scene.kill(1);
        scene.write_at_last(2);
        scene.set_clock(1, -30 * 86_400_000);
        scene.restart(1);
        for _ in 0..10 {
            scene.pass(Duration::from_secs(1));
            assert_ne!(scene.leader(), 1);
        }
        let alarms = done(scene, 3, "GET", "/v1/status", None)["alarms"].clone();
        assert_eq!((&alarms[0]["code"], &alarms[0]["node"]), (&json!("clock_skew"), &json!(1)));
        scene.set_clock(1, 0);
        scene.pass(Duration::from_secs(5));
        let status = done(scene, 3, "GET", "/v1/status", None);
        assert_eq!((&status["healthy"], &status["alarms"]), (&json!(true), &json!([])));
    });
}

//! Alarms that need a small disk or a week to appear. Each scenario does what the hint says, and ends without alarms.

use std::time::Duration;

use ddb_model::NEWEST_EDITION;
use serde_json::{Value, json};

use crate::scene::{Scene, ask, play};
use crate::world::LARGE;

fn request(scene: &mut Scene, method: &'static str, path: &'static str, body: Option<Value>) -> Value {
    let what = format!("{path} at {:?}", scene.sim.elapsed());
    let (status, answer) = scene.ask(&what, async move { ask(2, method, path, body).await }).unwrap();
    assert_eq!(status, 200, "{answer}");
    answer
}

fn status(scene: &mut Scene) -> Value {
    scene.pass(Duration::from_secs(5));
    request(scene, "GET", "/v1/status", None)
}

fn hint(scene: &mut Scene, code: &str) -> String {
    let status = status(scene);
    let alarm = status["alarms"].as_array().unwrap().iter().find(|alarm| alarm["code"] == code);
    alarm.unwrap_or_else(|| panic!("no {code}: {status}"))["hint"].as_str().unwrap().into()
}

fn require_healthy(scene: &mut Scene) {
    let status = status(scene);
    assert_eq!((&status["healthy"], &status["alarms"]), (&json!(true), &json!([])));
}

#[test]
#[ignore = "slow"]
fn more_space_ends_the_disk_alarms() {
    for (code, free) in [("disk_low", 1 << 30), ("disk_full", 1 << 20)] {
        play(3, |scene| {
            scene.begin();
            scene.leave(3, free);
            assert!(hint(scene, code).contains("ddb table list --sizes"));
            assert!(request(scene, "GET", "/v1/tables?sizes=true", None)["tables"][0]["bytes"].is_u64());
            scene.leave(3, LARGE);
            require_healthy(scene);
        });
    }
}

#[test]
#[ignore = "slow"]
fn finishing_an_upgrade_ends_its_alarm() {
    play(3, |scene| {
        scene.shared.ids().for_each(|node| scene.runs(node, Some(NEWEST_EDITION - 1)));
        scene.begin();
        // Enough for a checkpoint, which a node that is stopped for an upgrade has too.
        for _ in 0..40 {
            scene.write_at_last(1);
        }
        scene.pass(Duration::from_secs(2));
        for node in scene.shared.ids() {
            scene.runs(node, None);
            scene.restart(node);
            scene.write_at_last(node);
        }
        scene.shared.ids().for_each(|node| scene.set_clock(node, 8 * 86_400_000));
        assert!(hint(scene, "upgrade_unfinished").contains("ddb upgrade"));
        assert_eq!(request(scene, "GET", "/v1/upgrade", None)["edition"], NEWEST_EDITION - 1);
        request(scene, "POST", "/v1/upgrade", Some(json!({})));
        require_healthy(scene);
    });
}

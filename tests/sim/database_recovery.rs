//! Named databases in shards that are recovered from a replica that has missed moves, are down, or are upgraded.

use std::time::Duration;

use serde_json::{Value, json};

use crate::scene::{Scene, ask, play_seed};
use crate::shard_clients::NODES;
use crate::shard_recovery::{recover, send};
use crate::shards::{begin, nodes_of, succeed};

/// One for each shard.
const DATABASES: [&str; 3] = ["x", "y", "z"];

fn put(scene: &mut Scene, node: u64, database: &str, value: u64) {
    succeed(scene, node, "PUT", &format!("/db/{database}/v1/tables/t/rows/1"), json!({"data": {"n": value}}));
}

fn create(scene: &mut Scene, node: u64, name: &str, shard: u64) {
    succeed(scene, node, "POST", "/v1/databases", json!({"name": name, "shard": shard}));
    succeed(
        scene,
        node,
        "POST",
        &format!("/db/{name}/v1/tables"),
        json!({"name": "t", "columns": ["id:int", "n:int"]}),
    );
    put(scene, node, name, 1);
}

fn move_database(scene: &mut Scene, node: u64, name: &str, shard: u64) {
    let (what, body) = (format!("{name} to {shard}"), json!({"database": name, "shards": [shard]}));
    scene.ask(&what, async move {
        while !matches!(ask(node, "POST", "/v1/move", Some(body.clone())).await, Ok((200, _))) {}
    });
}

/// The value in a database or the code of its error, once its shard serves.
fn read(scene: &mut Scene, node: u64, database: &str) -> String {
    let attempt = || {
        let body = send(scene, node, "GET", &format!("/db/{database}/v1/tables/t/rows/1"));
        body["error"]["code"].as_str().map_or_else(|| body["data"]["n"].to_string(), String::from)
    };
    std::iter::repeat_with(attempt).take(500).find(|answer| !["no_leader", "null"].contains(&answer.as_str())).unwrap()
}

fn read_all(scene: &mut Scene, node: u64) -> [String; 3] {
    DATABASES.map(|database| read(scene, node, database))
}

/// Each shard gets a database with a row, and then `survivor` stops.
fn begin_without(scene: &mut Scene, survivor: u64) {
    begin(scene);
    (0..).zip(DATABASES).for_each(|(shard, name)| create(scene, 1, name, shard));
    assert_eq!(read_all(scene, survivor), ["1", "1", "1"]);
    scene.kill(survivor);
}

#[test]
#[ignore = "slow"]
pub(crate) fn a_recovered_shard_gives_up_what_has_left_and_reports_what_it_lacks() {
    play_seed(1, NODES, |scene| {
        begin_without(scene, 6);
        move_database(scene, 1, "y", 2);
        move_database(scene, 1, "x", 1);
        create(scene, 1, "late", 1);
        put(scene, 1, "y", 2);
        recover(scene, 6);
        assert_eq!([read_all(scene, 6), read_all(scene, 1)], [["shard_lost", "2", "1"]; 2]);
        assert_eq!(read(scene, 6, "late"), "shard_lost");
        succeed(scene, 1, "DELETE", "/v1/databases/x", Value::Null);
        assert_eq!(read(scene, 6, "x"), "database_not_found");
        move_database(scene, 1, "z", 1);
        assert_eq!(read(scene, 8, "z"), "1");
    });
}

#[test]
#[ignore = "slow"]
fn a_database_that_has_left_and_come_back_is_not_served_from_its_old_file() {
    play_seed(1, NODES, |scene| {
        begin_without(scene, 6);
        move_database(scene, 1, "y", 2);
        put(scene, 1, "y", 2);
        move_database(scene, 1, "y", 1);
        recover(scene, 6);
        assert_eq!(read_all(scene, 6), ["1", "shard_lost", "1"]);
    });
}

#[test]
#[ignore = "slow"]
fn a_recovered_main_goes_on_with_the_newest_list() {
    play_seed(1, NODES, |scene| {
        begin_without(scene, 3);
        move_database(scene, 1, "x", 1);
        move_database(scene, 1, "z", 0);
        create(scene, 1, "late", 2);
        put(scene, 1, "x", 2);
        recover(scene, 3);
        assert_eq!([read_all(scene, 3), read_all(scene, 7)], [["2", "1", "shard_lost"]; 2]);
        create(scene, 3, "new", 0);
        assert_eq!([read(scene, 3, "late"), read(scene, 4, "new")], ["1", "1"]);
    });
}

#[test]
#[ignore = "slow"]
fn a_database_needs_only_its_own_shard() {
    play_seed(1, NODES, |scene| {
        begin_without(scene, 1);
        nodes_of(0).chain(nodes_of(2)).for_each(|node| scene.kill(node));
        put(scene, 5, "y", 2);
        assert_eq!(read(scene, 4, "y"), "2");
        let unknown = send(scene, 4, "GET", "/db/other/v1/tables");
        assert_eq!(unknown["error"]["code"], "no_leader", "only main says that a name is unknown");
    });
}

#[test]
#[ignore = "slow"]
fn shards_of_edition_7_get_databases_once_their_upgrade_is_finished() {
    play_seed(1, NODES, |scene| {
        (1..=NODES).for_each(|node| scene.runs(node, Some(7)));
        begin(scene);
        for node in 1..=NODES {
            scene.runs(node, None);
            scene.restart(node);
            scene.pass(Duration::from_secs(1));
        }
        let refused = scene.ask("too early", ask(4, "POST", "/v1/databases", Some(json!({"name": "x"})))).unwrap();
        assert_eq!(refused.1["error"]["code"], "needs_upgrade");
        succeed(scene, 4, "POST", "/v1/upgrade", json!({}));
        create(scene, 4, "x", 2);
        move_database(scene, 1, "x", 1);
        assert_eq!(read(scene, 7, "x"), "1");
    });
}

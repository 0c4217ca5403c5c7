//! `ddb recover` in a cluster with shards, from a replica that has missed moves.

use std::time::Duration;

use serde_json::{Value, json};

use crate::scene::{Scene, ask, play_seed};
use crate::shard_clients::{NODES, TABLES};
use crate::shards::{begin, nodes_of, succeed};

fn move_table(scene: &mut Scene, table: &str, shard: u64) {
    succeed(scene, 1, "POST", "/v1/move?yes=true&timeout=800ms", json!({"tables": [table], "shards": [shard]}));
}

/// Each table gets a row, and then `survivor` stops.
fn begin_without(scene: &mut Scene, survivor: u64) {
    begin(scene);
    for table in TABLES {
        succeed(scene, 1, "PUT", &format!("/v1/tables/{table}/rows/1"), json!({"data": {"n": 1}}));
    }
    assert_eq!(read_all(scene, survivor), ["1", "1", "1"]);
    scene.kill(survivor);
}

/// Loses the other nodes of a shard, and goes on with this one.
pub(crate) fn recover(scene: &mut Scene, survivor: u64) {
    nodes_of((survivor - 1) / 3).for_each(|node| scene.kill(node));
    let shared = scene.shared.clone();
    scene.ask(&format!("the recovery of {survivor}"), async move { shared.recover(survivor).await.unwrap() });
    scene.restart(survivor);
}

pub(crate) fn send(scene: &mut Scene, node: u64, method: &'static str, path: &str) -> Value {
    let (what, path) = (format!("{path} at {:?}", scene.sim.elapsed()), path.to_string());
    scene.ask(&what, async move { ask(node, method, &path, None).await.map_or(Value::Null, |(_, body)| body) })
}

/// The value in a table, or the code of its error.
fn read(scene: &mut Scene, node: u64, table: &str) -> String {
    let body = send(scene, node, "GET", &format!("/v1/tables/{table}/rows/1"));
    body["error"]["code"].as_str().map_or_else(|| body["data"]["n"].to_string(), String::from)
}

/// The same for all tables, once their shards serve.
fn read_all(scene: &mut Scene, node: u64) -> [String; 3] {
    TABLES.map(|table| {
        let mut answers = std::iter::repeat_with(|| read(scene, node, table)).take(500);
        answers.find(|answer| !["no_leader", "null"].contains(&answer.as_str())).unwrap()
    })
}

#[test]
#[ignore = "slow"]
fn a_recovered_shard_gives_up_what_has_left_and_reports_what_it_lacks() {
    play_seed(1, NODES, |scene| {
        begin_without(scene, 6);
        move_table(scene, "b", 2);
        move_table(scene, "a", 1);
        succeed(scene, 1, "PUT", "/v1/tables/b/rows/1", json!({"data": {"n": 2}}));
        nodes_of(0).for_each(|node| scene.kill(node));
        recover(scene, 6);
        scene.pass(Duration::from_secs(2));
        assert_eq!(read(scene, 6, "b"), "no_leader");
        nodes_of(0).for_each(|node| scene.restart(node));
        assert_eq!([read_all(scene, 6), read_all(scene, 1)], [["shard_lost", "2", "1"]; 2]);
        assert!(send(scene, 6, "DELETE", "/v1/tables/a")["revision"].is_u64());
        assert_eq!(send(scene, 6, "GET", "/v1/tables")["tables"].as_array().unwrap().len(), 2);
        move_table(scene, "c", 1);
        assert_eq!(read_all(scene, 8), ["table_not_found", "2", "1"]);
        // The former majority learns from the catalog that it is left behind.
        scene.kill(6);
        [4, 5].into_iter().for_each(|node| scene.restart(node));
        scene.pass(Duration::from_secs(8));
        assert!(scene.is_removed(4) && scene.is_removed(5));
    });
}

#[test]
#[ignore = "slow"]
pub(crate) fn a_recovered_main_goes_on_with_the_newest_catalog() {
    play_seed(1, NODES, |scene| {
        begin_without(scene, 3);
        move_table(scene, "a", 1);
        move_table(scene, "c", 0);
        succeed(scene, 1, "PUT", "/v1/tables/a/rows/1", json!({"data": {"n": 2}}));
        // Both lose their majority at once.
        assert_eq!(read(scene, 6, "a"), "2");
        recover(scene, 6);
        nodes_of(2).for_each(|node| scene.kill(node));
        recover(scene, 3);
        scene.pass(Duration::from_secs(4));
        let problems = send(scene, 3, "GET", "/v1/status")["problems"].to_string();
        assert!(problems.contains("waits for the catalog: shard 2 does not answer"), "{problems}");
        assert_eq!(read(scene, 3, "a"), "no_leader");
        assert!(send(scene, 3, "DELETE", "/v1/shards/2?yes=true&lost=true")["revision"].is_u64());
        assert_eq!([read_all(scene, 3), read_all(scene, 6)], [["2", "1", "shard_lost"]; 2]);
        nodes_of(2).for_each(|node| scene.restart(node));
        scene.pass(Duration::from_secs(6));
        assert!(nodes_of(2).all(|node| scene.is_removed(node)));
    });
}

#[test]
#[ignore = "slow"]
fn a_recovered_shard_keeps_a_table_whose_rename_it_has_missed() {
    play_seed(1, NODES, |scene| {
        begin_without(scene, 6);
        succeed(scene, 1, "POST", "/v1/sql", json!({"query": "ALTER TABLE b RENAME TO renamed", "write": true}));
        assert_eq!(read(scene, 1, "b"), "table_not_found");
        recover(scene, 6);
        assert_eq!([read_all(scene, 6), read_all(scene, 1)], [["1"; 3]; 2]);
        assert_eq!(read(scene, 1, "renamed"), "shard_lost");
    });
}

fn sql(scene: &mut Scene, query: &str) {
    succeed(scene, 1, "POST", "/v1/sql", json!({"query": query, "write": true}));
}

/// Makes a table with ten rows over shards 0 and 1.
fn create_hashed(scene: &mut Scene, name: &str) {
    succeed(scene, 1, "POST", "/v1/tables", json!({"name": name, "columns": ["id:int", "n:int"], "shards": [0, 1]}));
    (0..10)
        .for_each(|id| succeed(scene, 1, "PUT", &format!("/v1/tables/{name}/rows/{id}"), json!({"data": {"n": id}})));
}

#[test]
#[ignore = "slow"]
fn a_recovered_shard_replays_the_schema_changes_of_a_hashed_table() {
    for survivor in [3, 6] {
        play_seed(1, NODES, |scene| {
            begin(scene);
            ["new", "h", "moved"].into_iter().for_each(|name| create_hashed(scene, name));
            send(scene, survivor, "GET", &format!("/v1/tables/moved/rows?shard={}", (survivor - 1) / 3));
            scene.kill(survivor);
            for query in [
                "ALTER TABLE new ADD x INT DEFAULT 7",
                "CREATE INDEX by_x ON new (x)",
                "DROP TABLE h",
                "ALTER TABLE new RENAME TO h",
                "ALTER TABLE h DROP n",
                "ALTER TABLE h ADD n INT DEFAULT 8",
            ] {
                sql(scene, query);
            }
            succeed(
                scene,
                1,
                "POST",
                "/v1/move?yes=true&timeout=800ms",
                json!({"tables": ["moved"], "shards": [0, 1, 2]}),
            );
            let part = send(scene, 7, "GET", "/v1/tables/moved/rows?shard=2")["rows"].clone();
            recover(scene, survivor);
            read_all(scene, survivor);
            succeed(
                scene,
                survivor,
                "POST",
                "/v1/move?yes=true&timeout=800ms",
                json!({"tables": ["h"], "shards": [2]}),
            );
            let rows = send(scene, survivor, "GET", "/v1/tables/h/rows?filter=x=7&filter=n=8");
            assert_eq!(rows["count"], 10, "{rows}");
            // A missed move cannot be made up for, but the other shards give their rows.
            let lost = send(scene, survivor, "GET", "/v1/tables/moved/rows")["error"]["message"].to_string();
            assert!(lost.contains(&format!("lost with shard {}", (survivor - 1) / 3)), "{lost}");
            assert!(
                part[0].is_object() && send(scene, survivor, "GET", "/v1/tables/moved/rows?shard=2")["rows"] == part
            );
        });
    }
}

#[test]
#[ignore = "slow"]
fn the_former_majority_of_a_recovered_main_is_fenced_off() {
    play_seed(1, NODES, |scene| {
        begin_without(scene, 3);
        recover(scene, 3);
        assert_eq!(read_all(scene, 3), ["1"; 3]);
        scene.kill(3);
        [1, 2].into_iter().for_each(|node| scene.restart(node));
        assert!((0..500).any(|_| read(scene, 1, "a") == "1"));
        let problems = send(scene, 1, "GET", "/v1/status")["problems"].to_string();
        assert!(problems.contains("shard 1 follows another shard 0"), "{problems}");
        assert_eq!(send(scene, 1, "DELETE", "/v1/tables/b")["error"]["code"], "no_leader");
        assert_eq!(read(scene, 4, "b"), "1");
    });
}

#[test]
#[ignore = "slow"]
fn a_recovered_shard_keeps_rows_whose_name_is_taken_and_no_key_across_shards() {
    // The new table of the name is created in the first of these shards, and moves to the others.
    for (shard, path) in [(0, &[2][..]), (1, &[2]), (0, &[0, 2]), (1, &[1, 2]), (1, &[2, 1])] {
        let (survivor, name) = (3 * shard + 3, TABLES[shard as usize]);
        play_seed(1, NODES, |scene| {
            let create = |scene: &mut Scene, name: &str, column: &str, shard: u64| {
                succeed(
                    scene,
                    1,
                    "POST",
                    "/v1/tables",
                    json!({"name": name, "columns": ["id:int", column], "shards": [shard]}),
                );
            };
            begin_without(scene, survivor);
            scene.restart(survivor);
            create(scene, "parent", "n", shard);
            create(scene, "child", "n:int:references=parent", shard);
            assert!((0..500).any(|_| read(scene, survivor, "child") == "row_not_found"));
            scene.kill(survivor);
            sql(scene, &format!("ALTER TABLE {name} RENAME TO archive"));
            create(scene, name, "n", path[0]);
            path[1..].iter().for_each(|next| move_table(scene, name, *next));
            sql(scene, "ALTER TABLE child DROP CONSTRAINT child_n_fkey");
            move_table(scene, "parent", 2);
            succeed(scene, 1, "PUT", "/v1/tables/parent/rows/5", json!({"data": {}}));
            recover(scene, survivor);
            read_all(scene, survivor);
            let list = send(scene, survivor, "GET", "/v1/tables");
            let mut names = list["tables"].as_array().unwrap().iter().filter_map(|table| table["name"].as_str());
            assert_eq!(read(scene, 8, names.find(|own| own.contains("_recovered_")).unwrap()), "1");
            succeed(scene, 8, "PUT", "/v1/tables/child/rows/1", json!({"data": {"n": 5}}));
        });
    }
}

//! Shards that start on copied, older or empty directories. `tests/sim/shard_rollbacks.rs` mixes these faults at random.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::json;

use super::hashed::three_shards;
use crate::harness::{Cluster, eventually, http};
use crate::operating::{await_alarm, await_raised, await_status};

/// Three shards of one node, with a row in table `t` of shard 1.
async fn with_table() -> Vec<Cluster> {
    let shards = three_shards().await;
    shards[0].type_in("table create t id:int --shards 1", 0);
    shards[0].type_in("insert t 1", 0);
    shards
}

/// Starts a shard's node, and forgets the connections to its last process.
fn start(shard: &mut Cluster) {
    shard.spawn(shard.ids()[0]);
    shard.http = http(None);
}

/// Copies the directory of a shard's node during a restart.
fn copy_data(shard: &mut Cluster, to: &Path) {
    let node = shard.ids()[0];
    shard.kill(node);
    assert!(Command::new("cp").arg("-a").arg(shard.path().join("data")).arg(to).status().unwrap().success());
    start(shard);
}

/// Restarts a shard's node with the directory `other`, which gets the present data in exchange.
fn swap_data(shard: &mut Cluster, other: &Path) {
    let (node, data, aside) = (shard.ids()[0], shard.path().join("data"), shard.path().join("aside"));
    shard.kill(node);
    fs::rename(&data, &aside).and_then(|()| fs::rename(other, &data)).and_then(|()| fs::rename(&aside, other)).unwrap();
    start(shard);
}

async fn await_healthy(shard: &Cluster) {
    let is_healthy = async || (shard.get(shard.ids()[0], "/v1/status").await.json["healthy"] == true).then_some(());
    eventually("the cluster is healthy", is_healthy).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn older_main_with_a_higher_version_deletes_no_table() {
    let mut shards = with_table().await;
    let other = shards[0].path().join("other");
    shards[0].type_in("user create former read --no-password", 0);
    copy_data(&mut shards[0], &other);
    shards[0].type_in("table move t --shards 2 --yes --timeout 60s", 0);
    shards[0].request(1, "DELETE", "/v1/users/former?timeout=60s", None).await.expect(200);
    shards[1].kill(101);
    shards[2].kill(201);
    swap_data(&mut shards[0], &other);
    (0..10).for_each(|number| drop(shards[0].type_in(&format!("table create new{number} id --timeout 60s"), 0)));
    start(&mut shards[1]);
    start(&mut shards[2]);
    await_raised(&shards[0], 1, ("shard_fenced", 1), "shard 0 runs on an older copy").await;
    shards[0].get(1, "/readyz?for=reads").await.expect(503);
    shards[2].type_in("status --check", 6);
    shards[2].type_in("get t 1 --timeout 60s", 0);

    swap_data(&mut shards[0], &other);
    await_healthy(&shards[0]).await;
    swap_data(&mut shards[0], &other);
    shards[0].kill(1);
    shards[0].type_in("recover --id 1 --lost 1 --config config.json --yes", 0);
    start(&mut shards[0]);
    await_healthy(&shards[0]).await;
    shards[0].type_in("get t 1 --timeout 60s", 0);
    shards[0].get(1, "/v1/users/former").await.expect(404);
}

#[tokio::test]
#[ignore = "slow"]
async fn copy_of_the_only_node_neither_starts_nor_recovers() {
    let mut shards = with_table().await;
    for (shard, node) in [(0, 1), (1, 101)] {
        let mut staging = Cluster::prepare(1, json!({"shard": shard}));
        copy_data(&mut shards[shard], &staging.path().join("data"));
        await_healthy(&shards[shard]).await;
        staging.launch(node, "DDB_LOG", "info");
        assert_eq!(eventually("the copy ends", async || staging.ended(node)).await.code(), Some(2));
        await_alarm(&shards[shard], node, ("node_copied", node), "two processes").await;
        for text in [staging.log(node), shards[shard].get(node, "/v1/status").await.text] {
            assert!(text.contains("restore a backup") && !text.contains("--fork"), "{text}");
        }
        let refusal = staging.type_in(&format!("recover --id {node} --lost {node} --config config.json --yes"), 5);
        assert!(refusal.contains("is a copy"), "{refusal}");
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn emptied_shard_refuses_requests_and_can_be_added_anew() {
    let mut shards = with_table().await;
    let empty = tempfile::tempdir().unwrap();
    swap_data(&mut shards[0], empty.path());
    await_raised(&shards[0], 1, ("other_cluster", 1), "there are two clusters").await;
    await_status(&shards[0], 1, "/readyz?for=reads", 503).await;
    shards[0].post(1, "/v1/tables", json!({"name": "new", "columns": ["id"]})).await.expect(503);
    shards[0].type_in("status --check", 6);
    swap_data(&mut shards[0], empty.path());
    await_healthy(&shards[0]).await;

    swap_data(&mut shards[2], empty.path());
    await_raised(&shards[2], 201, ("other_cluster", 201), "there are two clusters").await;
    shards[2].get(201, "/readyz").await.expect(503);
    shards[0].type_in("shard remove 2 --lost --yes --timeout 60s", 0);
    shards[0].type_in(&format!("shard add 2 {} --timeout 60s", shards[2].endpoints()), 0);
    await_healthy(&shards[2]).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn shard_that_lost_writes_stops_serving() {
    let mut shards = with_table().await;
    let other = shards[1].path().join("other");
    copy_data(&mut shards[1], &other);
    // One that was under way may be in the copy.
    let sync_points = || shards[0].log(1).matches("logged a sync point of shard 1").count();
    let needed = sync_points() + 3;
    eventually("main has a later sync point", async || {
        shards[1].request(101, "PUT", "/v1/tables/t/rows/2", Some(json!({"data": {}}))).await;
        (sync_points() >= needed).then_some(())
    })
    .await;
    shards[0].kill(1);
    swap_data(&mut shards[1], &other);
    start(&mut shards[0]);
    await_raised(&shards[1], 101, ("shard_fenced", 101), "shard 1 runs on an older copy").await;
    await_alarm(&shards[0], 1, ("shard_fenced", 101), "shard 1 runs on an older copy").await;
    for (shard, node) in [(&shards[0], 1), (&shards[1], 101)] {
        shard.get(node, "/v1/tables/t/rows/1").await.expect(503);
        shard.request(node, "PUT", "/v1/tables/t/rows/3", Some(json!({"data": {}}))).await.expect(503);
    }
    shards.iter().for_each(|shard| drop(shard.type_in("status --check", 6)));
    swap_data(&mut shards[1], &other);
    await_healthy(&shards[0]).await;
    shards[0].type_in("get t 2 --timeout 60s", 0);
}

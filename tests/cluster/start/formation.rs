//! Formation of the first cluster: by all nodes together, and never by nodes without data if another one has some.

use std::fs;

use crate::harness::{Cluster, eventually};
use predicates::prelude::*;
use predicates::str::contains;
use serde_json::json;

const ROW: &str = "/v1/tables/t/rows/1";

async fn write_row(cluster: &Cluster, id: u64) {
    cluster.post(id, "/v1/tables", json!({"name": "t", "columns": ["id", "v:int"]})).await.expect(201);
    cluster.request(id, "PUT", ROW, Some(json!({"data": {"v": 1}}))).await.expect(201);
}

/// Requires that a node waits for `others` instead of serving, that it says so in every answer, and `why` in its
/// status.
async fn waits(cluster: &Cluster, id: u64, others: &str, why: &str) {
    eventually(&format!("node {id} says {why:?}"), async || {
        cluster.get(id, "/v1/status").await.text.contains(why).then_some(())
    })
    .await;
    let waits = format!("node {id} has no data yet and waits for {others}");
    let table = json!({"name": "other", "columns": ["id"]});
    for answer in [cluster.get(id, ROW).await, cluster.post(id, "/v1/tables", table).await] {
        let answer = answer.expect(503);
        let said = answer.json["error"]["message"].as_str().unwrap_or_default();
        let fits = said.starts_with(&format!("no leader: {waits}")) && said.contains("; nothing was ");
        assert_eq!((answer.code(), fits), ("no_leader", true), "{said}");
    }
    let ready = cluster.get(id, "/readyz").await.expect(503);
    assert!(ready.text.contains(&waits), "{}", ready.text);
    let status = cluster.get(id, "/v1/status").await.expect(200).json;
    let problem = status["problems"][0].as_str().unwrap_or_default();
    assert!(problem.starts_with(&format!("no leader: {waits}")) && status["tolerates"] == 0, "{status}");
}

#[tokio::test]
#[ignore = "slow"]
async fn new_nodes_wait_for_each_other_and_name_those_that_are_missing() {
    let mut cluster = Cluster::prepare(3, json!({}));
    cluster.spawn(2);
    cluster.spawn(3);
    let rule = "a new cluster is formed once all 3 nodes answer and none has data: node 1 (http://";
    cluster.says(2, rule).await;
    cluster.says(3, rule).await;
    waits(&cluster, 2, "node 1", "cannot be reached").await;
    cluster.spawn(1);
    cluster.led_by(1).await;
    cluster.says(1, "formed a new cluster").await;
    assert!([2, 3].iter().all(|id| !cluster.log(*id).contains("formed a new cluster")));
    write_row(&cluster, 3).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn nodes_whose_disks_are_gone_form_no_cluster_beside_the_data() {
    let mut cluster = Cluster::start(3).await;
    write_row(&cluster, 1).await;
    let away = cluster.path().join("away");
    fs::create_dir(&away).expect("a directory");
    cluster.ids().into_iter().for_each(|id| cluster.kill(id));
    for id in [2, 3] {
        fs::rename(cluster.data(id), away.join(id.to_string())).expect("moved");
        cluster.spawn(id);
    }
    waits(&cluster, 2, "node 1", "cannot be reached").await;
    // The node with the data knows the others by other instance ids.
    cluster.spawn(1);
    waits(&cluster, 2, "node 1", "refuses this node: node 2 comes with another data directory").await;
    cluster.get(1, ROW).await.expect(503);
    for id in [2, 3] {
        cluster.kill(id);
        fs::remove_dir_all(cluster.data(id)).expect("removed");
        fs::rename(away.join(id.to_string()), cluster.data(id)).expect("moved");
        cluster.spawn(id);
    }
    cluster.leader().await;
    cluster.get(2, ROW).await.expect(200);
    cluster.verify().await;
}

#[tokio::test]
async fn nodes_that_are_added_to_the_file_are_not_counted_on() {
    let mut cluster = Cluster::prepare(3, json!({}));
    let three = fs::read_to_string(cluster.config()).expect("a configuration");
    let mut one: serde_json::Value = serde_json::from_str(&three).expect("JSON");
    one["nodes"].as_array_mut().expect("nodes").truncate(1);
    fs::write(cluster.config(), one.to_string()).expect("written");
    cluster.spawn(1);
    cluster.leader().await;
    write_row(&cluster, 1).await;
    fs::write(cluster.config(), three).expect("written");
    cluster.spawn(2);
    cluster.spawn(3);
    waits(
        &cluster,
        2,
        "node 1",
        "refuses this node: node 2 has no data and is not a member; to add it, run: ddb node add 2",
    )
    .await;
    cluster.kill(1);
    waits(&cluster, 2, "node 1", "cannot be reached").await;
    cluster.spawn(1);
    waits(&cluster, 3, "node 1", "run: ddb node add 3").await;
    cluster.get(1, ROW).await.expect(200);
    let status = cluster.get(1, "/v1/status").await.expect(200).json;
    assert_eq!(status["tolerates"], 0);
    let told = contains("\n1 of 3 nodes up, 0 more may fail\n").and(contains("waits to join; ddb node add 2"));
    cluster.ddb(&["status"]).assert().success().stdout(told);
    let done = cluster.type_in("node add 2 3", 0);
    assert_eq!(done, "nodes 1, 2, 3 have a vote, and 1 may fail\n");
    cluster.ddb(&["status", "--check"]).assert().success();
    cluster.verify().await;
}

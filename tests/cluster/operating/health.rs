//! Nodes that answer and do not count, and two clusters under one name. Each test follows the hint to a healthy cluster.

use std::fs;

use serde_json::{Value, json};

use super::divergence::commands;
use super::members::{ROW, with_a_table, write_row};
use crate::harness::{Cluster, eventually, http};
use crate::security::say;

/// Waits until node `asked` has an alarm about `node` with this code and these words; returns its hint.
pub(crate) async fn await_alarm(cluster: &Cluster, asked: u64, (code, node): (&str, u64), words: &str) -> String {
    eventually(&format!("node {asked} reports {code}"), async || {
        let status = cluster.try_request(asked, "GET", "/v1/status", None).await.ok()?.json;
        let is_it =
            |alarm: &&Value| alarm["code"] == code && alarm["node"] == node && alarm.to_string().contains(words);
        Some(status["alarms"].as_array()?.iter().find(is_it)?["hint"].as_str()?.to_string())
    })
    .await
}

pub(crate) async fn await_healthy(cluster: &Cluster) {
    eventually("the cluster is healthy", async || cluster.ddb(&["status", "--check"]).ok().ok()).await;
    cluster.verify().await;
    cluster.get(1, ROW).await.expect(200);
}

pub(crate) async fn exit_code(cluster: &mut Cluster, id: u64) -> Option<i32> {
    eventually(&format!("node {id} ends"), async || cluster.ended(id).map(|status| status.code())).await
}

/// Three nodes that all have one row.
pub(crate) async fn cluster_with_a_row() -> Cluster {
    let cluster = Cluster::start(3).await;
    with_a_table(&cluster).await;
    await_healthy(&cluster).await;
    cluster
}

async fn start_empty_master(cluster: &mut Cluster) {
    fs::remove_dir_all(cluster.data(1)).expect("removed");
    cluster.spawn(1);
    await_alarm(cluster, 2, ("node_waiting", 1), "").await;
}

async fn await_unready(cluster: &Cluster, id: u64, words: &str) {
    eventually(words, async || cluster.get(id, "/readyz").await.text.contains(words).then_some(())).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn a_leader_whose_directory_is_deleted_hands_over_and_no_longer_counts() {
    let mut cluster = cluster_with_a_row().await;
    fs::rename(cluster.data(1), cluster.path().join("away")).unwrap();
    fs::create_dir(cluster.data(1)).unwrap();
    let hint = await_alarm(&cluster, 3, ("files_lost", 1), "").await;
    cluster.led_by(2).await;
    cluster.get(1, "/readyz").await.expect(503);
    cluster.request(1, "DELETE", ROW, None).await.expect(503);
    cluster.type_in("insert t 2 v=2", 0);
    assert!(cluster.type_in("status --check", 6).contains("0 more may fail"));
    assert!(cluster.type_in("wait --for nodes=all --timeout 2s", 7).contains("deleted or replaced"));
    assert!(cluster.type_in("doctor", 1).contains("deleted or replaced"));
    assert!(cluster.get(2, "/metrics").await.text.contains(r#"ddb_alarm{code="files_lost",node="1"} 1"#));
    cluster.type_in("node remove 3 --yes", 5);
    cluster.terminate(1);
    start_empty_master(&mut cluster).await;
    cluster.type_in(commands(&hint, "replace")[0], 0);
    await_healthy(&cluster).await;
}

#[tokio::test]
async fn node_whose_store_is_replaced_or_removed_stops_taking_writes() {
    let cluster = cluster_with_a_row().await;
    let other = cluster.path().join("other");
    fs::write(&other, "another file").unwrap();
    fs::rename(other, cluster.data(2).join("store.redb")).unwrap();
    fs::remove_file(cluster.data(3).join("store.redb")).unwrap();
    for id in [2, 3] {
        let hint = await_alarm(&cluster, id, ("files_lost", id), "").await;
        cluster.request(id, "DELETE", ROW, None).await.expect(503);
        cluster.type_in(commands(&hint, "backup")[0], 0);
    }
}

#[tokio::test]
async fn rows_are_saved_after_all_directories_are_deleted_and_an_empty_backup_keeps_them() {
    let mut cluster = cluster_with_a_row().await;
    fs::rename(cluster.path().join("data"), cluster.path().join("away")).unwrap();
    let mut hint = String::new();
    for id in [3, 2, 1] {
        hint = await_alarm(&cluster, id, ("files_lost", id), "").await;
        cluster.request(id, "DELETE", ROW, None).await.expect(503);
        cluster.get(id, "/livez").await.expect(200);
    }
    fs::remove_dir_all(cluster.path().join("away")).unwrap();
    cluster.type_in(commands(&hint, "backup")[0], 0);
    cluster.ids().into_iter().for_each(|id| assert_eq!(cluster.terminate(id), Some(143)));
    cluster.ids().into_iter().for_each(|id| cluster.spawn(id));
    cluster.leader().await;
    assert!(cluster.type_in("-q backup node-1.ddb", 0).contains("it is kept as"));
    assert_eq!(cluster.type_in("-q backup node-1.ddb", 0), "");
    cluster.type_in(&format!("{}.replaced", commands(&hint, "restore")[0]), 0);
    await_healthy(&cluster).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn empty_nodes_serve_no_stale_reads_and_name_the_survivor() {
    let mut cluster = cluster_with_a_row().await;
    for id in [1, 2] {
        cluster.kill(id);
        fs::remove_dir_all(cluster.data(id)).unwrap();
        cluster.spawn(id);
    }
    cluster.http = http(None);
    let hint = await_alarm(&cluster, 3, ("node_waiting", 1), "recover").await;
    await_unready(&cluster, 1, "ddb recover --id 3 --lost 1,2").await;
    for path in ["/v1/tables", "/v1/backup", ROW, "/v1/tables/t/changes"] {
        cluster.get(1, &format!("{path}?level=stale")).await.expect(503);
    }
    assert!(cluster.type_in("backup b.ddb --level stale", 0).contains("1 table with 1 row"));
    assert!(!cluster.type_in("status", 0).contains("bring node 3 back"));
    assert!(cluster.type_in("doctor", 1).contains("recover"));
    cluster.terminate(3);
    cluster.type_in(&format!("{} --yes", commands(&hint, "recover")[0]), 0);
    cluster.spawn(3);
    for id in [1, 2] {
        await_alarm(&cluster, 3, ("node_waiting", id), "add").await;
    }
    cluster.type_in("node add 1 2", 0);
    await_healthy(&cluster).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn a_majority_that_was_taken_for_lost_refuses_writes_while_the_recovered_node_runs() {
    let mut cluster = cluster_with_a_row().await;
    cluster.ids().into_iter().for_each(|id| cluster.kill(id));
    cluster.type_in("recover --id 1 --lost 2,3 --yes", 0);
    [2, 3].into_iter().for_each(|id| cluster.spawn(id));
    cluster.leader().await;
    cluster.spawn(1);
    for (asked, other) in [(1, 2), (2, 1), (3, 1)] {
        await_alarm(&cluster, asked, ("other_cluster", other), "two clusters").await;
        cluster.type_in(&format!("-e {} status --check", cluster.node(asked).address), 6);
        cluster.type_in(&format!("-e {} backup {asked}.ddb", cluster.node(asked).address), 0);
    }
    await_unready(&cluster, 2, "two clusters").await;
    cluster.request(2, "DELETE", ROW, None).await.expect(503);
    write_row(&cluster, 1).await;
    cluster.terminate(1);
    cluster.type_in("insert t 2 v=2 --timeout 30s", 0);
    start_empty_master(&mut cluster).await;
    cluster.type_in("node replace 1", 0);
    await_healthy(&cluster).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn a_member_that_forms_a_new_cluster_of_one_serves_nothing_and_rejoins() {
    let mut cluster = cluster_with_a_row().await;
    let mut config: Value = serde_json::from_slice(&fs::read(cluster.config()).unwrap()).unwrap();
    config["nodes"].as_array_mut().unwrap().truncate(1);
    fs::write(cluster.config(), config.to_string()).unwrap();
    cluster.kill(1);
    fs::remove_dir_all(cluster.data(1)).unwrap();
    cluster.spawn(1);
    await_alarm(&cluster, 2, ("other_cluster", 1), "two clusters").await;
    let hint = await_alarm(&cluster, 1, ("other_cluster", 2), "two clusters").await;
    await_unready(&cluster, 1, "two clusters").await;
    cluster.get(1, &format!("{ROW}?level=stale")).await.expect(503);
    cluster.post(1, "/v1/tables", json!({"name": "u", "columns": ["v"]})).await.expect(503);
    cluster.type_in("status --check", 6);
    cluster.type_in("get t 1", 0);
    cluster.terminate(1);
    cluster.type_in(commands(&hint, "pull")[0], 0);
    start_empty_master(&mut cluster).await;
    cluster.type_in(commands(&hint, "replace")[0], 0);
    await_healthy(&cluster).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn a_missing_key_raises_an_alarm_and_ends_a_restarted_node() {
    let mut cluster = Cluster::prepare(3, json!({}));
    say(&cluster, "cert create", 0);
    cluster.ids().into_iter().for_each(|id| cluster.spawn(id));
    cluster.type_in("--local auth off --yes --timeout 30s", 0);
    cluster.type_in("table create t id", 0);
    cluster.type_in("insert t 1", 0);
    cluster.verify().await;
    let (key, away) = (cluster.path().join("cluster.key"), cluster.path().join("away"));
    fs::rename(&key, &away).unwrap();
    await_alarm(&cluster, 1, ("key_unusable", 3), "cluster.key").await;
    cluster.terminate(3);
    cluster.spawn(3);
    assert_eq!(exit_code(&mut cluster, 3).await, Some(2));
    assert!(cluster.log(3).contains("this node needs the cluster key: copy cluster.key"));
    fs::rename(&away, &key).unwrap();
    cluster.spawn(3);
    await_healthy(&cluster).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn emptied_nodes_with_a_cluster_key_count_as_lost() {
    // The path of the local socket is also longer than the system allows.
    let data = "d".repeat(110);
    let mut cluster = Cluster::prepare(3, json!({"data_dir": data}));
    fs::write(cluster.path().join("password"), "correct horse battery").unwrap();
    say(&cluster, "cert create", 0);
    cluster.ids().into_iter().for_each(|id| cluster.spawn(id));
    say(&cluster, "--local wait --for nodes=all", 0);
    say(&cluster, "--local user create sara admin --password-file password", 0);
    let findings = say(&cluster, "doctor", 1);
    assert!(findings.contains("a login is needed") && !findings.contains("another program"), "{findings}");
    say(&cluster, "login sara --password-file password", 0);
    say(&cluster, "verify", 0);
    for id in [1, 2] {
        cluster.kill(id);
        fs::remove_dir_all(cluster.path().join(&data).join(format!("node-{id}"))).unwrap();
        cluster.spawn(id);
    }
    for id in [1, 2] {
        cluster.says(id, "ddb recover --id 3").await;
    }
    cluster.terminate(3);
    say(&cluster, "recover --id 3 --lost 1,2 --yes", 0);
}

#[tokio::test]
async fn status_shows_the_node_that_a_key_rotation_left_out() {
    let mut cluster = Cluster::prepare(2, json!({"cluster_key": "cluster.key"}));
    let fingerprint = |config: &str| {
        say(&cluster, &format!("cert create --config {config}"), 0);
        let shown: Value =
            serde_json::from_str(&say(&cluster, &format!("cert show -o json --config {config}"), 0)).unwrap();
        assert_eq!(shown["fingerprint"].as_str().unwrap().split(':').count(), 32);
        shown["fingerprint"].as_str().unwrap()[..11].to_string()
    };
    let (old, new) = (fingerprint("config.json"), fingerprint("new/config.json"));
    assert!(!say(&cluster, "cert show -o csv", 0).contains("fingerprint"));
    let key = |name: &str| fs::read_to_string(cluster.path().join(name)).unwrap();
    let (both, path) = (key("cluster.key") + &key("new/cluster.key"), cluster.path().join("both.key"));
    fs::copy(cluster.path().join("cluster.key"), &path).unwrap();
    fs::write(&path, both).unwrap();
    cluster.launch(1, "DDB_CLUSTER_KEY", path.to_str().unwrap());
    cluster.spawn(2);
    say(&cluster, "--local wait --for nodes=all", 0);
    let status = say(&cluster, "--local status", 0);
    assert!(status.contains(&format!("node 1 uses key {old}, and accepts {new}\nnode 2 uses key {old}\n")), "{status}");
}

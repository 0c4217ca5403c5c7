//! Data written by earlier releases: every table is complete, and the cluster continues.

use std::fs;
use std::path::Path;

use crate::harness::{Cluster, eventually};
use ddb_model::OLDEST_EDITION;
use ddb_testing::fixtures::{is_packed, read};
use serde_json::json;

pub(crate) fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).expect("a directory");
    for entry in fs::read_dir(from).expect("a directory").map(|entry| entry.expect("an entry")) {
        let to = to.join(entry.file_name());
        if entry.path().is_dir() {
            copy(&entry.path(), &to);
        } else {
            let to = if is_packed(&to) { to.with_extension("") } else { to };
            fs::write(to, read(&entry.path())).expect("copied");
        }
    }
}

/// Copies the data of release 0.1 into a cluster that is not started yet.
fn of_release_0_1() -> Cluster {
    let cluster = Cluster::prepare(3, json!({ "cluster": "kept", "snapshot_entries": 50 }));
    copy(&Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/formats/0.1/cluster"), &cluster.path().join("data"));
    cluster
}

#[tokio::test]
async fn a_cluster_of_release_0_1_that_has_lost_a_disk_gets_a_new_one() {
    let mut cluster = of_release_0_1();
    fs::remove_dir_all(cluster.data(3)).expect("removed");
    cluster.ids().into_iter().for_each(|id| cluster.spawn(id));
    eventually("node 3 waits", async || {
        cluster.type_in("node list", 0).contains("run: ddb node replace 3").then_some(())
    })
    .await;
    assert_eq!(cluster.type_in("node replace 3", 0), "nodes 1, 2, 3 have a vote, and 1 may fail\n");
    cluster.verify().await;
}

#[tokio::test]
async fn a_peer_that_does_not_know_the_oldest_edition_is_refused() {
    let mut cluster = of_release_0_1();
    cluster.spawn(1);
    let hello = [
        ("connection", "Upgrade"),
        ("upgrade", "ddb-peer"),
        ("ddb-peer", "3 2 instance kept"),
        ("ddb-peer-speaks", "3-8"),
        ("ddb-peer-editions", "1-6"),
    ];
    let answer = eventually("node 1 answers", async || cluster.send(1, "GET", "/peer", &hello, None).await.ok()).await;
    assert!(
        answer.expect(403).text.contains("node 1 needs edition 7, and the release of node 2 knows editions up to 6")
    );
}

/// Three killed nodes; one had received a snapshot, and the log was purged.
#[tokio::test]
async fn a_cluster_of_release_0_1_opens_whole_and_goes_on() {
    let release = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/formats/0.1");
    let read = |name: &str| fs::read_to_string(release.join(name)).expect("a file");
    let mut cluster = of_release_0_1();
    cluster.ids().into_iter().for_each(|id| cluster.spawn(id));
    cluster.led_by(1).await;
    for id in cluster.ids() {
        for table in ["people", "students", "blobs"] {
            let export = cluster.get(id, &format!("/v1/tables/{table}/export")).await.expect(200);
            assert!(export.text == read(&format!("{table}.jsonl")), "table {table} differs on node {id}");
        }
        let found = cluster.get(id, "/v1/tables/people/rows?filter=email=u1@example.org&explain=1").await.expect(200);
        assert_eq!((&found.json["rows"][0]["data"]["id"], &found.json["count"]), (&json!(-49), &json!(1)));
        assert_eq!(found.json["explain"]["rows_examined"], 1, "{}", found.text);
    }
    // A write with an old idempotency key gets the old answer.
    let again = json!({ "table_name": "students", "row_id": "900", "data": { "name": "keyed" } });
    let answer =
        cluster.send(2, "POST", "/insert", &[("idempotency-key", "kept-key")], Some(again)).await.expect("an answer");
    assert_eq!(answer.text.trim_end(), read("keyed.json").trim_end());
    assert_eq!(cluster.get(2, "/v1/upgrade").await.json["edition"], OLDEST_EDITION);
    cluster.type_in("table create sessions id:int until:timestamp", 0);
    cluster.type_in("insert sessions 1 until=+30m", 0);
    assert!(cluster.type_in("history sessions 1", 0).contains("insert"));
    let new = json!({ "table_name": "students", "row_id": "new", "data": { "name": "New" } });
    eventually("a write goes on", async || (cluster.post(3, "/insert", new.clone()).await.status == 201).then_some(()))
        .await;
    cluster.verify().await;
}

/// Three killed nodes with history, users, expiry, a changed type and tables made by SQL; and their backup.
#[tokio::test]
#[ignore = "slow"]
async fn a_cluster_of_release_0_2_opens_whole_and_upgrades() {
    let release = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/formats/0.2");
    let read = |name: &str| fs::read_to_string(release.join(name)).expect("a file");
    let has_all_rows = async |cluster: &Cluster| {
        for id in cluster.ids() {
            for table in ["people", "students", "jobs", "leases", "pairs"] {
                let export = cluster.get(id, &format!("/v1/tables/{table}/export")).await.expect(200);
                assert!(export.text == read(&format!("{table}.jsonl")), "table {table} differs on node {id}");
            }
        }
    };
    let mut cluster = Cluster::prepare(3, json!({"cluster": "bar"}));
    copy(&release.join("cluster"), &cluster.path().join("data"));
    // Without a leader, which would drop the history for its age.
    cluster.spawn(1);
    for (words, printed) in serde_json::from_str::<Vec<(Vec<String>, String)>>(&read("answers.json")).expect("JSON") {
        cluster.ddb(&["--level", "stale"]).args(words).assert().success().stdout(printed);
    }
    [2, 3].into_iter().for_each(|id| cluster.spawn(id));
    cluster.ddb(&["search", "students", "--count", "--timeout", "60s"]).assert().success();
    has_all_rows(&cluster).await;
    cluster.verify().await;
    cluster.type_in("table alter leases add n:int", 0);
    let changes = json!({"changes": [{"type": {"column": "n", "to": "text"}}, {"ttl": null}]});
    cluster.request(1, "PATCH", "/v1/tables/leases", Some(changes)).await.expect(200);
    assert_eq!(cluster.get(2, "/v1/tables/leases").await.expect(200).json["ttl"], json!(null));
    let again = json!({"table_name": "students", "row_id": "900", "data": {"name": "keyed"}});
    let answer = cluster.send(2, "POST", "/insert", &[("idempotency-key", "kept-key")], Some(again)).await;
    assert_eq!(answer.expect("an answer").json, read("keyed.json").parse::<serde_json::Value>().expect("JSON"));
    let said = cluster.type_in("upgrade finish --yes", 0);
    assert!(said.contains("uses edition 8"), "{said}");
    cluster.type_in("insert students new name=New", 0);
    cluster.verify().await;

    let restored = Cluster::start(1).await;
    restored.ddb(&["restore"]).arg(release.join("backup.ddb")).assert().success();
    has_all_rows(&restored).await;
}

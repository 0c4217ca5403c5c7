//! `ddb upgrade finish`: what it changes, and when it is refused.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Output;

use ddb_model::NEWEST_EDITION;
use serde_json::json;

use super::mixture::{ask, before, cluster_of, has_older_edition, old_cluster, start, stop, verify, wait_for_all};
use super::refusals::Refusals;
use crate::harness::{Cluster, ddb, eventually, remark};

/// Runs `ddb upgrade …`; returns stdout and stderr together.
#[track_caller]
pub(crate) fn upgrade(cluster: &Cluster, words: &[&str], code: i32) -> String {
    let output: Output = cluster.ddb(&[&["upgrade"], words].concat()).output().expect("ddb runs");
    let said = [output.stdout, output.stderr].concat();
    let said = String::from_utf8_lossy(&said).into_owned();
    assert_eq!(output.status.code(), Some(code), "ddb upgrade {words:?}\n{said}");
    said
}

/// Every file in a directory, with its contents.
pub(crate) fn files(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    let mut todo = vec![dir.to_path_buf()];
    while let Some(dir) = todo.pop() {
        for path in fs::read_dir(dir).expect("a directory").map(|entry| entry.expect("an entry").path()) {
            if path.is_dir() {
                todo.push(path);
            } else {
                let bytes = fs::read(&path).expect("a file");
                files.insert(path, bytes);
            }
        }
    }
    files
}

/// The files that differ between two states of a directory.
pub(crate) fn changed(before: &BTreeMap<PathBuf, Vec<u8>>, after: &BTreeMap<PathBuf, Vec<u8>>) -> Vec<PathBuf> {
    let names = before.keys().chain(after.keys().filter(|name| !before.contains_key(*name)));
    names.filter(|name| before.get(*name) != after.get(*name)).cloned().collect()
}

/// Requires a write through every node, and equal replicas.
pub(crate) async fn goes_on(cluster: &Cluster, id: u64) {
    for node in cluster.ids().into_iter().filter(|node| cluster.is_running(*node)) {
        let path = format!("/v1/tables/people/rows/{}", id * 10 + node);
        eventually(&format!("node {node} takes a write"), async || {
            let row = json!({"data": {"name": "new"}});
            let answer = cluster.try_request(node, "PUT", &path, Some(row)).await.ok()?;
            matches!(answer.status, 200 | 201).then_some(())
        })
        .await;
    }
}

#[tokio::test]
#[ignore = "needs the program of an earlier release: make upgrade"]
async fn the_edition_is_raised_once_every_node_knows_it() {
    if !has_older_edition() {
        return remark("not run: finishing an upgrade (the earlier release has the newest edition)");
    }
    let (old, new) = (before(), ddb());
    let mut cluster = old_cluster(1, json!({"snapshot_entries": 50})).await;
    let mut refusals = Refusals::prepare(&cluster).await;
    refusals.ask(&cluster, 1).await;
    for id in [1, 2] {
        stop(&mut cluster, id);
        start(&mut cluster, id, &new);
        wait_for_all(&cluster);
    }
    let version = ask(&cluster, 2, "GET", "/version", None).await.expect(200).json;
    assert!(version["editions"].as_array().is_some_and(|all| all.contains(&json!(NEWEST_EDITION))));
    upgrade(&cluster, &[], 0);
    // Node 3 answers, and does not know the newest edition.
    let said = upgrade(&cluster, &["finish", "--yes"], 5);
    assert!(said.contains("node 3"), "{said}");
    let refused = ask(&cluster, 1, "POST", "/v1/upgrade", Some(json!({}))).await.expect(409);
    assert_eq!(refused.code(), "needs_upgrade", "{}", refused.text);
    // Naming a node that answers does not help.
    upgrade(&cluster, &["finish", "--yes", "--without", "3"], 5);
    // None of this prevented a downgrade.
    stop(&mut cluster, 2);
    start(&mut cluster, 2, &old);
    wait_for_all(&cluster);
    verify(&cluster);
    for id in [2, 3] {
        stop(&mut cluster, id);
        start(&mut cluster, id, &new);
        wait_for_all(&cluster);
    }
    upgrade(&cluster, &["finish"], 2);
    upgrade(&cluster, &["finish", "--yes"], 0);
    for id in cluster.ids() {
        // A node reports its own edition, and a default read waits until it has applied the change.
        ask(&cluster, id, "GET", "/v1/tables", None).await.expect(200);
        assert_eq!(
            ask(&cluster, id, "GET", "/v1/upgrade", None).await.expect(200).json["edition"],
            NEWEST_EDITION,
            "node {id}"
        );
    }
    goes_on(&cluster, 2).await;
    refusals.repeat(&cluster).await;
    refusals.ask(&cluster, 3).await;
    refusals.repeat(&cluster).await;
    verify(&cluster);
    // After a restart of all nodes the edition stays raised.
    cluster.ids().into_iter().for_each(|id| stop(&mut cluster, id));
    cluster.ids().into_iter().for_each(|id| cluster.spawn(id));
    wait_for_all(&cluster);
    assert_eq!(ask(&cluster, 1, "GET", "/v1/upgrade", None).await.expect(200).json["edition"], NEWEST_EDITION);
    refusals.repeat(&cluster).await;
}

#[tokio::test]
#[ignore = "needs the program of an earlier release: make upgrade"]
async fn a_silent_node_is_named_and_refused_until_it_has_the_new_program() {
    if !has_older_edition() {
        return remark("not run: finishing an upgrade (the earlier release has the newest edition)");
    }
    let (old, new) = (before(), ddb());
    let mut cluster = cluster_of([&new, &new, &old], 1, json!({"snapshot_entries": 20})).await;
    let mut refusals = Refusals::prepare(&cluster).await;
    refusals.ask(&cluster, 3).await;
    verify(&cluster);
    stop(&mut cluster, 3);
    eventually("its silence is known", async || {
        let status = ask(&cluster, 1, "GET", "/v1/status", None).await.json;
        (status["nodes"][2]["up"] == json!(false)).then_some(())
    })
    .await;
    let said = upgrade(&cluster, &["finish", "--yes"], 5);
    assert!(said.contains("--without 3"), "{said}");
    upgrade(&cluster, &["finish", "--yes", "--without", "3"], 0);
    goes_on(&cluster, 2).await;

    let kept = files(&cluster.data(3));
    start(&mut cluster, 3, &old);
    cluster.says(3, "refuses this node").await;
    let refused = ask(&cluster, 3, "GET", "/v1/tables/people/rows/1", None).await;
    assert_eq!(refused.expect(503).code(), "no_leader");
    stop(&mut cluster, 3);
    // A node rewrites its store at every start; the rows are compared below.
    assert_eq!(changed(&kept, &files(&cluster.data(3))), [cluster.data(3).join("store.redb")]);

    start(&mut cluster, 3, &new);
    wait_for_all(&cluster);
    goes_on(&cluster, 3).await;
    refusals.repeat(&cluster).await;
    verify(&cluster);
}

//! Clusters with nodes of two programs: how they start, and how a node changes its program.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::harness::{Answer, Cluster, eventually};
use crate::workload::Release;

/// The program of an earlier release.
pub(crate) fn before() -> PathBuf {
    let path = std::env::var_os("DDB_BEFORE").map(PathBuf::from);
    let path = path.expect("DDB_BEFORE=path names the program of an earlier release; make upgrade builds it");
    // Two programs of the same release would prove nothing.
    assert_ne!(release(&path), Release::Current, "{}", path.display());
    path
}

/// Whether the earlier release lacks the newest edition, so that an upgrade from it has to be finished.
pub(crate) fn has_older_edition() -> bool {
    // Releases 0.1 to 0.7 have editions 1 to 7.
    release(&before()) as u32 + 1 < ddb_model::NEWEST_EDITION
}

/// A program with one more edition: this tree, built with the feature `next-edition`.
pub(crate) fn after() -> PathBuf {
    let path = std::env::var_os("DDB_AFTER").map(PathBuf::from);
    path.expect("DDB_AFTER=path names a program that knows the next edition; make upgrade-next builds it")
}

/// Three nodes with these programs, which have formed a cluster; `master` is the preferred leader, and leads.
pub(crate) async fn cluster_of(programs: [&Path; 3], master: u64, more: Value) -> Cluster {
    let mut cluster = Cluster::prepare(3, more);
    cluster.log_level = "info";
    let mut config: Value = serde_json::from_slice(&fs::read(cluster.config()).expect("a file")).expect("JSON");
    for id in cluster.ids() {
        config["nodes"][id as usize - 1]["role"] = json!(if id == master { "master" } else { "slave" });
    }
    fs::write(cluster.config(), config.to_string()).expect("written");
    for (node, program) in cluster.nodes.iter_mut().zip(programs) {
        node.program = program.into();
    }
    cluster.ids().into_iter().for_each(|id| cluster.spawn(id));
    cluster.led_by(master).await;
    cluster
}

/// As `cluster_of`, with the earlier release on all nodes.
pub(crate) async fn old_cluster(master: u64, more: Value) -> Cluster {
    let before = before();
    cluster_of([&before; 3], master, more).await
}

/// Sends a request. It is sent again if it went to the node's previous process.
pub(crate) async fn ask(cluster: &Cluster, id: u64, method: &str, path: &str, body: Option<Value>) -> Answer {
    let ask = async || cluster.try_request(id, method, path, body.clone()).await.ok();
    eventually(&format!("node {id} answers {method} {path}"), ask).await
}

/// Stops a node as `systemctl restart` does.
pub(crate) fn stop(cluster: &mut Cluster, id: u64) {
    assert_eq!(cluster.terminate(id), Some(143), "node {id}");
}

/// Starts a node with this program.
pub(crate) fn start(cluster: &mut Cluster, id: u64, program: &Path) {
    cluster.nodes[id as usize - 1].program = program.into();
    cluster.spawn(id);
}

/// Waits as an administrator would before the next node is restarted.
pub(crate) fn wait_for_all(cluster: &Cluster) {
    cluster.ddb(&["wait", "--for", "leader", "--for", "nodes=all"]).assert().success();
}

/// Requires equal replicas, according to the command of this release.
pub(crate) fn verify(cluster: &Cluster) {
    cluster.ddb(&["verify", "--timeout", "30s"]).assert().success();
}

/// A program's release.
pub(crate) fn release(program: &Path) -> Release {
    let version = std::process::Command::new(program).arg("--version").output().expect("it starts").stdout;
    match String::from_utf8_lossy(&version).split_whitespace().nth(1) {
        Some("0.7.0") => Release::V0_7,
        _ => Release::Current,
    }
}

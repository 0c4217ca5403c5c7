//! Snapshots between nodes of both releases, in both directions.

use std::path::Path;

use serde_json::json;

use super::mixture::{before, old_cluster, start, stop, verify, wait_for_all};
use super::refusals::Refusals;
use crate::harness::{Cluster, ddb, eventually};

/// The number of entries in the leader's log.
async fn log_entries(cluster: &Cluster) -> u64 {
    cluster.metric(1, "ddb_log_entries").await.expect("a figure")
}

/// Stops a node, writes until the leader's log lacks the entries that it missed, and restarts it with `program`.
async fn installs_a_snapshot(cluster: &mut Cluster, id: u64, program: &Path, refusals: &mut Refusals) {
    let installed = |cluster: &Cluster| cluster.log(id).matches("installed a snapshot").count();
    let earlier = installed(cluster);
    stop(cluster, id);
    refusals.ask(cluster, 1).await;
    let (mut written, mut entries) = (0, log_entries(cluster).await);
    loop {
        let written_before = written;
        for _ in 0..7 {
            let row = json!({"data": {"name": "x", "points": written}});
            let path = format!("/v1/tables/people/rows/{}", 100 + written % 50);
            let answer = cluster.request(1, "PUT", &path, Some(row)).await;
            assert!(answer.status < 300, "{}", answer.text);
            written += 1;
        }
        assert!(written < 5_000, "the log is not compacted");
        // The figure lags behind the writes. One that has changed includes those before it was last read.
        let previous = std::mem::replace(&mut entries, log_entries(cluster).await);
        if entries != previous && entries + 7 < written_before {
            break;
        }
    }
    start(cluster, id, program);
    eventually("it gets a snapshot", async || (installed(cluster) > earlier).then_some(())).await;
    wait_for_all(cluster);
    refusals.repeat(cluster).await;
    verify(cluster);
}

#[tokio::test]
#[ignore = "needs the program of an earlier release: make upgrade"]
async fn a_node_that_fell_behind_gets_a_snapshot_from_a_leader_of_the_other_release() {
    let (old, new) = (before(), ddb());
    let mut cluster = old_cluster(1, json!({"snapshot_entries": 20, "election_timeout_ms": 1_500})).await;
    let mut refusals = Refusals::prepare(&cluster).await;
    // More than a snapshot sends at a time.
    cluster.post(1, "/v1/tables", json!({"name": "long", "columns": ["id", "x"]})).await.expect(201);
    for id in 0..4 {
        let row = json!({"data": {"x": "y".repeat(900_000)}});
        cluster.request(1, "PUT", &format!("/v1/tables/long/rows/{id}?timeout=19s"), Some(row)).await.expect(201);
    }
    installs_a_snapshot(&mut cluster, 3, &new, &mut refusals).await;
    stop(&mut cluster, 1);
    start(&mut cluster, 1, &new);
    cluster.led_by(1).await;
    installs_a_snapshot(&mut cluster, 2, &old, &mut refusals).await;
    // Back to its previous release, with the data from the newer one.
    installs_a_snapshot(&mut cluster, 3, &old, &mut refusals).await;
}

//! Full disks: a single one stops nobody, not even if it is the leader's; with all disks full, only deletions are
//! accepted, and reads continue. Nothing acknowledged is lost, and writes resume without a restart once there is space.
//! Needs root for separate disks, and otherwise reports that it was skipped.

#![allow(clippy::print_stdout, reason = "reports what is skipped")]

use serde_json::json;

use crate::chaos::sandbox::{self, Sandbox};
use crate::harness::{Answer, Cluster, eventually};

async fn put(cluster: &Cluster, node: u64, id: u64) -> Answer {
    cluster
        .request(node, "PUT", &format!("/v1/tables/t/rows/{id}"), Some(json!({"data": {"x": "y".repeat(9_000)}})))
        .await
}

async fn start(sandbox: &Sandbox) -> Cluster {
    let mut cluster = match sandbox.addresses(3) {
        Some(addresses) => Cluster::at(addresses, json!({})),
        None => Cluster::prepare(3, json!({})),
    };
    sandbox.furnish(&mut cluster);
    (1..=3).for_each(|id| cluster.spawn(id));
    cluster.led_by(1).await;
    cluster.post(1, "/v1/tables", json!({"name": "t", "columns": ["id", "x"]})).await.expect(201);
    cluster
}

/// Reads every acknowledged row through every node.
async fn all_are_there(cluster: &Cluster, rows: &[u64]) {
    for node in cluster.ids() {
        for row in rows {
            let path = format!("/v1/tables/t/rows/{row}");
            let answer = eventually("a read is served", async || {
                Some(cluster.get(node, &path).await).filter(|answer| answer.status != 503)
            });
            answer.await.expect(200);
        }
    }
}

#[test]
#[ignore = "slow"]
fn one_full_disk_stops_nobody_and_full_disks_take_deletions_serve_reads_and_need_no_restart() {
    match sandbox::enter() {
        Some(well) => assert!(well, "it failed within its namespaces"),
        None => tokio::runtime::Runtime::new().expect("a runtime").block_on(fill_and_empty()),
    }
}

async fn fill_and_empty() {
    let sandbox = Sandbox::build(3);
    if !sandbox.disks {
        println!("not tried: full disks need root and loop mounts");
        return;
    }
    let cluster = start(&sandbox).await;
    let mut rows: Vec<u64> = (0..20).collect();
    for row in &rows {
        put(&cluster, 1 + row % 3, *row).await.expect(201);
    }

    for full in [3, 1] {
        one_node(&cluster, full, &mut rows).await;
        all_are_there(&cluster, &rows).await;
    }
    cluster.led_by(1).await;
    history_makes_room(&cluster).await;
    all_nodes(&cluster, &mut rows).await;
    all_are_there(&cluster, &rows).await;
    let pids: Vec<i32> = cluster.ids().into_iter().map(|id| cluster.pid(id)).collect();
    println!("full disks were refused and recovered from by the processes {pids:?}");
    cluster.verify().await;
    let directory = cluster.path().to_path_buf();
    drop(cluster);
    assert!(!directory.exists(), "{} is left", directory.display());
}

/// Writes continue through every node; the full one does not lead, serves stale reads, and follows again once it has
/// space.
async fn one_node(cluster: &Cluster, full: u64, rows: &mut Vec<u64>) {
    Sandbox::fill(cluster, full, 1 << 20).expect("a full disk");
    cluster.says(full, "the disk is nearly full").await;
    let leader = if full == 1 { 2 } else { 1 };
    cluster.led_by(leader).await;
    // The status asks the peers, so the leader knows which disk has been emptied.
    cluster.get(leader, "/v1/status").await.expect(200);
    let first = rows.len() as u64;
    for row in first..first + 20 {
        put(cluster, 1 + row % 3, row).await.expect(201);
        rows.push(row);
    }
    for row in rows.iter() {
        cluster.get(leader, &format!("/v1/tables/t/rows/{row}")).await.expect(200);
    }
    cluster.get(full, "/v1/tables/t/rows/1?level=stale").await.expect(200);
    // It cannot store the newest entries, so it cannot know that its data is current.
    let behind = cluster.get(full, "/v1/tables/t/rows/1").await;
    assert_eq!((behind.status, behind.code()), (507, "disk_full"), "{}", behind.text);
    Sandbox::empty(cluster, full).expect("room");
    // A node counts as full until its failed checkpoint has been repeated.
    cluster.says(full, "the disk has room again").await;
}

/// One row is replaced until its history would be larger than a disk.
async fn history_makes_room(cluster: &Cluster) {
    for version in 0..150 {
        let row = json!({"data": {"x": format!("{version}{}", "y".repeat(1_000_000))}});
        // While a slow checkpoint keeps the log from being purged, the leader may hand over for lack of space.
        let answer = eventually("a leader answers", async || {
            let answer = cluster.request(1, "PUT", "/v1/tables/t/rows/0?timeout=19s", Some(row.clone())).await;
            (answer.json["error"]["code"] != "no_leader").then_some(answer)
        })
        .await;
        assert_eq!(answer.status, 200, "version {version}: {}", answer.text);
    }
    cluster.says(1, "dropping the oldest history").await;
}

/// During writes: acknowledged writes are kept, others are refused, and all rows can be read.
async fn all_nodes(cluster: &Cluster, rows: &mut Vec<u64>) {
    let mut row = rows.len() as u64;
    eventually("all refuse", async || {
        // In every round, because a node with a full disk frees space by purging its log and its history.
        for id in cluster.ids() {
            // Less than the 32 of 256 MiB that a node reserves, as on a disk that fills up slowly.
            Sandbox::fill(cluster, id, 24 << 20).expect("a full disk");
        }
        let mut full = 0;
        for node in cluster.ids() {
            let answer = put(cluster, node, row).await;
            match answer.status {
                200 | 201 => rows.push(row),
                507 => full += 1,
                _ => assert!(answer.status == 503 || answer.status == 504, "{}", answer.text),
            }
            if answer.status == 507 {
                assert_eq!(answer.json["error"]["outcome"], "not_applied", "{}", answer.text);
                assert_eq!(answer.json["error"]["retryable"], true, "{}", answer.text);
            }
            row += 1;
        }
        (full == 3).then_some(())
    })
    .await;
    for (node, row) in cluster.ids().into_iter().zip(rows.drain(..3)) {
        cluster.request(node, "DELETE", &format!("/v1/tables/t/rows/{row}"), None).await.expect(200);
    }
    all_are_there(cluster, rows).await;
    for node in cluster.ids() {
        cluster.get(node, "/readyz?for=reads").await.expect(200);
    }

    // There is space again: no restart is necessary.
    for id in cluster.ids() {
        Sandbox::empty(cluster, id).expect("room");
    }
    for node in cluster.ids() {
        eventually("it takes writes again", async || {
            (put(cluster, node, 9_000 + node).await.status < 300).then_some(())
        })
        .await;
        rows.push(9_000 + node);
    }
}

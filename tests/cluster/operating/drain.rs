//! A node continues to serve for `drain_ms` after it was told to stop: a proxy in front of the nodes loses no request.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use crate::harness::{Cluster, eventually};
use rustix::process::Signal;
use serde_json::json;

async fn create_students(cluster: &Cluster) {
    let body = json!({"table_name": "students", "columns": ["id", "name"]});
    cluster.post(1, "/create_table", body).await.expect(201);
}

/// Waits until a node reports that it is draining.
async fn drains(cluster: &Cluster, id: u64) {
    eventually(&format!("node {id} drains"), async || {
        let ready = cluster.get(id, "/readyz").await;
        (ready.status == 503 && ready.text.lines().any(|line| line == "draining")).then_some(())
    })
    .await;
    cluster.get(id, "/readyz?for=reads").await.expect(503);
}

/// Writes and reads through alternating nodes over persistent connections, like a proxy: a node gets requests if it was
/// `ready` at the last check.
async fn use_cluster(cluster: &Cluster, client: u64, ready: &[AtomicBool], over: &AtomicBool, done: &AtomicU64) {
    for n in 0.. {
        if over.load(Ordering::Relaxed) {
            return;
        }
        let turns = (n..).map(|turn| turn % ready.len() as u64).take(ready.len());
        let id = 1 + turns.into_iter().find(|at| ready[*at as usize].load(Ordering::Relaxed)).expect("a ready node");
        let path = format!("/v1/tables/students/rows/{client}-{n}");
        let written = cluster.request(id, "PUT", &path, Some(json!({"data": {"name": "Ahmed"}}))).await;
        assert!(matches!(written.status, 200 | 201), "node {id}: {}", written.text);
        cluster.get(id, &path).await.expect(200);
        done.fetch_add(1, Ordering::Relaxed);
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn clients_behind_a_proxy_lose_no_request_while_each_node_restarts() {
    let mut cluster = Cluster::start_with(3, json!({"drain_ms": 6_000})).await;
    cluster.led_by(1).await;
    create_students(&cluster).await;
    let ready: Vec<AtomicBool> = cluster.ids().iter().map(|_| AtomicBool::new(true)).collect();
    let (over, done) = (AtomicBool::new(false), AtomicU64::new(0));
    for id in [1, 2] {
        cluster.signal(id, Signal::TERM);
        over.store(false, Ordering::Relaxed);
        let clients = futures::future::join_all((0..8).map(|n| use_cluster(&cluster, n, &ready, &over, &done)));
        let restart = async {
            drains(&cluster, id).await;
            // Clients that have not noticed it are still served.
            let before = done.load(Ordering::Relaxed);
            eventually("requests are served", async || (done.load(Ordering::Relaxed) > before + 8).then_some(())).await;
            ready[id as usize - 1].store(false, Ordering::Relaxed);
            eventually("the port closes", async || {
                tokio::net::TcpStream::connect(cluster.node(id).address.trim_start_matches("http://")).await.err()
            })
            .await;
            over.store(true, Ordering::Relaxed);
        };
        tokio::join!(clients, restart);
        let status = eventually("it ends by itself", async || cluster.ended(id)).await;
        assert_eq!(status.code(), Some(143));
        cluster.spawn(id);
        eventually("it is ready", async || (cluster.get(id, "/readyz").await.status == 200).then_some(())).await;
        ready[id as usize - 1].store(true, Ordering::Relaxed);
    }
    cluster.verify().await;
}

#[tokio::test]
async fn a_draining_node_serves_and_does_not_lead_until_a_second_signal_ends_it() {
    let mut cluster = Cluster::start_with(3, json!({"drain_ms": 3_600_000})).await;
    cluster.led_by(1).await;
    create_students(&cluster).await;
    assert_eq!(cluster.get(1, "/livez").await.header("connection"), None);
    cluster.signal(1, Signal::TERM);
    drains(&cluster, 1).await;
    cluster.led_by(2).await;
    let row = json!({"table_name": "students", "row_id": "1", "data": {"name": "Ahmed"}});
    let written = cluster.post(1, "/insert", row).await.expect(201);
    assert_eq!(written.header("connection"), Some("close"));
    assert_eq!(cluster.get(1, "/v1/tables/students/rows/1").await.expect(200).header("connection"), Some("close"));
    // By now the new leader would have given leadership back.
    cluster.says(2, "node 1 is not ready to lead").await;
    assert_eq!(cluster.leader().await, 2);

    // A feed would end at once.
    assert_eq!(cluster.get(1, "/v1/tables/students/changes").await.expect(503).code(), "shutting_down");

    // It is the last one to stand for election.
    cluster.kill(2);
    cluster.led_by(3).await;
    assert!(!cluster.log(1).contains("Trying to become master"), "{}", cluster.log(1));

    let asked = std::time::Instant::now();
    assert_eq!(cluster.terminate(1), Some(143));
    assert!(asked.elapsed() < Duration::from_secs(60), "{:?}", asked.elapsed());
}

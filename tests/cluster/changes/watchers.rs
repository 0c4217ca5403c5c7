//! Many watchers of a busy table over HTTP/2: all get every change, soon, and with little memory.
//!
//! `cargo test --release --test cluster -- --ignored --nocapture thousand` tells the figures.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use bytes::Bytes;
use h2::client::SendRequest;
use http::Request;
use serde_json::json;

use crate::harness::{Cluster, remark};
use crate::raw;

const WATCHERS: usize = 1_000;
/// How many of them share a connection.
const SHARED: usize = 125;
const WRITES: usize = 200;
const PAUSE: Duration = Duration::from_millis(25);

/// The memory of a process in MiB.
fn memory(pid: i32) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).expect("a process");
    let line = status.lines().find(|line| line.starts_with("VmRSS:")).expect("its memory");
    line.split_whitespace().nth(1).and_then(|kib| kib.parse::<u64>().ok()).expect("a number") >> 10
}

/// A connection for many feeds.
async fn connect(cluster: &Cluster) -> SendRequest<Bytes> {
    let stream = raw::connect(&cluster.node(1).address).await;
    let (sender, connection) = h2::client::handshake(stream).await.expect("HTTP/2");
    tokio::spawn(async { drop(connection.await) });
    sender
}

/// Reads until every write was seen; returns how long each took to arrive, in milliseconds.
async fn watch(sender: SendRequest<Bytes>, began: Instant) -> Vec<u128> {
    let request = Request::get("http://localhost/v1/tables/t/changes?since=1").body(()).expect("a request");
    let (answer, _) = sender.ready().await.expect("a connection").send_request(request, true).expect("a stream");
    let answer = answer.await.expect("an answer");
    assert_eq!(answer.status(), 200);
    let mut body = answer.into_body();
    let (mut read, mut seen, mut took) = (Vec::new(), BTreeSet::new(), Vec::with_capacity(WRITES));
    while seen.len() < WRITES {
        let piece = body.data().await.expect("more").expect("a whole stream");
        body.flow_control().release_capacity(piece.len()).expect("a window");
        read.extend_from_slice(&piece);
        while let Some(end) = read.iter().position(|byte| *byte == b'\n') {
            let line: Vec<u8> = read.drain(..=end).collect();
            let line = std::str::from_utf8(&line).expect("UTF-8");
            let Some((_, sent)) = line.split_once("\"sent\":") else { continue };
            let Ok(sent) = sent[..sent.find('}').expect("its end")].parse() else { continue };
            assert!(seen.insert(sent), "told twice: {line}");
            took.push(began.elapsed().as_millis().saturating_sub(sent));
        }
    }
    took
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "measures for a while, and means something only in a release build"]
async fn a_thousand_watchers_get_every_change_of_a_busy_table() {
    let cluster = Cluster::start(1).await;
    cluster.post(1, "/v1/tables", json!({"name": "t", "columns": ["id", "sent:int"]})).await.expect(201);
    let (before, began) = (memory(cluster.pid(1)), Instant::now());
    let mut watchers = Vec::new();
    for _ in 0..WATCHERS / SHARED {
        let sender = connect(&cluster).await;
        watchers.extend((0..SHARED).map(|_| tokio::spawn(watch(sender.clone(), began))));
    }
    for id in 0..WRITES {
        let row = json!({"data": {"sent": began.elapsed().as_millis() as u64}});
        cluster.request(1, "PUT", &format!("/v1/tables/t/rows/{id}"), Some(row)).await.expect(201);
        tokio::time::sleep(PAUSE).await;
    }
    let grown = memory(cluster.pid(1)).saturating_sub(before);
    let mut took = Vec::new();
    for watcher in watchers {
        took.extend(watcher.await.expect("all changes"));
    }
    took.sort_unstable();
    let (p50, p99) = (took[took.len() / 2], took[took.len() * 99 / 100]);
    remark(&format!(
        "{WATCHERS} watchers got all {WRITES} changes, p50 {p50} ms, p99 {p99} ms; the node grew by {grown} MiB"
    ));
    assert!(p99 <= 250 && grown <= 32, "99 % must arrive within 250 ms, with 32 MiB of memory at most");
}

//! Transactions of drivers beside restarts, large results and paused readers.

use rustix::process::Signal;
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::hrana::{Stream, execute, series};
use crate::harness::{Cluster, eventually};

#[tokio::test]
async fn stopping_node_finishes_its_transactions_and_hands_new_ones_on() {
    let mut cluster = Cluster::start(3).await;
    Stream::default().expect(&cluster, &[("CREATE TABLE t (v)", "ok")]).await;
    let (mut old, mut new, insert) = (Stream::default(), Stream::default(), ("INSERT INTO t VALUES (1)", "ok"));
    old.expect(&cluster, &[("BEGIN IMMEDIATE", "ok"), insert]).await;
    cluster.signal(1, Signal::TERM);
    eventually("node 1 drains", async || {
        old.expect(&cluster, &[("SELECT 1", "1")]).await;
        (cluster.get(1, "/readyz").await.status == 503
            && cluster.get(2, "/v1/status").await.json["leader"]["id"].as_u64() > Some(1))
        .then_some(())
    })
    .await;
    new.expect(&cluster, &[("BEGIN", "ok")]).await;
    old.expect(&cluster, &[insert, ("COMMIT", "ok")]).await;
    eventually("node 1 ends", async || cluster.ended(1)).await;
    new.expect(&cluster, &[insert, ("COMMIT", "ok"), ("SELECT count(*) FROM t", "3")]).await;
}

#[tokio::test]
async fn errors_of_statements_are_counted() {
    let cluster = Cluster::start(1).await;
    Stream::default().expect(&cluster, &[("SELECT 1", "1"), ("SELECT 2", "2"), ("SELECT x", "SQLITE_ERROR")]).await;
    let metrics = cluster.get(1, "/metrics").await.text;
    for count in ["{code=\"OK\"} 2", "{code=\"SQLITE_ERROR\"} 1"] {
        assert!(metrics.contains(&format!("ddb_driver_statements_total{count}")), "{metrics}");
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn transaction_reads_as_much_as_a_response_holds() {
    let (cluster, mut stream) = (Cluster::start(2).await, Stream::default());
    stream.expect(&cluster, &[("BEGIN READONLY", "ok")]).await;
    let query = |rows| execute(&series(rows, "printf('%.100000c', 'x')"));
    let result = stream.request(&cluster, query(800)).await;
    assert_eq!(result["response"]["result"]["rows"].as_array().map(Vec::len), Some(800), "{}", result["error"]);
    let error = stream.request(&cluster, query(1_400)).await["error"].to_string();
    assert!(error.contains("128 MiB") && error.contains("in pages"), "{error}");
    stream.expect(&cluster, &[("COMMIT", "ok")]).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn paused_readers_leave_their_places_to_other_queries() {
    let (cluster, mut readers) = (Cluster::start(1).await, Vec::new());
    let body = json!({"query": series(100_000, "printf('%.10000c', 'x')")}).to_string();
    let head = "POST /v1/sql?timeout=15s HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json";
    for _ in 0..12 {
        let mut socket =
            tokio::net::TcpStream::connect(cluster.node(1).address.trim_start_matches("http://")).await.unwrap();
        socket.write_all(format!("{head}\r\ncontent-length: {}\r\n\r\n{body}", body.len()).as_bytes()).await.unwrap();
        let mut status = [0; 12];
        socket.read_exact(&mut status).await.unwrap();
        assert_eq!(&status, b"HTTP/1.1 200");
        readers.push(socket);
    }
    readers[0].read_exact(&mut vec![0; 20 << 20]).await.unwrap();
}

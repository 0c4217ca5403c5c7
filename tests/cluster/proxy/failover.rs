//! An application behind the proxy, while real nodes are killed, frozen, stopped and replaced.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use futures::future::join_all;
use rustix::process::Signal;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

use crate::harness::{Cluster, eventually};
use crate::operating::members::{another_address, start_joining};
use crate::raw::connect;
use crate::running_proxy::Proxy;

const CREATE: &str = "CREATE TABLE t (id INTEGER PRIMARY KEY, mark TEXT)";

/// Runs four writers until `faults` has ended. They must see no error, and each of their writes must be stored once.
async fn write_during(proxy: &Proxy, faults: impl AsyncFnOnce(&Progress)) {
    proxy.result(CREATE).await;
    let (progress, is_over) = (Progress::default(), AtomicBool::new(false));
    let write = async |(writer, count): (usize, &AtomicU64)| {
        let mut rows = Vec::new();
        while !is_over.load(Ordering::Relaxed) {
            let mark = format!("{writer}-{}", count.fetch_add(1, Ordering::Relaxed));
            let result = proxy.result(&format!("INSERT INTO t (mark) VALUES ('{mark}') RETURNING id")).await;
            assert_eq!(result["last_insert_rowid"], result["rows"][0][0]["value"]);
            rows.push((result["last_insert_rowid"].as_str().unwrap().to_string(), mark));
        }
        rows
    };
    let faults = async {
        progress.advance().await;
        faults(&progress).await;
        is_over.store(true, Ordering::Relaxed);
    };
    let (told, ()) = tokio::join!(join_all(progress.0.iter().enumerate().map(write)), faults);
    let stored = proxy.result("SELECT id, mark FROM t").await;
    let text = |row: &serde_json::Value, column: usize| row[column]["value"].as_str().unwrap().to_string();
    let stored = stored["rows"].as_array().unwrap().iter().map(|row| (text(row, 0), text(row, 1)));
    assert_eq!(BTreeMap::from_iter(stored), BTreeMap::from_iter(told.concat()));
}

/// How many writes each writer has begun.
#[derive(Default)]
struct Progress([AtomicU64; 4]);

impl Progress {
    async fn advance(&self) {
        for count in &self.0 {
            let goal = count.load(Ordering::Relaxed) + 2;
            eventually("a writer goes on", async || (count.load(Ordering::Relaxed) >= goal).then_some(())).await;
        }
    }
}

#[tokio::test]
async fn writers_see_no_error_when_the_only_given_node_is_killed() {
    let mut cluster = Cluster::start(3).await;
    let proxy = Proxy::start(&cluster.url(1, "")).await;
    write_during(&proxy, async |progress| {
        cluster.kill(1);
        progress.advance().await;
    })
    .await;
}

#[tokio::test]
#[ignore = "slow"]
async fn writers_see_no_error_while_leaders_freeze_stop_and_are_killed() {
    let mut cluster = Cluster::start(3).await;
    let proxy = Proxy::start(&cluster.url(2, "")).await;
    write_during(&proxy, async |progress| {
        for signal in [Signal::STOP, Signal::TERM, Signal::KILL].repeat(2) {
            let leader = cluster.leader().await;
            progress.advance().await;
            cluster.signal(leader, signal);
            progress.advance().await;
            if signal == Signal::STOP {
                cluster.signal(leader, Signal::CONT);
            } else {
                eventually("the node ends", async || cluster.ended(leader)).await;
                cluster.spawn(leader);
            }
        }
    })
    .await;
    cluster.verify().await;
}

/// Passes connections on to a node, and breaks each one in whose answers it sees this text.
async fn swallow_answers(listener: TcpListener, node: String, text: &'static str) {
    while let Ok((client, _)) = listener.accept().await {
        let ((mut requests, mut to_client), (mut answers, mut to_node)) =
            (client.into_split(), connect(&node).await.into_split());
        tokio::spawn(async move { tokio::io::copy(&mut requests, &mut to_node).await });
        tokio::spawn(async move {
            let mut chunk = Vec::new();
            while answers.read_buf(&mut chunk).await? > 0 && !String::from_utf8_lossy(&chunk).contains(text) {
                to_client.write_all(&std::mem::take(&mut chunk)).await?;
            }
            std::io::Result::Ok(())
        });
    }
}

#[tokio::test]
async fn a_write_whose_answer_is_lost_gives_the_rows_that_were_committed() {
    let cluster = Cluster::start(1).await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let relay = listener.local_addr().unwrap().to_string();
    tokio::spawn(swallow_answers(listener, cluster.endpoints(), "swallowed"));
    let proxy = Proxy::start(&relay).await;
    proxy.result(CREATE).await;
    let told = proxy.result("INSERT INTO t (mark) VALUES ('swallowed' || random()) RETURNING id, mark").await;
    assert!(proxy.log().contains(&format!("{relay} is down")), "the first answer was lost");
    cluster
        .ddb(&["sql", "SELECT mark FROM t", "-o", "raw"])
        .assert()
        .stdout(format!("{}\n", told["rows"][0][1]["value"].as_str().unwrap()));
}

#[tokio::test]
#[ignore = "slow"]
async fn the_proxy_outlives_the_replacement_of_every_node() {
    let mut cluster = Cluster::start(1).await;
    let proxy = Proxy::start(&cluster.endpoints()).await;
    let (address, directory) = (another_address(&cluster), tempfile::tempdir().unwrap());
    let _node = start_joining(4, &address, &cluster.node(1).address, directory.path());
    proxy.result(CREATE).await;
    eventually("node 4 joins", async || cluster.ddb(&["node", "add", "4"]).ok().ok()).await;
    cluster.type_in("node prefer 4", 0);
    let answerer = async || super::mock::send(proxy.get("/v1/tables")).await.header("ddb-node").map(String::from);
    eventually("the proxy uses node 4", async || answerer().await.filter(|node| node == "4")).await;
    cluster.type_in(&format!("node remove 1 --yes -e {address}"), 0);
    cluster.kill(1);
    proxy.result("INSERT INTO t (mark) VALUES ('after')").await;
}

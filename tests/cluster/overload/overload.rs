//! Overload: the cluster refuses some requests immediately and with a correct outcome, and serves the rest. Its memory
//! stays limited, and it recovers as soon as the load ends.

use std::io::{PipeReader, PipeWriter, Write as _};
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use futures::future::join_all;
use rustix::fs::{OFlags, fcntl_getfl, fcntl_setfl};
use rustix::process::Signal;
use serde_json::json;

use crate::harness::{self, Answer, Cluster, eventually};

async fn cluster() -> Cluster {
    let cluster = Cluster::start(3).await;
    cluster.led_by(1).await;
    cluster.post(1, "/v1/tables", json!({"name": "t", "columns": ["id", "x"]})).await.expect(201);
    cluster
}

async fn put(cluster: &Cluster, node: u64, id: &str, text: &str) -> Answer {
    cluster.request(node, "PUT", &format!("/v1/tables/t/rows/{id}"), Some(json!({"data": {"x": text}}))).await
}

/// Every answer is one that overload allows; a refusal is retryable and has the outcome of the write.
fn is_honest(answer: &Answer) {
    match answer.status {
        200 | 201 => {}
        429 => assert_eq!((answer.code(), &answer.json["error"]["outcome"]), ("overloaded", &json!("not_applied"))),
        503 | 504 => assert!(answer.json["error"]["outcome"].is_string(), "{}", answer.text),
        _ => panic!("{}", answer.text),
    }
    if answer.status >= 429 {
        assert_eq!(answer.json["error"]["retryable"], true, "{}", answer.text);
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn a_storm_of_large_writes_is_refused_in_part_and_stops_nobody_else() {
    let cluster = cluster().await;
    let large = "x".repeat(100_000);
    let (written, refused, storm) = (AtomicU64::new(0), AtomicU64::new(0), AtomicBool::new(true));
    let before = cluster.memory(1);
    let sender = async |sender: u64| {
        for n in 0..2 {
            let answer = put(&cluster, 1 + sender % 2, &format!("s{sender}-{n}"), &large).await;
            is_honest(&answer);
            match answer.status {
                201 => written.fetch_add(1, Ordering::Relaxed),
                429 => refused.fetch_add(1, Ordering::Relaxed),
                _ => 0,
            };
        }
    };
    let all = async {
        join_all((0..150).map(sender)).await;
        storm.store(false, Ordering::Relaxed);
    };
    let others = async {
        let (mut most, mut rounds) = (0, 0_u64);
        while storm.load(Ordering::Relaxed) || rounds == 0 {
            // A small write and reads of another client during the load.
            let answer = put(&cluster, 3, &format!("small-{rounds}"), "y").await;
            is_honest(&answer);
            let stale = cluster.get(1, "/v1/tables/t/rows/none?level=stale").await;
            assert_eq!(stale.code(), "row_not_found");
            cluster.get(1, "/livez").await.expect(200);
            most = most.max(cluster.memory(1));
            rounds += 1;
        }
        most
    };
    let ((), most) = tokio::join!(all, others);
    let (written, refused) = (written.load(Ordering::Relaxed), refused.load(Ordering::Relaxed));
    assert!(written > 0 && refused > 0, "{written} written, {refused} refused");
    let bound = before + 200;
    assert!(most < bound, "{before} MiB before, {most} MiB in the storm, in which {written} writes were taken");
    // Afterwards everything works, and acknowledged writes exist.
    eventually("a write is taken", async || (put(&cluster, 2, "after", "z").await.status < 300).then_some(())).await;
    let count = cluster.get(3, "/v1/tables/t/rows?filter=id.prefix=s&columns=id&limit=1000").await.expect(200);
    let large = count.json["rows"].as_array().expect("rows").iter();
    let large = large.filter(|row| !row["row_id"].as_str().unwrap_or_default().starts_with("small")).count() as u64;
    assert!(large >= written, "{large} rows, {written} acknowledged");
    cluster.verify().await;
}

#[tokio::test]
#[ignore = "slow"]
async fn a_leader_whose_followers_are_frozen_refuses_and_keeps_nothing_for_ever() {
    let cluster = cluster().await;
    let before = cluster.memory(1);
    let text = "x".repeat(30_000);
    cluster.signal(2, Signal::STOP);
    cluster.signal(3, Signal::STOP);
    let mut unknown = 0;
    for round in 0..10 {
        let writes = (0..300).map(|n| {
            let (cluster, text) = (&cluster, &text);
            async move { put(cluster, 1, &format!("r{round}-{n}"), text).await }
        });
        for answer in join_all(writes).await {
            assert!(answer.status >= 429, "acknowledged without a quorum: {}", answer.text);
            is_honest(&answer);
            unknown += usize::from(answer.json["error"]["outcome"] == "unknown");
        }
    }
    // Only writes from before the loss was noticed may wait in the log: 3,000 writes would be 90 MB.
    let most = cluster.memory(1);
    assert!(most < before + 100, "{before} MiB before, {most} MiB after {unknown} unknown writes");
    cluster.get(1, "/v1/tables/t/rows/none?level=stale").await.expect(404);
    cluster.signal(2, Signal::CONT);
    cluster.signal(3, Signal::CONT);
    eventually("writes are taken", async || (put(&cluster, 1, "after", "z").await.status < 300).then_some(())).await;
    let rows = cluster.get(1, "/v1/tables/t").await.expect(200).json["rows"].as_u64().expect("a count");
    assert!(rows <= unknown as u64 + 1, "{rows} rows, {unknown} unknown writes");
    cluster.verify().await;
}

/// A metric.
async fn figure(cluster: &Cluster, name: &str) -> u64 {
    cluster.metric(1, name).await.expect(name)
}

#[tokio::test]
#[ignore = "slow"]
async fn a_crowd_takes_no_descriptor_that_the_node_needs() {
    let mut cluster = Cluster::prepare(1, json!({}));
    cluster.before = ["prlimit", "--nofile=32:64"].map(String::from).into();
    cluster.spawn(1);
    cluster.leader().await;
    cluster.says(1, "takes 16 client connections and not 4096").await;
    assert_eq!(figure(&cluster, "process_max_fds").await, 64, "the limit is raised as far as it can be");
    cluster.post(1, "/v1/tables", json!({"name": "t", "columns": ["id", "x"]})).await.expect(201);
    let address = cluster.node(1).address.trim_start_matches("http://");
    let crowd: Vec<TcpStream> = (0..300).map(|_| TcpStream::connect(address).expect("connected")).collect();
    // The log creates files in the meantime, and health checks are served.
    for n in 0..20 {
        put(&cluster, 1, &n.to_string(), &"x".repeat(1_000_000)).await.expect(201);
        // On a new connection.
        let probe = harness::http(None).get(cluster.url(1, "/readyz")).send().await.expect("an answer");
        assert_eq!(probe.status(), 200);
    }
    assert!(figure(&cluster, "process_open_fds").await < 64);
    assert!(!cluster.log(1).contains("cannot accept connections"));
    drop(crowd);
}

/// A pipe that stays full while its reader exists.
fn full_pipe() -> (PipeReader, PipeWriter) {
    let (reader, mut writer) = std::io::pipe().expect("a pipe");
    let flags = fcntl_getfl(&writer).expect("flags");
    fcntl_setfl(&writer, flags | OFlags::NONBLOCK).expect("set");
    while writer.write(&[b'x'; 4096]).is_ok() {}
    fcntl_setfl(&writer, flags).expect("set");
    (reader, writer)
}

#[tokio::test]
async fn a_node_that_nobody_listens_to_serves_and_ends_with_its_exit_code() {
    let (_reader, writer) = full_pipe();
    let mut cluster = Cluster::prepare(1, json!({}));
    cluster.launch_into(1, writer.try_clone().expect("a descriptor"), writer.try_clone().expect("a descriptor"));
    cluster.leader().await;
    // A node that cannot run ends as well.
    let address = cluster.node(1).address.trim_start_matches("http://").to_string();
    let mut second = Cluster::at(vec![address], json!({}));
    second.launch_into(1, writer.try_clone().expect("a descriptor"), writer);
    let status = eventually("the port is taken", async || second.ended(1)).await;
    assert_eq!(status.code(), Some(1));
    cluster.signal(1, Signal::TERM);
    let status = eventually("the node ends", async || cluster.ended(1)).await;
    assert_eq!(status.code(), Some(143));
}

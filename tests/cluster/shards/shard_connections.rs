//! The connections between shards: watchers share them, and they count against the open files.

use futures::future::join_all;
use futures::stream::{FuturesUnordered, StreamExt as _};
use serde_json::json;
use tokio::io::AsyncWriteExt as _;

use crate::feed::Lines;
use crate::harness::{Cluster, eventually};
use crate::raw;

/// Watchers of table `t`, each with another filter that all rows pass.
async fn watch(cluster: &Cluster, node: u64, count: u64) -> Vec<Lines> {
    let path = |number| format!("/v1/tables/t/changes?timeout=60s&filter=id.gt=-{number}");
    join_all((1..=count).map(async |number| Lines::of(&cluster.http, &cluster.url(node, &path(number))).await)).await
}

async fn assert_all_see_insert(cluster: &Cluster, watchers: &mut [Lines], id: u64) {
    cluster.type_in(&format!("insert t {id} --timeout 20s"), 0);
    for watcher in watchers {
        let record = watcher.record().await.unwrap();
        assert_eq!(record["changes"][0]["row_id"], id, "{record}");
    }
}

#[tokio::test]
async fn watchers_take_no_connections_of_leaders() {
    let start = |nodes, shard| Cluster::start_with(nodes, json!({"max_connections": 40, "shard": shard}));
    let (main, other) = tokio::join!(start(3, 0), start(1, 1));
    main.type_in("table create t id:int", 0);
    let mut watchers: Vec<_> =
        join_all([1, 2, 3].map(|node| watch(&main, node, 20))).await.into_iter().flatten().collect();
    main.type_in(&format!("shard add 1 {}", other.endpoints()), 0);
    assert_all_see_insert(&main, &mut watchers, 1).await;
    main.get(1, "/v1/status").await.expect(200);
    main.type_in("table move t --shards 1 --yes", 0);
    assert_all_see_insert(&main, &mut watchers, 2).await;
    assert_all_see_insert(&other, &mut watchers, 3).await;
}

#[tokio::test]
async fn waiting_for_changes_is_not_slow() {
    let (main, other) = tokio::join!(Cluster::start(1), Cluster::start_with(1, json!({"shard": 1})));
    main.type_in(&format!("shard add 1 {}", other.endpoints()), 0);
    main.type_in("table create t id:int --shards 1", 0);
    let slow_requests = async || other.get(101, "/v1/slow").await.expect(200).json["requests"].clone();
    // On a busy machine, another request may be slow.
    eventually("a long poll is not logged", async || {
        let before = slow_requests().await;
        main.get(1, "/v1/tables/t/changes?wait=1s").await.expect(200);
        (slow_requests().await == before).then_some(())
    })
    .await;
}

#[tokio::test]
async fn forwarded_requests_beyond_the_open_files_get_429() {
    let mut main = Cluster::prepare(1, json!({}));
    // This leaves 56 files to clients.
    main.before = ["sh", "-c", r#"ulimit -n 160; exec "$0" "$@""#].map(String::from).to_vec();
    main.spawn(1);
    let (_, other) = tokio::join!(main.leader(), Cluster::start_with(1, json!({"shard": 1})));
    main.type_in(&format!("shard add 1 {}", other.endpoints()), 0);
    main.type_in("table create t id:int --shards 1", 0);
    let mut watchers = watch(&main, 1, 1).await;
    let address = main.nodes[0].address.trim_start_matches("http://");
    let mut clients = join_all((0..44).map(|_| raw::connect(address))).await;
    raw::exchange(address, &raw::request("GET", "/livez", &[], b"")).await.expect(200);
    // An upload that lacks its last byte keeps its connection to the other shard.
    let upload = raw::request("POST", "/v1/tables/t/import?format=csv", &["content-type: text/csv"], b"id\n70\n");
    for client in &mut clients {
        client.write_all(&upload[..upload.len() - 1]).await.unwrap();
    }
    let mut replies: FuturesUnordered<_> = clients.iter_mut().map(raw::reply).collect();
    while !replies.next().await.flatten().unwrap().expect(429).message().contains("open files") {}
    assert_all_see_insert(&other, &mut watchers, 1).await;
    drop(replies);
    drop(clients);
    main.type_in("search t --timeout 60s", 0);
}

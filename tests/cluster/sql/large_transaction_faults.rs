//! Large transactions that take long, or whose client or nodes are killed. Fail points hold them at a stage.

use futures::future::join_all;
use serde_json::json;

use super::large_transactions::{REBUILD, SUM, UPDATE, fill, insert, row, writing};
use crate::drivers::Stream;
use crate::harness::{Cluster, eventually};
use crate::scripts::{Script, stderr_of};

/// Starts nodes that each hold their first large transaction at a stage.
async fn holding(mut cluster: Cluster, stage: &str, seconds: u32) -> Cluster {
    cluster.before = vec!["env".into(), format!("FAILPOINTS=large-{stage}={}*return", seconds * 10)];
    cluster.ids().into_iter().for_each(|id| cluster.spawn(id));
    cluster.before.clear();
    cluster.led_by(cluster.ids()[0]).await;
    cluster
}

async fn filled(stage: &str, seconds: u32) -> Cluster {
    let cluster = holding(Cluster::prepare(3, json!({"election_timeout_ms": 1_500})), stage, seconds).await;
    fill(&cluster).await;
    cluster
}

/// How often any node has begun a large transaction.
fn runs(cluster: &Cluster) -> usize {
    cluster.ids().into_iter().map(|id| cluster.log(id).matches("large transaction: running").count()).sum()
}

/// `ddb sql`, which tries node 2 first.
fn through_follower(cluster: &Cluster, query: &str) -> Script {
    let endpoints = [2, 3, 1].map(|id| cluster.node(id).address.clone()).join(",");
    Script::start(cluster, &format!("exec ddb -e {endpoints} sql --write --yes \"{query}\""))
}

async fn requests_wait_for_the_apply() {
    let cluster = filled("applying", 6).await;
    cluster.commit(1, "CREATE TABLE other (id INTEGER PRIMARY KEY)").await;
    let term = cluster.get(1, "/v1/status").await.json["term"].take();
    let mut client = through_follower(&cluster, UPDATE);
    let check = async |id| {
        cluster.says(id, "large transaction: applying").await;
        let late = cluster.get(id, "/v1/tables/t/rows/1?timeout=1500ms").await.expect(504);
        assert!(late.text.contains("is applying a large transaction"), "{}", late.text);
        cluster.get(id, "/readyz").await.expect(200);
        cluster.get(id, "/readyz?for=reads").await.expect(200);
        assert_eq!(cluster.get(id, "/v1/status").await.json["healthy"], true);
        assert_eq!(cluster.get(id, "/v1/tables/t/rows/1?level=stale").await.expect(200).json["data"]["n"], 1);
        let path = format!("/v1/tables/other/rows/{id}?timeout=19s");
        let (sum, put) =
            tokio::join!(row(&cluster, id, SUM), cluster.request(id, "PUT", &path, Some(json!({"data": {}}))));
        put.expect(201);
        assert_eq!((sum, &cluster.get(id, "/v1/status").await.json["term"]), (json!([1_000]), &term));
    };
    join_all(cluster.ids().into_iter().map(check)).await;
    eventually("the client ends", async || client.has_ended().then_some(())).await;
    assert!(client.finish(0).0.contains("500 rows changed"));
    assert_eq!(runs(&cluster), 1);
}

async fn another_shard_gets_the_time(is_open: bool) {
    let (main, other) =
        tokio::join!(Cluster::start(1), holding(Cluster::prepare(1, json!({"shard": 1})), "running", 6));
    main.type_in(&format!("shard add 1 {}", other.endpoints()), 0);
    main.type_in("table create t id:int n:int body:text --shards 1", 0);
    let rows = writing(&insert(500, 10_000));
    if is_open {
        let begun = main.request(1, "POST", "/v1/sql/transactions", None).await.expect(201);
        let id = begun.json["transaction"].as_str().unwrap();
        main.post(1, &format!("/v1/sql?transaction={id}"), rows).await.expect(200);
        main.request(1, "POST", &format!("/v1/sql/transactions/{id}"), None).await.expect(200);
    } else {
        main.post(1, "/v1/sql", rows).await.expect(200);
    }
    assert_eq!((row(&main, 1, SUM).await, runs(&other)), (json!([500]), 1));
}

#[tokio::test]
#[ignore = "slow"]
async fn a_large_transaction_outlasts_the_default_timeout() {
    // Together, because they mostly wait.
    tokio::join!(requests_wait_for_the_apply(), another_shard_gets_the_time(false), another_shard_gets_the_time(true));
}

#[tokio::test]
#[ignore = "slow"]
async fn restarted_node_is_not_ready_before_it_has_applied_a_large_transaction() {
    let mut cluster = Cluster::start(3).await;
    fill(&cluster).await;
    cluster.terminate(3);
    cluster.commit(1, UPDATE).await;
    cluster.launch(3, "FAILPOINTS", "large-applying=return");
    cluster.says(3, "large transaction: applying").await;
    for probe in ["/readyz", "/readyz?for=reads"] {
        cluster.get(3, probe).await.expect(503);
    }
    cluster.type_in("wait --for nodes=all --timeout 2s", 7);
    cluster.kill(3);
    cluster.spawn(3);
    cluster.type_in("wait --for nodes=all", 0);
    let updated = cluster.type_in(&format!("search t n=2 --count --level stale -e {}", cluster.url(3, "")), 0);
    assert_eq!(updated.trim(), "500");
}

#[tokio::test]
#[ignore = "make large-transaction-faults"]
async fn the_timeout_of_the_user_counts() {
    let cluster = holding(Cluster::prepare(1, json!({})), "running", 6).await;
    fill(&cluster).await;
    let refusal = stderr_of(&cluster, &format!("! ddb sql --write --yes --timeout 5s \"{UPDATE}\""), 0);
    assert!(refusal.contains("time"), "{refusal}");
    assert_eq!((row(&cluster, 1, SUM).await, runs(&cluster)), (json!([500]), 1));
}

#[tokio::test]
#[ignore = "make large-transaction-faults"]
async fn every_front_end_waits_beyond_its_own_timeout() {
    let scripts = [
        format!("ddb txn -- ddb sql --write --yes \"{UPDATE}\""),
        format!("printf '%s;\\n' BEGIN \"{UPDATE}\" COMMIT | ddb shell --yes"),
        format!("mkdir m; echo '{REBUILD}' > m/1.sql; ddb migrate m"),
    ];
    let mut running = Vec::new();
    for (script, stage) in scripts.iter().zip(["running", "applying", "applying"]) {
        let cluster = filled(stage, 32).await;
        running.push((Script::start(&cluster, script), cluster));
    }
    for (script, cluster) in running {
        script.finish(0);
        assert_eq!((row(&cluster, 1, SUM).await, runs(&cluster)), (json!([1_000]), 1));
        // These reach the transaction through other nodes.
        Stream::default().expect(&cluster, &[("BEGIN", "ok"), (UPDATE, "ok"), ("COMMIT", "ok"), (SUM, "1500")]).await;
    }
}

/// Rebuilds a table through node 2, and kills a node, or else the client.
async fn kill_at(stage: &str, victim: Option<u64>) -> Cluster {
    let mut cluster = filled(stage, 1).await;
    let client = through_follower(&cluster, REBUILD);
    cluster.says(2, &format!("large transaction: {stage}")).await;
    if let Some(node) = victim {
        cluster.kill(node);
        client.finish(0);
        cluster.spawn(node);
    } else {
        drop(client);
    }
    cluster.leader().await;
    // It waits for the lock, and so for the end of the transaction.
    let unlocked = async || {
        (cluster.post(3, "/v1/sql", writing("UPDATE t SET body = '' WHERE id = 1")).await.status == 200).then_some(())
    };
    eventually("the table takes writes", unlocked).await;
    cluster.verify().await;
    let state = row(&cluster, 3, "SELECT sum(n), (SELECT count(*) FROM sqlite_master) FROM t").await;
    let may_be_old = victim.is_none() && stage != "applying";
    assert!(state == json!([1_000, 2]) || may_be_old && state == json!([500, 1]), "{stage}, {victim:?}: {state}");
    cluster
}

#[tokio::test]
#[ignore = "slow"]
async fn a_rebuild_survives_the_loss_of_its_node_between_pieces() {
    kill_at("staging", Some(2)).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn a_commit_that_is_repeated_after_a_failover_pauses_requests_once() {
    let cluster = kill_at("applying", Some(1)).await;
    assert_eq!(cluster.log(3).matches("large transaction: applying").count(), 1);
}

#[tokio::test]
#[ignore = "make large-transaction-faults"]
async fn a_kill_at_any_stage_leaves_one_whole_table_and_no_pieces() {
    for stage in ["running", "staging", "preparing", "committing", "applying"] {
        for victim in [None, Some(2), Some(1)] {
            let mut cluster = kill_at(stage, victim).await;
            // Only the leader can remove the pieces of a node that was killed.
            if victim == Some(2) && stage != "running" {
                cluster.says(1, "has stood still for too long").await;
                cluster.verify().await;
            }
            for id in cluster.ids() {
                cluster.terminate(id);
                let store = ddb_store::Store::open(&cluster.data(id).join("store.redb")).unwrap();
                assert!(!store.view().has_pieces(), "{stage}, {victim:?}: node {id}");
            }
        }
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn node_publishes_the_rebuild_that_it_has_prepared() {
    let cluster = Cluster::start(3).await;
    fill(&cluster).await;
    through_follower(&cluster, REBUILD).finish(0);
    cluster.says(2, "large transaction: published as prepared").await;
    cluster.verify().await;
}

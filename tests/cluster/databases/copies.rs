//! Copies of databases, those that expire, and what a purge leaves on the disks.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use super::{commit, create, drop_database, purge, sql, undrop, value};
use crate::harness::{Cluster, eventually};

const TEMPLATE: &str = "CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT UNIQUE); CREATE VIEW names AS SELECT v FROM t;
    INSERT INTO t VALUES (1, 'a'), (2, 'b'), (3, 'gone'); DELETE FROM t WHERE id = 3";

async fn listed(cluster: &Cluster, name: &str) -> Value {
    cluster.get(1, &format!("/v1/databases?match={name}")).await.expect(200).json["databases"][0].take()
}

fn files_of_databases(cluster: &Cluster, node: u64) -> usize {
    let names = fs::read_dir(cluster.data(node)).unwrap().map(|entry| entry.unwrap().file_name());
    names.filter(|name| name.to_string_lossy().ends_with(".redb") && name != "store.redb").count()
}

#[tokio::test]
async fn a_copy_has_the_rows_of_its_source_and_goes_its_own_way() {
    let cluster = Cluster::start(3).await;
    create(&cluster, &["template"]).await;
    commit(&cluster, "template", TEMPLATE).await;
    let copy = format!("-e {} database create c-acme --from template", cluster.node(2).address);
    assert!(cluster.type_in(&copy, 0).contains("/db/c-acme/"));
    commit(&cluster, "c-acme", "INSERT INTO t VALUES (4, 'own')").await;
    assert_eq!(sql(&cluster, 3, "c-acme", "INSERT INTO t VALUES (5, 'a')").await.code(), "unique_violation");
    cluster.type_in(&copy, 5);
    cluster.type_in(&format!("{copy} --if-not-exists"), 0);
    cluster.type_in("database create c-none --from nothing", 4);
    cluster.type_in("database create c-acme --from nothing --if-not-exists", 0);
    for (database, names) in [("template", "a,b"), ("c-acme", "a,b,own")] {
        assert_eq!(value(&cluster, 3, database, "SELECT group_concat(v) FROM names").await, names);
    }
    assert_eq!(cluster.ok(&["database", "list", "--keys-only"]), "c-acme\ndefault\ntemplate\n");
    eventually("no draft is left", async || (files_of_databases(&cluster, 1) == 2).then_some(())).await;
    cluster.verify().await;
}

#[tokio::test]
async fn a_repeated_request_makes_one_copy_and_the_loser_of_a_race_none() {
    let cluster = Cluster::start(1).await;
    create(&cluster, &["template"]).await;
    commit(&cluster, "template", TEMPLATE).await;
    let send = async |name: &str, key: &str| {
        let body = json!({"name": name, "from": "template", "expires": "2d"}).to_string();
        let request = cluster.http.post(cluster.url(1, "/v1/databases")).header("idempotency-key", key);
        request.header("content-type", "application/json").body(body).send().await.unwrap().status().as_u16()
    };
    assert_eq!((send("a", "1").await, send("a", "1").await), (201, 201));
    let mut raced: [u16; 2] = tokio::join!(send("b", "2"), send("b", "3")).into();
    raced.sort_unstable();
    assert_eq!(raced, [201, 409]);
    eventually("the draft is gone", async || (files_of_databases(&cluster, 1) == 3).then_some(())).await;
    assert!(listed(&cluster, "b").await["expires"].is_string());
}

#[tokio::test]
async fn an_expired_database_is_dropped_and_an_undrop_ends_its_expiry() {
    let cluster = Cluster::start(1).await;
    cluster.type_in("database create kept --expires 1h", 0);
    undrop(&cluster, "kept").await.expect(200);
    cluster.type_in("database create pr-1 --expires 1s", 0);
    cluster.type_in("database create pr-2 --expires yesterday", 2);
    eventually("it is dropped", async || listed(&cluster, "pr-1").await["dropped"].as_str().map(drop)).await;
    undrop(&cluster, "pr-1").await.expect(200);
    commit(&cluster, "pr-1", "CREATE TABLE t (v)").await;
    assert_eq!(
        [listed(&cluster, "kept").await["expires"].take(), listed(&cluster, "pr-1").await["expires"].take()],
        [Value::Null, Value::Null]
    );
    cluster.type_in("database purge nothing --yes", 4);
    cluster.type_in("database purge nothing --yes --if-exists", 0);
}

/// The files below a directory that have a text, also masked as in the log.
fn files_with(directory: &Path, text: &str) -> Vec<String> {
    let mut found = Vec::new();
    for path in fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path()) {
        let bytes = fs::read(&path).unwrap_or_default();
        let is_text = |window: &[u8]| {
            let mask = window[0] ^ text.as_bytes()[0];
            window.iter().zip(text.bytes()).all(|(byte, wanted)| byte ^ mask == wanted)
        };
        found.extend(bytes.windows(text.len()).any(is_text).then(|| path.display().to_string()));
        found.extend(files_with(&path, text));
    }
    found
}

#[tokio::test]
#[ignore = "slow"]
async fn a_purge_erases_the_rows_from_every_file_of_every_node() {
    const MARKER: &str = "zq7marker9xk";
    let mut cluster = Cluster::start(3).await;
    create(&cluster, &["gone", "kept"]).await;
    commit(&cluster, "kept", "CREATE TABLE t (v)").await;
    commit(&cluster, "gone", "CREATE TABLE t (v); CREATE VIRTUAL TABLE words USING fts5(v)").await;
    commit(&cluster, "gone", &format!("INSERT INTO t VALUES ('{MARKER}'); INSERT INTO words VALUES ('{MARKER}')"))
        .await;
    for node in cluster.ids() {
        assert_eq!(value(&cluster, node, "gone", &format!("SELECT count(*) FROM words('{MARKER}')")).await, 1);
        assert!(files_with(&cluster.data(node), MARKER).iter().any(|file| file.ends_with(".seg")));
    }
    cluster.kill(3);
    drop_database(&cluster, "gone").await.expect(200);
    purge(&cluster, "gone").await.expect(200);
    commit(&cluster, "kept", "INSERT INTO t VALUES (7)").await;
    cluster.spawn(3);
    for node in cluster.ids() {
        let is_erased = async || files_with(&cluster.data(node), MARKER).is_empty().then_some(());
        eventually(&format!("node {node} has erased the rows"), is_erased).await;
    }
    assert!(!cluster.log(3).contains("installed a snapshot"), "the leader has waited for it");
    cluster.ids().into_iter().for_each(|node| cluster.kill(node));
    cluster.ids().into_iter().for_each(|node| cluster.spawn(node));
    cluster.led_by(1).await;
    assert_eq!(value(&cluster, 2, "kept", "SELECT v FROM t").await, 7);
    cluster.verify().await;
}

#[tokio::test]
#[ignore = "slow"]
async fn a_purge_takes_along_the_copy_that_a_crash_has_interrupted() {
    let mut cluster = Cluster::start(1).await;
    create(&cluster, &["source"]).await;
    let rows = "WITH RECURSIVE c (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 20000) SELECT n FROM c";
    commit(&cluster, "source", &format!("CREATE TABLE t (v); INSERT INTO t {rows}")).await;
    let copy = cluster.http.post(cluster.url(1, "/v1/databases")).header("content-type", "application/json");
    let copying = tokio::spawn(copy.body(json!({"name": "copy", "from": "source"}).to_string()).send());
    eventually("the copy has begun", async || (files_of_databases(&cluster, 1) == 2).then_some(())).await;
    cluster.kill(1);
    drop(copying.await);
    cluster.spawn(1);
    cluster.led_by(1).await;
    // The copy may have been quicker than the crash.
    for name in ["copy", "source"] {
        cluster.type_in(&format!("database drop {name} --if-exists --yes"), 0);
        cluster.type_in(&format!("database purge {name} --if-exists --yes"), 0);
    }
    eventually("the draft is gone", async || (files_of_databases(&cluster, 1) == 0).then_some(())).await;
}

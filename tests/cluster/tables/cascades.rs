//! Bulk changes, imports and expiry whose foreign keys change many rows.

use crate::harness::{Cluster, eventually};
use crate::scripts::stdout_of;

/// A node with the runs 0 to 5, which have 2,500 logs each.
async fn runs_with_logs() -> Cluster {
    let cluster = Cluster::start(1).await;
    let script = r#"ddb -q sql --write "
        PRAGMA sqlite_types = OFF;
        CREATE TABLE runs (id INTEGER PRIMARY KEY, code INT UNIQUE, until TIMESTAMP, after INT REFERENCES runs);
        CREATE TABLE logs (id INTEGER PRIMARY KEY, run INT REFERENCES runs (code) ON DELETE CASCADE ON UPDATE CASCADE)"
        ddb -q table alter runs ttl until
        (echo id,code; seq 0 5 | awk '{print $1 "," $1}') | ddb -q import runs -
        (echo id,run; seq 15000 | awk '{print $1 "," $1 % 6}') | ddb -q import logs - --timeout 1m"#;
    stdout_of(&cluster, script);
    cluster
}

async fn revision(cluster: &Cluster) -> u64 {
    cluster.get(1, "/v1/status").await.json["revision"].as_u64().expect("a revision")
}

#[tokio::test]
async fn a_bulk_delete_is_cut_by_its_cascades_and_retried_once() {
    let cluster = runs_with_logs().await;
    let (path, key) = ("/v1/tables/runs/rows?all=true&timeout=19s", [("idempotency-key", "k")]);
    let delete = async || cluster.send(1, "DELETE", path, &key, None).await.expect("an answer").expect(200).json;
    let first = delete().await;
    assert!(first["rows"] == 6 && first["transactions"] == 2, "{first}");
    assert_eq!(cluster.type_in("search logs --count", 0), "0\n");
    cluster.type_in("insert runs 5", 0);
    assert_eq!(delete().await, first);
    assert_eq!(cluster.type_in("search runs --count", 0), "1\n");
}

#[tokio::test]
async fn a_batch_is_not_cut_where_that_would_leave_an_orphan() {
    let cluster = runs_with_logs().await;
    cluster.type_in("update runs 4 after=0", 0);
    let said = cluster.type_in("delete runs --all --yes", 0);
    assert!(said.contains("6 rows") && said.contains("in 2 transactions"), "{said}");
}

#[tokio::test]
async fn an_import_is_cut_by_its_cascades_and_retried_once() {
    let cluster = runs_with_logs().await;
    let (url, lines) = (
        cluster.url(1, "/v1/tables/runs/import?on_conflict=replace&timeout=19s"),
        "id,code\n0,10\n1,11\n2,12\n3,13\n4,14\n5,15\n",
    );
    let before = revision(&cluster).await;
    for _ in 0..2 {
        let request = cluster.http.post(&url).header("content-type", "text/csv").header("idempotency-key", "k");
        assert_eq!(request.body(lines).send().await.expect("an answer").status(), 200);
        assert_eq!(revision(&cluster).await, before + 2);
    }
    assert_eq!(cluster.type_in("search logs run.ge=10 --count", 0), "15000\n");
}

#[tokio::test]
async fn expiry_is_cut_by_its_cascades() {
    let cluster = runs_with_logs().await;
    let before = revision(&cluster).await;
    cluster.type_in("update runs --all --yes until=-1h", 0);
    eventually("all runs expire", async || (cluster.type_in("search runs --count", 0) == "0\n").then_some(())).await;
    assert_eq!(revision(&cluster).await, before + 3);
}

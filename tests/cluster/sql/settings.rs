//! The field `settings` of an SQL request.

use crate::harness::Cluster;
use serde_json::json;

#[tokio::test]
async fn settings_hold_until_a_pragma_changes_them() {
    let cluster = Cluster::start(1).await;
    let query = "CREATE TABLE own (id TEXT PRIMARY KEY, ok BOOLEAN); INSERT INTO own VALUES ('a', 'yes');
                 PRAGMA sqlite_types = EXACT;
                 CREATE TABLE exact (id TEXT PRIMARY KEY, ok BOOLEAN); INSERT INTO exact VALUES ('a', 'yes')";
    let request = json!({"query": query, "write": true, "settings": {"sqlite_types": "off"}});
    cluster.post(1, "/v1/sql", request).await.expect(200);
    assert_eq!(cluster.rows(1, "SELECT own.ok, exact.ok FROM own, exact").await, json!([[1, "yes"]]));
}

#[tokio::test]
async fn settings_win_over_an_earlier_pragma_of_their_transaction() {
    let cluster = Cluster::start(1).await;
    let begun = cluster.post(1, "/v1/sql/transactions", json!({})).await;
    let path = format!("/v1/sql?transaction={}", begun.json["transaction"].as_str().expect("an id"));
    cluster.post(1, &path, json!({"query": "PRAGMA sqlite_types = OFF"})).await.expect(200);
    let query = "CREATE TABLE t (id TEXT PRIMARY KEY, ok BOOLEAN); INSERT INTO t VALUES ('a', 'yes'); SELECT ok FROM t";
    let request = json!({"query": query, "write": true, "settings": {"sqlite_types": "exact"}});
    let answer = cluster.post(1, &path, request).await.expect(200);
    assert_eq!(answer.json["results"][2]["rows"], json!([["yes"]]));
}

#[tokio::test]
async fn settings_that_would_have_no_effect_are_refused() {
    let cluster = Cluster::start(1).await;
    let without_write = json!({"query": "SELECT 1", "settings": {"sqlite_types": "off"}});
    assert_eq!(cluster.post(1, "/v1/sql", without_write).await.json["error"]["code"], "bad_request");
    let unknown = json!({"query": "SELECT 1", "write": true, "settings": {"journal_mode": "wal"}});
    assert_eq!(cluster.post(1, "/v1/sql", unknown).await.json["error"]["code"], "bad_json");
}

//! What a driver meets without any setting: the kinds of its tables, and `idle_lock_ms`.

use serde_json::json;

use super::hrana::{Stream, execute};
use crate::harness::Cluster;

const CREATE: &str = "CREATE TABLE t (id TEXT PRIMARY KEY, n INTEGER, x)";
const INSERT: &str = "INSERT INTO t (id, n) VALUES ('a', 1)";

#[tokio::test]
async fn errors_of_a_table_from_an_old_dump_name_its_kind() {
    let cluster = Cluster::start(1).await;
    let mut stream = Stream::default();
    let dump =
        format!("-- ddb dump of revision 7\nCREATE TABLE own (n INT); PRAGMA sqlite_types = ON; {CREATE}; {INSERT}");
    stream.request(&cluster, json!({"type": "sequence", "sql": dump})).await;
    let steps = [("INSERT INTO own VALUES (1.5)", "SQLITE_CONSTRAINT"), ("PRAGMA sqlite_types", "2")];
    stream.expect(&cluster, &steps).await;
    for control in ["BEGIN", "ROLLBACK"] {
        stream.expect(&cluster, &[(control, "ok")]).await;
        for sql in [
            "UPDATE t SET n = n * 1.1",
            "UPDATE t SET x = x'00'",
            "SELECT rowid FROM t",
            "INSERT INTO t (rowid, id) VALUES (7, 'b')",
            "INSERT INTO t (id) VALUES ('')",
        ] {
            let message = stream.request(&cluster, execute(sql)).await["error"]["message"].to_string();
            assert_eq!(message.matches("release 0.4").count(), 1, "{sql}: {message}");
        }
    }
}

#[tokio::test]
async fn values_are_stored_as_in_sqlite_whatever_an_old_configuration_says() {
    let cluster = Cluster::start_with(1, json!({"default_sqlite_types": "on"})).await;
    let steps = [
        ("CREATE TABLE f (ok BOOLEAN, body BLOB, n INTEGER)", "ok"),
        ("INSERT INTO f VALUES ('t', 'abc', 1.5)", "ok"),
        ("SELECT count(*) FROM f WHERE typeof(ok) = 'text' AND typeof(body) = 'text' AND n = 1.5", "1"),
    ];
    Stream::default().expect(&cluster, &steps).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn idle_transaction_keeps_its_lock_for_idle_lock_ms() {
    let cluster = Cluster::start_with(3, json!({"idle_lock_ms": 299_999})).await;
    let mut stream = Stream::default();
    stream.expect(&cluster, &[(CREATE, "ok"), ("BEGIN IMMEDIATE", "ok"), (INSERT, "ok")]).await;
    let error = cluster.type_in("insert t a --timeout 5s", 6);
    assert!(error.contains("on node 2 has held the write lock"), "{error}");
    stream.expect(&cluster, &[("COMMIT", "ok"), ("BEGIN IMMEDIATE", "ok"), ("UPDATE t SET n = n + 1", "ok")]).await;

    let config = std::fs::read_to_string(cluster.config()).unwrap();
    std::fs::write(cluster.config(), config.replace("299999", "1000")).unwrap();
    assert!(cluster.ok(&["config", "reload"]).contains("idle_lock_ms"));
    cluster.type_in("update t a n=7 --timeout 60s", 0);
    let message = stream.request(&cluster, execute("COMMIT")).await["error"]["message"].to_string();
    assert!(message.contains("is lost") && message.contains("idle_lock_ms"), "{message}");
}

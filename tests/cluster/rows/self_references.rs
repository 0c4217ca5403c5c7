//! Deletions in several batches from a table that refers to itself.

use serde_json::Value;

use crate::harness::Cluster;
use crate::scripts::stdout_of;

/// Creates the table `t` with 1,500 rows, in which row `i` refers to the row `parent`.
fn create_table(cluster: &Cluster, parent: &str) {
    let sql = format!(
        "DROP TABLE IF EXISTS t; CREATE TABLE t (id INTEGER PRIMARY KEY, parent INT REFERENCES t);
        WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1500)
        INSERT INTO t SELECT i, {parent} FROM n"
    );
    stdout_of(cluster, &format!("ddb sql --write --yes --timeout 1m '{sql}'"));
}

async fn delete(cluster: &Cluster, query: &str, key: &str) -> Value {
    let request = cluster.http.delete(cluster.url(1, &format!("/v1/tables/t/rows?{query}")));
    let answer = request.header("idempotency-key", key).send().await.expect("an answer");
    serde_json::from_str(&answer.text().await.expect("a body")).expect("JSON")
}

#[tokio::test]
#[ignore = "slow"]
async fn parents_may_be_in_other_batches_than_their_children() {
    let cluster = Cluster::start(1).await;
    for parent in ["1", "1500", "nullif(i-1,0)", "iif(i=1,1500,1)", "iif(i%2,1,1500)"] {
        create_table(&cluster, parent);
        assert!(cluster.type_in("delete t --all --dry-run", 0).contains("would delete 1500 rows"), "{parent}");
        assert!(cluster.type_in("delete t --all --yes", 0).contains("deleted 1500 rows"), "{parent}");
        assert_eq!(cluster.type_in("search t --count", 0), "0\n");
    }
}

#[tokio::test]
async fn retry_of_a_reordered_deletion_gets_the_stored_answer() {
    let cluster = Cluster::start(1).await;
    create_table(&cluster, "1");
    let refused = delete(&cluster, "filter=id.lt=1500", "refused").await;
    assert_eq!(refused["error"]["code"], "foreign_key_violation");
    cluster.type_in("delete t 1500", 0);
    assert_eq!(delete(&cluster, "filter=id.lt=1500", "refused").await["error"]["code"], "foreign_key_violation");

    let deleted = delete(&cluster, "all=true", "deleted").await;
    assert_eq!(deleted["rows"], 1499);
    cluster.type_in("insert t 7 parent=7", 0);
    assert_eq!(delete(&cluster, "all=true", "deleted").await, deleted);
    assert_eq!(cluster.type_in("search t --count", 0), "1\n");
}

#[tokio::test]
async fn children_stay_if_another_table_refers_to_their_parent() {
    let cluster = Cluster::start(1).await;
    create_table(&cluster, "1");
    stdout_of(&cluster, "ddb sql --write 'CREATE TABLE u (t INT REFERENCES t); INSERT INTO u VALUES (1)'");
    for query in ["all=true&dry_run=true", "all=true"] {
        assert_eq!(delete(&cluster, query, "key").await["error"]["code"], "foreign_key_violation");
    }
    assert_eq!(cluster.type_in("search t --count", 0), "1500\n");
}

//! Rows that are larger than they are stored, because a column with a default was added after them.

use serde_json::json;

use crate::harness::Cluster;

#[tokio::test]
async fn a_row_that_a_default_has_taken_past_the_limit_is_restored() {
    let cluster = Cluster::start(1).await;
    cluster.commit(1, "PRAGMA sqlite_types = OFF; CREATE TABLE t (id INT, x TEXT); INSERT INTO t VALUES (1, hex(zeroblob(524270)))").await;
    cluster.commit(1, &format!("ALTER TABLE t ADD y TEXT DEFAULT '{}'", "y".repeat(100))).await;
    cluster.type_in("backup all.ddb", 0);
    cluster.type_in("restore all.ddb --table t --as u", 0);
    assert!(cluster.type_in("export t", 0) == cluster.type_in("export u", 0));
    let dump = format!("CREATE TABLE v (id INT, x TEXT); INSERT INTO v VALUES (1, '{}');", "x".repeat(1_100_000));
    cluster.ddb(&["import", "--all", "-"]).write_stdin(dump).assert().code(8);
}

async fn with_40_mb_of_defaults() -> Cluster {
    let cluster = Cluster::start(1).await;
    let ids = "WITH n(id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM n LIMIT 100) SELECT id FROM n";
    cluster.commit(1, &format!("PRAGMA sqlite_types = OFF; CREATE TABLE t (id INT); INSERT INTO t {ids}")).await;
    cluster.commit(1, &format!("ALTER TABLE t ADD y TEXT DEFAULT '{}'", "y".repeat(400_000))).await;
    cluster
}

#[tokio::test]
#[ignore = "slow"]
async fn a_revision_with_too_many_defaults_ends_a_feed_and_is_counted_undone_and_restored() {
    let cluster = with_40_mb_of_defaults().await;
    cluster.type_in("backup all.ddb", 0);
    cluster.type_in("delete t --all --yes --timeout 60s", 0);
    assert!(cluster.type_in("history t", 0).contains("deleted 100 rows"));
    let feed = cluster.get(1, "/v1/tables/t/changes?since=2&follow=false").await.text;
    assert!(feed.len() < 1_000 && feed.contains("compacted"), "{}", feed.len());
    cluster.type_in("undo 3 --yes --timeout 120s", 0);
    cluster.type_in("restore all.ddb --table t --as u --timeout 120s", 0);
    let query = "SELECT sum(id), min(length(y)) FROM t UNION ALL SELECT sum(id), min(length(y)) FROM u";
    let sums = cluster.post(1, "/v1/sql?timeout=60s", json!({"query": query})).await;
    assert_eq!(sums.json["rows"], json!([[5050, 400_000], [5050, 400_000]]));
}

#[tokio::test]
async fn too_many_defaults_leave_the_changes_of_other_tables_in_a_feed() {
    let cluster = with_40_mb_of_defaults().await;
    cluster.commit(1, "PRAGMA sqlite_types = OFF; CREATE TABLE u (id INT, x TEXT)").await;
    cluster.commit(1, "DELETE FROM t; INSERT INTO u VALUES (1, 'kept')").await;
    let feed = cluster.get(1, "/v1/changes?since=3&follow=false&report_replaced=true").await.text;
    assert!(feed.contains("kept") && feed.contains("replace"), "{feed}");
}

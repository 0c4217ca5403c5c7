//! Transactions beyond 10,000 rows or 4 MiB. `large_transaction_faults` has their timeouts and kills.

use serde_json::{Value, json};

use crate::drivers::Stream;
use crate::feed::Lines;
use crate::harness::{Cluster, eventually};
use crate::scripts::{stderr_of, stdout_of};
use crate::security::{ask, closed, saved_token, token};

pub(crate) const UPDATE: &str = "UPDATE t SET n = n + 1, body = upper(body) || '.'";
pub(crate) const SUM: &str = "SELECT sum(n) FROM t";
pub(crate) const REBUILD: &str = "CREATE TABLE copy (id INTEGER PRIMARY KEY, n INT NOT NULL, body TEXT);
    INSERT INTO copy SELECT id, n + 1, body FROM t; DROP TABLE t; ALTER TABLE copy RENAME TO t; CREATE INDEX by_n ON t (n)";
const CREATE: &str = "CREATE TABLE t (id INTEGER PRIMARY KEY, n INT, body TEXT)";

/// Inserts rows into `t`, each with `n` = 1 and a body of this size.
pub(crate) fn insert(rows: usize, bytes: usize) -> String {
    format!(
        "WITH RECURSIVE c (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT {rows})
        INSERT INTO t (n, body) SELECT 1, hex(zeroblob({bytes} / 2)) FROM c"
    )
}

pub(crate) fn writing(query: &str) -> Value {
    json!({"query": query, "write": true})
}

/// The first row of a query.
pub(crate) async fn row(cluster: &Cluster, node: u64, query: &str) -> Value {
    cluster.rows(node, query).await[0].take()
}

/// Creates `t` with 500 rows of 10 kB, by small transactions.
pub(crate) async fn fill(cluster: &Cluster) {
    cluster.commit(1, &format!("{CREATE}; {}", insert(250, 10_000))).await;
    cluster.commit(1, &insert(250, 10_000)).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn migrations_rebuild_backfill_and_index_10_001_rows() {
    let cluster = Cluster::start(1).await;
    cluster.commit(1, &format!("{CREATE}; {}", insert(10_001, 2))).await;
    let script = format!(
        "mkdir m; echo '{REBUILD}' > m/1.sql
        echo 'ALTER TABLE t ADD low TEXT; UPDATE t SET low = lower(body)' > m/2.sql
        echo 'ALTER TABLE t ADD c INT; CREATE UNIQUE INDEX by_c ON t (c)' > m/3.sql
        ddb migrate m; ddb sql --write 'UPDATE t SET c = id * 2 WHERE c IS NULL'"
    );
    assert!(stdout_of(&cluster, &script).contains("10001 rows changed"));
    stderr_of(&cluster, "ddb sql --write --yes 'UPDATE t SET n = 0; UPDATE t SET c = 2 WHERE id = 10001'", 5);
    assert_eq!(
        row(&cluster, 1, "SELECT sum(n), count(low), sum(c) FROM t").await,
        json!([20_002, 10_001, 100_030_002])
    );
}

#[tokio::test]
#[ignore = "slow"]
async fn a_cascade_is_undone_with_its_parent() {
    let cluster = Cluster::start(1).await;
    let tables = "CREATE TABLE p (id INTEGER PRIMARY KEY); INSERT INTO p VALUES (1);
        CREATE TABLE t (id INTEGER PRIMARY KEY, n INT REFERENCES p ON DELETE CASCADE, body TEXT)";
    // More than the 16 MiB at which an undo is cut.
    stdout_of(&cluster, &format!("ddb sql --write '{tables}; {}'", insert(1_800, 10_000)));
    let refusal = cluster.type_in("delete p 1", 8);
    assert!(refusal.to_lowercase().contains("sql"), "{refusal}");
    let (revision, counts) =
        (cluster.commit(1, "DELETE FROM p WHERE id = 1").await, "SELECT count(*), (SELECT count(*) FROM p) FROM t");
    assert_eq!(row(&cluster, 1, counts).await, json!([0, 0]));
    let undone = cluster.type_in(&format!("undo {revision} --yes -o csv --no-header"), 0);
    assert!(undone.starts_with("1801,1,"), "{undone}");
    assert_eq!(row(&cluster, 1, counts).await, json!([1_800, 1]));
}

#[tokio::test]
async fn savepoints_work_before_and_after_it_became_large() {
    let cluster = Cluster::start(1).await;
    fill(&cluster).await;
    let mut stream = Stream::default();
    let steps = [
        "BEGIN",
        "UPDATE t SET n = 8 WHERE id = 1",
        "SAVEPOINT a",
        UPDATE,
        "ROLLBACK TO a",
        UPDATE,
        "SAVEPOINT b",
        "DROP TABLE t",
        "ROLLBACK TO b",
    ];
    stream.expect(&cluster, &steps.map(|sql| (sql, "ok"))).await;
    assert_eq!(row(&cluster, 1, SUM).await, json!([500]));
    stream.expect(&cluster, &[(SUM, "1007"), ("COMMIT", "ok"), (SUM, "1007")]).await;
}

#[tokio::test]
async fn a_retry_takes_effect_once_and_watchers_get_one_revision() {
    let cluster = Cluster::start(1).await;
    fill(&cluster).await;
    let mut feed = Lines::of(&cluster.http, &cluster.url(1, "/v1/changes")).await;
    let send = async |prefer| {
        let headers = [("idempotency-key", "k"), ("prefer", prefer)];
        cluster.send(1, "POST", "/v1/sql", &headers, Some(writing(UPDATE))).await.unwrap()
    };
    assert_eq!(send("small-transaction").await.expect(413).json["error"]["retryable"], true);
    let first = send("").await.expect(200).json;
    assert_eq!(send("").await.expect(200).json, first);
    assert_eq!(row(&cluster, 1, SUM).await, json!([1_000]));
    let mut changes = 0;
    while changes < 500 {
        let line = feed.record().await.unwrap();
        assert_eq!(line["revision"], first["revision"]);
        changes += line["changes"].as_array().unwrap().len();
    }
    assert_eq!(changes, 500);
}

#[tokio::test]
async fn it_needs_the_same_rights_as_a_small_one() {
    let cluster = closed(1).await;
    let sql = async |token: &str, query: &str| ask(&cluster, 1, token, ("POST", "/v1/sql"), Some(writing(query))).await;
    sql(&saved_token(&cluster), &format!("{CREATE}; CREATE TABLE other (id INTEGER PRIMARY KEY)")).await.expect(200);
    let (writer, rows) = (token(&cluster, "writer", "write:t read:other"), insert(500, 10_000));
    sql(&writer, &format!("{rows}; INSERT INTO other VALUES (1)")).await.expect(403);
    sql(&writer, &rows).await.expect(200);
    assert_eq!(sql(&writer, SUM).await.expect(200).json["rows"], json!([[500]]));
}

#[tokio::test]
#[ignore = "slow"]
async fn the_limit_of_a_follower_counts_even_while_it_is_down() {
    let mut cluster = Cluster::start(3).await;
    fill(&cluster).await;
    let config = std::fs::read_to_string(cluster.config()).unwrap();
    std::fs::write(cluster.config(), config.replacen('{', r#"{"transaction_mb": 8,"#, 1)).unwrap();
    cluster.signal(3, rustix::process::Signal::HUP);
    cluster.says(3, "transaction_mb is").await;
    std::fs::write(cluster.config(), config).unwrap();
    let script = format!("ddb -e {} sql --write --yes \"{UPDATE}\"", cluster.node(1).address);
    let refusal = stderr_of(&cluster, &script, 8);
    assert!(refusal.contains("more than 8 MiB") && refusal.contains("transaction_mb"), "{refusal}");
    cluster.kill(3);
    assert_eq!(stderr_of(&cluster, &script, 8), refusal);
    cluster.spawn(3);
    eventually("the new limit counts", async || {
        (cluster.post(1, "/v1/sql", writing(UPDATE)).await.status != 413).then_some(())
    })
    .await;
    assert_eq!(row(&cluster, 3, SUM).await, json!([1_000]));
}

#[tokio::test]
async fn old_rows_count_against_transaction_mb() {
    let cluster = Cluster::start_with(1, json!({"transaction_mb": 4})).await;
    fill(&cluster).await;
    let refused = cluster.post(1, "/v1/sql", writing("DELETE FROM t WHERE n = 1")).await.expect(413);
    assert!(refused.text.contains("ddb delete --where"), "{}", refused.text);
    assert!(cluster.type_in("delete t --where n=1 --yes -o table", 0).contains("500 rows"));
}

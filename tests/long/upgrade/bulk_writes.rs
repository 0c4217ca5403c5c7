//! Bulk writes beside a node of an earlier which applies them row by row: both refuse the same row with the same
//! error, and reach the same digest.

use serde_json::json;

use super::mixture::{before, cluster_of, verify};
use crate::harness::{Cluster, ddb, eventually};

const NEW_NODE: u64 = 1;
const OLD_NODE: u64 = 2;

/// More rows than a small transaction has, and than the read set of a large one lists.
const ROWS: u64 = 21_000;

const COLUMNS: &str =
    "id INTEGER PRIMARY KEY, parent INT NOT NULL REFERENCES parents ON DELETE CASCADE ON UPDATE CASCADE,
    code TEXT UNIQUE, amount REAL CHECK (amount >= 0), note TEXT DEFAULT 'none', data BLOB";

/// An insert of rows with the ids from `first` to `last`. One of them has this parent, code and amount.
fn insert(first: u64, last: u64, odd: u64, [parent, code, amount]: [&str; 3]) -> String {
    format!(
        "WITH RECURSIVE numbers (n) AS (SELECT {first} UNION ALL SELECT n + 1 FROM numbers WHERE n < {last})
         INSERT INTO items (id, parent, code, amount, data)
         SELECT n, iif(n = {odd}, {parent}, n % 4 + 1), iif(n = {odd}, {code}, iif(n % 7, 'c' || (n * 7919 % 100003), NULL)),
           iif(n = {odd}, {amount}, n / 4.0), iif(n % 3, NULL, CAST('b' || n AS BLOB)) FROM numbers"
    )
}

/// The old node takes much longer for a large transaction, and may refuse requests until it has applied it.
async fn wait_for_old_node(cluster: &Cluster) {
    let has_caught_up = async || (cluster.get(OLD_NODE, "/v1/tables").await.status == 200).then_some(());
    eventually("the old node catches up", has_caught_up).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the program of an earlier release: make upgrade"]
async fn bulk_writes_have_the_errors_and_the_digest_of_an_earlier_release() {
    let before = before();
    // The cluster begins with the edition that all of them know.
    let cluster = cluster_of([&ddb(), &before, &before], NEW_NODE, json!({"election_timeout_ms": 3_000})).await;
    let write = async |node, query: &str| {
        cluster.post(node, "/v1/sql?timeout=19s", json!({"query": query, "write": true})).await
    };
    for kind in ["EXACT", "OFF"] {
        let schema = format!(
            "PRAGMA sqlite_types = {kind}; DROP TABLE IF EXISTS items; DROP TABLE IF EXISTS parents;
             CREATE TABLE parents (id INTEGER PRIMARY KEY); INSERT INTO parents VALUES (1), (2), (3), (4);
             CREATE TABLE items ({COLUMNS}); CREATE INDEX by_parent ON items (parent)"
        );
        write(NEW_NODE, &schema).await.expect(200);
        write(NEW_NODE, &insert(1, ROWS, 0, ["0"; 3])).await.expect(200);
        wait_for_old_node(&cluster).await;

        let odd_rows = [["9", "'x'", "0"], ["NULL", "'x'", "0"], ["1", "'c7919'", "0"], ["1", "'x'", "-1"]];
        let mut refused = odd_rows.map(|odd| insert(ROWS + 1, ROWS + 300, ROWS + 200, odd)).to_vec();
        refused
            .extend([insert(ROWS - 5, ROWS + 5, 0, ["0"; 3]), "UPDATE items SET code = 'same' WHERE id > 900".into()]);
        for query in refused {
            let new = write(NEW_NODE, &query).await;
            let old = write(OLD_NODE, &query).await;
            assert!(new.status >= 400, "{query}");
            assert_eq!((new.status, &new.json["error"]), (old.status, &old.json["error"]), "{query}");
        }

        for query in [
            "UPDATE items SET note = 'changed ' || id, code = 'x' || code",
            "UPDATE parents SET id = 5 WHERE id = 4",
            &format!(
                "PRAGMA sqlite_types = {kind}; CREATE TABLE rebuilt ({COLUMNS}); INSERT INTO rebuilt SELECT * FROM items;
                 DROP TABLE items; ALTER TABLE rebuilt RENAME TO items; CREATE INDEX by_note ON items (note, amount)"
            ),
            "DELETE FROM parents WHERE id <= 2",
        ] {
            write(NEW_NODE, query).await.expect(200);
            wait_for_old_node(&cluster).await;
        }
        assert_eq!(cluster.rows(OLD_NODE, "SELECT count(*) FROM items").await, json!([[ROWS / 2]]));
        verify(&cluster);
    }
}

//! What a node keeps of a statement, while schemas and rights change.

use serde_json::json;

use super::failures::require_logins;
use super::scenario::scenario;
use crate::http::log_out;
use crate::workload::hrana::{BUSY, Stream};

pub(crate) const ALL: [fn(); 3] =
    [a_write_locks_the_tables_of_a_new_trigger, a_statement_follows_renamed_columns, a_statement_ends_with_its_right];

#[test]
fn a_write_locks_the_tables_of_a_new_trigger() {
    scenario(async |cluster| {
        let update = "BEGIN IMMEDIATE; UPDATE a SET n = n + 41 WHERE id = 1";
        cluster.open(1, update).await.run("COMMIT").await;
        cluster.write("CREATE TRIGGER copy AFTER UPDATE ON a BEGIN UPDATE b SET n = NEW.n; END").await;

        let mut holder = cluster.open(1, update).await;
        cluster.open(2, "PRAGMA busy_timeout = 100").await.assert_fails("UPDATE b SET n = 0", BUSY).await;
        holder.run("COMMIT").await;
        assert_eq!(cluster.read("SELECT DISTINCT n FROM b").await, json!([[82]]));
    });
}

#[test]
fn a_statement_follows_renamed_columns() {
    scenario(async |cluster| {
        cluster.write("CREATE TABLE t (id INTEGER PRIMARY KEY, x INT, y INT); INSERT INTO t VALUES (1, 0, 10)").await;
        let statements = "UPDATE t SET x = x + 1; UPDATE t SET x = x + 1; SELECT x FROM t; SELECT x FROM t";
        cluster.open(1, statements).await;
        cluster.write("ALTER TABLE t RENAME x TO z; ALTER TABLE t RENAME y TO x").await;
        assert_eq!(cluster.open(1, "SELECT 1").await.run(statements).await, json!([[12]]));
        assert_eq!(cluster.read("SELECT z, x FROM t").await, json!([[2, 12]]));
    });
}

#[test]
fn a_statement_ends_with_its_right() {
    scenario(async |cluster| {
        let mut client = Stream::new(cluster, 0);
        (client.token, client.node) = (Some(require_logins(cluster).await), Some(1));
        let statements = ["SELECT max(n + 1) FROM b", "UPDATE a SET n = (SELECT max(n + 1) FROM b)"];
        for statement in statements.repeat(2) {
            client.run(statement).await;
        }
        cluster.succeed("PATCH", "/v1/users/app", json!({"revoke": ["read:b"]})).await;
        for statement in statements {
            assert!(client.execute(statement).await.is_err(), "{}", client.report("a revoked right was used"));
        }
        log_out();
    });
}

//! SQL transactions that read many rows, while other clients write through all nodes.

use std::cell::Cell;

use futures::future::join_all;
use serde_json::json;

use crate::harness::{Cluster, eventually};
use crate::workload::{Http, ledger};

async fn cluster_with_rows() -> Cluster {
    let cluster = Cluster::start(3).await;
    let fill = "PRAGMA sqlite_types = OFF; CREATE TABLE t (id TEXT PRIMARY KEY, room INT);
        WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < 1100) INSERT INTO t SELECT x, -x FROM c";
    cluster.commit(1, fill).await;
    cluster
}

#[tokio::test]
async fn a_room_is_booked_once_in_a_large_table() {
    let cluster = cluster_with_rows().await;
    for room in 0..10 {
        let book = format!("INSERT INTO t (room) SELECT {room} WHERE NOT EXISTS (SELECT 1 FROM t WHERE room = {room})");
        join_all((1..=3).map(async |node| cluster.write(node, &book).await.expect(200))).await;
    }
    let counts = cluster.rows(1, "SELECT count(*), count(DISTINCT room) FROM t WHERE room >= 0").await;
    assert_eq!(counts, json!([[10, 10]]));
}

#[tokio::test]
async fn an_index_that_is_rolled_back_or_tried_is_not_waited_for() {
    let cluster = Cluster::start(1).await;
    cluster.commit(1, "CREATE TABLE t (a INT); INSERT INTO t VALUES (1), (1)").await;
    cluster.write(1, "BEGIN; CREATE INDEX i ON t (a); ROLLBACK").await.expect(200);
    let said = crate::scripts::stderr_of(&cluster, "ddb sql --write --dry-run 'CREATE UNIQUE INDEX i ON t (a)'", 0);
    assert!(said.contains("its rows are not checked"), "{said}");
}

#[tokio::test]
async fn a_table_is_rebuilt_without_loss_while_all_nodes_keep_inserting() {
    let cluster = cluster_with_rows().await;
    let (inserted, is_done) = (Cell::new(0), Cell::new(false));
    let insert = async |node: u64| {
        while !is_done.get() {
            cluster.post(node, "/v1/tables/t/rows?timeout=15s", json!({"data": {"room": node}})).await.expect(201);
            inserted.set(inserted.get() + 1);
        }
    };
    let rebuild = async {
        eventually("rows are inserted", async || (inserted.get() > 10).then_some(())).await;
        let statements = "PRAGMA sqlite_types = OFF; CREATE TABLE o (id TEXT PRIMARY KEY, room INT); INSERT INTO o SELECT * FROM t; DROP TABLE t;
            CREATE TABLE t (id TEXT PRIMARY KEY, room INT); INSERT INTO t SELECT * FROM o; DROP TABLE o";
        cluster.commit(2, statements).await;
        is_done.set(true);
    };
    tokio::join!(join_all((1..=3).map(insert)), rebuild);
    assert_eq!(cluster.rows(3, "SELECT count(*) FROM t WHERE room > 0").await, json!([[inserted.get()]]));
}

async fn check_ledger(rounds: u64) {
    let cluster = Cluster::start(3).await;
    ledger::check(&Http { client: cluster.http.clone(), urls: cluster.urls() }, 1, rounds).await.unwrap();
}

#[tokio::test]
#[ignore = "slow"]
async fn generated_ids_are_serializable() {
    check_ledger(25).await;
}

#[tokio::test]
async fn a_few_concurrent_inserts_get_serializable_ids() {
    check_ledger(2).await;
}

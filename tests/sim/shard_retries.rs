//! Retries of writes after the name of their table has passed to other shards.

use std::time::Duration;

use serde_json::{Value, json};

use crate::shard_commands::{send, with_hashed_table};
use crate::workload::Request;

/// A write under a key, and the revision of its first answer.
type Acknowledged = (Request, u64);

async fn write(key: &str, request: Request) -> Acknowledged {
    let request = request.header("idempotency-key", key.into());
    let response = send(1, request.clone()).await;
    assert!(response.is_ok(), "{request}: {response}");
    (request, response.revision())
}

async fn sql(key: &str, query: &str) -> Acknowledged {
    write(key, Request::new("POST", "/v1/sql").json(json!({"query": query, "write": true}))).await
}

async fn create(table: &str, shards: &Value) -> Acknowledged {
    let body = json!({"name": table, "columns": ["id:int", "n:int"], "shards": shards});
    write(&format!("create-{table}"), Request::new("POST", "/v1/tables").json(body)).await
}

/// Writes rows into each shard of `t`.
async fn write_rows() -> Vec<Acknowledged> {
    let mut writes = Vec::new();
    for id in 0..6 {
        let row = json!({"data": {"n": 1}});
        let put = Request::new("PUT", format!("/v1/tables/t/rows/{id}")).json(row.clone());
        writes.push(write(&format!("put-{id}"), put).await);
        writes.push(write(&format!("post-{id}"), Request::new("POST", "/v1/tables/t/rows").json(row)).await);
        writes.push(sql(&format!("sql-{id}"), &format!("REPLACE INTO t VALUES ({id}, 2)")).await);
    }
    writes
}

async fn assert_first_answers(writes: &[Acknowledged]) {
    for ((request, revision), node) in writes.iter().zip([1, 2, 3, 3].into_iter().cycle()) {
        let response = send(node, request.clone()).await;
        assert!(response.is_ok() && response.revision() == *revision, "{request} had {revision}: {response}");
    }
}

async fn assert_empty() {
    assert_eq!(send(1, Request::new("GET", "/v1/tables/t/rows")).await.json["rows"], json!([]));
}

#[test]
fn retries_get_their_first_answers_after_a_drop_or_rename() {
    for change in ["DROP TABLE t", "ALTER TABLE t RENAME TO old"] {
        for shards in [json!([0]), json!([2]), json!([1, 2])] {
            with_hashed_table(|scene| {
                scene.ask("the retries", async move {
                    let mut writes = write_rows().await;
                    writes.push(sql("change", change).await);
                    assert_first_answers(&writes).await;
                    create("t", &shards).await;
                    assert_first_answers(&writes).await;
                    assert_empty().await;
                });
            });
        }
    }
}

#[test]
fn retries_leave_a_table_alone_that_was_renamed_into_place() {
    for shards in [json!([2]), json!([1, 2])] {
        with_hashed_table(|scene| {
            scene.ask("the retries", async move {
                let mut writes = write_rows().await;
                writes.push(create("new", &shards).await);
                writes.push(sql("out", "ALTER TABLE t RENAME TO old").await);
                writes.push(sql("in", "ALTER TABLE new RENAME TO t").await);
                assert_first_answers(&writes).await;
                assert_empty().await;
            });
        });
    }
}

#[test]
fn a_hashed_table_is_dropped_on_full_disks() {
    with_hashed_table(|scene| {
        scene.ask("the writes", write_rows());
        (1..=3).for_each(|node| scene.leave(node, 40 << 20));
        scene.pass(Duration::from_secs(3));
        scene.ask("the drop", async {
            write("drop", Request::new("DELETE", "/v1/tables/t")).await;
            assert_eq!(send(2, Request::new("GET", "/v1/tables/t")).await.code(), "table_not_found");
        });
    });
}

//! Retries of a change by filter, after its rows have changed.

use ddb_model::Thresholds;
use serde_json::json;

use crate::scene::play;
use crate::shard_commands::{send, with_hashed_table};
use crate::workload::{Request, Response};

async fn sql(query: &str) {
    let response = send(1, Request::new("POST", "/v1/sql").json(json!({"query": query, "write": true}))).await;
    assert!(response.is_ok(), "{response}");
}

async fn delete(node: u64, path: &str) -> Response {
    send(node, Request::new("DELETE", path).header("idempotency-key", "key".into())).await
}

#[test]
#[ignore = "slow"]
fn overlapping_deletions_in_different_orders_leave_no_row() {
    Thresholds { batch_rows: 2, ..Thresholds::NONE }.install();
    play(3, |scene| {
        scene.begin();
        let leader = scene.leader();
        scene.ask("the deletions", async move {
            let path = "/v1/tables/tree/rows?all=true";
            sql("PRAGMA sqlite_types = OFF; CREATE TABLE tree (id INTEGER PRIMARY KEY, parent INT REFERENCES tree)")
                .await;
            sql("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 80)
                INSERT INTO tree SELECT i, iif(i = 80, 1, NULL) FROM n")
            .await;
            // Row 1 is last for the first attempt, and first for the retry, which overtakes it on the leader.
            let retry = async {
                while send(leader, Request::new("GET", "/v1/tables/tree/rows/2")).await.is_ok() {}
                let detach = Request::new("PATCH", "/v1/tables/tree/rows/80").json(json!({"data": {"parent": null}}));
                assert!(send(leader, detach).await.is_ok());
                delete(leader, path).await
            };
            let (first, retry) = tokio::join!(delete(leader % 3 + 1, path), retry);
            assert_eq!(first.json["rows"], 80, "{first}");
            assert_eq!(retry.json, first.json);
            assert_eq!(send(1, Request::new("GET", "/v1/tables/tree/rows")).await.json["count"], 0);
        });
    });
}

#[test]
fn misfit_in_a_hashed_table_warns_a_search_and_keeps_a_stored_answer() {
    with_hashed_table(|scene| {
        scene.ask("the retries", async {
            let table = json!({"name": "words", "columns": ["id:int", "s:text"], "shards": [0, 1]});
            assert!(send(1, Request::new("POST", "/v1/tables").json(table)).await.is_ok());
            let path = "/v1/tables/words/rows?filter=s.gt=2020-1-5";
            for id in 0..6 {
                sql(&format!("INSERT INTO words VALUES ({id}, 'a')")).await;
            }
            let first = delete(1, path).await;
            assert_eq!(first.json["rows"], 6, "{first}");
            for id in 0..6 {
                sql(&format!("INSERT INTO words VALUES ({id}, '2030-01-31 10:00:00')")).await;
                assert_eq!(delete(2, path).await.json, first.json);
                let found = send(3, Request::new("GET", path)).await;
                assert!(found.json["warnings"].to_string().contains("cannot compare"), "{found}");
            }
        });
    });
}

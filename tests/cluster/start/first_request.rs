//! Requests that arrive as soon as a new node listens.

use crate::harness::{Cluster, eventually};
use serde_json::json;

#[tokio::test]
async fn first_table_keeps_its_primary_key() {
    let mut cluster = Cluster::prepare(1, json!({}));
    cluster.spawn(1);
    let create = json!({ "query": "CREATE TABLE IF NOT EXISTS t (k INTEGER PRIMARY KEY, b)", "write": true });
    eventually("the table is created", async || {
        cluster.try_request(1, "POST", "/v1/sql", Some(create.clone())).await.ok().filter(|answer| answer.status == 200)
    })
    .await;
    cluster.post(1, "/v1/sql", json!({ "query": "INSERT INTO t (b) VALUES (5)", "write": true })).await.expect(200);
}

//! Costly writes before edition 5, when only the node that proposes them can refuse them.

use serde_json::json;

use super::mixture::{old_cluster, start, stop, verify, wait_for_all};
use crate::harness::ddb;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the program of an earlier release: make upgrade"]
async fn upgraded_node_refuses_a_costly_write_in_a_mixed_cluster() {
    let mut cluster = old_cluster(1, json!({"election_timeout_ms": 1_500})).await;
    cluster.type_in("table create d id:int n:int body", 0);
    let row = json!({"data": {"n": 0, "body": "x".repeat(900_000)}});
    for id in 0..20 {
        cluster.request(1, "PUT", &format!("/v1/tables/d/rows/{id}?timeout=19s"), Some(row.clone())).await.expect(201);
    }
    stop(&mut cluster, 2);
    cluster.before = vec!["env".into(), "DDB_TRANSACTION_MB=32".into()];
    start(&mut cluster, 2, &ddb());
    wait_for_all(&cluster);
    for (rows, status) in [(20, 413), (2, 200)] {
        let updates: Vec<_> =
            (0..rows).map(|id| json!({"update": {"table": "d", "row_id": id, "data": {"n": 1}}})).collect();
        cluster.post(2, "/v1/transactions?timeout=19s", json!({"operations": updates})).await.expect(status);
    }
    assert_eq!(cluster.type_in("search d n=1 --count", 0).trim(), "2");
    verify(&cluster);
}

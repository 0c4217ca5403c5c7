//! Large commits that the nodes prepare while other clients create tables.

use ddb_model::Thresholds;
use serde_json::json;
use tokio::time::Instant;

use super::triggers::PatientNetwork;
use crate::judge::compare;
use crate::scene::play_seed;
use crate::workload::{Request, Transport as _};

async fn write(node: u64, key: &str, request: Request) {
    let response = PatientNetwork.retry(node, &request.header("idempotency-key", key.to_string())).await.unwrap();
    assert!(response.is_ok(), "{key}: {response}");
}

#[test]
#[ignore = "slow"]
pub(crate) fn prepared_commit_equals_ordinary_apply_beside_new_tables() {
    Thresholds { script_rows: 5, record_bytes: 100, ..Thresholds::NONE }.install();
    play_seed(1, 3, |scene| {
        scene.begin();
        for round in 0..10 {
            let difference = scene.ask(&format!("migration {round}"), async move {
                let query = match round {
                    0 => "CREATE TABLE large AS SELECT value FROM json_each('[1,2,3,4,5,6,7,8,9,10,11,12]')",
                    _ => "UPDATE large SET value = value + 1",
                };
                let create_tables = async |client: u64| {
                    for name in (0..10).map(|number| format!("small_{round}_{client}_{number}")) {
                        write(
                            client,
                            &name,
                            Request::new("POST", "/v1/tables").json(json!({"name": name, "columns": ["a"]})),
                        )
                        .await;
                    }
                };
                let (key, migration) = (
                    format!("large-{round}"),
                    Request::new("POST", "/v1/sql").json(json!({"query": query, "write": true})),
                );
                tokio::join!(biased; write(2, &key, migration), create_tables(1), create_tables(2), create_tables(3));
                compare(Instant::now()).await
            });
            assert_eq!(difference, None);
        }
    });
}

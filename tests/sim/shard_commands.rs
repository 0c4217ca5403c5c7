//! Commands with several batches or shards beside a move, and requests to a node that has not learned of the last change.

use std::collections::BTreeSet;
use std::time::Duration;

use ddb_model::Thresholds;
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::mixed::Network;
use crate::run::TICK;
use crate::scene::{Scene, play_seed};
use crate::shard_clients::{CLUSTER, NODES};
use crate::shards::{begin, succeed};
use crate::workload::{Request, Response, Transport as _};
use crate::world::{address, name};

/// Three shards of one node.
const SMALL: Network = Network(3);

const ROWS: usize = 30;

pub(crate) async fn send(node: u64, request: Request) -> Response {
    SMALL.retry(node, &request).await.unwrap()
}

pub(crate) async fn move_to(shards: Value) {
    let request =
        Request::new("POST", "/v1/move?yes=true&timeout=700ms").json(json!({"tables": ["t"], "shards": shards}));
    while let response = send(1, request.clone()).await
        && response.status != 200
    {
        assert!(response.is_ok(), "{response}");
    }
}

/// Sets `n` in all rows; returns the answer, and how many rows have that value.
async fn update_all(node: u64, n: u64) -> (Response, usize) {
    let request = Request::new("PATCH", "/v1/tables/t/rows?all=true").json(json!({"data": {"n": n}}));
    let response = send(node, request.header("idempotency-key", n.to_string())).await;
    (response, count(node, n).await)
}

async fn count(node: u64, n: u64) -> usize {
    let page = send(node, Request::new("GET", format!("/v1/tables/t/rows?filter=n={n}"))).await;
    page.json["rows"].as_array().unwrap().len()
}

pub(crate) fn with_hashed_table(play: impl FnOnce(&mut Scene)) {
    play_seed(1, 3, |scene| {
        scene.shared.shard_size.set(Some(1));
        scene.sim.set_max_message_latency(TICK * 2);
        for shard in 1..3 {
            succeed(scene, 1, "POST", "/v1/shards", json!({"id": shard, "address": address(shard + 1)}));
        }
        succeed(scene, 1, "POST", "/v1/tables", json!({"name": "t", "columns": ["id:int", "n:int"], "shards": [0, 1]}));
        let rows: String = (0..ROWS).map(|id| format!("{id}\n")).collect();
        let import = Request::new("POST", "/v1/tables/t/import").body("text/csv", format!("id\n{rows}"));
        assert!(scene.ask("the rows", send(1, import)).is_ok());
        play(scene);
    });
}

#[test]
#[ignore = "slow"]
fn a_bulk_change_at_the_switch_has_all_rows_or_says_that_it_stopped() {
    with_hashed_table(|scene| {
        scene.ask("the changes", async {
            for n in 0..40 {
                let update = async {
                    sleep(Duration::from_millis(8 * n)).await;
                    update_all(1 + n % 3, n).await
                };
                let ((), (response, changed)) = tokio::join!(move_to(json!([2])), update);
                let is_whole = response.json["rows"] == ROWS && changed == ROWS;
                let has_stopped = response.code() == "table_moved" && !response.is_not_applied();
                assert!(is_whole || has_stopped, "{changed} rows are changed after {response}");
                move_to(json!([0, 1])).await;
            }
        });
    });
}

#[test]
#[ignore = "slow"]
fn an_undo_beside_a_move_reverts_all_rows_or_none() {
    Thresholds { batch_rows: 10, ..Thresholds::NONE }.install();
    with_hashed_table(|scene| {
        scene.ask("the undos", async {
            // The delay closes in on the switch.
            let (mut outcomes, mut delay_ms) = (BTreeSet::new(), 2_048_u64);
            for n in 0..16 {
                let revision = update_all(1, n).await.0.revision();
                let undo = async {
                    sleep(Duration::from_millis(delay_ms)).await;
                    let request = Request::new("POST", "/v1/undo").json(json!({"revision": revision}));
                    // As the client does while the table is closed.
                    loop {
                        let response = send(1, request.clone().header("idempotency-key", format!("undo-{n}"))).await;
                        if response.json["error"]["retryable"] != true {
                            break response;
                        }
                    }
                };
                let ((), undone) = tokio::join!(move_to(if n % 2 == 0 { json!([1, 2]) } else { json!([0, 1]) }), undo);
                let left = count(1, n).await;
                assert_eq!(left, if undone.is_ok() { 0 } else { ROWS }, "after {n} steps: {undone}");
                outcomes.insert(undone.is_ok());
                let step = (1_024 >> n).max(8);
                delay_ms = if undone.is_ok() { delay_ms + step } else { delay_ms.saturating_sub(step) };
            }
            assert_eq!(outcomes.len(), 2, "no undo began on each side of the switch");
        });
    });
}

#[test]
#[ignore = "slow"]
fn a_node_that_lags_changes_the_schema_of_a_new_hashed_table() {
    play_seed(1, NODES, |scene| {
        begin(scene);
        [1, 3].into_iter().for_each(|node| scene.sim.hold(name(node), name(2)));
        succeed(scene, 1, "POST", "/v1/tables", json!({"name": "t", "columns": ["id:int"], "shards": [0, 1]}));
        let alter = Request::new("PATCH", "/v1/tables/t").json(json!({"changes": [{"add": "n:int"}]}));
        let (answered, answer) = tokio::sync::oneshot::channel();
        scene.sim.client("alter", async move {
            _ = answered.send(CLUSTER.retry(2, &alter.header("idempotency-key", "alter".into())).await?);
            Ok(())
        });
        scene.pass(Duration::from_millis(50));
        [1, 3].into_iter().for_each(|node| scene.sim.release(name(node), name(2)));
        let table = scene.ask("the table", async {
            let response = answer.await.unwrap();
            assert!(response.is_ok(), "{response}");
            CLUSTER.get(4, "/v1/tables/t".into()).await.unwrap()
        });
        assert_eq!(table.json["columns"][1]["name"], "n");
    });
}

#[test]
fn undo_of_a_command_that_crossed_a_move_is_refused() {
    with_hashed_table(|scene| {
        scene.ask("the undos", async {
            let put = |id| Request::new("PUT", format!("/v1/tables/t/rows/{id}")).json(json!({"data": {"n": 1}}));
            let undo = |body| send(1, Request::new("POST", "/v1/undo").json(body));
            move_to(json!([0])).await;
            let first = send(1, put(1)).await.revision();
            move_to(json!([1])).await;
            let last = send(1, put(2).header("ddb-command", first.to_string())).await.revision();
            for body in [json!({"revision": first}), json!({"revision": last}), json!({"revision": last, "table": "t"})]
            {
                assert_eq!(undo(body).await.code(), "compacted");
            }
            assert_eq!(count(1, 1).await, 2);
            let part = undo(json!({"from": last, "to": last, "table": "t"})).await;
            assert!(part.is_ok() && part.to_string().contains("before its table moved stays"), "{part}");
        });
    });
}

#[test]
fn a_forwarded_import_keeps_its_formats() {
    with_hashed_table(|scene| {
        scene.ask("the import", async {
            let query = "PRAGMA sqlite_types = EXACT; CREATE TABLE events (id INTEGER PRIMARY KEY, ok BOOLEAN)";
            assert!(
                send(1, Request::new("POST", "/v1/sql").json(json!({"query": query, "write": true}))).await.is_ok()
            );
            let import = Request::new("POST", "/v1/tables/events/import").body("text/csv", "id,ok\n1,true\n");
            let response = send(3, import.header("ddb-formats", "ok=t or f;".into())).await;
            assert!(response.is_ok(), "{response}");
            let row = send(1, Request::new("GET", "/v1/tables/events/rows/1")).await;
            assert_eq!(row.json["data"]["ok"], "t", "{row}");
        });
    });
}

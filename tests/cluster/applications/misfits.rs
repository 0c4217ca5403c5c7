//! What `table show` says that a column holds, the question before a misfit is stored, and retries of refused input.

use serde_json::{Value, json};

use crate::harness::Cluster;
use crate::scripts::{at_home, stdout_of};
use crate::shards::three_shards;
use crate::terminal::Terminal;

const QUESTION: &str = "store this anyway? [y/N]";

fn create_orders(cluster: &Cluster, kind: &str) {
    let sql = format!(
        "-- ddb dump of a test
        PRAGMA sqlite_types = {kind};
        CREATE TABLE orders (id INTEGER PRIMARY KEY, at DATETIME, total DECIMAL, paid_at DATETIME);
        INSERT INTO orders VALUES (1, 1700000000000, 3, NULL)"
    );
    cluster.ddb(&["sql", "--write", "--", &sql]).assert().success();
}

fn terminal(cluster: &Cluster, script: &str) -> Terminal {
    let script = format!("{script}; echo exit $?");
    Terminal::start("sh", &["-c", &script], |command| at_home(command, cluster))
}

fn assert_profiles(cluster: &Cluster) {
    let table: Value = serde_json::from_str(&stdout_of(cluster, "ddb table show orders -o json")).expect("JSON");
    let time = |name: &str| json!({"column": name, "description": "time, as numbers", "format": "numbers"});
    assert_eq!(table["profiles"], json!([time("at"), {"column": "total", "description": "number"}, time("paid_at")]));
}

/// Declines the question of a command that stores `4,50`, and then accepts it.
fn assert_asks(cluster: &Cluster, command: &str, question: &str) {
    for (answer, exit, count) in [("n\r", "exit 2", "0"), ("y\r", "exit 0", "1")] {
        let mut terminal = terminal(cluster, command);
        terminal.wait_for("declared as DECIMAL");
        terminal.wait_for(question);
        terminal.type_keys(answer);
        terminal.wait_for(exit);
        terminal.wait_for_end();
        let reset = stdout_of(cluster, "ddb update orders --where total.prefix=4, total=3 --yes -o json");
        assert_eq!(serde_json::from_str::<Value>(&reset).expect("JSON")["rows"].to_string(), count, "{command}");
    }
}

async fn assert_stored_answer_precedes_refusal(cluster: &Cluster) {
    let send = async |key: &str, at: u64| {
        let headers = [("idempotency-key", key), ("prefer", "handling=strict")];
        let body = json!({"data": {"at": at}});
        cluster.send(1, "PATCH", "/v1/tables/orders/rows/1", &headers, Some(body)).await.expect("an answer")
    };
    let first = send("first", 1_800_000_000_000).await.expect(200).json;
    cluster.type_in("update orders 1 at=2024-01-01T10:00:00Z", 0);
    assert_eq!(send("other", 1_800_000_000_000).await.json["error"]["code"], "type_mismatch");
    assert_eq!(send("first", 1_800_000_000_000).await.json, first);
    assert_eq!(send("first", 1_900_000_000_000).await.json["error"]["code"], "idempotency_key_reused");
}

#[tokio::test]
async fn table_show_says_what_columns_hold() {
    let cluster = Cluster::start(1).await;
    create_orders(&cluster, "EXACT");
    assert_profiles(&cluster);
    let mut shown = terminal(&cluster, "ddb table show orders");
    shown.wait_for("time, as numbers");
    shown.wait_for_end();
    assert!(!stdout_of(&cluster, "ddb table show orders; ddb table show orders -o csv").contains("as numbers"));
    assert!(cluster.get(1, "/v1/tables/orders").await.json["profiles"].is_null());
}

#[tokio::test]
async fn table_list_shows_a_person_declared_types_and_kinds() {
    let cluster = Cluster::start(1).await;
    create_orders(&cluster, "EXACT");
    let mut shown = terminal(&cluster, "COLUMNS=200 ddb table list");
    shown.wait_for("at:DATETIME total:DECIMAL");
    shown.wait_for("exact");
    shown.wait_for_end();
    let piped = stdout_of(&cluster, "ddb table list -o table; ddb table list -o csv");
    assert!(piped.contains("at:variant") && !piped.contains("DATETIME") && !piped.contains("kind"), "{piped}");
}

#[tokio::test]
async fn terminal_asks_before_a_misfit_unless_told_not_to() {
    let cluster = Cluster::start(1).await;
    create_orders(&cluster, "EXACT");
    assert_asks(&cluster, "ddb update orders 1 total=4,50", QUESTION);
    for form in ["CI=1 {}", "{} --yes", "{} </dev/null", "ddb txn -- {}"] {
        let mut terminal = terminal(&cluster, &form.replace("{}", "ddb update orders 1 total=4,50"));
        terminal.wait_for("declared as DECIMAL");
        terminal.wait_for("exit 0");
        terminal.wait_for_end();
    }
}

#[tokio::test]
async fn stored_answer_precedes_a_refusal_of_input() {
    let cluster = Cluster::start(1).await;
    create_orders(&cluster, "EXACT");
    assert_stored_answer_precedes_refusal(&cluster).await;
    // The write turns the value into a number, which its own condition cannot be compared with.
    cluster.type_in("update orders 1 total=a", 0);
    let body = json!({
        "conditions": [{"table": "orders", "row_id": "1", "filter": ["total.lt=b"]}],
        "operations": [{"update": {"table": "orders", "row_id": "1", "data": {"total": 5}}}],
    });
    let send = async |key: &str| {
        cluster.send(1, "POST", "/v1/transactions", &[("idempotency-key", key)], Some(body.clone())).await.unwrap()
    };
    let first = send("condition").await.expect(200).json;
    assert_eq!(send("new").await.json["error"]["settled"], false);
    assert_eq!(send("condition").await.json["revision"], first["revision"]);
}

#[tokio::test]
async fn stored_answer_precedes_a_refusal_of_a_filter() {
    let cluster = Cluster::start(1).await;
    let sql = "CREATE TABLE t (id INTEGER PRIMARY KEY, at DATETIME); INSERT INTO t VALUES (1, '2017-07-14')";
    cluster.ddb(&["sql", "--write", sql]).assert().success();
    let send = async |key: &str| {
        cluster
            .send(1, "DELETE", "/v1/tables/t/rows?filter=at.lt=now", &[("idempotency-key", key)], None)
            .await
            .unwrap()
    };
    let first = send("first").await.expect(200).json;
    assert_eq!(first["rows"], 1);
    cluster.type_in("insert t 2 at=7", 0);
    assert_eq!(send("other").await.json["error"]["code"], "type_mismatch");
    assert_eq!(send("first").await.json, first);
}

#[tokio::test]
#[ignore = "slow"]
async fn every_write_asks_before_a_misfit_in_any_shard() {
    let shards = three_shards().await;
    let cluster = &shards[0];
    create_orders(cluster, "ON");
    cluster.type_in("table move orders --shards 1 --yes", 0);
    assert_profiles(cluster);
    let line = r#"{"update":{"table":"orders","row_id":"1","data":{"total":"4,50"}}}"#;
    std::fs::write(cluster.path().join("change.jsonl"), line).unwrap();
    for command in [
        "ddb insert orders 2 total=4,50",
        "ddb insert orders 2 total=4,50 --upsert",
        "ddb insert orders --generate-id total=4,50",
        "ddb update orders 9 total=4,50 --upsert",
        "ddb update orders 1 total=4,50 --if total=3",
        "ddb update orders --all --limit 1 total=4,50",
        "ddb txn -f change.jsonl",
    ] {
        assert_asks(cluster, command, QUESTION);
    }
    assert_asks(cluster, "ddb update orders --where id=1 total=4,50", "update 1 row of orders? [y/N]");
    cluster.type_in("table move orders --shards 1,2 --yes", 0);
    assert_profiles(cluster);
    assert_stored_answer_precedes_refusal(cluster).await;
}

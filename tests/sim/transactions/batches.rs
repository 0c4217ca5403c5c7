//! Batches that are whole transactions give the results of their statements one by one.

use serde_json::{Value, json};

use super::scenario::{PROMPT, scenario, timed};
use crate::workload::hrana::BUSY;

fn split(script: &str) -> Vec<String> {
    script.split("; ").map(String::from).collect()
}

#[test]
fn script_has_the_results_of_single_steps() {
    let counts = "SELECT changes(), last_insert_rowid()";
    let script = format!(
        "BEGIN; {counts}; INSERT INTO T (n) VALUES (5), (6); {counts}; UPDATE T SET n = n + 1 RETURNING n; {counts}; SELECT sum(n) FROM T; COMMIT; {counts}"
    );
    scenario(async move |cluster| {
        let mut client = cluster.open(1, "INSERT INTO a VALUES (7, 7)").await;
        let mut other = cluster.open(1, "INSERT INTO b VALUES (7, 7)").await;
        for script in [script.clone(), script.replace("SELECT sum(n) FROM T", "UPDATE T SET id = 1")] {
            let steps = |table| -> Vec<Value> {
                split(&script.replace(" T", table)).iter().map(|sql| json!({"stmt": {"sql": sql}})).collect()
            };
            let batch = client.request(json!({"type": "batch", "batch": {"steps": steps(" a")}})).await.unwrap();
            for (index, step) in steps(" b").iter().enumerate() {
                let single = other.request(json!({"type": "execute", "stmt": step["stmt"]})).await.unwrap_or_default();
                for field in ["cols", "rows", "affected_row_count", "last_insert_rowid", "rows_written"] {
                    assert_eq!(batch["step_results"][index][field], single[field], "{field} of {step}");
                }
            }
            assert!(batch["step_results"][4]["rows_read"].as_u64() >= Some(5));
        }
    });
}

#[test]
fn batch_waits_only_for_its_own_tables_and_until_its_timeout() {
    scenario(async |cluster| {
        let _holder = cluster.open(2, "BEGIN IMMEDIATE; UPDATE a SET n = 1").await;
        let mut client = cluster.open(1, "PRAGMA busy_timeout = 600").await;
        client.batch(&split("BEGIN IMMEDIATE; UPDATE b SET n = 4; COMMIT")).await.unwrap();
        let both = split("BEGIN IMMEDIATE; DELETE FROM b; DELETE FROM a; COMMIT");
        let time = timed(async { assert_eq!(client.batch(&both).await.unwrap_err().code, BUSY) }).await;
        assert!((600..600 + PROMPT).contains(&time), "{time} ms");
        assert_eq!(client.run("SELECT sum(n) FROM b").await, json!([[8]]));
    });
}

#[test]
fn queue_that_is_drained_finds_rows_that_come_back() {
    scenario(async |cluster| {
        cluster
            .write("WITH s(i) AS (SELECT 3 UNION ALL SELECT i + 1 FROM s LIMIT 97) INSERT INTO a SELECT i, 0 FROM s")
            .await;
        let mut client = cluster.open(1, "BEGIN IMMEDIATE").await;
        for (write, first) in [
            ("DELETE FROM a WHERE id < 40", 40),
            ("SAVEPOINT s; DELETE FROM a WHERE id < 80", 80),
            ("ROLLBACK TO s", 40),
            ("INSERT INTO a VALUES (20, 0)", 20),
            ("DELETE FROM a WHERE id = 20", 40),
        ] {
            assert_eq!(client.run(&format!("{write}; SELECT min(id) FROM a")).await, json!([[first]]));
        }
    });
}

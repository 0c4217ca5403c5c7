//! Law L10: a value that was written to a column finds its row again, by a filter, a literal and a parameter. And numbers
//! from the shell that would select the wrong rows as texts.

use ddb_model::ColumnType;
use serde_json::{Value, json};

use crate::harness::Cluster;
use crate::scripts::{stderr_of, stdout_of};
use crate::shards::three_shards;

/// Spellings of one value or of several, and last a value that equals none of them.
fn spellings(kind: ColumnType) -> &'static [&'static str] {
    match kind {
        ColumnType::Any | ColumnType::Text => &["7", "007", "1.50", "1e20", "true", "O'Brien", " a, b", "", "other"],
        ColumnType::Int => &["7", "007", "+7", " 7 ", "7.0", "-9223372036854775807", "99"],
        ColumnType::Float => &["0.1", ".5", " 1e20", "7", "-2.50", "0.30000000000000004", "99"],
        ColumnType::Decimal(_) => &["12345", "12.50", " 0.1", "-3.0", "99"],
        ColumnType::Bool => &["true", "TRUE", "t", "Yes", "y", "1", "no"],
        ColumnType::Json => &[r#"{"a": 1}"#, "[1, 2.50]", r#""\u00e9""#, "true", "5", "1.50", "99"],
        ColumnType::Variant | ColumnType::Exact(_) => {
            &["7", "007", " 1.50", "1e20", "true", "2024-06-01 10:00", "", "other"]
        }
        ColumnType::Bytes => &["YWJj", "/w==", "b3RoZXI="],
        ColumnType::Date => &["2024-06-01", "2024-06-01 00:00:00", "2024-06-01T00:00:00.000Z", "1999-01-01"],
        ColumnType::Timestamp => &[
            "2024-06-01T10:00:00+02:00",
            "2024-06-01 10:00:00.000 +00:00",
            "2024-06-01 10:00+02",
            "2024-06-01 9:30:00 PM",
            "2024-06-01 10:00:00 UTC",
            "2024-06-01",
            "1600000000123",
            "0",
            "1999-01-01",
        ],
    }
}

async fn sql(cluster: &Cluster, query: &str, params: Value) -> Value {
    let answer = cluster.post(1, "/v1/sql", json!({"query": query, "params": params, "write": true})).await;
    assert_eq!(answer.status, 200, "{query} {params}: {}", answer.text);
    answer.json["rows"].clone()
}

/// The ways to give a word to SQL: an expression, and its parameters.
fn in_sql(word: &str) -> Vec<(String, Value)> {
    let mut forms = vec![(format!("'{}'", word.replace('\'', "''")), json!([])), ("?1".into(), json!([word]))];
    if let Ok(number @ Value::Number(_)) = serde_json::from_str(word) {
        forms.extend([(word.into(), json!([])), ("?1".into(), json!([number]))]);
    }
    forms
}

#[tokio::test]
#[ignore = "slow"]
async fn every_spelling_of_every_type_finds_its_row() {
    let cluster = Cluster::start(1).await;
    for (name, kind) in ColumnType::NAMES {
        let (table, (other, words)) = (format!("t_{name}"), spellings(kind).split_last().unwrap());
        let index = if kind.may_be_indexed() { ":unique" } else { "" };
        cluster.type_in(&format!("table create {table} id:int v:{name} w:{name}{index} n:int"), 0);
        cluster.type_in(&format!("insert {table} 2 v={other} w={other}"), 0);
        let finds = async |(value, params): &(String, Value)| {
            let ids = |condition: &str| format!("(SELECT group_concat(id) FROM {table} WHERE {condition})");
            let query = format!("SELECT {}, {}, {}", ids("v = #"), ids("w IN (#)"), ids("# <> v")).replace('#', value);
            assert_eq!(sql(&cluster, &query, params.clone()).await, json!([["1", "1", "2"]]), "{query} {params}");
        };
        for word in words {
            for form in in_sql(word) {
                sql(&cluster, &format!("REPLACE INTO {table} (id, v, w) VALUES (1, {0}, {0})", form.0), form.1.clone())
                    .await;
                finds(&form).await;
            }
            let (v, w) = (format!("v={word}"), format!("w={word}"));
            cluster.ddb(&["update", &table, "1", &v, &w]).assert().success();
            cluster.ddb(&["search", &table, &v, &w, "--keys-only"]).assert().success().stdout("1\n");
            // In the shell, bytes are written as base64.
            for form in in_sql(word).iter().take(2).filter(|_| kind != ColumnType::Bytes) {
                finds(form).await;
            }
        }
    }
}

#[tokio::test]
async fn every_use_of_a_filter_takes_the_spellings_of_writes() {
    let cluster = Cluster::start(1).await;
    let script = "ddb -q table create t id:int paid:bool at:timestamp n:int:default=0
        ddb -q insert t 1 paid=yes at=1600000000000; ddb -q insert t 2 paid=no at=2030-01-01
        ddb -q update t 1 --if paid=yes n+=1
        ddb -q update t --where at.lt=1750000000000 --yes n+=1
        ddb update t --where paid.in=y,t --limit 1 --returning n -o raw n+=1
        ddb export t at.ge=2024-06-01 -o csv | cut -d, -f1
        ddb -q wait t paid=no >/dev/null";
    assert_eq!(stdout_of(&cluster, script), "3\nid\n2\n");
}

#[tokio::test]
#[ignore = "slow"]
async fn a_hashed_table_refuses_a_bound_on_ids_before_any_shard_has_written() {
    let shards = three_shards().await;
    let cluster = &shards[0];
    for chosen in ["0,1,2", "0,1", "1,2"] {
        let insert = "for id in 3000 3001 3002 3003 2024-01-05; do ddb insert s $id; done";
        stdout_of(cluster, &format!("ddb table create s id age --shards {chosen}; {insert}"));
        for command in ["delete s --where id.ge=2025 --yes", "update s --where id.gt=2025 --yes age=0"] {
            assert!(stderr_of(cluster, &format!("ddb {command}"), 8).contains("row 2024-01-05 "), "{command}");
        }
        assert_eq!(stdout_of(cluster, "ddb search s age.null=true --count; ddb -q table drop s --yes"), "5\n");
    }
}

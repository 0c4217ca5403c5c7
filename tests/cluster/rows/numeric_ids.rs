//! For any mix of untyped ids, every way to read a table gives one order: integers first in a new table, and that of
//! texts in a table of release 0.7.

use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use crate::harness::Cluster;
use crate::scripts::{stderr_of, stdout_of};
use crate::shards::three_shards;

/// A backup that release 0.7 has made of the empty table `old`, with the columns `id` and `n:int`.
const OLD_BACKUP: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/data/formats/untyped-ids-0.7.ddb");

const TEXTS: [&str; 12] =
    ["007", "-0", "+7", "1.5", "1a", "-", "s7", "é", "2024-01-05", "7/1", "9223372036854775808", "#1"];

/// Distinct ids, sorted as texts.
fn some_ids(seed: u64) -> Vec<String> {
    let mut rng = SmallRng::seed_from_u64(seed);
    let mut id = || match rng.random_range(0..8) {
        0..3 => rng.random_range(-20..200).to_string(),
        3 => (rng.random::<i64>() >> rng.random_range(0..64)).to_string(),
        4 => [i64::MIN, -1, 0, i64::MAX].choose(&mut rng).expect("a choice").to_string(),
        _ => TEXTS.choose(&mut rng).expect("a choice").to_string(),
    };
    (0..24).map(|_| id()).collect::<std::collections::BTreeSet<_>>().into_iter().collect()
}

fn with_integers_first(ids: &[String]) -> Vec<String> {
    let mut ids = ids.to_vec();
    ids.sort_by_key(|id| id.parse::<i64>().ok().filter(|number| number.to_string() == *id).ok_or(id.clone()));
    ids
}

async fn fill(cluster: &Cluster, table: &str, ids: &[String]) {
    let lines: String = ids.iter().map(|id| format!("{}\n", json!({"id": id, "n": 1}))).collect();
    cluster.pipe(&format!("import {table} - --format jsonl"), lines).success();
}

async fn search(cluster: &Cluster, table: &str, query: &str, filter: &str) -> Vec<String> {
    let filter: String = filter.bytes().map(|byte| format!("%{byte:02X}")).collect();
    let path = format!("/v1/tables/{table}/rows?{query}&filter={filter}");
    let rows = if query.contains("limit=4") {
        cluster.all_pages(1, &path).await
    } else {
        cluster.get(1, &path).await.expect(200).json["rows"].as_array().expect("rows").clone()
    };
    rows.iter().map(|row| row["row_id"].as_str().expect("a text").into()).collect()
}

async fn select(cluster: &Cluster, query: &str, params: Value) -> Vec<String> {
    let answer = cluster.post(1, "/v1/sql", json!({"query": query, "params": params})).await.expect(200);
    let values = answer.json["rows"].as_array().expect("a list").iter().flat_map(|row| row.as_array().expect("a list"));
    values.map(|id| id.as_str().expect("a text").into()).collect()
}

async fn check_order(cluster: &Cluster, table: &str, ids: &[String]) {
    let reversed: Vec<String> = ids.iter().rev().cloned().collect();
    for (order, expected) in [("id", ids), ("-id", &reversed), ("n,-id", &reversed), ("-n", ids)] {
        assert_eq!(search(cluster, table, &format!("limit=4&order={order}"), "n=1").await, expected, "{table} {order}");
    }
    for prefix in ["1", "-", "7", "0"] {
        let expected: Vec<String> = ids.iter().filter(|id| id.starts_with(prefix)).cloned().collect();
        assert_eq!(search(cluster, table, "limit=4", &format!("id.prefix={prefix}")).await, expected, "{table}");
    }
    for (page, expected) in ids.chunks(5).enumerate() {
        let last = if page == 0 { "" } else { &ids[5 * page - 1] };
        assert_eq!(search(cluster, table, "limit=5", &format!("id.gt={last}")).await, expected, "{table} {last}");
        let query = format!("SELECT id FROM {table} WHERE id > ? ORDER BY id LIMIT 5");
        assert_eq!(select(cluster, &query, json!([last])).await, expected, "{table} {last}");
        let query = format!("SELECT id FROM {table} WHERE id < '{last}' AND n = 1 ORDER BY id DESC");
        assert_eq!(select(cluster, &query, json!([])).await, reversed[ids.len() + 1 - (5 * page).max(1)..], "{query}");
    }
    for filter in ["", "WHERE n = 1"] {
        let ends = select(cluster, &format!("SELECT min(id), max(id) FROM {table} {filter}"), json!([])).await;
        assert_eq!(ends, [&*ids[0], &reversed[0]], "{table}");
    }
    let exported = cluster.ok(&["export", table, "-o", "csv"]);
    assert_eq!(exported.lines().skip(1).map(|line| line.trim_end_matches(",1")).collect::<Vec<_>>(), ids, "{table}");
}

/// The edition that the backup of a table names.
fn back_up(cluster: &Cluster, table: &str) -> Value {
    stdout_of(cluster, &format!("rm -f {table}.ddb; ddb backup {table}.ddb --table {table}"));
    let file = std::fs::read(cluster.path().join(format!("{table}.ddb"))).expect("a backup");
    serde_json::from_slice::<Value>(file.split(|byte| *byte == b'\n').next().expect("a line")).expect("a header")["edition"].clone()
}

async fn check_seeds(seeds: std::ops::Range<u64>) {
    let cluster = Cluster::start(1).await;
    for seed in seeds {
        let texts = some_ids(seed);
        cluster.create_table("new", &["id", "n:int"]).await;
        cluster.ok(&["restore", OLD_BACKUP, "--table", "old"]);
        for (table, ids, edition) in [("new", with_integers_first(&texts), 8), ("old", texts.clone(), 7)] {
            fill(&cluster, table, &texts).await;
            if seed % 2 == 1 {
                cluster.commit(1, &format!("CREATE INDEX by_{table} ON {table} (n)")).await;
            }
            check_order(&cluster, table, &ids).await;
            assert_eq!(back_up(&cluster, table), edition);
            let copies = format!(
                "ddb dump --table {table} >dump.sql; ddb -q table drop {table} --yes; ddb -q import --all dump.sql
                 ddb search {table} --keys-only; ddb -q restore {table}.ddb --table {table} --replace --yes
                 ddb search {table} --keys-only; ddb -q table drop {table} --yes"
            );
            assert_eq!(stdout_of(&cluster, &copies), (ids.join("\n") + "\n").repeat(2), "seed {seed}");
        }
    }
}

#[tokio::test]
async fn all_reads_of_untyped_ids_agree() {
    check_seeds(0..1).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn all_reads_of_untyped_ids_agree_for_more_seeds() {
    check_seeds(1..5).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn untyped_ids_keep_their_order_in_hashed_and_moved_tables() {
    let shards = three_shards().await;
    let cluster = &shards[0];
    let texts = some_ids(5);
    cluster.type_in("table create new id n:int --shards 0,1,2", 0);
    cluster.ok(&["restore", OLD_BACKUP, "--table", "old"]);
    for (table, ids) in [("new", with_integers_first(&texts)), ("old", texts.clone())] {
        fill(cluster, table, &texts).await;
        check_order(cluster, table, &ids).await;
        for target in ["2", "0,1"] {
            cluster.type_in(&format!("table move {table} --shards {target} --yes"), 0);
            check_order(cluster, table, &ids).await;
        }
        // Each id is found in the shard of its text.
        for id in &ids {
            assert_eq!(search(cluster, table, "limit=5", &format!("id={id}")).await, [id.as_str()]);
        }
    }
}

#[tokio::test]
async fn a_write_takes_no_row_only_for_the_order_of_untyped_ids() {
    let cluster = Cluster::start(1).await;
    cluster.ok(&["restore", OLD_BACKUP, "--table", "old"]);
    cluster.create_table("new", &["id", "n:int"]).await;
    for table in ["old", "new"] {
        fill(&cluster, table, &["1", "2", "10", "s7", "2024-01-05"].map(String::from)).await;
    }
    for limit in ["--yes", "--limit 3"] {
        assert!(stderr_of(&cluster, &format!("ddb delete old --where id.lt=3 {limit}"), 8).contains("row 10 "));
        let refusal = stderr_of(&cluster, &format!("ddb delete new --where id.ge=2025 {limit}"), 8);
        assert!(refusal.contains("row 2024-01-05 "), "{refusal}");
    }
    for command in ["search old id.lt=3", "export old id.gt=0", "delete old --where id.lt=3 --dry-run"] {
        let warning = stderr_of(&cluster, &format!("ddb -q {command}"), 0);
        assert_eq!(warning.matches("compared as text").count(), 1, "{command}: {warning}");
    }
    assert!(
        stderr_of(&cluster, "ddb sql --write 'DELETE FROM old WHERE id < 3 OR id IS NULL' --dry-run", 0)
            .contains("CAST")
    );
    let deleted = cluster.request(1, "DELETE", "/v1/tables/new/rows?filter=id.lt=3", None).await.expect(200);
    let script = format!(
        "ddb search new --keys-only; ddb -q undo {} --yes; ddb search new id.lt=3 --keys-only 2>&1",
        deleted.json["revision"]
    );
    assert_eq!(stdout_of(&cluster, &script), "10\n2024-01-05\ns7\n1\n2\n");
}

//! A filter means the same whichever other rows exist. Adding rows never changes which of the earlier ones it selects,
//! unless it refuses or warns with or without them. On a `TEXT`, and with a number on an `INTEGER`, it does neither.
//!
//! Each table has its values twice, in `v` without an index and in `w` with one. `SEED` is the first seed, and `SEEDS`
//! their number.

use std::collections::BTreeSet;

use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::Value;

use crate::harness::Cluster;

/// Rows from this number on are added later.
const FIRST_ADDED: u64 = 100;

const SECONDS: &[&str] = &["1500000000", "1772323200", "3900000000", "0", "-500000000", "50000000"];
const MILLIS: &[&str] = &["1500000000000", "1772323200000", "3900000000000", "-500000000000"];
const EITHER_UNIT: &[&str] = &["253402300799", "253402318799", "50000000000", "-50000000000"];
const NEVER: &[&str] = &["9223372036854775807", "253402300799999"];
const SIZES: &[&str] = &["7", "-1", "10737418240", "2000000000000", "NULL"];
const TIMES: &[&str] = &["'2026-03-01 00:00:00'", "'2017-07-14T02:40:00Z'", "'2031-09-09 18:00:00'", "'2026-02-28'"];
const WORDS: &[&str] = &["'Apples'", "'Zebra'", "'never'", "''", "'1.2.3'", "'2026-02-18 05:20:54 +0100 CET'"];
const CLOCKS: &[&str] = &["'23:30:00'", "'24:30:00'", "'09:00'", "'100:15:00'", "'2000-01-01 10:00:00'"];
const BOOLEANS: &[&str] = &["1", "0"];
const BOOLEAN_TEXTS: &[&str] = &["'t'", "'f'", "'true'", "'Y'"];

const NUMBER_BOUNDS: &[&str] = &["0", "1772323200", "1772323200000", "10737418240", "253402300799"];
const TIME_BOUNDS: &[&str] = &["now", "-30d", "2026-03-01", "1975-01-01", "1960-01-01", "2031-09-09T06", "2026-02-31"];
const TEXT_BOUNDS: &[&str] =
    &["M", "2026-03-01", "2026-03-01T05:00:00Z", "2026-04-31", "2026-01~", "2030", "1.5.0", ""];

#[derive(Clone, Copy, PartialEq, PartialOrd, Debug)]
enum Kind {
    Own,
    SqliteTypes,
    Exact,
}

struct Column {
    declared: &'static str,
    /// Groups of like values, each with the first kind of table that stores them.
    values: &'static [(Kind, &'static [&'static str])],
    /// The words that are taken as they are typed.
    plain_words: &'static [&'static str],
    other_words: &'static [&'static [&'static str]],
}

const COLUMNS: [Column; 5] = {
    use Kind::{Exact, Own, SqliteTypes};
    [
        Column {
            declared: "TEXT",
            values: &[(Own, TIMES), (Own, WORDS), (Own, CLOCKS)],
            plain_words: TEXT_BOUNDS,
            other_words: &[&["2026-1-5", "30d", "now"]],
        },
        Column {
            declared: "INTEGER",
            values: &[(Own, SECONDS), (Own, MILLIS), (Own, EITHER_UNIT), (Own, NEVER), (Own, SIZES), (Exact, WORDS)],
            plain_words: NUMBER_BOUNDS,
            other_words: &[TIME_BOUNDS],
        },
        Column {
            declared: "DATETIME",
            values: &[
                (Own, TIMES),
                (SqliteTypes, SECONDS),
                (SqliteTypes, MILLIS),
                (SqliteTypes, EITHER_UNIT),
                (SqliteTypes, NEVER),
                (SqliteTypes, WORDS),
            ],
            plain_words: &[],
            other_words: &[TIME_BOUNDS, TIME_BOUNDS, NUMBER_BOUNDS],
        },
        Column {
            declared: "TIME",
            values: &[(Own, CLOCKS), (Own, WORDS)],
            plain_words: &[],
            other_words: &[&["23:00:00", "9:00", "25:00", "100:15"]],
        },
        Column {
            declared: "BOOLEAN",
            values: &[(Own, BOOLEANS), (Exact, BOOLEAN_TEXTS)],
            plain_words: &[],
            other_words: &[&["true", "false", "Y", "1"]],
        },
    ]
};

/// What a search and the dry run of a deletion have said about one filter.
#[derive(Debug)]
struct Outcome {
    /// Among the first rows; `None` if the search is refused.
    selected: Option<BTreeSet<u64>>,
    search_objects: bool,
    write_objects: bool,
}

async fn outcome(cluster: &Cluster, table: &str, filter: &str) -> Outcome {
    let path = format!("/v1/tables/{table}/rows?filter={filter}");
    let search = cluster.get(1, &path).await;
    let write = cluster.request(1, "DELETE", &format!("{path}&dry_run=true"), None).await;
    let objects = |json: &Value| {
        assert!(json["error"].is_null() || json["error"]["code"] == "type_mismatch", "{path}: {json}");
        !json["error"].is_null() || !json["warnings"].is_null()
    };
    if write.status == 200 {
        assert_eq!(write.json["rows"], search.json["count"], "{path}: a write takes the rows of a search");
    }
    let numbers = |rows: &Vec<Value>| {
        let numbers = rows.iter().filter_map(|row| row["data"]["n"].as_u64());
        numbers.filter(|number| *number < FIRST_ADDED).collect()
    };
    Outcome {
        selected: search.json["rows"].as_array().map(numbers),
        search_objects: objects(&search.json),
        write_objects: objects(&write.json),
    }
}

/// An insert of `count` rows. They are mostly alike, so that they can outvote the others.
fn insert(rng: &mut SmallRng, table: &str, groups: &[&[&str]], first: u64, count: u64) -> String {
    let usual = *groups.choose(rng).expect("a group");
    let row = |number: u64| {
        let group = if rng.random_bool(0.75) { usual } else { *groups.choose(rng).expect("a group") };
        let value = group.choose(rng).expect("a value");
        format!("({number}, {number}, {value}, {value})")
    };
    format!("INSERT INTO {table} VALUES {}", Vec::from_iter((first..first + count).map(row)).join(", "))
}

/// Tries filters on a new table. Returns how many were compared without an objection.
async fn check_table(cluster: &Cluster, rng: &mut SmallRng, table: &str, kind: Kind) -> usize {
    let column = &COLUMNS[*[0, 1, 1, 2, 2, 2, 3, 4].choose(rng).expect("a column")];
    let pragma = ["OFF", "ON", "EXACT"][kind as usize];
    let key = if kind == Kind::Exact { ["INTEGER PRIMARY KEY", "TEXT PRIMARY KEY", "INT"].choose(rng) } else { None };
    let key = key.unwrap_or(&"INTEGER PRIMARY KEY");
    let declared = column.declared;
    let create = format!(
        "-- ddb dump of a test\nPRAGMA sqlite_types = {pragma}; CREATE TABLE {table} (id {key}, n INT, v {declared}, w {declared});
        CREATE INDEX {table}_w ON {table} (w)"
    );
    let groups: Vec<&[&str]> = column.values.iter().filter(|(first, _)| *first <= kind).map(|own| own.1).collect();
    let first_rows = insert(rng, table, &groups, 1, 4);
    cluster.commit(1, &format!("{create}; {first_rows}")).await;
    let mut filters = Vec::new();
    for _ in 0..4 {
        let is_plain = !column.plain_words.is_empty() && rng.random();
        let words = if is_plain { column.plain_words } else { *column.other_words.choose(rng).expect("words") };
        let operator = [".lt=", ".le=", ".gt=", ".ge=", "=", "!="].choose(rng).expect("an operator");
        filters.push((format!("{operator}{}", words.choose(rng).expect("a word")), is_plain));
    }
    let outcomes = async || {
        let mut all = Vec::new();
        for (test, _) in &filters {
            all.push([
                outcome(cluster, table, &format!("v{test}")).await,
                outcome(cluster, table, &format!("w{test}")).await,
            ]);
        }
        all
    };
    let before = outcomes().await;
    let count = *[1, 3, 20].choose(rng).expect("a count");
    let added_rows = insert(rng, table, &groups, FIRST_ADDED, count);
    cluster.commit(1, &added_rows).await;
    let after = outcomes().await;
    let mut compared = 0;
    for (((test, is_plain), before), after) in filters.iter().zip(&before).zip(&after) {
        let case = format!("{test}\n{create};\n{first_rows};\n{added_rows}\nbefore: {before:?}\nafter: {after:?}");
        for [scanned, indexed] in [before, after] {
            assert_eq!(scanned.selected, indexed.selected, "an index changes no result: {case}");
        }
        for (before, after) in before.iter().zip(after) {
            let search_objects = before.search_objects || after.search_objects;
            let write_objects = before.write_objects || after.write_objects;
            assert!(!(*is_plain && (search_objects || write_objects)), "what fits is taken as typed: {case}");
            if !(search_objects && write_objects) {
                assert_eq!(before.selected, after.selected, "other rows have changed its meaning: {case}");
                compared += 1;
            }
        }
    }
    compared
}

async fn check(cluster: &Cluster, first_seed: u64, seeds: u64) {
    let setting = |name: &str, default| std::env::var(name).map_or(default, |value| value.parse().expect("a number"));
    let seeds = setting("SEEDS", seeds);
    let mut compared = 0;
    for seed in (setting("SEED", first_seed)..).take(seeds as usize) {
        let kind = [Kind::Exact, Kind::SqliteTypes, Kind::Exact, Kind::Own][seed as usize % 4];
        compared += check_table(cluster, &mut SmallRng::seed_from_u64(seed), &format!("seed{seed}"), kind).await;
    }
    assert!(compared as u64 >= seeds, "only {compared} filters went without an objection");
}

#[tokio::test]
async fn other_rows_do_not_change_what_a_filter_selects() {
    check(&Cluster::start(1).await, 1, 12).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn other_rows_do_not_change_what_a_filter_selects_on_more_seeds() {
    check(&Cluster::start(1).await, 13, 60).await;
}

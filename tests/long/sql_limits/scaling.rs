//! Measures the node's CPU time for requests of size n and 10 n. `DDB_BINARY` names another release to compare.

use serde_json::json;

use super::{capped_node, cpu_seconds, repeat, sql};
use crate::harness::remark;

/// Linear time gives 10, and quadratic time 100.
const MAX_RATIO: f64 = 30.0;

const TABLE: &str = "CREATE TABLE t (id INTEGER PRIMARY KEY, a INT, b INT)";

/// For a size: the requests that set the case up, the measured one, and the number of its parameters.
type Case = fn(usize) -> (Vec<String>, String, usize);

fn many_tables(count: usize) -> Vec<String> {
    (0..count / 111)
        .map(|group| repeat(&format!("CREATE TABLE u{group}_# (a)"), 111, ";"))
        .chain([TABLE.into()])
        .collect()
}

const CASES: [(&str, usize, Case); 9] = [
    ("parameters", 3_000, |n| {
        (vec![TABLE.into()], format!("INSERT INTO t VALUES {}", repeat("(?,?,?)", n / 3, ",")), n)
    }),
    ("numbered parameters of a query", 3_000, |n| (vec![], format!("SELECT 0 IN ({})", repeat("$#", n, ",")), n)),
    ("statements", 1_000, |n| (vec![TABLE.into()], repeat("INSERT INTO t VALUES (#, $#, 1)", n, ";"), n)),
    ("statements that search", 500, |n| {
        (vec![TABLE.into()], repeat("INSERT INTO t (a) VALUES (#); UPDATE t SET b = 1 WHERE id >= #", n, ";"), 0)
    }),
    ("tables in a dump, indexes last", 20, |n| {
        let table =
            format!("CREATE TABLE t# (id INTEGER PRIMARY KEY, a){}", "; INSERT INTO t# (a) VALUES (1)".repeat(20));
        (vec![], format!("{}; {}", repeat(&table, n, ";"), repeat("CREATE INDEX i# ON t# (a)", n, ";")), 0)
    }),
    ("CREATE TABLE", 100, |n| (vec![], repeat("CREATE TABLE t# (a)", n, ";"), 0)),
    ("columns in 300 upserts", 99, |n| {
        let rows = format!("INSERT INTO w VALUES {}", repeat(&format!("(#{})", ",1".repeat(n)), 300, ","));
        let setup = format!("CREATE TABLE w (id INTEGER PRIMARY KEY, {}); {rows}", repeat("c# INT", n, ","));
        (vec![setup], format!("{rows} ON CONFLICT DO UPDATE SET {}", repeat("c# = excluded.c#", n, ",")), 0)
    }),
    ("other tables, a query", 999, |n| (many_tables(n), "SELECT a FROM t WHERE id = 1".into(), 0)),
    ("other tables, a write", 999, |n| (many_tables(n), "INSERT INTO t VALUES (1, 2, 3)".into(), 0)),
];

/// The CPU time of a dry run, as the mean over half a second.
async fn milliseconds((setup, query, parameters): (Vec<String>, String, usize)) -> f64 {
    let cluster = capped_node().await;
    for text in setup {
        sql(&cluster, &text, json!([]), "19s").await.expect(200);
    }
    let (start, mut runs) = (cpu_seconds(&cluster), 0.0);
    while cpu_seconds(&cluster) - start < 0.5 {
        sql(&cluster, &query, (0..parameters).collect(), "19s&dry_run=true").await.expect(200);
        runs += 1.0;
    }
    1e3 * (cpu_seconds(&cluster) - start) / runs
}

#[tokio::test]
#[ignore = "make bench-sql-scaling"]
async fn time_is_linear() {
    let mut failed = Vec::new();
    for (name, size, case) in CASES {
        let (small, large) = (milliseconds(case(size)).await, milliseconds(case(10 * size)).await);
        remark(&format!(
            "{name:>32}: n = {size:>5}: {small:>8.2} ms; 10 n: {large:>8.2} ms; ratio {:.1}",
            large / small
        ));
        failed.extend((large / small > MAX_RATIO).then_some(name));
    }
    assert_eq!(failed, [""; 0]);
}

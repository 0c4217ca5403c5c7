//! No text ends a node, takes more than the stated memory, or computes on after its timeout.

use std::time::Duration;

use futures::future::join_all;
use serde_json::json;

use super::{capped_node, cpu_seconds, proc_file, repeat, sql};
use crate::harness::{Cluster, eventually, remark};

/// The pool of 256 MiB, and what the node needs besides: the request's body, its stack, and the store's cache.
const MAX_GROWTH_MIB: u64 = 256 + 96;

/// With a timeout of 0.3 s. One step of SQLite may take a second or two; without limits most cases take minutes.
const MAX_CPU_SECONDS: f64 = 5.0;

const NUMBERS: &str = "WITH c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c)";

async fn node_with_a_table() -> Cluster {
    let cluster = capped_node().await;
    let setup = "CREATE TABLE t (id INTEGER PRIMARY KEY, a, b TEXT); CREATE INDEX by_b ON t (b); INSERT INTO t VALUES (0, 1, '')";
    sql(&cluster, setup, json!([]), "10s").await.expect(200);
    cluster
}

fn peak_mib(cluster: &Cluster) -> u64 {
    let status = proc_file(cluster, "status");
    let kib = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).expect("a peak");
    kib.trim_end_matches("kB").trim().parse::<u64>().expect("a number") >> 10
}

pub(crate) fn large_requests() -> Vec<(&'static str, u16, String)> {
    let (sum, text) = ("+1".repeat(900), "hex(zeroblob(50000))");
    let chain = |link: &str| format!("WITH c0 AS (SELECT a FROM t), {} SELECT * FROM c400", repeat(link, 400, ","));
    let nested = |size: usize| {
        let sums = format!("{})", "+1".repeat(size)).repeat(size);
        format!("UPDATE t SET a = {}1{sums} WHERE id = 0", "(".repeat(size))
    };
    let default = format!("ALTER TABLE t ADD d DEFAULT '{}'", "x".repeat(900_000));
    // SQLite materializes a WITH name inside of IN, so a LIMIT further out would not end the recursion.
    let million = NUMBERS.replace("FROM c)", "FROM c LIMIT 1000000)");
    let views = |count: usize, result: &str| {
        let from = if result.contains("FROM") { "" } else { "FROM v^" };
        let chain = repeat(&format!("CREATE VIEW v# AS SELECT {result}+1+1 a {from}"), count, ";");
        format!("CREATE VIEW v0 AS SELECT a FROM t; {chain}; UPDATE t SET a = (SELECT a FROM v{count})")
    };
    vec![
        ("nested sums", 400, nested(500)),
        ("more nested sums", 413, nested(1_500)),
        ("a chain of subqueries", 400, chain(&format!("c# AS (SELECT (SELECT a FROM c^){sum} a)"))),
        ("a chain that is flattened", 400, chain(&format!("c# AS (SELECT a{sum} a FROM c^)"))),
        ("five deep views", 400, views(5, &format!("a{sum}"))),
        ("views in subqueries", 400, views(400, "(SELECT a FROM v^)")),
        ("a chain that doubles", 413, chain("c# AS (SELECT a + a a FROM c^)")),
        (
            "comparisons that are copied",
            413,
            format!("DELETE FROM t WHERE {}1{}", "a < (".repeat(60), ") OR 1".repeat(60)),
        ),
        ("open parentheses", 413, format!("DELETE FROM t WHERE {}", "(".repeat(8_000_000))),
        ("long values", 413, format!("{NUMBERS} INSERT INTO t (id, a) SELECT x, {text} FROM c LIMIT 10000")),
        ("long defaults", 413, format!("{default}; {NUMBERS} INSERT INTO t (id) SELECT x FROM c LIMIT 10000")),
        (
            "long RETURNING",
            413,
            format!("{NUMBERS} INSERT INTO t (id) SELECT x FROM c LIMIT 300 RETURNING hex(zeroblob(500000))"),
        ),
        ("long answers", 413, "SELECT hex(zeroblob(5000000));".repeat(40)),
        ("a wide row", 413, format!("SELECT {}", repeat("CAST(zeroblob(9000000) AS TEXT)", 9, ","))),
        ("a row of blobs", 413, format!("SELECT {}", repeat("zeroblob(16000000)", 2_000, ","))),
        ("many queries", 413, "SELECT 1;".repeat(900_000)),
        ("many writes", 413, "DELETE FROM t;".repeat(590_000)),
        ("many names", 413, format!("SELECT 1 IN ({})", repeat("a#", 1_000_000, ","))),
        ("a long list", 413, format!("DELETE FROM t WHERE id IN ({}1)", "1,".repeat(4_000_000))),
        ("a list of many ids", 200, format!("DELETE FROM t WHERE id IN ({})", repeat("#", 500_000, ","))),
        ("a computed list", 200, format!("{million} SELECT a FROM t WHERE id IN (SELECT x FROM c)")),
    ]
}

#[tokio::test]
#[ignore = "make sql-limits"]
async fn large_requests_stay_within_the_memory_limit() {
    let mut failed = Vec::new();
    for (name, status, text) in large_requests() {
        let cluster = node_with_a_table().await;
        let before = cluster.memory(1);
        let answer = sql(&cluster, &text, json!([]), "19s").await;
        let growth = peak_mib(&cluster) - before;
        remark(&format!("{name:>28}: {}, {growth} MiB, {:.2} s", answer.status, cpu_seconds(&cluster)));
        if answer.status != status || growth > MAX_GROWTH_MIB {
            failed.push(format!("{name}: {:.200}", answer.text));
        }
        sql(&cluster, "UPDATE t SET a = 2", json!([]), "10s").await.expect(200);
    }
    assert!(failed.is_empty(), "{failed:#?}");
}

#[tokio::test]
#[ignore = "make sql-limits"]
async fn concurrent_large_requests_share_the_memory() {
    let (cluster, requests) = (node_with_a_table().await, large_requests());
    let answers = join_all(requests.iter().map(|(_, _, text)| sql(&cluster, text, json!([]), "5s"))).await;
    let statuses: Vec<u16> = answers.iter().map(|answer| answer.status).collect();
    remark(&format!("all at once: {statuses:?}, {} MiB", peak_mib(&cluster)));
    assert!(statuses.iter().all(|status| [200, 400, 413, 429, 504].contains(status)));
    sql(&cluster, "UPDATE t SET a = 2", json!([]), "10s").await.expect(200);
}

fn slow_requests() -> Vec<(&'static str, String)> {
    let (long, half) = ("hex(zeroblob(4000000))", "hex(zeroblob(1000000))");
    let (other, zeros) = (format!("replace({half}, '0', '-')"), "0".repeat(990));
    let array = format!("'[' || replace({half}, '0', '1,') || '1]'");
    let conditions =
        |operator: &str| repeat(&format!("({})", repeat("a > #.@1", 300, operator).replace('@', "#")), 300, operator);
    vec![
        ("instr", format!("SELECT instr({long}, {half} || '1')")),
        ("replace", format!("SELECT length(replace({long}, {half} || '1', ''))")),
        ("trim", format!("SELECT trim({long}, {other} || '0')")),
        ("unhex", format!("SELECT unhex({other}, {half} || '-')")),
        ("LIKE", format!("SELECT {long} LIKE '%{zeros}1'")),
        ("GLOB", format!("UPDATE t SET a = {long} GLOB '*{zeros}1'")),
        (
            "json_patch",
            format!(
                "{NUMBERS} SELECT json_patch(o, o) FROM (SELECT json_group_object(x, x) o FROM (SELECT x FROM c LIMIT 90000))"
            ),
        ),
        ("JSON paths", format!("SELECT json_extract({array}{})", ", '$[#-1]'".repeat(990))),
        ("calls without a loop", format!("SELECT {}", repeat("length(randomblob(8000000))", 1_900, ","))),
        (
            "calls on one value",
            format!("SELECT 1 IN ({}) FROM (SELECT {long} AS v LIMIT 1)", repeat("length(v)", 20_000, ",")),
        ),
        (
            "calls on one column",
            format!(
                "WITH c(v) AS MATERIALIZED (SELECT {long}) SELECT 1 IN ({}) FROM c",
                repeat("length(v)", 20_000, ",")
            ),
        ),
        ("many WITH names", format!("WITH {} DELETE FROM t", repeat("c# AS (SELECT 1)", 100_000, ","))),
        ("many constants", format!("SELECT CASE {} END FROM t", repeat("WHEN a = # THEN 1", 100_000, " "))),
        ("many aggregates", format!("SELECT 1 IN ({}) FROM t", repeat("sum(a + #)", 100_000, ","))),
        ("many window names", format!("SELECT 1 FROM t WINDOW w AS (), {}", repeat("w# AS (w)", 100_000, ","))),
        ("many windows", format!("SELECT {} FROM t", repeat("sum(a) OVER (ORDER BY a + #)", 1_900, ","))),
        ("many ANDs", format!("DELETE FROM t WHERE {}", conditions(" AND "))),
        ("many ORs", format!("SELECT 1 FROM t WHERE {}", conditions(" OR "))),
        ("many declarations", repeat("CREATE TABLE u (a UNIQUE); DROP TABLE u", 50_000, ";")),
    ]
}

#[tokio::test]
#[ignore = "make sql-limits"]
async fn work_ends_with_its_request() {
    let mut failed = Vec::new();
    for (name, text) in slow_requests() {
        let cluster = node_with_a_table().await;
        let answer = sql(&cluster, &text, json!([]), "300ms").await;
        let used = eventually("the node is idle, or has used too much", async || {
            let before = cpu_seconds(&cluster);
            tokio::time::sleep(Duration::from_millis(150)).await;
            Some(cpu_seconds(&cluster)).filter(|now| now - before < 0.015 || *now > MAX_CPU_SECONDS)
        })
        .await;
        remark(&format!("{name:>28}: {}, {used:.2} s", answer.status));
        if used > MAX_CPU_SECONDS || ![200, 413, 504].contains(&answer.status) {
            failed.push(format!("{name}: {:.200}", answer.text));
        }
    }
    assert!(failed.is_empty(), "{failed:#?}");
}

//! A node under a cgroup's memory limit answers or refuses, and the kernel does not end it.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::fs;
use std::io::{BufWriter, Write as _};
use std::time::Duration;

use futures::future::join_all;
use serde_json::json;
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;

use super::hostile::large_requests;
use super::resources::Cgroup;
use super::sql;
use crate::harness::{Cluster, eventually, remark};
use crate::raw;

/// Of 1 KB each, so the import is larger than the limit.
const ROWS: usize = 400_000;

const MAX_READERS: usize = 600;

/// So many rows of 1 KB take most of the default `transaction_mb`.
const NEAR_LIMIT_ROWS: usize = 17_000;

async fn limited_node() -> Option<(Cgroup, Cluster)> {
    let mut cluster = Cluster::prepare(1, json!({}));
    let cgroup = Cgroup::around(&mut cluster)?;
    cluster.spawn(1);
    cluster.leader().await;
    let tables =
        "CREATE TABLE t (id INTEGER PRIMARY KEY, a, b TEXT); CREATE TABLE big (id INTEGER PRIMARY KEY, v TEXT)";
    sql(&cluster, &format!("{tables}; INSERT INTO t VALUES (0, 1, '')"), json!([]), "19s").await.expect(200);
    Some((cgroup, cluster))
}

/// A query that holds about this much.
fn sort(mib: usize) -> String {
    let numbers = format!("WITH c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT {})", mib << 10);
    format!("{numbers} SELECT count(*) FROM (SELECT x || zeroblob(960) FROM c GROUP BY 1)")
}

async fn import(cluster: &Cluster) {
    let mut file = BufWriter::new(fs::File::create(cluster.path().join("big.csv")).unwrap());
    writeln!(file, "id,v").unwrap();
    (0..ROWS).for_each(|id| writeln!(file, "{id},{}", format!("x{id:09}").repeat(100)).unwrap());
    file.flush().unwrap();
    let mut command = cluster.ddb(&["import", "big", "big.csv"]);
    tokio::task::spawn_blocking(move || drop(command.assert().success())).await.unwrap();
}

/// Asks for large answers and reads none. Each is of a later revision, so it keeps other memtables.
async fn slow_readers(cluster: &Cluster, is_done: &Cell<bool>) -> Vec<TcpStream> {
    let paths =
        ["export", "rows", "rows?order=-v&limit=2000", "changes?since=1"].map(|end| format!("tables/big/{end}"));
    let (mut readers, mut pace) = (Vec::new(), tokio::time::interval(Duration::from_millis(100)));
    for path in ["backup", "dump"]
        .into_iter()
        .chain(paths.iter().map(String::as_str).cycle())
        .take(MAX_READERS)
        .take_while(|_| !is_done.get())
    {
        pace.tick().await;
        let mut reader = raw::connect(&cluster.node(1).address).await;
        reader.write_all(&raw::request("GET", &format!("/v1/{path}"), &[], b"")).await.unwrap();
        readers.push(reader);
    }
    readers
}

/// Sends all large requests at once, again and again; counts the outcomes.
async fn hostile_sql(cluster: &Cluster, is_done: &Cell<bool>) -> BTreeMap<(u16, String), usize> {
    let texts = large_requests().into_iter().map(|(_, _, text)| text).chain([sort(100), sort(1_000)]);
    let bodies: Vec<String> = texts.map(|text| json!({"query": text, "write": true}).to_string()).collect();
    let send = async |body: &String| {
        let request = raw::request("POST", "/v1/sql?timeout=3s", &[], body.as_bytes());
        let reply = raw::exchange(&cluster.node(1).address, &request).await;
        (reply.status, reply.code().to_string())
    };
    let mut outcomes = BTreeMap::new();
    while !is_done.get() {
        let began = std::time::Instant::now();
        for outcome in join_all(bodies.iter().map(send)).await {
            *outcomes.entry(outcome).or_default() += 1;
        }
        // The import needs its share of a small machine.
        tokio::time::sleep(began.elapsed()).await;
    }
    outcomes
}

#[tokio::test]
#[ignore = "make memory-limit"]
async fn an_import_hostile_sql_and_slow_readers_fit_together() {
    let Some((_cgroup, mut cluster)) = limited_node().await else { return };
    let is_done = Cell::new(false);
    let import = async {
        import(&cluster).await;
        is_done.set(true);
    };
    let ((), readers, outcomes) =
        tokio::join!(import, slow_readers(&cluster, &is_done), hostile_sql(&cluster, &is_done));
    let aborts = cluster.log(1).contains("aborting answers");
    remark(&format!("{} slow readers, some aborted: {aborts}; SQL: {outcomes:?}", readers.len()));
    let is_clear =
        |(status, code): &(u16, String)| *status == 200 || [400, 413, 429, 504].contains(status) && !code.is_empty();
    assert!(outcomes.keys().all(is_clear));
    assert_eq!(cluster.ended(1), None);
    drop(readers);
    eventually("the memory is free again", async || {
        (sql(&cluster, &sort(80), json!([]), "19s").await.status == 200).then_some(())
    })
    .await;
    assert_eq!(
        sql(&cluster, "SELECT count(*) FROM big", json!([]), "19s").await.expect(200).json["rows"],
        json!([[ROWS]])
    );
}

#[tokio::test]
#[ignore = "make memory-limit"]
async fn a_lone_query_may_use_what_is_free() {
    let Some((_cgroup, cluster)) = limited_node().await else { return };
    let idle_mib = cluster.memory(1);
    let refused = sql(&cluster, &sort(1_000), json!([]), "19s").await.expect(413);
    assert!(refused.text.contains("this node's limit of 256 MiB"), "{}", refused.text);
    // The allocator returns memory with a delay, in segments of 32 MiB.
    eventually("the memory is free again", async || (cluster.memory(1) < idle_mib + 24).then_some(())).await;
    sql(&cluster, &sort(160), json!([]), "19s").await.expect(200);
}

#[tokio::test]
#[ignore = "make memory-limit"]
async fn many_readers_of_the_largest_rows_fit() {
    let Some((_cgroup, cluster)) = limited_node().await else { return };
    for id in 0..40 {
        let row = json!({"data": {"v": "x".repeat(1_000_000)}});
        cluster.request(1, "PUT", &format!("/v1/tables/big/rows/{id}?timeout=19s"), Some(row)).await.expect(201);
    }
    let long_values = "/v1/sql?query=SELECT+hex(zeroblob(4000000))+FROM+big";
    for path in [long_values, "/v1/tables/big/export?timeout=25s", "/v1/tables/big/rows?timeout=25s&filter=v%3Dy"] {
        let unread = join_all((0..MAX_READERS).map(|_| cluster.http.get(cluster.url(1, path)).send())).await;
        assert!(
            unread.into_iter().all(|answer| [200, 429, 504].contains(&answer.unwrap().status().as_u16())),
            "{path}"
        );
    }
    let values = join_all((0..100).map(|_| sql(&cluster, "SELECT hex(zeroblob(7000000))", json!([]), "5s"))).await;
    assert!(values.iter().all(|answer| [200, 413, 429, 504].contains(&answer.status)));
    eventually("the memory has gone back to the system", async || (cluster.memory(1) < 128).then_some(())).await;
}

#[tokio::test]
#[ignore = "make memory-limit"]
async fn a_large_transaction_fits_or_is_refused_in_time() {
    let Some((_cgroup, mut cluster)) = limited_node().await else { return };
    let run = async |query: &str| sql(&cluster, query, json!([]), "19s").await;
    let insert = |rows: usize| {
        let numbers = format!("WITH c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT {rows})");
        format!("{numbers} INSERT INTO big (v) SELECT hex(randomblob(500)) FROM c")
    };
    let is_refused = async |query: &str| {
        let refused = run(query).await.expect(413).text;
        assert!(refused.contains("more than 64 MiB") && refused.contains("transaction_mb"), "{refused}");
    };
    is_refused(&insert(10_000_000)).await;
    is_refused(&insert(NEAR_LIMIT_ROWS * 4 / 3)).await;
    for _ in 0..5 {
        run(&insert(NEAR_LIMIT_ROWS)).await.expect(200);
    }
    is_refused("UPDATE big SET v = lower(v)").await;
    is_refused("DELETE FROM big WHERE id > 1").await;
    assert_eq!(run("SELECT count(*) FROM big").await.expect(200).json["rows"], json!([[5 * NEAR_LIMIT_ROWS]]));
    assert_eq!(cluster.ended(1), None);
}

#[tokio::test]
#[ignore = "make memory-limit"]
async fn waiting_schema_changes_share_the_schemas_of_other_shards() {
    let main = Cluster::start(1).await;
    let mut small = Cluster::prepare(1, json!({"shard": 1}));
    let Some(_cgroup) = Cgroup::around(&mut small) else { return };
    small.spawn(101);
    small.leader().await;
    main.type_in(&format!("shard add 1 {}", small.endpoints()), 0);
    let columns = super::repeat("column_# TEXT", 30, ", ");
    for batch in 0..10 {
        main.commit(1, &super::repeat(&format!("CREATE TABLE t{batch}_# ({columns})"), 50, "; ")).await;
    }
    main.type_in("table create a id:int n:int --shards 1", 0);
    small.commit(101, "CREATE INDEX i ON a (n)").await;
    for query in [
        "CREATE INDEX IF NOT EXISTS i ON a (n)",
        "INSERT INTO a (n) SELECT 1 FROM sqlite_master WHERE name = 'a'",
        "DROP INDEX IF EXISTS missing",
    ] {
        let steps = ["BEGIN IMMEDIATE", "INSERT INTO a (n) VALUES (0)"];
        let requests = steps.map(|sql| json!({"type": "execute", "stmt": {"sql": sql}}));
        // The others wait until this transaction has been idle for too long.
        small.post(101, "/v3/pipeline", json!({"requests": requests})).await.expect(200);
        let send = |_| small.post(101, "/v1/sql?timeout=15s", json!({"query": query, "write": true}));
        let statuses: Vec<_> = join_all((0..150).map(send)).await.iter().map(|answer| answer.status).collect();
        let succeeded = statuses.iter().filter(|status| **status == 200).count();
        remark(&format!("\n{query}: {succeeded} of 150 succeeded, in {} MiB", small.memory(101)));
        // On a slow machine, some run out of time.
        assert!(succeeded > 10 && statuses.iter().all(|status| [200, 409, 429, 504].contains(status)), "{statuses:?}");
        assert!(small.memory(101) < 160, "{query}");
    }
    drop(small);
}

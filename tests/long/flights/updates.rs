//! Clients change the flights by SQL while nodes are stopped, killed and restarted. Every node must then export what
//! SQLite has after the same statements in the order of their revisions.
//!
//! Each client has the flights of one origin, and finds rows by columns that nobody changes: a transaction that reads
//! more than 1,024 rows is not yet isolated from changes of those.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use rusqlite::Connection;
use serde_json::{Value, json};

use crate::harness::{Cluster, eventually, http};

const ORIGINS: [&str; 3] = ["EWR", "JFK", "LGA"];
/// The statements between two events.
const STATEMENTS: usize = 15;

struct Acknowledged {
    revision: u64,
    changed: u64,
    sql: String,
}

struct Load {
    urls: Vec<String>,
    stop: AtomicBool,
    acknowledged: Mutex<Vec<Acknowledged>>,
}

/// A statement whose result depends on those before it. `+column` keeps SQLite from using the column's index.
fn statement(rng: &mut StdRng, origin: &str) -> String {
    let (month, day, number) = (rng.random_range(1..=2), rng.random_range(1..=4), rng.random_range(1..50));
    let rows = match rng.random_range(0..6) {
        0 => format!("flight % 1000 = {number}"),
        1 => format!("dest = 'MIA' AND month = {month}"),
        _ => format!("month = {month} AND day = {day}"),
    };
    let rows = format!("{rows} AND +origin = '{origin}'");
    match rng.random_range(0..8) {
        0 => format!("DELETE FROM flights WHERE {rows} AND flight % 50 = {number}"),
        1..4 => format!("UPDATE flights SET arr_delay = dep_delay - {number}, air_time = air_time + 1 WHERE {rows}"),
        _ => format!("UPDATE flights SET dep_delay = (coalesce(dep_delay, 0) * 3 + {number}) % 1000 WHERE {rows}"),
    }
}

async fn client(load: Arc<Load>, id: usize) {
    let (http, mut rng) = (http(None), StdRng::seed_from_u64(id as u64));
    for number in (0..).take_while(|_| !load.stop.load(Ordering::Relaxed)) {
        let (sql, mut pauses) = (statement(&mut rng, ORIGINS[id]), tokio::time::interval(Duration::from_millis(50)));
        for url in load.urls.iter().cycle().skip(id + number) {
            pauses.tick().await;
            let request = http.post(format!("{url}/v1/sql?timeout=20s")).header("content-type", "application/json");
            let request = request.header("idempotency-key", format!("flights-{id}-{number}"));
            let sent =
                async { request.body(json!({"query": sql, "write": true}).to_string()).send().await?.bytes().await };
            let Ok(body) = sent.await else { continue };
            let answer: Value = serde_json::from_slice(&body).expect("JSON");
            if let Some((revision, changed)) = answer["revision"].as_u64().zip(answer["changed"].as_u64()) {
                load.acknowledged.lock().expect("no panic").push(Acknowledged { revision, changed, sql });
                break;
            }
            assert!(answer["error"]["retryable"] == true || answer["error"]["outcome"] == "unknown", "{sql}: {answer}");
        }
    }
}

async fn await_statements(load: &Load) {
    let count = || load.acknowledged.lock().expect("no panic").len();
    for goal in (count() + 1..).take(STATEMENTS) {
        eventually("a statement is acknowledged", async || (count() >= goal).then_some(())).await;
    }
}

/// The CSV that SQLite makes of `csv` by these statements, each of which must change as many rows as it did in ddb.
fn replay(csv: &str, statements: &[Acknowledged]) -> rusqlite::Result<Vec<String>> {
    let (sqlite, columns) = (Connection::open_in_memory()?, super::TABLES[4].2);
    let declared = columns.replace(' ', ", ").replace(':', " ");
    sqlite.execute_batch(&format!("BEGIN; CREATE TABLE flights (row_id TEXT, {declared})"))?;
    let (header, lines) = csv.split_once('\n').expect("a header");
    let each =
        |form: &dyn Fn(&str) -> String, separator| header.split(',').map(form).collect::<Vec<_>>().join(separator);
    let mut insert =
        sqlite.prepare(&format!("INSERT INTO flights VALUES ({})", each(&|_| "nullif(?, '')".into(), ", ")))?;
    for line in lines.lines() {
        insert.execute(rusqlite::params_from_iter(line.split(',')))?;
    }
    sqlite.execute_batch("CREATE INDEX by_day ON flights (month, day)")?;
    for Acknowledged { revision, changed, sql } in statements {
        assert_eq!(sqlite.execute(sql, [])? as u64, *changed, "revision {revision}: {sql}");
    }
    let line = each(&|name| format!("coalesce({name}, '')"), " || ',' || ");
    let mut select = sqlite.prepare(&format!("SELECT {line} FROM flights ORDER BY row_id"))?;
    [Ok(header.into())].into_iter().chain(select.query_map([], |row| row.get(0))?).collect()
}

fn export(cluster: &Cluster, node: u64) -> String {
    let arguments = ["-e", &cluster.url(node, ""), "export", "flights", "-o", "csv", "--timeout", "2m"];
    String::from_utf8(cluster.ddb(&arguments).assert().success().get_output().stdout.clone()).expect("text")
}

pub(crate) async fn run(cluster: &mut Cluster) {
    let (began, original) = (Instant::now(), export(cluster, 1));
    let load = Arc::new(Load { urls: cluster.urls()(), stop: false.into(), acknowledged: Mutex::default() });
    let clients: Vec<_> = (0..ORIGINS.len()).map(|id| tokio::spawn(client(load.clone(), id))).collect();
    for (nodes, is_killed) in [(&[3][..], false), (&[1], true), (&[2], true), (&[1], false), (&[1, 2, 3], true)] {
        await_statements(&load).await;
        for id in nodes {
            if is_killed { cluster.kill(*id) } else { assert_eq!(cluster.terminate(*id), Some(143)) }
        }
        if nodes.len() == 1 {
            await_statements(&load).await;
        }
        nodes.iter().for_each(|id| cluster.spawn(*id));
    }
    await_statements(&load).await;
    load.stop.store(true, Ordering::Relaxed);
    futures::future::try_join_all(clients).await.expect("no client fails");
    let mut statements = std::mem::take(&mut *load.acknowledged.lock().expect("no panic"));
    // A statement that changed nothing has the revision before it, and keeps its place among those of its client.
    statements.sort_by_key(|statement| statement.revision);
    let expected = replay(&original, &statements).expect("SQLite runs them");
    for node in cluster.ids() {
        let actual = export(cluster, node);
        assert_eq!(actual.lines().zip(&expected).find(|(actual, expected)| actual != expected), None, "node {node}");
        assert_eq!(actual.lines().count(), expected.len(), "node {node}");
    }
    let changed: u64 = statements.iter().map(|statement| statement.changed).sum();
    assert!(changed > 0);
    let seconds = began.elapsed().as_secs();
    println!(
        "{} statements changed {changed} rows under faults, as in SQLite on every node ({seconds} s)",
        statements.len()
    );
}

//! Law L9: concurrent transactions through all nodes, replayed in SQLite in the order of their revisions, give the same
//! answers and rows, and their generated ids rise in that order.

use futures::future::try_join_all;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use rusqlite::Connection;
use serde_json::{Value, json};

use super::table::list;
use super::{Checked, Request, Response, Transport};

/// `events` has a numbered column that is not its row id. `unused` has a row in `sqlite_sequence`, but no id.
const SCHEMA: &str = "
    PRAGMA sqlite_types = OFF;
    CREATE TABLE ledger (id INTEGER PRIMARY KEY AUTOINCREMENT, balance INT);
    CREATE TABLE orders (id INTEGER PRIMARY KEY AUTOINCREMENT, client INT);
    CREATE TABLE events (seq INTEGER PRIMARY KEY AUTOINCREMENT, subject INT);
    INSERT INTO ledger VALUES (1, 3); INSERT INTO orders VALUES (1, 0); INSERT INTO events VALUES (1, 0);
    PRAGMA sqlite_types = EXACT;
    CREATE TABLE unused (id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO unused SELECT 1 WHERE 0";

/// Statements after their tables. Each inserts one row, whose first column is generated; `#` is the client.
type Transaction = &'static [(&'static str, &'static str)];

const TRANSACTIONS: [Transaction; 6] = [
    &[("ledger", "(balance) SELECT balance + 1 FROM ledger ORDER BY id DESC LIMIT 1")],
    &[("ledger", "(balance) SELECT max(balance - 2, 0) FROM ledger WHERE id = (SELECT max(id) FROM ledger)")],
    &[("orders", "(client) VALUES (#)")],
    &[("events", "(subject) VALUES (#)")],
    &[("orders", "(client) VALUES (#)"), ("events", "(subject) SELECT max(id) FROM orders")],
    &[("orders", "(client) VALUES (#)"), ("events", "(subject) VALUES (last_insert_rowid())")],
];

struct Commit {
    revision: u64,
    /// Each statement with its table and the rows that it returned.
    statements: Vec<(&'static str, String, Value)>,
}

pub(super) async fn execute(transport: &impl Transport, node: u64, query: &str, key: String) -> Checked<Response> {
    let request = Request::new("POST", "/v1/sql").json(json!({"query": query, "write": true}));
    let response = transport.retry(node, &request.header("idempotency-key", key)).await?;
    if response.is_ok() { Ok(response) } else { Err(format!("L9: {query}: {response}")) }
}

async fn run_client(transport: &impl Transport, seed: u64, client: u64, rounds: u64) -> Checked<Vec<Commit>> {
    let (mut rng, mut commits) = (StdRng::seed_from_u64(seed << 8 | client), Vec::new());
    for round in 0..rounds {
        let transaction = TRANSACTIONS[rng.random_range(0..TRANSACTIONS.len())];
        let text = |(table, rows): &(&str, &str)| {
            format!("INSERT INTO {table} {rows} RETURNING *").replace('#', &client.to_string())
        };
        let query = transaction.iter().map(text).collect::<Vec<_>>().join("; ");
        let response =
            execute(transport, client % transport.nodes() + 1, &query, format!("ledger-{client}-{round}")).await?;
        let results =
            if transaction.len() == 1 { std::slice::from_ref(&response.json) } else { list(&response.json["results"]) };
        let statements = transaction
            .iter()
            .zip(results)
            .map(|(statement, result)| (statement.0, text(statement), result["rows"].clone()));
        commits.push(Commit { revision: response.revision(), statements: statements.collect() });
    }
    Ok(commits)
}

/// The rows of a statement whose columns are integers.
pub(crate) fn try_rows(sqlite: &Connection, query: &str) -> rusqlite::Result<Value> {
    let mut statement = sqlite.prepare(query).unwrap();
    let columns = statement.column_count();
    statement
        .query_map([], |row| (0..columns).map(|at| row.get::<_, Option<i64>>(at)).collect::<Result<Value, _>>())?
        .collect()
}

/// Makes SQLite leave the same gap before a generated id. It never goes back.
pub(super) fn skip_ids(sqlite: &Connection, table: &str, next: i64) {
    sqlite.execute("UPDATE sqlite_sequence SET seq = max(seq, ?1 - 1) WHERE name = ?2", (next, table)).unwrap();
}

/// Runs this many transactions from each of two clients per node, and checks the law.
pub(crate) async fn check(transport: &impl Transport, seed: u64, rounds: u64) -> Checked {
    execute(transport, 1, SCHEMA, "ledger".into()).await?;
    let clients = (0..2 * transport.nodes()).map(|client| run_client(transport, seed, client, rounds));
    let mut commits: Vec<Commit> = try_join_all(clients).await?.into_iter().flatten().collect();
    commits.sort_by_key(|commit| commit.revision);
    let sqlite = Connection::open_in_memory().unwrap();
    sqlite.execute_batch(SCHEMA).unwrap();
    for Commit { revision, statements } in commits {
        for (table, statement, actual) in statements {
            skip_ids(&sqlite, table, actual[0][0].as_i64().unwrap());
            let expected = try_rows(&sqlite, &statement).unwrap();
            if actual != expected {
                return Err(format!("L9: at revision {revision}, {statement} gave {actual}, and in SQLite {expected}"));
            }
        }
    }
    for (node, table) in (1..=transport.nodes()).cycle().zip(["ledger", "orders", "events"]) {
        let query = format!("SELECT * FROM {table} ORDER BY 1");
        let actual = transport.retry(node, &Request::new("POST", "/v1/sql").json(json!({"query": query}))).await?;
        if actual.json["rows"] != try_rows(&sqlite, &query).unwrap() {
            return Err(format!("L9: {table} has other rows than in SQLite: {actual}"));
        }
    }
    Ok(())
}

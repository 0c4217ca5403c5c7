//! The steps of an `executemany` each get the result that SQLite gives them, also where they share a turn.

use rusqlite::Connection;
use serde_json::{Value, json};

use super::hrana::{Stream, execute};
use super::hrana_oracle::on_sqlite;
use crate::harness::Cluster;

const SCHEMA: &str = "CREATE TABLE parents (id INTEGER PRIMARY KEY); INSERT INTO parents VALUES (1), (2);
    CREATE TABLE plain (id INTEGER PRIMARY KEY, a INT UNIQUE, b TEXT REFERENCES parents, c DEFAULT (1 + 1));
    CREATE TABLE tree (id INTEGER PRIMARY KEY, a INT, b INT REFERENCES tree);
    CREATE TABLE counted (id INTEGER PRIMARY KEY, a, b);
    CREATE TRIGGER counts AFTER INSERT ON counted BEGIN
      UPDATE counted SET b = (SELECT count(*) FROM counted) WHERE id = new.id; END";

type Row = [Option<i64>; 3];

/// Twelve rows from this id on, or without ids.
fn rows(first_id: Option<i64>, first_value: i64) -> Vec<Row> {
    (0..12).map(|n| [first_id.map(|id| id + n), Some(first_value + n), Some(1)]).collect()
}

/// The same with one other value.
fn with(mut rows: Vec<Row>, column: usize, value: Option<i64>) -> Vec<Row> {
    rows[7][column] = value;
    rows
}

/// Sends the steps, each on the condition that the one before has succeeded, and compares their results.
async fn compare_steps(cluster: &Cluster, stream: &mut Stream, sqlite: &Connection, sql: &str, rows: &[Row]) {
    let argument = |value: &Option<i64>| {
        value.map_or(json!({"type": "null"}), |n| json!({"type": "integer", "value": n.to_string()}))
    };
    let step = |(at, row): (usize, &Row)| {
        let condition = at.checked_sub(1).map(|before| json!({"type": "ok", "step": before}));
        json!({"condition": condition, "stmt": {"sql": sql, "args": row.iter().map(argument).collect::<Vec<_>>()}})
    };
    let steps: Vec<Value> = rows.iter().enumerate().map(step).collect();
    let answer = stream.request(cluster, json!({"type": "batch", "batch": {"steps": steps}})).await;
    let result = &answer["response"]["result"];
    for (at, row) in rows.iter().enumerate() {
        let Ok(changed) = sqlite.execute(sql, *row) else {
            assert_eq!(result["step_errors"][at]["code"], "SQLITE_CONSTRAINT", "step {at} of {sql}: {answer}");
            assert!(result["step_results"].as_array().unwrap()[at..].iter().all(Value::is_null), "{sql}: {answer}");
            break;
        };
        let own = &result["step_results"][at];
        assert_eq!(own["affected_row_count"], changed, "step {at} of {sql}: {answer}");
        assert_eq!(own["last_insert_rowid"], sqlite.last_insert_rowid().to_string(), "step {at} of {sql}");
    }
}

/// The same, and then compares the tables and the state of the connection.
async fn compare(cluster: &Cluster, stream: &mut Stream, sqlite: &Connection, sql: &str, rows: &[Row]) {
    compare_steps(cluster, stream, sqlite, sql, rows).await;
    for query in
        ["SELECT changes(), last_insert_rowid()", "SELECT * FROM plain", "SELECT * FROM tree", "SELECT * FROM counted"]
    {
        let answer = stream.request(cluster, execute(query)).await;
        assert_eq!(answer["response"]["result"]["rows"], on_sqlite(sqlite, query)[1], "{query} after {sql}");
    }
}

#[tokio::test]
async fn steps_have_the_results_of_sqlite() {
    let cluster = Cluster::start(1).await;
    let mut stream = Stream::default();
    let script = SCHEMA;
    assert_eq!(stream.request(&cluster, json!({"type": "sequence", "sql": script})).await["type"], "ok");
    stream.expect(&cluster, &[("BEGIN IMMEDIATE", "ok")]).await;
    let sqlite = Connection::open_in_memory().unwrap();
    sqlite.execute_batch(&format!("PRAGMA foreign_keys = ON; {SCHEMA}")).unwrap();

    let plain = "INSERT INTO plain (id, a, b) VALUES (?, ?, ?)";
    let cases = [
        (plain, rows(None, 0)),
        (plain, rows(Some(100), 100)),
        (plain, with(rows(None, 200), 0, Some(500))),
        // A duplicate within the batch, and a missing parent.
        (plain, with(rows(None, 300), 1, Some(303))),
        (plain, with(rows(None, 400), 2, Some(9))),
        ("INSERT INTO plain (b, a, id) VALUES (?3, ?2, ?1)", rows(Some(600), 600)),
        ("INSERT OR IGNORE INTO plain (id, a, b) VALUES (?, ?, ?)", with(rows(None, 700), 1, Some(0))),
        // Its parent is the row of a later step.
        ("INSERT INTO tree VALUES (?, ?, ?)", with(rows(Some(1), 0), 2, Some(10))),
        ("INSERT INTO counted VALUES (?, ?, ?)", rows(None, 0)),
        ("INSERT INTO plain (id, a, b) VALUES (?, ?, ?) ON CONFLICT DO UPDATE SET c = c + changes()", rows(None, 5)),
        ("INSERT INTO tree VALUES (?, last_insert_rowid() + ?, ?)", rows(None, 0)),
        ("UPDATE plain SET c = changes() + ?3 WHERE a % 3 = ?2 % 4 AND id > ?1", rows(Some(0), 0)),
        // The eighth step takes the value of the fourth.
        ("UPDATE plain SET a = ?2, b = ?3 WHERE id = ?1", with(rows(Some(100), 900), 1, Some(903))),
        ("DELETE FROM plain WHERE id IN (?, ?, ?)", rows(Some(105), 600)),
    ];
    for (sql, rows) in cases {
        compare(&cluster, &mut stream, &sqlite, sql, &rows).await;
    }
    stream.expect(&cluster, &[("COMMIT", "ok")]).await;
    compare(&cluster, &mut stream, &sqlite, plain, &rows(None, 800)).await;

    // The step that ends the transaction has the error, and those before it have their results.
    stream.expect(&cluster, &[("BEGIN IMMEDIATE", "ok")]).await;
    sqlite.execute_batch("BEGIN").unwrap();
    let rolls_back = "INSERT OR ROLLBACK INTO plain (id, a, b) VALUES (?, ?, ?)";
    compare_steps(&cluster, &mut stream, &sqlite, rolls_back, &with(rows(None, 1_000), 1, Some(800))).await;
    stream.expect(&cluster, &[("ROLLBACK", "ok")]).await;
    compare(&cluster, &mut stream, &sqlite, plain, &rows(None, 1_000)).await;
}

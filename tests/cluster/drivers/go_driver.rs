//! Sends the forms of request that `libsql-client-go` does, over Hrana 2. These tests need no Go.

use serde_json::{Value, json};

use crate::harness::Cluster;

/// A connection of `database/sql`.
struct Connection<'a> {
    cluster: &'a Cluster,
    baton: Option<String>,
}

impl Connection<'_> {
    /// The driver sets no content type, and leaves out the baton of a new stream. It gives up a stream without one.
    async fn send(&mut self, request: Value) -> Value {
        let mut body = json!({"requests": [request]});
        if let Some(baton) = self.baton.take() {
            body["baton"] = baton.into();
        }
        let url = format!("{}/v2/pipeline", self.cluster.endpoints());
        let response = crate::harness::http(None).post(url).body(body.to_string()).send().await.unwrap();
        assert_eq!(response.status(), 200);
        let mut answer: Value = serde_json::from_str(&response.text().await.unwrap()).unwrap();
        self.baton = answer["baton"].as_str().map(String::from);
        answer["results"][0].take()
    }

    async fn execute(&mut self, statement: Value) -> Value {
        let mut answer = self.send(json!({"type": "execute", "stmt": statement})).await;
        assert!(self.baton.is_some() && answer["type"] == "ok", "{answer}");
        answer["response"]["result"].take()
    }

    async fn first_value(&mut self, sql: &str) -> Value {
        self.execute(json!({"sql": sql, "want_rows": true})).await["rows"][0][0]["value"].take()
    }

    /// `Exec` of several statements: each runs if the one before has succeeded, and a failure is followed by `ROLLBACK`.
    /// Returns the errors.
    async fn exec_script(&mut self, script: &str) -> Vec<String> {
        let mut steps: Vec<Value> = Vec::new();
        for sql in script.split(';') {
            let mut step = json!({"stmt": {"sql": sql.trim(), "want_rows": false}});
            if let Some(before) = steps.len().checked_sub(1) {
                step["condition"] = json!({"type": "ok", "step": before});
            }
            steps.push(step);
        }
        let has_failed = json!({"type": "not", "cond": {"type": "ok", "step": steps.len() - 1}});
        steps.push(json!({"stmt": {"sql": "ROLLBACK", "want_rows": false}, "condition": has_failed}));
        let answer = self.send(json!({"type": "batch", "batch": {"steps": steps}})).await;
        let errors = answer["response"]["result"]["step_errors"].as_array().unwrap();
        errors.iter().filter_map(|error| error["message"].as_str()).map(String::from).collect()
    }
}

async fn connect(cluster: &Cluster) -> Connection<'_> {
    let mut db = Connection { cluster, baton: None };
    let schema = "
        CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT, score REAL, photo BLOB, born DATETIME);
        CREATE TABLE posts (author INT REFERENCES users ON DELETE CASCADE)";
    assert!(db.exec_script(schema).await.is_empty());
    db
}

#[tokio::test]
async fn statement_takes_and_returns_the_values_of_go() {
    let cluster = Cluster::start(1).await;
    let mut db = connect(&cluster).await;
    let values = json!([
        {"type": "integer", "value": "9223372036854775807"},
        {"type": "null"},
        {"type": "float", "value": 2.0},
        {"type": "blob", "base64": "AP8"},
        {"type": "text", "value": "2025-01-02 03:04:05+00:00"},
    ]);
    let mut args = values.clone();
    // Go writes a whole float without a point.
    args[2]["value"] = 2.into();
    let written =
        db.execute(json!({"sql": "INSERT INTO users VALUES (?,?,?,?,?)", "args": args, "want_rows": false})).await;
    assert_eq!(written["affected_row_count"], 1);
    assert_eq!(written["last_insert_rowid"], values[0]["value"]);

    // Names come without their sign, and the declared type tells the driver to make a `time.Time`.
    let named = json!([{"name": "id", "value": values[0]}]);
    let read =
        db.execute(json!({"sql": "SELECT * FROM users WHERE id = @id", "named_args": named, "want_rows": true})).await;
    assert_eq!(read["rows"][0], values);
    assert_eq!(read["cols"][4]["decltype"], "DATETIME");
    assert_eq!(db.send(json!({"type": "close"})).await["type"], "ok");
    assert_eq!(db.baton, None);
}

#[tokio::test]
async fn script_rebuilds_a_parent_and_reports_only_its_own_error() {
    let cluster = Cluster::start(1).await;
    let mut db = connect(&cluster).await;
    let rebuild = "INSERT INTO users (id) VALUES (1); INSERT INTO posts VALUES (1); PRAGMA foreign_keys = OFF;
        CREATE TABLE copy (id INTEGER PRIMARY KEY); INSERT INTO copy SELECT id FROM users; DROP TABLE users;
        ALTER TABLE copy RENAME TO users; PRAGMA foreign_keys = ON";
    assert_eq!(db.exec_script(rebuild).await, [""; 0]);
    for script in
        ["SELECT 1; INSERT INTO posts VALUES (2)", "BEGIN; DELETE FROM users; INSERT INTO posts VALUES (1); COMMIT"]
    {
        assert_eq!(db.exec_script(script).await, ["FOREIGN KEY constraint failed"]);
        assert_eq!(db.first_value("SELECT count(*) FROM users, posts").await, "1");
    }
    for sql in ["BEGIN", "SAVEPOINT sp1", "DELETE FROM users", "COMMIT"] {
        db.execute(json!({"sql": sql, "want_rows": false})).await;
    }
    assert_eq!(db.first_value("SELECT count(*) FROM posts").await, "0");
}

//! A driver's migration does what it does on SQLite, as a script, a batch or single statements, with keys on or off.

use ddb_sql::each_statement;
use ddb_testing::schema_changes::{CATALOG, CHANGES, SCHEMA, TRIGGER_CHANGES, TRIGGER_SCHEMA};
use rusqlite::Connection;
use serde_json::{Value, json};

use super::hrana::{Stream, execute, series};
use super::hrana_oracle::on_sqlite;
use crate::harness::Cluster;

const FAMILY: &str = "CREATE TABLE users (id INTEGER PRIMARY KEY, mail TEXT UNIQUE);
    CREATE TABLE topics (id INTEGER PRIMARY KEY);
    CREATE TABLE posts (id INTEGER PRIMARY KEY, topic INT REFERENCES topics ON DELETE SET NULL,
      author INT CONSTRAINT by_user REFERENCES users ON DELETE CASCADE, parent INT REFERENCES posts);
    CREATE TABLE mails (address TEXT REFERENCES Users (mail));
    INSERT INTO users VALUES (1, 'a'), (2, 'b'); INSERT INTO topics VALUES (1);
    INSERT INTO posts VALUES (1, 1, 1, NULL), (2, 1, 2, 1); INSERT INTO mails VALUES ('a'), (NULL)";

const REBUILD: &str = "DROP TABLE IF EXISTS copy; CREATE TABLE copy (id INTEGER PRIMARY KEY, mail TEXT UNIQUE, n INT);
    INSERT INTO copy (id, mail) SELECT id, mail FROM users; DROP TABLE users; ALTER TABLE copy RENAME TO users";

/// Changes of `FAMILY`, in order.
const PARENT_CHANGES: &[&str] = &[
    REBUILD,
    // The unique index comes last.
    "DROP TABLE IF EXISTS copy; CREATE TABLE copy (id INTEGER PRIMARY KEY, mail TEXT, boss INT REFERENCES users);
     INSERT INTO copy SELECT id, mail, 1 FROM users; DROP TABLE users; ALTER TABLE copy RENAME TO users;
     CREATE UNIQUE INDEX by_mail ON users (mail)",
    // The rows come last, and there is a transaction further down.
    "DROP TABLE IF EXISTS copy; CREATE TABLE copy AS SELECT id, mail FROM users; DROP TABLE users;
     CREATE TABLE users (id INTEGER PRIMARY KEY, mail TEXT UNIQUE); INSERT INTO users SELECT * FROM copy;
     BEGIN; DROP TABLE copy; COMMIT",
    // The parent is missing between two transactions.
    "DROP TABLE IF EXISTS copy; CREATE TABLE copy (id INTEGER PRIMARY KEY, mail TEXT UNIQUE);
     BEGIN; INSERT INTO copy SELECT id, mail FROM users; DROP TABLE users; COMMIT;
     BEGIN; ALTER TABLE copy RENAME TO users; COMMIT",
    // And between two requests.
    "DROP TABLE users",
    "CREATE TABLE users (id INTEGER PRIMARY KEY, mail TEXT UNIQUE); INSERT INTO users VALUES (1, 'a'), (2, 'b')",
    "PRAGMA legacy_alter_table = ON; ALTER TABLE topics RENAME TO old; CREATE TABLE topics (id INTEGER PRIMARY KEY, n);
     INSERT INTO topics SELECT id, 0 FROM old; PRAGMA legacy_alter_table = OFF",
    "DROP TABLE users; DROP TABLE topics; DROP TABLE posts; DROP TABLE mails",
];

/// Rebuilds a child while its parent is missing, which needs the keys to be off.
const CHILD_REBUILD: &str = "CREATE TABLE copy AS SELECT id, mail FROM users; DROP TABLE users;
    CREATE TABLE new_mails (address TEXT REFERENCES users (mail)); INSERT INTO new_mails SELECT * FROM mails;
    DROP TABLE mails; ALTER TABLE new_mails RENAME TO mails;
    CREATE TABLE users (id INTEGER PRIMARY KEY, mail TEXT UNIQUE); INSERT INTO users SELECT * FROM copy";

/// Shows whether the keys of `FAMILY` are enforced, with their actions.
const PROBES: &str = "PRAGMA foreign_keys = ON; BEGIN; INSERT INTO posts (author) VALUES (9);
    INSERT INTO posts (topic) VALUES (9); INSERT INTO mails VALUES ('z'); DELETE FROM users WHERE id = 1;
    DELETE FROM users WHERE id = 2; SELECT * FROM posts; ROLLBACK";

#[derive(Clone, Copy, Debug, PartialEq)]
enum Form {
    Script,
    Batch,
    Statements,
}

/// Sends the statements up to the first that fails. Returns whether all have succeeded.
async fn send(cluster: &Cluster, stream: &mut Stream, form: Form, sql: &str) -> bool {
    let mut statements = each_statement(sql);
    match form {
        Form::Script => stream.request(cluster, json!({"type": "sequence", "sql": sql})).await["type"] == "ok",
        Form::Batch => {
            let step = |(at, sql): (usize, &str)| {
                let condition = at.checked_sub(1).map(|before| json!({"type": "ok", "step": before}));
                json!({"stmt": {"sql": sql}, "condition": condition})
            };
            let steps: Vec<Value> = statements.enumerate().map(step).collect();
            let answer = stream.request(cluster, json!({"type": "batch", "batch": {"steps": steps}})).await;
            answer["response"]["result"]["step_errors"].as_array().unwrap().iter().all(Value::is_null)
        }
        Form::Statements => loop {
            let Some(sql) = statements.next() else { return true };
            if stream.request(cluster, execute(sql)).await["type"] != "ok" {
                return false;
            }
        },
    }
}

async fn start(schema: &str) -> (Cluster, Stream) {
    let cluster = Cluster::start(1).await;
    let mut stream = Stream::default();
    assert!(send(&cluster, &mut stream, Form::Script, schema).await);
    (cluster, stream)
}

/// A connection to ddb and one to SQLite, which get the same migrations.
struct Pair {
    cluster: Cluster,
    stream: Stream,
    sqlite: Connection,
    form: Form,
    has_keys: bool,
}

impl Pair {
    async fn migrate(&mut self, sql: &str) {
        let setting = format!("PRAGMA foreign_keys = {};", self.has_keys);
        let actual = send(&self.cluster, &mut self.stream, self.form, &format!("{setting} {sql}")).await;
        self.sqlite.execute_batch(&setting).unwrap();
        let expected = self.migrate_sqlite(sql);
        let place = format!("as {:?}, after {setting} {sql}", self.form);
        assert_eq!(actual, expected, "{place}");
        if !self.sqlite.is_autocommit() {
            self.compare("ROLLBACK", &place).await;
        }

        let tables = on_sqlite(&self.sqlite, "SELECT name FROM sqlite_master WHERE type = 'table'");
        let tables: Vec<&str> =
            tables[1].as_array().unwrap().iter().map(|row| row[0]["value"].as_str().unwrap()).collect();
        for table in &tables {
            self.compare(&format!("SELECT * FROM {table} ORDER BY 1"), &place).await;
        }
        // SQLite has no `sqlite_sequence` until a table needs it.
        let catalog = CATALOG.into_iter().filter(|sql| !sql.contains("sqlite_sequence"));
        for sql in catalog.chain(["PRAGMA foreign_keys", "PRAGMA user_version"]) {
            self.compare(sql, &place).await;
        }
        if tables.contains(&"mails") && tables.contains(&"users") {
            for sql in each_statement(PROBES) {
                self.compare(sql, &place).await;
            }
        }
    }

    /// Adds the transactions that ddb gives a script without any of its own.
    fn migrate_sqlite(&self, sql: &str) -> bool {
        let run = |sql: &str| each_statement(sql).all(|sql| on_sqlite(&self.sqlite, sql)[0].is_array());
        let drops_parent = sql.contains("DROP TABLE users");
        if self.form != Form::Script || sql.contains("BEGIN;") || self.has_keys && !drops_parent {
            return run(sql);
        }
        assert!(run("PRAGMA foreign_keys = OFF; BEGIN"));
        let has_orphans = || on_sqlite(&self.sqlite, "PRAGMA foreign_key_check")[1] != json!([]);
        let has_succeeded = run(sql) && !(self.has_keys && has_orphans());
        assert!(run(if has_succeeded { "COMMIT" } else { "ROLLBACK" }));
        assert!(run(&format!("PRAGMA foreign_keys = {}", self.has_keys)));
        has_succeeded
    }

    /// Both give the same rows, or both fail.
    async fn compare(&mut self, sql: &str, place: &str) {
        let answer = self.stream.request(&self.cluster, execute(sql)).await;
        let expected = on_sqlite(&self.sqlite, sql);
        let rows = if expected[0].is_array() { &expected[1] } else { &Value::Null };
        assert_eq!(answer["response"]["result"]["rows"], *rows, "{sql} {place}: {answer} {expected}");
    }
}

async fn compare_all(form: Form, has_keys: bool, schema: &str, changes: &[&str]) {
    let (cluster, stream) = start(schema).await;
    let sqlite = Connection::open_in_memory().unwrap();
    sqlite.execute_batch(schema).unwrap();
    let mut pair = Pair { cluster, stream, sqlite, form, has_keys };
    for change in changes {
        pair.migrate(change).await;
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn schema_changes_match_sqlite_in_every_form() {
    // Two connections do not have the same time.
    let schema = SCHEMA.replace("CURRENT_TIMESTAMP", "0");
    for form in [Form::Script, Form::Batch, Form::Statements] {
        compare_all(form, false, FAMILY, &[CHILD_REBUILD]).await;
        for has_keys in [true, false] {
            compare_all(form, has_keys, FAMILY, PARENT_CHANGES).await;
            compare_all(form, has_keys, &schema, CHANGES).await;
            compare_all(form, has_keys, TRIGGER_SCHEMA, TRIGGER_CHANGES).await;
        }
    }
}

#[tokio::test]
async fn single_statements_rebuild_a_parent() {
    compare_all(Form::Statements, false, FAMILY, &[REBUILD]).await;
}

#[tokio::test]
async fn last_unique_index_of_a_rebuild_serves_its_key_at_once() {
    let (cluster, mut stream) = start(FAMILY).await;
    let sql = format!("PRAGMA foreign_keys = OFF; {}", PARENT_CHANGES[1]);
    assert!(send(&cluster, &mut stream, Form::Statements, &sql).await);
    cluster.ok(&["insert", "mails", "8", "address=b"]);
    cluster.ddb(&["insert", "mails", "9", "address=z"]).assert().failure();
}

#[tokio::test]
#[ignore = "slow"]
async fn parent_of_more_children_than_one_write_checks_is_rebuilt() {
    let (cluster, mut stream) = start(FAMILY).await;
    let insert = format!("INSERT INTO mails {}", series(2_001, "'a'"));
    stream.expect(&cluster, &[(insert.as_str(), "ok"); 5]).await;
    stream.expect(&cluster, &[("ALTER TABLE mails ADD topic INT REFERENCES topics", "ok")]).await;
    for change in &PARENT_CHANGES[..4] {
        let sql = format!("PRAGMA foreign_keys = OFF; {change}; ALTER TABLE mails ADD n; ALTER TABLE mails DROP n");
        for statement in each_statement(&sql) {
            stream.expect(&cluster, &[(statement, "ok")]).await;
        }
        let checks = [
            ("PRAGMA foreign_keys = ON", "ok"),
            ("INSERT INTO mails (address) VALUES ('z')", "SQLITE_CONSTRAINT"),
            ("INSERT INTO mails (topic) VALUES (9)", "SQLITE_CONSTRAINT"),
            ("SELECT count(*) FROM mails WHERE address = 'a'", "10006"),
        ];
        stream.expect(&cluster, &checks).await;
    }
}

#[tokio::test]
async fn temporary_table_lasts_to_the_end_of_its_script() {
    let (cluster, mut stream) = start(FAMILY).await;
    for (create, name) in [("CREATE TEMP TABLE t", "first"), ("CREATE TABLE temp.t", "second")] {
        let sql = format!("{create} AS SELECT id FROM users; CREATE TABLE {name} AS SELECT sum(id) FROM t");
        assert!(send(&cluster, &mut stream, Form::Script, &sql).await, "{sql}");
        stream.expect(&cluster, &[(&format!("SELECT * FROM {name}"), "3"), ("SELECT * FROM t", "SQLITE_ERROR")]).await;
    }
}

#[tokio::test]
async fn total_changes_counts_the_rows_of_its_connection_in_every_form() {
    let schema = "CREATE TABLE t (n); CREATE TABLE counts (n); CREATE TABLE log (n);
        CREATE TRIGGER logged AFTER UPDATE ON t BEGIN INSERT INTO log VALUES (1); END";
    let (cluster, _) = start(schema).await;
    let sql = "BEGIN; DELETE FROM counts WHERE 0; INSERT INTO t VALUES (1), (2); UPDATE t SET n = 3; COMMIT;
        BEGIN; DELETE FROM t; INSERT INTO counts VALUES (total_changes()); COMMIT";
    for form in [Form::Script, Form::Batch, Form::Statements] {
        let mut stream = Stream::default();
        for transaction in sql.lines() {
            assert!(send(&cluster, &mut stream, form, transaction).await, "{form:?}");
        }
        stream.expect(&cluster, &[("SELECT total_changes()", "9"), ("DELETE FROM counts RETURNING n", "8")]).await;
    }
}

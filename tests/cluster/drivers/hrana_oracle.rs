//! A driver's connection to three nodes answers as one to SQLite does: rows, names, messages, codes and state.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use rusqlite::types::ValueRef;
use rusqlite::{Connection, Error, ffi};
use serde_json::{Value, json};

use super::hrana::Stream;
use crate::harness::Cluster;

const SCHEMA: &str =
    "CREATE TABLE p (id INTEGER PRIMARY KEY, mail TEXT UNIQUE, n INT NOT NULL DEFAULT 0 CHECK (n >= 0), b BLOB)
    CREATE TABLE c (id INTEGER PRIMARY KEY, p INT REFERENCES p, d INT REFERENCES p DEFERRABLE INITIALLY DEFERRED)
    CREATE TABLE k (a INT, b TEXT, c TEXT, PRIMARY KEY (a, b), CONSTRAINT small CHECK (a < 9))
    CREATE UNIQUE INDEX folded ON k (lower(c))
    CREATE TABLE copy (old INT CHECK (old > 0))
    ALTER TABLE copy RENAME TO renamed
    ALTER TABLE renamed RENAME old TO new
    CREATE VIEW v AS SELECT mail FROM p
    INSERT INTO k VALUES (1, 'a', 'x'), (2, 'a', 'y')
    INSERT INTO p (mail, b) VALUES ('a', x'00ff') RETURNING *";

/// Each parameter has its number as its value. None changes a table.
const STATEMENTS: &str = r#"INSERT INTO p (mail) VALUES ('b'), ('a')
    SELECT changes()
    INSERT INTO p (id) VALUES (1)
    UPDATE p SET n = NULL
    UPDATE p SET n = -1
    INSERT INTO renamed VALUES (0)
    INSERT INTO c (p) VALUES (7)
    INSERT INTO k VALUES (1, 'a', NULL)
    INSERT INTO k VALUES (3, 'a', 'X')
    INSERT INTO k VALUES (9, 'a', NULL)
    CREATE UNIQUE INDEX twice ON k (b)
    SELECT * FROM missing
    SELECT p.missing FROM p
    SELECT missing(1)
    SELEC 1
    SELECT * FORM p
    INSERT INTO missing VALUES (1)
    INSERT INTO p (missing) VALUES (1)
    UPDATE p SET missing = 1
    DELETE FROM p WHERE missing
    CREATE TABLE p (a)
    CREATE TABLE "P" (a)
    CREATE TABLE v (a)
    CREATE VIEW v AS SELECT 1
    CREATE INDEX folded ON k (a)
    CREATE INDEX i ON missing (a)
    CREATE INDEX i ON p (missing)
    ALTER TABLE p ADD mail TEXT
    ALTER TABLE p DROP missing
    ALTER TABLE p RENAME TO c
    DROP TABLE missing
    DROP VIEW missing
    DROP INDEX missing
    RELEASE missing
    SELECT ?, :a, ?5, @b + 1, :a
    SELECT ?, ? || 'x'
    SELECT x'', x'01' || x'02', zeroblob(1), 1.5, 2.0, 9223372036854775807, 'é', NULL, * FROM p;
    UPDATE p SET n = $2 - 1 WHERE id < $1 RETURNING n, $2
    SELECT changes(), count(*) FROM v
    SELECT total_changes(), ?, Total_Changes ( ) + :a, 'total_changes()', * FROM (SELECT total_changes())
    UPDATE p SET n = 0 WHERE total_changes() > ? RETURNING total_changes() > 0
    PRAGMA foreign_keys"#;

/// What triggers and foreign keys add to `total_changes()`, and rarer codes.
const INDIRECT: &str = "CREATE TABLE parent (id INTEGER PRIMARY KEY)
    CREATE TABLE child (p REFERENCES parent ON DELETE CASCADE ON UPDATE CASCADE)
    CREATE TABLE strict (p REFERENCES parent ON DELETE RESTRICT)
    CREATE TABLE log (n)
    INSERT INTO parent VALUES (1), (2), (3)
    INSERT INTO child VALUES (1), (1), (2), (2)
    INSERT INTO strict VALUES (3)
    DELETE FROM parent WHERE id = 3
    UPDATE parent SET id = 4 WHERE id = 3
    INSERT INTO parent VALUES ('x')
    INSERT INTO child (rowid) VALUES (1)
    DELETE FROM parent WHERE id = 1
    SELECT total_changes()
    CREATE TRIGGER added AFTER INSERT ON parent BEGIN INSERT INTO log VALUES (1), (2); END
    CREATE TRIGGER removed AFTER DELETE ON child BEGIN UPDATE log SET n = n + 1; END
    INSERT INTO parent VALUES (5)
    SELECT total_changes(), changes(), last_insert_rowid()
    BEGIN
    UPDATE parent SET id = 6 WHERE id = 2
    DELETE FROM parent WHERE id = 3
    DELETE FROM parent WHERE id = 6
    SELECT total_changes(), changes(), last_insert_rowid()
    COMMIT";

const TRANSACTIONS: &str = "COMMIT
    SAVEPOINT a
    INSERT INTO p (mail) VALUES ('b')
    BEGIN
    SAVEPOINT A
    DROP TABLE k
    DELETE FROM p WHERE id = 2
    ROLLBACK TO a
    RELEASE a
    INSERT INTO c (d) VALUES (9)
    RELEASE a
    COMMIT
    PRAGMA foreign_keys = off
    PRAGMA foreign_keys
    INSERT INTO p (id) VALUES (9)
    RELEASE a
    SELECT last_insert_rowid(), count(*) FROM p, c, k
    INSERT INTO c (d) VALUES (10)
    BEGIN EXCLUSIVE
    PRAGMA defer_foreign_keys = on
    INSERT INTO c (p) VALUES (10)
    CREATE TABLE n (a INT)
    SELECT * FROM n
    END
    ROLLBACK
    PRAGMA defer_foreign_keys
    SELECT * FROM n";

fn encode(value: ValueRef<'_>) -> Value {
    match value {
        ValueRef::Null => json!({"type": "null"}),
        ValueRef::Integer(number) => json!({"type": "integer", "value": number.to_string()}),
        ValueRef::Real(number) => json!({"type": "float", "value": number}),
        ValueRef::Text(text) => json!({"type": "text", "value": str::from_utf8(text).unwrap()}),
        ValueRef::Blob(bytes) => json!({"type": "blob", "base64": STANDARD_NO_PAD.encode(bytes)}),
    }
}

/// The names and rows, or the message and the extended code.
pub(super) fn on_sqlite(sqlite: &Connection, sql: &str) -> Value {
    let run = || -> Result<Value, Error> {
        let mut statement = sqlite.prepare(sql)?;
        let names: Vec<String> = statement.columns().map(|column| column.name().to_string()).collect();
        let numbers = rusqlite::params_from_iter(1..=statement.parameter_count() as i64);
        let rows =
            statement.query_map(numbers, |row| (0..names.len()).map(|at| row.get_ref(at).map(encode)).collect())?;
        Ok(json!([names, rows.collect::<Result<Vec<Vec<Value>>, _>>()?]))
    };
    run().unwrap_or_else(|error| {
        let (Error::SqliteFailure(code, Some(message)) | Error::SqlInputError { error: code, msg: message, .. }) =
            error
        else {
            panic!("{sql}: {error}");
        };
        let kind = match code.extended_code {
            ffi::SQLITE_CONSTRAINT_UNIQUE => "UNIQUE",
            ffi::SQLITE_CONSTRAINT_PRIMARYKEY => "PRIMARYKEY",
            ffi::SQLITE_CONSTRAINT_NOTNULL => "NOTNULL",
            ffi::SQLITE_CONSTRAINT_CHECK => "CHECK",
            ffi::SQLITE_CONSTRAINT_FOREIGNKEY => "FOREIGNKEY",
            ffi::SQLITE_CONSTRAINT_TRIGGER => "TRIGGER",
            ffi::SQLITE_CONSTRAINT_ROWID => "ROWID",
            _ => return json!([message, null]),
        };
        json!([message, format!("SQLITE_CONSTRAINT_{kind}")])
    })
}

fn names(result: &Value) -> Value {
    result["cols"].as_array().into_iter().flatten().map(|column| column["name"].clone()).collect()
}

async fn compare_connection(nodes: u64, scripts: &[&str]) {
    let (cluster, mut stream, sqlite) =
        (Cluster::start(nodes).await, Stream::default(), Connection::open_in_memory().unwrap());
    sqlite.execute_batch("PRAGMA foreign_keys = on").unwrap();
    let mut differences = Vec::new();
    for sql in scripts.iter().copied().flat_map(str::lines).map(str::trim) {
        let described =
            stream.request(&cluster, json!({"type": "describe", "sql": sql})).await["response"]["result"].take();
        let count = described["params"].as_array().map_or(0, Vec::len) as i64;
        let args: Value = (1..=count).map(|number| encode(ValueRef::Integer(number))).collect();
        let answer = stream.request(&cluster, json!({"type": "execute", "stmt": {"sql": sql, "args": args}})).await;
        let actual = match (&answer["error"], &answer["response"]["result"]) {
            (error, Value::Null) => json!([error["message"], error["extended_code"]]),
            (_, result) => {
                assert_eq!(described["cols"], result["cols"], "{sql}");
                json!([names(result), result["rows"]])
            }
        };
        let expected = on_sqlite(&sqlite, sql);
        differences.extend((actual != expected).then(|| format!("{sql}\n  ddb:    {actual}\n  SQLite: {expected}")));
        let state = stream.request(&cluster, json!({"type": "get_autocommit"})).await;
        assert_eq!(state["response"]["is_autocommit"], sqlite.is_autocommit(), "{sql}");
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

#[tokio::test]
#[ignore = "slow"]
async fn connection_answers_as_sqlite_does() {
    compare_connection(3, &[SCHEMA, STATEMENTS, "BEGIN", STATEMENTS, "COMMIT", TRANSACTIONS]).await;
}

#[tokio::test]
async fn one_node_answers_statements_like_sqlite() {
    compare_connection(1, &[SCHEMA, "BEGIN", STATEMENTS, "COMMIT"]).await;
}

#[tokio::test]
async fn triggers_and_keys_count_and_fail_as_in_sqlite() {
    compare_connection(1, &[INDIRECT]).await;
}

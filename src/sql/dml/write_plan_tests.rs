//! Tests that a write does the same with a kept plan as with a new one, whatever has changed in between.

use std::sync::Arc;

use crate::query::{LONG, NOW_MS};
use crate::transaction::Tables;
use crate::{ExecutionContext, NewIds, QueryCancellation, Statements, Transaction};
use ddb_model::{SqlContext, SqlParams, SqlQuery, Value};

const SCHEMA: &str = "CREATE TABLE t (id INTEGER PRIMARY KEY, a INT, b TEXT UNIQUE);
    CREATE TABLE log (id INTEGER PRIMARY KEY, what TEXT);
    INSERT INTO t VALUES (1, 10, 'x'), (2, 20, 'y'); INSERT INTO log VALUES (1, 'z')";

const WRITES: [&str; 8] = [
    "UPDATE t SET a = a + ?1, b = b || ?2 WHERE id = 1 RETURNING *",
    "UPDATE t SET (b, a) = (SELECT what || ?2, ?1 FROM log WHERE id = 1) WHERE id = 2",
    "INSERT INTO t (b, a) VALUES (?2, ?1) RETURNING id, a",
    "INSERT INTO t VALUES (7, ?1, ?2)",
    "INSERT INTO t (a, b) VALUES (?1, 'x'), (?1, ?2) ON CONFLICT (b) DO UPDATE SET a = a + excluded.a RETURNING *",
    "INSERT INTO t (a, b) SELECT ?1, json_array(?2) FROM log WHERE true ON CONFLICT DO UPDATE SET b = json_array(excluded.b)",
    "DELETE FROM t WHERE a > ?1 AND b <> ?2 RETURNING *",
    "UPDATE t SET a = ?1 WHERE b IN (?2, \"x\")",
];

const CHANGES: [&str; 9] = [
    "SELECT 1",
    "CREATE TRIGGER logged AFTER UPDATE ON t BEGIN INSERT INTO log (what) VALUES (NEW.b); END",
    "ALTER TABLE t RENAME a TO c; ALTER TABLE t RENAME b TO a; ALTER TABLE t RENAME c TO b",
    "ALTER TABLE t ADD x TEXT DEFAULT 'y'",
    "CREATE UNIQUE INDEX by_b ON t (b)",
    "ALTER TABLE log RENAME what TO why",
    "DROP TRIGGER logged; ALTER TABLE log ADD what INT DEFAULT 5",
    "CREATE TABLE child (parent INT REFERENCES t ON DELETE CASCADE); INSERT INTO child VALUES (1), (2)",
    "DROP TABLE child; DROP TABLE t; CREATE TABLE t (b TEXT UNIQUE, id INTEGER PRIMARY KEY, a INT DEFAULT 3)",
];

/// The results, warnings and script of a write, or the code of its error.
fn outcome(tables: &Tables, text: String, number: i64, is_driver: bool) -> String {
    let params = SqlParams::Listed(vec![Value::Int(number), Value::Text(format!("v{number}"))]);
    let mut statements = Statements::parse(&SqlQuery { text, params }).unwrap();
    statements.context = SqlContext { is_driver, ..SqlContext::default() };
    let cancellation = &Arc::new(QueryCancellation::new(LONG));
    let transaction = Transaction::begin(tables.store.view(), NewIds::new(String::new), NOW_MS).unwrap();
    match transaction.execute_all(&statements.into(), ExecutionContext { cancellation, choices: 0 }) {
        Ok((output, _)) => format!("{:?} {:?} {:?}", output.results, output.warnings, output.script),
        Err(error) => error.to_string(),
    }
}

#[test]
#[ignore = "slow"]
fn a_kept_plan_does_what_a_new_one_does() {
    let databases = ["OFF", "EXACT"].map(|kind| (kind, Tables::with(&format!("{}{SCHEMA}", pragma(kind)))));
    let mut number = 0;
    for change in CHANGES {
        for (kind, tables) in &databases {
            tables.write(&format!("{}{change}", pragma(kind))).unwrap();
            for write in WRITES {
                for is_driver in [false, true, true, false] {
                    number += 1;
                    let kept = outcome(tables, write.into(), number % 16, is_driver);
                    let new = outcome(tables, format!("{write} -- {number}"), number % 16, is_driver);
                    assert_eq!(kept, new, "{kind}, driver {is_driver}: {write}, after {change}");
                }
            }
        }
    }
}

fn pragma(kind: &str) -> String {
    format!("-- ddb dump \nPRAGMA sqlite_types = {kind}; ")
}

#[test]
fn values_are_checked_against_the_parameters() {
    let tables = Tables::with(SCHEMA);
    for (text, values, error) in [
        ("UPDATE t SET a = ?2 + ?1", 2, None),
        ("UPDATE t SET a = ?2 + ?2", 2, Some("no statement has the parameter number 1")),
        ("UPDATE t SET a = ?1 + ?3", 2, Some("no statement has the parameter number 2")),
        ("UPDATE t SET a = ?2 + :a", 2, Some("no statement has the parameter number 1")),
        ("UPDATE t SET a = ? + ?", 1, Some("no value was given for the parameter number 2")),
        ("UPDATE t SET a = :a", 0, Some("no value was given for the parameter \":a\"")),
    ] {
        let result = tables.run_with(text, SqlParams::Listed(vec![Value::Int(1); values]));
        let message = result.err().map(|failure| failure.message);
        assert_eq!(message.is_some(), error.is_some(), "{text}: {message:?}");
        assert!(message.unwrap_or_default().contains(error.unwrap_or_default()), "{text}");
    }
}

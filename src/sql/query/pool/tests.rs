//! Tests that a kept statement never outlives what it was prepared for, and carries nothing to the next request.

use std::sync::Arc;
use std::time::Duration;

use crate::QueryCancellation;
use crate::query::run;
use crate::query::tests::{Collected, NOW_MS, ask};
use crate::transaction::{Tables, shown};
use ddb_model::{Code, SqlParams, SqlQuery, Value};

const SCHEMA: &str = "CREATE TABLE t (id INTEGER PRIMARY KEY, s TEXT, at TIMESTAMP); CREATE INDEX by_s ON t (s);
    INSERT INTO t VALUES (1, 'a', '2001-01-01'), (2, 'b', '2090-01-01')";

#[test]
fn a_statement_follows_changes_of_the_schema() {
    let (tables, query) = (Tables::with(SCHEMA), "SELECT * FROM t WHERE s = 'a' -- schema");
    for (change, rows) in [
        ("SELECT 1", "1,a,2001-01-01T00:00:00Z"),
        ("ALTER TABLE t DROP COLUMN at", "1,a"),
        ("DROP INDEX by_s; INSERT INTO t VALUES (3, 'a')", "1,a 3,a"),
        ("ALTER TABLE t RENAME TO u; CREATE VIEW t AS SELECT s FROM u WHERE id = 1", "a"),
        ("DROP TABLE u; CREATE TABLE u (id INT, s TEXT)", ""),
    ] {
        tables.write(change).unwrap();
        assert_eq!([tables.line(query), tables.line(query)], [rows, rows], "{change}");
    }
    tables.write("DROP VIEW t").unwrap();
    assert_eq!(ask(&tables.store.view(), query).err().map(|failure| failure.code), Some(Code::TableNotFound));
}

#[test]
fn a_plan_does_not_rely_on_an_order_that_long_values_have_ended() {
    let (tables, query) = (Tables::with(SCHEMA), "SELECT id FROM t WHERE s > '' ORDER BY s");
    tables.write("INSERT INTO t (s) VALUES ('c'), ('d'), ('e'), ('f')").unwrap();
    assert_eq!(tables.line(query), "1 2 3 4 5 6");
    tables.write("UPDATE t SET s = hex(zeroblob(300)) || (9 - id)").unwrap();
    assert_eq!(tables.line(query), "6 5 4 3 2 1");
}

#[test]
fn each_request_has_its_own_time_warnings_and_list_of_tables() {
    let tables = Tables::with(SCHEMA);
    let ask = |value: &str, now_ms| {
        let query = SqlQuery {
            text: "SELECT id FROM t WHERE at < ? AND s <> 'z'".into(),
            params: SqlParams::Listed(vec![Value::Text(value.into())]),
        };
        let (gate, mut found) = (Arc::new(QueryCancellation::new(Duration::from_secs(60))), Collected::default());
        let answered = run(&tables.store.view(), &query, &gate, now_ms, &mut found).unwrap();
        gate.close();
        assert!(gate.tables() == ["t"] && gate.scans()["t"].columns.contains("s"));
        (found.rows.len(), answered.warnings.len())
    };
    assert_eq!([ask("now", NOW_MS), ask("now", 0), ask("now", 9 * NOW_MS)], [(1, 0), (0, 0), (2, 0)]);
    assert_eq!([ask("x", 0), ask("2002", 0), ask("x", 0)], [(2, 1), (1, 0), (2, 1)]);
}

#[test]
fn a_script_knows_only_its_own_writes_and_records_all_its_reads() {
    let tables = Tables::with(SCHEMA);
    let script =
        "INSERT INTO t (s) SELECT 'n' WHERE (SELECT count(*) FROM t WHERE s = 'n') < 2; SELECT last_insert_rowid()";
    assert_eq!(shown(&tables.write(script).unwrap()[1].rows), "3");
    let late = tables.run(script).unwrap();
    assert_eq!(shown(&tables.write(script).unwrap()[1].rows), "4");
    assert!(tables.apply(late.script.into_checked_write(late.filters, late.reads, late.guards), None).is_err());
    assert!(tables.write(script).unwrap_err().message.contains("knows of no row"));
}

#[test]
fn kept_function_does_not_end_with_an_earlier_request() {
    let query = SqlQuery { text: "SELECT instr(hex(zeroblob(20000)), 1.5)".into(), params: SqlParams::Listed(vec![]) };
    let view = Tables::with(SCHEMA).store.view();
    for _ in 0..3 {
        let gate = Arc::new(QueryCancellation::new(Duration::from_secs(60)));
        assert_eq!(run(&view, &query, &gate, NOW_MS, &mut Collected::default()).unwrap().rows, 1);
        gate.close();
    }
}

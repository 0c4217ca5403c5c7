//! Tests that the indexes which applications declare are read: expressions, collations, directions and conditions.

use std::sync::Arc;

use crate::QueryCancellation;
use crate::query::{Collected, LONG, NOW_MS, oracle, run};
use crate::transaction::Tables;
use crate::values::value;
use ddb_model::{SqlParams, SqlQuery, Value};

const JOBS: &str = "
    CREATE TABLE jobs (id INTEGER PRIMARY KEY, mail TEXT, doc TEXT, name TEXT, state TEXT, prio INT, at DATETIME, code INT, x INT);
    CREATE INDEX a ON jobs (lower(mail)); CREATE INDEX b ON jobs (json_extract(doc, '$.k')); CREATE INDEX c ON jobs (name COLLATE NOCASE);
    CREATE INDEX d ON jobs (state, prio DESC, at); CREATE INDEX e ON jobs (at); CREATE INDEX f ON jobs (code) WHERE state = 'done';
    CREATE INDEX g ON jobs (x);
    WITH c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT 1200)
    INSERT INTO jobs SELECT n, 'U' || n, json_object('k', n), 'Job' || n, iif(n % 9, 'done', 'new'), nullif(n % 5, 0),
        strftime('%Y-%m-%dT%H:%M:%SZ', 1700000000 + nullif(n / 2, 0) * 3600, 'unixepoch'), n * 7 % 1201, nullif(n % 400, 0) FROM c";

/// The first column of an answer, and the number of rows read.
pub(super) fn answer(tables: &Tables, text: &str, params: &[Value]) -> (Vec<Value>, u64) {
    let query = SqlQuery { text: text.into(), params: SqlParams::Listed(params.into()) };
    let (gate, mut found) = (Arc::new(QueryCancellation::new(LONG)), Collected::default());
    run(&tables.store.view(), &query, &gate, NOW_MS, &mut found).unwrap();
    (found.rows.into_iter().map(|mut row| row.remove(0)).collect(), gate.scans().values().map(|scan| scan.rows).sum())
}

fn text(text: &str) -> Value {
    Value::Text(text.into())
}

#[test]
fn cost_follows_the_rows_found() {
    let sqlite = oracle();
    sqlite.execute_batch(JOBS).unwrap();
    for kind in ["OFF", "ON", "EXACT"] {
        let tables = Tables::with(&format!("-- ddb dump \nPRAGMA sqlite_types = {kind}; {JOBS}"));
        for (most, rest, params) in [
            (1, "WHERE lower(mail) = ?", vec![text("u77")]),
            (2, "j WHERE (LOWER(\"j\".\"mail\")) IN (lower(?), 'u5') ORDER BY +id", vec![text("U77")]),
            (1, "WHERE ? = json_extract(doc, '$.k')", vec![Value::Int(77)]),
            (5, "ORDER BY lower(mail) DESC LIMIT 5", vec![]),
            (1, "WHERE name = ? COLLATE NOCASE", vec![text("JOB77")]),
            (5, "ORDER BY name COLLATE NOCASE LIMIT 5", vec![]),
            (5, "WHERE state = 'done' ORDER BY prio DESC, at LIMIT 1", vec![]),
            (60, "ORDER BY at DESC, name LIMIT 20", vec![]),
            (1, "WHERE state = ? AND code = ?", vec![text("done"), Value::Int(77)]),
            (140, "WHERE state = ? AND code = ?", vec![text("new"), Value::Int(63)]),
            (30, "WHERE state = ? ORDER BY code LIMIT 30", vec![text("done")]),
            (300, "WHERE state = ? ORDER BY code LIMIT 30", vec![text("new")]),
            (3, "WHERE x IS ?", vec![Value::Int(77)]),
            (3, "WHERE x IS ?", vec![Value::Null]),
        ] {
            let query = format!("SELECT id FROM jobs {rest}");
            let mut statement = sqlite.prepare(&query).unwrap();
            let expected = statement.query_map(rusqlite::params_from_iter(params.iter().map(value::given)), |row| {
                row.get(0).map(Value::Int)
            });
            let (ids, read) = answer(&tables, &query, &params);
            assert_eq!(ids, expected.unwrap().map(Result::unwrap).collect::<Vec<_>>(), "{kind}: {rest}");
            assert!(!ids.is_empty() && read <= most, "{kind}: {rest} has read {read} rows");
        }
    }
}

#[test]
fn column_of_any_type_is_searched_beside_an_expression() {
    for (kind, value) in [
        ("BOOL", "0"),
        ("DATE", "'2024-06-01'"),
        ("TIMESTAMP", "'2024-06-01T10:00:00Z'"),
        ("DECIMAL(5, 2)", "1.1"),
        ("BLOB", "x'01'"),
        ("", "'a'"),
    ] {
        for terms in ["v, lower(mail)", "lower(mail), v"] {
            let tables = Tables::with(&format!(
                "CREATE TABLE t (id INTEGER PRIMARY KEY, mail TEXT, v {kind}); CREATE INDEX i ON t ({terms});
                WITH c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT 20)
                INSERT INTO t SELECT n, 'U' || (n / 2), iif(n % 2, {value}, NULL) FROM c"
            ));
            let query = format!("SELECT id FROM t WHERE v = {value} AND lower(mail) = ?");
            assert_eq!(answer(&tables, &query, &[text("u3")]), (vec![Value::Int(7)], 1), "{kind}: {terms}");
        }
    }
}

#[test]
#[ignore = "slow"]
fn range_of_times_is_counted_as_without_an_index() {
    let bounds = [
        "2023-11-20T22:13:20Z",
        "2023-11-20T22:13:20.000Z",
        "2023-11-20 23:13:20+01:00",
        "2023-12-01",
        "2023-12",
        "now",
        "x",
        " 5",
    ];
    let bounds =
        [&bounds.map(text)[..], &[Value::Null, Value::Int(1_700_500_000), Value::Float(f64::INFINITY)]].concat();
    for kind in ["OFF", "EXACT"] {
        let [indexed, plain] = ["", "DROP INDEX d; DROP INDEX e"]
            .map(|drop| Tables::with(&format!("-- ddb dump \nPRAGMA sqlite_types = {kind}; {JOBS}; {drop}")));
        for condition in [
            "at > ?",
            "at >= ?",
            "at < ?",
            "at BETWEEN '2023-11-18' AND ?",
            "state = 'done' AND prio = 2 AND at <= ?",
            "at > ? AND NOT at > '2023-12-03'",
        ] {
            for bound in bounds.chunks(1) {
                let query = format!("SELECT count(*) FROM jobs WHERE {condition}");
                assert_eq!(
                    answer(&indexed, &query, bound).0,
                    answer(&plain, &query, bound).0,
                    "{kind}: {condition} with {bound:?}"
                );
            }
        }
    }
}

#[test]
fn index_on_an_expression_changes_no_result() {
    let schema = "CREATE TABLE t (id INTEGER PRIMARY KEY, s TEXT, o TEXT, p INT, f REAL);
        INSERT INTO t VALUES (1, 'a', 'A', 2, 1 / 3.0), (2, 'b', '1', 1, 2), (3, 'now', '', 1, 2)";
    for (index, query, rows) in [
        ("(trim(s) COLLATE NOCASE)", "SELECT id FROM t WHERE o = trim(s) COLLATE NOCASE", "1"),
        ("(CAST(o AS INT))", "SELECT id FROM t WHERE CAST(o AS INT) COLLATE BINARY = '1'", "2"),
        (
            "(s COLLATE NOCASE)",
            "SELECT (SELECT s FROM t y WHERE y.id = t.p) AS s FROM t ORDER BY s COLLATE NOCASE",
            "a a b",
        ),
        ("(f || '')", "SELECT count(*) FROM t WHERE f || '' = '' || f", "3"),
        ("(date(s)) WHERE p = 2", "SELECT id FROM t WHERE date(s) > '1900'", "3"),
    ] {
        assert_eq!(Tables::with(&format!("{schema}; CREATE INDEX i ON t {index}")).line(query), rows, "{index}");
    }
}

#[test]
fn ascending_lookups_find_all_entries() {
    let script = format!("{JOBS}; DELETE FROM jobs WHERE id > 200 AND id % 7 < 3");
    let (tables, sqlite) = (Tables::with(&script), oracle());
    sqlite.execute_batch(&script).unwrap();
    for condition in ["= a.id", "= 5 * a.id", "= a.id % 37", "= a.id / 2", "BETWEEN 3 * a.id AND 3 * a.id + a.prio - 2"]
    {
        let matches = format!("FROM jobs b WHERE b.x {condition}");
        crate::query::same(
            &tables.store.view(),
            &sqlite,
            &format!("SELECT EXISTS (SELECT 1 {matches}), (SELECT sum(b.id) {matches}) FROM jobs a ORDER BY id"),
        );
    }
}

#[test]
fn large_integer_is_found_among_floats_as_without_an_index() {
    let script = "CREATE TABLE t (id INTEGER PRIMARY KEY, a, b REAL); CREATE INDEX i ON t (max(a, b));
        INSERT INTO t VALUES (1, 9007199254740993, 0), (2, 0, 9007199254740992.0)";
    let tables = Tables::with(&format!("PRAGMA sqlite_types = EXACT; {script}"));
    assert_eq!(tables.line("SELECT id FROM t WHERE max(a, b) IN (SELECT b FROM t) ORDER BY +id"), "1 2");
}

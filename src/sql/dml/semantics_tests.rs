//! Statements whose meaning is easily lost when a write is run as SELECTs, with the results that SQLite gives.

use crate::query::ask;
use crate::transaction::{Tables, shown};
use ddb_model::{Cell, Code, Precondition, PutMode, SqlParams, Value, Write};

pub(crate) fn tables(setup: &str) -> Tables {
    let tables = Tables::new();
    tables
        .write("CREATE TABLE t (id INTEGER PRIMARY KEY, a INT); INSERT INTO t VALUES (1, 10), (2, 30), (3, 20)")
        .unwrap();
    tables.write(&format!("{setup}; SELECT 1")).unwrap();
    tables
}

/// Each statement, run on its own, leaves these rows in `t`.
fn assert_rows(tables: &Tables, cases: &[(&str, &str)]) {
    for (statement, expected) in cases {
        let done =
            tables.run(&format!("{statement}; SELECT * FROM t")).unwrap_or_else(|error| panic!("{statement}: {error}"));
        assert_eq!(shown(&done.results.last().unwrap().rows), *expected, "{statement}");
    }
}

#[test]
fn clauses_mean_in_a_write_what_they_mean_in_a_query() {
    assert_rows(
        &tables(""),
        &[
            ("DELETE FROM t WHERE id NOT IN (SELECT id FROM t ORDER BY id DESC LIMIT 0, 2)", "2,30 3,20"),
            ("DELETE FROM t WHERE id IN (SELECT id FROM t ORDER BY id DESC LIMIT 2, -1)", "2,30 3,20"),
            ("DELETE FROM t ORDER BY a LIMIT 1, 5", "1,10"),
            ("DELETE FROM t WHERE id - 1 IS NOT DISTINCT FROM NOT 1", "2,30 3,20"),
            ("INSERT INTO t SELECT 4, \"count(*)\" FROM (SELECT count(*) FROM t)", "1,10 2,30 3,20 4,3"),
        ],
    );
}

#[test]
fn a_cte_does_not_hide_the_target() {
    assert_rows(
        &tables(""),
        &[
            ("WITH t AS (SELECT 1 AS id, 99 AS a) DELETE FROM t WHERE a = 99", "1,10 2,30 3,20"),
            ("WITH t AS (SELECT 1 id, 100 a) UPDATE t SET a = a + 1 WHERE id IN (SELECT id FROM t)", "1,11 2,30 3,20"),
            (
                "WITH t AS (SELECT 1 id, 100 a) INSERT INTO t SELECT * FROM t WHERE 1 ON CONFLICT DO UPDATE SET a = a + 1",
                "1,11 2,30 3,20",
            ),
        ],
    );
}

#[test]
fn joins_in_update_from_bind_before_the_target() {
    let tables = tables(
        "CREATE TABLE u (id INT PRIMARY KEY, tid INT); CREATE TABLE v (id INT PRIMARY KEY, d INT);
         INSERT INTO u VALUES (1, 2), (2, 1); INSERT INTO v VALUES (1, 100), (2, 200)",
    );
    assert_rows(
        &tables,
        &[
            ("UPDATE t SET a = d FROM u JOIN v USING (id) WHERE u.tid = t.id", "1,200 2,100 3,20"),
            ("UPDATE t SET a = d FROM u NATURAL JOIN v WHERE u.tid = t.id AND u._revision > 0", "1,200 2,100 3,20"),
            ("UPDATE t SET a = d FROM u LEFT JOIN v ON v.id = t.id WHERE u.tid = t.id", "1,100 2,200 3,20"),
        ],
    );
}

#[test]
fn a_row_subquery_runs_once() {
    let tables = tables("ALTER TABLE t ADD b INT");
    for start in ["UPDATE t", "INSERT INTO t (id) VALUES (1), (2), (3) ON CONFLICT DO UPDATE"] {
        let set = "SET (a, b) = (SELECT value, -value FROM json_each('[1,2,3,4,5,6,7,8,9]') WHERE t.id ORDER BY random() LIMIT 1)";
        assert_eq!(shown(&tables.write(&format!("{start} {set} RETURNING a + b")).unwrap()[0].rows), "0 0 0");
    }
}

#[test]
fn aggregates_in_set_and_returning_are_refused() {
    let tables = tables("");
    for statement in [
        "DELETE FROM t WHERE a > 0 RETURNING count(*)",
        "DELETE FROM t WHERE id = 1 OR id = 9 RETURNING count(*)",
        "DELETE FROM t WHERE id = id RETURNING count(*)",
        "DELETE FROM t WHERE _revision > 0 RETURNING (SELECT max(t.a))",
        "DELETE FROM t WHERE id > 0 RETURNING (SELECT count(t.a))",
        "UPDATE t SET a = max(a) + 1 WHERE id > 0",
        "UPDATE t SET a = _revision + count(*)",
        "UPDATE t SET a = sum(u.a) FROM t AS u WHERE u.id = t.id",
        "UPDATE t AS x SET a = 1 RETURNING x.id, sum(a)",
        "INSERT INTO t VALUES (4, 4), (5, 5) RETURNING count(*)",
        "INSERT INTO t VALUES (1, 4) ON CONFLICT DO UPDATE SET a = count(*)",
    ] {
        let failure = tables.run(statement).expect_err(statement);
        assert!(failure.code == Code::BadSql && failure.message.contains("aggregate"), "{statement}: {failure}");
    }
    assert_eq!(tables.run("DELETE FROM t WHERE x = 10 RETURNING a AS x").unwrap_err().code, Code::UnknownColumn);
}

#[test]
fn extensions_of_sqlite_keep_working() {
    let tables = tables("CREATE TABLE k (name TEXT PRIMARY KEY); ALTER TABLE k ADD COLUMN mail TEXT UNIQUE");
    for (statement, expected) in [
        ("DELETE FROM t WHERE id = 2 AND a > 0 RETURNING count(*)", "1"),
        ("DELETE FROM t WHERE id = (SELECT id FROM t ORDER BY a LIMIT 1) RETURNING count(*), max(a)", "1,10"),
        ("DELETE FROM t AS x WHERE x.id = 2 RETURNING t.id", "2"),
        ("DELETE FROM public.t AS x INDEXED BY any_name WHERE x.id = 2 RETURNING x.id", "2"),
        ("DELETE FROM t RETURNING count(*) OVER ()", "3 3 3"),
        ("UPDATE t SET a = row_number() OVER (ORDER BY a) RETURNING t.*", "1,1 3,2 2,3"),
        ("UPDATE t SET a = sqrt(4) WHERE _revision > 0 RETURNING id ORDER BY a DESC LIMIT 1", "2"),
        ("UPDATE t SET a = sum(u.a) FROM t AS u WHERE t.id = 1 RETURNING a", "60"),
        ("INSERT INTO k (row_id, name) VALUES ('r', 'x') ON CONFLICT (row_id) DO NOTHING RETURNING row_id", "r"),
    ] {
        let done = tables.run(statement).unwrap_or_else(|error| panic!("{statement}: {error}"));
        assert_eq!((shown(&done.results[0].rows), done.warnings), (expected.into(), Vec::new()), "{statement}");
    }
}

#[test]
fn or_ignore_and_or_replace_apply_beside_an_upsert() {
    let tables = tables(
        "DROP TABLE t; CREATE TABLE t (id INT PRIMARY KEY, a INT UNIQUE); INSERT INTO t VALUES (1, 10), (2, 20)",
    );
    assert_rows(
        &tables,
        &[
            ("INSERT OR IGNORE INTO t VALUES (3, 10), (2, 0) ON CONFLICT (id) DO UPDATE SET a = 21", "1,10 2,21"),
            ("INSERT OR REPLACE INTO t VALUES (3, 10), (2, 0) ON CONFLICT (id) DO UPDATE SET a = 21", "2,21 3,10"),
        ],
    );
    let ignored = tables.run("UPDATE OR IGNORE t SET a = 20 WHERE id = (SELECT id FROM t ORDER BY id LIMIT 1)");
    assert_eq!(ignored.unwrap().results[0].changed, Some(0));
}

#[test]
fn mistakes_that_no_row_meets_are_refused() {
    let tables = tables("");
    for (statement, named) in [
        ("INSERT INTO t VALUES (9, 1) ON CONFLICT (id) DO UPDATE SET nosuch = 1", "nosuch"),
        ("INSERT INTO t VALUES (9, 1) ON CONFLICT (id) DO UPDATE SET a = excluded.nosuch", "nosuch"),
        ("INSERT INTO t VALUES (9, 1) ON CONFLICT (id) DO UPDATE SET a = 1 WHERE abs(1, 2)", "abs"),
        ("INSERT INTO t (a) SELECT 1, 2 WHERE 9 = 1", "2 were given"),
    ] {
        assert!(tables.run(statement).unwrap_err().message.contains(named), "{statement}");
        assert!(tables.run(&statement.replace('9', "1")).unwrap_err().message.contains(named), "{statement}");
    }
}

#[test]
fn copies_keep_the_types_that_sqlite_lacks() {
    let values =
        ["true", "1", "false", "0", "1.0", "[1]", "\"[1]\"", "\"true\""].map(|json| Value::parse_json(json).unwrap());
    for kind in ["JSON", ""] {
        let tables = tables(&format!(
            "CREATE TABLE j (id INT PRIMARY KEY, v {kind}); CREATE TABLE k (id INT PRIMARY KEY, v {kind})"
        ));
        for (id, value) in values.iter().enumerate() {
            let (row_id, cells) = (id.to_string(), vec![("v".into(), Cell::Exact(value.clone()))]);
            let put =
                Write::Put { table: "j".into(), row_id, cells, mode: PutMode::Insert, when: Precondition::Always };
            tables.apply(put, None).unwrap();
        }
        let stored = |statement: &str| -> Vec<Value> {
            tables.write(&format!("REPLACE INTO k (id) SELECT id FROM j; {statement}")).unwrap();
            let view = tables.store.view();
            view.scan(&view.table("k").unwrap(), None).map(|row| row.unwrap().1.values.remove(1)).collect()
        };
        for copy in [
            "REPLACE INTO k SELECT * FROM j ORDER BY random()",
            "UPDATE k SET v = (SELECT v FROM j WHERE j.id = k.id)",
            "UPDATE k SET (id, v) = (SELECT id, v FROM j WHERE j.id = k.id)",
            "UPDATE k SET v = coalesce(k.v, j.v) FROM j WHERE j.id = k.id",
            "INSERT INTO k SELECT * FROM j WHERE true ON CONFLICT DO UPDATE SET v = excluded.v",
        ] {
            assert_eq!(stored(copy), values, "{kind}: {copy}");
        }
        assert_eq!(stored("REPLACE INTO k SELECT id, v + 0 FROM j")[0], Value::Int(1));
        assert_eq!(tables.run("UPDATE k SET v = CAST(X'FF41' AS TEXT)").unwrap_err().code, Code::TypeMismatch);
    }
}

#[test]
fn access_paths_find_all_rows() {
    let tables = tables(
        "CREATE TABLE w (id TEXT PRIMARY KEY, \"with\" INT, \"where\" INT, s TEXT, x); CREATE INDEX by_x ON w (x);
         CREATE INDEX \"where\" ON w (\"where\"); INSERT INTO w VALUES ('1', 1, 10, '01', '05'), ('01', 2, 10, '1', 5);
         WITH c(n) AS (SELECT 100 UNION ALL SELECT n + 1 FROM c LIMIT 50) INSERT INTO w (id) SELECT n FROM c",
    );
    for (query, expected) in [
        ("SELECT s, \"with\", sum(\"where\") FROM w GROUP BY s, \"with\"", "null,null,null 01,1,10 1,2,10"),
        ("SELECT id FROM w WHERE \"where\" = 10 AND \"with\" > 1", "01"),
        ("SELECT count(*) FROM w WHERE (s, \"where\") IN (SELECT id, a FROM t)", "2"),
        ("SELECT count(*) FROM (SELECT s AS z, \"where\" FROM w) WHERE (z, \"where\") IN t", "2"),
        ("SELECT count(*) FROM w WHERE x = CAST('5' AS INT)", "2"),
        ("SELECT count(*) FROM w WHERE id = CAST(1 AS INT)", "2"),
        ("SELECT 1 AS n, count(*) FROM w WHERE id = CAST(n AS INT)", "1,2"),
    ] {
        assert_eq!(tables.line(query), expected, "{query}");
    }
    assert!(tables.line("EXPLAIN QUERY PLAN SELECT CAST(x AS INT) FROM w WHERE id = 1").ends_with("row id =="));
}

#[test]
fn a_row_value_is_compared_with_all_columns_of_a_distinct_subquery() {
    for index in ["", "CREATE INDEX by_a ON s (a)"] {
        let tables = tables(&format!(
            "CREATE TABLE s (id INT PRIMARY KEY, a INT, b TEXT); {index};
             INSERT INTO s VALUES (0, 7, NULL), (1, 10, 'b'), (2, 7, 'a'), (3, 10, 'a'), (4, 10, 'b'), (5, 1, 'b')"
        ));
        for (condition, expected) in [
            ("(b, a) IN (SELECT DISTINCT b, a FROM s ORDER BY 1 DESC, 2 LIMIT 3, -1)", "3"),
            ("(b, a) IN (SELECT DISTINCT b, a FROM s LIMIT 3, 1)", "3"),
            ("(a + 0, id) IN (SELECT DISTINCT a, 3 FROM s ORDER BY 1 LIMIT 2, 1)", "3"),
            ("(b, a) IN (SELECT b, a FROM s GROUP BY 1, 2 LIMIT 2, 1)", "3"),
            ("(b, a) IN (SELECT b, a FROM s INTERSECT SELECT 'a', 10)", "3"),
        ] {
            assert_eq!(tables.line(&format!("SELECT id FROM s WHERE {condition}")), expected, "{condition}; {index}");
        }
    }
}

/// A table with one timestamp among many nulls, so that an index is worth using.
fn events(at: &str, index: &str) -> Tables {
    tables(&format!(
        "CREATE TABLE e (id INT PRIMARY KEY, at DATETIME, cut TEXT, day DATE); {index};
         WITH c(n) AS (SELECT 2 UNION ALL SELECT n + 1 FROM c LIMIT 50) INSERT INTO e (id) SELECT n FROM c;
         INSERT INTO e VALUES (1, '{at}', '2024-06-01 12:00:00', '2024-06-01')"
    ))
}

#[test]
fn dates_and_relative_times_compare_as_instants() {
    for (at, matching, others) in [
        (
            "2024-06-02",
            &["at = '2024-06-02'", "at BETWEEN '2024-06-01' AND '2024-06-02'", "at > '2024-06'"][..],
            &["at > '2024-06-02'"][..],
        ),
        (
            "+1h",
            &["at > 'now'", "'NOW' < at", "at < '+2h'", "at IN ('+60m')"],
            &["at < 'now'", "coalesce(at, NULL) < 'now'"],
        ),
        ("-1h", &["at < '-10m'", "at < 'now'"], &["at > '-10m'"]),
    ] {
        for tables in ["", "CREATE INDEX by_at ON e (at)"].map(|index| events(at, index)) {
            for condition in matching.iter().chain(others) {
                let done = tables.run(&format!("DELETE FROM e WHERE {condition}")).unwrap();
                let expected = Some(matching.contains(condition).into());
                assert_eq!((done.results[0].changed, done.warnings), (expected, Vec::new()), "{condition}");
            }
        }
    }
    let tables = events("+1h", "");
    assert_eq!(tables.run("DELETE FROM e WHERE cut < 'now'").unwrap().results[0].changed, Some(1));
    assert!(tables.run("DELETE FROM e WHERE at > 'yesterday'").unwrap().warnings[0].contains("not a time"));
}

#[test]
fn the_future_is_never_before_now() {
    let tables = events("+1h", "CREATE TABLE other (id INT PRIMARY KEY, at TEXT); INSERT INTO other VALUES (1, 'x')");
    tables.write("DELETE FROM e WHERE id > 1; UPDATE e SET day = '2999-01-01'").unwrap();
    for condition in [
        "at < #",
        "day < #",
        "# > e.day",
        "day BETWEEN '2000-01-01' AND #",
        "coalesce(day, '') < #",
        "# > datetime(at)",
        "CASE WHEN id THEN day END < #",
        "(SELECT max(day) FROM e) < #",
        "coalesce(at, '') < # AND id IN (SELECT id FROM other)",
        "id IN (SELECT id FROM (SELECT 0 id, NULL at UNION ALL SELECT id, at FROM e) WHERE at < #)",
        "id = (SELECT id FROM e WHERE day < # ORDER BY day LIMIT 1)",
    ] {
        for (time, expected) in [("now", 0), ("+999999d", 1)] {
            let params = SqlParams::Named(vec![("t".into(), Value::Text(time.into()))]);
            let text = format!("DELETE FROM e WHERE {condition}");
            let literal = tables.run(&text.replace('#', &format!("'{time}'")));
            for done in [literal, tables.run_with(&text.replace('#', ":t"), params)] {
                assert_eq!(done.unwrap().results[0].changed, Some(expected), "{condition}, {time}");
            }
        }
    }
}

#[test]
fn computed_timestamps_compare_as_instants() {
    let tables =
        events("2024-06-01 10:00:00", "CREATE TABLE other (at TEXT); INSERT INTO other VALUES ('2024-06-01 11:00')");
    for query in [
        "SELECT id FROM e GROUP BY id HAVING max(at) < datetime('2024-06-01 11:00')",
        "SELECT id FROM e WHERE coalesce(at, '9999') < '2024-06-01 12:00:00'",
        "SELECT e.id FROM e, e AS p WHERE p.cut > e.at",
        "SELECT id FROM e WHERE cut NOT BETWEEN '2000' AND at",
        "SELECT id FROM e WHERE CASE WHEN id = 1 THEN at END < cut",
        "SELECT max(e.at) < '2024-06-01 11:00' FROM e LEFT JOIN other",
        "SELECT x.id FROM e x, other AS n WHERE n.at > x.at",
        "SELECT id FROM e WHERE (cut, id) > (at, id)",
        "SELECT id FROM (SELECT 0 id, NULL at UNION ALL SELECT id, at FROM e LIMIT 99) WHERE at < '2024-06-01 11:00'",
        "SELECT count(*) FROM e WHERE id = 2 AND coalesce(at, 'Never') = 'never' COLLATE NOCASE",
        "SELECT (SELECT max(at) FROM e) < '2024-06-01 11:00'",
        "SELECT min(last) < '2024-06-01 11:00' FROM (SELECT max(at) AS last FROM e GROUP BY id)",
    ] {
        assert_eq!(tables.line(query), "1", "{query}");
    }
    let answer = |query: &str| ask(&tables.store.view(), query).unwrap();
    assert_eq!(answer("SELECT max( e.at ) FROM e").columns[0].name, "max( e.at )");
    for query in [
        "SELECT 1 FROM other JOIN e USING (at)",
        "SELECT 1 FROM e WHERE cut IN (at, NULL)",
        "WITH latest AS (SELECT max(at) FROM e) SELECT 1 FROM e WHERE cut IN latest",
    ] {
        assert!(answer(query).warnings[0].contains("unixepoch"), "{query}");
    }
    for (seconds, changed) in [("00.25", 1), ("00.2", 0), ("00", 0), ("00.5", 1)] {
        let upsert = format!(
            "INSERT INTO e (id, at) VALUES (1, '2024-06-01 10:00:{seconds}')
             ON CONFLICT DO UPDATE SET at = excluded.at WHERE excluded.at > e.at"
        );
        assert_eq!(tables.write(&upsert).unwrap()[0].changed, Some(changed), "{seconds}");
    }
}

#[test]
fn an_aggregate_of_only_excluded_values_is_refused() {
    for kind in ["EXACT", "OFF"] {
        let tables = Tables::with(&format!(
            "PRAGMA sqlite_types = {kind}; CREATE TABLE t (id INTEGER PRIMARY KEY, n INT); INSERT INTO t VALUES (1, 1), (2, 2), (3, 3)"
        ));
        let upsert = |id: u8, value: &str| {
            tables.write(&format!(
                "INSERT INTO t VALUES ({id}, 5) ON CONFLICT DO UPDATE SET n = (SELECT {value} FROM t AS o)"
            ))
        };
        for id in [1, 9] {
            assert!(upsert(id, "sum(excluded.n)").unwrap_err().message.contains("only values of excluded"));
        }
        upsert(1, "sum(excluded.n * o.n) + excluded.n * count(*)").unwrap();
        assert_eq!(tables.line("SELECT n FROM t"), "45 2 3");
    }
}

//! Tests the constraints in which ddb differs from SQLite, or which SQLite does not have.

use crate::query::NOW_MS;
use crate::transaction::{Tables, shown};
use ddb_model::Code;
use ddb_store::{UndoError, UndoScope};

const FAMILY: &str = "CREATE TABLE p (id INTEGER PRIMARY KEY, name TEXT UNIQUE);
    CREATE TABLE c (id INTEGER PRIMARY KEY, p INT REFERENCES p ON DELETE CASCADE);
    INSERT INTO p VALUES (1, 'a'), (2, 'b'); INSERT INTO c VALUES (1, 1), (2, 1), (3, 2)";

/// Requires that statements are refused with `code`, and change nothing.
fn refuses(tables: &Tables, text: &str, code: Code) {
    let before = tables.store.view().digest().unwrap().hash;
    let failure = tables.write(text).map(drop).expect_err(text);
    assert_eq!(failure.code, code, "{text}: {failure}");
    assert_eq!(tables.store.view().digest().unwrap().hash, before, "{text}");
}

#[test]
fn decimals_are_rounded_and_summed_exactly() {
    let tables = Tables::with(
        "CREATE TABLE t (id INTEGER PRIMARY KEY, d DECIMAL(15,2), n INT); CREATE INDEX by_d ON t (d);
         INSERT INTO t VALUES (1, 1.005, 3), (2, -1.005, 1), (3, '0.1', 3), (4, 0.2, 1), (5, 12.5, NULL)",
    );
    assert_eq!(tables.line("SELECT d FROM t ORDER BY d"), "-1.01 0.10 0.20 1.01 12.50");
    assert_eq!(tables.line("SELECT sum(d) = 0.3, sum(d * n) = 0.5 FROM t WHERE id IN (3, 4)"), "1,1");
    assert_eq!(tables.line("SELECT id FROM t WHERE d > 0.1 AND d <= 1.01"), "4 1");
    (0..7).for_each(|_| drop(tables.write("UPDATE t SET d = d + 0.1 WHERE id = 3").unwrap()));
    assert_eq!(tables.line("SELECT d FROM t WHERE d = 0.8"), "0.80");
    refuses(&tables, "UPDATE t SET d = 1e13", Code::TypeMismatch);
}

#[test]
fn numbers_and_times_are_those_that_returning_told() {
    let tables = Tables::with("CREATE TABLE t (nr INTEGER PRIMARY KEY, at TEXT DEFAULT CURRENT_TIMESTAMP, b BLOB)");
    let told = tables.write("INSERT INTO t (nr, b) VALUES (NULL, 'é'), (7, X'00'), (NULL, NULL) RETURNING *").unwrap();
    assert_eq!(shown(&told[0].rows), tables.line("SELECT * FROM t ORDER BY nr"));
    let query = format!("SELECT nr, hex(b), at = datetime({NOW_MS} / 1000, 'unixepoch') FROM t ORDER BY nr");
    assert_eq!(tables.line(&query), "1,C3A9,1 7,00,1 8,,1");
    let told = tables.write("DELETE FROM t; INSERT INTO t DEFAULT VALUES; SELECT last_insert_rowid()").unwrap();
    assert_eq!(shown(&told[2].rows), "9");
}

#[test]
fn what_would_be_ignored_is_refused() {
    let tables = Tables::with(&format!("{FAMILY}; CREATE TABLE n (nr INT IDENTITY(1,1), at TIMESTAMP)"));
    assert_eq!(shown(&tables.write("INSERT INTO n DEFAULT VALUES RETURNING nr").unwrap()[0].rows), "1");
    refuses(&tables, "CREATE TABLE t (nr INT IDENTITY(5,1))", Code::BadSql);
    refuses(&tables, "CREATE TABLE t (nr INT GENERATED ALWAYS AS IDENTITY (START WITH 100))", Code::BadSql);
    refuses(&tables, "ALTER TABLE n ADD CHECK (at < 'now')", Code::BadSql);
    refuses(&tables, "DROP INDEX c_p_fkey_auto", Code::BadRequest);
}

#[test]
fn undo_leaves_the_rows_that_keys_hold() {
    let tables = Tables::with(&format!("{FAMILY}; CREATE TABLE g (id INT, c INT REFERENCES c)"));
    tables
        .write(
            "INSERT INTO p VALUES (3, 'c'), (4, 'd'); INSERT INTO c VALUES (4, 3), (5, 4); DELETE FROM c WHERE id = 3",
        )
        .unwrap();
    let from = tables.store.view().revision();
    tables.write("INSERT INTO g VALUES (1, 4); DELETE FROM p WHERE id = 2").unwrap();
    let scope = |skips_conflicts| UndoScope { part: None, from, to: None, table: None, by: None, skips_conflicts };
    let refused = tables.store.view().plan_undo(&scope(false), 0);
    assert!(matches!(refused, Err(UndoError::Refused(failure)) if failure.code == Code::ForeignKeyViolation));
    let mut plan = tables.store.view().plan_undo(&scope(true), 0).unwrap();
    assert_eq!((plan.rows, plan.conflicts), (2, 3));
    tables.apply(plan.reverts.next_write().unwrap().unwrap().0, None).unwrap();
    assert_eq!([tables.line("SELECT id FROM p"), tables.line("SELECT id FROM c")], ["1 3", "1 2 4"]);
}

#[test]
fn a_rebuilt_parent_keeps_its_children() {
    let tables = Tables::with(FAMILY);
    refuses(&tables, "DROP TABLE p", Code::ForeignKeyViolation);
    let rebuild = |rows: &str| {
        format!(
            "CREATE TABLE new (id INTEGER PRIMARY KEY); INSERT INTO new {rows}; DROP TABLE p; ALTER TABLE new RENAME TO p"
        )
    };
    refuses(&tables, &rebuild("VALUES (1)"), Code::ForeignKeyViolation);
    tables.write(&rebuild("SELECT id FROM p")).unwrap();
    tables.write("ALTER TABLE p RENAME TO parents; DELETE FROM parents WHERE id = 2").unwrap();
    assert_eq!(tables.line("SELECT * FROM c"), "1,1 2,1");
}

#[test]
fn without_foreign_keys_no_action_runs_and_new_keys_are_only_recorded() {
    let tables = Tables::with(FAMILY);
    refuses(&tables, "PRAGMA foreign_keys = OFF; DELETE FROM p WHERE id = 2", Code::ForeignKeyViolation);
    tables.write("PRAGMA foreign_keys = OFF; DELETE FROM p WHERE id = 2; INSERT INTO p VALUES (2, 'x')").unwrap();
    assert_eq!(tables.line("SELECT count(*) FROM c"), "3");
    tables.write("PRAGMA foreign_keys = OFF; CREATE TABLE loose (id INT, p INT REFERENCES p)").unwrap();
    refuses(&tables, "INSERT INTO loose VALUES (5, 9)", Code::ForeignKeyViolation);
    let no_enforce = ddb_model::Alteration::Constrain(ddb_model::Constraint::NoEnforce);
    tables.apply(ddb_model::Write::alter_table("loose".into(), vec![no_enforce]), None).unwrap();
    tables.write("INSERT INTO loose VALUES (5, 9)").unwrap();
    assert_eq!(shown(&tables.write("PRAGMA foreign_key_check").unwrap()[0].rows), "loose,5,p,0");
}

#[test]
fn a_constraint_that_rows_break_leaves_nothing_behind() {
    let tables = Tables::with(&format!("{FAMILY}; ALTER TABLE p ADD COLUMN q INT DEFAULT 9; ALTER TABLE p ADD r"));
    for (change, code) in [
        ("ADD CHECK (id < 2)", Code::CheckViolation),
        ("ADD UNIQUE (q)", Code::UniqueViolation),
        ("ADD FOREIGN KEY (q) REFERENCES c", Code::ForeignKeyViolation),
        ("ALTER COLUMN r SET NOT NULL", Code::NotNullViolation),
    ] {
        refuses(&tables, &format!("ALTER TABLE p {change}"), code);
    }
    tables.write("ALTER TABLE p ALTER COLUMN q SET DEFAULT 4; INSERT INTO p (id) VALUES (3)").unwrap();
    tables.write("ALTER TABLE p ADD CONSTRAINT big CHECK (q > id); ALTER TABLE p RENAME COLUMN q TO z").unwrap();
    assert_eq!(tables.line("SELECT z FROM p"), "9 9 4");
    refuses(&tables, "UPDATE p SET z = 1", Code::CheckViolation);
    refuses(&tables, "ALTER TABLE p DROP COLUMN z", Code::BadRequest);
}

#[test]
fn a_parent_that_goes_meanwhile_refuses_its_new_child() {
    let tables = Tables::with(FAMILY);
    let child = tables.run("INSERT INTO c VALUES (4, 2)").unwrap();
    tables.write("DELETE FROM p WHERE id = 2").unwrap();
    assert!(tables.apply(child.script.into_checked_write(child.filters, child.reads, child.guards), None).is_err());
    assert_eq!(tables.line("SELECT id FROM c"), "1 2");
}

#[test]
fn actions_on_too_many_rows_are_refused() {
    let tables = Tables::with(FAMILY);
    for from in [10, 5_010] {
        let numbers = format!("WITH n(i) AS (SELECT {from} UNION ALL SELECT i + 1 FROM n LIMIT 5000)");
        tables.write(&format!("{numbers} INSERT INTO c SELECT i, 2 FROM n")).unwrap();
    }
    refuses(&tables, "DELETE FROM p WHERE id = 2", Code::TooLarge);
}

#[test]
fn unique_indexes_tell_long_values_apart() {
    let tables = Tables::with("CREATE TABLE t (id INTEGER PRIMARY KEY, s TEXT UNIQUE)");
    let insert = |end: &str| format!("INSERT INTO t (s) VALUES (hex(zeroblob(600)) || '{end}')");
    ["b", "a", "c"].into_iter().for_each(|end| drop(tables.write(&insert(end)).unwrap()));
    refuses(&tables, &insert("a"), Code::UniqueViolation);
    assert_eq!(tables.line("SELECT id FROM t WHERE s > hex(zeroblob(600)) || 'a' ORDER BY s"), "1 3");
}

#[test]
fn a_view_is_resolved_when_it_is_read() {
    let tables = Tables::with(&format!("{FAMILY}; CREATE VIEW \"big ones\" (n) AS SELECT id FROM c WHERE id > 1"));
    assert_eq!(tables.line("SELECT n FROM \"big ones\""), "2 3");
    refuses(&tables, "CREATE TABLE \"big ones\" (a)", Code::TableExists);
    assert!(tables.write("DELETE FROM \"big ones\"").is_err());
    tables.write("DROP TABLE c; CREATE TABLE c (id INT); INSERT INTO c VALUES (8)").unwrap();
    assert_eq!(tables.line("SELECT n FROM \"big ones\""), "8");
}

#[test]
fn checks_compare_timestamps_as_queries_do() {
    let tables = Tables::with(
        "CREATE TABLE t (s TIMESTAMP, e TIMESTAMP, n TIMESTAMP);
         INSERT INTO t VALUES ('2024-01-01 09:00:00.5', '2024-01-01 09:00:00', NULL)",
    );
    let times = [
        "s",
        "coalesce(n, s)",
        "ifnull(n, ifnull(e, s))",
        "CASE WHEN 1 THEN s END",
        "CASE 1 WHEN 2 THEN NULL ELSE e END",
    ];
    for (left, right) in
        times.iter().flat_map(|left| times.iter().chain(&["'2024-01-01 10:00'"]).map(move |right| (left, right)))
    {
        for check in [format!("{left} < {right}"), format!("{right} BETWEEN {left} AND '2025-01-01'")] {
            let refusal = tables.run(&format!("ALTER TABLE t ADD CHECK ({check})")).err().map(|failure| failure.code);
            let is_false = tables.line(&format!("SELECT {check} FROM t")) == "0";
            assert_eq!(refusal, is_false.then_some(Code::CheckViolation), "{check}");
        }
    }
    refuses(&tables, "ALTER TABLE t ADD CHECK (s > '-1d')", Code::BadSql);
}

#[test]
fn an_update_sees_the_actions_of_its_earlier_rows() {
    let tables = Tables::with(
        "CREATE TABLE t (id INTEGER PRIMARY KEY, u INT UNIQUE, up INT REFERENCES t (u) ON UPDATE CASCADE ON DELETE CASCADE);
         INSERT INTO t VALUES (1, 3, NULL), (2, 2, NULL), (3, 4, 3); UPDATE t SET u = u + 10, up = up",
    );
    assert_eq!(tables.line("SELECT up FROM t WHERE id = 3"), "13");
    tables.write("UPDATE OR REPLACE t SET u = u + 1 WHERE id > 1").unwrap();
    assert_eq!(tables.line("SELECT id, u FROM t"), "2,13");
}

#[test]
fn a_json_boolean_survives_json_functions() {
    let tables = Tables::with(
        "CREATE TABLE t (id INTEGER PRIMARY KEY, v JSON); INSERT INTO t VALUES (1, 'true'), (2, '1'), (3, 'false');
         UPDATE t SET v = json_set(json(v), '$.a', 1)",
    );
    let view = tables.store.view();
    let rows: Vec<_> = view.scan(&view.table("t").unwrap(), None).map(|row| row.unwrap().1.values).collect();
    assert_eq!(shown(&rows), "1,true 2,1 3,false");
}

#[test]
fn the_primary_key_of_an_old_table_is_not_guessed() {
    let tables = Tables::new();
    // Release 0.2 stored a primary key as a unique index.
    tables
        .write("CREATE TABLE p (k INT NOT NULL UNIQUE, n INT NOT NULL UNIQUE); CREATE TABLE q (k INT NOT NULL UNIQUE)")
        .unwrap();
    refuses(&tables, "CREATE TABLE c (p INT REFERENCES p)", Code::BadRequest);
    tables.write("CREATE TABLE c (p INT PRIMARY KEY REFERENCES p (k), q INT REFERENCES q)").unwrap();
    assert!(tables.store.view().table("c").unwrap().foreign_keys().all(|key| key.references == ["k"]));
    refuses(&tables, "ALTER TABLE c ALTER COLUMN p DROP NOT NULL", Code::BadSql);
}

#[test]
fn another_spelling_of_a_number_replaces_no_row() {
    let tables = Tables::with(
        "CREATE TABLE t (v PRIMARY KEY, x); INSERT INTO t VALUES ('1.1', 1); REPLACE INTO t VALUES ('1.1', 2)",
    );
    for (verb, clause) in [("REPLACE", ""), ("INSERT OR IGNORE", ""), ("INSERT", "ON CONFLICT DO UPDATE SET x = 3")] {
        refuses(&tables, &format!("{verb} INTO t VALUES ('1.10', 3) {clause}"), Code::UniqueViolation);
    }
}

#[test]
fn refusal_names_the_function_under_a_unary_plus() {
    for (expression, named) in [("+CAST(floor(a) || '' AS NUMERIC)", "no floor()"), ("+a", "no unary plus")] {
        let failure = Tables::new().write(&format!("CREATE TABLE t (a INT, b INT AS ({expression}))")).unwrap_err();
        assert!(failure.message.contains(named), "{}", failure.message);
    }
}

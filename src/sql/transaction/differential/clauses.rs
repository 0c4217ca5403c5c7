//! What the clauses of a statement or trigger share in SQLite, although ddb runs them as separate queries.

use super::exact::{Pair, check_script};

#[test]
fn common_table_keeps_its_rows_between_clauses() {
    for with in [
        "o AS MATERIALIZED (SELECT id, a AS n, s FROM t)",
        "o(id, n, s) AS (SELECT id, sum(a) OVER (), s FROM t)",
        "p AS MATERIALIZED (SELECT * FROM t), o AS (SELECT id, a AS n, s FROM p)",
    ] {
        check_script(&format!(
            "CREATE TABLE t (id INTEGER PRIMARY KEY, a INT, s TEXT COLLATE NOCASE)
            INSERT INTO t VALUES (1, 1, 'a'), (2, 5, '7')
            WITH {with} UPDATE t SET a = n + 1 FROM o WHERE o.id = t.id RETURNING (SELECT n FROM o WHERE o.id = t.id)
            WITH {with} INSERT INTO t SELECT id + 2, n, s FROM o \
                RETURNING (SELECT sum(s = 'A') || sum(s = 7) || sum(id = '1') FROM o)
            WITH {with} INSERT INTO t SELECT * FROM o WHERE 1 \
                ON CONFLICT DO UPDATE SET a = (SELECT sum(n) FROM o WHERE o.id <> t.id)
            SELECT * FROM t"
        ));
    }
}

#[test]
fn large_common_table_keeps_its_rows() {
    let with = "WITH o AS MATERIALIZED (SELECT id, a, hex(zeroblob(100000)) AS padding FROM t)";
    check_script(&format!(
        "CREATE TABLE t (id INTEGER PRIMARY KEY, a INT)
        INSERT INTO t VALUES (1, 1), (2, 5), (3, 7), (4, 9)
        {with} UPDATE t SET a = o.a + 1 FROM o WHERE o.id = t.id RETURNING (SELECT a FROM o WHERE o.id = t.id)
        {with} INSERT INTO t SELECT id, a FROM o WHERE 1 \
            ON CONFLICT DO UPDATE SET a = (SELECT sum(a) FROM o WHERE o.id <> t.id)
        SELECT * FROM t"
    ));
}

#[test]
fn running_balance_follows_the_plan_of_sqlite() {
    let index = "CREATE INDEX i ON t (account, day)";
    let with_trigger = |event: &str| format!("{index}\nCREATE TRIGGER r AFTER {event} ON t BEGIN SELECT 1; END");
    let unrelated = with_trigger("UPDATE OF day");
    let related = with_trigger("UPDATE");
    for (schema, rest) in [
        (index, ""),
        (index, "WHERE account = 1"),
        (index, "WHERE account = 1 RETURNING id"),
        (index, "WHERE account = 1 OR account = 2"),
        (index, "WHERE account = 1 OR id = 2"),
        (index, "WHERE account = 1 AND day IS NOT NULL"),
        (index, "WHERE account = (SELECT 1)"),
        (unrelated.as_str(), "WHERE account = 1"),
        (related.as_str(), "WHERE account = 1"),
        ("CREATE INDEX i ON t (account, day, balance)", "WHERE account = 1"),
        ("CREATE INDEX i ON t (account + 1, amount DESC)", "WHERE account + 1 = 2"),
        ("CREATE INDEX i ON t (day) WHERE account = 1", "WHERE account = 1"),
    ] {
        for kind in ["", "WITHOUT ROWID"] {
            check_script(&format!(
                "CREATE TABLE t (id INTEGER PRIMARY KEY, account INT, day INT, amount INT, balance INT) {kind}
                {schema}
                INSERT INTO t VALUES (1, 1, 3, 1, 0), (2, 1, 1, 2, 0), (3, 1, 2, 4, 0)
                UPDATE t SET balance = amount + (SELECT max(balance) FROM t x WHERE x.account = t.account) {rest}
                SELECT * FROM t ORDER BY id"
            ));
        }
    }
}

#[test]
fn random_common_table_is_computed_once() {
    check_script(
        "CREATE TABLE t (id INTEGER PRIMARY KEY, a)
        WITH o AS MATERIALIZED (SELECT random() AS n) INSERT INTO t SELECT 1, n FROM o RETURNING a = (SELECT n FROM o)
        WITH o AS MATERIALIZED (SELECT random() AS n) UPDATE t SET a = n FROM o RETURNING a = (SELECT n FROM o)",
    );
}

#[test]
fn random_subquery_runs_once_although_a_trigger_changes_later_rows() {
    check_script(
        "CREATE TABLE t (id INTEGER PRIMARY KEY, a, b)
        CREATE TRIGGER u AFTER UPDATE OF a ON t BEGIN UPDATE t SET b = new.id; END
        INSERT INTO t (id) VALUES (1), (2), (3)
        UPDATE t SET a = (SELECT random())
        SELECT count(DISTINCT a) FROM t",
    );
}

#[test]
fn table_named_old_hides_only_its_own_columns() {
    for statement in [
        "UPDATE old SET z = old.x + old.y",
        "UPDATE OR IGNORE old SET z = (SELECT old.x + old.z)",
        "DELETE FROM old WHERE old.x = 5",
        "INSERT INTO old VALUES (old.x + 4, 0) ON CONFLICT DO UPDATE SET z = old.x * old.y",
        "INSERT INTO old SELECT old.y, old.x FROM old",
        "INSERT INTO old SELECT old.x, o.x FROM old AS o",
        "INSERT INTO old SELECT old.x, old.y FROM (SELECT old.x + 7 AS x) old",
        "INSERT INTO old SELECT * FROM (WITH old AS (SELECT 9 AS y) SELECT old.x, old.y FROM old)",
    ] {
        check_script(&format!(
            "CREATE TABLE t (x, y)
            CREATE TABLE old (x UNIQUE, z)
            INSERT INTO t VALUES (1, 2)
            INSERT INTO old VALUES (5, 6)
            CREATE TRIGGER d AFTER DELETE ON t BEGIN {statement}; END
            DELETE FROM t
            SELECT * FROM old ORDER BY x"
        ));
    }
}

#[test]
fn random_subquery_runs_once() {
    check_script(
        "CREATE TABLE t (id INTEGER PRIMARY KEY, a, b)
        INSERT INTO t (id) VALUES (1), (2), (3)
        INSERT INTO t (id) VALUES (1), (2), (3) ON CONFLICT DO UPDATE SET a = (SELECT random())
        SELECT count(DISTINCT a) FROM t
        UPDATE t SET a = (SELECT randomblob(8)), b = (SELECT count(*) FROM t u WHERE u.id < t.id)
        SELECT count(DISTINCT a) FROM t",
    );
}

#[test]
fn delete_returns_rows_as_triggers_have_left_them() {
    check_script(
        "CREATE TABLE t (id INTEGER PRIMARY KEY, n)
        CREATE TRIGGER d AFTER DELETE ON t BEGIN UPDATE t SET n = n - 1 WHERE n > old.n; END
        INSERT INTO t VALUES (1, 1), (2, 2), (3, 3)
        DELETE FROM t WHERE id < 3 RETURNING *",
    );
}

#[test]
fn condition_does_not_see_the_names_of_returning() {
    let pair = Pair::new();
    pair.in_ddb("CREATE TABLE t (id INTEGER PRIMARY KEY, a)").unwrap();
    let refusal = pair.in_ddb(r#"DELETE FROM t WHERE a = "done" RETURNING a AS done"#).unwrap_err();
    assert!(refusal.contains("RETURNING"), "{refusal}");
    pair.in_ddb(r#"DELETE FROM t WHERE "a" = "done" RETURNING id AS a"#).unwrap();
}

#[test]
fn new_keeps_its_collation_and_yields_to_a_table() {
    for query in [
        "SELECT nullif(new.s, 'A')",
        "SELECT nullif(new.s, '') = 'A'",
        "SELECT CAST(new.s AS TEXT) = 'A' AND +new.s = 'A'",
        "SELECT CAST(CAST(new.s AS TEXT) AS TEXT) = 'A' AND 'A' = +CAST((+new.s) AS TEXT)",
        "SELECT s = 'A' FROM (SELECT new.s)",
        "SELECT count(*) FROM (SELECT new.s UNION SELECT 'A')",
        "SELECT (WITH new AS (SELECT new.s || '!' AS s) SELECT new.s FROM new)",
    ] {
        check_script(&format!(
            "CREATE TABLE t (s TEXT COLLATE NOCASE)
            CREATE TABLE log (x)
            CREATE TRIGGER i AFTER INSERT ON t BEGIN INSERT INTO log {query}; END
            INSERT INTO t VALUES ('a')
            SELECT * FROM log"
        ));
    }
}

#[test]
fn truth_test_may_have_parentheses() {
    check_script(
        "CREATE TABLE t (a, b AS (a IS (true)))
        INSERT INTO t VALUES (0), (1), (2)
        SELECT * FROM t",
    );
}

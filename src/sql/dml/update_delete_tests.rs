//! Tests changes of row ids, the time `now`, and queues.

use crate::transaction::{ScriptOutput, Tables, school, shown};
use ddb_model::{Code, Effect};

fn numbers() -> Tables {
    let tables = Tables::new();
    tables.write("CREATE TABLE m (id INTEGER PRIMARY KEY, a TEXT, u INT UNIQUE)").unwrap();
    tables.write("INSERT INTO m VALUES (1, 'a', 1), (2, 'b', 2), (3, 'c', 3)").unwrap();
    tables
}

#[test]
fn subquery_in_returning_sees_no_later_rows() {
    let tables = Tables::with("PRAGMA sqlite_types = EXACT; CREATE TABLE t (a)");
    for (write, sums) in [("INSERT INTO t VALUES (1), (2), (3)", "1 3 6"), ("UPDATE t SET a = 0", "5 3 0")] {
        let results = tables.write(&format!("{write} RETURNING (SELECT sum(a) FROM t)")).unwrap();
        assert_eq!(shown(&results[0].rows), sums);
    }
}

#[test]
fn a_row_keeps_its_values_under_its_new_id_or_stays() {
    for (update, changed, left) in [
        ("UPDATE m SET id = 9 WHERE id = 1", 1, "2,b 3,c 9,a"),
        ("UPDATE OR REPLACE m SET id = 9 WHERE id = 1", 1, "2,b 3,c 9,a"),
        ("UPDATE OR IGNORE m SET id = 9 WHERE id = 1", 1, "2,b 3,c 9,a"),
        ("UPDATE OR REPLACE m SET id = id + 100", 3, "101,a 102,b 103,c"),
        ("UPDATE OR IGNORE m SET id = 3, a = 'x' WHERE id = 1", 0, "1,a 2,b 3,c"),
        ("UPDATE OR IGNORE m SET id = 9, u = 2 WHERE id = 1", 0, "1,a 2,b 3,c"),
        ("UPDATE OR REPLACE m SET id = 3 WHERE id = 1", 1, "2,b 3,a"),
        ("UPDATE OR REPLACE m SET id = 9, u = 2 WHERE id = 1", 1, "3,c 9,a"),
        ("UPDATE OR REPLACE m SET u = 4 - u WHERE id <> 2", 1, "1,a 2,b"),
    ] {
        let tables = numbers();
        assert_eq!(tables.write(update).unwrap()[0].changed, Some(changed), "{update}");
        assert_eq!(tables.line("SELECT id, a FROM m ORDER BY id"), left, "{update}");
    }
    let failure = numbers().write("UPDATE m SET id = id + 1").unwrap_err();
    assert!(failure.code == Code::RowExists && failure.message.starts_with("row \"2\""), "{}", failure.message);
}

#[test]
fn rows_that_an_index_finds_change_in_the_order_of_their_key_or_of_the_statement() {
    for key in ["id", "k"] {
        for (step, order, left) in [(-1, "", "1,20 2,10"), (1, "", "4,20"), (1, "ORDER BY u", "3,20 4,10")] {
            let tables = Tables::with(&format!("CREATE TABLE t ({key} INTEGER PRIMARY KEY, u INT UNIQUE)"));
            tables
                .write("INSERT INTO t VALUES (2, 20), (3, 10), (7, 0), (8, -1), (9, -2), (10, -3), (11, -4)")
                .unwrap();
            let update = format!("UPDATE OR REPLACE t SET {key} = {key} + {step} WHERE u > 0 {order}");
            tables.write(&update).unwrap();
            assert_eq!(tables.line(&format!("SELECT {key}, u FROM t WHERE u > 0 ORDER BY 1")), left, "{update}");
        }
    }
}

#[test]
fn a_parent_that_replaces_another_does_not_conflict_with_its_own_unique_value() {
    let schema = "CREATE TABLE p (k INTEGER PRIMARY KEY, a INT UNIQUE, b INT UNIQUE);
        CREATE TABLE c (id INT, a INT REFERENCES p (a) ON DELETE CASCADE ON UPDATE CASCADE)";
    let tables = Tables::with(schema);
    tables.write("INSERT INTO p VALUES (1, 1, 1), (2, 2, 2); INSERT INTO c VALUES (1, 1), (2, 2)").unwrap();
    tables.write("UPDATE OR REPLACE p SET a = 2 WHERE k = 1").unwrap();
    assert_eq!([tables.line("SELECT k, a, b FROM p"), tables.line("SELECT * FROM c")], ["1,2,1", "1,2"]);
}

#[test]
fn a_change_of_an_id_counts_as_one_row() {
    let tables = numbers();
    let fill = "WITH RECURSIVE c(x) AS (SELECT 10 UNION ALL SELECT x + 1 FROM c WHERE x < 6009) INSERT INTO m SELECT x, 'x', x FROM c";
    tables.write(fill).unwrap();
    assert_eq!(tables.write("UPDATE m SET id = -id WHERE id > 9").unwrap()[0].changed, Some(6_000));
    assert_eq!(tables.line("SELECT count(*), min(id) FROM m"), "6003,-6009");
}

#[test]
fn conflicts_are_solved_as_sqlite_does() {
    let tables = numbers();
    let upsert =
        "INSERT INTO m VALUES (7, 'x', 2) ON CONFLICT (u) DO UPDATE SET id = excluded.id, a = excluded.a RETURNING id";
    assert_eq!(shown(&tables.write(upsert).unwrap()[0].rows), "7");
    let same = "INSERT INTO m VALUES (1, 'y', 9) ON CONFLICT (id) DO UPDATE SET id = excluded.id, a = excluded.a";
    tables.write(same).unwrap();
    assert_eq!(tables.line("SELECT * FROM m ORDER BY id"), "1,y,1 3,c,3 7,x,2");
    tables.write("CREATE TABLE d (id INTEGER PRIMARY KEY, a TEXT NOT NULL DEFAULT 'x', b TEXT NOT NULL)").unwrap();
    tables.write("INSERT OR REPLACE INTO d VALUES (1, NULL, 'b')").unwrap();
    tables.write("UPDATE OR REPLACE d SET id = 2, a = NULL").unwrap();
    assert_eq!(tables.line("SELECT * FROM d"), "2,x,b");
    assert_eq!(
        tables.write("INSERT OR REPLACE INTO d VALUES (1, 'a', NULL)").unwrap_err().code,
        Code::NotNullViolation
    );
}

#[test]
fn now_is_one_moment_in_the_answer_and_in_the_table() {
    let tables = school();
    let results = tables
        .write(
            "INSERT INTO students (id, name, born) VALUES (9, 'now', 'now') RETURNING born;
             INSERT INTO students (id, name, born) SELECT 10, born, born FROM students WHERE id = 9;
             UPDATE students SET born = '+30m' WHERE id = 1 RETURNING born;
             INSERT INTO students (id, name) VALUES (1, '') ON CONFLICT DO UPDATE SET born = '-1s' RETURNING born",
        )
        .unwrap();
    let told: Vec<String> = results.iter().map(|result| shown(&result.rows)).collect();
    let now = "2001-09-09T01:46:40.000Z";
    assert_eq!(told, [now, "", "2001-09-09T02:16:40.000Z", "2001-09-09T01:46:39.000Z"]);
    assert_eq!(tables.line("SELECT name, born FROM students WHERE id > 8"), format!("now,{now} {now},{now}"));
    assert_eq!(tables.line("SELECT born FROM students WHERE id = 1"), told[3]);
}

/// Runs `take`, then `other`, and applies `take` only then. Returns the row that was taken, or the error.
fn race(take: &str, other: &str) -> String {
    let tables = Tables::new();
    tables.write("CREATE TABLE q (id INTEGER PRIMARY KEY, state TEXT, note INT DEFAULT 0, free)").unwrap();
    tables.write("INSERT INTO q (state, free) VALUES ('queued', 'x'), ('queued', 'x'), ('queued', 'x')").unwrap();
    let ScriptOutput { script, choices, filters, .. } = tables.run(take).unwrap();
    tables.write(other).unwrap();
    match tables.apply(script.into_write(filters), None) {
        Ok(applied) => {
            let Effect::Scripted { choice, .. } = applied.effect else { panic!("{applied:?}") };
            shown(&choices[choice as usize][0].rows)
        }
        Err(failure) => failure.code.as_str().into(),
    }
}

#[test]
fn a_row_that_changed_is_only_passed_over_if_it_left_the_queue() {
    let take = |filter: &str| {
        format!(
            "UPDATE q SET state = 'taken' WHERE id = (SELECT id FROM q WHERE {filter} ORDER BY id LIMIT 1) RETURNING id"
        )
    };
    for (filter, other, wanted) in [
        ("state = 'queued'", "UPDATE q SET state = 'taken' WHERE id = 1", "2"),
        ("state = 'queued'", "DELETE FROM q WHERE id = 1", "2"),
        ("state = 'queued'", "UPDATE q SET note = 1 WHERE id = 1", "conflict"),
        ("state = 'queued'", "UPDATE q SET note = 1 WHERE id = 2", "1"),
        ("state = 'queued' AND note < 1", "UPDATE q SET note = 1 WHERE id = 1", "2"),
        ("state = 'queued' AND (note + 0 < 1)", "UPDATE q SET note = 1 WHERE id = 1", "conflict"),
        ("free = 'x'", "UPDATE q SET free = 'y' WHERE id = 1", "2"),
        ("free <> 'y'", "UPDATE q SET free = 'y' WHERE id = 1", "conflict"),
    ] {
        assert_eq!(race(&take(filter), other), wanted, "{filter}; {other}");
    }
    let delete = "DELETE FROM q WHERE id = (SELECT id FROM q ORDER BY id LIMIT 1) RETURNING id";
    assert_eq!(race(delete, "DELETE FROM q WHERE id = 1"), "2");
    assert_eq!(race(delete, "UPDATE q SET note = 1 WHERE id = 1"), "conflict");
}

#[test]
fn what_counts_rows_is_no_queue() {
    for search in
        ["SELECT id FROM q GROUP BY state HAVING count(*) > 1 LIMIT 1", "SELECT id FROM q GROUP BY state LIMIT 1"]
    {
        let take = format!("DELETE FROM q WHERE id = ({search})");
        assert_eq!(race(&take, "DELETE FROM q WHERE id = 3"), "conflict", "{search}");
    }
}

//! A `VALUES` that is read as data gives the rows and the errors of SQLite.

use super::exact::check_script;

const TABLE: &str = "CREATE TABLE t (id INTEGER PRIMARY KEY, a, n INT, r REAL, s TEXT)";

fn check_inserts(inserts: impl IntoIterator<Item = String>) {
    let show = "SELECT id, quote(a), quote(n), quote(r), quote(s) FROM t";
    let steps: String = inserts.into_iter().map(|insert| format!("\n{insert}\n{show}")).collect();
    check_script(&format!("{TABLE}{steps}"));
}

#[test]
fn literals_have_the_values_that_sqlite_reads() {
    let literals = [
        "NULL",
        "0",
        "007",
        "-5",
        "- /* sign */ 5",
        "9223372036854775807",
        "-9223372036854775807",
        "-9223372036854775808",
        "9223372036854775808",
        "0x10",
        "1_000",
        "1.",
        ".5",
        "-0.0",
        "0.1",
        "-1e-320",
        "1.0000000000000002",
        "123456789.123456789e20",
        "''",
        "'it''s'",
        "'(a), (b)'",
        "'-1'",
        "'1.50'",
        "x'00ff'",
        "+1",
        "- -1",
        "-'1'",
        "TRUE",
        "(1)",
    ];
    let insert =
        |value: &str| format!("INSERT INTO t (a, n, r, s) VALUES ({value}, {value}, {value}, {value}), (1, 2, 3, 4)");
    check_inserts(literals.map(insert));
}

#[test]
fn lists_keep_their_clauses_and_their_errors() {
    let inserts = [
        "INSERT INTO t VALUES (1, 1, 1, 1, 1), (NULL, 2, 2, 2, 2)",
        "INSERT INTO t (id, a) VALUES (3, 1), (1, 2)",
        "INSERT OR IGNORE INTO t (id, a) VALUES (3, 1), (1, 2) RETURNING id",
        "INSERT INTO t (id, a) VALUES (4, 'x'), (1, '[1]') ON CONFLICT DO UPDATE SET a = json_array(excluded.a)",
        "INSERT INTO t (id, a) VALUES ('x', 1), (9, 2)",
        "INSERT INTO t (id, a) VALUES (10, 1), (11)",
        "INSERT INTO t (id, a) VALUES (10, 1), (11, 2),",
        "INSERT INTO t (id, a) VALUES (10, 1) (11, 2)",
        "INSERT INTO t (id, a) VALUES (10, 1), (11, 2) UNION SELECT 12, 3",
        "INSERT INTO t (id, a) VALUES (20, 1), (21, 2) RETURNING nothing_here",
    ];
    check_inserts(inserts.map(String::from));
}

#[test]
fn a_trigger_lists_the_values_of_its_row() {
    check_script(
        "CREATE TABLE t (a)
         CREATE TABLE log (a, b)
         CREATE TRIGGER logged AFTER INSERT ON t BEGIN INSERT INTO log VALUES (new.a, 1), (2, new.a); END
         INSERT INTO t VALUES ('x'), (2.5)
         SELECT * FROM log",
    );
}

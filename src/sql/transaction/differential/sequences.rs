//! The rows of `sqlite_sequence` for tables that have used no id.

use super::exact::check_script;

#[test]
fn a_table_has_its_row_when_sqlite_has_one() {
    let steps = "CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, a)
        CREATE TABLE plain (id INTEGER PRIMARY KEY)
        INSERT INTO plain SELECT 1 WHERE 0
        UPDATE sqlite_sequence SET seq = 5 WHERE name = 't'
        CREATE TABLE new (id INTEGER PRIMARY KEY AUTOINCREMENT, a)
        INSERT INTO new SELECT * FROM t
        DROP TABLE t
        ALTER TABLE new RENAME TO t
        ALTER TABLE t ADD b
        UPDATE sqlite_sequence SET seq = 9999 WHERE name = 't'
        INSERT INTO t (a) VALUES (1) RETURNING id
        DELETE FROM t
        UPDATE sqlite_sequence SET seq = 0
        UPDATE sqlite_sequence SET seq = seq + 20
        INSERT INTO t (a) VALUES (1) RETURNING id
        DELETE FROM t
        DELETE FROM sqlite_sequence
        INSERT INTO sqlite_sequence VALUES ('t', 0)
        DELETE FROM sqlite_sequence WHERE name = 't'
        INSERT INTO t (id) VALUES (-3)
        SELECT * FROM t";
    check_script(&steps.replace('\n', "\nSELECT * FROM sqlite_sequence\n"));
}

#[test]
fn a_dump_has_only_the_rows_that_exist() {
    let tables = crate::transaction::Tables::with(
        "PRAGMA sqlite_types = EXACT; CREATE TABLE unused (id INTEGER PRIMARY KEY AUTOINCREMENT);
        CREATE TABLE listed (id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO listed SELECT 1 WHERE 0",
    );
    let view = tables.store.view();
    let rows = crate::Dump::sequences(&view, &view.shown().cloned().collect::<Vec<_>>()).unwrap();
    assert_eq!(rows, "INSERT INTO sqlite_sequence VALUES('listed',0);\n");
}

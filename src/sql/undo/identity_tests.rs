//! Tests that an undo follows rows, columns and tables through the history, and not by equal keys or names.

use super::UndoOptions;
use super::tests::{EXACT, script};
use crate::transaction::Tables;
use ddb_model::{Code, ColumnType, SqlColumn, SqlResult, Value};

const SKIP: UndoOptions = UndoOptions { skips_conflicts: true, discards_new: false };
const DISCARD: UndoOptions = UndoOptions { skips_conflicts: false, discards_new: true };

const USERS: &str = "CREATE TABLE t (id INTEGER PRIMARY KEY, name, is_admin DEFAULT 0);
    INSERT INTO t VALUES (1, 'ann', 0), (2, 'bob', 1)";
const DROP_ADMIN: &str = "ALTER TABLE t DROP is_admin";
const DELETE_BOB: &str = "DELETE FROM t WHERE id = 2";
const INSERT_EVE: &str = "INSERT INTO t SELECT max(id) + 1, 'eve' FROM t";
const REBUILD: &str = "CREATE TABLE n (id INTEGER PRIMARY KEY, name); INSERT INTO n SELECT * FROM t; DROP TABLE t;
    ALTER TABLE n RENAME TO t";

/// The tables after a migration and later writes, and the revision of that migration.
fn migrated(schema: &str, migration: &str, later: &[&str]) -> (Tables, u64) {
    let tables = Tables::with(&format!("{EXACT}{schema}"));
    let revision = tables.migrate(migration);
    later.iter().for_each(|text| _ = tables.migrate(text));
    (tables, revision)
}

/// The rows of `t` after an undo.
fn undone(tables: &Tables, revision: u64, options: UndoOptions) -> String {
    let text = script(tables, revision, options).unwrap();
    tables.write(&text).unwrap_or_else(|failure| panic!("{failure}: {text}"));
    tables.line("SELECT * FROM t ORDER BY 1, 2")
}

fn reverted(schema: &str, migration: &str, later: &[&str]) -> String {
    let (tables, revision) = migrated(schema, migration, later);
    undone(&tables, revision, UndoOptions::default())
}

#[test]
fn row_with_a_reused_id_gets_none_of_the_deleted_values() {
    assert_eq!(reverted(USERS, DROP_ADMIN, &[DELETE_BOB, INSERT_EVE]), "1,ann,0 2,eve,0");
    assert_eq!(reverted(USERS, DROP_ADMIN, &[DELETE_BOB, REBUILD, INSERT_EVE]), "1,ann,0 2,eve,0");
    assert_eq!(reverted(USERS, DROP_ADMIN, &[REBUILD, INSERT_EVE]), "1,ann,0 2,bob,1 3,eve,0");

    let (tables, revision) = migrated(USERS, DROP_ADMIN, &[DELETE_BOB]);
    let rebuilt = tables.migrate(REBUILD);
    tables.migrate("INSERT INTO t (name) VALUES ('eve')");
    tables.undo(rebuilt).unwrap();
    assert_eq!(undone(&tables, revision, UndoOptions::default()), "1,ann,0 2,eve,0");
}

#[test]
fn row_keeps_its_values_under_another_key() {
    let mails = "CREATE TABLE t (mail TEXT PRIMARY KEY, phone); INSERT INTO t VALUES ('a', 1), ('b', 2)";
    assert_eq!(reverted(mails, "ALTER TABLE t DROP phone", &["UPDATE t SET mail = upper(mail)"]), "A,1 B,2");
    let cents = "UPDATE t SET phone = phone * 100; PRAGMA user_version = 1";
    assert_eq!(reverted(mails, cents, &["UPDATE t SET mail = 'c' WHERE mail = 'a'"]), "b,2 c,1");

    let roles = "CREATE TABLE teams (name TEXT PRIMARY KEY); INSERT INTO teams VALUES ('red');
        CREATE TABLE t (team REFERENCES teams ON UPDATE CASCADE, who, role, PRIMARY KEY (team, who));
        INSERT INTO t VALUES ('red', 'ann', 'lead')";
    assert_eq!(reverted(roles, "ALTER TABLE t DROP role", &["UPDATE teams SET name = 'blue'"]), "blue,ann,lead");

    let lines = "CREATE TABLE t (nr, pos, price, note, PRIMARY KEY (nr, pos)) WITHOUT ROWID;
        INSERT INTO t VALUES (7, 1, 10, 'a'), (7, 2, 20, 'b'), (7, 3, 30, 'c')";
    let move_up = "DELETE FROM t WHERE pos = 1; UPDATE t SET pos = pos - 1";
    assert_eq!(reverted(lines, "ALTER TABLE t DROP price", &[move_up]), "7,1,20,b 7,2,30,c");
    let later = ["UPDATE t SET price = 21 WHERE pos = 1"];
    assert_eq!(reverted(lines, &format!("{move_up}; PRAGMA user_version = 1"), &later), "7,1,10,a 7,2,21,b 7,3,30,c");
}

#[test]
fn deletion_and_insert_in_one_revision_are_a_conflict() {
    for (later, inserted, rows) in [
        ("UPDATE t SET id = 9 WHERE id = 2".into(), 9, "1,ann,0 9,bob,0"),
        (format!("{DELETE_BOB}; {INSERT_EVE}"), 2, "1,ann,0 2,eve,0"),
    ] {
        let (tables, revision) = migrated(USERS, DROP_ADMIN, &[&later]);
        let failure = tables.undo(revision).unwrap_err();
        let expected =
            format!("row \"2\" of table \"t\" is gone, and revision {} put row \"{inserted}\"", revision + 1);
        assert!(failure.code == Code::ConditionFailed && failure.message.starts_with(&expected), "{failure}");
        assert_eq!(undone(&tables, revision, SKIP), rows);
    }
    let items = "CREATE TABLE t (sku TEXT PRIMARY KEY, price); INSERT INTO t VALUES ('a', 2)";
    let cents = "UPDATE t SET price = price * 100; PRAGMA user_version = 1";
    let (tables, revision) = migrated(items, cents, &["REPLACE INTO t VALUES ('a', 200)"]);
    assert!(tables.undo(revision).unwrap_err().message.contains("may be the same row"));
}

#[test]
fn row_that_an_undo_has_brought_back_is_the_same() {
    let both = format!("{DELETE_BOB}; {INSERT_EVE}");
    for later in [&[DELETE_BOB][..], &[DELETE_BOB, INSERT_EVE], &[both.as_str()], &["UPDATE t SET id = 9 WHERE id = 2"]]
    {
        let (tables, revision) = migrated(USERS, DROP_ADMIN, later);
        (revision + 1..=tables.store.view().revision()).rev().for_each(|write| tables.undo_rows(write).unwrap());
        assert_eq!(undone(&tables, revision, UndoOptions::default()), "1,ann,0 2,bob,1", "{later:?}");
    }
    let (tables, revision) = migrated(USERS, DROP_ADMIN, &[DELETE_BOB, INSERT_EVE, DELETE_BOB]);
    tables.undo_rows(revision + 3).unwrap();
    assert_eq!(undone(&tables, revision, UndoOptions::default()), "1,ann,0 2,eve,0");
}

/// A rebuild of `t (id, name)` with the rows of this query.
fn rebuild_with(rows: &str) -> String {
    REBUILD.replace("SELECT * FROM t", rows)
}

const NAMES: &str =
    "CREATE TABLE t (id INTEGER PRIMARY KEY, name); INSERT INTO t VALUES (1, 'cy'), (2, 'bob'), (3, 'ann')";

#[test]
fn later_write_after_a_rebuild_that_changed_keys_is_refused() {
    for rows in [
        "SELECT id + 1, name FROM t",
        "SELECT id + 1, upper(name) FROM t",
        "SELECT NULL, name FROM t ORDER BY name",
        "SELECT NULL, name FROM t WHERE id <> 1",
    ] {
        let migration = rebuild_with(rows);
        assert_eq!(reverted(NAMES, &migration, &["INSERT INTO t VALUES (9, 'eve')"]), "1,cy 2,bob 3,ann 9,eve");
        let (tables, revision) = migrated(NAMES, &migration, &["DELETE FROM t WHERE lower(name) IN ('cy', 'bob')"]);
        for options in [UndoOptions::default(), SKIP] {
            let failure = tables.write(&script(&tables, revision, options).unwrap()).unwrap_err();
            assert!(failure.message.contains("no primary key tells which row"), "{rows}: {failure}");
        }
    }
    let filtered = rebuild_with("SELECT id, upper(name) FROM t WHERE id <> 1");
    assert_eq!(reverted(NAMES, &filtered, &[DELETE_BOB]), "1,cy 3,ann");
}

#[test]
fn later_rebuild_that_changed_keys_has_to_be_undone_first() {
    let (tables, revision) = migrated(USERS, DROP_ADMIN, &[]);
    let rebuilt = tables.migrate(&rebuild_with("SELECT 3 - id, name FROM t"));
    let failure = tables.undo(revision).unwrap_err();
    assert!(failure.hint.as_deref().is_some_and(|hint| hint.ends_with(&format!("ddb undo {rebuilt}"))), "{failure}");
    tables.undo(rebuilt).unwrap();
    assert_eq!(undone(&tables, revision, UndoOptions::default()), "1,ann,0 2,bob,1");
}

#[test]
fn other_table_of_the_same_name_is_refused() {
    let create = "CREATE TABLE t (id INTEGER PRIMARY KEY, name); INSERT INTO t VALUES (2, 'eve')";
    for first in ["ALTER TABLE t RENAME TO old", "DROP TABLE t"] {
        let (tables, revision) = migrated(USERS, DROP_ADMIN, &[first, create]);
        assert!(tables.undo(revision).unwrap_err().message.contains("replaced by another"), "{first}");
    }
}

#[test]
fn deletion_from_a_new_table_is_later_data() {
    let migration = "CREATE TABLE admins (user INTEGER PRIMARY KEY REFERENCES t);
        INSERT INTO admins SELECT id FROM t WHERE is_admin; ALTER TABLE t DROP is_admin";
    let (tables, revision) = migrated(USERS, migration, &["DELETE FROM admins WHERE user = 2"]);
    let failure = tables.undo(revision).unwrap_err();
    assert!(failure.message.starts_with("row \"2\" of table \"admins\" was deleted since"), "{failure}");
    assert_eq!(undone(&tables, revision, DISCARD), "1,ann,0 2,bob,1");
}

#[test]
fn generated_value_that_has_changed_is_a_later_value() {
    let schema = "CREATE TABLE t (id INTEGER PRIMARY KEY, n, total); INSERT INTO t VALUES (1, 2, 20), (2, 3, 31)";
    let migration = "ALTER TABLE t DROP total; ALTER TABLE t ADD total AS (n * 10)";
    assert_eq!(reverted(schema, migration, &["UPDATE t SET n = 5 WHERE id = 1"]), "1,5,50 2,3,31");
    let (tables, revision) = migrated(schema, migration, &["UPDATE t SET n = 5"]);
    assert!(tables.undo(revision).unwrap_err().message.starts_with("column \"total\" in row \"2\""));
}

#[test]
fn columns_that_exchanged_names_get_them_back() {
    let schema =
        "CREATE TABLE t (id INTEGER PRIMARY KEY, a, b); CREATE INDEX by_a ON t (a); INSERT INTO t VALUES (1, 30, 31)";
    let rename = |steps: &[&str]| steps.iter().map(|step| format!("ALTER TABLE t {step};")).collect::<String>();
    for (steps, expected) in [
        (&["RENAME a TO x", "RENAME b TO a", "RENAME x TO b"][..], "1,30,31 2,30,31"),
        (&["RENAME a TO login", "RENAME b TO a"], "1,30,31 2,30,31"),
        (&["DROP b", "RENAME a TO b", "ADD a DEFAULT 31"], "1,30,31 2,30,null"),
    ] {
        let (tables, revision) = migrated(schema, &rename(steps), &["INSERT INTO t VALUES (2, 30, 31)"]);
        assert_eq!(undone(&tables, revision, UndoOptions::default()), expected);
        assert_eq!(tables.line("SELECT name FROM pragma_index_info('by_a')"), "a");
    }
}

#[test]
fn tables_that_exchanged_names_get_them_back() {
    let schema = "CREATE TABLE t (id INTEGER PRIMARY KEY, v); CREATE TABLE u (id INTEGER PRIMARY KEY, v);
        INSERT INTO t VALUES (1, 't'); INSERT INTO u VALUES (1, 'u');
        CREATE TABLE child (id REFERENCES t); CREATE VIEW v AS SELECT * FROM t";
    let swap = "ALTER TABLE t RENAME TO x; ALTER TABLE u RENAME TO t; ALTER TABLE x RENAME TO u";
    let take_over = "PRAGMA foreign_keys = OFF; DROP TABLE t; ALTER TABLE u RENAME TO t";
    for migration in [swap, take_over] {
        let (tables, revision) = migrated(schema, migration, &["INSERT INTO t VALUES (2, 'u')"]);
        assert_eq!(undone(&tables, revision, UndoOptions::default()), "1,t");
        assert_eq!(tables.line("SELECT * FROM u"), "1,u 2,u");
        assert_eq!(tables.catalog(), Tables::with(&format!("{EXACT}{schema}")).catalog());
    }
}

#[test]
fn results_that_are_too_large_to_store_are_added_up() {
    let name = |number: usize| format!("t{number}_{}", "x".repeat(200));
    let result = |number| SqlResult {
        columns: ["table_name", "deleted"].map(|name| SqlColumn::new(name, ColumnType::Any)).into(),
        rows: vec![vec![Value::Text(name(number)), Value::Int(2)]],
        changed: None,
    };
    let results = crate::migration::fit_answer((0..5_000).map(result).collect());
    assert_eq!((results.len(), crate::UndoCounts::of(&results).tables["all tables"].deleted), (1, 10_000));
}

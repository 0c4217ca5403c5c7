//! Tests statements that change tables and indexes, and dumps of SQLite.

use crate::transaction::{Tables, school};
use ddb_model::{Code, IndexSpec, IndexState, Write};

#[test]
fn names_are_the_same_in_any_case() {
    let tables = Tables::new();
    tables
        .write(
            "CREATE TABLE School (id INTEGER PRIMARY KEY, Name TEXT, Age INT); CREATE INDEX By_Name ON School (name)",
        )
        .unwrap();
    for (text, code) in [
        ("ALTER TABLE school ADD COLUMN name INT", Code::ColumnExists),
        ("ALTER TABLE school RENAME COLUMN age TO NAME", Code::ColumnExists),
        ("CREATE TABLE SCHOOL (a)", Code::TableExists),
        ("CREATE INDEX by_name ON school (age)", Code::IndexExists),
        ("CREATE TABLE t (a INT, A TEXT)", Code::BadSql),
    ] {
        assert_eq!(tables.write(text).unwrap_err().code, code, "{text}");
    }
    tables.write("ALTER TABLE school RENAME COLUMN NAME TO name; ALTER TABLE SCHOOL DROP COLUMN age").unwrap();
    tables.write("CREATE INDEX IF NOT EXISTS BY_NAME ON school (name); DROP INDEX by_name").unwrap();
    let table = tables.store.view().table("School").unwrap();
    assert_eq!(table.columns.iter().map(|column| column.name.as_str()).collect::<Vec<_>>(), ["id", "name"]);
    assert!(table.indexes.is_empty());
}

#[test]
fn defaults_and_identity_columns_fill_a_row() {
    let tables = Tables::new();
    tables.write("CREATE TABLE d (id INT, a TEXT DEFAULT \"it's\"); INSERT INTO d DEFAULT VALUES").unwrap();
    assert_eq!(tables.line("SELECT a FROM d"), "it's");
    tables.write("CREATE TABLE t (ID INT GENERATED ALWAYS AS IDENTITY (START 1) PRIMARY KEY, a); INSERT INTO t (a) VALUES (7)").unwrap();
    assert_eq!(tables.line("SELECT * FROM t"), "1,7");
}

#[test]
fn a_dump_with_autoincrement_keeps_its_last_ids() {
    let tables = Tables::new();
    for quote in ["", "\""] {
        let dump = format!(
            "PRAGMA foreign_keys=OFF; BEGIN TRANSACTION; CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, a);
             INSERT INTO t VALUES (1, 'a'); ANALYZE sqlite_schema; INSERT INTO {quote}sqlite_stat1{quote} VALUES ('t', 'by_a', '1 1');
             CREATE TABLE u (id INTEGER PRIMARY KEY AUTOINCREMENT, a); INSERT INTO u VALUES (5, 'a');
             DELETE FROM {quote}sqlite_sequence{quote}; INSERT INTO {quote}sqlite_sequence{quote} VALUES ('t', 20);
             INSERT INTO {quote}sqlite_sequence{quote} VALUES ('u', 5); CREATE INDEX by_a ON t (a); COMMIT;"
        );
        tables.write(&dump).unwrap();
        tables.write("INSERT INTO t (a) VALUES ('b'); INSERT INTO u (a) VALUES ('b')").unwrap();
        assert_eq!(tables.line("SELECT t.id, u.id FROM t, u WHERE t.a = 'b' AND u.a = 'b'"), "21,6");
        tables.write("DROP TABLE t; DROP TABLE u").unwrap();
    }
}

#[test]
fn an_index_that_could_not_be_built_finds_no_conflicts() {
    let tables = school();
    let index = IndexSpec { name: Some("by_grade".into()), columns: vec!["grade".into()], unique: true };
    let insert = "INSERT INTO students (name, grade) VALUES ('x', 'B') ON CONFLICT (grade) DO NOTHING";
    tables.apply(Write::CreateIndex { table: "students".into(), index }, None).unwrap();
    assert_eq!(tables.write(insert).unwrap_err().code, Code::BadSql);
    let build = Write::BuildIndex { table: "students".into(), index: "by_grade".into(), rows: 100 };
    tables.apply(build, None).unwrap();
    let table = tables.store.view().table("students").unwrap();
    assert!(matches!(table.indexes.last().unwrap().state, IndexState::Refused(_)));
    assert_eq!(tables.write(insert).unwrap_err().code, Code::BadSql);
}

#[test]
fn a_transaction_that_does_not_end_is_refused() {
    let tables = school();
    let failure = tables.write("BEGIN; UPDATE students SET grade = 'C';").unwrap_err();
    assert!(failure.code == Code::BadSql && failure.message.contains("no COMMIT"), "{}", failure.message);
    assert_eq!(tables.line("SELECT count(*) FROM students WHERE grade = 'C'"), "0");
}

#[test]
fn an_error_names_the_line_of_its_statement() {
    let tables = school();
    let failure = tables.write("UPDATE students\nSET grade = 'C';\n\n  UPDATE students\nSET grade = nam").unwrap_err();
    assert!(failure.message.ends_with("in the statement at line 4 column 3"), "{}", failure.message);
    let failure = tables.write("SELECT 1;\n\nINSERT INTO students (name) VALUES (NULL)").unwrap_err();
    assert!(failure.message.ends_with("cannot be null (line 3); nothing was written"), "{}", failure.message);
    let failure = tables.write("SELECT 1;\nCREATE TABLE t (\na TEXT,\nb INT DEFAULT now(),\nc INT)").unwrap_err();
    assert!(failure.message.ends_with("near \"(\": syntax error at line 4"), "{}", failure.message);
    let failure = tables.write("SELECT 1;\nCREATE TABLE t (a MONEY)").unwrap_err();
    assert!(failure.message.ends_with("to have (line 2); nothing was written"), "{}", failure.message);
}

#[test]
fn an_added_default_reaches_rows_written_earlier_in_the_transaction() {
    let tables = Tables::new();
    tables
        .write("CREATE TABLE t (id INTEGER PRIMARY KEY, a INT); INSERT INTO t VALUES (1, 1), (2, 2), (3, 3)")
        .unwrap();
    let migration = "UPDATE t SET a = 5 WHERE id = 1; INSERT INTO t VALUES (4, 4), (5, 5); DELETE FROM t WHERE id = 5;
        UPDATE t SET id = 6 WHERE id = 3; ALTER TABLE t ADD COLUMN b INT NOT NULL DEFAULT 9;
        ALTER TABLE t ADD COLUMN c INT DEFAULT 8; UPDATE t SET c = NULL, a = b WHERE id = 4";
    tables.write(migration).unwrap();
    let expected = tables.line("VALUES (1, 5, 9, 8), (2, 2, 9, 8), (4, 9, 9, NULL), (6, 3, 9, 8)");
    assert_eq!(tables.line("SELECT * FROM t"), expected);
}

#[test]
fn a_backfilled_default_equals_that_of_older_rows_for_every_type() {
    for column in [
        "TEXT DEFAULT 'now'",
        "REAL DEFAULT 1",
        "BOOL DEFAULT TRUE",
        "JSON DEFAULT '[1]'",
        "DEFAULT '05'",
        "DATETIME DEFAULT '2024-06-01 10:00:00'",
    ] {
        let tables = Tables::new();
        tables.write("CREATE TABLE t (k INT PRIMARY KEY); INSERT INTO t VALUES (1)").unwrap();
        tables.write(&format!("INSERT INTO t VALUES (2); ALTER TABLE t ADD COLUMN b {column}")).unwrap();
        assert_eq!(tables.line("SELECT b FROM t WHERE k = 2"), tables.line("SELECT b FROM t WHERE k = 1"), "{column}");
    }
}

#[test]
fn keys_that_appear_or_vanish_give_a_warning() {
    let tables = Tables::new();
    let warnings = |text: &str| tables.run(text).unwrap().warnings.join("\n");
    assert!(warnings("CREATE TABLE l (k TEXT PRIMARY KEY, id INT)").contains("\"id\" of table \"l\" is the row id"));
    assert_eq!(warnings("CREATE TABLE a (id INT UNIQUE); CREATE TABLE b (ID INT, PRIMARY KEY (Id))"), "");
    tables.write("CREATE TABLE p (a INT, b INT, c INT, PRIMARY KEY (a, b))").unwrap();
    assert!(
        warnings("ALTER TABLE p DROP COLUMN B").starts_with("unique key \"a_b\" (a, b) of table \"p\" was dropped")
    );
    assert_eq!(warnings("ALTER TABLE p DROP COLUMN c"), "");
    assert!(warnings("CREATE UNIQUE INDEX IF NOT EXISTS a_b ON p (c)").ends_with("(a, b) already exists, skipping"));
    assert_eq!(warnings("CREATE UNIQUE INDEX IF NOT EXISTS a_b ON p (a, b)"), "");
}

#[test]
fn generated_index_names_never_collide() {
    let long = "x".repeat(62);
    for (declared, expected) in [
        ("(a INT UNIQUE, PRIMARY KEY (a))".into(), "a".into()),
        ("(a, b, a_b UNIQUE, UNIQUE (a, b))".into(), "a_b a_b_2".into()),
        ("(a UNIQUE); ALTER TABLE q RENAME a TO b; ALTER TABLE q ADD a INT UNIQUE".into(), "a a_2".into()),
        (format!("({long}, a, b, UNIQUE ({long}, a), UNIQUE ({long}, b))"), format!("{long}_ {}_2", &long[1..])),
    ] {
        let tables = Tables::new();
        tables.write(&format!("CREATE TABLE q {declared}")).unwrap();
        let table = tables.store.view().table("q").unwrap();
        assert_eq!(table.indexes.iter().map(|index| &*index.name).collect::<Vec<_>>().join(" "), expected);
    }
}

#[test]
fn migrations_without_effect_succeed() {
    let tables = school();
    for text in ["-- nothing", "BEGIN; COMMIT;", "PRAGMA foreign_keys = ON", "DROP INDEX IF EXISTS mail2"] {
        assert!(tables.run(text).unwrap().script.steps.is_empty(), "{text}");
    }
    assert_eq!(tables.run(" \n").unwrap_err().code, Code::BadSql);
    assert!(tables.run("DROP INDEX mail2").unwrap_err().hint.unwrap().contains("mail"));
    tables.write("DROP INDEX mail; CREATE TABLE t (a); CREATE INDEX mail ON t (a); DROP INDEX MAIL").unwrap();
}

#[test]
fn a_unique_index_only_depends_on_the_rows_at_its_turn() {
    for changes in [
        "INSERT INTO t VALUES (9, 'a'); DELETE FROM t WHERE id = 9",
        "INSERT INTO t VALUES (9, 'c'); DELETE FROM t WHERE id = 9",
        "INSERT INTO t VALUES (9, 'a'); ALTER TABLE t ADD b INT DEFAULT 1; DELETE FROM t WHERE id = 9",
    ] {
        let tables = Tables::new();
        let migration = format!(
            "CREATE TABLE t (id INTEGER PRIMARY KEY, a TEXT); INSERT INTO t VALUES (1, 'a'), (2, 'b'); {changes};
             CREATE UNIQUE INDEX one ON t (a); CREATE INDEX two ON t (a); INSERT OR IGNORE INTO t (id, a) VALUES (3, 'b')"
        );
        tables.write(&migration).unwrap();
        assert_eq!(tables.write("INSERT INTO t (a) VALUES ('a')").unwrap_err().code, Code::UniqueViolation);
        tables.write("INSERT INTO t (a) VALUES ('c')").unwrap();
        assert_eq!(tables.line("SELECT id, a FROM t"), "1,a 2,b 10,c", "{changes}");
        assert!(tables.store.view().table("t").unwrap().indexes.iter().all(|index| index.state == IndexState::Ready));
    }
}

#[test]
fn an_error_names_what_no_kind_of_table_allows() {
    let failure = Tables::new().write("CREATE TABLE t (c BOOLEAN DEFAULT 7, d, CHECK (+d))").unwrap_err();
    assert!(failure.message.contains("unary plus"), "{failure}");
}

#[test]
fn a_name_that_a_view_uses_cannot_be_renamed() {
    let tables = Tables::with(
        "CREATE TABLE t (a, b, name); CREATE TABLE u (name); CREATE VIEW v AS SELECT a, u.name FROM t, u;
         CREATE TABLE w (x); CREATE VIEW whole AS SELECT * FROM w; CREATE VIEW part AS SELECT x FROM whole",
    );
    for change in ["t RENAME a TO c", "t RENAME TO old", "u RENAME name TO title", "w RENAME x TO y"] {
        let failure = tables.write(&format!("ALTER TABLE {change}")).unwrap_err();
        assert!(failure.message.contains("depends on it"), "{change}: {failure}");
    }
    for script in [
        "ALTER TABLE t RENAME name TO title; ALTER TABLE t RENAME a TO A",
        "CREATE TABLE new (a); DROP TABLE t; ALTER TABLE new RENAME TO t",
        "PRAGMA legacy_alter_table = ON; ALTER TABLE t RENAME TO old",
    ] {
        tables.write(script).unwrap();
    }
}

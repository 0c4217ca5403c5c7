//! Tests that a dump loads into SQLite and into ddb, and that a bad one loads nothing.

use super::stage::{Skip, StagedDump};
use super::write::Dump;
use crate::SqlError;
use crate::query::ask;
use crate::transaction::{Tables, shown};
use ddb_model::{Code, Failure, IndexSpec, TableKind, Write};
use ddb_store::{Store, View};

const SCHEMA: &str = r#"
    CREATE TABLE "Order Details" (nr INTEGER PRIMARY KEY, q INT NOT NULL DEFAULT 1 CHECK (q > 0), price DECIMAL(10,2),
        photo BLOB, doc JSON, ok BOOLEAN, at TIMESTAMP DEFAULT CURRENT_TIMESTAMP, "group" TEXT COLLATE NOCASE UNIQUE, f REAL);
    CREATE TABLE straße (id TEXT PRIMARY KEY, nr INT REFERENCES "Order Details" ON DELETE SET NULL, free);
    CREATE UNIQUE INDEX lowered ON straße (lower(free)) WHERE nr > 0;
    CREATE VIEW v AS SELECT sum(price) FROM "Order Details";
    INSERT INTO "Order Details" VALUES (1, 2, 12.5, X'00FF', '1.50', TRUE, '2020-01-02 03:04', '007', 0.1),
        (2, 1, NULL, X'', '{"a":"it''s"}', NULL, NULL, 'a' || char(13, 10) || ';--', 1e300), (9, 1, 1, 'x', NULL, 0, NULL, NULL, 2);
    DELETE FROM "Order Details" WHERE nr = 9;
    INSERT INTO straße VALUES ('a', 1, '1'), ('b', NULL, 1)"#;

/// The dump without its revision.
fn dump(view: &View) -> String {
    let all: Vec<_> = view.tables_and_views().unwrap().into_iter().map(|(table, _)| table).collect();
    let bytes: Vec<u8> = Dump::new(view.clone(), &all, false).flat_map(Result::unwrap).collect();
    format!("{}\n{}", crate::DUMP_START, String::from_utf8(bytes).unwrap().split_once('\n').unwrap().1)
}

fn load(text: &str) -> Result<View, Failure> {
    let store = Store::in_memory().unwrap();
    match StagedDump::run(&mut text.as_bytes(), Skip::Nothing, &mut || ())?.load(&store, 0, &mut drop) {
        Ok(_) => Ok(store.view()),
        Err(SqlError::Refused(failure)) => Err(failure),
        Err(SqlError::Store(error)) => panic!("{error}"),
    }
}

#[test]
fn a_dump_loads_into_sqlite_and_gives_the_same_dump_again() {
    let text = dump(&Tables::with(SCHEMA).store.view());
    assert_eq!(dump(&load(&text).unwrap()), text);
    let sqlite = rusqlite::Connection::open_in_memory().unwrap();
    sqlite.execute_batch(&text).unwrap();
    let insert = "INSERT INTO \"Order Details\" DEFAULT VALUES RETURNING nr + (SELECT * FROM v)";
    assert_eq!(sqlite.query_row(insert, [], |row| row.get::<_, f64>(0)), Ok(22.5));
}

#[test]
fn a_dump_keeps_the_counters_of_other_tables() {
    let source = Tables::with(
        "CREATE TABLE t (id INTEGER PRIMARY KEY); INSERT INTO t VALUES (1), (5); DELETE FROM t WHERE id = 5",
    );
    let text = dump(&source.store.view());
    let existing = "PRAGMA sqlite_types = EXACT; CREATE TABLE other (id INTEGER PRIMARY KEY AUTOINCREMENT);
        INSERT INTO other VALUES (9); DELETE FROM other";
    let counters = "SELECT group_concat(name || '=' || seq) FROM (SELECT * FROM sqlite_sequence ORDER BY name)";

    let sqlite = rusqlite::Connection::open_in_memory().unwrap();
    sqlite.execute_batch(existing).unwrap();
    sqlite.execute_batch(&text).unwrap();
    assert_eq!(sqlite.query_row(counters, [], |row| row.get::<_, String>(0)).unwrap(), "other=9,t=5");

    let target = Tables::with(existing);
    target.write(&text).unwrap();
    assert_eq!(shown(&target.write("INSERT INTO other DEFAULT VALUES RETURNING id").unwrap()[0].rows), "10");
}

#[test]
fn a_dump_that_is_cut_short_is_refused() {
    let text = dump(&Tables::with(SCHEMA).store.view());
    let begun = text.find("CREATE").unwrap();
    for end in (begun..text.len() - "COMMIT;\n".len()).step_by(41).filter(|end| text.is_char_boundary(*end)) {
        assert_eq!(load(&text[..end]).err().map(|failure| failure.code), Some(Code::BadLine), "{end}");
    }
}

#[test]
fn what_ddb_cannot_keep_is_refused() {
    let trigger =
        "CREATE TABLE t (a); CREATE TRIGGER x AFTER INSERT ON t BEGIN DELETE FROM t; END; INSERT INTO t VALUES (1);";
    for (text, code) in [
        ("CREATE VIRTUAL TABLE f USING fts4(a);", Code::BadLine),
        ("ATTACH ':memory:' AS other;", Code::BadLine),
        (
            "CREATE TABLE p (id INT); CREATE TABLE c (p REFERENCES p (id)); INSERT INTO c VALUES (1);",
            Code::ForeignKeyViolation,
        ),
    ] {
        assert_eq!(load(text).err().map(|failure| failure.code), Some(code), "{text}");
    }
    let text = dump(&load(trigger).unwrap());
    assert!(text.contains("VALUES(1") && text.contains("CREATE TRIGGER"), "{text}");
}

#[test]
fn an_index_may_have_the_name_of_a_unique_column() {
    let view =
        load("PRAGMA sqlite_types = OFF; CREATE TABLE t (name TEXT UNIQUE, n); CREATE INDEX name ON t (n);").unwrap();
    assert!(dump(&view).contains("CREATE INDEX name_index ON t (n);"));
}

#[test]
fn a_dump_and_the_catalog_rename_the_same_one_of_two_indexes() {
    let tables =
        Tables::with("PRAGMA sqlite_types = EXACT; CREATE TABLE a (n); CREATE TABLE b (n); CREATE INDEX n ON b (n)");
    let by_command = IndexSpec { name: None, columns: vec!["n".into()], unique: false };
    tables.apply(Write::create_index("a".into(), by_command), None).unwrap();
    assert_eq!(tables.line("SELECT name FROM sqlite_master WHERE type = 'index' ORDER BY tbl_name"), "a_n n");
    let text = dump(&tables.store.view());
    assert!(text.contains("CREATE INDEX a_n ON a") && text.contains("CREATE INDEX n ON b"), "{text}");
}

#[test]
fn exact_checks_and_high_ids_survive_a_dump() {
    let tables = Tables::with(
        "CREATE TABLE m (id INTEGER PRIMARY KEY, a DECIMAL(5,2) CHECK (a + 0.2 = 0.3), s TIMESTAMP, e TIMESTAMP CHECK (e > s));
         INSERT INTO m VALUES (9223372036854775807, 0.1, '2024-01-01 10:00:00', '2024-01-01 10:00:00.5');
         CREATE TABLE q (id INTEGER PRIMARY KEY); INSERT INTO q VALUES (1700000000000); DELETE FROM q",
    );
    let text = dump(&tables.store.view());
    assert_eq!(dump(&load(&text).unwrap()), text);
    assert_eq!(dump(&Tables::with(&text).store.view()), text);
    rusqlite::Connection::open_in_memory().unwrap().execute_batch(&text).unwrap();
    let broken = text.replace(",0.10,", ",0.11,");
    assert_eq!(load(&broken).err().map(|failure| failure.code), Some(Code::BadLine));
    assert_eq!(Tables::with("CREATE TABLE x (a)").write(&broken).unwrap_err().code, Code::CheckViolation);
}

#[test]
fn foreign_dump_keeps_its_values() {
    let text = "CREATE TABLE t (id, a DECIMAL(5,2), n INT); INSERT INTO t VALUES (10, 0.004, 'x'), (NULL, 1, 1.5);";
    assert_eq!(shown(&ask(&load(text).unwrap(), "SELECT * FROM t").unwrap().rows), "10,0.004,x null,1,1.5");
}

#[test]
fn only_a_dump_of_ddb_has_own_tables_and_those_of_release_0_4() {
    use TableKind::{Ddb, Exact, Legacy};
    let script = "CREATE TABLE a (n INT); PRAGMA sqlite_types = ON; CREATE TABLE b (n INT); PRAGMA sqlite_types = OFF;
        CREATE TABLE c (n INT); PRAGMA sqlite_types = EXACT; CREATE TABLE d (n INT); PRAGMA default_sqlite_types = EXACT;";
    let kinds = |view: View| ["a", "b", "c", "d"].map(|name| view.table(name).unwrap().kind());
    for (start, expected) in [
        ("PRAGMA sqlite_types = EXACT; ", [Exact, Exact, Ddb, Exact]),
        ("-- ddb dump of revision 7\n", [Ddb, Legacy, Ddb, Exact]),
        ("PRAGMA sqlite_types = OFF; -- ddb dump of revision 7\n", [Ddb, Legacy, Ddb, Exact]),
    ] {
        let text = format!("{start}{script}");
        assert_eq!(kinds(Tables::with(&text).store.view()), expected, "{start}");
        let imported = load(&text).unwrap();
        assert_eq!(kinds(load(&dump(&imported)).unwrap()), expected, "{start}");
        assert_eq!(kinds(imported), expected, "{start}");
    }
}

#[test]
fn ids_and_numbers_of_one_table_both_continue() {
    let tables =
        Tables::with("CREATE TABLE t (id INTEGER PRIMARY KEY, n SERIAL); INSERT INTO t VALUES (7, 3); DELETE FROM t");
    let loaded = Tables::with(&dump(&load(&dump(&tables.store.view())).unwrap()));
    assert_eq!(shown(&loaded.write("INSERT INTO t DEFAULT VALUES RETURNING *").unwrap()[0].rows), "8,4");
}

#[test]
fn renumbered_content_is_indexed_anew() {
    let text = "PRAGMA sqlite_types = EXACT; CREATE TABLE t (nr, a); INSERT INTO t VALUES (1, 'fox'), (2, 'fox'); PRAGMA writable_schema=ON;
        INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)VALUES('table','f','f',0,'CREATE VIRTUAL TABLE f USING fts5(a, content=t)');
        CREATE TABLE IF NOT EXISTS 'f_docsize'(id INTEGER PRIMARY KEY, sz BLOB); INSERT INTO f_docsize VALUES (2, X'01');";
    for (more, found) in [("", "2"), ("INSERT INTO f_docsize VALUES (3, X'01');", "1 2")] {
        assert_eq!(
            shown(&ask(&load(&format!("{text}{more}")).unwrap(), "SELECT rowid FROM f('fox')").unwrap().rows),
            found
        );
        let keyed = load(&format!("{}{more}", text.replace("(nr,", "(nr INTEGER PRIMARY KEY,"))).unwrap();
        assert_eq!(shown(&ask(&keyed, "SELECT rowid FROM f('fox')").unwrap().rows), "2");
    }
}

#[test]
fn a_write_after_its_trigger_gets_a_warning() {
    let (trigger, write) = ("CREATE TRIGGER x AFTER INSERT ON t BEGIN SELECT 1; END", "INSERT INTO t VALUES (1)");
    let with = "WITH one AS (SELECT 1) INSERT INTO t SELECT * FROM one";
    for (first, second, warns) in [(trigger, write, true), (trigger, with, true), (write, trigger, false)] {
        let text = format!("CREATE TABLE t (a); {first}; {second};");
        let mut staged = StagedDump::run(&mut text.as_bytes(), Skip::Nothing, &mut || ()).unwrap();
        let warnings = staged.load(&Store::in_memory().unwrap(), 0, &mut drop).unwrap();
        assert_eq!(warnings.concat().contains("fire no triggers"), warns, "{text}");
    }
}

//! Tests of vector indexes: their declarations, the values that they allow, and their way through files.

use crate::transaction::Tables;
use crate::{Dump, Skip, SqliteFile, StagedDump, in_sqlite_words};
use ddb_model::Code;
use ddb_store::Store;

const EXACT: &str = "PRAGMA sqlite_types = EXACT;";
const DOCS: &str = "CREATE TABLE docs (id INTEGER PRIMARY KEY, name TEXT UNIQUE, v F32_BLOB(2));";
const INDEX: &str = "CREATE INDEX near ON docs (libsql_vector_idx(v, 'metric=l2', 'max_neighbors=8'))";
const SEARCH: &str = "SELECT id FROM vector_top_k('near', '[0,0]', 5)";

fn docs(kind: &str) -> Tables {
    Tables::with(&format!(
        "{kind} {DOCS} {INDEX}; INSERT INTO docs VALUES (1, 'a', vector32('[3,4]')), (2, 'b', vector32('[1,1]'))"
    ))
}

fn refusal(tables: &Tables, script: &str) -> String {
    let failure = tables.write(script).err().unwrap_or_else(|| panic!("{script} has succeeded"));
    format!("{}; {}", failure.message, failure.hint.unwrap_or_default())
}

#[test]
fn a_declaration_that_cannot_work_is_refused() {
    let tables = docs(EXACT);
    tables
        .write(&format!(
            "CREATE TABLE named (id TEXT PRIMARY KEY, v F32_BLOB(2)); CREATE TABLE own (id INT PRIMARY KEY, v F32_BLOB(2), f FLOAT32(2));
             {EXACT} CREATE TABLE t (b BLOB, wide F64_BLOB(2), none F32_BLOB(0), v F32_BLOB(2));
             CREATE TABLE clustered (id INTEGER PRIMARY KEY, v F32_BLOB(2)) WITHOUT ROWID"
        ))
        .unwrap();
    for (statement, expected) in [
        ("CREATE INDEX i ON t (libsql_vector_idx(b))", "unexpected vector column type: BLOB"),
        ("CREATE INDEX i ON t (libsql_vector_idx(wide))", "vector32()"),
        ("CREATE INDEX i ON t (libsql_vector_idx(none))", "1 to 65536"),
        ("CREATE INDEX i ON own (libsql_vector_idx(f))", "only in an exact table"),
        ("CREATE INDEX i ON named (libsql_vector_idx(v))", "has no rowid"),
        ("CREATE INDEX i ON clustered (libsql_vector_idx(v))", "has no rowid"),
        ("CREATE INDEX i ON t (libsql_vector_idx())", "must be a column"),
        ("CREATE INDEX i ON t (libsql_vector_idx(v), b)", "exactly one column"),
        ("CREATE INDEX i ON t (libsql_vector_idx(v, 'metric=dot'))", "'metric=dot'"),
        ("CREATE INDEX i ON t (libsql_vector_idx(v, 'fast=1'))", "'fast=1'"),
        ("CREATE UNIQUE INDEX i ON t (libsql_vector_idx(v))", "UNIQUE and WHERE"),
        ("CREATE INDEX i ON t (libsql_vector_idx(v)) WHERE b", "UNIQUE and WHERE"),
        ("CREATE INDEX near ON own (libsql_vector_idx(v))", "already"),
        ("CREATE INDEX i ON t (vector_extract(v))", "no vector_extract() in checks, indexes"),
        ("CREATE VIRTUAL TABLE u USING vec0(v float[2])", "vector32()"),
        ("ALTER TABLE docs ALTER COLUMN v TO v F32_BLOB(3)", "is used by \"near\""),
        ("ALTER TABLE docs DROP COLUMN v", "error in index near after drop column"),
    ] {
        let message = refusal(&tables, statement);
        assert!(message.contains(expected), "{statement}: {message}");
    }
    tables.write("CREATE INDEX IF NOT EXISTS near ON docs (libsql_vector_idx(v))").unwrap();
    tables.write("ALTER TABLE docs ALTER COLUMN v TO v f32_blob(2) NOT NULL").unwrap();
    tables.write("ALTER TABLE docs ALTER COLUMN name TO name BLOB UNIQUE").unwrap();
    assert_eq!(tables.line(SEARCH), "2 1");
}

#[test]
fn every_write_is_checked_until_the_index_is_dropped() {
    for kind in [EXACT, "-- ddb dump \nPRAGMA sqlite_types = ON;", ""] {
        let tables = docs(kind);
        let writes = |value: &str| {
            [
                format!("INSERT OR IGNORE INTO docs VALUES (3, 'c', {value})"),
                format!("REPLACE INTO docs SELECT 1, 'a', {value}"),
                format!("UPDATE OR IGNORE docs SET v = {value}"),
                format!("INSERT INTO docs (name) VALUES ('a') ON CONFLICT (name) DO UPDATE SET v = {value}"),
            ]
        };
        for write in writes("vector32('[1,2,3]')") {
            let failure = tables.write(&write).unwrap_err();
            assert_eq!(failure.code, Code::CheckViolation, "{write}");
            assert_eq!(
                in_sqlite_words(failure, None).message,
                "vector index(insert): dimensions are different: 3 != 2"
            );
        }
        // As bytes, this text has the length of two numbers.
        for write in writes("'[1,2,34]'") {
            assert!(refusal(&tables, &write).contains("3 != 2"), "{kind} {write}");
        }
        assert!(refusal(&tables, "UPDATE docs SET v = x'000000'").contains("unexpected binary type"));
        assert_eq!(tables.line("SELECT vector_extract(v) FROM docs"), "[3,4] [1,1]");
        tables
            .write("INSERT INTO docs (id) VALUES (4); DROP INDEX near; UPDATE docs SET v = '[1]' WHERE id = 2")
            .unwrap();
        assert_eq!(tables.write(INDEX).unwrap_err().code, Code::CheckViolation);
        assert!(!tables.store.view().table("docs").unwrap().has_vector_index());
    }
}

#[test]
fn a_text_is_read_as_a_list_in_ddbs_own_tables() {
    let tables = Tables::with(
        "CREATE TABLE t (id INTEGER PRIMARY KEY, e F32_BLOB(3), fixed F32_BLOB(1) DEFAULT '[25]',
            computed F32_BLOB(1) DEFAULT ('[' || 36 || ']'), later TEXT, raw BLOB);
         INSERT INTO t (e, later, raw) VALUES ('[0.9,0.1,10]', '[47]', '[58]'); ALTER TABLE t ALTER COLUMN later TO later F32_BLOB(1)",
    );
    let lists =
        "SELECT vector_extract(e), vector_extract(fixed), vector_extract(computed), vector_extract(later) FROM t";
    assert_eq!(tables.line(lists), "[0.9,0.1,10],[25],[36],[47]");
    assert_eq!(tables.line("SELECT CAST(raw AS TEXT) FROM t"), "[58]");
    for write in ["UPDATE t SET e = 'abcd'", "ALTER TABLE t ALTER COLUMN e SET DEFAULT 'abcd'"] {
        assert!(refusal(&tables, write).contains("must start with '['"), "{write}");
    }
}

#[test]
fn the_catalog_has_its_text_and_follows_renames() {
    let tables = docs(EXACT);
    let text = "SELECT sql FROM sqlite_master WHERE name = 'near'";
    assert_eq!(tables.line(text), INDEX);
    assert_eq!(tables.line("SELECT cid, name FROM pragma_index_info('near')"), "-2,null");
    tables.write("ALTER TABLE docs RENAME COLUMN v TO w; ALTER TABLE docs RENAME TO notes").unwrap();
    assert_eq!(tables.line(text), INDEX.replace("docs", "\"notes\"").replace("(v", "(w"));
    assert_eq!(tables.line(SEARCH), "2 1");
    assert_eq!(tables.line("SELECT count(*), min(id) FROM notes WHERE w NOT NULL"), "2,1");
    assert_eq!(tables.line("SELECT * FROM pragma_integrity_check"), "ok");
}

fn load(mut staged: StagedDump) -> Tables {
    let mut tables = Tables::new();
    tables.store = Store::in_memory().unwrap();
    staged.load(&tables.store, 0, &mut |_| ()).unwrap();
    tables
}

#[test]
fn a_dump_keeps_it() {
    for kind in [EXACT, ""] {
        let view = docs(kind).store.view();
        let dump = Dump::new(view.clone(), &[view.table("docs").unwrap()], false).flat_map(Result::unwrap);
        let dump = String::from_utf8(dump.collect()).unwrap();
        assert!(dump.contains(&format!("{}CREATE INDEX near", Dump::VECTOR_INDEX_REMARK)), "{dump}");
        assert_eq!(load(StagedDump::run(&mut dump.as_bytes(), Skip::Nothing, &mut || ()).unwrap()).line(SEARCH), "2 1");
    }
}

#[test]
fn an_import_keeps_the_indexes_of_libsql_without_their_graphs() {
    let script = format!(
        "{DOCS} INSERT INTO docs VALUES (1, 'a', '[3,4]'), (2, 'b', x'0000803f0000803f');
         CREATE TABLE libsql_vector_meta_shadow (name TEXT PRIMARY KEY, metadata BLOB) WITHOUT ROWID;
         CREATE TABLE near_shadow (index_key INTEGER, data BLOB, PRIMARY KEY (index_key));
         CREATE INDEX near_shadow_idx ON near_shadow (index_key); CREATE TABLE own_shadow (id INTEGER PRIMARY KEY); {INDEX}"
    );
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("libsql.db");
    crate::limits::install();
    let file = rusqlite::Connection::open(&path).unwrap();
    super::functions::register_marker(&file).unwrap();
    file.execute_batch(&script).unwrap();
    assert_eq!(SqliteFile::open(&path).unwrap().tables().unwrap(), ["docs", "own_shadow"]);
    let from_file = StagedDump::open(&path, Skip::Nothing);
    for staged in [from_file, StagedDump::run(&mut script.as_bytes(), Skip::Nothing, &mut || ())] {
        let tables = load(staged.unwrap());
        assert_eq!(tables.line("SELECT name FROM sqlite_master WHERE type = 'table'"), "docs own_shadow");
        assert_eq!(tables.line(SEARCH), "2 1");
    }
}

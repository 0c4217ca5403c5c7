//! Compares the PRAGMAs that only ask with SQLite's list of them.

use super::Pragma;
use crate::limits::sandbox;
use crate::transaction::Tables;
use ddb_model::{SqlContext, Value};

fn rows(tables: &Tables, script: &str) -> Vec<Vec<Value>> {
    let mut results = tables.write(script).unwrap_or_else(|failure| panic!("{script}: {failure}"));
    results.pop().unwrap_or_default().rows
}

fn number(tables: &Tables, script: &str) -> i64 {
    match rows(tables, script)[0][..] {
        [Value::Int(number)] => number,
        ref row => panic!("{script}: {row:?}"),
    }
}

#[test]
fn every_pragma_of_sqlite_is_answered_with_its_columns() {
    let tables = Tables::with("CREATE TABLE t (id INTEGER PRIMARY KEY)");
    let sqlite = sandbox::open().unwrap();
    let mut list = sqlite.prepare("PRAGMA pragma_list").unwrap();
    let names: Vec<String> = list.query_map([], |row| row.get(0)).unwrap().map(Result::unwrap).collect();
    let listed = rows(&tables, "PRAGMA pragma_list");
    assert!(names.len() > 60);
    for name in names {
        assert!(listed.contains(&vec![Value::Text(name.clone())]), "{name}");
        let statement = format!("PRAGMA {name}");
        rows(&tables, &statement);
        let function = format!("SELECT * FROM pragma_{name}");
        let Ok(expected) = sqlite.prepare(&function) else { continue };
        let expected: Vec<String> = expected.columns().map(|column| column.name().into()).collect();
        let Some(select) = Pragma::parse(&statement).unwrap().to_select(&SqlContext::default()) else {
            assert!(["foreign_key_check", "optimize"].contains(&name.as_str()), "{name}");
            continue;
        };
        assert_eq!(rows(&tables, &select), rows(&tables, &function), "{name}");
        for query in [select, function] {
            let columns = tables.write(&query).unwrap().remove(0).columns;
            assert_eq!(columns.into_iter().map(|column| column.name).collect::<Vec<_>>(), expected, "{query}");
        }
    }
}

#[test]
fn versions_and_page_count_follow_writes() {
    let tables = Tables::with("SELECT 1");
    assert_eq!(number(&tables, "PRAGMA schema_version"), 0);
    rows(&tables, "CREATE TABLE t (id INTEGER PRIMARY KEY, body TEXT)");
    let data_version = number(&tables, "PRAGMA data_version");
    assert_eq!(number(&tables, "PRAGMA main.data_version"), data_version);
    rows(&tables, "INSERT INTO t VALUES (1, hex(zeroblob(50000)))");
    assert!(number(&tables, "PRAGMA data_version") > data_version);
    let schema_version = number(&tables, "PRAGMA schema_version");
    rows(&tables, "ALTER TABLE t ADD COLUMN n INT");
    assert!(number(&tables, "PRAGMA schema_version") > schema_version);
    let size = number(&tables, "SELECT page_count * page_size FROM pragma_page_count(), pragma_page_size()");
    assert!((100_000..120_000).contains(&size), "{size}");
}

#[test]
fn table_functions_show_settings_and_capabilities() {
    let tables = Tables::with("SELECT 1");
    for (script, expected) in [
        ("SELECT * FROM pragma_foreign_keys", 1),
        ("PRAGMA foreign_keys = OFF; SELECT * FROM pragma_foreign_keys", 0),
        ("SELECT count(*) FROM pragma_compile_options WHERE compile_options LIKE 'ENABLE_FTS%'", 1),
        ("SELECT count(*) FROM pragma_module_list WHERE name IN ('fts5', 'fts4', 'rtree')", 1),
        ("SELECT count(DISTINCT name) FROM pragma_function_list WHERE name IN ('regexp', 'sqrt', 'json_set')", 3),
        ("PRAGMA case_sensitive_like = 0; SELECT 'a' LIKE 'A'", 1),
    ] {
        assert_eq!(number(&tables, script), expected, "{script}");
    }
}

#[test]
fn refusals_name_their_cause() {
    let tables = Tables::with("SELECT 1");
    for (script, expected) in [
        ("PRAGMA query_only = 1", "PRAGMA query_only is always 0"),
        ("PRAGMA schema_version = 7", "PRAGMA schema_version cannot be set"),
        ("PRAGMA key = 'secret'", "ddb has no PRAGMA key"),
        ("SELECT * FROM dbstat", "PRAGMA page_count"),
        ("SELECT vec_distance_cosine('[1]', '[2]')", "vectors"),
        ("ATTACH 'other.db' AS other", "ddb import --all"),
    ] {
        let failure = tables.write(script).unwrap_err();
        let text = format!("{} {}", failure.message, failure.hint.unwrap_or_default());
        assert!(text.contains(expected) && !text.contains("secret"), "{script}: {text}");
    }
}

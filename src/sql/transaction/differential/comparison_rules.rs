//! Triggers and statements that read no table compare as SQLite does, unless one of ddb's own tables is involved.

use super::database::{run_in_transaction, run_on_view};
use super::exact::{check_script, driver_context};
use super::harness::run_on_sqlite;
use crate::InteractiveTransaction;
use crate::query::oracle;
use crate::transaction::tests::{Tables, shown};
use ddb_model::{SqlContext, SqlParams, SqlQuery, TableKind, Value};

const TRIGGERS: &str = r#"CREATE TABLE task (id INTEGER PRIMARY KEY, doc JSON, at DATETIME)
    CREATE TABLE urgent (id, reason)
    CREATE TABLE cache (at INT, ttl INT)
    INSERT INTO cache VALUES (4000000000, 60)
    CREATE TRIGGER priority AFTER INSERT ON task WHEN new.doc ->> 'priority' >= 3 BEGIN INSERT INTO urgent VALUES (new.id, 'priority'); END
    CREATE TRIGGER late AFTER INSERT ON task BEGIN INSERT INTO urgent SELECT new.id, 'late' WHERE strftime('%H', new.at) > 17; END
    CREATE TRIGGER expire AFTER INSERT ON task BEGIN DELETE FROM cache WHERE at + ttl < strftime('%s', 'now'); END
    INSERT INTO task (doc, at) VALUES ('{"priority":"1"}', '2026-01-01 09:00:00')
    INSERT INTO task (doc, at) VALUES ('{"priority":"5"}', '2026-01-01 19:00:00'), ('{"priority":1}', NULL)"#;

fn with_text(text: &str, parameter: &str) -> SqlQuery {
    SqlQuery { text: text.into(), params: SqlParams::Named(vec![("p".into(), Value::Text(parameter.into()))]) }
}

#[test]
fn triggers_on_exact_tables_compare_as_sqlite_does() {
    check_script(&format!("{TRIGGERS}\nSELECT * FROM urgent ORDER BY 1, 2\nSELECT * FROM cache"));
    let script = format!("PRAGMA sqlite_types = EXACT; {}", TRIGGERS.replace('\n', ";\n"));
    assert_eq!(Tables::with("SELECT 1; SELECT 2").run(&script).unwrap().warnings, [""; 0]);
}

#[test]
fn a_trigger_on_an_own_table_names_its_row_in_messages() {
    let tables = Tables::with(
        "CREATE TABLE t (id INTEGER PRIMARY KEY, age); CREATE TABLE log (n);
         CREATE TRIGGER adult AFTER INSERT ON t WHEN trim(new.age) > 20 BEGIN INSERT INTO log VALUES (1); END",
    );
    let failure = tables.run("INSERT INTO t (age) VALUES ('9')").unwrap_err();
    assert!(failure.message.contains("the numbers in trim(NEW.age"), "{}", failure.message);
    assert!(failure.hint.unwrap().contains("CAST(trim(NEW.age"));
    let warnings = tables.run("BEGIN; INSERT INTO t (age) VALUES ('9'); ROLLBACK").unwrap().warnings.concat();
    assert!(warnings.contains("NEW.age") && !warnings.contains("_ddb_"), "{warnings}");
}

#[test]
fn the_insert_of_a_driver_into_an_exact_table_keeps_its_parameters() {
    let schema = "CREATE TABLE t (a, b)";
    let tables = Tables::with(&format!("PRAGMA sqlite_types = EXACT; {schema}"));
    let sqlite = oracle();
    sqlite.execute_batch(schema).unwrap();
    for (insert, parameter) in [
        (r#"INSERT INTO t (a) SELECT value FROM json_each('[7, "7", "x"]') WHERE value <> :p"#, "7"),
        ("INSERT INTO t (b) VALUES (iif(:p = 0, 'zero', 'text'))", "0"),
        (r#"INSERT INTO t SELECT value, :p FROM json_each('["0"]') WHERE value <> 0"#, "north"),
        (r#"INSERT INTO t SELECT value, :p FROM json_each('["0"]') WHERE value <> 0"#, "12"),
    ] {
        let query = with_text(&format!("{insert} RETURNING quote(a), quote(b)"), parameter);
        let expected = run_on_sqlite(&sqlite, &query.text, &[("p".into(), Value::Text(parameter.into()))]).unwrap();
        let mut transaction = InteractiveTransaction::begin(tables.store.view()).unwrap();
        assert_eq!(run_in_transaction(&mut transaction, &query, driver_context()).unwrap(), expected.rows, "{insert}");
    }
}

#[test]
fn only_the_insert_of_a_driver_follows_its_own_table() {
    let tables = Tables::with("CREATE TABLE own (b TEXT); PRAGMA sqlite_types = EXACT; CREATE TABLE t (b TEXT)");
    let insert = |table: &str| format!("INSERT INTO {table} (b) VALUES (iif(:p = 0, 'zero', 'text')) RETURNING b;");
    let script = with_text(&["own", "t", "own"].map(insert).concat(), "0");
    let results = tables.run_with(&script.text, script.params).unwrap().results;
    assert_eq!(results.iter().map(|result| shown(&result.rows)).collect::<Vec<_>>(), ["zero"; 3]);
    let mut transaction = InteractiveTransaction::begin(tables.store.view()).unwrap();
    for (table, expected) in [("own", "zero"), ("t", "text"), ("own", "zero")] {
        let rows = run_in_transaction(&mut transaction, &with_text(&insert(table), "0"), driver_context());
        assert_eq!(shown(&rows.unwrap()), expected);
    }
}

#[test]
fn a_query_without_tables_follows_the_kind_that_its_driver_creates() {
    let view = Tables::with("SELECT 1; SELECT 2").store.view();
    let query = with_text("SELECT :p = 0", "0");
    // The same connection serves both.
    for (is_driver, expected) in [(true, "0"), (false, "1"), (true, "0")] {
        assert_eq!(shown(&run_on_view(&view, &query, is_driver).unwrap()), expected);
    }
    for (is_driver, kind, expected) in
        [(true, TableKind::Exact, "0"), (true, TableKind::Legacy, "1"), (false, TableKind::Exact, "1")]
    {
        let context = SqlContext { is_driver, table_kind: kind, ..SqlContext::default() };
        let mut transaction = InteractiveTransaction::begin(view.clone()).unwrap();
        assert_eq!(shown(&run_in_transaction(&mut transaction, &query, context).unwrap()), expected);
    }
}

//! Compares tables of release 0.4's kind, which only a dump creates, and the catalog, with SQLite.

use ddb_model::{Alteration, Code, ColumnSpec, ColumnType, Value, Write};
use ddb_testing::schema_changes::{CATALOG, CHANGES, SCHEMA, TRIGGER_CHANGES, TRIGGER_SCHEMA};
use rusqlite::Connection;

use crate::each_statement;
use crate::transaction::Tables;
use crate::values::value;

struct Both {
    ddb: Tables,
    sqlite: Connection,
}

impl Both {
    fn new(schema: &str) -> Both {
        let both = Both { ddb: Tables::with("SELECT 1"), sqlite: crate::limits::sandbox::open().unwrap() };
        both.compare(schema);
        both
    }

    /// Each statement has the same columns and rows in both, or fails in both.
    fn compare(&self, script: &str) {
        for text in each_statement(script) {
            let expected = self.sqlite.prepare(text).and_then(|mut statement| {
                let names: Vec<String> = statement.columns().map(|column| column.name().into()).collect();
                let read =
                    |row: &rusqlite::Row<'_>| (0..names.len()).map(|at| row.get_ref(at).map(value::verbatim)).collect();
                let rows = statement.query_map([], read)?.collect::<Result<Vec<Vec<Value>>, _>>()?;
                Ok((names, rows))
            });
            let actual =
                self.ddb.write(&format!("-- ddb dump \nPRAGMA sqlite_types = ON; {text}")).map(|mut results| {
                    let result = results.pop().unwrap_or_default();
                    (result.columns.into_iter().map(|column| column.name).collect::<Vec<_>>(), result.rows)
                });
            match (actual, expected) {
                (Ok((_, rows)), Ok((_, expected))) if expected.is_empty() => assert_eq!(rows, expected, "{text}"),
                (Ok(actual), Ok(expected)) => assert_eq!(actual, expected, "{text}"),
                (actual, expected) => assert!(
                    actual.is_err() && expected.is_err() && text.contains("/* fails */"),
                    "{text}: {actual:?} {expected:?}"
                ),
            }
        }
    }

    fn compare_catalog(&self) {
        CATALOG.iter().for_each(|query| self.compare(query));
    }
}

#[test]
fn catalog_matches_sqlite_after_each_change() {
    let both = Both::new(SCHEMA);
    for change in CHANGES {
        both.compare(change);
        both.compare_catalog();
    }
}

#[test]
fn variants_store_compare_and_sort_as_in_sqlite() {
    let long = |last: char| format!("'{}{last}'", "x".repeat(600));
    let constants = "NULL|0|-0.0|5|5.0|5.5|'5'|' 05 '|'5.'|'.5'|'+5e0'|'0x10'|'5a'|''|'inf'|'-'|'e'|'2024-06-01'|'A'|'a'|X''|X'35'|\
        1e18|9223372036854775807|'9223372036854775808'|-9223372036854775808.0|'1e-400'|'[1, 2]'";
    let values: Vec<String> = constants.split('|').map(String::from).chain(['b', 'a', 'c'].map(long)).collect();
    for (collation, index) in [("", ""), ("", ", UNIQUE (v, id)"), ("COLLATE NOCASE", ", UNIQUE (v, id)")] {
        let both = Both::new(&format!("CREATE TABLE t (id INTEGER PRIMARY KEY, v DATETIME {collation}{index})"));
        both.compare(&format!("INSERT INTO t (v) VALUES ({})", values.join("), (")));
        both.compare(
            "SELECT v FROM t ORDER BY v, id LIMIT 50; SELECT quote(max(v)), min(v) FROM t;
            SELECT count(*) FROM t GROUP BY v ORDER BY v; SELECT count(*) FROM t a JOIN t b USING (v)",
        );
        for (value, operator) in
            values.iter().flat_map(|value| ["=", "<", ">=", "IN"].map(|operator| (value, operator)))
        {
            both.compare(&format!("SELECT id FROM t WHERE v {operator} ({value}) ORDER BY +id"));
        }
    }
}

#[test]
fn rowid_names_the_integer_key_of_the_innermost_table() {
    let both = Both::new(SCHEMA);
    both.compare(
        "SELECT rowid, u._rowid_, max(oid) FROM users u WHERE rowid > 0;
        SELECT rowid FROM (SELECT rowid FROM posts) ORDER BY rowid DESC; SELECT rowid FROM users, posts /* fails */;
        INSERT INTO posts (rowid) VALUES (9) RETURNING rowid; UPDATE posts SET oid = 11 WHERE rowid = 9;
        SELECT -Id AS oid FROM posts ORDER BY oid; SELECT rowid FROM posts ORDER BY rowid DESC",
    );
    let refused = both.ddb.write("DELETE FROM users WHERE id IN (SELECT rowid FROM tags)").unwrap_err();
    assert!(refused.hint.unwrap().contains("release 0.4"));
    let (orders, query) = (
        "CREATE TABLE orders (oid INTEGER); INSERT INTO orders VALUES (1), (3)",
        "SELECT oid FROM orders WHERE EXISTS (SELECT 1 FROM users WHERE id = oid)",
    );
    both.compare(&format!("{orders}; {query}"));
    let without_sqlite_types =
        Tables::with(&format!("{orders}; CREATE TABLE users (id INTEGER); INSERT INTO users VALUES (1)"));
    assert_eq!(without_sqlite_types.line(query), "1");
}

#[test]
fn ordinary_id_repeats_and_takes_nulls() {
    Both::new("CREATE TABLE t (id INTEGER, n INTEGER UNIQUE CHECK (n > id)); CREATE INDEX i ON t (id);
        INSERT INTO t VALUES (1, 2), (1, 3), (NULL, 4); INSERT INTO t VALUES (9, 5) /* fails */;
        INSERT INTO t VALUES (0, 3) ON CONFLICT (n) DO UPDATE SET id = excluded.id; SELECT * FROM t ORDER BY id LIMIT 9;
        UPDATE t SET id = 1; DELETE FROM t WHERE id = (SELECT id FROM t LIMIT 1) RETURNING 1; ALTER TABLE t RENAME id TO x");
}

#[test]
fn defaults_are_computed_for_each_row() {
    let tables = Tables::with(
        "CREATE TABLE t (id TEXT PRIMARY KEY DEFAULT (lower(hex(randomblob(8)))), r INT DEFAULT (random()), n INT);
        INSERT INTO t (n) VALUES (1), (2); INSERT INTO t DEFAULT VALUES; INSERT INTO t (r) VALUES (NULL)",
    );
    assert_eq!(tables.line("SELECT count(*), count(DISTINCT r), min(length(id)), max(length(id)) FROM t"), "4,3,16,16");
    for default in ["(n)", "((SELECT 1))", "(nothing())", "(count(*))"] {
        assert_eq!(
            tables.write(&format!("CREATE TABLE u (n, d DEFAULT {default})")).unwrap_err().code,
            Code::BadSql,
            "{default}"
        );
    }
}

#[test]
fn redefined_column_checks_and_converts_rows() {
    let tables = Both::new(SCHEMA).ddb;
    let alter = |definition: &str| {
        tables.write(&format!("ALTER TABLE posts ALTER COLUMN {definition}")).map(drop).map_err(|failure| failure.code)
    };
    assert_eq!(alter("mail TO mail TEXT NOT NULL"), Err(Code::NotNullViolation));
    assert_eq!(alter("mail TO mail INTEGER"), Err(Code::TypeMismatch));
    assert_eq!(alter("Id TO Id INTEGER"), Err(Code::BadSql));
    assert_eq!([alter("mail TO mail text DEFAULT 'nobody'"), alter("price TO price text")], [Ok(()); 2]);
    tables.write("INSERT INTO posts (price) VALUES (-1); DELETE FROM users WHERE id = 2").unwrap();
    assert_eq!(tables.line("SELECT Id, mail, quote(price) FROM posts ORDER BY 1"), "5,a,'1.5' 7,nobody,'-1'");
    assert_eq!(
        tables.line("SELECT name FROM sqlite_master WHERE sql LIKE '%price text%' OR sql LIKE '%DESC%'"),
        "posts one"
    );
}

#[test]
fn legacy_rename_leaves_keys_with_the_old_name() {
    let tables = Tables::with(
        "CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE c (p INT REFERENCES p); INSERT INTO p VALUES (1); INSERT INTO c VALUES (1)",
    );
    let rename = "PRAGMA foreign_keys = OFF; PRAGMA legacy_alter_table = ON; ALTER TABLE p RENAME TO old;";
    assert_eq!(tables.write(rename).unwrap_err().code, Code::ForeignKeyViolation);
    let rebuild = "CREATE TABLE p (id INTEGER PRIMARY KEY); PRAGMA foreign_key_check; INSERT INTO p SELECT * FROM old; DROP TABLE old";
    assert_eq!(tables.write(&format!("{rename}{rebuild}")).unwrap()[2].rows.len(), 1);
    assert_eq!(tables.line("SELECT sql FROM sqlite_master WHERE name = 'c'"), "CREATE TABLE c (p INT REFERENCES p)");
}

#[test]
fn text_is_generated_after_a_command_and_keeps_declared_types() {
    let tables = Both::new(SCHEMA).ddb;
    let changes = vec![
        Alteration::Add(ColumnSpec::plain("day", ColumnType::Date)),
        Alteration::Retype { column: "email".into(), kind: ColumnType::Text },
    ];
    tables.apply(Write::alter_table("users".into(), changes), None).unwrap();
    assert_eq!(
        tables.line("SELECT type FROM pragma_table_info('users')"),
        "INTEGER VARCHAR(80) DATETIME money STRICT_DATE"
    );
    assert_eq!(tables.line("SELECT name FROM pragma_index_list('users')"), "email sqlite_autoindex_users_1");
    let columns = tables.write("SELECT * FROM prices").unwrap().remove(0).columns;
    assert_eq!(columns[0].declared_type.as_deref(), Some("DECIMAL(10, 2)"));
}

#[test]
#[ignore = "slow"]
fn table_takes_256_indexes_and_keys() {
    let columns: Vec<String> = (0..256).map(|number| format!("c{number} INT REFERENCES t")).collect();
    let tables = Tables::with(&format!("CREATE TABLE t (id INTEGER PRIMARY KEY, n INT, {})", columns.join(", ")));
    let indexes: String = (0..256).map(|number| format!("CREATE INDEX i{number} ON t (n, c{number});")).collect();
    tables.write(&indexes).unwrap();
    assert!(tables.write("CREATE INDEX more ON t (n)").unwrap_err().message.contains("256"));
}

#[test]
fn script_conflicts_if_the_catalog_that_it_read_changes() {
    for (read, change) in [("pragma_user_version", "PRAGMA user_version = 1"), ("sqlite_master", "CREATE TABLE u (n)")]
    {
        let tables = Tables::with("CREATE TABLE t (n)");
        let output = tables.run(&format!("INSERT INTO t SELECT count(*) FROM {read}")).unwrap();
        tables.write(change).unwrap();
        let write = output.script.into_checked_write(output.filters, output.reads, output.guards);
        assert_eq!(tables.apply(write, None).unwrap_err().code, Code::Conflict);
    }
}

#[test]
fn key_may_precede_the_unique_index_of_its_parent() {
    Both::new(
        "CREATE TABLE p (id INTEGER PRIMARY KEY, s TEXT); CREATE TABLE c (s TEXT REFERENCES p (s) ON DELETE CASCADE);
        INSERT INTO c VALUES ('a') /* fails */; CREATE UNIQUE INDEX i ON p (s); INSERT INTO c VALUES ('a') /* fails */;
        INSERT INTO p VALUES (1, 'a'); INSERT INTO c VALUES ('a'); DELETE FROM p; SELECT count(*) FROM c",
    );
}

#[test]
fn rows_and_keys_are_not_dropped_by_the_way() {
    let both =
        Both::new("CREATE TABLE t (u UNIQUE, a, b); CREATE UNIQUE INDEX i ON t (a, b); INSERT INTO t (u) VALUES (1)");
    both.compare("ALTER TABLE t DROP b /* fails */; ALTER TABLE t DROP u /* fails */");
    assert_eq!(both.ddb.write("REPLACE INTO t (u) VALUES ('1')").unwrap_err().code, Code::UniqueViolation);
    assert_eq!(both.ddb.write("PRAGMA journal_mode = WAL; BEGIN; DELETE FROM t; COMMIT").unwrap()[0].changed, Some(1));
}

#[test]
fn triggers_follow_renames_as_in_sqlite() {
    let both = Both::new(TRIGGER_SCHEMA);
    for change in TRIGGER_CHANGES {
        both.compare(change);
        both.compare("SELECT type, name, tbl_name, sql FROM sqlite_master ORDER BY name; SELECT type FROM sqlite_master WHERE name = 'g'");
    }
}

#[test]
fn generated_columns_match_sqlite() {
    Both::new(
        "CREATE TABLE t (doc TEXT, n INT AS (doc ->> 'n') STORED UNIQUE CHECK (n < 9), ok BOOLEAN AS (n > 1), e INT DEFAULT '');
        INSERT INTO t VALUES ('{\"n\":1}', 1); INSERT INTO t (doc) VALUES ('{\"n\":\"2\"}'); SELECT * FROM t;
        INSERT INTO t (doc) VALUES ('{\"n\":1}') ON CONFLICT (n) DO UPDATE SET e = excluded.n + 5 RETURNING e;
        INSERT INTO t (doc) VALUES ('{') /* fails */; INSERT INTO t (doc) VALUES ('{\"n\":9}') /* fails */;
        INSERT INTO t (n) VALUES (3) /* fails */; UPDATE t SET ok = 1 /* fails */; ALTER TABLE t DROP doc /* fails */;
        CREATE TABLE l (x, a AS (b), b AS (a)) /* fails */; ALTER TABLE t DROP ok; PRAGMA table_xinfo(t)",
    );
}

#[test]
fn id_is_ordinary_where_it_cannot_be_the_row_id() {
    for (schema, rows) in [
        ("(id INT, v INT, PRIMARY KEY (id, v)); INSERT INTO t VALUES (1, 1), (1, 2)", "1,1 1,2"),
        ("(id REAL PRIMARY KEY); INSERT INTO t VALUES (1.5)", "1.5"),
        ("(id TEXT PRIMARY KEY COLLATE NOCASE); REPLACE INTO t VALUES ('a'), ('A')", "A"),
        ("(id INTEGER PRIMARY KEY DEFAULT 1); INSERT INTO t DEFAULT VALUES", "1"),
        ("(a); ALTER TABLE t ADD id INT; INSERT INTO t VALUES (1, 1), (1, 1)", "1,1 1,1"),
        ("(a); INSERT INTO t VALUES (1), (1); ALTER TABLE t RENAME a TO id", "1 1"),
        (
            "(id INTEGER PRIMARY KEY); INSERT INTO t VALUES (4); ALTER TABLE t RENAME id TO a; INSERT INTO t VALUES (NULL)",
            "4 5",
        ),
    ] {
        assert_eq!(Tables::with(&format!("CREATE TABLE t {schema}")).line("SELECT * FROM t"), rows, "{schema}");
    }
}

#[test]
fn generated_text_keeps_on_conflict() {
    let tables = Tables::with(
        "CREATE TABLE t (id INTEGER PRIMARY KEY ON CONFLICT REPLACE, a, UNIQUE (a) ON CONFLICT IGNORE); ALTER TABLE t ALTER a SET DEFAULT 1",
    );
    let copy = Tables::with(
        &(tables.line("SELECT sql FROM sqlite_master WHERE name = 't'")
            + "; INSERT INTO t VALUES (1, 1), (1, 2), (2, 2)"),
    );
    assert_eq!(copy.line("SELECT * FROM t"), "1,2");
}

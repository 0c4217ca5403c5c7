//! Tests of the functions, and of `vector_top_k`.

use std::time::Duration;

use crate::query::{LONG, ask, ask_within};
use crate::transaction::{Tables, shown};
use crate::{QueryCancellation, TableReferences};
use ddb_model::{Code, SqlParams, Value};

/// The declarations of a table with a rowid, in each way that it can have one.
const DOCS: [&str; 5] = [
    "PRAGMA sqlite_types = EXACT; CREATE TABLE docs (n INT UNIQUE, tag INT, v F32_BLOB(2))",
    "PRAGMA sqlite_types = EXACT; CREATE TABLE docs (n INTEGER PRIMARY KEY, tag INT, v FLOAT32(2))",
    "-- ddb dump \nPRAGMA sqlite_types = ON; CREATE TABLE docs (id INTEGER PRIMARY KEY, n INT UNIQUE, tag INT, v F32_BLOB(2))",
    "CREATE TABLE docs (id INTEGER PRIMARY KEY, n INT UNIQUE, tag INT, v F32_BLOB(2))",
    "CREATE TABLE docs (n INTEGER PRIMARY KEY, tag INT, v F32_BLOB(2))",
];

/// Rows with equal vectors, zeros and nulls, and an index for each metric.
fn docs(declaration: &str, rows: usize) -> Tables {
    Tables::with(&format!(
        "{declaration}; CREATE INDEX by_tag ON docs (tag);
         CREATE INDEX by_cos ON docs (libsql_vector_idx(v)); CREATE INDEX by_l2 ON docs (libsql_vector_idx(v, 'metric=l2'));
         WITH RECURSIVE s(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM s WHERE x < {rows})
         INSERT INTO docs (n, tag, v) SELECT x, x % 3, iif(x % 11, vector32(json_array(x * 3 % 7, x % 5)), NULL) FROM s"
    ))
}

fn error(tables: &Tables, query: &str) -> String {
    let failure = ask(&tables.store.view(), query).err().unwrap_or_else(|| panic!("{query} has succeeded"));
    format!("{}; {}", failure.message, failure.hint.unwrap_or_default())
}

#[test]
fn functions_take_blobs_and_texts() {
    let tables = Tables::with("SELECT 1");
    for (expression, expected) in [
        ("hex(vector32(' [1, -2.5] '))", "0000803F000020C0"),
        ("vector_extract(vector(vector32('[1e6,0.1234567]')))", "[1e+06,0.123457]"),
        ("vector_distance_l2('[0,3]', vector32('[4,0]'))", "5.0"),
        ("vector_distance_cos(vector32('[1,2]'), '[-2,-4]')", "2.0"),
        ("vector_distance_cos('[0,0]', '[1,2]')", "null"),
        ("sum(vector_distance_l2(value, '[0]')) FROM json_each('[[1],[2],[4]]')", "7.0"),
    ] {
        assert_eq!(tables.line(&format!("SELECT {expression}")), expected, "{expression}");
    }
    for (expression, expected) in [
        ("vector32(NULL)", "vector: unexpected value type: got NULL"),
        ("vector_extract(CAST(x'5bff5d' AS TEXT))", "vector: invalid float at position 0"),
        ("vector_distance_cos('[1]', '[1,2]')", "vectors must have the same length: 1 != 2"),
        ("vector8('[1]')", "vector32()"),
    ] {
        let message = error(&tables, &format!("SELECT {expression}"));
        assert!(message.contains(expected), "{expression}: {message}");
    }
}

#[test]
fn a_search_equals_ordering_by_the_distance() {
    for declaration in DOCS {
        let tables = docs(declaration, 80);
        for (metric, k) in [("cos", "0"), ("cos", "7.0"), ("cos", "9223372036854775807"), ("l2", "1"), ("l2", "30")] {
            let ordered = format!(
                "SELECT rowid FROM docs WHERE v NOT NULL ORDER BY vector_distance_{metric}(v, '[2,1]') NULLS LAST, rowid LIMIT {k}"
            );
            for column in ["*", "rowid"] {
                let search = format!("SELECT {column} FROM vector_top_k('by_{metric}', '[2,1]', {k})");
                assert_eq!(tables.line(&search), tables.line(&ordered), "{declaration}: {search}");
            }
        }
    }
}

#[test]
#[ignore = "slow"]
fn joins_keep_the_order_in_tables_of_any_kind_and_size() {
    for declaration in DOCS {
        [2, 3, 5, 20, 400].into_iter().for_each(|rows| assert_joins_keep_the_order(declaration, rows));
    }
}

#[test]
fn a_join_returns_the_nearest_row_first_whatever_its_filters() {
    assert_joins_keep_the_order(DOCS[0], 20);
}

fn assert_joins_keep_the_order(declaration: &str, rows: usize) {
    let tables = docs(declaration, rows);
    let search = "vector_top_k('by_l2', '[6,3]', 300) AS best";
    for filter in [
        "1",
        "tag = 1",
        "tag IN (0, 2)",
        "n IN (1, 2)",
        "n < 3",
        "docs.rowid <= 4",
        "(tag = 2 OR n = 1)",
        "tag = 1 AND n > 1",
    ] {
        let expected = tables.line(&format!(
            "SELECT n FROM docs WHERE {filter} AND rowid IN (SELECT id FROM {search}) ORDER BY vector_distance_l2(v, '[6,3]'), rowid"
        ));
        for from in [
            format!("{search} JOIN docs ON docs.rowid = best.id WHERE"),
            format!("{search} JOIN docs ON best.rowid = docs.rowid AND"),
            format!("docs, {search} WHERE best.id = docs.rowid AND"),
        ] {
            let query = format!("SELECT n FROM {from} {filter}");
            assert_eq!(tables.line(&query), expected, "{declaration} with {rows} rows: {query}");
        }
    }
}

#[test]
fn a_join_reads_its_table_once_and_then_looks_rows_up() {
    for declaration in DOCS {
        let tables = docs(declaration, 80);
        for column in ["id", "rowid"] {
            let query = format!(
                "SELECT n FROM vector_top_k('by_l2', '[6,3]', 5) AS best JOIN docs ON best.{column} = docs.rowid"
            );
            let gate = std::sync::Arc::new(QueryCancellation::new(LONG));
            let query = ddb_model::SqlQuery { text: query, params: SqlParams::Listed(Vec::new()) };
            crate::run(&tables.store.view(), &query, &gate, 0, &mut crate::query::Collected::default()).unwrap();
            assert_eq!(gate.scans()["docs"].rows, 85, "{declaration}: {}", query.text);
        }
    }
}

#[test]
fn arguments_may_come_from_parameters_and_joined_tables() {
    let tables = docs(DOCS[0], 10);
    let own_nearest =
        "SELECT best.id FROM vector_top_k('main.BY_L2', q.v, q.tag) AS best, docs AS q WHERE q.n IN (3, 4, 7)";
    assert_eq!(tables.line(own_nearest), "4 7");
    let params = SqlParams::Listed(vec![Value::Float(1.0), Value::Text("by_l2".into())]);
    let query = "SELECT id FROM vector_top_k(?2, '[5,4]', ?1)";
    assert_eq!(
        shown(&ask_within(&tables.store.view(), query, params, QueryCancellation::new(LONG)).unwrap().rows),
        "4"
    );
    for (arguments, expected) in [
        ("'by_' || 'l2', '[1,2]', 1", "must be a string literal or a parameter"),
        ("'by_l2', '[1,2]'", "got 2 parameters, expected 3"),
        ("'by_tag', '[1,2]', 1", "there is no vector index \"by_tag\""),
        ("'by_l2', '[1,2,3]', 0", "dimensions are different: 3 != 2"),
        ("'by_l2', NULL, 1", "got NULL"),
        ("'by_l2', '[1,2]', -1", "non-negative"),
        ("'by_l2', '[1,2]', 1.5", "must be an integer"),
        ("'by_l2', '[1,2]', '1'", "must be an integer"),
    ] {
        let message = error(&tables, &format!("SELECT * FROM vector_top_k({arguments})"));
        assert!(message.contains(expected), "{arguments}: {message}");
    }
}

#[test]
fn the_names_of_indexes_are_known_before_a_statement_runs() {
    let listed = SqlParams::Listed(["x", "y"].map(|name| Value::Text(name.into())).into());
    let named = SqlParams::Named(vec![("i".into(), Value::Text("z".into()))]);
    for (text, params, indexes, tables) in [
        ("SELECT * FROM t, main.vector_top_k('i', v, 1) JOIN u", &listed, "i", "t,u"),
        ("SELECT ? FROM vector_top_k(?, (SELECT v FROM t), 1)", &listed, "y", "t"),
        ("SELECT ?2; DELETE FROM t WHERE id IN vector_top_k(?, '[1]', 1)", &listed, "x", "t"),
        ("SELECT * FROM vector_top_k(:i, '[1]', 1)", &named, "z", ""),
        ("SELECT * FROM vector_top_k('words')", &listed, "", "vector_top_k"),
    ] {
        let found = TableReferences::of_query(text, Some(params)).unwrap();
        let found =
            [&found.searched_indexes, &found.tables].map(|names| Vec::from_iter(names.iter().cloned()).join(","));
        assert_eq!(found, [indexes, tables], "{text}");
    }
}

#[test]
fn a_transaction_searches_its_own_writes_and_depends_on_the_whole_table() {
    let tables = docs(DOCS[0], 10);
    tables.write("CREATE TABLE log (found INT)").unwrap();
    let search = "INSERT INTO log SELECT id FROM vector_top_k('by_l2', '[50,50]', 1) RETURNING found";
    let own = tables.run(&format!("UPDATE docs SET v = '[49,49]' WHERE n = 3; {search}")).unwrap();
    assert_eq!(shown(&own.results[1].rows), "3");
    let overtaken = tables.run(search).unwrap();
    tables.write("INSERT INTO docs (n, v) VALUES (99, '[50,50]')").unwrap();
    let write = overtaken.script.into_checked_write(overtaken.filters, overtaken.reads, overtaken.guards);
    assert_eq!(tables.apply(write, None).unwrap_err().code, Code::Conflict);
}

#[test]
fn views_and_triggers_search_and_follow_renames() {
    let tables = docs(DOCS[0], 10);
    tables
        .write(
            "PRAGMA sqlite_types = EXACT; CREATE TABLE asked (q, found INT);
             CREATE VIEW near AS SELECT n, vector_extract(v) FROM vector_top_k('by_l2', '[5,4]', 1) JOIN docs ON docs.rowid = id;
             CREATE TRIGGER answer AFTER INSERT ON asked BEGIN
                 UPDATE asked SET found = (SELECT id FROM vector_top_k('by_l2', NEW.q, 1)) WHERE rowid = NEW.rowid; END;
             ALTER TABLE docs RENAME COLUMN v TO w; ALTER TABLE docs RENAME TO notes; ALTER TABLE asked RENAME TO asks;
             INSERT INTO asks (q) VALUES ('[0,2]')",
        )
        .unwrap();
    assert_eq!(tables.line("SELECT * FROM near, asks"), "4,[5,4],[0,2],7");
    let asks = tables.store.view().table("asks").unwrap();
    assert!(asks.triggers().all(|trigger| trigger.tables.iter().any(|name| name == "notes")));
    let by_column = "CREATE TRIGGER any AFTER DELETE ON asks BEGIN SELECT * FROM vector_top_k(OLD.q, '[1,2]', 1); END; DELETE FROM asks";
    assert!(tables.write(by_column).unwrap_err().message.contains("must be a string literal"));
}

#[test]
fn tables_views_and_columns_keep_these_names() {
    for (schema, query) in [
        (
            "CREATE TABLE vector_top_k (vector INT); INSERT INTO vector_top_k (vector) VALUES (7)",
            "SELECT vector FROM vector_top_k",
        ),
        ("CREATE VIEW vector_top_k (vector) AS SELECT 7", "SELECT vector FROM vector_top_k"),
        (
            "CREATE TABLE vector (vector_top_k INT); INSERT INTO vector (vector_top_k) VALUES (7)",
            "SELECT vector_top_k FROM vector",
        ),
        ("SELECT 1", "WITH vector_top_k(vector) AS (SELECT 7) SELECT vector FROM vector_top_k"),
    ] {
        assert_eq!(Tables::with(schema).line(query), "7", "{schema}");
    }
}

#[test]
fn a_search_ends_at_its_timeout() {
    let tables = docs(DOCS[0], 10);
    let query = "SELECT * FROM vector_top_k('by_l2', '[1,2]', 1)";
    let late =
        ask_within(&tables.store.view(), query, SqlParams::Listed(Vec::new()), QueryCancellation::new(Duration::ZERO));
    assert_eq!(late.err().map(|failure| failure.code), Some(Code::Timeout));
}

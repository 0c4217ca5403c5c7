//! Checks, indexes and generated columns beside the same expressions in queries: floats as texts, and collations.

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use super::exact::check_script;
use crate::transaction::Tables;
use ddb_model::{EIGHTH_EDITION, Write};

const LABELS: &str = "PRAGMA sqlite_types = EXACT; CREATE TABLE t (a REAL, label AS (a || ' kg'), copy TEXT AS (a))";

#[test]
fn a_float_has_the_text_of_a_query() {
    let (tables, mut random) = (Tables::with(LABELS), StdRng::seed_from_u64(1));
    let count = std::env::var("FLOATS").map_or(500, |text| text.parse().unwrap());
    let mut floats = vec![0.0, 1.0 / 3.0, 0.1 + 0.2, 49.47, f64::MAX, f64::MIN_POSITIVE, 5e-324];
    floats.extend((-25..25).map(|exponent| format!("1e{exponent}").parse::<f64>().unwrap()));
    for _ in 0..count {
        let digits = random.random_range(1..10_u64.pow(17)) / 10_u64.pow(random.random_range(0..17));
        floats.extend(
            [-30..10, -330..290]
                .map(|range| format!("{digits}e{}", random.random_range(range)).parse::<f64>().unwrap()),
        );
        floats.push(Some(f64::from_bits(random.random())).filter(|float| float.is_finite()).unwrap_or(1.0));
    }
    for chunk in floats.chunks(2_000) {
        let values: Vec<String> = chunk.iter().map(|float| format!("({float:e})")).collect();
        tables.write(&format!("INSERT INTO t VALUES {}", values.join(","))).unwrap();
    }
    assert_eq!(tables.line("SELECT label, a || '' FROM t WHERE label <> a || ' kg' OR copy <> a || '' LIMIT 9"), "");
}

#[test]
fn an_older_table_keeps_its_texts() {
    let tables = Tables::new();
    tables.write(&format!("{LABELS}; CREATE TABLE plain (a REAL)")).unwrap();
    tables.apply(Write::RaiseEdition { to: EIGHTH_EDITION }, None).unwrap();
    tables.write("ALTER TABLE t ADD later AS (a || ''); ALTER TABLE plain ADD first AS (a || '')").unwrap();
    tables.write("INSERT INTO t VALUES (1.0 / 3); INSERT INTO plain VALUES (1.0 / 3)").unwrap();
    assert_eq!(
        tables.line("SELECT label, later, first FROM t, plain"),
        "0.3333333333333333 kg,0.3333333333333333,0.33333333333333332"
    );
}

#[test]
fn collations_compare_as_in_sqlite() {
    let expressions = [
        "a COLLATE NOCASE IN ('x', 'y')",
        "a IN ('x' COLLATE NOCASE)",
        "a IN ('x' COLLATE NOCASE, 'y')",
        "a = 'x' COLLATE NOCASE",
        "n = 'x' COLLATE BINARY",
        "a COLLATE BINARY = n COLLATE NOCASE",
        "a COLLATE NOCASE COLLATE BINARY = 'x'",
        "trim(a COLLATE NOCASE) || '' = 'x'",
        "CAST(a COLLATE NOCASE AS TEXT) = 'x'",
        "a BETWEEN 'w' COLLATE NOCASE AND 'y'",
        "a COLLATE NOCASE = 7",
        "max(a, 'b' COLLATE NOCASE)",
        "max('b' COLLATE NOCASE, a)",
        "CASE a COLLATE NOCASE WHEN 'x' THEN 1 END",
    ];
    let columns: Vec<String> = expressions.iter().zip(0..).map(|(text, at)| format!("c{at} AS ({text})")).collect();
    let table = format!("CREATE TABLE t (a TEXT, n TEXT COLLATE NOCASE, {})", columns.join(", "));
    let rows = "INSERT INTO t VALUES ('X', 'X'), ('x', 'X'), ('7', NULL)";
    check_script(&format!("{table}\n{rows}\nSELECT * FROM t"));

    // The dump of one of ddb's own tables has the printed expressions.
    let tables = Tables::with(&format!("{table}; {rows}"));
    let view = tables.store.view();
    let dump = crate::Dump::new(view.clone(), &[view.table("t").unwrap()], false).flat_map(Result::unwrap);
    let dump = String::from_utf8(dump.collect()).unwrap();
    assert_eq!(Tables::with(&dump).line("SELECT * FROM t"), tables.line("SELECT * FROM t"));
}

#[test]
fn checks_and_indexes_take_collations_and_repeated_columns() {
    check_script(
        "CREATE TABLE t (name TEXT CHECK (name COLLATE NOCASE IN ('a', 'b')), n INT)
        CREATE INDEX folded ON t (name COLLATE NOCASE, name)
        CREATE INDEX twice ON t (n, n)
        CREATE UNIQUE INDEX only_a ON t (n) WHERE name COLLATE NOCASE = 'a'
        INSERT INTO t VALUES ('b', 1), ('a', 1), ('B', 1), ('A', 2)
        INSERT INTO t VALUES ('c', 3)
        INSERT INTO t VALUES ('A', 1)
        INSERT INTO t VALUES ('A', 1) ON CONFLICT (n) WHERE name COLLATE NOCASE = 'a' DO UPDATE SET n = 3
        SELECT * FROM t ORDER BY name COLLATE NOCASE, name
        SELECT * FROM t WHERE name = 'a' COLLATE NOCASE ORDER BY name
        SELECT name FROM t WHERE n = 1 ORDER BY name
        SELECT seqno, name FROM pragma_index_info('twice')
        CREATE TABLE k (a TEXT, b, PRIMARY KEY (a COLLATE NOCASE, a), UNIQUE (b, b))
        INSERT OR IGNORE INTO k VALUES ('a', 1), ('A', 2), ('a', 3), ('c', 1)
        SELECT * FROM k ORDER BY b
        PRAGMA integrity_check",
    );
}

#[test]
fn collations_wait_for_edition_8() {
    let tables = Tables::new();
    tables.write("CREATE TABLE t (a TEXT)").unwrap();
    for (terms, edition) in [("(a, a)", 7), ("(a, a COLLATE NOCASE)", 8), ("(a) WHERE a COLLATE NOCASE = 'x'", 8)] {
        let script = tables.run(&format!("CREATE INDEX i ON t {terms}")).unwrap().script;
        assert_eq!(script.into_write(Vec::new()).needs(), edition, "{terms}");
    }
}

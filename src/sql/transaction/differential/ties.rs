//! Tests that an exact table gives its rows in SQLite's order, even where SQL leaves the order open.
//!
//! Each table has one index that suits its queries, and does not cover them. Joins and `OR` may differ.

use super::database::{Database, MODES, difference, sqlite_rows, without_parameters};
use super::queries::with_parameters;
use crate::query::oracle;
use ddb_model::TableKind;

const BY_DAY: &[&str] = &[
    "ORDER BY day",
    "ORDER BY day DESC",
    "WHERE day = `'2024-06-01'`",
    "WHERE day >= `'2024-06-01'` ORDER BY day DESC",
];
const BY_DOC: &[&str] = &["WHERE doc = `1`", "WHERE doc = `1` AND n > `0`", "WHERE doc = `1` ORDER BY n DESC"];
const BY_DOC_AND_DAY: &[&str] = &[
    "WHERE doc = `1`",
    "WHERE doc = `1` ORDER BY day",
    "WHERE doc = `1` ORDER BY day DESC",
    "WHERE doc = `1` AND day = `'2024-06-01'`",
    "ORDER BY doc, day DESC",
];

/// The end of a table's declaration, and the ends of its queries.
const CASES: [(&str, &[&str]); 10] = [
    ("PRIMARY KEY (n)); CREATE INDEX i ON t (day)", BY_DAY),
    ("PRIMARY KEY (n)); CREATE INDEX i ON t (day DESC)", BY_DAY),
    ("PRIMARY KEY (code)); CREATE INDEX i ON t (day DESC)", BY_DAY),
    ("PRIMARY KEY (code)) WITHOUT ROWID; CREATE INDEX i ON t (day)", BY_DAY),
    ("PRIMARY KEY (doc, n))", BY_DOC),
    ("PRIMARY KEY (doc, n)) WITHOUT ROWID", BY_DOC),
    ("UNIQUE (doc, code))", BY_DOC),
    ("PRIMARY KEY (n)); CREATE INDEX i ON t (doc, day)", BY_DOC_AND_DAY),
    ("PRIMARY KEY (n)); CREATE INDEX i ON t (doc, day DESC)", BY_DOC_AND_DAY),
    ("PRIMARY KEY (code)); CREATE INDEX i ON t (doc DESC, day)", BY_DOC_AND_DAY),
];

/// Inserts rows in an order that is not that of any column. Most have the same `doc`.
fn insert(first: usize, last: usize) -> String {
    format!(
        "WITH c(x) AS (SELECT {first} UNION ALL SELECT x + 1 FROM c WHERE x < {last})
        INSERT INTO t SELECT x * 3001 % 5003, 'c' || (x * 4001 % 5003), 1 + (x % 5 = 3),
            '2024-06-0' || nullif(x * x % 5, 0), x FROM c;"
    )
}

fn compare_order(rows: usize) {
    let pages = [String::new(), "LIMIT `1`".into(), format!("LIMIT `100` OFFSET `{}`", rows * 3 / 5)];
    let mut differences = Vec::new();
    for (declaration, queries) in CASES {
        let table =
            format!("CREATE TABLE t (n INTEGER, code TEXT, doc INT NOT NULL, day TEXT, body INT, {declaration};");
        let setup = format!("PRAGMA sqlite_types = EXACT; {table} {}", insert(1, rows - 2));
        let writes = insert(rows - 1, rows);
        let mut database = Database::new(&setup, &writes, true);
        let sqlite = oracle();
        sqlite.execute_batch(&(setup + &writes)).unwrap();
        for (number, query) in queries.iter().enumerate() {
            for (page, mode) in pages.iter().zip(MODES.into_iter().cycle().skip(number)) {
                let text = format!("SELECT body FROM t {query} {page}");
                let literal = without_parameters(&text.replace('`', ""));
                let expected = sqlite_rows(&sqlite, &literal.text);
                for query in [literal, with_parameters(&text, TableKind::Exact)] {
                    let found = difference(&database.run(mode, &query), &expected);
                    differences.extend(found.map(|found| format!("{table}\n  {} ({mode:?})\n{found}", query.text)));
                }
            }
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

#[test]
fn five_rows_come_in_the_order_of_sqlite() {
    compare_order(5);
}

#[test]
#[ignore = "slow"]
fn five_thousand_rows_come_in_the_order_of_sqlite() {
    compare_order(5_000);
}

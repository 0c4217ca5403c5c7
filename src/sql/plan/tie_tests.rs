//! Tests that limits, sizes and samples do not change the order of ties, and that keeping it is cheap.

use super::declared_index_tests::answer;
use crate::query::oracle;
use crate::transaction::Tables;
use crate::values::value::verbatim;
use ddb_model::Value;

fn orders(kind: &str, rows: usize) -> Tables {
    Tables::with(&format!(
        "-- ddb dump \nPRAGMA sqlite_types = {kind};
        CREATE TABLE o (id INTEGER PRIMARY KEY, day INT, shop INT, price INT, owner INT, note TEXT);
        CREATE INDEX a ON o (day); CREATE INDEX b ON o (shop, price DESC, note); CREATE INDEX c ON o (owner);
        CREATE INDEX d ON o (lower(note), day) WHERE shop = 1;
        WITH c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT {rows})
        INSERT INTO o SELECT n, n % 7, n % 2, nullif(n % 5, 0), n / 10, 'N' || nullif(n % 3, 0) FROM c"
    ))
}

const QUERIES: [&str; 10] = [
    "WHERE shop IN (1, 0) ORDER BY day DESC",
    "ORDER BY day DESC",
    "ORDER BY shop DESC",
    "ORDER BY day DESC, note",
    "WHERE shop = 0",
    "WHERE shop IN (1, 0) AND owner < 3",
    "WHERE shop = 0 AND owner > 1 ORDER BY day DESC",
    "WHERE shop = 1 ORDER BY lower(note) DESC",
    "WHERE day > 0 AND owner < 3",
    "WHERE day > 0 AND id > 9 ORDER BY -price",
];

#[test]
fn pages_have_each_row_once() {
    for kind in ["OFF", "ON", "EXACT"] {
        let tables = orders(kind, 60);
        for rest in QUERIES {
            let ids = |limit: &str| answer(&tables, &format!("SELECT id, * FROM o {rest} {limit}"), &[]).0;
            let pages = ["LIMIT 3", "LIMIT 7 OFFSET 3", "LIMIT 10, 45", "LIMIT 9 OFFSET 55"].map(ids);
            assert_eq!(pages.concat(), ids(""), "{kind}: {rest}");
        }
    }
}

#[test]
fn pages_of_a_query_with_or_have_each_row_once() {
    let tables = orders("EXACT", 60);
    for condition in ["owner = 4 OR id < 30", "owner = 4 OR id = 7", "owner = 4 OR shop = 0", "price = 1 OR id < 30"] {
        let ids = |limit: &str| {
            answer(&tables, &format!("SELECT * FROM o WHERE {condition} ORDER BY day DESC LIMIT {limit}"), &[]).0
        };
        assert_eq!(["1", "2 OFFSET 1", "3, 99"].map(ids).concat(), ids("-1"), "{condition}");
    }
}

#[test]
#[ignore = "slow"]
fn more_rows_change_neither_the_order_nor_the_cost_of_a_page() {
    for kind in ["OFF", "EXACT"] {
        let [small, large] = [30, 2_000].map(|rows| orders(kind, rows));
        for rest in QUERIES {
            let query = format!("SELECT id, * FROM o {rest}");
            let (mut ids, _) = answer(&large, &query, &[]);
            ids.retain(|id| matches!(id, Value::Int(..=30)));
            assert_eq!(ids, answer(&small, &query, &[]).0, "{kind}: {rest}");
        }
        for rest in [
            "ORDER BY shop DESC",
            "WHERE shop IN (1, 0)",
            "WHERE shop IN (1, 0) ORDER BY day DESC",
            "WHERE shop = 0 ORDER BY day DESC",
            "WHERE owner = 7 ORDER BY shop",
        ] {
            let (_, read) = answer(&large, &format!("SELECT * FROM o {rest} LIMIT 5"), &[]);
            assert!(read <= 40, "{kind}: {rest} has read {read} rows");
        }
    }
}

#[test]
fn descending_index_gives_the_oldest_job_first() {
    let tables = Tables::with(
        "PRAGMA sqlite_types = EXACT; CREATE TABLE job (prio INT, name TEXT); CREATE INDEX i ON job (prio DESC);
        INSERT INTO job VALUES (1, 'a'), (1, 'b'), (1, 'c'), (1, 'd')",
    );
    assert_eq!(tables.line("SELECT name FROM job ORDER BY prio DESC LIMIT 1"), "a");
    assert_eq!(tables.line("SELECT name FROM job ORDER BY prio LIMIT 1"), "d");
}

#[test]
fn small_table_gives_rows_in_the_order_of_its_index() {
    let tables = Tables::with(
        "PRAGMA sqlite_types = EXACT; CREATE TABLE line (doc INT NOT NULL, n INT NOT NULL, body TEXT, PRIMARY KEY (doc, n));
        INSERT INTO line VALUES (1, 2, 'b'), (1, 1, 'a'), (1, 3, 'c'), (2, 1, 'x')",
    );
    assert_eq!(tables.line("SELECT body FROM line WHERE doc = 1"), "a b c");
    assert_eq!(tables.line("SELECT group_concat(body, '') || count(*) FROM line WHERE doc = 1"), "abc3");
}

#[test]
fn covering_index_decides_among_equal_ones() {
    let tables = Tables::with(
        "PRAGMA sqlite_types = EXACT; CREATE TABLE r (parent, child, note, PRIMARY KEY (parent, child));
        CREATE INDEX i ON r (parent); INSERT INTO r VALUES (1, 9, ''), (1, 8, '')",
    );
    assert_eq!(answer(&tables, "SELECT child FROM r WHERE parent = 1", &[]).0, [8, 9].map(Value::Int));
    assert_eq!(answer(&tables, "SELECT child, note FROM r WHERE parent = 1", &[]).0, [9, 8].map(Value::Int));
}

#[test]
fn equality_decides_ties_although_another_index_gives_the_page() {
    let tables = Tables::with(
        "PRAGMA sqlite_types = EXACT; CREATE TABLE t (id INTEGER PRIMARY KEY, forum INT, kind INT, day INT);
        CREATE INDEX a ON t (forum); CREATE INDEX b ON t (kind, day);
        WITH c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT 1100) INSERT INTO t SELECT n, 1, 0, n % 2 FROM c",
    );
    let (ids, read) = answer(&tables, "SELECT id FROM t WHERE forum = 1 ORDER BY kind DESC, day DESC LIMIT 2", &[]);
    assert_eq!(ids, [1, 3].map(Value::Int));
    assert!(read <= 40, "{read}");
}

#[test]
fn correlated_subquery_follows_a_descending_index() {
    let tables = Tables::with(
        "PRAGMA sqlite_types = EXACT; CREATE TABLE u (id INTEGER PRIMARY KEY); INSERT INTO u VALUES (1), (2);
        CREATE TABLE t (owner INT, day INT, note TEXT); CREATE INDEX i ON t (owner, day DESC);
        INSERT INTO t (owner, day) VALUES (1, 10), (1, 30), (1, 20), (2, 5), (2, NULL), (2, 6)",
    );
    let (days, _) = answer(&tables, "SELECT (SELECT day FROM t WHERE owner = u.id LIMIT 1) FROM u", &[]);
    assert_eq!(days, [30, 6].map(Value::Int));
}

#[test]
fn scans_lists_and_lookups_have_the_order_of_sqlite() {
    let schema = "CREATE TABLE q (id INTEGER PRIMARY KEY, name VARCHAR(255) UNIQUE, state VARCHAR(255));
        INSERT INTO q (name) VALUES ('mail'), ('default'), (NULL), ('img');
        CREATE TABLE narrow (id INTEGER PRIMARY KEY, name VARCHAR(255) UNIQUE, n INT); INSERT INTO narrow SELECT * FROM q;
        CREATE TABLE t (id INTEGER PRIMARY KEY, q INT, n INT, day INT, note TEXT, UNIQUE (q, n));
        CREATE INDEX a ON t (q); CREATE INDEX b ON t (day); INSERT INTO t (q, n, day) VALUES (1, 3, 5), (1, 1, 5), (1, 2, 5);
        CREATE TABLE m (a INT, b INT, c TEXT, d TEXT); CREATE INDEX c ON m (a, b DESC, c);
        INSERT INTO m (a, b) VALUES (1, 2), (1, 'x'), (1, NULL), (1, 2.5), (0, 1), (1, x'00'), (1, -3), (1, 3)";
    let tables = Tables::with(&format!("PRAGMA sqlite_types = EXACT; {schema}"));
    let sqlite = oracle();
    sqlite.execute_batch(schema).unwrap();
    for query in [
        "SELECT name FROM q",
        "SELECT id, name FROM q WHERE name <> 'img' LIMIT 1",
        "SELECT name FROM q WHERE id > 0",
        "SELECT name FROM narrow",
        "SELECT * FROM t WHERE q IN (1, 2, 3) ORDER BY day DESC",
        "SELECT n, note FROM q LEFT JOIN t ON t.q = q.id WHERE state IS NULL",
        "SELECT n FROM q LEFT JOIN t ON t.q = q.id WHERE state IS NULL",
        "SELECT b, d FROM m ORDER BY a",
    ] {
        let mut statement = sqlite.prepare(query).unwrap();
        let rows = statement.query_map([], |row| row.get_ref(0).map(verbatim)).unwrap();
        let expected: Vec<Value> = rows.map(Result::unwrap).collect();
        assert_eq!(answer(&tables, query, &[]).0, expected, "{query}");
    }
}

//! Collations, affinities and searches follow what a name refers to, however the query is written.

use super::Context;
use crate::QueryCancellation;
use crate::plan::VtabColumn;
use crate::query::{Environment, LONG, ask, oracle, same};
use crate::text::Tokens;
use crate::transaction::{Tables, shown};

#[test]
fn timestamps_are_instants_beside_texts_of_the_same_name() {
    let tables = Tables::with(
        "CREATE TABLE a (id INT PRIMARY KEY, t TIMESTAMP); INSERT INTO a VALUES (1, '2024-06-01T10:00:00Z');
         CREATE TABLE b (id INT PRIMARY KEY, t TEXT); INSERT INTO b VALUES (1, '2024-06-01 11:00:00');
         CREATE VIEW renamed (x) AS SELECT t FROM a",
    );
    for rest in [
        "a WHERE coalesce(t, t) < # AND id IN (SELECT id FROM b)",
        "a WHERE coalesce((t), NULL) < # AND 'x' = 'x' COLLATE BINARY",
        "a WHERE CASE WHEN id THEN (t) END < #",
        "renamed WHERE ifnull(x, x) < #",
        "b, renamed WHERE (t) > (x)",
        "b WHERE (SELECT DISTINCT t AS latest FROM a) < t",
        "b WHERE (SELECT * FROM renamed) BETWEEN '2024' AND #",
        "(SELECT NULL x UNION SELECT t FROM a) WHERE x < #",
        "b WHERE coalesce(t, t) < '2024-06-01T00:00:00Z' AND id IN (SELECT id FROM a)",
    ] {
        let text = format!("SELECT count(*) FROM {}", rest.replace('#', "'2024-06-01 11:00:00'"));
        let answer = ask(&tables.store.view(), &text).unwrap();
        assert_eq!((shown(&answer.rows), answer.warnings), ("1".to_string(), Vec::new()), "{text}");
    }
}

#[test]
fn an_index_loses_no_text_that_counts_as_a_number() {
    const TEXTS: &str = "CREATE TABLE t (c TEXT); CREATE TABLE u (id TEXT PRIMARY KEY, c TEXT);
        CREATE INDEX plain ON t (c); CREATE INDEX folded ON t (c COLLATE NOCASE); CREATE INDEX other ON u (c);
        WITH n(x) AS (SELECT 1 UNION SELECT x + 1 FROM n LIMIT 50) INSERT INTO t (c) SELECT x FROM n;
        INSERT INTO u SELECT c, c FROM t";
    const NUMBERS: &str = "CREATE TABLE v (n DATETIME); INSERT INTO v VALUES ('')";
    let sqlite = oracle();
    sqlite.execute_batch(&format!("{TEXTS}; {NUMBERS}")).unwrap();
    for kind in ["OFF", "ON", "EXACT"] {
        let tables = Tables::with(&format!("-- ddb dump \nPRAGMA sqlite_types = {kind}; {TEXTS}"));
        tables.write(&format!("PRAGMA sqlite_types = EXACT; {NUMBERS}")).unwrap();
        for rest in [
            "t ON c COLLATE NOCASE < n",
            "t ON c < n COLLATE NOCASE",
            "t ON n COLLATE BINARY > (c)",
            "t ON c < (SELECT n COLLATE BINARY)",
            "t ON (c COLLATE NOCASE, 1) < (n, 1)",
            "u ON c < n",
            "u ON id < n",
            "(SELECT c COLLATE NOCASE AS d FROM t) ON d < n",
            "(SELECT c COLLATE NOCASE FROM t) ON c < n",
            "(SELECT c FROM t UNION ALL SELECT c FROM u) ON c < n",
        ] {
            same(&tables.store.view(), &sqlite, &format!("SELECT n FROM v CROSS JOIN {rest}"));
        }
    }
}

#[test]
fn only_the_rowid_has_an_affinity_in_a_trigger() {
    for (condition, remaining) in [
        ("post = old.id", "0"),
        ("old.rowid = post", "0"),
        ("doc ->> 'post' = old.id", "0"),
        ("old.id IN (SELECT c FROM t)", "0"),
        ("EXISTS (SELECT 1 FROM t WHERE c = old.id)", "0"),
        ("post = old.n", "1"),
        ("post = +old.id", "1"),
    ] {
        let tables = Tables::with(&format!(
            "PRAGMA sqlite_types = EXACT; CREATE TABLE p (id INTEGER PRIMARY KEY, n INT); INSERT INTO p VALUES (7, 7);
             CREATE TABLE t (c TEXT UNIQUE); INSERT INTO t VALUES (7.0);
             CREATE VIRTUAL TABLE f USING fts5(post UNINDEXED, doc); INSERT INTO f VALUES ('7', json_object('post', '7'));
             CREATE TRIGGER d AFTER DELETE ON p BEGIN DELETE FROM f WHERE {condition}; END"
        ));
        tables.write("DELETE FROM p WHERE id = 7").unwrap();
        assert_eq!(tables.line("SELECT count(*) FROM f"), remaining, "{condition}");
    }
}

#[test]
fn a_table_is_searched_if_the_query_says_so_or_the_analysis_stops() {
    let tables = Tables::with("CREATE VIRTUAL TABLE f USING fts5(a); CREATE VIRTUAL TABLE g USING fts5(b)");
    let both = ["f", "g"].map(|name| tables.store.view().table(name).unwrap());
    let env = Environment::default();
    let cancellation = QueryCancellation::new(LONG);
    for (text, expected) in [
        ("SELECT a AS rank FROM (SELECT 1) x, (SELECT a FROM f)", [false, false]),
        ("SELECT 1 FROM f, g WHERE b MATCH 'x'", [false, true]),
        ("SELECT x.rank FROM f x, g", [true, false]),
        ("SELECT 1 FROM f('x'), g", [true, false]),
        ("SELECT 1 FROM (SELECT 1, f AS x FROM f) WHERE x = 'x'", [true, false]),
        ("SELECT DISTINCT a FROM f WHERE a > $name(x)", [true, true]),
    ] {
        let mut analysis = Context::new((&both, &[]), &env, &cancellation);
        let (tokens, arena) = (Tokens::new(text, &env.budget).unwrap(), crate::text::tree::Arena::new(&env.budget));
        analysis.rewrite(&tokens, &arena.statement(&tokens, tokens.indexes()).unwrap()).unwrap();
        assert_eq!(both.each_ref().map(|table| analysis.searches(table, false)), expected, "{text}");
        let hints = analysis.take_hints();
        let is_cautious = hints.compared.with_numeric_columns.contains(&(both[0].id, VtabColumn::Column(0)));
        assert_eq!(is_cautious, text.contains('$'), "{text}");
        assert!(!hints.ignores_duplicates && hints.only_bounded.is_empty(), "{text}");
    }
}

#[test]
fn collation_of_a_subquery_holds_beside_an_index() {
    for kind in ["OFF", "ON", "EXACT"] {
        let tables = Tables::with(&format!(
            "-- ddb dump \nPRAGMA sqlite_types = {kind}; CREATE TABLE p (id TEXT PRIMARY KEY, s TEXT);
            CREATE INDEX plain ON p (s); CREATE INDEX lowered ON p (lower(s));
            WITH n(x) AS (SELECT 1 UNION SELECT x + 1 FROM n LIMIT 50) INSERT INTO p SELECT 'a' || x, 'a' || x FROM n;
            CREATE TABLE t (s TEXT, folded TEXT COLLATE NOCASE); INSERT INTO t VALUES ('A1', 'A1')"
        ));
        for condition in [
            "s IN (SELECT s COLLATE NOCASE FROM t)",
            "id IN (SELECT s COLLATE NOCASE FROM t)",
            "s IN (SELECT trim(s COLLATE NOCASE) || '' FROM t)",
            "s IN (SELECT 'x' UNION ALL SELECT s COLLATE NOCASE FROM t)",
            "s IN (VALUES ('A1' COLLATE NOCASE))",
            "lower(s) IN (SELECT s COLLATE NOCASE FROM t)",
            "lower(s) IN (SELECT folded FROM t)",
        ] {
            let answer = ask(&tables.store.view(), &format!("SELECT count(*) FROM p WHERE {condition}")).unwrap();
            assert_eq!(shown(&answer.rows), "1", "{kind}: {condition}");
        }
    }
}

//! Compares rows, ranks and snippets with those of SQLite's own FTS5 tables, after random writes.

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rusqlite::Connection;

use crate::query::{LONG, ask};
use crate::transaction::Tables;
use crate::values::value::verbatim;
use crate::{InteractiveTransaction, QueryCancellation, Statements};
use ddb_model::{SqlParams, SqlQuery, Thresholds, Value};

const WORDS: [&str; 10] = ["quick", "Quickly", "fox", "foxes", "café", "cafe", "e-mail", "dog", "7", "running"];

pub(super) const CONTENT: &str =
    "CREATE TABLE c (id INTEGER PRIMARY KEY, a TEXT, b TEXT); CREATE VIEW cv AS SELECT * FROM c;";

pub(super) const TRIGGERS: &str = "
    CREATE TRIGGER i AFTER INSERT ON c BEGIN INSERT INTO f(rowid, a, b) VALUES (NEW.id, NEW.a, NEW.b); END;
    CREATE TRIGGER d AFTER DELETE ON c BEGIN INSERT INTO f(f, rowid, a, b) VALUES ('delete', OLD.id, OLD.a, OLD.b); END;
    CREATE TRIGGER u AFTER UPDATE ON c BEGIN INSERT INTO f(f, rowid, a, b) VALUES ('delete', OLD.id, OLD.a, OLD.b);
        INSERT INTO f(rowid, a, b) VALUES (NEW.id, NEW.a, NEW.b); END;";

const DECLARATIONS: [&str; 8] = [
    "a, b",
    "a, b UNINDEXED, tokenize='porter unicode61', prefix='2 3'",
    "a, b, tokenize=trigram",
    "a, b, columnsize=0, tokenize=\"ascii tokenchars '-'\"",
    "a, b, content=c",
    "a, b, content='cv', content_rowid='id', detail=column",
    "a, b, content=c, content_rowid=id, tokenize=trigram",
    "a, b, content=''",
];

/// `#` is a word.
const QUERIES: [&str; 15] = [
    "SELECT rowid, rank, * FROM f WHERE f MATCH '#' ORDER BY rank, rowid",
    "SELECT rowid, highlight(f, 0, '[', ']'), snippet(f, -1, '<', '>', '…', 3) FROM f('# OR #') ORDER BY rowid DESC",
    "SELECT rowid, bm25(f, 3.0, 0.5) FROM main.f WHERE f = '# NOT #' AND rowid > 4",
    "SELECT rank FROM f WHERE a MATCH '#*' AND rank MATCH 'bm25(2.0)' ORDER BY rank LIMIT 3",
    "SELECT c.id, s.rank FROM c JOIN f s ON s.rowid = c.id WHERE s.f MATCH '#' ORDER BY 1",
    "SELECT id FROM c WHERE id IN (SELECT rowid FROM f('{a b}: #')) ORDER BY id",
    "SELECT rowid FROM f WHERE a LIKE '%uick%'",
    "SELECT * FROM hits ORDER BY 1",
    "SELECT rowid, * FROM f ORDER BY rowid DESC",
    "SELECT count(*), max(rowid) FROM f",
    "SELECT s.rank FROM f s",
    "SELECT rowid FROM f WHERE f IN ('#', 'owl') ORDER BY 1",
    "SELECT count(*) FROM f WHERE f MATCH '#'",
    "SELECT s.rank < 0, s.a FROM f('#') AS s WHERE s.rowid BETWEEN 2 AND 9",
    "SELECT value, (SELECT count(*) FROM f WHERE f MATCH value) FROM json_each('[\"#\", \"#\"]')",
];

fn with_words(text: &str, rng: &mut StdRng) -> String {
    text.split_inclusive('#').map(|part| part.replace('#', &WORDS.choose(rng).unwrap().replace("e-", ""))).collect()
}

fn random_write(table: &str, rng: &mut StdRng) -> String {
    let [a, b] = [(); 2].map(|()| match rng.random_range(0..9) {
        0 => "NULL".into(),
        1 => "7".into(),
        count => format!("'{}'", (0..count).map(|_| *WORDS.choose(rng).unwrap()).collect::<Vec<_>>().join(" ")),
    });
    let id = rng.random_range(1..16);
    match rng.random_range(0..10) {
        0 => format!("DELETE FROM {table} WHERE rowid = {id};"),
        1 => format!("UPDATE {table} SET a = {a} WHERE rowid % 5 = {id} % 5;"),
        2 => with_words(&format!("UPDATE {table} SET b = {b} WHERE rowid IN (SELECT rowid FROM f('# #'));"), rng),
        3 if table == "f" => with_words("DELETE FROM f WHERE f MATCH '# # #';", rng),
        _ => {
            format!("DELETE FROM {table} WHERE rowid = {id}; INSERT INTO {table}(rowid, a, b) VALUES ({id}, {a}, {b});")
        }
    }
}

pub(super) fn rows_in(sqlite: &Connection, query: &str) -> Vec<Vec<Value>> {
    let mut statement = sqlite.prepare(query).unwrap();
    let count = statement.column_count();
    statement
        .query_map([], |row| (0..count).map(|at| row.get_ref(at).map(verbatim)).collect())
        .unwrap()
        .map(Result::unwrap)
        .collect()
}

/// The rows of the last statement.
fn execute(open: &mut InteractiveTransaction, text: &str) -> Vec<Vec<Value>> {
    let statements = Statements::parse(&SqlQuery { text: text.into(), params: SqlParams::Listed(Vec::new()) }).unwrap();
    let result = open.execute(&statements.into(), (0, String::new), &QueryCancellation::new(LONG).into());
    open.keep_statement();
    result.unwrap_or_else(|error| panic!("{text}: {error}")).0.results.pop().unwrap().rows
}

fn compare(declaration: &str, seed: u64) {
    let (table, triggers) = if declaration.contains("content") { ("c", TRIGGERS) } else { ("f", "") };
    let schema = format!(
        "{CONTENT} CREATE VIRTUAL TABLE f USING fts5({declaration}); {triggers} CREATE VIEW hits AS SELECT rowid AS n, rank AS r, a FROM f('fox');"
    );
    let tables =
        Tables::with(&format!("{}{schema}", if seed.is_multiple_of(2) { "PRAGMA sqlite_types = EXACT;" } else { "" }));
    let (sqlite, mut rng, mut past) = (Connection::open_in_memory().unwrap(), StdRng::seed_from_u64(seed), Vec::new());
    sqlite.execute_batch(&schema).unwrap();
    for query in QUERIES {
        let query = with_words(query, &mut rng);
        let [kept, undone] = [6, 2].map(|count| (0..count).map(|_| random_write(table, &mut rng)).collect::<String>());
        sqlite.execute_batch(&kept).unwrap();
        let (expected, mut open) =
            (rows_in(&sqlite, &query), InteractiveTransaction::begin(tables.store.view()).unwrap());
        execute(&mut open, &kept);
        let mut results = tables.write(&format!("{kept} {query}")).unwrap();
        assert_eq!(results.pop().unwrap().rows, expected, "{declaration}: {kept} {query}");
        past.push((tables.store.view(), query, expected));
        for (view, query, expected) in [past.last().unwrap(), past.choose(&mut rng).unwrap()] {
            let found = ask(view, query).map(|answer| answer.rows);
            assert_eq!(
                found.as_ref(),
                Ok(expected),
                "{declaration}, seed {seed}, revision {}: {query}",
                view.revision()
            );
        }
        // The index is now past the snapshot of the open transaction.
        let (_, query, expected) = past.last().unwrap();
        open.savepoint();
        execute(&mut open, &format!("{undone} {query}"));
        open.roll_back_to(0).unwrap();
        assert_eq!(execute(&mut open, query), *expected, "{declaration}: {kept} {query}");
    }
}

#[test]
#[ignore = "slow"]
fn searches_equal_sqlite_in_transactions_and_old_snapshots() {
    Thresholds { record_bytes: 400, ..Thresholds::NONE }.install();
    for round in 0..std::env::var("SEEDS").map_or(1, |seeds| seeds.parse().unwrap()) {
        DECLARATIONS.into_iter().zip(9 * round..).for_each(|(declaration, seed)| compare(declaration, seed));
    }
}

#[test]
fn one_full_text_table_matches_sqlite() {
    Thresholds { record_bytes: 400, ..Thresholds::NONE }.install();
    compare(DECLARATIONS[0], 0);
}

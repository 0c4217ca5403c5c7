//! Tests that transactions are serializable however much they read, and indexes that are created within them.

use std::sync::Arc;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use super::open_transaction::{ExecutionContext, ScriptOutput, Transaction};
use super::tests::Tables;
use crate::dml::NewIds;
use crate::parse::Statements;
use crate::{QueryCancellation, SqlError};
use ddb_model::{Code, Detail, Failure, IndexState, Proposal, Reason, SqlParams, SqlQuery, Thresholds, Write};
use ddb_store::{RaftMetadata, try_nonblocking};

/// A table `t` with this many rows.
fn filled(rows: u32) -> Tables {
    let tables = Tables::new();
    let create = "CREATE TABLE t (id INTEGER PRIMARY KEY, a INT, b INT, s TEXT, f REAL); CREATE INDEX by_a ON t (a);
        CREATE TABLE log (id INTEGER PRIMARY KEY, v)";
    tables.write(create).unwrap();
    for first in (1..=rows).step_by(5_000) {
        let numbers = format!("SELECT {first} UNION ALL SELECT x + 1 FROM c WHERE x < {}", rows.min(first + 4_999));
        let insert = "INSERT INTO t SELECT 2 * x, x % 8, x % 7, char(97 + x % 5), x % 6 / 2.0 FROM c";
        tables.write(&format!("WITH RECURSIVE c(x) AS ({numbers}) {insert}")).unwrap();
    }
    tables
}

fn write_of(tables: &Tables, text: &str) -> Write {
    let ScriptOutput { script, filters, reads, guards, .. } = tables.run(text).unwrap();
    script.into_checked_write(filters, reads, guards)
}

fn is_refused_as(failure: &Failure, reason: &Reason) -> bool {
    failure.detail() == Some(&Detail::Refusal(reason.clone()))
}

#[test]
fn a_large_read_conflicts_only_with_changes_that_it_would_have_seen() {
    let tables = filled(2_000);
    let book = "INSERT INTO log (v) SELECT 'booked' WHERE NOT EXISTS (SELECT 1 FROM t WHERE b = 9 AND s || '' = 'x')";
    let copy = "CREATE TABLE o (id INTEGER PRIMARY KEY); INSERT INTO o SELECT id FROM t WHERE id < 3000";
    let lookups = "INSERT INTO log (v) SELECT count(u.a) FROM t JOIN t u ON u.id = t.id + 2001 WHERE t.id < 2200";
    for (own, other, is_conflict) in [
        (book, "INSERT INTO t (b, s) VALUES (8, 'x')", false),
        (book, "UPDATE t SET s = 'x' WHERE id = 2", false),
        (book, "UPDATE t SET b = 9 WHERE id = 4", true),
        (book, "DELETE FROM t WHERE id = 4", true),
        (book, "INSERT INTO t (b, s) VALUES (9, 'x')", true),
        (copy, "INSERT INTO t (id) VALUES (2999)", true),
        (copy, "INSERT INTO t (id) VALUES (3001)", false),
        (lookups, "UPDATE t SET a = 1 WHERE id = 3002", false),
        (lookups, "INSERT INTO t (id, a) VALUES (3003, 1)", true),
    ] {
        let write = write_of(&tables, own);
        assert!(matches!(write, Write::CheckedScript { .. }), "{own}");
        tables.write(other).unwrap();
        let code = tables.apply(write, None).err().map(|failure| failure.code);
        assert_eq!(code, is_conflict.then_some(Code::Conflict), "{own}\n{other}");
    }
}

/// Parents, and children with two indexes, in tables of this kind.
fn family(kind: &str) -> Tables {
    Tables::with(&format!(
        "-- ddb dump \nPRAGMA sqlite_types = {kind};
         CREATE TABLE p (id INTEGER PRIMARY KEY); INSERT INTO p VALUES (1), (2), (3), (4);
         CREATE TABLE c (id INTEGER PRIMARY KEY, p INT, at TIMESTAMP, n INT);
         CREATE INDEX by_p ON c (p); CREATE INDEX by_at ON c (at); CREATE TABLE log (id INTEGER PRIMARY KEY);
         WITH RECURSIVE s(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM s WHERE x < 60)
         INSERT INTO c SELECT x, 1 + x % 3 * 2, (2000 + x) || '-01-01 00:00:00', x % 4 FROM s"
    ))
}

/// Queries of `family`, each with a row of `c` that it depends on, and one that it does not.
const READ_PATHS: [(&str, u32, u32); 10] = [
    ("SELECT COUNT(*) AS \"__count\" FROM \"c\"", 7, 0),
    ("SELECT min(p), max(p) FROM c", 3, 6),
    ("SELECT max(at) FROM c", 60, 59),
    ("SELECT min(id), max(id) FROM c", 1, 2),
    ("SELECT DISTINCT p FROM c ORDER BY p LIMIT 2", 1, 5),
    ("SELECT id, (SELECT count(*) FROM c WHERE c.p = p.id) FROM p", 58, 2),
    ("SELECT id FROM p WHERE EXISTS (SELECT 1 FROM c WHERE c.p = p.id)", 3, 6),
    ("SELECT p.id FROM p LEFT JOIN c ON c.p = p.id WHERE c.id IS NULL", 1, 2),
    ("SELECT count(*) FROM c WHERE at > '2050-06-01 00:00:00'", 51, 50),
    ("SELECT n, count(*) FROM c WHERE id < 30 GROUP BY n LIMIT 1", 28, 31),
];

#[test]
fn a_query_has_the_same_plan_and_reads_as_many_rows_in_a_transaction() {
    let query = |text: &str| SqlQuery { text: text.into(), params: SqlParams::Listed(Vec::new()) };
    let gate = || Arc::new(QueryCancellation::new(Duration::from_secs(60)));
    let examined = |gate: &QueryCancellation| gate.scans().values().map(|scan| scan.rows).sum::<u64>();
    for tables in ["OFF", "ON", "EXACT"].map(family) {
        let own = "DELETE FROM c WHERE id IN (1, 60); INSERT INTO c VALUES (70, 2, '2070-01-01 00:00:00', 0)";
        let mut transaction = Transaction::begin(tables.store.view(), NewIds::new(String::new), 0).unwrap();
        transaction = transaction.execute(&Statements::parse(&query(own)).unwrap(), &gate()).unwrap().0;
        tables.write(own).unwrap();
        for text in READ_PATHS.iter().flat_map(|(text, ..)| [text.to_string(), format!("EXPLAIN QUERY PLAN {text}")]) {
            let inside = gate();
            let outside = gate();
            let (next, results) = transaction.execute(&Statements::parse(&query(&text)).unwrap(), &inside).unwrap();
            transaction = next;
            let mut expected = crate::query::Collected::default();
            crate::query::run(&tables.store.view(), &query(&text), &outside, 0, &mut expected).unwrap();
            assert_eq!((&results[0].rows, examined(&inside)), (&expected.rows, examined(&outside)), "{text}");
        }
    }
}

#[test]
fn each_read_path_conflicts_only_with_the_rows_that_it_has_read() {
    for (kind, seen_rows) in [("OFF", 1_000), ("EXACT", 1_000), ("ON", 8), ("EXACT", 8)] {
        Thresholds { seen_rows, ..Thresholds::NONE }.install();
        let tables = family(kind);
        for (query, read, unread) in READ_PATHS {
            for (id, expected) in [(read, Some(Code::Conflict)), (unread, None)] {
                let write = write_of(&tables, &format!("{query}; REPLACE INTO log VALUES (1)"));
                tables.write(&format!("UPDATE c SET n = n + 4 WHERE id = {id}")).unwrap();
                let code = tables.apply(write, None).err().map(|failure| failure.code);
                assert_eq!(code, expected, "{query}: row {id} of {kind} tables, with {seen_rows} listed");
            }
        }
    }
}

#[test]
fn distinct_keeps_rows_that_differ_in_an_integer_key_of_any_name() {
    let tables = Tables::with(
        "PRAGMA sqlite_types = EXACT; CREATE TABLE t (pk INTEGER PRIMARY KEY, a INT); CREATE INDEX i ON t (a);
         WITH RECURSIVE s(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM s WHERE x < 60) INSERT INTO t SELECT x, 0 FROM s",
    );
    assert_eq!(tables.run("SELECT DISTINCT a, pk FROM t ORDER BY a").unwrap().results[0].rows.len(), 60);
    assert_eq!(tables.line("SELECT DISTINCT a FROM t WHERE a >= 0 AND pk + 0 > 50"), "0");
}

#[test]
fn a_write_groups_more_rows_than_a_cursor_has_room_for() {
    let tables = filled(40);
    tables.write("UPDATE t SET s = hex(zeroblob(20000))").unwrap();
    tables.write("INSERT INTO log (v) SELECT count(s) FROM t GROUP BY b").unwrap();
    assert_eq!(tables.line("SELECT v FROM log"), "5 6 6 6 6 6 5");
}

#[test]
fn a_read_that_cannot_be_checked_is_a_conflict() {
    let (tables, count) = (filled(2_000), "UPDATE t SET s = (SELECT sum(b) FROM t) WHERE id = 2");
    let write = write_of(&tables, count);
    tables.write("INSERT INTO log (v) VALUES (1)").unwrap();
    tables.apply(Write::TrimHistory { through: u64::MAX }, None).unwrap();
    assert!(is_refused_as(&tables.apply(write, None).unwrap_err(), &Reason::ReadTooOld {}));

    let write = write_of(&tables, count);
    for _ in 0..17 {
        tables.write("INSERT INTO log (v) VALUES (hex(zeroblob(500000)))").unwrap();
    }
    assert!(is_refused_as(&tables.apply(write, Some("key")).unwrap_err(), &Reason::ReadTooOld {}));
    assert!(tables.apply(write_of(&tables, count), Some("key")).is_ok(), "the conflict is not stored");
}

/// Whatever commits after another write must be what would have run after it.
/// Returns how many transactions committed.
fn overtake_transactions(rounds: usize) -> usize {
    const READS: [&str; 20] = [
        "SELECT count(*) FROM t",
        "SELECT min(a), max(a), min(id), max(id) FROM t",
        "SELECT DISTINCT a FROM t ORDER BY a LIMIT ?",
        "SELECT id FROM t WHERE a < ? ORDER BY a DESC LIMIT ?",
        "SELECT t.id FROM t WHERE id < 12 AND EXISTS (SELECT 1 FROM t u WHERE u.a = t.id)",
        "SELECT count(*) FROM t WHERE a = ?",
        "SELECT id FROM t WHERE a = ?",
        "SELECT id FROM t WHERE a > ? AND b = ?",
        "SELECT id FROM t WHERE b < ? AND s = 'c'",
        "SELECT id FROM t WHERE f >= ?.5 AND id > ?0",
        "SELECT id FROM t WHERE b = '?'",
        "SELECT id FROM t WHERE b = ? LIMIT 2",
        "SELECT id FROM t WHERE a >= ? AND b != ? ORDER BY a LIMIT 9",
        "SELECT s, count(*) FROM t WHERE b > ? GROUP BY s LIMIT 1",
        "SELECT t.id, u.id FROM t JOIN t u ON u.b = t.a WHERE t.id < ?",
        "SELECT t.id, u.s FROM t LEFT JOIN t u ON u.id = 3 * t.id + ? WHERE t.b = ?",
        "SELECT id FROM t WHERE a IN (?, ?) AND f = ?",
        "UPDATE t SET b = ? WHERE b = ?; SELECT id FROM t WHERE b = ?",
        "ALTER TABLE t RENAME b TO c; ALTER TABLE t RENAME f TO b; SELECT id FROM t WHERE b = ?; \
         ALTER TABLE t RENAME b TO f; ALTER TABLE t RENAME c TO b",
        "CREATE INDEX by_b ON t (b); SELECT id FROM t WHERE b = ?; DROP INDEX by_b",
    ];
    const WRITES: [&str; 4] = [
        "REPLACE INTO t VALUES (??, ?, ?, char(97 + ? / 2), ? / 2.0)",
        "UPDATE t SET a = ?, f = ? WHERE id = ??",
        "UPDATE t SET b = nullif(?, 0) WHERE id = ??",
        "DELETE FROM t WHERE id = ??",
    ];
    Thresholds { seen_rows: 4, ..Thresholds::NONE }.install();
    let (tables, mut rng, mut commits) = (filled(40), StdRng::seed_from_u64(1), 0);
    let mut random = |texts: &[&str]| -> String {
        let text = texts.choose(&mut rng).unwrap();
        text.chars().map(|char| if char == '?' { char::from(rng.random_range(b'0'..b'8')) } else { char }).collect()
    };
    for _ in 0..rounds {
        let (own, other) = (format!("{}; REPLACE INTO log VALUES (1, 1)", random(&READS)), random(&WRITES));
        let ScriptOutput { results, script, filters, reads, guards, .. } = tables.run(&own).unwrap();
        let (write, other_write) = (script.into_checked_write(filters, reads, guards), write_of(&tables, &other));
        // In one batch, the other change is not in the stored history yet.
        let is_one_batch = random(&["?"]).as_str() < "4";
        let serial = || tables.run(&own).unwrap().results;
        let (answer, expected) = if is_one_batch && !own.starts_with("UPDATE") {
            let both = [other_write, write].map(|write| Proposal { write, key: None, at_ms: 0 });
            (tables.store.apply(&both, RaftMetadata::default()).unwrap().remove(1), serial())
        } else {
            tables.apply(other_write, None).unwrap();
            let expected = serial();
            (tables.apply(write, None), expected)
        };
        match answer {
            Ok(_) => assert_eq!(results, expected, "{own}\n{other}"),
            Err(failure) => assert_eq!(failure.code, Code::Conflict),
        }
        commits += usize::from(results == expected && tables.line("SELECT count(*) FROM log") == "1");
        tables.write("DELETE FROM log").unwrap();
    }
    commits
}

#[test]
#[ignore = "slow"]
fn a_transaction_that_commits_has_read_what_a_later_run_reads() {
    let commits = overtake_transactions(500);
    assert!((300..480).contains(&commits), "{commits}");
}

#[test]
fn a_few_overtaken_transactions_stay_serializable() {
    assert!(overtake_transactions(25) > 0);
}

fn states_of_indexes(tables: &Tables) -> Vec<IndexState> {
    tables.store.view().table("t").unwrap().indexes.iter().map(|index| index.state.clone()).collect()
}

#[test]
fn an_index_among_other_statements_is_built_or_refused_with_them() {
    let tables = filled(20);
    let migration =
        |values: &str| format!("ALTER TABLE t ADD n INT; UPDATE t SET n = {values}; CREATE UNIQUE INDEX i ON t (n)");
    assert_eq!(tables.write(&migration("b")).unwrap_err().code, Code::UniqueViolation);
    // A duplicate that arrives meanwhile is found when the index is built.
    let write = write_of(&tables, "INSERT INTO log (v) VALUES (1); CREATE UNIQUE INDEX i ON t (a, b)");
    tables.write("INSERT INTO t (a, b) VALUES (1, 1)").unwrap();
    assert_eq!(tables.apply(write, None).unwrap_err().code, Code::Conflict);
    assert_eq!((states_of_indexes(&tables).len(), tables.line("SELECT count(*) FROM log")), (1, "0".into()));

    tables
        .write(&format!("{}; INSERT INTO t (n) VALUES (2) ON CONFLICT (n) DO UPDATE SET s = 'met'", migration("id")))
        .unwrap();
    assert_eq!(states_of_indexes(&tables), [IndexState::Ready, IndexState::Ready]);
    assert_eq!(tables.line("SELECT id, s FROM t WHERE n = 2"), "2,met");
}

#[test]
fn an_index_over_many_rows_is_built_afterwards_unless_it_is_unique() {
    let tables = filled(10_001);
    let failure = tables.write("ALTER TABLE t ADD n INT; CREATE UNIQUE INDEX i ON t (n)").unwrap_err();
    assert!(is_refused_as(&failure, &Reason::TooManyRowsToCheck { table: "t".into() }), "{failure:?}");
    tables.write("ALTER TABLE t ADD n INT; CREATE INDEX i ON t (n)").unwrap();
    assert_eq!(states_of_indexes(&tables), [IndexState::Ready, IndexState::Building]);
}

#[test]
fn an_unfinished_or_failed_unique_index_does_not_count_as_existing() {
    let (tables, create) = (filled(20), "CREATE UNIQUE INDEX IF NOT EXISTS i ON t (b)");
    let migration = format!("{create}; INSERT INTO log (v) VALUES (1)");
    tables.write(create).unwrap();
    assert_eq!(tables.write(&migration).unwrap_err().code, Code::UniqueViolation);
    tables.apply(Write::BuildIndex { table: "t".into(), index: "i".into(), rows: 100 }, None).unwrap();
    assert_eq!(tables.write(&migration).unwrap_err().code, Code::UniqueViolation);
    tables.write(&format!("UPDATE t SET b = id; {migration}")).unwrap();
    assert_eq!(states_of_indexes(&tables), [IndexState::Ready, IndexState::Ready]);
}

#[test]
fn a_scan_that_fails_after_its_first_rows_ends_with_the_error() {
    // Some reads of the simulated disk would block.
    let tables =
        Tables::on(ddb_store::Store::in_file(ddb_disk::SimDisk::new().open_or_create("store").unwrap()).unwrap());
    let numbers = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < 2000)";
    tables.write("CREATE TABLE t (id INTEGER PRIMARY KEY, s TEXT)").unwrap();
    tables.write(&format!("{numbers} INSERT INTO t SELECT x, hex(zeroblob(100)) FROM c")).unwrap();
    tables.store.checkpoint().unwrap();
    tables.store.set_memory(0);
    tables.store.set_memory(64 << 20);
    // Only the first page is cached.
    assert_eq!(tables.line("SELECT id FROM t LIMIT 1"), "1");

    let query = SqlQuery { text: "DELETE FROM t WHERE length(s) = 1".into(), params: SqlParams::Listed(Vec::new()) };
    let cancellation = Arc::new(QueryCancellation::new(Duration::from_secs(60)));
    let transaction = Transaction::begin(tables.store.view(), NewIds::new(String::new), 0).unwrap();
    let context = ExecutionContext { cancellation: &cancellation, choices: 4 };
    let statements = Statements::parse(&query).unwrap();
    let run = || assert!(matches!(transaction.execute_all(&statements.into(), context), Err(SqlError::Store(_))));
    assert!(try_nonblocking(run).is_none());
}

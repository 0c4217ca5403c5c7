//! Tests that a prepared commit equals ordinary apply, whatever happens between its preparation and its commit.

use super::tests::Tables;
use ddb_model::{Actor, HistoryLimits, IdempotencyKey, Proposal, Thresholds, Write};
use ddb_store::RaftMetadata;

const SCHEMA: &str = "
    CREATE TABLE other (id INTEGER PRIMARY KEY); CREATE TABLE p (id INTEGER PRIMARY KEY); INSERT INTO p VALUES (1), (2);
    CREATE TABLE t (id INTEGER PRIMARY KEY, p INT REFERENCES p ON DELETE CASCADE, n INT UNIQUE, at TIMESTAMP DEFAULT CURRENT_TIMESTAMP);
    CREATE TABLE c (id INTEGER PRIMARY KEY, t INT REFERENCES t ON DELETE SET NULL);
    WITH s(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM s LIMIT 40) INSERT INTO t SELECT x, x % 2 + 1, x, '2020-01-01' FROM s;
    DELETE FROM t WHERE id = 2; INSERT INTO t VALUES (2, 1, 2, NULL)";

const SCRIPTS: [&str; 6] = [
    "UPDATE t SET n = -n; UPDATE t SET n = n - 100, id = id + 100 WHERE id < 9",
    "DELETE FROM p WHERE id = 1; INSERT INTO t (id) VALUES (2); DELETE FROM t WHERE id = 2",
    "INSERT INTO t (n) SELECT n + 100 FROM t",
    "CREATE TABLE new (id INTEGER PRIMARY KEY, n INT); INSERT INTO new SELECT id, n FROM t; DROP TABLE t; ALTER TABLE new RENAME TO t; CREATE INDEX i ON t (n)",
    "UPDATE t SET n = 0 WHERE id = 1; ALTER TABLE t ADD COLUMN x INT DEFAULT 7; UPDATE t SET x = NULL WHERE id > 30",
    "SELECT 1; CREATE UNIQUE INDEX i ON t (p, n)",
];

fn script(tables: &Tables, text: &str) -> Write {
    let output = tables.run(text).unwrap();
    output.script.into_checked_write(output.filters, output.reads, output.guards)
}

/// Commits a script on two replicas, of which one has prepared it; returns whether that one has published the result.
fn commit_after(text: &str, shares_batch: bool, meanwhile: impl Fn(&Tables) -> Vec<Write>) -> bool {
    Thresholds { record_bytes: 500, ..Thresholds::NONE }.install();
    let replicas = [(); 2].map(|()| Tables::with(SCHEMA));
    let apply = |writes: Vec<Write>| {
        let key = |write: &Write| {
            write.script().map(|_| IdempotencyKey { key: rand::random::<u64>().to_string(), digest: 1 })
        };
        let proposals: Vec<_> =
            writes.into_iter().map(|write| Proposal { key: key(&write), write, at_ms: 1 << 40 }).collect();
        let [left, right] = replicas.each_ref().map(|tables| {
            (
                tables.store.apply(&proposals, RaftMetadata::default()).unwrap(),
                tables.store.view().digest().unwrap(),
                tables.store.view().tables().unwrap(),
            )
        });
        assert_eq!(left, right, "{text}");
    };
    let (output, store) = (replicas[0].run_large(text, 1 << 30).unwrap(), &replicas[0].store);
    apply(output.pieces.unwrap().into_writes().collect());
    assert!(store.prepare(&Actor::Trusted, &output.script.steps, |_| true), "{text}");
    let mut writes = meanwhile(&replicas[0]);
    if !shares_batch {
        apply(std::mem::take(&mut writes));
    }
    let (before, digest) = (store.view(), store.view().digest().unwrap());
    writes.push(output.script.into_checked_write(output.filters, output.reads, output.guards));
    store.set_applying_large(true);
    apply(writes);
    store.set_applying_large(false);
    store.checkpoint().unwrap();
    assert_eq!(before.digest().unwrap(), digest, "an earlier view has changed: {text}");
    apply(vec![Write::InsertNew { table: "t".into(), row_id: String::new(), cells: Vec::new() }]);
    store.published_preparations() == 1
}

fn inserts(count: usize) -> Vec<Write> {
    vec![Write::InsertNew { table: "other".into(), row_id: String::new(), cells: Vec::new() }; count]
}

#[test]
fn preparation_survives_writes_to_other_tables() {
    for text in SCRIPTS {
        assert!(commit_after(text, false, |_| Vec::new()), "{text}");
        assert!(commit_after(text, false, |_| inserts(3)), "{text}");
        assert!(commit_after(text, true, |_| inserts(3)), "{text}");
        assert!(
            commit_after(text, false, |_| vec![Write::LimitHistory(HistoryLimits {
                max_bytes: 100,
                ..Default::default()
            })]),
            "{text}"
        );
    }
}

#[test]
fn preparation_is_discarded_if_revisions_get_longer() {
    assert!(!commit_after(SCRIPTS[3], false, |_| inserts(130)));
}

#[test]
#[ignore = "slow"]
fn change_of_what_was_read_gives_the_ordinary_result() {
    for (text, shares_batch) in SCRIPTS.into_iter().flat_map(|text| [(text, false), (text, true)]) {
        for change in
            ["INSERT INTO c VALUES (1, 4)", "INSERT INTO t (id, p, n) VALUES (-1, 1, 101)", "CREATE TABLE u (a)"]
        {
            commit_after(text, shares_batch, |tables| vec![script(tables, change)]);
        }
        commit_after(text, shares_batch, |_| vec![Write::ReserveIds { table: "t".into(), count: 500 }]);
        commit_after(text, shares_batch, |tables| vec![Write::TrimHistory { through: tables.store.view().revision() }]);
    }
}

#[test]
fn insert_after_a_preparation_leaves_replicas_equal() {
    for shares_batch in [false, true] {
        commit_after(SCRIPTS[0], shares_batch, |tables| {
            vec![script(tables, "INSERT INTO t (id, p, n) VALUES (-1, 1, 101)")]
        });
    }
}

#[test]
fn nothing_is_prepared_without_memory_or_with_the_time_of_the_commit() {
    Thresholds { record_bytes: 500, ..Thresholds::NONE }.install();
    let tables = Tables::with(SCHEMA);
    assert!(!tables.store.prepare(&Actor::Trusted, &tables.run(SCRIPTS[0]).unwrap().script.steps, |_| false));
    let put =
        crate::dml::put(&tables.store.view().table("t").unwrap(), "99".into(), Vec::new(), ddb_model::PutMode::Insert);
    assert!(!tables.store.prepare(&Actor::Trusted, &[put], |_| true));
}

//! Random open transactions with savepoints, failing statements, cascades and schema changes, which move to later snapshots
//! in between.

use rusqlite::Connection;

use super::database::{run_in_transaction, without_parameters};
use super::expressions::Generator;
use super::harness::{run_on_sqlite, seeds};
use crate::SqlError;
use crate::query::{ask, oracle};
use crate::transaction::interactive::InteractiveTransaction;
use crate::transaction::tests::Tables;
use ddb_model::SqlContext;
use ddb_store::View;

const SCHEMA: &str = "CREATE TABLE p (id INTEGER PRIMARY KEY AUTOINCREMENT, u INT UNIQUE);
    CREATE TABLE c (id INTEGER PRIMARY KEY AUTOINCREMENT, p INT REFERENCES p (u) ON DELETE CASCADE ON UPDATE CASCADE);
    CREATE TABLE d (id INTEGER PRIMARY KEY AUTOINCREMENT, p INT REFERENCES p (u) DEFERRABLE INITIALLY DEFERRED)";

/// `#` is a small number, `@` the table `x` or `y`.
const STATEMENTS: [&str; 20] = [
    "INSERT INTO p (u) VALUES (#)",
    "INSERT INTO p (u) VALUES (#), (#), (#)",
    "UPDATE p SET u = # WHERE u = #",
    "DELETE FROM p WHERE u = #",
    "INSERT INTO c (p) VALUES (#), (#)",
    "INSERT INTO c (p) SELECT u FROM p WHERE u > # ORDER BY u",
    "INSERT INTO d (p) VALUES (#)",
    "DELETE FROM d WHERE p NOT IN (SELECT u FROM p) OR p = #",
    "CREATE TABLE @ (id INTEGER PRIMARY KEY AUTOINCREMENT, v INT UNIQUE)",
    "INSERT INTO @ (v) VALUES (#)",
    "INSERT INTO @ (v) VALUES (#), (#)",
    "DELETE FROM @ WHERE v < #",
    "ALTER TABLE @ ADD n# INT DEFAULT #",
    "ALTER TABLE x RENAME TO y",
    "ALTER TABLE y RENAME TO x",
    "DROP TABLE y",
    "CREATE TRIGGER g AFTER DELETE ON c BEGIN INSERT INTO d (p) SELECT min(u) FROM p; END",
    "DROP TRIGGER g",
    "CREATE TEMP TABLE z AS SELECT id, u FROM p",
    "DELETE FROM z WHERE u < #",
];

fn execute(transaction: &mut InteractiveTransaction, text: &str) -> Result<(), SqlError> {
    run_in_transaction(transaction, &without_parameters(text), SqlContext::default()).map(drop)
}

fn assert_same(view: &View, sqlite: &Connection, log: &[String]) {
    for table in ["p", "c", "d", "x", "y", "z", "p WHERE u > 2", "c WHERE p = 3"] {
        let query = format!("SELECT * FROM {table} ORDER BY id");
        let expected = run_on_sqlite(sqlite, &query, &[]).ok().map(|result| result.rows);
        assert_eq!(ask(view, &query).ok().map(|answer| answer.rows), expected, "{query} after\n{}", log.join(";\n"));
    }
}

fn compare_savepoints(seeds: std::ops::RangeInclusive<u64>, steps: u64) {
    for seed in seeds {
        let (mut random, tables, sqlite) = (Generator::new(seed), Tables::with(SCHEMA), oracle());
        sqlite.execute_batch(&format!("PRAGMA foreign_keys = on; {SCHEMA}; BEGIN")).unwrap();
        let (mut transaction, mut depth) = (InteractiveTransaction::begin(tables.store.view()).unwrap(), 0);
        let mut log = vec![format!("SEED={seed}")];
        for step in 0..steps {
            let (number, mut result) = (random.below(depth + 1), Ok(()));
            let text = match random.below(25) {
                0..3 => {
                    transaction.savepoint();
                    depth += 1;
                    format!("SAVEPOINT s{}", depth - 1)
                }
                3..6 if number < depth => {
                    (result, depth) = (transaction.roll_back_to(number), number + 1);
                    format!("ROLLBACK TO s{number}")
                }
                6 if number < depth => {
                    transaction.release(number);
                    depth = number;
                    format!("RELEASE s{number}")
                }
                7 => {
                    tables.write(&format!("CREATE TABLE other{step} (a)")).unwrap();
                    result = transaction.rebase(tables.store.view());
                    "-- rebase".into()
                }
                9 if !transaction.is_large() => {
                    transaction.make_large(crate::LargeLimits { bytes: 1 << 30, transaction: step });
                    "-- large".into()
                }
                8 => {
                    result = transaction.check_keys();
                    if result.is_ok() {
                        result = tables
                            .commit(transaction.finish(&tables.store.view()).unwrap())
                            .map(drop)
                            .map_err(Into::into);
                        (transaction, depth) = (InteractiveTransaction::begin(tables.store.view()).unwrap(), 0);
                    }
                    "COMMIT; DROP TABLE IF EXISTS z; BEGIN".into()
                }
                _ => {
                    let template = random.pick(&STATEMENTS).replace('@', random.pick(&["x", "y"]));
                    let text: String = template
                        .chars()
                        .map(|own| if own == '#' { char::from(b'0' + random.below(8) as u8) } else { own })
                        .collect();
                    result = execute(&mut transaction, &text);
                    text
                }
            };
            let expected = sqlite.execute_batch(&text);
            log.push(text);
            assert_eq!(result.is_ok(), expected.is_ok(), "{}\n{result:?}\n{expected:?}", log.join(";\n"));
            assert_same(&transaction.view(), &sqlite, &log);
        }
    }
}

#[test]
#[ignore = "slow"]
fn random_savepoints_and_rebases_match_sqlite() {
    compare_savepoints(seeds(2), 300);
}

#[test]
fn a_few_savepoints_match_sqlite() {
    compare_savepoints(1..=1, 50);
}

#[test]
fn refused_insert_counts_as_a_read() {
    let tables = Tables::with(&format!("{SCHEMA}; INSERT INTO p (u) VALUES (1)"));
    let mut transaction = InteractiveTransaction::begin(tables.store.view()).unwrap();
    execute(&mut transaction, "INSERT INTO p (u) VALUES (1)").unwrap_err();
    tables.write("DELETE FROM p").unwrap();
    assert!(transaction.rebase(tables.store.view()).is_err());
}

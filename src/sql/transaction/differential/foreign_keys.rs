//! Random schemas with foreign keys, checks and unique indexes, and random writes to them: SQL, and the writes of the
//! other routes. At the end the whole log is applied in large batches, which must give the same state.

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rusqlite::Connection;

use super::harness::{run_on_sqlite, seeds};
use crate::query::oracle;
use crate::transaction::tests::{Tables, shown};
use ddb_model::{Cell, Code, Precondition, Proposal, PutMode, Write};
use ddb_store::RaftMetadata;

const ACTIONS: [&str; 6] = ["NO ACTION", "RESTRICT", "CASCADE", "CASCADE", "SET NULL", "SET DEFAULT"];

/// Each table with its columns after `id`. Those that begin with `s` are texts.
const TABLES: [(&str, &[&str]); 4] =
    [("p", &["k", "s"]), ("c", &["p", "k", "n"]), ("g", &["c", "k", "s"]), ("tree", &["up", "s"])];

struct Generator(StdRng);

impl Generator {
    fn pick<T: Copy>(&mut self, all: &[T]) -> T {
        *all.choose(&mut self.0).unwrap()
    }

    fn actions(&mut self) -> String {
        let deferred = self.pick(&["", "", " DEFERRABLE INITIALLY DEFERRED"]);
        format!("ON DELETE {} ON UPDATE {}{deferred}", self.pick(&ACTIONS), self.pick(&ACTIONS))
    }

    /// No row has two keys to one table, as SQLite does not say in which order their actions run.
    fn schema(&mut self) -> String {
        let (parent, composite) = (self.pick(&["p", "p (id)", "p (k)"]), self.0.random_bool(0.5));
        let of_g = if composite { "(c, k) REFERENCES c (id, k)" } else { "(c) REFERENCES c" };
        let tree = self.pick(&["(up) REFERENCES tree", "(s) REFERENCES p (s)"]);
        format!(
            "CREATE TABLE p (id INTEGER PRIMARY KEY, k INT UNIQUE, s TEXT COLLATE NOCASE UNIQUE);
             CREATE TABLE c (id INTEGER PRIMARY KEY, p INT DEFAULT 1 REFERENCES {parent} {}, k INT, n INT CHECK (n <> 5 OR p > 1),
                 UNIQUE (id, k));
             CREATE TABLE g (id INTEGER PRIMARY KEY, c INT {}, k INT, s TEXT, FOREIGN KEY {of_g} {});
             CREATE TABLE tree (id INTEGER PRIMARY KEY, up INT, s TEXT COLLATE NOCASE DEFAULT 'a', FOREIGN KEY {tree} {});
             CREATE UNIQUE INDEX one ON g (lower(s), k % 2) WHERE k > 3",
            self.actions(),
            self.pick(&["", "", "NOT NULL", "DEFAULT 2"]),
            self.actions(),
            self.actions(),
        )
    }

    fn number(&mut self) -> u32 {
        self.0.random_range(1..7)
    }

    /// A word as the shell sends it; `None` is null.
    fn word(&mut self, column: &str) -> Option<String> {
        let word = if column == "s" {
            self.pick(&["a", "A", "b", "B", "c", "d", "e"]).into()
        } else {
            self.number().to_string()
        };
        (!self.0.random_ratio(1, 6)).then_some(word)
    }

    /// A statement about one row, and a write that means the same.
    fn row_write(&mut self) -> (String, Write) {
        let ((table, columns), id) = (self.pick(&TABLES), self.number());
        let words: Vec<Option<String>> = columns.iter().map(|column| self.word(column)).collect();
        let values: Vec<String> =
            words.iter().map(|word| word.as_ref().map_or("NULL".into(), |word| format!("'{word}'"))).collect();
        let cell = |word: Option<String>| word.map_or(Cell::Exact(ddb_model::Value::Null), Cell::Text);
        let cells = columns.iter().map(ToString::to_string).zip(words.into_iter().map(cell)).collect();
        let (names, values, when) = (columns.join(", "), values.join(", "), Precondition::Always);
        let insert = format!("INSERT INTO {table} VALUES ({id}, {values})");
        let (sql, mode) = match self.0.random_range(0..8) {
            0 => {
                let write = Write::Delete { table: table.into(), row_id: id.to_string(), when };
                return (format!("DELETE FROM {table} WHERE id = {id}"), write);
            }
            1 => (format!("UPDATE {table} SET ({names}) = ({values}) WHERE id = {id}"), PutMode::Update),
            2 | 3 => (format!("{insert} ON CONFLICT (id) DO UPDATE SET ({names}) = ({values})"), PutMode::Replace),
            _ => (insert, PutMode::Insert),
        };
        (sql, Write::Put { table: table.into(), row_id: id.to_string(), cells, mode, when })
    }

    fn statement(&mut self) -> String {
        let ((table, columns), a, b) = (self.pick(&TABLES), self.number(), self.number());
        match self.0.random_range(0..14) {
            0 => format!("UPDATE {table} SET id = {a} WHERE id = {b}"),
            1 => format!("DELETE FROM {table} WHERE id BETWEEN {a} AND {b} AND id % 2 = 0"),
            2 => format!("UPDATE {table} SET {0} = {0} + 1 WHERE +id >= {a}", columns[0]),
            3 | 4 => {
                // With REPLACE in a table that refers to itself, SQLite can leave an orphan.
                let (text, verb) = (self.row_write().0, self.pick(&["REPLACE", "INSERT OR IGNORE"]));
                if text.contains("tree") || text.contains("CONFLICT") { text } else { text.replacen("INSERT", verb, 1) }
            }
            5 => format!("INSERT INTO tree (id, up) VALUES ({a}, {b}), ({b}, {a}) ON CONFLICT DO NOTHING"),
            6 => format!("UPDATE tree SET id = id + {a} - 3, up = up WHERE +id >= {b} - 2"),
            _ => self.row_write().0,
        }
    }
}

fn run_transaction(sqlite: &Connection, text: &str) -> rusqlite::Result<()> {
    let done = sqlite.execute_batch(&format!("BEGIN; {text}; COMMIT"));
    if done.is_err() {
        sqlite.execute_batch("ROLLBACK").unwrap();
    }
    done
}

/// Runs a seed; returns how many writes a foreign key refused, or the first difference.
fn compare(seed: u64, steps: usize) -> Result<usize, String> {
    let mut generator = Generator(StdRng::seed_from_u64(seed));
    let (schema, sqlite, mut log, mut refused) = (generator.schema(), oracle(), Vec::new(), 0);
    let ours = Tables::with(&schema);
    sqlite.execute_batch(&format!("PRAGMA foreign_keys = ON; {schema}")).unwrap();
    let query = |table: &str| format!("SELECT * FROM {table} ORDER BY id");
    let state = || TABLES.map(|(table, _)| shown(&run_on_sqlite(&sqlite, &query(table), &[]).unwrap().rows));
    for _ in 0..steps {
        let (text, write) = if generator.0.random_bool(0.4) {
            let (text, write) = generator.row_write();
            (text, Ok(write))
        } else {
            let statements: Vec<String> = (0..generator.pick(&[1, 1, 2, 3])).map(|_| generator.statement()).collect();
            let text = statements.join("; ");
            let write =
                ours.run(&text).map(|done| done.script.into_checked_write(done.filters, done.reads, done.guards));
            (text, write)
        };
        log.extend(write.iter().map(|write| Proposal { write: write.clone(), key: None, at_ms: 0 }));
        let actual = write.and_then(|write| ours.apply(write, None));
        let (before, expected) = (state(), run_transaction(&sqlite, &text));
        let code = actual.as_ref().err().map(|failure| failure.code);
        refused += usize::from(code == Some(Code::ForeignKeyViolation));
        let rows = TABLES.map(|(table, _)| ours.line(&query(table)));
        if rows != state() || expected.is_ok() != matches!(code, None | Some(Code::RowNotFound)) {
            let outcomes = format!(
                "ddb:    {:?} {rows:?}\nSQLite: {expected:?} {:?}",
                actual.err().map(|failure| failure.message),
                state()
            );
            return Err(format!("SEED={seed}\n{schema}\n{before:?}\n{text}\n{outcomes}"));
        }
    }
    let again = Tables::with(&schema);
    for batch in log.chunk_by(|_, next| !next.write.starts_batch()) {
        again.store.apply(batch, RaftMetadata::default()).unwrap();
    }
    let digests = [ours, again].map(|tables| tables.store.view().digest().unwrap().hash);
    if digests[0] == digests[1] { Ok(refused) } else { Err(format!("SEED={seed}: large batches give another state")) }
}

#[test]
#[ignore = "slow"]
fn random_constraints_hold_as_in_sqlite() {
    let (refused, differences): (Vec<_>, Vec<_>) = seeds(10).map(|seed| compare(seed, 150)).partition(Result::is_ok);
    let differences: Vec<String> = differences.into_iter().filter_map(Result::err).collect();
    assert!(differences.is_empty(), "{} seeds differ:\n{}", differences.len(), differences.join("\n\n"));
    assert!(refused.into_iter().flatten().sum::<usize>() > 5);
}

#[test]
fn a_few_writes_with_constraints_match_sqlite() {
    compare(1, 50).unwrap_or_else(|difference| panic!("{difference}"));
}

#[test]
fn rows_change_in_the_order_of_an_integer_key_of_any_name() {
    for seed in seeds(6) {
        let key = if seed % 2 == 0 { "k" } else { "id" };
        // With the negative rows, a search by the index pays.
        let schema = &format!(
            "CREATE TABLE t ({key} INTEGER PRIMARY KEY, u INT UNIQUE);
             CREATE TABLE c (k INT REFERENCES t ON DELETE CASCADE ON UPDATE CASCADE);
             WITH n(x) AS (SELECT -1000 UNION ALL SELECT x - 100 FROM n LIMIT 20) INSERT INTO t SELECT x, x FROM n"
        );
        let (mut generator, ours, sqlite) = (Generator(StdRng::seed_from_u64(seed)), Tables::with(schema), oracle());
        sqlite.execute_batch(&format!("PRAGMA foreign_keys = ON; {schema}")).unwrap();
        for _ in 0..60 {
            let (a, b, clash) =
                (generator.number(), generator.number(), generator.pick(&["", "OR REPLACE", "OR IGNORE"]));
            let text = match generator.0.random_range(0..8) {
                0 => format!("UPDATE {clash} t SET u = u + {a} - 3"),
                1 | 4 if !clash.is_empty() => {
                    let (column, step) = (generator.pick(&["u", key]), generator.pick(&["+ 1", "- 1"]));
                    format!("UPDATE {clash} t SET {column} = {column} {step} WHERE u > -99")
                }
                2 => format!("INSERT INTO c VALUES ({a})"),
                3 => {
                    "PRAGMA foreign_keys = OFF; BEGIN; PRAGMA foreign_keys = ON; REPLACE INTO t SELECT * FROM t; COMMIT;
                      PRAGMA foreign_keys = ON"
                        .into()
                }
                _ => format!("INSERT {clash} INTO t VALUES ({a}, {b})"),
            };
            assert_eq!(ours.write(&text).is_ok(), sqlite.execute_batch(&text).is_ok(), "SEED={seed}: {text}");
            let query = &format!("SELECT {key}, u FROM t UNION ALL SELECT k, 'child' FROM c ORDER BY 1, 2");
            assert_eq!(
                ours.line(query),
                shown(&run_on_sqlite(&sqlite, query, &[]).unwrap().rows),
                "SEED={seed}: {text}"
            );
        }
    }
}

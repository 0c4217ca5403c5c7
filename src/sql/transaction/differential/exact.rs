//! Exact tables beside SQLite's: values of every class in every column, under every kind of key. Rows, classes, rowids
//! and the messages of constraints have to be equal. `SEED=1 SEEDS=1000` runs more.

use std::sync::Arc;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt as _, SeedableRng as _};

use super::database::{Outcome, run_in_transaction, run_on_view, sqlite_rows, without_parameters};
use crate::{ExecutionContext, InteractiveTransaction, NewIds, QueryCancellation, SqlError, Statements, Transaction};
use ddb_model::{NEWEST_EDITION, Proposal, SqlContext, Value, Write};
use ddb_store::{RaftMetadata, Store};
use ddb_testing::schema_changes::{INVALID_CHANGES, RENAMES_UNDER_VIEWS};

const TYPES: &[&str] = &[
    "INTEGER",
    "BIGINT",
    "REAL",
    "TEXT",
    "TEXT COLLATE NOCASE",
    "VARCHAR(9)",
    "BLOB",
    "",
    "BOOLEAN",
    "DATETIME",
    "UUID",
    "ANY",
];
const STRICT_TYPES: &[&str] = &["INTEGER", "INT", "REAL", "TEXT", "BLOB", "ANY"];
const VALUES: &[&str] = &[
    "NULL",
    "0",
    "1",
    "1",
    "2",
    "3",
    "7",
    "-1",
    "1.0",
    "1.5",
    "7.0",
    "1e20",
    "9007199254740993",
    "'1'",
    "'7'",
    "'07'",
    "' 2 '",
    "'1.5'",
    "'1e1'",
    "'1a'",
    "''",
    "'a'",
    "'A'",
    "'b'",
    "'a,b'",
    "'true'",
    "'rowid:1'",
    "'2024-01-01'",
    "x''",
    "x'37'",
    "x'00ff'",
];
const COLUMNS: &[&str] = &["id", "a", "b", "c"];

/// A store and an SQLite database that get the same statements, as from a driver.
pub(super) struct Pair {
    store: Store,
    sqlite: rusqlite::Connection,
    /// It repeats each statement without committing, so its queries read its own writes.
    transaction: Option<InteractiveTransaction>,
    log: String,
}

pub(super) fn driver_context() -> SqlContext {
    SqlContext { is_driver: true, last_insert_rowid: Some(0), ..SqlContext::default() }
}

impl Pair {
    pub(super) fn new() -> Pair {
        crate::limits::install();
        let (store, sqlite) =
            (Store::temporary(tempfile::tempfile().unwrap()).unwrap(), rusqlite::Connection::open_in_memory().unwrap());
        sqlite.execute_batch("PRAGMA foreign_keys = ON").unwrap();
        let pair = Pair { store, sqlite, transaction: None, log: String::new() };
        pair.apply(Write::RaiseEdition { to: NEWEST_EDITION });
        pair
    }

    fn apply(&self, write: Write) {
        let answer =
            self.store.apply(&[Proposal { write, key: None, at_ms: 0 }], RaftMetadata::default()).unwrap().remove(0);
        assert!(answer.is_ok(), "{}{answer:?}", self.log);
    }

    pub(super) fn in_ddb(&self, text: &str) -> Outcome {
        let query = without_parameters(text);
        let view = self.store.view();
        let cancellation = &Arc::new(QueryCancellation::new(Duration::from_secs(600)));
        let run = || -> Result<_, SqlError> {
            let mut statements = Statements::parse(&query)?;
            if statements.is_query() {
                return run_on_view(&view, &query, true);
            }
            statements.context = driver_context();
            let transaction = Transaction::begin(view.clone(), NewIds::new(String::new), 0)?;
            let (output, _) =
                transaction.execute_all(&statements.into(), ExecutionContext { cancellation, choices: 0 })?;
            self.apply(output.script.into_checked_write(Vec::new(), output.reads, output.guards));
            Ok(output.results.into_iter().next().unwrap_or_default().rows)
        };
        run().map_err(|error| match error {
            SqlError::Refused(failure) => crate::in_sqlite_words(failure, Some(&view)).message,
            error => panic!("{error:?}"),
        })
    }

    /// Call it before `in_ddb`, so that a new transaction begins without the statement's changes.
    fn in_transaction(&mut self, text: &str) -> Outcome {
        let transaction =
            self.transaction.get_or_insert_with(|| InteractiveTransaction::begin(self.store.view()).unwrap());
        run_in_transaction(transaction, &without_parameters(text), driver_context()).map_err(|error| error.to_string())
    }

    /// Runs a statement in both, and returns whether it has succeeded.
    #[track_caller]
    fn check(&mut self, text: &str, is_ordered: bool) -> bool {
        let mut uncommitted = self.in_transaction(text);
        let mut actual = self.in_ddb(text);
        let mut expected = sqlite_rows(&self.sqlite, text);
        for outcome in [&mut uncommitted, &mut actual, &mut expected] {
            match outcome {
                Ok(rows) if !is_ordered => rows.sort_by_key(|row| format!("{row:?}")),
                Err(message) if text.starts_with("ALTER") || text.starts_with("CREATE") => message.clear(),
                _ => {}
            }
        }
        assert!(actual == expected, "{}{text};\n   ddb: {actual:?}\nSQLite: {expected:?}", self.log);
        assert_eq!(uncommitted.ok(), actual.ok(), "in a transaction: {}{text}", self.log);
        if expected.is_ok() && !text.starts_with("SELECT") {
            self.log += &format!("{text};\n");
        }
        expected.is_ok()
    }
}

struct Generator {
    random: StdRng,
    /// For `p` and `t`: the columns that identify a row, in the order of a scan.
    identities: [String; 2],
}

impl Generator {
    fn pick(&mut self, choices: &[&'static str]) -> &'static str {
        choices.choose(&mut self.random).unwrap()
    }

    /// Replaces `$c` by columns, `$v` by values, `$o` by operators, `$w` by conditions, and `$r` by conflict clauses.
    fn fill(&mut self, templates: &[&'static str]) -> String {
        let mut parts = self.pick(templates).split('$');
        let mut text = parts.next().unwrap().to_string();
        for part in parts {
            text += &match &part[..1] {
                "c" => self.fill(COLUMNS),
                "v" => self.fill(VALUES),
                "o" => self.fill(&["=", "=", "<", "<=", ">", ">=", "<>", "IS"]),
                "r" => self.fill(&["", "", "OR IGNORE", "OR IGNORE", "OR REPLACE"]),
                _ => self.fill(&[
                    "x.$c $o $v",
                    "x.$c $o $v",
                    "x.a = $v AND x.b $o $v",
                    "x.$c $o $v OR x.$c = $v",
                    "x.$c IN ($v, $v, $v)",
                    "x.$c BETWEEN $v AND $v",
                    "x.$c $o x.$c",
                    "x.$c IN (SELECT $c FROM p)",
                    "x.$c $o CAST($v AS NUMERIC)",
                    "x.$c $o CAST($v AS TEXT)",
                    "x.$c IS NOT NULL",
                    "x.$c + 0 $o $v",
                    "x.$c $o $v || ''",
                    "x.$c LIKE 'a%'",
                ]),
            };
            text += &part[1..];
        }
        text
    }

    fn create_table(&mut self, table: usize, reference: &str) -> String {
        let (is_strict, key) = (self.random.random_ratio(1, 8), self.pick(&["", "id", "id", "a", "a, id"]));
        let is_clustered = !key.is_empty() && self.random.random_ratio(1, 4);
        let mut parts = Vec::new();
        for column in COLUMNS {
            let kind = if *column == key && self.random.random_ratio(1, 3) {
                "INTEGER"
            } else {
                self.pick(if is_strict { STRICT_TYPES } else { TYPES })
            };
            parts.push(format!(
                "{column} {kind} {}",
                self.fill(&["", "", "", "", "DEFAULT $v", "NOT NULL DEFAULT 3", "CHECK ($c IS NOT $v)"])
            ));
        }
        let generated = self.pick(if is_strict { &["ANY"] } else { TYPES });
        parts.push(format!(
            "g {generated} AS ({}) STORED",
            self.fill(&["$c", "$c $o $v", "$c $o $c", "coalesce($c, $v)", "typeof($c)"])
        ));
        parts.extend((!key.is_empty()).then(|| format!("PRIMARY KEY ({key})")));
        parts.extend((table == 0 || self.random.random_ratio(1, 4)).then(|| "UNIQUE (b)".into()));
        parts.extend((!reference.is_empty()).then(|| reference.into()));
        self.identities[table] = if is_clustered { key } else { "rowid" }.into();
        let options = [is_strict.then_some("STRICT"), is_clustered.then_some("WITHOUT ROWID")];
        format!(
            "CREATE TABLE {} ({}) {}",
            ["p", "t"][table],
            parts.join(", "),
            Vec::from_iter(options.into_iter().flatten()).join(", ")
        )
    }

    /// A statement for the table `T`, whose rows `KEY` identifies. Updates use no index, as their order decides conflicts.
    fn write(&mut self) -> String {
        self.fill(&[
            "INSERT $r INTO T VALUES ($v, $v, $v, $v) RETURNING KEY, typeof(a), typeof(b)",
            "INSERT $r INTO T VALUES ($v, $v, $v, $v)",
            "INSERT $r INTO T (a, b) VALUES ($v, $v)",
            "INSERT OR IGNORE INTO T (id, b, c) VALUES (NULL, $v, $v), (3, $v, $v), (NULL, $v, $v)",
            "INSERT OR IGNORE INTO T (id, a, b) VALUES (5, 1, $v), (2, 2, $v), (4, 7, $v)",
            "INSERT INTO T VALUES ($v, $v, $v, $v) ON CONFLICT DO UPDATE SET c = excluded.$c WHERE excluded.$c $o $v OR $c $o $v",
            "INSERT INTO T VALUES ($v, $v, $v, $v) ON CONFLICT (KEY) DO UPDATE SET $c = $v",
            "UPDATE $r T AS x NOT INDEXED SET $c = $v WHERE +($w) AND typeof(g) <> 0",
            "UPDATE $r T AS x NOT INDEXED SET b = $c, c = 1.0 / 3 WHERE +($w) AND typeof(g) <> 0",
            "UPDATE T AS x SET c = (SELECT count(*) FROM T y WHERE y.c $o x.$c) + (SELECT count(*) FROM T WHERE c $o $v) WHERE typeof(g) <> 0",
            "DELETE FROM T AS x WHERE $w",
        ])
    }

    fn query(&mut self) -> String {
        self.fill(&[
            "SELECT KEY, * FROM T x WHERE $w",
            "SELECT $c FROM T x WHERE $w",
            "SELECT count(*) FROM T x WHERE $w",
            "SELECT * FROM T x WHERE $w ORDER BY $c, KEY LIMIT 4",
            "SELECT a, b FROM T x WHERE $w ORDER BY $c DESC, KEY LIMIT 4",
            "SELECT KEY FROM T ORDER BY a, b, KEY LIMIT 5",
            "SELECT x.$c, y.$c FROM T x JOIN p y ON x.$c $o y.$c",
            "SELECT x.id, y.id FROM p x LEFT JOIN T y ON y.$c = x.$c WHERE $w",
            "SELECT x.id FROM T x JOIN p y USING ($c)",
            "SELECT count(*), count($c) FROM T GROUP BY $c",
            "SELECT count(*) FROM (SELECT DISTINCT $c FROM T)",
            "SELECT KEY FROM T WHERE a = (SELECT max(a) FROM T) OR b = (SELECT min(b) FROM T)",
        ])
    }
}

fn run_seed(seed: u64, steps: usize) {
    let (mut pair, mut generator) =
        (Pair::new(), Generator { random: StdRng::seed_from_u64(seed), identities: Default::default() });
    pair.log = format!("-- seed {seed}\n");
    let reference = generator.pick(&["", "", "FOREIGN KEY (c) REFERENCES p (b)"]);
    for (table, reference) in ["", reference].into_iter().enumerate() {
        assert!(pair.check(&generator.create_table(table, reference), true));
    }
    for step in 0..steps {
        // Parents only change while they have no children: SQLite looks for those with other affinities than for parents.
        let table = if reference.is_empty() { generator.random.random_range(0..2) } else { usize::from(step > 20) };
        let key = generator.identities[table].clone();
        let bind = |text: String| {
            (text + " ").replace(" T)", " T )").replace(" T ", [" p ", " t "][table]).replace("KEY", &key)
        };
        if step % 6 == 5 {
            pair.transaction = None;
        }
        if step % 15 == 7 {
            pair.check(&bind(format!("CREATE INDEX i{step} ON T ({})", generator.fill(&["$c", "a, b", "b, c"]))), true);
        }
        pair.check(&bind(generator.write()), true);
        // SQLite uses the numbers of deleted rows again, and here they never go below 1.
        pair.check(&bind(format!("DELETE FROM T WHERE {}", if key == "rowid" { "rowid < 1" } else { "0" })), true);
        pair.in_transaction("DELETE FROM sqlite_sequence").unwrap();
        pair.in_ddb("DELETE FROM sqlite_sequence").unwrap();
        pair.check(&bind("SELECT KEY, * FROM T".into()), true);
        for query in [generator.query(), generator.query()] {
            pair.check(&bind(query.clone()), query.contains("ORDER BY"));
        }
    }
    pair.check("CREATE TABLE w AS SELECT *, CAST(a AS INTEGER) AS n, b + 1 AS m FROM t", true);
    pair.check("SELECT rowid, *, n = '7', a = 1 FROM w", true);
    pair.check("SELECT name, type FROM pragma_table_info('w')", true);
    assert_eq!(pair.in_ddb("PRAGMA integrity_check"), Ok(vec![vec![Value::Text("ok".into())]]));
}

#[test]
#[ignore = "slow"]
fn exact_tables_behave_as_in_sqlite() {
    (0..8).for_each(|seed| run_seed(seed, 60));
}

#[test]
fn a_few_writes_to_exact_tables_match_sqlite() {
    run_seed(0, 25);
}

#[test]
#[ignore = "slow"]
fn exact_tables_behave_as_in_sqlite_for_many_seeds() {
    let number = |name, default| std::env::var(name).ok().and_then(|text| text.parse().ok()).unwrap_or(default);
    let seeds = number("SEED", 8)..number("SEED", 8) + number("SEEDS", 60);
    let failed: Vec<u64> = seeds.filter(|seed| std::panic::catch_unwind(|| run_seed(*seed, 60)).is_err()).collect();
    assert!(failed.is_empty(), "seeds {failed:?}");
}

/// Runs each line in both.
pub(super) fn check_script(script: &str) {
    let mut pair = Pair::new();
    script.lines().for_each(|line| _ = pair.check(line.trim(), true));
}

#[test]
fn views_follow_renames() {
    check_script(&format!("{RENAMES_UNDER_VIEWS}\nSELECT name, sql FROM sqlite_master ORDER BY name"));
}

#[test]
fn triggers_see_rowids_and_aliases_hide_old() {
    check_script(
        "CREATE TABLE a (id TEXT PRIMARY KEY, n)
        CREATE TABLE log (x, y)
        CREATE TRIGGER i AFTER INSERT ON a BEGIN INSERT INTO log VALUES (NEW.rowid, NEW.n = '1'); END
        CREATE TRIGGER d BEFORE DELETE ON a BEGIN INSERT INTO log VALUES (OLD.n, (SELECT sum(old.n) FROM a AS old)); END
        INSERT INTO a VALUES ('z', 1), (NULL, 20), ('', 300)
        DELETE FROM a WHERE id = 'z'
        SELECT rowid, * FROM log",
    );
}

#[test]
fn subqueries_in_set_read_derived_tables() {
    check_script(
        "CREATE TABLE t (id INTEGER PRIMARY KEY, g INT, a)
        CREATE VIEW v AS SELECT g, sum(a) AS n FROM t GROUP BY g
        INSERT INTO t VALUES (1, 1, 10), (2, 2, 20), (3, 1, 30)
        UPDATE t SET a = a * 100 / (SELECT n FROM v WHERE v.g = t.g)
        SELECT a FROM t
        WITH r AS (SELECT id, rank() OVER (ORDER BY a DESC) AS n FROM t) UPDATE t SET a = (SELECT n FROM r WHERE r.id = t.id)
        SELECT a FROM t
        UPDATE t SET a = (SELECT a FROM (SELECT id, sum(a) OVER (ORDER BY id) AS a FROM t) r WHERE r.id = t.id)
        SELECT a FROM t
        UPDATE t SET a = (SELECT sum(r.a) FROM t x, (SELECT * FROM t) r WHERE x.id = 1 AND r.id <= t.id) RETURNING a",
    );
}

#[test]
fn uncorrelated_subqueries_in_set_keep_their_meaning() {
    check_script(
        r#"CREATE TABLE t (id INTEGER PRIMARY KEY, parent REFERENCES t ON UPDATE CASCADE, s TEXT, a)
        CREATE TABLE e (k)
        INSERT INTO t VALUES (1, NULL, '01', 0), (2, 1, '2', 0), (3, 2, 'x', 0)
        UPDATE t SET a = (s IN (SELECT id FROM t)) + (SELECT count(*) FROM t x WHERE x.id < t.id) RETURNING a
        CREATE TRIGGER i AFTER INSERT ON e BEGIN UPDATE t SET a = (SELECT count(*) FROM t x WHERE x.id < t.id) + (SELECT count(*) FROM t WHERE id > NEW.k); END
        INSERT INTO e VALUES (1)
        UPDATE t SET id = id + (SELECT max(id) FROM t), a = 1 IN (SELECT id + 0 FROM t)
        SELECT * FROM t
        CREATE TRIGGER u AFTER UPDATE ON t BEGIN SELECT 1; END
        UPDATE t SET a = (SELECT "k" + "id" FROM e), s = (SELECT k + t.id FROM e) RETURNING a, s
        UPDATE t SET a = (SELECT "text" || "id" FROM e), s = (SELECT k + t.id FROM e) RETURNING a, s"#,
    );
}

#[test]
fn upsert_runs_subqueries_once_and_excluded_has_no_collation() {
    check_script(
        "CREATE TABLE t (e TEXT COLLATE NOCASE UNIQUE, n, s TEXT)
        INSERT INTO t VALUES ('a', 1, ''), ('b', 2, '')
        INSERT INTO t (e) VALUES ('a'), ('b') ON CONFLICT DO UPDATE SET n = (SELECT max(n) + 1 FROM t) WHERE (SELECT sum(n) FROM t) = 3 RETURNING n
        INSERT INTO t VALUES ('A', 0, 'A') ON CONFLICT DO UPDATE SET n = (excluded.e = 'a') || (excluded.e = e) || (excluded.s = e) RETURNING n",
    );
}

#[test]
fn writes_that_would_differ_from_sqlite_are_refused() {
    let pair = Pair::new();
    pair.in_ddb("CREATE TABLE t (id INTEGER PRIMARY KEY, parent REFERENCES t ON UPDATE CASCADE, a)").unwrap();
    pair.in_ddb("INSERT INTO t VALUES (5, NULL, 0), (6, 5, 0)").unwrap();
    let rank = "(SELECT n FROM (SELECT id, rank() OVER (ORDER BY id) AS n FROM t) r WHERE r.id = t.id)";
    for set in ["id =", "a = (SELECT sum(a) FROM t x WHERE x.id < t.id) +"] {
        assert!(pair.in_ddb(&format!("UPDATE t SET {set} {rank}")).unwrap_err().contains("summary"));
    }
}

#[test]
fn new_names_the_column_of_a_derived_table() {
    check_script(
        "CREATE TABLE t (id INTEGER PRIMARY KEY, a)
        CREATE TABLE log (x, y)
        CREATE TRIGGER i AFTER INSERT ON t BEGIN INSERT INTO log SELECT id, a FROM (SELECT NEW.id, NEW.a UNION ALL SELECT 0, max(1, NEW.a)); END
        INSERT INTO t VALUES (1, 5)
        SELECT * FROM log",
    );
}

#[test]
fn foreign_keys_convert_to_the_parents_type() {
    for child in ["TEXT", "INT", "", "REAL"] {
        check_script(&format!(
            "CREATE TABLE p (nr INTEGER PRIMARY KEY, code TEXT UNIQUE)
            CREATE TABLE c (p {child} REFERENCES p ON DELETE CASCADE ON UPDATE CASCADE, code TEXT REFERENCES p (code) ON DELETE SET NULL)
            INSERT INTO p VALUES (1, 7), (2, x'37'), (3, 'c')
            INSERT INTO c VALUES (1, x'37'), ('01', 7), ('2', 7), (2.0, 'c')
            INSERT INTO c VALUES (x'31', NULL)
            INSERT INTO c VALUES (1.5, NULL)
            UPDATE p SET nr = 9 WHERE nr = 2
            DELETE FROM p WHERE nr = 1
            SELECT rowid, * FROM c"
        ));
    }
}

#[test]
fn descending_key_orders_a_table_without_rowid() {
    check_script(
        "CREATE TABLE t (a PRIMARY KEY DESC) WITHOUT ROWID
        CREATE TABLE u (b, a, c, PRIMARY KEY (a, b DESC)) WITHOUT ROWID
        INSERT INTO t VALUES (1), ('x'), (3), (2)
        INSERT INTO u SELECT x.a, y.a, 0 FROM t x, t y
        SELECT * FROM t
        SELECT * FROM t WHERE a > 1 LIMIT 2
        SELECT * FROM u WHERE a = 2
        DELETE FROM t RETURNING a",
    );
}

#[test]
fn pattern_finds_blobs_by_an_index() {
    check_script(
        "CREATE TABLE t (b BLOB UNIQUE, c TEXT COLLATE NOCASE UNIQUE)
        INSERT INTO t VALUES (x'6162', x'4162'), ('ab', 'aB'), (x'62', x'62'), ('b', 'b')
        SELECT b FROM t WHERE b GLOB 'a*' ORDER BY b DESC
        SELECT c FROM t WHERE c LIKE 'ab%' ORDER BY c
        SELECT b FROM t WHERE b > 'A' AND b GLOB 'a*' ORDER BY +b
        SELECT count(*) FROM t WHERE b >= 'a' AND b < 'b'",
    );
}

#[test]
fn alter_table_refuses_what_sqlite_refuses() {
    check_script(INVALID_CHANGES);
}

//! Random migrations. They draw from few names, so that names are often used again in another shard.

use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;

use super::database::State;

pub(super) const SCHEMA: &str = "
    CREATE TABLE t1 (id INTEGER PRIMARY KEY AUTOINCREMENT, a INT, b TEXT);
    CREATE TABLE t2 (id INTEGER PRIMARY KEY, a INT REFERENCES t1 (id) ON DELETE CASCADE, b TEXT);
    INSERT INTO t1 VALUES (1, 1, 'x'), (2, 1, 'y'), (7, NULL, 'z'); INSERT INTO t2 VALUES (1, 1, 'x'), (2, 2, NULL)";

/// `$t` and `$u` are tables, `$n` is a name without one, and `$i` is a small number.
const STEPS: &[&str] = &[
    "CREATE TABLE $n (id INTEGER PRIMARY KEY AUTOINCREMENT, a INT, b TEXT); INSERT INTO $n (a, b) VALUES (1, 'seed')",
    "CREATE TABLE $n (id INTEGER PRIMARY KEY, a INT REFERENCES $t (id) ON DELETE SET NULL, b TEXT)",
    "CREATE TABLE IF NOT EXISTS $n (id INTEGER PRIMARY KEY, a INT, b TEXT); INSERT INTO $n (id, a) SELECT id, a FROM $t",
    "CREATE TABLE $n (id INTEGER PRIMARY KEY, a INT, b TEXT); ALTER TABLE $t ADD r$i INT REFERENCES $n (id)",
    "CREATE TABLE $n AS SELECT * FROM $t",
    "CREATE TABLE IF NOT EXISTS $t (id INTEGER PRIMARY KEY)",
    "CREATE TABLE rebuilt (id INTEGER PRIMARY KEY AUTOINCREMENT, a INT, b TEXT DEFAULT 'b$i'); \
     INSERT INTO rebuilt (id, a) SELECT id, a FROM $t; DROP TABLE $t; ALTER TABLE rebuilt RENAME TO $t",
    "ALTER TABLE $t RENAME TO $n; CREATE TABLE $t (id INTEGER PRIMARY KEY, a INT, b TEXT); \
     INSERT INTO $t (id, a) SELECT id, a FROM $n; DROP TABLE $n",
    "CREATE TEMP TABLE saved AS SELECT id FROM $t; UPDATE $u SET a = 1 WHERE id IN saved; DROP TABLE saved",
    "ALTER TABLE $t RENAME TO $n",
    "ALTER TABLE $t RENAME TO $n; UPDATE $n SET a = 1",
    "ALTER TABLE $t RENAME TO $n; ALTER TABLE $u RENAME TO $t; ALTER TABLE $n RENAME TO $u",
    "ALTER TABLE $t RENAME TO $u",
    "DROP TABLE $t",
    "DROP TABLE IF EXISTS $n; DROP TABLE IF EXISTS $t",
    "ALTER TABLE $t ADD c$i TEXT DEFAULT 'c'",
    "ALTER TABLE $t RENAME b TO b$i; ALTER TABLE $t ADD b TEXT",
    "ALTER TABLE $t DROP b; ALTER TABLE $t ADD b TEXT",
    "ALTER TABLE $t ALTER COLUMN b TO b TEXT COLLATE NOCASE",
    "CREATE INDEX i$i ON $t (a)",
    "CREATE INDEX brief ON $t (a, id); DROP INDEX brief",
    "CREATE TRIGGER g$i AFTER INSERT ON $t BEGIN UPDATE $u SET b = 'fired' WHERE id = 1; END",
    "INSERT INTO $t (a) VALUES (1) RETURNING id",
    "DELETE FROM $t WHERE id > $i; DELETE FROM sqlite_sequence WHERE name = '$t'",
    "UPDATE sqlite_sequence SET seq = seq + 10 WHERE name = '$t'",
    "SELECT count(*) FROM $t; PRAGMA foreign_key_check($t); PRAGMA table_info($t)",
];

/// Migrations of one statement, whose text does not show its shard.
const SINGLE_STEPS: &[&str] = &[
    "CREATE VIEW v$i AS SELECT \"id\" FROM \"$t\" WHERE \"b\" <> 'x'",
    "DROP VIEW IF EXISTS v$i",
    "DROP INDEX IF EXISTS i$i",
    "DROP TRIGGER IF EXISTS g$i",
];

pub(super) fn migration(rng: &mut StdRng, state: &State) -> String {
    let tables = state.names("table");
    let vacant: Vec<String> =
        (1..).map(|number: u32| format!("t{number}")).filter(|name| !tables.contains(name)).take(3).collect();
    let is_single = rng.random_ratio(1, 6);
    let count = if is_single { 1 } else { rng.random_range(1..=3) };
    let mut steps = Vec::new();
    if !is_single && rng.random() {
        steps.push("PRAGMA foreign_keys = OFF".to_string());
    }
    for name in &vacant[..count] {
        let templates = match tables.len() {
            0 | 1 => &STEPS[..1],
            _ if is_single => SINGLE_STEPS,
            _ => STEPS,
        };
        let mut step = templates.choose(rng).unwrap().replace("$n", name);
        for (placeholder, table) in ["$t", "$u"].into_iter().zip(tables.sample(rng, 2)) {
            step = step.replace(placeholder, table);
        }
        steps.push(step.replace("$i", &rng.random_range(1..=3_u8).to_string()));
    }
    steps.join("; ")
}

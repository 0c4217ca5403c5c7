//! Random triggers and generated columns, under random statements and commands. A log shows the order in which they fire.

use super::expressions::Generator;
use super::harness::{run_on_sqlite, seeds};
use crate::query::oracle;
use crate::transaction::tests::{Tables, shown};
use ddb_model::{Cell, Code, Precondition, PutMode, Value, Write};

const GENERATED: [&str; 6] =
    ["a + u", "iif(a > 2, s, a)", "substr(s, 1, a) || id", "nullif(a, u)", "s = 'x'", "CAST(a AS TEXT) || typeof(u)"];
const ACTIONS: [&str; 5] = ["CASCADE", "CASCADE", "SET NULL", "NO ACTION", "RESTRICT"];
const TABLES: [&str; 3] = ["p", "c", "d"];

/// `@` is a table, `#` a small number, `~` a row, `^` a conflict clause, and `$` a text.
const CONDITIONS: [&str; 11] = [
    "~.a > #",
    "~.s = $",
    "$ = ~.s",
    "~.s IN ($, 'q')",
    "~.a IS NOT ~.u",
    "~.id % 2",
    "~.id = '#'",
    "~.a = '#'",
    "EXISTS (SELECT 1 FROM @ WHERE s = ~.s)",
    "EXISTS (SELECT 1 FROM @ WHERE ~.s = s)",
    "(SELECT count(*) FROM @) > #",
];
const STEPS: [&str; 11] = [
    "UPDATE @ SET a = (a + 1) % 7 WHERE id = ~.id",
    "UPDATE @ SET s = ~.s WHERE a = ~.a",
    "UPDATE ^ @ SET u = # WHERE id = ~.a",
    "INSERT ^ INTO @ (id, a, u) VALUES (#, ~.a, #)",
    "INSERT INTO @ (id, a) VALUES (#, 1) ON CONFLICT (id) DO UPDATE SET a = ~.a + excluded.a",
    "DELETE FROM @ WHERE id = ~.a",
    "INSERT INTO log (what) SELECT count(*) || ' ' || changes() || ' ' || last_insert_rowid() FROM @",
    "SELECT RAISE(IGNORE) WHERE ~.a = #",
    "SELECT RAISE(ABORT, 'no #') WHERE ~.u = #",
    "SELECT CASE WHEN ~.a = # THEN RAISE(FAIL, 'failed') END",
    "SELECT 1",
];
const WRITES: [&str; 14] = [
    "UPDATE @ AS t SET a = (SELECT count(*) % 7 FROM log WHERE id > t.id)",
    "INSERT ^ INTO @ (id, a, u, s) VALUES (#, #, #, $) RETURNING *",
    "INSERT ^ INTO @ (id, a, s, k) VALUES (#, #, $, #), (#, #, $, NULL)",
    "INSERT OR IGNORE INTO @ (id, a, k) SELECT id, u, id FROM @ ORDER BY id",
    "INSERT INTO @ (id, a) VALUES (#, #), (#, #) ON CONFLICT (id) DO UPDATE SET a = excluded.a + 1 RETURNING id, g",
    "INSERT INTO @ (id, u) VALUES (#, #) ON CONFLICT DO NOTHING",
    "UPDATE @ SET a = (a + #) % 7 WHERE id > # RETURNING id, a, h",
    "UPDATE @ SET s = $ WHERE +g > #",
    "UPDATE ^ @ SET u = # WHERE id = #",
    "UPDATE ^ @ SET id = # WHERE id = #",
    "UPDATE @ SET k = # WHERE id = #",
    "UPDATE @ SET k = # WHERE a > #",
    "DELETE FROM @ WHERE id = #",
    "DELETE FROM @ WHERE a > 3 + # RETURNING id",
];

fn fill(random: &mut Generator, template: &str, rows: &[&'static str]) -> String {
    let part = |letter| match letter {
        '@' => random.pick(&TABLES).into(),
        '#' => (1 + random.below(6)).to_string(),
        '~' => random.pick(rows).into(),
        '^' => random.pick(&["", "", "OR IGNORE", "OR REPLACE", "OR ABORT"]).into(),
        '$' => random.pick(&["'x'", "'X'", "'yz'", "NULL"]).into(),
        letter => letter.to_string(),
    };
    template.chars().map(part).collect()
}

fn schema(random: &mut Generator) -> String {
    let mut schema = String::from("CREATE TABLE log (id INTEGER PRIMARY KEY AUTOINCREMENT, what TEXT);\n");
    for (table, parent) in TABLES.into_iter().zip(["p", "p", "c"]) {
        let (collation, generated, kind) =
            (random.pick(&["", "COLLATE NOCASE"]), random.pick(&GENERATED), random.pick(&["STORED", "VIRTUAL"]));
        let key =
            format!("REFERENCES {parent} ON DELETE {} ON UPDATE {}", random.pick(&ACTIONS), random.pick(&ACTIONS));
        let key = if table == "p" { "" } else { &key };
        let [id, u] = [(); 2].map(|()| random.pick(&["", "", "", "ON CONFLICT IGNORE", "ON CONFLICT REPLACE"]));
        schema += &format!(
            "CREATE TABLE {table} (id INTEGER PRIMARY KEY {id}, h TEXT AS (g || '!'), a INT DEFAULT 1, u INT UNIQUE {u}, s TEXT {collation},
            k INT {key}, g TEXT GENERATED ALWAYS AS ({generated}) {kind}); CREATE INDEX {table}_g ON {table} (g);\n"
        );
    }
    for number in 0..2 + random.below(8) {
        let event = random.pick(&["INSERT", "UPDATE", "UPDATE OF a, k", "DELETE"]);
        let rows = &["NEW", "old"][usize::from(event == "DELETE")..2 - usize::from(event == "INSERT")];
        let condition = if random.percent(40) { format!("WHEN {}", random.pick(&CONDITIONS)) } else { String::new() };
        let (timing, step) = (random.pick(&["BEFORE", "AFTER", "AFTER"]), random.pick(&STEPS));
        // SQLite computes generated columns for BEFORE triggers from only the columns that they name.
        let logged = if timing == "AFTER" { "~.h" } else { "~.s" };
        let template = format!(
            "CREATE TRIGGER g{number} {timing} {event} ON @ {condition} BEGIN
            INSERT INTO log (what) VALUES (json_array({number}, ~.id, ~.a, ~.k, {logged})); {step}; END;\n"
        );
        schema += &fill(random, &template, rows);
    }
    schema
}

/// A command, and the statement with the same effect.
fn command(random: &mut Generator) -> (String, Write) {
    let (table, id, value, when) = (random.pick(&TABLES), 1 + random.below(6), random.below(7), Precondition::Always);
    let cells = vec![("a".into(), Cell::Text(value.to_string())), ("g".into(), Cell::Exact(Value::Int(9)))];
    let put = |mode| Write::Put { table: table.into(), row_id: id.to_string(), cells, mode, when };
    match random.below(3) {
        0 => (format!("INSERT INTO {table} (id, a) VALUES ({id}, {value})"), put(PutMode::Insert)),
        1 => (format!("UPDATE {table} SET a = {value} WHERE id = {id}"), put(PutMode::Update)),
        _ => (
            format!("DELETE FROM {table} WHERE id = {id}"),
            Write::Delete { table: table.into(), row_id: id.to_string(), when },
        ),
    }
}

/// Returns the number of triggers that have fired.
fn compare(seed: u64, steps: usize) -> Result<usize, String> {
    let mut random = Generator::new(seed);
    let schema = schema(&mut random);
    let (ours, sqlite, mut fired) = (Tables::with(&schema), oracle(), 0);
    sqlite.execute_batch(&format!("PRAGMA foreign_keys = ON; {schema}")).unwrap();
    for _ in 0..steps {
        let queries = ["p", "c", "d", "p WHERE g > '3'", &format!("log WHERE id > {fired}")]
            .map(|from| format!("SELECT * FROM {from} ORDER BY id"));
        let state = || queries.each_ref().map(|query| shown(&run_on_sqlite(&sqlite, query, &[]).unwrap().rows));
        let (is_command, template) = (random.percent(25), random.pick(&WRITES));
        let (text, actual) = if is_command {
            let (text, write) = command(&mut random);
            (text, ours.command(write).map(|_| (String::new(), Some(1))))
        } else {
            let text = fill(&mut random, template, &[]);
            let output = if random.percent(20) { ours.run_large(&text, 1 << 30) } else { ours.run(&text) };
            let result = output
                .as_ref()
                .map(|output| (shown(&output.results[0].rows), output.results[0].changed))
                .map_err(Clone::clone);
            output.into_iter().for_each(|output| drop(ours.commit(output).unwrap()));
            (text, result)
        };
        let before = state();
        sqlite.execute_batch("BEGIN").unwrap();
        let expected = run_on_sqlite(&sqlite, &text, &[]).map(|result| (shown(&result.rows), result.changed));
        // A command looks for its row before any trigger runs, and does not succeed without a change.
        let is_refused = is_command
            && (matches!(expected, Ok((_, Some(0))))
                || actual.as_ref().is_err_and(|failure| failure.code == Code::RowExists));
        sqlite.execute_batch(if expected.is_err() || is_refused { "ROLLBACK" } else { "COMMIT" }).unwrap();
        let is_same = match (&actual, &expected) {
            (Ok(actual), Ok(expected)) => actual == expected,
            // After `FAIL`, SQLite still checks the foreign keys.
            (Err(failure), Err(_)) if failure.message == "failed" => true,
            (Err(failure), Err(error)) => {
                failure.code != Code::TriggerViolation || failure.message == error.to_string()
            }
            (actual, _) => actual.is_err() && is_refused,
        };
        let rows = queries.each_ref().map(|query| ours.line(query));
        if !is_same || rows != state() {
            let actual = actual.map_err(|failure| failure.message);
            return Err(format!(
                "SEED={seed}\n{schema}{before:?}\n{text}\nddb: {actual:?} {rows:?}\nSQLite: {expected:?} {:?}",
                state()
            ));
        }
        fired = ours.line("SELECT count(*) FROM log").parse().unwrap();
    }
    Ok(fired)
}

#[test]
#[ignore = "slow"]
fn random_triggers_and_generated_columns_match_sqlite() {
    let (fired, differences): (Vec<_>, Vec<_>) = seeds(6).map(|seed| compare(seed, 80)).partition(Result::is_ok);
    let differences: Vec<String> = differences.into_iter().filter_map(Result::err).collect();
    assert!(differences.is_empty(), "{} seeds differ:\n{}", differences.len(), differences.join("\n\n"));
    assert!(fired.into_iter().flatten().sum::<usize>() > 50);
}

#[test]
fn a_few_writes_with_triggers_match_sqlite() {
    compare(1, 20).unwrap_or_else(|difference| panic!("{difference}"));
}

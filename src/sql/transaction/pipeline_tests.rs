//! Tests that a script which has read writes in flight only takes effect with the results of a serial run.

use std::collections::VecDeque;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use super::open_transaction::ScriptOutput;
use super::tests::Tables;
use ddb_model::{Code, Guard, SqlResult, Write};
use ddb_store::{Pipeline, Ticket};

const SCHEMA: &str = "CREATE TABLE t (id INTEGER PRIMARY KEY, n INT CHECK (n < 40), u INT UNIQUE);
    CREATE TABLE child (id INTEGER PRIMARY KEY, parent INT REFERENCES t ON DELETE CASCADE);
    CREATE TABLE log (id INTEGER PRIMARY KEY, n INT); CREATE VIEW v AS SELECT 1 AS n;
    INSERT INTO t VALUES (1, 0, 1), (2, 0, 2)";

struct InFlight {
    write: Write,
    results: Vec<SqlResult>,
    ticket: Ticket,
}

/// Runs statements as `service::pipelining` does; `None` if they need an ordinary run.
fn propose(tables: &Tables, pipeline: &mut Pipeline, text: &str) -> Option<InFlight> {
    let view = pipeline.view(tables.store.view()).unwrap();
    let (guard, is_speculative) = (view.schema_guard(), view.is_speculative());
    let output = tables.run_on(view, text).ok().filter(|output| output.reads_only_by_id || !is_speculative)?;
    let ScriptOutput { results, script, filters, reads, guards, .. } = output;
    let write = script.into_checked_write(filters, reads, [guards, vec![guard]].concat());
    Some(InFlight { ticket: pipeline.push(&write, None), write, results })
}

fn apply(tables: &Tables, script: InFlight) -> Result<(), Code> {
    tables.apply(script.write, None).map(drop).map_err(|failure| failure.code)
}

#[test]
fn scripts_in_flight_build_on_each_other() {
    let (tables, mut pipeline) = (Tables::with(SCHEMA), Pipeline::default());
    let text = "UPDATE t SET n = n + 1 WHERE id = 1; INSERT INTO log (n) SELECT n FROM t WHERE id = 1";
    let mut scripts: VecDeque<InFlight> = (0..3).map(|_| propose(&tables, &mut pipeline, text).unwrap()).collect();
    // The store has applied one whose answer has not come yet.
    apply(&tables, scripts.pop_front().unwrap()).unwrap();
    scripts.push_back(propose(&tables, &mut pipeline, text).unwrap());
    scripts.into_iter().for_each(|script| apply(&tables, script).unwrap());
    assert_eq!(tables.line("SELECT group_concat(id || ':' || n, ' ') FROM log"), "1:1 2:2 3:3 4:4");
}

#[test]
fn outdated_reads_are_conflicts() {
    let increment = "UPDATE t SET n = n + 1 WHERE id = 1";
    for (lost, own, other) in [
        (Some(increment), increment, "SELECT 1"),
        (Some(increment), increment, "UPDATE t SET n = 7 WHERE id = 1"),
        (None, "INSERT INTO log (n) SELECT n FROM v", "DROP VIEW v; CREATE VIEW v AS SELECT 2 AS n"),
        (None, "INSERT INTO log (n) SELECT n FROM v", "DROP VIEW v"),
        (None, "INSERT INTO log (n) VALUES (1)", "INSERT INTO log (n) VALUES (2); DELETE FROM log"),
    ] {
        let (tables, mut pipeline) = (Tables::with(SCHEMA), Pipeline::default());
        let _lost = lost.map(|text| propose(&tables, &mut pipeline, text).unwrap());
        let script = propose(&tables, &mut pipeline, own).unwrap();
        tables.write(other).unwrap();
        assert_eq!(apply(&tables, script), Err(Code::Conflict), "{own}\n{other}");
    }
}

#[test]
fn ordinary_run_does_not_reuse_an_id_that_was_deleted_meanwhile() {
    let tables = Tables::with(SCHEMA);
    let late = tables.run("INSERT INTO log (n) VALUES (1)").unwrap();
    tables.write("INSERT INTO log (n) VALUES (2); DELETE FROM log").unwrap();
    let write = late.script.into_checked_write(late.filters, late.reads, late.guards);
    assert_eq!(tables.apply(write, None).unwrap_err().code, Code::Conflict);
}

#[test]
fn replace_conflicts_if_the_replaced_row_has_changed() {
    let tables = Tables::with(SCHEMA);
    let late = tables.run("REPLACE INTO t VALUES (3, 0, 1)").unwrap();
    tables.write("UPDATE t SET u = 9 WHERE id = 1").unwrap();
    let write = late.script.into_checked_write(late.filters, late.reads, late.guards);
    assert_eq!(tables.apply(write, None).unwrap_err().code, Code::Conflict);
}

#[test]
fn read_after_a_cascade_depends_on_the_tables_in_between() {
    let setup = "CREATE TABLE a (id INTEGER PRIMARY KEY, c INT REFERENCES c ON DELETE CASCADE);
        CREATE TABLE b (id INTEGER PRIMARY KEY, a INT REFERENCES a ON DELETE CASCADE);
        CREATE TABLE c (id INTEGER PRIMARY KEY, b INT REFERENCES b ON DELETE CASCADE);
        INSERT INTO a VALUES (1, NULL), (3, NULL); INSERT INTO b VALUES (1, 1); INSERT INTO c VALUES (1, 1);
        INSERT INTO a VALUES (2, 1)";
    for (text, expected) in [
        ("DELETE FROM a WHERE id = 1; SELECT count(*) FROM c", Err(Code::Conflict)),
        ("REPLACE INTO a VALUES (1, NULL) RETURNING (SELECT count(*) FROM c)", Err(Code::Conflict)),
        ("DELETE FROM a WHERE id IN (1, 2)", Err(Code::Conflict)),
        ("DELETE FROM a WHERE id = 1", Ok(())),
    ] {
        let tables = Tables::with(setup);
        let late = tables.run(text).unwrap();
        tables.write("UPDATE b SET a = 3").unwrap();
        assert_eq!(
            tables
                .apply(late.script.into_checked_write(late.filters, late.reads, late.guards), None)
                .map(drop)
                .map_err(|failure| failure.code),
            expected,
            "{text}"
        );
    }
}

/// They are in the log, so their values must never change.
#[test]
fn hashes_in_guards_are_frozen() {
    let (tables, mut pipeline) = (Tables::with(SCHEMA), Pipeline::default());
    let [_, second] = [(); 2].map(|()| propose(&tables, &mut pipeline, "UPDATE t SET n = n + 1 WHERE id = 1").unwrap());
    let Write::CheckedScript { guards, .. } = second.write else { panic!() };
    let [Guard::Row { digest, .. }, Guard::Schemas(fingerprint)] = guards[..] else { panic!("{guards:?}") };
    assert_eq!((digest, fingerprint), (0xa049424efbdc9b18a9d9601ccc178c4a, 0xf8db166e38db02c1));
}

/// Returns how many scripts committed with several guards.
fn disturb_pipeline(steps: usize) -> usize {
    const TEXTS: [&str; 12] = [
        "UPDATE t SET n = (n + 1) % 3 WHERE id = ? RETURNING n",
        "UPDATE t SET n = n + 1 WHERE id = ? RETURNING *",
        "UPDATE t SET n = coalesce((SELECT n FROM t WHERE id = ?), 0) WHERE id = ? RETURNING n",
        "UPDATE OR IGNORE t SET u = ? WHERE id = ? RETURNING u",
        "INSERT INTO t VALUES (?, 0, ?) ON CONFLICT (u) DO UPDATE SET n = n + 1 RETURNING *",
        "INSERT OR IGNORE INTO t VALUES (?, 0, ?) RETURNING id",
        "REPLACE INTO t VALUES (?, ?, ?)",
        "DELETE FROM t WHERE id = ? RETURNING n",
        "REPLACE INTO child VALUES (?, ?)",
        "DELETE FROM t WHERE id = ?; SELECT parent FROM child WHERE id = ?",
        "UPDATE t SET n = 0 WHERE u > ? RETURNING id",
        "UPDATE t SET n = 1 WHERE id = ? AND _revision % 2 = 0 RETURNING id",
    ];
    let (tables, mut pipeline, mut rng) = (Tables::with(SCHEMA), Pipeline::default(), StdRng::seed_from_u64(1));
    let (mut queue, mut dependent_commits) = (VecDeque::new(), 0);
    for _ in 0..steps {
        let template = TEXTS.choose(&mut rng).unwrap().chars();
        let text: String = template.map(|char| if char == '?' { rng.random_range('1'..'4') } else { char }).collect();
        match rng.random_range(0..20) {
            0 => _ = tables.write(&text),
            1 => _ = queue.pop_front(),
            2 if queue.len() > 1 => queue.swap(0, 1),
            ..12 if queue.len() < 4 => {
                queue.extend(propose(&tables, &mut pipeline, &text).map(|script| (script, text)))
            }
            _ => {
                let Some((InFlight { write, results, ticket }, text)) = queue.pop_front() else { continue };
                let serial = tables.run(&text).map(|output| (output.results, output.script.steps));
                let Write::CheckedScript { script, guards, .. } = write.clone() else { panic!("{write:?}") };
                let answer = tables.apply(write, None);
                match &answer {
                    Ok(_) => assert_eq!(Ok((results, script.steps)), serial, "{text}"),
                    Err(failure) => assert_eq!(failure.code, Code::Conflict),
                }
                dependent_commits += usize::from(answer.is_ok() && guards.len() > 1);
                pipeline.finish(ticket, answer.ok().map(|applied| applied.revision), tables.store.view().revision());
            }
        }
        if queue.is_empty() {
            // The requests of lost scripts have ended.
            pipeline = Pipeline::default();
        }
    }
    dependent_commits
}

#[test]
#[ignore = "slow"]
fn lost_reordered_and_overtaken_scripts_stay_serializable() {
    let dependent_commits = disturb_pipeline(4_000);
    assert!(dependent_commits > 50, "{dependent_commits}");
}

#[test]
fn a_short_disturbed_pipeline_stays_serializable() {
    assert!(disturb_pipeline(300) > 0);
}

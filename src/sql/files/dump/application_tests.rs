//! Tests that an application's SQLite file imports whole, or that the import names what differs.

use super::stage::{Skip, StagedDump};
use crate::SqlError;
use crate::query::ask;
use crate::transaction::shown;
use ddb_model::Failure;
use ddb_store::{Store, View};

const NOTES: &str = "CREATE TABLE n (body); INSERT INTO n VALUES ('Straße fox'), ('draft fox'), ('old fox');";

/// Imports the file that a script makes. Returns the tables, and the warnings and omissions as lines.
fn import(script: &str, skip: Skip) -> Result<(View, String), Failure> {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("app.db");
    crate::limits::install();
    let script = format!("PRAGMA synchronous = OFF; PRAGMA foreign_keys = OFF; {NOTES} {script}");
    rusqlite::Connection::open(&path).unwrap().execute_batch(&script).unwrap();
    let store = Store::in_memory().unwrap();
    let mut staged = StagedDump::open(&path, skip)?;
    let mut warnings = match staged.load(&store, 0, &mut drop) {
        Ok(warnings) => warnings,
        Err(SqlError::Refused(failure)) => return Err(failure),
        Err(SqlError::Store(error)) => panic!("{error}"),
    };
    warnings.extend(staged.skipped());
    Ok((store.view(), warnings.join("\n")))
}

fn rows(view: &View, query: &str) -> String {
    shown(&ask(view, query).unwrap().rows)
}

#[test]
fn index_that_differs_from_its_content_is_named() {
    for (options, documents, found, differs) in [
        ("", "body FROM n", "1 2 3", false),
        (", columnsize=0, detail=none, prefix=2", "body FROM n", "1 2 3", false),
        ("", "body FROM n WHERE rowid <> 2", "1 3", false),
        ("", "replace(body, 'ß', 'ss') FROM n", "1 2 3", true),
        ("", "body FROM n WHERE rowid <> 2; DELETE FROM n WHERE rowid = 3", "1", true),
        (", columnsize=0", "body FROM n WHERE rowid <> 2", "1 2 3", true),
    ] {
        let script = format!(
            "CREATE VIRTUAL TABLE f USING fts5(body, content=n{options}); INSERT INTO f (rowid, body) SELECT rowid, {documents}"
        );
        let (view, warnings) = import(&script, Skip::Nothing).unwrap();
        assert_eq!(rows(&view, "SELECT rowid FROM f('fox')"), found, "{script}");
        assert!(if differs { warnings.contains("which differs") } else { warnings.is_empty() }, "{script}: {warnings}");
    }
}

#[test]
fn one_obstacle_costs_no_other_search() {
    let sound = "CREATE VIRTUAL TABLE f USING fts5(body, content=n); INSERT INTO f (f) VALUES ('rebuild');
        CREATE TRIGGER fill AFTER INSERT ON n BEGIN INSERT INTO f (rowid, body) VALUES (new.rowid, new.body); END;";
    for (obstacle, warning) in [
        ("CREATE TABLE g (id INTEGER PRIMARY KEY, up REFERENCES g); INSERT INTO g VALUES (1, 2)", "not enforced"),
        ("CREATE VIRTUAL TABLE g USING fts5vocab(f, row)", "virtual table \"g\""),
        ("CREATE VIRTUAL TABLE g USING fts5(a, locale=1)", "virtual table \"g\""),
        (
            "CREATE VIRTUAL TABLE g USING fts5(a, content=''); INSERT INTO g (rowid, a) VALUES (1, 'x')",
            "imported empty",
        ),
        ("CREATE VIRTUAL TABLE g USING fts5(a, content=n); INSERT INTO g (rowid, a) VALUES (1, 'x')", "imported empty"),
    ] {
        let script = format!("{sound} {obstacle}");
        let hint = import(&script, Skip::Nothing).err().unwrap().hint.unwrap();
        assert!(hint.contains("--skip-unsupported"), "{obstacle}: {hint}");
        let (view, warnings) = import(&script, Skip::Unsupported).unwrap();
        assert!(warnings.contains(warning) && warnings.lines().count() == 1, "{obstacle}: {warnings}");
        assert_eq!(rows(&view, "SELECT rowid FROM f('old')"), "3");
        assert_eq!(rows(&view, "SELECT name FROM sqlite_schema WHERE type = 'trigger'"), "fill");
    }
}

#[test]
fn table_that_only_looks_like_a_shadow_table_is_kept() {
    let script = "CREATE TABLE f_content (a); CREATE TABLE f_parent (a); CREATE VIRTUAL TABLE f USING fts4(a, content=f_content)";
    let (view, _) = import(script, Skip::Unsupported).unwrap();
    assert_eq!(rows(&view, "SELECT name FROM sqlite_schema WHERE name LIKE 'f%' ORDER BY 1"), "f_content f_parent");
}

#[test]
fn milliseconds_of_prisma_get_a_warning() {
    for (records, time, warns) in [
        ("_prisma_migrations", "2208988800000", true),
        ("_prisma_migrations", "'2040-01-01T00:00:00.000+00:00'", false),
        ("migrations", "2208988800000", false),
    ] {
        let script = format!(
            "CREATE TABLE {records} (started_at DATETIME); INSERT INTO {records} VALUES (1700000000000);
             CREATE TABLE s (expires DATETIME); INSERT INTO s VALUES (NULL), ({time})"
        );
        assert_eq!(import(&script, Skip::Nothing).unwrap().1.contains("unixepoch-ms"), warns, "{script}");
    }
}

#[test]
fn application_id_is_kept() {
    let (view, warnings) = import("PRAGMA application_id = 7", Skip::Nothing).unwrap();
    assert_eq!(rows(&view, "PRAGMA application_id"), "7");
    assert_eq!(warnings, "");
}

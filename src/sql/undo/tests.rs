//! Tests the kinds of migration and the refusals that the random ones of `law` do not reach.

use std::sync::Arc;
use std::time::Duration;

use super::UndoOptions;
use crate::migration::{Migration, UndoCounts, explain_undo_failure};
use crate::transaction::Tables;
use crate::{QueryCancellation, SqlError};
use ddb_model::{Alteration, Code, Constraint, Failure, Write};
use ddb_store::{UndoError, UndoScope};

pub(super) const EXACT: &str = "PRAGMA sqlite_types = EXACT; ";

const USERS: &str = "CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT, city TEXT);
    INSERT INTO users VALUES (1, 'Ahmed', 'Cairo'), (2, 'Sara', 'Doha');";

pub(super) fn script(tables: &Tables, revision: u64, options: UndoOptions) -> Result<String, Failure> {
    let (view, cancellation) = (tables.store.view(), Arc::new(QueryCancellation::new(Duration::from_secs(300))));
    let first = view.origin_of_step(revision).unwrap();
    let migration = Migration::read(&view, first, first).unwrap().unwrap();
    assert_eq!(migration.unsupported(), None);
    migration.script(&view, options, &cancellation).map(|script| script.text).map_err(|error| match error {
        SqlError::Refused(failure) => failure,
        SqlError::Store(error) => panic!("{error}"),
    })
}

impl Tables {
    /// Does what the leader would. Returns the revisions of the steps.
    pub(super) fn build_indexes(&self) -> Vec<u64> {
        let mut revisions = Vec::new();
        while let Some(build) = self.store.view().builds().unwrap().pop() {
            let step = match build.index {
                Some(index) => Write::BuildIndex { table: build.table, index, rows: 1_000 },
                None => Write::FitRows { table: build.table, rows: 1_000 },
            };
            revisions.push(self.apply(step, None).unwrap().revision);
        }
        revisions
    }

    /// Reverts a write of rows.
    pub(super) fn undo_rows(&self, revision: u64) -> Result<(), UndoError> {
        let scope = UndoScope { from: revision, to: None, table: None, by: None, skips_conflicts: false, part: None };
        let mut reverts = self.store.view().plan_undo(&scope, 0)?.reverts;
        while let Some((write, _)) = reverts.next_write()? {
            self.apply(write, None)?;
        }
        Ok(())
    }

    /// Returns the revision.
    pub(super) fn migrate(&self, text: &str) -> u64 {
        self.write(&format!("{EXACT}{text}")).unwrap_or_else(|failure| panic!("{text}: {failure}"));
        self.store.view().revision()
    }

    pub(super) fn undo(&self, revision: u64) -> Result<UndoCounts, Failure> {
        let results = self.write(&script(self, revision, UndoOptions::default())?);
        Ok(UndoCounts::of(&results.map_err(explain_undo_failure)?))
    }

    pub(super) fn catalog(&self) -> String {
        self.line("SELECT sql FROM sqlite_master ORDER BY name").replace('"', "")
    }
}

fn users() -> Tables {
    Tables::with(&format!("{EXACT}{USERS}"))
}

#[test]
fn dropped_column_returns_beside_later_writes() {
    let tables = users();
    let catalog = tables.catalog();
    let revision = tables.migrate("CREATE TABLE cities (name TEXT); ALTER TABLE users DROP COLUMN city");
    tables.migrate("UPDATE users SET name = 'Lina' WHERE id = 2; INSERT INTO users VALUES (3, 'Omar'), (4, 'Gone')");
    tables.migrate("DELETE FROM users WHERE id = 4");
    let counts = tables.undo(revision).unwrap();
    let rows = &counts.tables["users"];
    assert_eq!((counts.schema_changes, rows.changed, rows.defaulted, &*rows.columns), (2, 2, 1, "city"));
    assert_eq!(tables.catalog(), catalog);
    tables.migrate("INSERT INTO users (name) VALUES ('New')");
    assert_eq!(tables.line("SELECT * FROM users"), "1,Ahmed,Cairo 2,Lina,Doha 3,Omar,null 5,New,null");
}

#[test]
fn only_a_rebuild_a_drop_or_a_constraint_needs_a_copy() {
    for (migration, is_copied) in [
        ("ALTER TABLE users ADD COLUMN boss INT REFERENCES users (id); CREATE INDEX by_boss ON users (boss)", false),
        ("ALTER TABLE users RENAME TO people; ALTER TABLE people RENAME COLUMN id TO number", false),
        ("ALTER TABLE users ADD COLUMN shout TEXT AS (upper(name)); UPDATE users SET city = lower(city)", false),
        ("ALTER TABLE users ALTER COLUMN name TO name TEXT NOT NULL", true),
    ] {
        let tables = users();
        tables.migrate(
            "CREATE TABLE posts (author INT REFERENCES users (id)); CREATE VIEW names AS SELECT id, name FROM users",
        );
        let (catalog, rows) = (tables.catalog(), tables.line("SELECT * FROM users"));
        let revision = tables.migrate(migration);
        let text = script(&tables, revision, UndoOptions::default()).unwrap();
        assert_eq!(text.contains("DROP TABLE"), is_copied, "{text}");
        tables.undo(revision).unwrap_or_else(|failure| panic!("{failure}: {text}"));
        assert_eq!((tables.catalog(), tables.line("SELECT * FROM users")), (catalog, rows));
    }
}

#[test]
fn migrations_are_undone_newest_first() {
    let tables = users();
    let first = tables.migrate("ALTER TABLE users DROP COLUMN city");
    let second = tables.migrate("ALTER TABLE users DROP COLUMN name");
    let failure = tables.undo(first).unwrap_err();
    assert_eq!(failure.hint.unwrap(), format!("undo the later changes first, beginning with: ddb undo {second}"));
    tables.undo(second).unwrap();
    tables.undo(first).unwrap();
    assert_eq!(tables.line("SELECT * FROM users"), "1,Ahmed,Cairo 2,Sara,Doha");
}

#[test]
fn later_objects_are_named_by_the_plan_and_by_an_earlier_script() {
    for (later, expected) in [
        ("CREATE VIEW v AS SELECT * FROM people", "view \"v\" is later"),
        ("CREATE TABLE t (a REFERENCES people)", "the foreign key of table \"t\" is later"),
        (
            "CREATE TABLE t (a); CREATE TRIGGER g AFTER INSERT ON t BEGIN DELETE FROM people; END",
            "trigger \"g\" of table \"t\"",
        ),
        ("CREATE TABLE users (a)", "the name \"users\" is in use again"),
        ("CREATE TABLE t (a); CREATE INDEX by_name ON t (a)", "the name \"by_name\" is in use again"),
        ("PRAGMA user_version = 9", "user_version has changed again"),
        ("CREATE INDEX by_city ON people (city)", "table \"people\" is no longer defined"),
    ] {
        let tables = users();
        tables.migrate("CREATE INDEX by_name ON users (name); SELECT 1");
        let revision =
            tables.migrate("DROP INDEX by_name; ALTER TABLE users RENAME TO people; PRAGMA user_version = 2");
        let earlier = script(&tables, revision, UndoOptions::default()).unwrap();
        tables.migrate(later);
        for failure in [tables.undo(revision).unwrap_err(), tables.write(&earlier).unwrap_err()] {
            assert!(failure.message.contains(expected), "{later}: {failure}");
        }
    }
}

#[test]
fn refusal_names_the_column_and_the_row() {
    let tables = users();
    let revision = tables.migrate("ALTER TABLE users ADD COLUMN age INT; UPDATE users SET city = upper(city)");
    tables.migrate("UPDATE users SET city = 'Tunis' WHERE id = 2");
    let failure = tables.undo(revision).unwrap_err();
    let expected =
        "column \"city\" in row \"2\" of table \"users\" has changed again since the migration; nothing was changed";
    assert_eq!((failure.code, &*failure.message), (Code::ConditionFailed, expected));
}

#[test]
fn script_fails_on_another_cluster() {
    let (tables, other) = (users(), users());
    let revision = tables.migrate("ALTER TABLE users DROP COLUMN city");
    assert_eq!(other.migrate("ALTER TABLE users DROP COLUMN city; CREATE TABLE t (a)"), revision);
    let failure = other.write(&script(&tables, revision, UndoOptions::default()).unwrap()).unwrap_err();
    assert_eq!(failure.code, Code::Compacted);
}

#[test]
fn step_of_an_index_names_its_migration() {
    let tables = users();
    tables.migrate("WITH RECURSIVE n (i) AS (SELECT 3 UNION ALL SELECT i + 1 FROM n LIMIT 2500) INSERT INTO users (id) SELECT i FROM n");
    let revision = tables.migrate("CREATE INDEX by_name ON users (name)");
    let steps = tables.build_indexes();
    assert!(steps.len() > 1 && steps.iter().all(|step| tables.store.view().origin_of_step(*step).unwrap() == revision));
    tables.undo(steps[1]).unwrap();
    assert!(!tables.catalog().contains("by_name"));
}

#[test]
fn copy_keeps_unenforced_keys() {
    let tables = users();
    tables.migrate("CREATE TABLE posts (author INT REFERENCES users, title TEXT)");
    let revision = tables.migrate("ALTER TABLE posts DROP COLUMN title");
    let settings = vec![Alteration::Constrain(Constraint::NoEnforce)];
    let changed_at = tables.apply(Write::alter_table("posts".into(), settings), None).unwrap().revision;
    assert!(Migration::read(&tables.store.view(), changed_at, changed_at).unwrap().is_none());
    tables.migrate("INSERT INTO posts (author) VALUES (9)");
    tables.undo(revision).unwrap();
    let posts = tables.store.view().table("posts").unwrap();
    assert_eq!(Vec::from_iter(posts.foreign_keys().map(|key| key.is_enforced)), [false]);
}

#[test]
fn full_text_follows_its_content() {
    let tables = users();
    tables.migrate(
        "CREATE VIRTUAL TABLE words USING fts5(name, content = 'users', content_rowid = 'id');
         INSERT INTO words (words) VALUES ('rebuild');
         CREATE VIRTUAL TABLE notes USING fts5(body); INSERT INTO notes VALUES ('kept')",
    );
    let revision = tables.migrate(
        "UPDATE users SET name = 'Omar' WHERE id = 1; INSERT INTO words (words) VALUES ('rebuild'); DROP TABLE notes",
    );
    tables.undo(revision).unwrap();
    assert_eq!(tables.line("SELECT rowid FROM words('Ahmed') UNION ALL SELECT body FROM notes('kept')"), "1 kept");
}

#[test]
#[ignore = "slow"]
fn widest_table_is_reverted() {
    let columns: Vec<String> = (1..1_000).map(|number| format!("c{number}")).collect();
    let tables = Tables::with(&format!("{EXACT}CREATE TABLE t (id INTEGER PRIMARY KEY, {})", columns.join(", ")));
    tables.migrate("INSERT INTO t (id, c1, c999) VALUES (1, 'a', 'z')");
    let revision =
        tables.migrate("ALTER TABLE t DROP COLUMN c1; UPDATE t SET c999 = 'y'; INSERT INTO t (id) VALUES (2)");
    assert_eq!(tables.undo(revision).unwrap().tables["t"].columns, "c1, c999");
    assert_eq!(tables.line("SELECT id, c1, c999 FROM t"), "1,a,z");
}

#[test]
fn rowids_return_for_the_undo_of_an_earlier_migration() {
    let rebuild = "CREATE TABLE copy (k TEXT PRIMARY KEY NOT NULL, name TEXT); INSERT INTO copy SELECT * FROM t;
        DROP TABLE t; ALTER TABLE copy RENAME TO t";
    for second in [rebuild, "CREATE TABLE other (x); REPLACE INTO t VALUES ('b', 'B')"] {
        let tables = Tables::with(&format!(
            "{EXACT}CREATE TABLE t (k TEXT PRIMARY KEY NOT NULL, name TEXT, city TEXT);
             INSERT INTO t VALUES ('a', 'A', 'Cairo'), ('b', 'B', 'Doha'), ('c', 'C', 'Oslo'); DELETE FROM t WHERE k = 'a'"
        ));
        let (older, newer) = (tables.migrate("ALTER TABLE t DROP COLUMN city"), tables.migrate(second));
        tables.migrate("INSERT INTO t VALUES ('d', 'D')");
        if second == rebuild {
            let hint = tables.undo(older).unwrap_err().hint.unwrap();
            assert!(hint.ends_with(&format!("ddb undo {newer}")), "{hint}");
        }
        tables.undo(newer).unwrap();
        tables.undo(older).unwrap();
        assert_eq!(tables.line("SELECT * FROM t ORDER BY k"), "b,B,Doha c,C,Oslo d,D,null");
    }
}

#[test]
fn values_that_were_computed_with_a_scratch_column_or_table_return() {
    for text in [
        "ALTER TABLE users ADD tmp; UPDATE users SET tmp = upper(city); UPDATE users SET city = tmp; ALTER TABLE users DROP tmp",
        "CREATE TABLE tmp (x); UPDATE users SET city = NULL; DROP TABLE tmp",
    ] {
        let tables = users();
        assert_eq!(tables.undo(tables.migrate(text)).unwrap().schema_changes, 0);
        assert_eq!(tables.line("SELECT city FROM users"), "Cairo Doha");
    }
}

#[test]
fn any_later_copy_may_have_changed_the_rowids() {
    let create = "CREATE TABLE t (name TEXT)";
    for later in [
        &[
            "CREATE TABLE n (name TEXT); INSERT INTO n SELECT * FROM t; ALTER TABLE t RENAME TO old; ALTER TABLE n RENAME TO t",
        ][..],
        &["CREATE TABLE saved AS SELECT * FROM t", "DROP TABLE t", create, "INSERT INTO t SELECT * FROM saved"],
    ] {
        let tables = Tables::with(&format!(
            "{EXACT}CREATE TABLE t (name TEXT, city TEXT);
             INSERT INTO t VALUES ('z', 'Zug'), ('a', 'Cairo'), ('b', 'Doha'); DELETE FROM t WHERE name = 'z'"
        ));
        let revision = tables.migrate("ALTER TABLE t DROP COLUMN city");
        later.iter().for_each(|text| _ = tables.migrate(text));
        assert!(tables.undo(revision).unwrap_err().message.contains("was rebuilt since"), "{later:?}");
    }
}

//! `ddb migrate` with what applications have: triggers, virtual tables, and keys that are declared while they are off.

use super::migrate::write;
use super::scripts::{stderr_of, stdout_of};
use crate::harness::Cluster;

const NAMES: &str =
    "ddb sql \"SELECT group_concat(name, ' ' ORDER BY name) FROM sqlite_master WHERE tbl_name NOT LIKE 'ddb%'\" -o raw";

#[tokio::test]
async fn unsupported_objects_stay_left_out_in_later_runs() {
    let cluster = Cluster::start(1).await;
    write(
        &cluster,
        "1.sql",
        "CREATE TABLE t (a TEXT); CREATE TABLE f_config (f TEXT);
        CREATE TRIGGER early AFTER UPDATE ON t BEGIN DELETE FROM F; UPDATE f_config SET f = 1; END;
        CREATE VIRTUAL TABLE IF NOT EXISTS main.\"f\" USING fts4(a);
        CREATE VIEW hits AS SELECT * FROM f('x'); CREATE VIEW v AS SELECT a AS f FROM t;
        CREATE TRIGGER via INSTEAD OF INSERT ON v BEGIN SELECT 1; END;
        CREATE TRIGGER kept AFTER INSERT ON t BEGIN INSERT INTO f_config (f) VALUES ('f'); END;
        INSERT INTO t VALUES ('x'); DELETE FROM f_segdir;",
    );
    assert!(stderr_of(&cluster, "ddb migrate m", 2).contains("--skip-unsupported"));
    assert_eq!(
        stderr_of(&cluster, "ddb migrate m --skip-unsupported", 0).replace("warning: m/1.sql, ", ""),
        "line 2: left out trigger \"early\", which uses \"F\"; its writes to \"f_config\" will not happen\n\
         line 3: left out virtual table \"f\"\n\
         line 4: left out view \"hits\", which uses \"f\"\n\
         line 5: left out trigger \"via\", which is INSTEAD OF\n\
         line 7: left out a statement that uses \"f_segdir\"\n"
    );
    assert_eq!(stdout_of(&cluster, &format!("{NAMES}; ddb search f_config --count")), "f_config kept t v\n1\n");
    stdout_of(&cluster, "ddb get ddb_migrations 1.sql -o json | grep $(sha256sum < m/1.sql | cut -c-64)");

    write(&cluster, "2.sql", "CREATE TRIGGER late AFTER INSERT ON t BEGIN INSERT INTO f VALUES (1); END");
    write(
        &cluster,
        "3.sql",
        "DROP TRIGGER early; DROP TRIGGER late; DROP VIEW hits; INSERT INTO v VALUES (1);
        ALTER TABLE f RENAME TO g; DROP TABLE g; CREATE TABLE g (a); INSERT INTO g VALUES (1);
        CREATE TRIGGER early AFTER INSERT ON t BEGIN DELETE FROM g; END; DROP TRIGGER kept;",
    );
    assert!(stderr_of(&cluster, "ddb migrate m", 2).contains("m/2.sql, line 1: "));
    let script =
        format!("ddb -q migrate m --skip-unsupported; ddb -q migrate m --check; {NAMES}; ddb search g --count");
    assert_eq!(stdout_of(&cluster, &script), "early f_config g t v\n1\n");

    // Without its END, the trigger would take the next statement with it.
    write(&cluster, "4.sql", "CREATE TEMP TRIGGER x AFTER INSERT ON t BEGIN SELECT 1; DELETE FROM g;");
    stderr_of(&cluster, "ddb migrate m --skip-unsupported", 2);
}

#[tokio::test]
async fn separators_of_tools_end_a_trigger() {
    let cluster = Cluster::start(1).await;
    write(
        &cluster,
        "1.sql",
        "-- +goose Up\nCREATE TABLE t (a)--> statement-breakpoint\n-- +goose StatementBegin
        CREATE TRIGGER x AFTER INSERT ON t BEGIN\nUPDATE t SET a = '\n--> statement-breakpoint\n';\nEND
        -- +goose StatementEnd\nINSERT INTO t VALUES (1);\n-- +goose Down\nDROP TABLE t;",
    );
    assert_eq!(stdout_of(&cluster, "ddb -q migrate m; ddb sql 'SELECT length(a) FROM t' -o raw"), "26\n");
}

#[tokio::test]
async fn a_leftover_file_does_not_hide_subdirectories() {
    let cluster = Cluster::start(1).await;
    for name in ["0002_old.sql", "1_a/migration.sql", "2_b/migration.sql"] {
        write(&cluster, name, "");
    }
    assert_eq!(
        stdout_of(&cluster, "ddb migrate m --dry-run 2>&1"),
        "warning: ignoring files, as the migrations are in subdirectories: 0002_old.sql\n1_a/migration.sql\n2_b/migration.sql\n"
    );
    let with_history = "mkdir n; cp m/*.sql n; ddb -q migrate n; ddb migrate m --check";
    assert!(stderr_of(&cluster, with_history, 2).contains("1_a/migration.sql has a version, but would be ignored"));
}

#[tokio::test]
async fn legacy_alter_table_lasts_into_later_files_and_runs() {
    let cluster = Cluster::start(1).await;
    let parent = "ddb -q migrate m; ddb sql \"SELECT [table] FROM pragma_foreign_key_list('c')\" -o raw";
    let tables = "CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE c (p INT REFERENCES p);";
    write(&cluster, "1.sql", &format!("PRAGMA legacy_alter_table = ON; {tables}"));
    assert_eq!(stdout_of(&cluster, parent), "p\n");
    let rebuild = "ALTER TABLE p RENAME TO old; CREATE TABLE p (id INTEGER PRIMARY KEY); DROP TABLE old;";
    write(&cluster, "2.sql", &format!("PRAGMA foreign_keys = OFF; {rebuild} PRAGMA legacy_alter_table = OFF;"));
    assert_eq!(stdout_of(&cluster, parent), "p\n");
    write(&cluster, "3.sql", "PRAGMA foreign_keys = OFF; ALTER TABLE p RENAME TO renamed;");
    assert_eq!(stdout_of(&cluster, parent), "renamed\n");
}

#[tokio::test]
async fn errors_have_the_column_of_the_file() {
    let cluster = Cluster::start(1).await;
    for (comment, line) in [("", 1), ("-- a comment\n", 2)] {
        write(&cluster, "1.sql", &format!("{comment}CREATE TABLE t (a TEXT); UPDATE t SET a = x;"));
        let error = stderr_of(&cluster, "ddb migrate m", 8);
        assert!(error.contains(&format!("at line {line} column 26")), "{error}");
    }
}

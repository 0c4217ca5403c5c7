//! `ddb demo --load` with dumps, migrations of other tools, SQLite files, and files that miss their table.

use super::scripts::{Script, stderr_of, stdout_of};
use crate::harness::Cluster;

const SCHEMA: &str =
    "CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE c (id INTEGER PRIMARY KEY, p INT REFERENCES p);";

/// The stdout and stderr of a demo with these arguments after `--load`.
#[track_caller]
fn load(cluster: &Cluster, arguments: &str, code: i32) -> (String, String) {
    Script::start(cluster, &format!("ddb -q demo --nodes 1 --load {arguments}")).finish(code)
}

#[tokio::test]
#[ignore = "slow"]
async fn a_dump_may_be_larger_than_a_transaction() {
    let cluster = Cluster::start(1).await;
    stdout_of(&cluster, "(echo id; seq 12000) | ddb import t - --create; mkdir d; ddb dump > d/t.sql");
    // Without a dump's header it runs as a script, which has a time limit. So one statement inserts all rows.
    let rows: Vec<String> = (1..=12_000).map(|id| format!("({id})")).collect();
    let script = format!("CREATE TABLE t (id INTEGER PRIMARY KEY); INSERT INTO t VALUES {};", rows.join(","));
    std::fs::write(cluster.path().join("bare.sql"), script).unwrap();
    for path in ["d/t.sql", "d", "bare.sql"] {
        assert_eq!(load(&cluster, &format!("{path} -- ddb search t --count"), 0).0, "12000\n");
    }
}

#[tokio::test]
async fn a_dump_keeps_its_foreign_keys() {
    let cluster = Cluster::start(1).await;
    stdout_of(&cluster, &format!("ddb sql --write '{SCHEMA}'; ddb dump | gzip > d.sql.gz"));
    assert!(load(&cluster, "d.sql.gz -- ddb insert c 1 p=7", 5).1.contains("refers to no row"));
    stdout_of(&cluster, "ddb dump | sed 's/^COMMIT/INSERT INTO c VALUES (1, 7); &/' > orphan.sql");
    assert!(load(&cluster, "orphan.sql -- true", 5).1.contains("--no-enforce-keys"));
    assert_eq!(load(&cluster, "orphan.sql --no-enforce-keys -- ddb search c --count", 0).0, "1\n");
}

#[tokio::test]
async fn an_sqlite_file_keeps_its_foreign_keys() {
    let cluster = Cluster::start(1).await;
    rusqlite::Connection::open(cluster.path().join("s.db")).unwrap().execute_batch(SCHEMA).unwrap();
    assert!(load(&cluster, "s.db -- ddb insert c 1 p=7", 5).1.contains("refers to no row"));
}

#[tokio::test]
async fn rollbacks_are_skipped_and_similar_tables_named() {
    let cluster = Cluster::start(1).await;
    let script = r"printf -- '-- +goose Up\nCREATE TABLE a (n INT);\n-- +goose Down\nDROP TABLE a;\n' > one.sql
        mkdir d; printf 'n\n1\n' | tee d/01_a.csv d/A.csv d/b.csv; echo 'INSERT INTO a VALUES (5)' | gzip > d/seed.sql.gz";
    stdout_of(&cluster, script);
    let (count, warnings) = load(&cluster, "one.sql --load d -- ddb search a --count", 0);
    assert_eq!(count, "1\n");
    assert_eq!(warnings.lines().map(|line| line.contains("to fill table \"a\"")).collect::<Vec<_>>(), [true, true]);
    let errors =
        stderr_of(&cluster, "ddb demo -o json --nodes 1 --load one.sql --load d/A.csv --load one.sql --once", 5);
    assert!(errors.lines().all(|line| line.starts_with("{\"error\"")), "{errors}");
}

#[tokio::test]
async fn a_rollback_under_an_unknown_heading_is_refused() {
    let cluster = Cluster::start(1).await;
    let script = r"mkdir d; printf -- '-- Up\nCREATE TABLE a (n INT);\n-- Down: drop it\nDROP TABLE a;\n' > d/1.sql";
    stdout_of(&cluster, script);
    for path in ["d", "d/1.sql"] {
        let (_, error) = load(&cluster, &format!("{path} -- true"), 2);
        assert!(error.contains("1.sql, line 3: this comment seems to begin a rollback"), "{error}");
    }
    assert!(stderr_of(&cluster, "ddb migrate d --dry-run", 2).contains("seems to begin a rollback"));
}

//! `ddb migrate`: each file is applied once, in order, or not at all.

use super::scripts::{Script, lines_of, run_under_leader_kills, stderr_of, stdout_of};
use crate::harness::Cluster;

/// Writes a file below the directory `m`.
pub(crate) fn write(cluster: &Cluster, name: &str, text: &str) {
    let path = cluster.path().join("m").join(name);
    std::fs::create_dir_all(path.parent().unwrap()).unwrap();
    std::fs::write(path, text).unwrap();
}

#[tokio::test]
#[ignore = "slow"]
async fn four_jobs_apply_each_file_once_while_leaders_are_killed() {
    let mut cluster = Cluster::start(3).await;
    write(&cluster, "0.sql", "CREATE TABLE steps (id INTEGER PRIMARY KEY, step INT)");
    // A unique index over so many rows cannot share a transaction with the row of its file.
    stdout_of(&cluster, "(echo a,b; seq 10001 | sed s/$/,0/) | ddb import large - --create");
    for step in 1..40 {
        let text = match step % 10 {
            5 if step == 15 => "CREATE UNIQUE INDEX by_a ON large (a)".into(),
            5 => format!("CREATE INDEX by_step_{step} ON steps (step)"),
            _ => format!("BEGIN;\nINSERT INTO steps (step) VALUES ({step});\nCOMMIT;"),
        };
        write(&cluster, &format!("{step}.sql"), &text);
    }
    run_under_leader_kills(&mut cluster, "ddb migrate m --timeout 60s >> log", 4, "log", &[10, 40, 70]).await;
    let applied = lines_of(&cluster, "log").iter().filter(|line| line.starts_with("applied ")).count();
    let steps = stdout_of(&cluster, "ddb migrate m --check -q; ddb sql 'SELECT step FROM steps ORDER BY id' -o raw");
    assert_eq!(steps, (1..40).filter(|step| step % 10 != 5).map(|step| format!("{step}\n")).collect::<String>());
    assert_eq!(applied, 40);
    write(&cluster, "40.sql", "CREATE UNIQUE INDEX by_b ON large (b)");
    assert!(stderr_of(&cluster, "ddb migrate m --timeout 60s", 5).contains("m/40.sql, line 1: "));
    stderr_of(&cluster, "ddb get ddb_migrations 40.sql --timeout 60s", 4);
}

#[tokio::test]
#[ignore = "slow"]
async fn jobs_that_lose_a_race_on_exact_tables_go_on() {
    let cluster = Cluster::start(1).await;
    write(&cluster, "0.sql", "CREATE TABLE t (n UNIQUE)");
    for step in 1..20 {
        write(&cluster, &format!("{step}.sql"), &format!("ALTER TABLE t ADD c{step}"));
    }
    let jobs: Vec<_> = (0..4).map(|_| Script::start(&cluster, "ddb migrate m --timeout 60s")).collect();
    let applied: usize = jobs.into_iter().map(|job| job.finish(0).0.matches("applied ").count()).sum();
    assert_eq!(applied, 20);
    write(&cluster, "20.sql", "INSERT INTO t (n) VALUES (1); INSERT INTO t (n) VALUES (1)");
    assert!(stderr_of(&cluster, "ddb migrate m", 5).contains("m/20.sql, line 1: "));
}

#[tokio::test]
async fn a_failure_names_file_and_line_and_leaves_no_trace() {
    let cluster = Cluster::start(1).await;
    write(
        &cluster,
        "1_it's.sql",
        "-- é\r\nPRAGMA foreign_keys = OFF; /* é */ CREATE TABLE t (id INTEGER PRIMARY KEY, n INT);\r\n",
    );
    write(&cluster, "2.sql", "INSERT INTO t VALUES (1, 7), (2, 7);\n\nINSERT INTO t VALUES (1, 8);");
    write(&cluster, "3.sql", "\nCREATE UNIQUE INDEX by_n ON t (n);");
    assert_eq!(Script::start(&cluster, "ddb migrate m --check").finish(5).0, "1_it's.sql\n2.sql\n3.sql\n");
    assert_eq!(stdout_of(&cluster, "ddb migrate m --dry-run > /dev/null; ddb table list --keys-only"), "");
    assert!(stderr_of(&cluster, "ddb migrate m", 5).contains("m/2.sql, line 3: "));
    assert_eq!(stdout_of(&cluster, "ddb search t --count; ddb migrate m --dry-run"), "0\n2.sql\n3.sql\n");
    write(&cluster, "2.sql", "INSERT INTO t VALUES (1, 7);\nINSERT INTO t VALUE (2, 7);");
    assert!(stderr_of(&cluster, "ddb migrate m", 2).contains("m/2.sql, line 2: "));

    write(&cluster, "2.sql", "INSERT INTO t VALUES (1, 7), (2, 7);");
    assert!(stderr_of(&cluster, "ddb migrate m", 5).contains("m/3.sql, line 2: "));
    assert_eq!(stdout_of(&cluster, "ddb search ddb_migrations --keys-only"), "1_it's.sql\n2.sql\n");
    let done = stdout_of(&cluster, "ddb -q delete t 2; ddb migrate m -o json");
    assert!(done.contains("\"name\":\"3.sql\",\"state\":\"applied\""), "{done}");
}

#[tokio::test]
async fn changed_and_unfinished_files_stop_everything() {
    let cluster = Cluster::start(1).await;
    write(&cluster, "1.sql", "CREATE TABLE t (n INT);\n");
    stdout_of(&cluster, "ddb migrate m");
    let said = stderr_of(&cluster, "mv m/1.sql m/01.sql; trap 'rm m/01.sql' EXIT; ddb migrate m", 5);
    assert!(said.contains("m/01.sql was already applied as 1.sql"), "{said}");
    write(&cluster, "0.sql", "-- nothing\n");
    write(&cluster, "1.sql", "CREATE TABLE t (n TEXT);\n");
    assert!(stderr_of(&cluster, "ddb migrate m", 5).contains("m/1.sql has changed"));
    assert_eq!(stdout_of(&cluster, "ddb search ddb_migrations --keys-only"), "1.sql\n");

    write(&cluster, "1.sql", "CREATE TABLE t (n INT);\r\n");
    write(&cluster, "2.sql", "DROP TABLE t");
    let said = stderr_of(&cluster, "ddb update ddb_migrations 1.sql state=started; ddb migrate m --timeout 2s", 5);
    assert!(said.contains("ddb update ddb_migrations 1.sql state=done") && said.contains("ddb delete"), "{said}");
    assert!(said.contains("older than an applied one: 0.sql"), "{said}");
    let waiting = Script::start(&cluster, "ddb migrate m");
    stdout_of(&cluster, "ddb get ddb_migrations 0.sql; ddb search t; ddb update ddb_migrations 1.sql state=done");
    assert!(waiting.finish(0).0.contains("applied 2.sql"));
}

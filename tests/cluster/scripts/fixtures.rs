//! `ddb demo --load`, `--detach` and `--stop`: a cluster for a CI job.

use super::scripts::{Script, at_home, stderr_of, stdout_of};
use crate::harness::Cluster;
use crate::terminal::Terminal;

fn demos_in(cluster: &Cluster) -> usize {
    let names = std::fs::read_dir(cluster.path()).unwrap().map(|entry| entry.unwrap().file_name());
    names.filter(|name| name.to_string_lossy().starts_with("ddb-demo-")).count()
}

#[tokio::test]
async fn a_demo_loads_sql_backups_and_rows() {
    let cluster = Cluster::start(1).await;
    let script = r"mkdir all; ddb -q table create old id; ddb -q insert old 7; ddb -q backup all/old.ddb
        echo 'CREATE TABLE users (id INTEGER PRIMARY KEY, zip TEXT)' > all/2_users.sql
        echo 'DROP TABLE users' > all/2_users.down.sql; echo 'About these files' > all/README.md
        printf 'zip\n10115\n' | gzip > all/users.csv.gz; printf 'a,b\n1,x\n' > new-one.csv
        echo 'DELETE FROM old' > last.sql
        DDB_CONTEXT=missing ddb demo --nodes 1 --load all --load new-one.csv --load last.sql -- sh -ec '
            ddb table list --keys-only; ddb search users -o jsonl; ddb search old --count'";
    let tables = "ddb_migrations\nnew_one\nold\nusers\n";
    assert_eq!(stdout_of(&cluster, script), format!("{tables}{{\"id\":1,\"zip\":\"10115\"}}\n0\n"));
    for end in ["--detach", "-- touch ran"] {
        let said = stderr_of(&cluster, &format!("ddb demo --nodes 1 --load last.sql {end}"), 4);
        assert!(said.contains("cannot load last.sql"), "{said}");
    }
    assert!(demos_in(&cluster) == 0 && !cluster.path().join("ran").exists());
}

#[tokio::test]
async fn demo_names_the_command_whose_options_it_suggests() {
    let script = r"printf 'id,a\n1,x\n2,y,z\n' > t.csv; ddb demo --nodes 1 --load t.csv -- true 2>&1 || true";
    let said = stdout_of(&Cluster::start(1).await, script);
    assert!(said.contains("--max-errors") && said.contains("options of ddb import"), "{said}");
}

#[tokio::test]
async fn a_detached_demo_runs_until_it_is_stopped() {
    let cluster = Cluster::start(1).await;
    let script = r#"printf 'id\n7\n' > t.csv; export DDB_LOCAL=1
        export $(ddb demo --detach --load t.csv)
        trap 'ddb demo --stop 2>&1 || echo "again: $?"; ddb status 2> /dev/null || echo "status: $?"' EXIT
        ddb search t --keys-only; ddb status --check -q; ddb demo --stop"#;
    let (stdout, _) = Script::start(&cluster, script).finish(0);
    assert!(stdout.starts_with("7\nstopped the demo\n") && stdout.ends_with("again: 4\nstatus: 3\n"), "{stdout}");
    assert_eq!(demos_in(&cluster), 0);
    stderr_of(&cluster, "ddb demo --stop", 2);
    stderr_of(&cluster, "mkdir mine; echo 1 > mine/keeper.pid; DDB_DEMO=mine ddb demo --stop", 4);
    assert!(cluster.path().join("mine/keeper.pid").exists());
}

#[tokio::test]
async fn commands_fail_after_the_variables_of_a_failed_demo_are_exported() {
    let cluster = Cluster::start(1).await;
    let endpoints = cluster.endpoints();
    let prepare = format!(
        "ddb table create keep id; ddb insert keep 1; echo 'DELETE FROM missing' > bad.sql
        ddb context add real -e {endpoints}; ddb context use real"
    );
    stdout_of(&cluster, &prepare);
    for (before, options, code) in [
        (format!("DDB_ENDPOINTS={endpoints}").as_str(), "--detach --nodes 1 --load bad.sql", 4),
        ("DDB_CONTEXT=real", "--detach --load missing.sql", 2),
        ("DDB_LOCAL=1", "--nodes 0 --detach", 2),
        ("DDB_OUTPUT=json", "--detatch", 2),
    ] {
        let script =
            format!("export {before}; export $(ddb demo {options} || echo $? > code); cat code; ddb delete keep 1");
        let (stdout, stderr) = Script::start(&cluster, &script).finish(2);
        assert!(stdout == format!("{code}\n") && stderr.contains("a demo that failed to start"), "{stdout}{stderr}");
    }
    // The context of `ddb context use` counts only on a terminal.
    let script = "export $(ddb demo --detach --once); ddb delete keep 1";
    assert_eq!(Terminal::start("sh", &["-c", script], |command| at_home(command, &cluster)).wait_for_end(), Some(2));
    assert_eq!(stdout_of(&cluster, "ddb demo --detach --once -o json || ddb search keep --count"), "1\n");
}

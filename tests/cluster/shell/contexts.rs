//! Named clusters: which one a command reaches, with whose token, and what a read-only one refuses.

use crate::harness::Cluster;
use crate::scripts::{at_home, stderr_of, stdout_of};
use crate::security::{closed, say};
use crate::terminal::Terminal;

/// The cluster of the directory, and another one that the contexts `far` and `view` name.
async fn clusters() -> (Cluster, Cluster) {
    let (near, far) = (Cluster::start(1).await, Cluster::start(1).await);
    let script = format!(
        "ddb table create near_table id; ddb context add far -e {0}; ddb context add view -e {0} --read-only
        export DDB_CONTEXT=far; ddb table create far_table id n; ddb insert far_table 1; mkdir empty",
        far.endpoints()
    );
    stdout_of(&near, &script);
    (near, far)
}

#[tokio::test]
async fn options_come_before_variables_and_those_before_the_directory() {
    let (near, far) = clusters().await;
    let own = near.endpoints();
    stdout_of(&near, "ddb context use far");
    for (start, table) in [
        ("ddb --context far".into(), "far_table\n"),
        ("DDB_CONTEXT=far ddb".into(), "far_table\n"),
        (format!("DDB_LOCAL=1 DDB_ENDPOINTS={own} DDB_CONTEXT=missing ddb --context far"), "far_table\n"),
        (format!("DDB_CONTEXT=far ddb -e {own}"), "near_table\n"),
        ("DDB_CONTEXT=far ddb --local".into(), "near_table\n"),
        ("ddb".into(), "near_table\n"),
    ] {
        let script = format!("{start} table list --keys-only; echo table list --keys-only | {start} shell");
        assert_eq!(stdout_of(&near, &script), table.repeat(2), "{start}");
    }
    for (line, code, said) in [
        (format!("DDB_CONTEXT=far DDB_ENDPOINTS={own} ddb status"), 2, "DDB_CONTEXT and DDB_ENDPOINTS"),
        ("ddb --context fra status".into(), 2, "did you mean \"far\"?"),
        ("ddb --context far --config config.json status".into(), 0, "--config are ignored, because context far"),
        ("ddb -e '' status".into(), 0, &format!("-e is empty, so the cluster at {own}")),
        (format!("DDB_ENDPOINTS={own} ddb context add other"), 2, "requires its nodes"),
        (format!("ddb context add far -e {own}"), 5, "already exists"),
        ("cd empty; echo '{\"port\":1}' > config.json; ddb status".into(), 2, "name the nodes: -e"),
    ] {
        assert!(stderr_of(&near, &line, code).contains(said), "{line}");
    }
    assert!(stdout_of(&near, "ddb --context far status").starts_with("context far: cluster"));
    let show = "sh -c 'echo ${DDB_CONTEXT-none} ${DDB_ENDPOINTS-none}'";
    let script = format!(
        "export DDB_ENDPOINTS={own}; ddb --context far lock a -- {show}
        ddb --context far watch far_table --since 1 --no-follow --exec 'echo $DDB_CONTEXT ${{DDB_ENDPOINTS-none}}'
        ddb context remove view -q; ddb context list -o raw"
    );
    assert_eq!(stdout_of(&near, &script), format!("far none\nfar none\nfar\ttrue\t{}\tfalse\n", far.endpoints()));
}

#[tokio::test]
async fn a_read_only_context_refuses_every_change() {
    let (near, far) = clusters().await;
    stdout_of(
        &near,
        "mkdir m; echo 'CREATE TABLE t (a)' > m/1.sql; printf 'id\\n2\\n' > 2.csv; ddb --context far backup b.ddb",
    );
    let before = far.get(1, "/v1/tables").await.json;
    for line in [
        "insert far_table 2",
        "update far_table --all --limit 1 n+=1",
        "delete far_table --all",
        "table drop far_table --yes",
        "sql --write 'DELETE FROM far_table WHERE 1'",
        "import far_table 2.csv",
        "restore b.ddb --table far_table --as copy",
        "undo 2 --yes",
        "migrate m",
        "lock deploy -- true",
        "bench insert",
        "token create ci read",
        "shell <<'END'\n\\set context far\nsearch far_table\n\\set context view\ndelete far_table 1\nEND",
    ] {
        assert!(stderr_of(&near, &format!("ddb --context view {line}"), 9).contains("is read-only"), "{line}");
    }
    stdout_of(
        &near,
        "export DDB_CONTEXT=view; ddb sql 'SELECT 1'; ddb delete far_table --all --dry-run; ddb undo 2 --dry-run",
    );
    assert_eq!(far.get(1, "/v1/tables").await.json, before);
}

#[tokio::test]
async fn the_context_of_use_counts_on_a_terminal_and_is_named_in_questions() {
    let (near, far) = clusters().await;
    stdout_of(&near, "ddb context use far");
    let start = |line: &str| {
        let mut terminal =
            Terminal::start("sh", &["-c", &format!("cd empty; {line}")], |command| at_home(command, &near));
        terminal.wait_for(&format!("using context far: {}", far.endpoints()));
        terminal
    };
    for line in [
        "ddb delete far_table --all --yes -q",
        "echo y | ddb update far_table --all n=2 --yes -q",
        "echo 1 | ddb delete far_table - --yes -q",
        "ddb sql --write --yes -q 'DELETE FROM far_table'",
        "echo 'DELETE FROM far_table;' | ddb shell --yes -q",
        "ddb table drop far_table --yes -q",
        "ddb table alter far_table drop n",
        "ddb sql --write 'ALTER TABLE far_table DROP n'",
    ] {
        let mut terminal = start(line);
        terminal.wait_for(&format!("in context far at {}", far.endpoints()));
        terminal.type_keys("n\n");
        assert_eq!(terminal.wait_for_end(), Some(2), "{line}");
    }
    let mut shell = start("ddb shell");
    shell.wait_for("[far] ");
    assert_eq!(far.type_in("search far_table -o csv", 0), "id,n\n1,\n");
    assert_eq!(stdout_of(&near, "cd empty; DDB_COMPLETE=fish ddb search ''"), "far_table\t\n");
}

#[tokio::test]
async fn the_token_of_a_context_comes_before_that_of_a_variable() {
    let (near, far) = (Cluster::start(1).await, closed(1).await);
    std::fs::write(near.path().join("token"), say(&far, "token create ci read -q", 0)).unwrap();
    let script = format!(
        "ddb context add own -e {0} --token-file token; ddb context add bare -e {0}; export DDB_TOKEN=$(cat token)
        cd /; DDB_TOKEN=ddb_wrong ddb --context own table list; ddb --context bare table list",
        far.endpoints()
    );
    stdout_of(&near, &script);
    stderr_of(&near, "ddb --context bare table list", 9);
    std::fs::write(near.path().join("admin"), say(&far, "token create deployer admin -q", 0)).unwrap();
    stdout_of(&near, "ddb --context own --token-file admin lock a -- ddb table create t id");
}

//! `BEGIN;` in `ddb shell`: an open transaction at the prompt, and one request if it is pasted whole.

use super::shell::at_terminal;
use crate::harness::Cluster;
use crate::scripts::{stderr_of, stdout_of};
use crate::terminal::Terminal;

const IDS: &str = "ddb sql 'SELECT id FROM t ORDER BY id' -o raw";

async fn with_table() -> Cluster {
    let cluster = Cluster::start(1).await;
    stdout_of(&cluster, "ddb sql --write 'CREATE TABLE t (id INTEGER PRIMARY KEY, parent INT REFERENCES t)'");
    cluster
}

fn start_shell(cluster: &Cluster, term: &str) -> Option<Terminal> {
    let mut shell = at_terminal(cluster, &["shell", "--timeout", "30s"], &[("TERM", term)])?;
    shell.wait_for("> ");
    Some(shell)
}

/// Enters each line, and waits for its output and the next prompt.
fn enter(shell: &mut Terminal, steps: &[(&str, &str)]) {
    for (line, output) in steps {
        shell.type_keys(&format!("{line}\r"));
        shell.wait_for(output);
        shell.wait_for("> ");
    }
}

#[tokio::test]
async fn statements_run_at_once_and_take_effect_at_commit() {
    let cluster = with_table().await;
    let Some(mut shell) = start_shell(&cluster, "xterm") else { return };
    let steps = [
        ("BEGIN;", " transaction"),
        ("INSERT INTO t (id) VALUES (1);", "1 row changed (not yet committed)"),
        ("SAVEPOINT a; INSERT INTO t (id) VALUES (2); ROLLBACK TO a; SELECT 700 + sum(id) FROM t;", "701"),
        ("BEGIN;", "already open"),
        ("insert t 3", "not yet committed"),
        ("delete t 3", "not yet committed"),
        ("search t", "only SQL"),
        ("\\set local on", "cannot change"),
        ("\\d t", "table t: 0 rows"),
        ("PRAGMA defer_foreign_keys = ON; INSERT INTO t VALUES (4, 5);", "1 row changed"),
        ("COMMIT;", "error:"),
        ("INSERT INTO t (id) VALUES (5);", "not yet committed"),
    ];
    enter(&mut shell, &steps);
    assert_eq!(stdout_of(&cluster, IDS), "");
    let delete = ("BEGIN IMMEDIATE; DELETE FROM t WHERE id = 1;", "1 row changed (not yet committed)");
    enter(&mut shell, &[("COMMIT;", "committed (revision 2)"), delete, ("ROLLBACK;", "rolled back"), delete]);
    shell.type_keys("\x04");
    shell.wait_for("the open transaction was rolled back");
    assert_eq!(stdout_of(&cluster, IDS), "1\n4\n5\n");
}

#[tokio::test]
async fn pasted_transaction_fails_as_a_whole() {
    let cluster = with_table().await;
    let text = "BEGIN;\rINSERT INTO t (id) VALUES (1);\rINSERT INTO t (id) VALUES (1);\rCOMMIT;";
    for (term, keys) in [("xterm", text), ("xterm", &format!("\x1b[200~{text}\x1b[201~")), ("dumb", text)] {
        let Some(mut shell) = start_shell(&cluster, term) else { return };
        enter(
            &mut shell,
            &[(keys, "statements[1]"), ("COMMIT;", "no transaction is open"), ("BEGIN;", " transaction")],
        );
    }
    stderr_of(&cluster, "ddb shell -k -c 'BEGIN; SAVEPOINT a; ROLLBACK TO a; INSERT INTO t (id) VALUES (1); END;'", 2);
    assert_eq!(stdout_of(&cluster, IDS), "");
}

#[tokio::test]
#[ignore = "slow"]
async fn nothing_runs_alone_after_a_lost_transaction_or_a_failed_begin() {
    let mut cluster = with_table().await;
    let Some(mut shell) = start_shell(&cluster, "xterm") else { return };
    let Some(mut late) = start_shell(&cluster, "xterm") else { return };
    enter(&mut shell, &[("BEGIN; INSERT INTO t (id) VALUES (1);", "not yet committed")]);
    cluster.kill(1);
    enter(&mut late, &[("BEGIN;", "statements are collected")]);
    cluster.spawn(1);
    stdout_of(&cluster, "ddb wait --timeout 60s");
    let insert = ("INSERT INTO t (id) VALUES (2);", "transaction lost");
    enter(&mut shell, &[insert, insert, ("COMMIT;", "is lost"), ("insert t 3", "inserted row 3")]);
    enter(&mut late, &[("INSERT INTO t (id) VALUES (4);\rROLLBACK;", "nothing was written")]);
    assert_eq!(stdout_of(&cluster, IDS), "3\n");
}

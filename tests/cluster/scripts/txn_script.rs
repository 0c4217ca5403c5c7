//! `ddb txn -- COMMAND`: the SQL of a script is committed whole or not at all.

use std::io::{Read as _, copy};
use std::net::{Shutdown, TcpListener, TcpStream};

use rustix::process::Signal;

use super::scripts::{Script, stderr_of, stdout_of, wait_for_lines};
use crate::harness::{Cluster, eventually};
use crate::security::{closed, say, token};

const INCREMENT: &str = r#"ddb sql -q --write "UPDATE t SET n = n + 1 WHERE id = 1""#;
const READ: &str = r#"ddb sql "SELECT n FROM t" -o raw --timeout 60s"#;

async fn counter() -> Cluster {
    let cluster = Cluster::start(1).await;
    stdout_of(&cluster, "export DDB_TIMEOUT=60s; ddb table create t id:int n:int; ddb insert t 1 n=0");
    cluster
}

fn txn(script: &str) -> String {
    format!("exec ddb txn -- sh -ec '{script}'")
}

/// Starts a transaction that increments the counter, and runs `rest` after `resume`.
async fn pause_before(cluster: &Cluster, rest: &str) -> Script {
    stdout_of(cluster, "rm -f held go; mkfifo go");
    let script = Script::start(cluster, &txn(&format!("{INCREMENT}; echo > held; read line < go; {rest}")));
    wait_for_lines(cluster, "held", 1).await;
    script
}

fn resume(cluster: &Cluster) {
    std::fs::write(cluster.path().join("go"), "\n").unwrap();
}

#[tokio::test]
async fn exit_code_decides_between_commit_and_rollback() {
    let cluster = counter().await;
    let script = txn(&format!("cd /; {INCREMENT}; {READ}; DDB_TRANSACTION= {READ}"));
    assert_eq!(Script::start(&cluster, &script).finish(0), ("1\n0\n".into(), "committed (revision 3)\n".into()));
    assert_eq!(stderr_of(&cluster, &txn(&format!("{INCREMENT}; exit 42")), 42), "rolled back\n");
    stderr_of(&cluster, "ddb txn -- ./missing", 127);
    assert_eq!(stdout_of(&cluster, &format!("{READ}; find . -name 'ddb-txn-*'")), "1\n");
}

#[tokio::test]
async fn savepoints_and_failed_statements_undo_only_their_part() {
    let cluster = counter().await;
    let script = format!(
        r#"{INCREMENT} -o json; ddb sql "SAVEPOINT a"; {INCREMENT}; ddb shell -c "ROLLBACK TO a; RELEASE a"
        ddb sql --write "INSERT INTO t VALUES (2, 0), (1, 0)" || echo $?"#
    );
    assert_eq!(stdout_of(&cluster, &txn(&script)), "{\"changed\":1,\"revision\":null}\n5\n");
    assert_eq!(stdout_of(&cluster, READ), "1\n");
}

#[tokio::test]
async fn queries_print_as_outside_of_a_transaction() {
    let cluster = counter().await;
    let script = r#"for format in table json csv; do
            ddb sql "SELECT n, n, 1.0, NULL, zeroblob(2), json_array(1), :a FROM t" -p a=b -o $format
        done
        ddb sql "SELECT 1; SELECT 2"; ddb sql --explain "SELECT * FROM t WHERE id = 1"
        ddb sql "SELECT * FROM t WHERE n = 9" -o csv --fail-empty || echo $?"#;
    assert_eq!(stdout_of(&cluster, &txn(script)), stdout_of(&cluster, script));
}

#[tokio::test]
async fn commands_that_cannot_join_exit_with_2() {
    let cluster = counter().await;
    let commands = [
        "search t",
        "update t --where id=1 n=1 --yes",
        "wait t id=1",
        "txn -- true",
        "lock a -- true",
        r#"shell -c "export t""#,
        "sql --write COMMIT",
        r#"sql "DELETE FROM t WHERE id = 1""#,
        r#"sql --write "DELETE FROM t WHERE id = 1; COMMIT""#,
        r#"sql --write "DELETE FROM t WHERE id = 1" --dry-run"#,
    ];
    let script = commands.map(|command| format!("ddb {command} || echo $?\n")).concat() + "ddb status > /dev/null";
    assert_eq!(stdout_of(&cluster, &txn(&script)), "2\n".repeat(commands.len()));
    stderr_of(&cluster, "ddb txn --dry-run -- true", 2);
    assert_eq!(stdout_of(&cluster, READ), "0\n");
}

#[tokio::test]
async fn signals_end_the_command_and_roll_back() {
    let cluster = counter().await;
    for (signal, code) in [(Signal::TERM, 143), (Signal::KILL, -1)] {
        let script = pause_before(&cluster, "true").await;
        script.signal(signal);
        script.finish(code);
    }
    assert_eq!(stdout_of(&cluster, READ), "0\n");
}

#[tokio::test]
async fn unanswered_statement_prevents_the_commit() {
    let cluster = counter().await;
    let (proxy, node) = (TcpListener::bind("127.0.0.1:0").unwrap(), cluster.node(1).address.replace("http://", ""));
    let address = proxy.local_addr().unwrap();
    // The proxy passes one request on and drops its answer. The rollback that follows reaches nobody.
    std::thread::spawn(move || {
        let (client, mut server) = (proxy.accept().unwrap().0, TcpStream::connect(node).unwrap());
        let (mut from, mut to) = (client.try_clone().unwrap(), server.try_clone().unwrap());
        std::thread::spawn(move || copy(&mut from, &mut to));
        server.read_exact(&mut [0]).unwrap();
        client.shutdown(Shutdown::Both).unwrap();
    });
    let script = txn(&format!("{INCREMENT} -e {address} || echo $?; {READ}"));
    let (stdout, stderr) = Script::start(&cluster, &script).finish(6);
    assert!(stdout == "6\n1\n" && stderr.contains("one of its statements got no answer"), "{stdout}{stderr}");
    assert_eq!(stdout_of(&cluster, READ), "0\n");
}

#[tokio::test]
async fn command_inherits_cluster_and_login() {
    let cluster = closed(1).await;
    say(&cluster, "table create t id:int n:int", 0);
    say(&cluster, "insert t 1 n=0", 0);
    std::fs::write(cluster.path().join("token"), token(&cluster, "ci", "write")).unwrap();
    let login = format!("-e {} --token-file token", cluster.endpoints());
    stdout_of(&cluster, &format!("ddb context add reader {login} --read-only"));
    let script = |options: &str| format!("ddb txn {options} -- sh -ec 'cd /; {READ}; {INCREMENT} || echo $?'");
    assert_eq!(stdout_of(&cluster, &script(&login)), "0\n");
    assert_eq!(stdout_of(&cluster, &script("--local")), "1\n");
    assert_eq!(stdout_of(&cluster, &script("--context reader")), "2\n9\n");
}

#[tokio::test]
#[ignore = "slow"]
async fn idle_command_keeps_the_lock_and_status_names_it() {
    let cluster = counter().await;
    let holder = pause_before(&cluster, INCREMENT).await;
    let waiter = Script::start(&cluster, &format!("exec ddb txn --timeout 5m -- {READ}"));
    stderr_of(&cluster, "ddb txn --timeout 500ms -- true", 6);
    let is_named = async || stdout_of(&cluster, "ddb status").contains("has held the write lock").then_some(());
    eventually("the status names the holder", is_named).await;
    resume(&cluster);
    holder.finish(0);
    assert_eq!(waiter.finish(0).0, "2\n");
}

#[tokio::test]
#[ignore = "slow"]
async fn killed_node_gives_exit_code_6_however_the_command_ends() {
    let mut cluster = counter().await;
    for (ending, restarts) in [("exit 1", true), ("exit 0", true), ("exit 0", false)] {
        let script = pause_before(&cluster, &format!("{INCREMENT} || {ending}")).await;
        cluster.kill(1);
        if restarts {
            cluster.spawn(1);
            stdout_of(&cluster, "ddb wait --timeout 60s");
        }
        resume(&cluster);
        assert!(script.finish(6).1.contains("the transaction is lost"));
    }
    cluster.spawn(1);
    assert_eq!(stdout_of(&cluster, &format!("ddb wait --timeout 60s > /dev/null; {READ}")), "0\n");
}

//! `ddb lock`: one holder at a time, whatever happens to holders and leaders.

use rustix::process::Signal;

use super::scripts::{Script, at_home, lines_of, run_under_leader_kills, stderr_of, stdout_of, wait_for_lines};
use crate::harness::{Cluster, remark};
use crate::security::{closed, say, token};
use crate::terminal::Terminal;

/// Starts a holder whose command has two children, one without its process group and environment. All keep its stdout
/// open, so `finish` proves that they have ended.
async fn hold(cluster: &Cluster, options: &str, prelude: &str) -> Script {
    let _ = std::fs::remove_file(cluster.path().join("held"));
    let command = format!("{prelude} sleep 600 & setsid env -i sh -c \"echo > held; exec sleep 600\" & wait; wait");
    let script = Script::start(cluster, &format!("exec ddb lock deploy {options} -- sh -c '{command}'"));
    wait_for_lines(cluster, "held", 1).await;
    script
}

#[tokio::test]
#[ignore = "slow"]
async fn eight_scripts_never_overlap_while_leaders_are_killed() {
    let mut cluster = Cluster::start(3).await;
    let section = "echo in $DDB_LOCK_REVISION >> log; ddb table list > /dev/null; echo out $DDB_LOCK_REVISION >> log";
    let script =
        format!("export DDB_TIMEOUT=60s; for _ in 1 2 3 4 5; do ddb lock deploy -q -- sh -ec '{section}'; done");
    run_under_leader_kills(&mut cluster, &script, 8, "log", &[9, 31, 55]).await;
    let (log, mut last) = (lines_of(&cluster, "log"), 0);
    assert_eq!(log.len(), 80);
    for pair in log.chunks(2) {
        let token: u64 = pair[0].strip_prefix("in ").unwrap().parse().unwrap();
        assert!(token > last && pair[1] == format!("out {token}"), "{log:?}");
        last = token;
    }
    assert_eq!(stdout_of(&cluster, "ddb search ddb_locks --count --timeout 60s"), "0\n");
}

#[tokio::test]
async fn exit_codes_and_signals_pass_through_and_the_lock_is_released() {
    let cluster = Cluster::start(1).await;
    stderr_of(&cluster, "ddb lock deploy -- sh -c 'exit 42'", 42);
    stderr_of(&cluster, "ddb lock deploy --wait 0s -- ./missing", 127);
    assert_eq!(stdout_of(&cluster, "echo data | ddb lock deploy --wait 0s -- cat"), "data\n");
    let holder = hold(&cluster, "--ttl 1h", "").await;
    for wait in ["0s", "200ms"] {
        let said = stderr_of(&cluster, &format!("ddb lock deploy --wait {wait} -- touch ran"), 5);
        assert!(said.contains("error: lock \"deploy\" is held by ") && said.contains("(pid "), "{said}");
    }
    assert!(
        stderr_of(&cluster, "ddb lock deploy --wait 0s --conflict-exit-code 75 -- touch ran", 75).contains("is held")
    );
    assert_eq!(stderr_of(&cluster, "ddb -q lock deploy --wait 0s -E 0 -- touch ran", 0), "");
    stderr_of(&cluster, "ddb lock other --wait 0s -E 0 -- sh -c 'exit 5'", 5);
    holder.signal(Signal::TERM);
    holder.finish(143);
    assert!(!cluster.path().join("ran").exists());
    stdout_of(&cluster, "ddb lock deploy --wait 0s -- true");
}

#[tokio::test]
#[ignore = "slow"]
async fn a_killed_holder_takes_its_command_along_and_its_lock_expires() {
    let cluster = Cluster::start(1).await;
    let holder = hold(&cluster, "--ttl 4s", "").await;
    holder.signal(Signal::KILL);
    holder.finish(-1);
    stdout_of(&cluster, "ddb lock deploy --wait 60s -- true");
}

#[tokio::test]
#[ignore = "slow"]
async fn a_lost_lock_stops_the_command_with_exit_code_7() {
    let mut cluster = Cluster::start(1).await;
    let holder = hold(&cluster, "--ttl 6s", "trap \"echo asked; exit\" TERM;").await;
    stdout_of(&cluster, "ddb delete ddb_locks deploy; ddb insert ddb_locks deploy holder=another");
    let (stdout, stderr) = holder.finish(7);
    assert!(stdout == "asked\n" && stderr.contains("its row was deleted"), "{stdout}{stderr}");
    assert_eq!(stdout_of(&cluster, "ddb delete ddb_locks deploy --returning holder"), "another\n");

    let holder = hold(&cluster, "--ttl 4s", "trap \"\" TERM;").await;
    cluster.kill(1);
    assert!(holder.finish(7).1.contains("could not be renewed"));
}

#[tokio::test]
async fn the_command_can_read_the_terminal_and_gives_it_back() {
    let cluster = Cluster::start(1).await;
    let line = "ddb lock deploy -- sh -c 'echo first?; read a; echo got $a'; read b; echo then $b";
    let mut terminal = Terminal::start("sh", &["-c", line], |command| at_home(command, &cluster));
    terminal.wait_for("first?");
    terminal.type_keys("one\n");
    terminal.wait_for("got one");
    terminal.type_keys("two\n");
    terminal.wait_for("then two");
}

#[tokio::test]
async fn a_pager_and_the_command_share_the_terminal() {
    let cluster = Cluster::start(1).await;
    let mut shell = Terminal::start("bash", &["--norc", "-i"], |command| at_home(command, &cluster));
    let command = "read a < /dev/tty; echo got-$a; read b; echo $b";
    let pager = "read a; echo $a; read b < /dev/tty; echo pager-$b; echo last-line > go; cat";
    shell.type_keys(&format!("mkfifo go; ddb lock a -- sh -c '{command}' 0<> go | sh -c '{pager}'; echo exit-$?\n"));
    for (keys, shown) in [("one\n", "got-one"), ("two\n", "pager-two"), ("", "exit-0")] {
        shell.type_keys(keys);
        shell.wait_for(shown);
    }
}

#[tokio::test]
async fn ctrl_c_ends_the_script_around_the_lock() {
    let cluster = Cluster::start(1).await;
    for (prelude, keys) in [("", ""), ("read a;", "\n")] {
        let line = format!("ddb lock a --wait 0s -- sh -c '{prelude} echo running; exec sleep 600'; touch after");
        // A test run in the background has inherited that SIGINT is ignored, which bash would keep.
        let mut terminal = Terminal::start("env", &["--default-signal=INT", "bash", "-c", &line], |command| {
            at_home(command, &cluster)
        });
        terminal.type_keys(keys);
        terminal.wait_for("running");
        terminal.type_keys("\x03");
        terminal.wait_for_end();
        assert!(!cluster.path().join("after").exists(), "{line}");
    }
}

#[tokio::test]
async fn the_command_reads_the_terminal_in_a_substitution_and_under_nested_locks() {
    let cluster = Cluster::start(1).await;
    let mut shell = Terminal::start("bash", &["--norc", "-i"], |command| at_home(command, &cluster));
    let command = "sh -c 'echo asks-$? >&2; read y; echo got-$y'";
    for line in [
        format!("x=$(ddb lock a -- {command}); echo $x"),
        format!("ddb lock a -- ddb lock b -- {command}"),
        format!("echo $(ddb lock a -- ddb lock b -- ddb lock c -- {command})"),
    ] {
        shell.wait_for("ready> ");
        shell.type_keys(&format!("{line}\n"));
        shell.wait_for("asks-0");
        shell.type_keys("yes\n");
        shell.wait_for("got-yes");
    }
    assert!(!shell.output().contains("warning"), "{}", shell.output());
}

#[tokio::test]
async fn a_lost_lock_kills_daemons_of_the_command_but_no_earlier_children() {
    let cluster = Cluster::start(1).await;
    let command = "(setsid env -i sleep 600 > /dev/null 2>&1 & echo $! > pid); ddb -q delete ddb_locks a; sleep 600";
    let script = format!("mkfifo log; cat log & exec ddb lock a --ttl 4s -- sh -c '{command}' 2> log");
    assert!(Script::start(&cluster, &script).finish(7).0.contains("the command was stopped"));
    assert_eq!(stdout_of(&cluster, "cat /proc/$(cat pid)/cmdline || true"), "");
}

#[tokio::test]
async fn orphans_of_the_command_do_not_stay_zombies() {
    let cluster = Cluster::start(1).await;
    let command = "pid=$(sleep 600 > /dev/null & echo $!); kill $pid; while [ -e /proc/$pid ]; do :; done";
    stdout_of(&cluster, &format!("timeout 30 ddb lock a -- sh -c '{command}'"));
}

#[tokio::test]
#[ignore = "slow"]
async fn processes_that_cannot_be_killed_are_named() {
    let cluster = Cluster::start(1).await;
    let (without_kill, as_nobody) = ("setpriv --bounding-set -kill --inh-caps -kill", "setpriv --reuid 65534");
    if stdout_of(&cluster, &format!("{without_kill} {as_nobody} echo works || true")).is_empty() {
        return remark("setpriv cannot change the user: a locked command of another user is not tested");
    }
    let command = format!("{as_nobody} sh -c 'echo $$; exec sleep 600 2>&1' > pid");
    let holder = Script::start(&cluster, &format!("exec {without_kill} ddb lock a --ttl 4s -- {command}"));
    wait_for_lines(&cluster, "pid", 1).await;
    stdout_of(&cluster, "ddb delete ddb_locks a");
    let (_, said) = holder.finish(7);
    stdout_of(&cluster, "kill $(cat pid)");
    assert!(said.ends_with(&format!("still running: sleep (pid {})\n", lines_of(&cluster, "pid")[0])), "{said}");
}

#[tokio::test]
async fn a_missing_right_is_named_before_the_command_starts() {
    let cluster = closed(1).await;
    let lock = |token: &str, code| {
        stderr_of(&cluster, &format!("DDB_TOKEN={token} ddb lock a -- sh -c 'echo started >&2'"), code)
    };
    assert!(lock(&token(&cluster, "reader", "read"), 9).contains("ddb user grant reader write:ddb_locks"));
    say(&cluster, "lock a -- true", 0);
    assert_eq!(lock(&token(&cluster, "writer", "write:ddb_locks"), 0), "started\n");
    let inserter = token(&cluster, "inserter", "insert:ddb_locks");
    let said = lock(&inserter, 0);
    assert!(said.starts_with("warning: user \"inserter\" lacks write:ddb_locks") && !said.contains("read:"), "{said}");
    assert!(lock(&inserter, 9).contains("ddb user grant inserter write:ddb_locks"));
}

#[tokio::test]
async fn a_lock_from_a_dump_expires() {
    let cluster = Cluster::start(1).await;
    let script = "ddb lock a -- ddb dump > held.sql; ddb -q table drop ddb_locks --yes; ddb -q import --all held.sql
        ddb -q update ddb_locks a until=now; ddb lock a --wait 30s -- echo free";
    assert_eq!(stdout_of(&cluster, script), "free\n");
}

#[tokio::test]
#[ignore = "slow"]
async fn a_release_does_not_make_every_waiter_write() {
    const WAITERS: usize = 40;
    let cluster = Cluster::start(1).await;
    let holder = hold(&cluster, "--ttl 1h", "").await;
    let start = |_| Script::start(&cluster, "exec ddb lock deploy --ttl 1h -- sleep 0.05 2>> waiting");
    let waiters: Vec<Script> = (0..WAITERS).map(start).collect();
    wait_for_lines(&cluster, "waiting", WAITERS).await;
    let writes = async || -> usize {
        let metrics = cluster.http.get(cluster.url(1, "/metrics")).send().await.unwrap().text().await.unwrap();
        let line = metrics.lines().find(|line| line.starts_with("ddb_proposals_applied_total")).unwrap();
        line.rsplit(' ').next().unwrap().parse().unwrap()
    };
    let before = writes().await;
    holder.signal(Signal::TERM);
    waiters.into_iter().for_each(|waiter| _ = waiter.finish(0));
    let writes = writes().await - before;
    assert!(writes <= 10 * WAITERS, "{writes} writes");
}

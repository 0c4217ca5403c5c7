//! `ddb demo`: the tour, a command in it, and that nothing is left behind.

use std::io::{BufRead as _, BufReader};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use crate::terminal::Terminal;
use predicates::prelude::*;
use predicates::str::contains;
use rustix::process::{Pid, Signal, kill_process};

/// `ddb` with these arguments, and `dir` for temporary files.
pub(crate) fn ddb(dir: &Path, words: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_ddb"));
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("DDB_")) {
        command.env_remove(name);
    }
    command.args(words).env("TMPDIR", dir).current_dir(dir);
    command
}

fn is_empty(dir: &Path) -> bool {
    std::fs::read_dir(dir).expect("a directory").next().is_none()
}

#[test]
fn the_tour_shows_the_main_job_and_ends() {
    let dir = tempfile::tempdir().unwrap();
    let told = contains("created table students (revision 1)")
        .and(contains("reverted 2 rows"))
        .and(contains("inserted row 3 into students"))
        .and(contains("Node 1 leads again after"))
        .and(contains("all 3 nodes hold the same data"));
    assert_cmd::Command::from_std(ddb(dir.path(), &["demo", "--once"])).assert().success().stdout(told);
    assert!(is_empty(dir.path()));
}

#[test]
fn a_command_finds_the_cluster_and_its_exit_code_is_returned() {
    let dir = tempfile::tempdir().unwrap();
    let exe = env!("CARGO_BIN_EXE_ddb");
    let script = format!("{exe} table create t id && {exe} insert t 1 && {exe} search t --count && exit 42");
    let command = ddb(dir.path(), &["demo", "--", "sh", "-c", &script]);
    let told = "created table t (revision 1)\ninserted row 1 into t (revision 2)\n1\n";
    assert_cmd::Command::from_std(command).assert().code(42).stdout(told);
    let missing = ddb(dir.path(), &["demo", "--nodes", "1", "--", "no-such-command"]);
    assert_cmd::Command::from_std(missing).assert().code(127).stderr(contains("cannot run no-such-command"));
    assert!(is_empty(dir.path()));
}

#[test]
fn nodes_do_not_outlive_a_demo_that_is_killed() {
    let dir = tempfile::tempdir().unwrap();
    let words = ["demo", "--", "sh", "-c", "echo $DDB_ENDPOINTS; read forever"];
    let mut demo = ddb(dir.path(), &words).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut line = String::new();
    BufReader::new(demo.stdout.take().unwrap()).read_line(&mut line).unwrap();
    let addresses: Vec<&str> = line.trim().split(',').filter_map(|url| url.strip_prefix("http://")).collect();
    assert_eq!(addresses.len(), 3, "{line}");
    assert!(addresses.iter().all(|address| TcpStream::connect(address).is_ok()), "{line}");
    demo.kill().unwrap();
    demo.wait().unwrap();
    let started = Instant::now();
    while addresses.iter().any(|address| TcpStream::connect(address).is_ok()) {
        assert!(started.elapsed() < Duration::from_secs(60), "a node is still there");
        std::thread::yield_now();
    }
}

#[test]
fn what_the_demo_tells_to_type_works_and_ends_with_it() {
    let dir = tempfile::tempdir().unwrap();
    // A path that needs quoting, and no `ddb` in the PATH.
    let own = dir.path().join("it's a place");
    std::fs::create_dir(&own).unwrap();
    let mut demo = ddb(&own, &["demo", "--nodes", "1"]);
    let mut demo = demo.env("PATH", "/usr/bin:/bin").stdout(Stdio::piped()).spawn().unwrap();
    // Borrowed, because the demo continues only while its output can be written.
    let mut screen = BufReader::new(demo.stdout.take().unwrap()).lines().map(Result::unwrap);
    let lines = screen.by_ref().skip_while(|line| !line.contains("Try, in another terminal:"));
    let lines: Vec<String> = lines.take_while(|line| !line.starts_with("Logs and data")).collect();
    let typed: Vec<&str> = lines.iter().filter_map(|line| line.strip_prefix("  ")).collect();
    assert_eq!(typed.len(), 5, "{lines:?}");
    // Wait until it has ended, as the next one needs its port.
    let dead = format!("while {} > /dev/null 2>&1; do :; done", typed[1]);
    let script = format!("{}\n{dead}\nexec {}", typed[..4].join("\n"), typed[4]);
    let mut node = Command::new("sh");
    node.args(["-euc", &script]).env("PATH", "/usr/bin:/bin").stdout(Stdio::piped());
    let mut node = node.spawn().unwrap();
    let mut said = BufReader::new(node.stdout.take().unwrap()).lines().map(Result::unwrap);
    assert!(said.any(|line| line.contains("inserted row 4 into students")));
    assert!(said.any(|line| line.contains("ddb node 1 listening on")));
    kill_process(Pid::from_child(&demo), Signal::INT).unwrap();
    assert_eq!(demo.wait().unwrap().code(), Some(130));
    assert!(!node.wait().unwrap().success());
    assert!(is_empty(&own));
}

#[test]
fn a_person_says_when_the_tour_goes_on() {
    let dir = tempfile::tempdir().unwrap();
    let mut terminal = Terminal::start(env!("CARGO_BIN_EXE_ddb"), &["demo", "--nodes", "1"], |command| {
        command.env("TMPDIR", dir.path()).env("TERM", "dumb");
    });
    for part in ["node 1 leads it", "A table, some rows", "reverted 2 rows", "Every node holds the same rows"] {
        terminal.wait_for(part);
        terminal.wait_for("Press Enter to go on.");
        terminal.type_keys("\n");
    }
    terminal.wait_for("Try, in another terminal:");
    terminal.type_keys("\u{3}");
    assert_eq!(terminal.wait_for_end(), None, "it ends by the signal");
    assert!(is_empty(dir.path()));
}

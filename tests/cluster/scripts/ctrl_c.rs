//! Ctrl-C ends the script around a command; `kill -INT` only ends the command.

use rustix::process::{Pid, Signal, kill_process};

use super::scripts::{at_home, lines_of, stdout_of};
use crate::harness::Cluster;
use crate::terminal::Terminal;

const ROW: &str = "ddb table create t id; ddb insert t running";

fn start_script(cluster: &Cluster, script: &str) -> Terminal {
    // A test run in the background has inherited that SIGINT is ignored, which bash would keep.
    Terminal::start("env", &["--default-signal=INT", "bash", "-c", script], |command| at_home(command, cluster))
}

#[tokio::test]
async fn ctrl_c_ends_the_script_after_the_command_has_cleaned_up() {
    let (cluster, stopped) = (Cluster::start(1).await, Cluster::prepare(1, serde_json::json!({})));
    stdout_of(&cluster, ROW);
    for (command, shown) in [
        ("ddb watch t --initial", "running"),
        ("ddb shell -c 'get t running' -c 'wait --for table=x'", "running"),
        ("ddb demo --nodes 1 -- sh -c 'echo running; exec sleep 600'", "running"),
        ("ddb lock a -- bash -c 'ddb watch t --initial; touch after'", "running"),
        ("ddb txn -- bash -c 'ddb status --watch; touch after'", "nodes up"),
        ("ddb user create sara read", "password of"),
        (&format!("ddb serve --id 1 --config {}", stopped.config().display()), "listening on"),
    ] {
        let mut terminal = start_script(&cluster, &format!("{command}; touch after"));
        terminal.wait_for(shown);
        terminal.type_keys("\x03");
        assert_eq!(terminal.wait_for_end(), None, "{command}");
        assert!(!cluster.path().join("after").exists(), "{command}");
    }
    assert_eq!(stdout_of(&cluster, "ddb search ddb_locks --count; find . -name 'ddb-demo-*'"), "0\n");
}

#[tokio::test]
async fn kill_gives_exit_code_130_also_on_a_terminal() {
    let cluster = Cluster::start(1).await;
    stdout_of(&cluster, ROW);
    let mut terminal = start_script(&cluster, "echo $$ > pid; exec ddb watch t --initial");
    terminal.wait_for("running");
    kill_process(Pid::from_raw(lines_of(&cluster, "pid")[0].parse().unwrap()).unwrap(), Signal::INT).unwrap();
    assert_eq!(terminal.wait_for_end(), Some(130));
}

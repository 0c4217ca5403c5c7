//! Which cluster a command reaches when options, variables and the last login name different ones.

use std::net::TcpStream;
use std::path::Path;

use crate::harness::{Cluster, remark};
use crate::security::{closed, say};
use crate::terminal::Terminal;

const DDB: &str = env!("CARGO_BIN_EXE_ddb");

/// A cluster of one node with an empty table.
async fn cluster_with(table: &str) -> Cluster {
    let cluster = Cluster::start(1).await;
    cluster.type_in(&format!("table create {table} id"), 0);
    cluster
}

/// The stdout and stderr of a shell line in the directory of `cluster`, in which `$DDB` is the program.
#[track_caller]
fn run(cluster: &Cluster, line: &str) -> (String, String) {
    let mut command = std::process::Command::new("sh");
    command.args(["-c", line]).env_clear().env("PATH", "/usr/bin:/bin").env("DDB", DDB).current_dir(cluster.path());
    let output = command.env("TMPDIR", cluster.path()).output().unwrap();
    let (stdout, stderr) = (String::from_utf8(output.stdout).unwrap(), String::from_utf8(output.stderr).unwrap());
    assert!(output.status.success(), "{line}\n{stdout}{stderr}");
    (stdout, stderr)
}

#[tokio::test]
async fn options_override_variables_or_give_a_warning() {
    let (near, far) = (cluster_with("near_table").await, cluster_with("far_table").await);
    let (own, other) = (near.endpoints(), far.endpoints());
    let cases = [
        (format!("DDB_LOCAL=1 $DDB -e {other}"), "far_table", None),
        (format!("DDB_LOCAL=1 $DDB -e {own}"), "near_table", None),
        (format!("DDB_LOCAL=1 DDB_ENDPOINTS={other} $DDB"), "near_table", None),
        (format!("$DDB --local -e {other}"), "near_table", Some("-e is ignored")),
        (format!("$DDB --local -e {own}"), "near_table", None),
        (format!("DDB_ENDPOINTS={other} $DDB --config config.json"), "far_table", Some("--config are ignored")),
        (format!("$DDB --config config.json -e {other}"), "far_table", Some("--config are ignored")),
        (format!("DDB_ENDPOINTS={own} $DDB --config config.json"), "near_table", None),
        (format!("DDB_CONFIG=config.json DDB_ENDPOINTS={other} $DDB"), "far_table", None),
    ];
    for (start, table, warning) in cases {
        for line in [format!("{start} -q table list"), format!("echo 'table list' | {{ {start} -q shell; }}")] {
            let (stdout, stderr) = run(&near, &line);
            assert!(stdout.contains(table), "{line}\n{stdout}");
            assert!(warning.map_or(stderr.is_empty(), |warning| stderr.contains(warning)), "{line}\n{stderr}");
        }
    }
    let (stdout, _) = run(&near, &format!("echo 'table list -e {other}' | DDB_LOCAL=1 $DDB shell"));
    assert!(stdout.contains("far_table"), "{stdout}");
    let script = "table list --local\\ntable list --config config.json\\ntable list --local\\n";
    let (_, stderr) = run(&near, &format!("printf '{script}' | $DDB shell -e {other}"));
    assert_eq!(stderr.matches("warning:").count(), 2, "{stderr}");
}

#[tokio::test]
async fn a_demo_leaves_the_local_node_alone() {
    let near = cluster_with("near_table").await;
    let (stdout, _) = run(&near, "DDB_LOCAL=1 $DDB demo --nodes 1 -- $DDB table list");
    assert!(!stdout.contains("near_table"), "{stdout}");
    run(&near, "DDB_LOCAL=1 $DDB demo --nodes 1 --once");
    assert!(!near.type_in("table list", 0).contains("students"));
}

#[tokio::test]
async fn a_command_does_not_fall_back_on_the_cluster_of_the_last_login() {
    if Path::new("/etc/ddb/config.json").exists() || TcpStream::connect("127.0.0.1:8080").is_ok() {
        return remark("this machine has a node: a command without one is not tested");
    }
    let (cluster, empty) = (closed(1).await, tempfile::tempdir().unwrap());
    say(&cluster, "table create t id", 0);
    let mut terminal = Terminal::start(DDB, &["insert", "t", "1", "--timeout", "500ms"], |command| {
        command.env_clear().env("XDG_CONFIG_HOME", cluster.path().join("home")).current_dir(empty.path());
    });
    terminal.wait_for("ddb context use NAME");
    assert_eq!(terminal.wait_for_end(), Some(3));
    assert_eq!(say(&cluster, "search t --count", 0), "0\n");
}

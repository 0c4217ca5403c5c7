//! Streamed answers reach a reader that takes nothing until the node has sent them all.

use std::process::{Command, Stdio};

use serde_json::json;

use crate::harness::{Cluster, ddb, eventually};

/// Together far more than sockets and pipes hold.
const ROWS: usize = 200;
const ROW_BYTES: usize = 100_000;

/// The size of the largest unlinked file that a process has open.
fn spooled_bytes(pid: u32) -> usize {
    let files = std::fs::read_dir(format!("/proc/{pid}/fd")).unwrap().flatten().map(|entry| entry.path());
    let unlinked =
        files.filter(|path| path.read_link().is_ok_and(|name| name.to_string_lossy().ends_with("(deleted)")));
    unlinked.filter_map(|path| path.metadata().ok()).map(|file| file.len() as usize).max().unwrap_or(0)
}

#[tokio::test]
#[ignore = "slow"]
async fn answers_are_read_ahead_of_a_blocked_reader() {
    let cluster = Cluster::start(1).await;
    cluster.type_in("table create t id:int v:text", 0);
    for id in 0..ROWS {
        let row = json!({"data": {"v": format!("{id:04}").repeat(ROW_BYTES / 4)}});
        cluster.request(1, "PUT", &format!("/v1/tables/t/rows/{id}"), Some(row)).await.expect(201);
    }
    let start = |prefix: &str, words: &str| {
        let mut command = Command::new("sh");
        command.args(["-c", &format!("{prefix} exec \"$0\" --timeout 60s {words}")]).arg(ddb());
        command.env("DDB_ENDPOINTS", cluster.endpoints()).env("TMPDIR", cluster.path()).current_dir(cluster.path());
        command.stdout(Stdio::piped()).spawn().unwrap()
    };
    let mut outputs = Vec::new();
    for words in ["export t", "shell -c 'export t'", "sql 'SELECT * FROM t' -o jsonl", "dump"] {
        let child = start("", words);
        eventually(words, async || (spooled_bytes(child.id()) > ROWS * ROW_BYTES * 3 / 4).then_some(())).await;
        let output = child.wait_with_output().unwrap();
        assert!(output.status.success() && output.stdout.len() > ROWS * ROW_BYTES, "{words}");
        outputs.push(output.stdout);
    }
    for without_room in ["export TMPDIR=missing;", "ulimit -f 300;"] {
        let output = start(without_room, "export t").wait_with_output().unwrap();
        assert!(output.status.success() && output.stdout == outputs[0], "{without_room}");
    }
}

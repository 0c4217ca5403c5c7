//! Commands that run for long learn the members of the cluster, and outlive the nodes that they were given.

use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};

use serde_json::json;

use crate::harness::{Cluster, PATIENCE, ddb, eventually};

/// A running command and its output.
pub(crate) struct Running {
    child: Child,
    stdin: Option<ChildStdin>,
    lines: Receiver<String>,
}

impl Running {
    /// Starts `ddb` with these arguments and a single node as its endpoint.
    pub(crate) fn start(cluster: &Cluster, node: u64, words: &str) -> Running {
        let mut command = Command::new(ddb());
        command.args(words.split(' ')).env("DDB_ENDPOINTS", cluster.url(node, "")).current_dir(cluster.path());
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.spawn().expect("ddb starts");
        let (stdin, stdout) = (child.stdin.take(), child.stdout.take().expect("a pipe"));
        let (say, lines) = channel();
        std::thread::spawn(move || {
            for line in BufReader::new(stdout).lines().map_while(Result::ok) {
                if say.send(line).is_err() {
                    return;
                }
            }
        });
        Running { child, stdin, lines }
    }

    pub(crate) fn type_in(&mut self, line: &str) {
        writeln!(self.stdin.as_ref().expect("a pipe"), "{line}").expect("the command reads");
    }

    /// Waits for a line that contains `text`.
    pub(crate) fn says(&self, text: &str) {
        while !self.lines.recv_timeout(PATIENCE).unwrap_or_else(|_| panic!("no {text:?} came")).contains(text) {}
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// How many requests for the members a node has answered.
pub(crate) async fn asked(cluster: &Cluster, node: u64) -> u64 {
    let metrics = cluster.get(node, "/metrics").await.text;
    let asked =
        metrics.lines().filter(|line| line.starts_with("ddb_http_requests_total") && line.contains("\"/v1/nodes\""));
    asked.filter_map(|line| line.rsplit(' ').next()?.parse::<u64>().ok()).sum()
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_that_last_outlive_the_node_that_they_were_given() {
    let mut cluster = Cluster::start(3).await;
    cluster.type_in("table create t id v:int", 0);
    let watch = Running::start(&cluster, 3, "watch t --since 10m -o jsonl");
    let status = Running::start(&cluster, 3, "status --watch=0.2");
    let mut shell = Running::start(&cluster, 3, "shell -o jsonl");
    shell.type_in("insert t 1 v=1");
    watch.says("\"op\":\"insert\"");
    status.says("as node 3 sees it");
    shell.says("\"row_id\":\"1\"");
    eventually("each command has learned the members", async || (asked(&cluster, 3).await >= 3).then_some(())).await;

    cluster.kill(3);
    let row = json!({"data": {"v": 2}});
    eventually("a write", async || {
        (cluster.request(1, "PUT", "/v1/tables/t/rows/2", Some(row.clone())).await.status == 201).then_some(())
    })
    .await;
    watch.says("\"row_id\":\"2\"");
    status.says("2 of 3 nodes up");
    shell.type_in("get t 2");
    shell.says("\"v\":2");
}

#[tokio::test]
async fn a_watch_ends_with_the_reader_of_its_output() {
    let cluster = Cluster::start(1).await;
    cluster.type_in("table create t id", 0);
    cluster.type_in("insert t 1", 0);
    let mut command = Command::new(ddb());
    command.args(["watch", "t", "--initial", "-o", "jsonl"]).env("DDB_ENDPOINTS", cluster.url(1, ""));
    let mut child = command.current_dir(cluster.path()).stdout(Stdio::piped()).spawn().expect("ddb starts");
    let mut line = String::new();
    BufReader::new(child.stdout.take().expect("a pipe")).read_line(&mut line).expect("a line");
    let status = eventually("it ends", async || child.try_wait().expect("a child")).await;
    assert_eq!(status.code(), Some(0), "{line}");
}

//! A running `ddb proxy`, and a driver's requests through it.

#![allow(dead_code, unreachable_pub, reason = "every test file uses a part of it")]

use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use crate::harness::{Answer, ddb, eventually, http};

/// It is killed when the test ends.
pub struct Proxy {
    child: Child,
    /// What it has printed.
    pub address: String,
    pub http: reqwest::Client,
    log: NamedTempFile,
}

impl Proxy {
    pub async fn start(endpoints: &str) -> Proxy {
        Proxy::start_with(endpoints, &[]).await
    }

    /// Starts it with these variables, and waits for its address.
    pub async fn start_with(endpoints: &str, variables: &[(&str, &str)]) -> Proxy {
        let log = NamedTempFile::new().expect("a file");
        let mut command = Command::new(ddb());
        command.args(["proxy", "--timeout", "30s", "-e", endpoints]).envs(variables.iter().copied());
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(log.reopen().expect("the file"));
        let mut child = command.spawn().expect("ddb starts");
        let stdout = BufReader::new(child.stdout.take().expect("a pipe"));
        let mut proxy = Proxy { child, address: String::new(), http: http(None), log };
        // Mock nodes run on the thread of the test.
        let line = tokio::task::spawn_blocking(|| stdout.lines().next()).await.expect("read");
        proxy.address = line.unwrap_or_else(|| panic!("the proxy has ended: {}", proxy.log())).expect("a line");
        proxy
    }

    pub fn url(&self, path: &str) -> String {
        format!("{}{path}", self.address.trim_end_matches('/'))
    }

    pub fn pid(&self) -> i32 {
        self.child.id() as i32
    }

    pub fn log(&self) -> String {
        std::fs::read_to_string(self.log.path()).expect("the log")
    }

    pub async fn says(&self, line: &str) {
        eventually(&format!("the proxy says {line:?}"), async || self.log().contains(line).then_some(())).await;
    }

    pub fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.child), signal).expect("signalled");
    }

    /// Waits until it has ended.
    pub async fn exit_code(&mut self) -> Option<i32> {
        eventually("the proxy ends", async || self.child.try_wait().expect("waited")).await.code()
    }

    pub fn get(&self, path: &str) -> reqwest::RequestBuilder {
        self.http.get(self.url(path))
    }

    pub fn post(&self, path: &str) -> reqwest::RequestBuilder {
        self.http.post(self.url(path))
    }

    /// A driver's request with one statement, on a new stream.
    pub fn execute(&self, sql: &str) -> reqwest::RequestBuilder {
        let requests = json!([{"type": "execute", "stmt": {"sql": sql}}, {"type": "close"}]);
        self.post("/v2/pipeline").body(json!({"requests": requests}).to_string())
    }

    /// The result of a statement that must succeed.
    pub async fn result(&self, sql: &str) -> Value {
        result_in(Answer::of(self.execute(sql)).await.expect("an answer"))
    }
}

/// The result of the first statement in an answer, which must have succeeded.
#[track_caller]
pub fn result_in(answer: Answer) -> Value {
    let mut answer = answer.expect(200);
    assert_eq!(answer.json["results"][0]["type"], "ok", "{}", answer.text);
    answer.json["results"][0]["response"]["result"].take()
}

impl Drop for Proxy {
    fn drop(&mut self) {
        let _ = self.child.kill().and_then(|()| self.child.wait());
        if std::thread::panicking() {
            crate::harness::remark(&format!("--- the proxy's log\n{}", self.log()));
        }
    }
}

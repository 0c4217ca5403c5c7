//! The test harness: starts a cluster of real nodes in a temporary directory, on its own loopback address, and kills it
//! when the test ends.
//!
//! Each cluster uses a random address in 127.0.0.0/8, where the kernel assigns the ports. So tests can run in parallel,
//! and a port stays reserved while its node is down.

#![allow(dead_code, unreachable_pub, reason = "every test file uses a part of it")]
#![allow(clippy::print_stderr, reason = "a failed test shows the nodes' logs")]

mod named_database;
mod shortcuts;

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use serde_json::{Value, json};

/// How long a test waits for a condition. It is generous because a busy machine is not a failure; a condition that
/// holds is noticed immediately.
pub const PATIENCE: Duration = Duration::from_secs(30);

/// The program of the nodes: the one built with the tests, or `DDB_BINARY`.
pub fn ddb() -> PathBuf {
    std::env::var_os("DDB_BINARY").map_or_else(|| env!("CARGO_BIN_EXE_ddb").into(), PathBuf::from)
}

/// `count` unused addresses of `host`, assigned by the kernel.
///
/// The sockets are bound but never listen. A process that another test starts at this moment inherits copies of them
/// until it runs its program, and a listening copy would block the address for its node.
pub fn free_addresses(host: &str, count: usize) -> Vec<String> {
    let bound = || -> std::io::Result<tokio::net::TcpSocket> {
        let socket = tokio::net::TcpSocket::new_v4()?;
        socket.set_reuseaddr(true)?;
        socket.bind((host.parse::<std::net::Ipv4Addr>().expect("an IPv4 address"), 0).into())?;
        Ok(socket)
    };
    // All are open at the same time, so that the kernel assigns different ports.
    let sockets: Vec<_> = (0..count).map(|_| bound().expect("a port")).collect();
    sockets.iter().map(|socket| socket.local_addr().expect("an address").to_string()).collect()
}

/// The place of a node in its shard.
fn index(id: u64) -> usize {
    (id % 100 - 1) as usize
}

pub struct Node {
    pub id: u64,
    pub address: String,
    /// The program that the node runs from its next start on.
    pub program: PathBuf,
    child: Option<Child>,
}

pub struct Cluster {
    dir: tempfile::TempDir,
    pub nodes: Vec<Node>,
    pub http: reqwest::Client,
    /// A prefix of a node's command line, to enter a namespace or set variables.
    pub before: Vec<String>,
    /// The log level of the nodes.
    pub log_level: &'static str,
    /// Whether some nodes use several threads regardless of the machine.
    uneven: bool,
    /// File systems mounted in its directory, which are unmounted with it.
    pub mounts: Vec<PathBuf>,
    /// Whether the test makes replicas differ. Otherwise it fails if a node ever reports that.
    pub may_differ: bool,
    named: Option<named_database::NamedDatabase>,
}

impl Cluster {
    /// Starts `size` nodes; node 1 is the master.
    pub async fn start(size: u64) -> Cluster {
        Cluster::start_with(size, json!({})).await
    }

    /// As `start`, for writes of thousands of rows. On a busy machine, an unoptimized node can take longer for one of
    /// those than the default election timeout.
    pub async fn start_for_large_writes(size: u64) -> Cluster {
        Cluster::start_with(size, json!({"election_timeout_ms": 20_000})).await
    }

    /// As `start`, with more keys in `config.json`.
    pub async fn start_with(size: u64, more: Value) -> Cluster {
        Cluster::prepare(size, more).started().await
    }

    /// As `start`, with the default settings, for measurements.
    pub async fn as_shipped(size: u64) -> Cluster {
        let mut cluster = Cluster::prepare(size, json!({}));
        (cluster.log_level, cluster.uneven) = ("info", false);
        cluster.started().await
    }

    async fn started(mut self) -> Cluster {
        self.ids().into_iter().for_each(|id| self.spawn(id));
        self.leader().await;
        self.named = self.create_named_database().await;
        self
    }

    /// Writes the configuration without starting nodes.
    pub fn prepare(size: u64, more: Value) -> Cluster {
        let host =
            format!("127.{}.{}.{}", rand::random_range(1..=254), rand::random::<u8>(), rand::random_range(1..=254));
        Cluster::at(free_addresses(&host, size as usize), more)
    }

    /// As `prepare`, with nodes at these addresses.
    /// With a `shard` in `more`, their ids are those of that shard.
    pub fn at(addresses: Vec<String>, more: Value) -> Cluster {
        let first = 100 * more["shard"].as_u64().unwrap_or(0) + 1;
        let dir = tempfile::Builder::new().prefix("ddb-test-").tempdir().expect("a temporary directory");
        let nodes: Vec<Node> = addresses
            .iter()
            .zip(first..)
            .map(|(address, id)| Node { id, address: format!("http://{address}"), program: ddb(), child: None })
            .collect();
        let mut config = json!({
            "cluster": "test",
            "data_dir": "data",
            "nodes": nodes.iter().map(|node| json!({
                "id": node.id,
                "address": node.address,
                "role": if node.id == first { "master" } else { "slave" },
            })).collect::<Vec<_>>(),
        });
        for (key, value) in more.as_object().expect("an object of keys") {
            config[key] = value.clone();
        }
        std::fs::write(dir.path().join("config.json"), config.to_string()).expect("a configuration");
        Cluster {
            dir,
            nodes,
            http: http(None),
            before: Vec::new(),
            log_level: "debug",
            uneven: true,
            mounts: Vec::new(),
            may_differ: false,
            named: None,
        }
    }

    /// Gives the nodes `https://` addresses, which they use from their next start. They must have a cluster key.
    pub fn use_tls(&mut self) {
        let config = std::fs::read_to_string(self.config()).expect("a configuration");
        std::fs::write(self.config(), config.replace("http://", "https://")).expect("a configuration");
        for node in &mut self.nodes {
            node.address = node.address.replacen("http://", "https://", 1);
        }
        self.http = http(Some(&std::fs::read(self.path().join("cluster.crt")).expect("a certificate")));
    }

    pub fn path(&self) -> &Path {
        self.dir.path()
    }

    pub fn config(&self) -> PathBuf {
        self.dir.path().join("config.json")
    }

    pub fn data(&self, id: u64) -> PathBuf {
        self.dir.path().join(format!("data/node-{id}"))
    }

    pub fn node(&self, id: u64) -> &Node {
        &self.nodes[index(id)]
    }

    pub fn url(&self, id: u64, path: &str) -> String {
        format!("{}{}{path}", self.node(id).address, self.database_path())
    }

    pub fn endpoints(&self) -> String {
        self.urls()().join(",")
    }

    /// A function that gives the addresses that the nodes have now.
    pub fn urls(&self) -> impl Fn() -> Vec<String> + Send + use<> {
        let urls: Vec<String> = self.nodes.iter().map(|node| self.url(node.id, "")).collect();
        move || urls.clone()
    }

    pub fn ids(&self) -> Vec<u64> {
        self.nodes.iter().map(|node| node.id).collect()
    }

    /// Gives a node another address, which the configuration names from now on. Running nodes have read the old one.
    pub fn set_address(&mut self, id: u64, address: String) {
        let config = std::fs::read_to_string(self.config()).expect("a configuration");
        let quoted = |address: &str| format!("\"{address}\"");
        let config = config.replace(&quoted(&self.node(id).address), &quoted(&address));
        std::fs::write(self.config(), config).expect("a configuration");
        self.nodes[index(id)].address = address;
    }

    /// Starts a node and waits until it is ready.
    pub fn spawn(&mut self, id: u64) {
        let mut child = self.command(id).stdout(Stdio::piped()).spawn().expect("ddb starts");
        let mut line = String::new();
        let stdout = child.stdout.take().expect("a pipe");
        BufReader::new(stdout).read_line(&mut line).expect("a ready line");
        let expected = format!("ddb node {id} listening on {}\n", self.node(id).address);
        assert_eq!(line, expected, "node {id} is not ready; its log:\n{}", self.log(id));
        self.nodes[index(id)].child = Some(child);
    }

    fn command(&self, id: u64) -> Command {
        let log = File::options().create(true).append(true).open(self.log_path(id)).expect("a log file");
        let before = self.before.iter().map(|word| word.replace("{id}", &id.to_string()));
        let mut words = before.chain([self.node(id).program.to_string_lossy().into_owned()]);
        let mut command = Command::new(words.next().expect("a program"));
        command.args(words).args(["serve", "--id", &id.to_string(), "--config"]).arg(self.config());
        command.env("DDB_LOG", self.log_level).env_remove("DDB_THREADS").stdin(Stdio::null()).stderr(log);
        if self.uneven && id.is_multiple_of(2) {
            command.env("DDB_THREADS", "4");
        }
        command
    }

    /// Starts a node with a variable in its environment, without waiting: it may end immediately.
    pub fn launch(&mut self, id: u64, name: &str, value: &str) {
        let child = self.command(id).env(name, value).stdout(Stdio::null()).spawn().expect("ddb starts");
        self.nodes[index(id)].child = Some(child);
    }

    /// Starts a node with this stdout and stderr, without waiting.
    pub fn launch_into(&mut self, id: u64, stdout: impl Into<Stdio>, stderr: impl Into<Stdio>) {
        let child = self.command(id).stdout(stdout).stderr(stderr).spawn().expect("ddb starts");
        self.nodes[index(id)].child = Some(child);
    }

    /// How a node has ended by itself; `None` while it runs.
    pub fn ended(&mut self, id: u64) -> Option<ExitStatus> {
        let child = &mut self.nodes[index(id)].child;
        let status = child.as_mut().expect("a node that was started").try_wait().expect("waited");
        if status.is_some() {
            *child = None;
        }
        status
    }

    fn log_path(&self, id: u64) -> PathBuf {
        self.dir.path().join(format!("node-{id}.log"))
    }

    /// The log of a node so far.
    pub fn log(&self, id: u64) -> String {
        String::from_utf8_lossy(&std::fs::read(self.log_path(id)).unwrap_or_default()).into_owned()
    }

    /// Waits until a node has logged `line`; its answer may arrive earlier.
    pub async fn says(&self, id: u64, line: &str) {
        eventually(&format!("node {id} says {line:?}"), async || self.log(id).contains(line).then_some(())).await;
    }

    pub fn is_running(&self, id: u64) -> bool {
        self.node(id).child.is_some()
    }

    /// The process id of a running node.
    pub fn pid(&self, id: u64) -> i32 {
        self.node(id).child.as_ref().expect("a running node").id() as i32
    }

    /// The memory of a node in MiB.
    pub fn memory(&self, id: u64) -> u64 {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.pid(id))).expect("a running node");
        let line = status.lines().find(|line| line.starts_with("VmRSS:")).expect("a figure");
        line.split_whitespace().nth(1).and_then(|kib| kib.parse::<u64>().ok()).expect("a number") / 1024
    }

    /// Sends `kill -9` and waits until the process has ended.
    pub fn kill(&mut self, id: u64) {
        let mut child = self.nodes[index(id)].child.take().expect("a running node");
        child.kill().expect("killed");
        child.wait().expect("reaped");
    }

    /// Sends SIGTERM and returns the exit code.
    pub fn terminate(&mut self, id: u64) -> Option<i32> {
        self.signal(id, rustix::process::Signal::TERM);
        let mut child = self.nodes[index(id)].child.take().expect("a running node");
        child.wait().expect("reaped").code()
    }

    pub fn signal(&self, id: u64, signal: rustix::process::Signal) {
        let pid = rustix::process::Pid::from_raw(self.pid(id)).expect("a process id");
        rustix::process::kill_process(pid, signal).expect("signalled");
    }

    /// Sends a request; returns the status, the headers and the JSON of the answer (null if there is none).
    pub async fn request(&self, id: u64, method: &str, path: &str, body: Option<Value>) -> Answer {
        self.try_request(id, method, path, body).await.expect("an answer")
    }

    pub async fn try_request(&self, id: u64, method: &str, path: &str, body: Option<Value>) -> reqwest::Result<Answer> {
        self.send(id, method, path, &[], body).await
    }

    pub async fn send(
        &self,
        id: u64,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: Option<Value>,
    ) -> reqwest::Result<Answer> {
        let mut request = self.http.request(method.parse().expect("a method"), self.url(id, path));
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        if let Some(body) = body {
            request = request.header("content-type", "application/json").body(body.to_string());
        }
        Answer::of(request).await
    }

    pub async fn get(&self, id: u64, path: &str) -> Answer {
        self.request(id, "GET", path, None).await
    }

    /// How many rows node 1 has fetched from shards.
    pub async fn rows_received(&self) -> u64 {
        let metrics = self.get(1, "/metrics").await.text;
        let line = metrics.lines().find(|line| line.starts_with("ddb_shard_rows_received_total"));
        line.and_then(|line| line.rsplit(' ').next()?.parse().ok()).unwrap_or(0)
    }

    pub async fn post(&self, id: u64, path: &str, body: Value) -> Answer {
        self.request(id, "POST", path, Some(body)).await
    }

    /// Waits until all running nodes agree on a leader, and returns it.
    pub async fn leader(&self) -> u64 {
        let running: Vec<u64> = self.ids().into_iter().filter(|id| self.is_running(*id)).collect();
        eventually("all running nodes agree on a leader", async || {
            let mut leaders = Vec::new();
            for id in &running {
                let status = self.try_request(*id, "GET", "/v1/status", None).await.ok()?;
                leaders.push(status.json["leader"]["id"].as_u64()?);
            }
            leaders.windows(2).all(|pair| pair[0] == pair[1]).then(|| leaders[0])
        })
        .await
    }

    /// Waits until `id` leads and all running nodes know it.
    pub async fn led_by(&self, id: u64) {
        eventually(&format!("node {id} leads"), async || (self.leader().await == id).then_some(())).await;
    }

    /// Runs `ddb` with these arguments, separated by spaces, and checks the exit code; returns stdout followed by
    /// stderr.
    #[track_caller]
    pub fn type_in(&self, words: &str, code: i32) -> String {
        let args: Vec<&str> = words.split(' ').collect();
        let (out, err) = self.run(&args, code);
        out + &err
    }

    /// Runs `ddb` against this cluster.
    pub fn ddb(&self, args: &[&str]) -> assert_cmd::Command {
        let mut command = assert_cmd::Command::new(ddb());
        command.args(args).env("DDB_ENDPOINTS", self.endpoints()).current_dir(self.path());
        command
    }

    /// Compares all replicas and requires that they are complete and equal.
    pub async fn verify(&self) -> Value {
        self.verify_by(self.leader().await, &[]).await
    }

    /// The same with a token, where logins are required.
    pub async fn verify_as(&self, token: &str) -> Value {
        self.verify_by(1, &[("authorization", &format!("Bearer {token}"))]).await
    }

    async fn verify_by(&self, node: u64, headers: &[(&str, &str)]) -> Value {
        let verify =
            async || self.send(node, "POST", "/v1/verify?timeout=15s", headers, None).await.expect("an answer");
        let mut report = verify().await;
        // On a busy machine, a node can be silent for so long that its connection is closed.
        if report.json["equal"] == true && report.text.contains("the connection to node") {
            report = verify().await;
        }
        assert_eq!(report.status, 200, "{}", report.text);
        assert_eq!((&report.json["complete"], &report.json["equal"]), (&json!(true), &json!(true)), "{}", report.text);
        report.json
    }
}

/// A client that trusts these certificates.
pub fn http(pem: Option<&[u8]>) -> reqwest::Client {
    reqwest::Client::builder()
        .tls_backend_preconfigured(ddb_tls::client_config(pem).expect("a configuration"))
        .pool_max_idle_per_host(64)
        .build()
        .expect("a client")
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for node in &mut self.nodes {
            if let Some(mut child) = node.child.take() {
                let _ = child.kill();
                let _ = child.wait();
            }
        }
        for mounted in &self.mounts {
            let _ = Command::new("umount").arg("--lazy").arg(mounted).status();
        }
        if std::thread::panicking() {
            for id in self.ids() {
                let log = self.log(id);
                let tail: Vec<&str> = log.lines().rev().filter(|l| !l.contains("Sent to")).take(60).collect();
                eprintln!("--- the end of node {id}'s log");
                tail.iter().rev().for_each(|line| eprintln!("{line}"));
            }
        } else if !self.may_differ {
            for id in self.ids() {
                assert_eq!(self.log(id).lines().find(|line| line.contains("replicas differ")), None, "node {id}");
            }
        }
    }
}

/// The answer to a request.
#[derive(Debug)]
pub struct Answer {
    pub status: u16,
    pub headers: reqwest::header::HeaderMap,
    pub json: Value,
    pub text: String,
}

impl Answer {
    pub async fn of(request: reqwest::RequestBuilder) -> reqwest::Result<Answer> {
        let response = request.timeout(Duration::from_secs(20)).send().await?;
        let (status, headers) = (response.status().as_u16(), response.headers().clone());
        let text = response.text().await?;
        Ok(Answer { status, headers, json: serde_json::from_str(&text).unwrap_or(Value::Null), text })
    }

    /// Returns the answer if it has this status; otherwise the test fails and shows it.
    #[track_caller]
    pub fn expect(self, status: u16) -> Answer {
        assert_eq!(self.status, status, "{}", self.text);
        self
    }

    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name).and_then(|value| value.to_str().ok())
    }

    pub fn code(&self) -> &str {
        self.json["error"]["code"].as_str().unwrap_or_default()
    }
}

/// Repeats `ask` until it returns a value; the test fails after `PATIENCE`.
pub async fn eventually<T>(what: &str, mut ask: impl AsyncFnMut() -> Option<T>) -> T {
    let started = Instant::now();
    let mut tick = tokio::time::interval(Duration::from_millis(20));
    loop {
        tick.tick().await;
        if let Some(answer) = ask().await {
            return answer;
        }
        assert!(started.elapsed() < PATIENCE, "did not come true: {what}");
    }
}

/// Prints a remark directly, because the test's output is captured.
pub fn remark(text: &str) {
    use std::io::Write as _;
    writeln!(std::io::stderr(), "{text}").expect("stderr");
}

//! The temporary cluster of a demo: its directory, configuration and node processes.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader};
use std::net::TcpListener;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::DirBuilderExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use anyhow::{Context as _, Result, bail};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;

use crate::connect::environment::Target;
use ddb_model::{DATABASE_PREFIX, DEFAULT_DATABASE, NODES_PER_SHARD};
use ddb_protocol::NewShard;

/// How the name of a demo's directory begins.
pub(super) const DIRECTORY_PREFIX: &str = "ddb-demo-";

/// The nodes of a demo. Dropping it ends them and removes their data.
pub(super) struct Cluster {
    dir: PathBuf,
    /// The nodes of shard 0, then those of the other shards.
    nodes: Vec<Node>,
    /// The number of nodes of each shard.
    size: usize,
    /// The selected database, if any.
    database: Option<String>,
}

struct Node {
    address: String,
    process: Option<Child>,
}

impl Cluster {
    /// Starts `size` nodes for each shard on free ports of the loopback address; node 1 is the master.
    pub(super) async fn start(size: usize, shards: usize, database: Option<String>) -> Result<Cluster> {
        let name = format!("{DIRECTORY_PREFIX}{}", uuid::Uuid::new_v4().simple());
        let dir = std::path::absolute(std::env::temp_dir().join(name))?;
        fs::DirBuilder::new().mode(0o700).create(&dir).with_context(|| format!("cannot make {}", dir.display()))?;
        let mut cluster = Cluster { dir, nodes: Vec::new(), size, database };
        // All are open at the same time, so that the system assigns different ports.
        let ports =
            (0..size * shards).map(|_| TcpListener::bind("127.0.0.1:0")).collect::<std::io::Result<Vec<_>>>()?;
        for port in &ports {
            cluster.nodes.push(Node { address: format!("http://{}", port.local_addr()?), process: None });
        }
        drop(ports);
        cluster.configure()?;
        for id in 1..=size * shards {
            cluster.spawn(id)?;
        }
        for id in 1..=size * shards {
            cluster.wait_until_ready(id).await?;
        }
        Ok(cluster)
    }

    fn configure(&self) -> Result<()> {
        for (shard, nodes) in self.nodes.chunks(self.size).enumerate() {
            let (first, path) = self.identity(shard * self.size + 1);
            let role = |id: u64| if id == first { "master" } else { "slave" };
            let node = |(id, node): (u64, &Node)| json!({ "id": id, "address": node.address, "role": role(id) });
            let nodes: Vec<_> = (first..).zip(nodes).map(node).collect();
            let mut config = json!({ "cluster": "demo", "data_dir": "data", "nodes": nodes });
            if shard > 0 {
                config["shard"] = shard.into();
            }
            fs::write(path, format!("{config:#}\n")).context("cannot write the configuration")?;
        }
        Ok(())
    }

    /// The node ids of shard 0.
    pub(super) fn ids(&self) -> Vec<usize> {
        (1..=self.size).collect()
    }

    /// The other shards.
    pub(super) fn shards(&self) -> impl Iterator<Item = NewShard> {
        (0..)
            .zip(self.nodes.chunks(self.size))
            .skip(1)
            .map(|(id, nodes)| NewShard { id, address: nodes[0].address.clone() })
    }

    /// The id of the node at a position, which is the same in shard 0, and its configuration file.
    fn identity(&self, position: usize) -> (u64, PathBuf) {
        let (shard, number) = ((position - 1) / self.size, (position - 1) % self.size + 1);
        let config = if shard == 0 { self.config() } else { self.dir.join(format!("shard-{shard}.json")) };
        (shard as u64 * NODES_PER_SHARD + number as u64, config)
    }

    /// The directory with the configuration, data and logs.
    pub(super) fn dir(&self) -> &Path {
        &self.dir
    }

    /// The configuration file.
    pub(super) fn config(&self) -> PathBuf {
        self.dir.join("config.json")
    }

    /// The selected database, unless that is `default`.
    pub(super) fn named_database(&self) -> Option<&str> {
        self.database.as_deref().filter(|name| *name != DEFAULT_DATABASE)
    }

    /// The addresses of shard 0 with that database, in the syntax of `-e`.
    pub(super) fn endpoints(&self) -> String {
        let path = self.named_database().map_or(String::new(), |name| format!("{DATABASE_PREFIX}{name}/"));
        self.nodes.iter().take(self.size).map(|node| format!("{}{path}", node.address)).collect::<Vec<_>>().join(",")
    }

    pub(super) fn target(&self) -> Target {
        Target { endpoints: self.endpoints(), database: self.database.clone() }
    }

    /// The process id of a running node.
    pub(super) fn pid(&self, id: usize) -> Option<u32> {
        self.nodes[id - 1].process.as_ref().map(Child::id)
    }

    /// Starts a stopped node and waits until it serves.
    pub(super) async fn restart(&mut self, id: usize) -> Result<()> {
        self.spawn(id)?;
        self.wait_until_ready(id).await
    }

    /// `kill -9`.
    pub(super) fn kill(&mut self, id: usize) -> Result<()> {
        match self.nodes[id - 1].process.take() {
            Some(mut process) => process
                .kill()
                .and_then(|()| process.wait())
                .map(|_| ())
                .with_context(|| format!("cannot kill node {id}")),
            None => Ok(()),
        }
    }

    fn spawn(&mut self, id: usize) -> Result<()> {
        let log = File::options().create(true).append(true).open(self.log(id))?;
        let mut command = Command::new(std::env::current_exe()?);
        let (node, config) = self.identity(id);
        command.args(["serve", "--until-stdin-closes", "--id", &node.to_string(), "--config"]).arg(config);
        // The environment of this shell must not configure these nodes.
        for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("DDB_")) {
            if name != "DDB_LOG" && name != "DDB_IDLE_LOCK_MS" {
                command.env_remove(name);
            }
        }
        // In its own process group, a node does not receive the Ctrl-C for the demo. Its stdin is connected to this
        // process, so it ends when this process ends, for whatever reason.
        command.process_group(0).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(log);
        let process = command.spawn().with_context(|| format!("cannot start node {id}"))?;
        self.nodes[id - 1].process = Some(process);
        Ok(())
    }

    /// Waits for the line that a node prints when it serves.
    async fn wait_until_ready(&mut self, id: usize) -> Result<()> {
        let stdout = self.nodes[id - 1].process.as_mut().and_then(|process| process.stdout.take());
        let first_line = move || {
            let mut line = String::new();
            stdout.map(|stdout| BufReader::new(stdout).read_line(&mut line)).transpose().map(|_| line)
        };
        // On a separate thread, so that signals are handled; the thread ends with the node.
        if tokio::task::spawn_blocking(first_line).await??.contains("listening on") {
            return Ok(());
        }
        let log = fs::read_to_string(self.log(id))?;
        let last = log.lines().last().unwrap_or("it said nothing");
        bail!("node {id} did not start: {last}")
    }

    fn log(&self, id: usize) -> PathBuf {
        self.dir.join(format!("node-{}.log", self.identity(id).0))
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for id in 1..=self.nodes.len() {
            // It may have ended already.
            let _ = self.kill(id);
        }
        (1..=self.nodes.len()).step_by(self.size).for_each(|first| end_nodes_of(&self.identity(first).1));
        let _ = fs::remove_dir_all(&self.dir);
    }
}

/// Ends the nodes of a configuration that the user started: their data is about to be removed.
fn end_nodes_of(config: &Path) {
    // Without /proc they cannot be found.
    for process in fs::read_dir("/proc").into_iter().flatten().flatten() {
        let line = fs::read(process.path().join("cmdline")).unwrap_or_default();
        let mut words = line.split(|byte| *byte == 0);
        if words.any(|word| word == b"serve") && words.any(|word| word == config.as_os_str().as_bytes()) {
            let pid = process.file_name().to_str().and_then(|name| Pid::from_raw(name.parse().ok()?));
            // It may have ended already.
            let _ = pid.map(|pid| kill_process(pid, Signal::KILL));
        }
    }
}

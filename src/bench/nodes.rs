//! A ddb cluster as a target: a table, and the requests for its rows.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use http::Method;
use parking_lot::{Mutex, RwLock};
use serde::Deserialize;

use super::connection::{Access, Connection, Peer, SharedConnection};
use super::target::{Session, Target};
use super::{Row, Via};
use ddb_model::{ClusterStatus, DATABASE_PREFIX, Level, without_scheme};

/// The nodes of a run and its table.
#[derive(Clone, Debug)]
pub struct Nodes {
    /// Hosts with ports, at least one; sessions are distributed over them.
    hosts: Arc<RwLock<Vec<String>>>,
    via: Via,
    access: Access,
    /// The id of the cluster, and the hosts that need not show it.
    cluster_id: Option<String>,
    given_hosts: Vec<String>,
    /// What precedes each path: `/db/NAME`, or nothing for `default`.
    prefix: String,
    table: String,
    /// The name of the level of reads.
    level: &'static str,
    /// How many sessions share a connection.
    streams: usize,
    /// The shared connections, by host and number.
    trunks: Arc<Mutex<HashMap<(String, usize), SharedConnection>>>,
}

impl Nodes {
    /// The columns of the table: `NAME:TYPE`.
    pub const COLUMNS: [&'static str; 4] = ["id:int", "n:int", "grp:int", "body:text"];
    /// The column that searches filter by.
    pub const GROUP: &'static str = "grp";

    /// The nodes of a cluster that a run uses.
    ///
    /// # Errors
    /// There are currently no such nodes; the message is a sentence.
    pub fn of(status: &ClusterStatus, via: Via, table: &str, level: Level) -> Result<Nodes, String> {
        let hosts = hosts(status, via);
        if hosts.is_empty() {
            return Err(format!("there is no node that is up for \"{}\"", via.as_str()));
        }
        let (hosts, access, trunks) = (Arc::new(RwLock::new(hosts)), Access::default(), Arc::default());
        Ok(Nodes {
            hosts,
            via,
            access,
            cluster_id: None,
            given_hosts: Vec::new(),
            prefix: String::new(),
            table: table.into(),
            level: level.name(),
            streams: 1,
            trunks,
        })
    }

    /// The same nodes, with the table in this named database.
    #[must_use]
    pub fn in_database(self, name: Option<&str>) -> Nodes {
        Nodes { prefix: name.map_or(String::new(), |name| format!("{DATABASE_PREFIX}{name}")), ..self }
    }

    /// Uses the nodes that are up now; a session changes its node when it loses the connection.
    pub fn learn(&self, status: &ClusterStatus) {
        let hosts = hosts(status, self.via);
        if !hosts.is_empty() {
            *self.hosts.write() = hosts;
        }
    }

    /// Uses HTTP/2 connections with this many sessions each; 1 gives every session an HTTP/1.1 connection.
    #[must_use]
    pub fn with_streams(self, streams: usize) -> Nodes {
        Nodes { streams, ..self }
    }

    /// Uses TLS, or a login.
    #[must_use]
    pub fn with_access(self, access: Access) -> Nodes {
        Nodes { access, ..self }
    }

    /// Requires this cluster id of all nodes but those at the `given` addresses.
    #[must_use]
    pub fn pinned<'a>(self, cluster_id: Option<String>, given: impl Iterator<Item = &'a str>) -> Nodes {
        Nodes { cluster_id, given_hosts: given.map(|address| without_scheme(address).into()).collect(), ..self }
    }

    /// As `Process::of`, for a node of this cluster.
    pub async fn process(&self, address: &str) -> Option<Process> {
        Process::read(self.peer(without_scheme(address))).await
    }

    fn peer(&self, host: &str) -> Peer {
        let cluster_id = self.cluster_id.clone().filter(|_| !self.given_hosts.iter().any(|given| given == host));
        Peer { host: host.into(), access: self.access.clone(), cluster_id }
    }

    /// The connection of a worker after it has changed its node `turns` times.
    fn connection(&self, worker: usize, turns: usize) -> Connection {
        let hosts = self.hosts.read();
        let host = &hosts[(worker + turns) % hosts.len()];
        if self.streams <= 1 {
            return Connection::alone(self.peer(host));
        }
        let mut trunks = self.trunks.lock();
        let number = worker / hosts.len() / self.streams;
        Connection::on(trunks.entry((host.clone(), number)).or_default(), self.peer(host))
    }
}

impl Target for Nodes {
    type Session = Node;

    fn session(&self, worker: usize) -> Node {
        let (connection, name) = (self.connection(worker, 0), self.table.clone());
        Node {
            nodes: self.clone(),
            worker,
            turns: 0,
            connection,
            table: format!("{}/v1/tables/{name}", self.prefix),
            name,
            level: self.level,
        }
    }
}

/// A session with one node.
pub struct Node {
    nodes: Nodes,
    worker: usize,
    /// How often it has changed its node.
    turns: usize,
    connection: Connection,
    /// The path of the table, and its name.
    table: String,
    name: String,
    /// The parameter that says how fresh reads are.
    level: &'static str,
}

impl Node {
    /// Sends a request; after a lost connection the next one goes to another node.
    async fn send(&mut self, method: Method, path: &str, kind: &str, body: String) -> Result<(u16, Bytes), String> {
        let sent = self.connection.send(method, path, kind, body).await;
        if sent.is_err() {
            self.turns += 1;
            self.connection = self.nodes.connection(self.worker, self.turns);
        }
        sent
    }
}

impl Session for Node {
    async fn put(&mut self, row: Row) -> Result<(), String> {
        let path = format!("{}/rows/{}", self.table, row.key);
        let body = format!("{{\"data\":{}}}", row.json());
        good(self.send(Method::PUT, &path, "application/json", body).await?).map(|_| ())
    }

    async fn update(&mut self, Row { key, count, .. }: Row, by_sql: bool) -> Result<(), String> {
        let (method, path, body) = if by_sql {
            let query = format!("UPDATE {} SET n = $1 WHERE id = $2", self.name);
            let body = format!("{{\"query\":\"{query}\",\"params\":[{count},{key}],\"write\":true}}");
            (Method::POST, format!("{}/v1/sql", self.nodes.prefix), body)
        } else {
            (Method::PATCH, format!("{}/rows/{key}", self.table), format!("{{\"data\":{{\"n\":{count}}}}}"))
        };
        good(self.send(method, &path, "application/json", body).await?).map(|_| ())
    }

    async fn get(&mut self, key: u64) -> Result<Option<Vec<u8>>, String> {
        let path = format!("{}/rows/{key}?level={}", self.table, self.level);
        match self.send(Method::GET, &path, "", String::new()).await? {
            (404, _) => Ok(None),
            answer => good(answer).map(|body| Some(body.to_vec())),
        }
    }

    async fn search(&mut self, group: u64) -> Result<u64, String> {
        let path = format!("{}/rows?filter=grp%3D{group}&limit=10&level={}", self.table, self.level);
        let body = good(self.send(Method::GET, &path, "", String::new()).await?)?;
        let found: Found = serde_json::from_slice(&body).map_err(|e| e.to_string())?;
        match found.rows.iter().find(|row| row.data.grp != group) {
            Some(other) => Err(format!("a search for group {group} found a row of group {}", other.data.grp)),
            None => Ok(found.rows.len() as u64),
        }
    }

    async fn load(&mut self, rows: &[Row]) -> Result<(), String> {
        let path = format!("{}/import?format=jsonl&on_conflict=replace&timeout=60s", self.table);
        let body: String = rows.iter().map(Row::line).collect();
        good(self.send(Method::POST, &path, "application/x-ndjson", body).await?).map(|_| ())
    }
}

/// The relevant part of a search's answer.
#[derive(Deserialize)]
struct Found {
    rows: Vec<FoundRow>,
}

#[derive(Deserialize)]
struct FoundRow {
    data: Group,
}

#[derive(Deserialize)]
struct Group {
    grp: u64,
}

/// The hosts of the nodes that are up and are wanted.
fn hosts(status: &ClusterStatus, via: Via) -> Vec<String> {
    let leader = status.leader.as_ref().map(|leader| leader.id);
    let wanted = |id: u64| match via {
        Via::Leader => Some(id) == leader,
        Via::Followers => leader.is_some() && Some(id) != leader,
        Via::All => true,
    };
    let up = status.nodes.iter().filter(|node| node.up && wanted(node.id));
    up.map(|node| without_scheme(&node.address).to_string()).collect()
}

/// A node's process, according to its metrics.
#[derive(Debug)]
pub struct Process {
    /// When it started, in seconds of Unix time.
    started: f64,
    /// Its CPU time so far.
    cpu_seconds: f64,
}

impl Process {
    /// The process of a node; `None` if it reports none.
    pub async fn of(address: &str, access: &Access) -> Option<Process> {
        Process::read(Peer { host: without_scheme(address).into(), access: access.clone(), cluster_id: None }).await
    }

    async fn read(peer: Peer) -> Option<Process> {
        let mut line = Connection::alone(peer);
        let metrics = good(line.send(Method::GET, "/metrics", "", String::new()).await.ok()?).ok()?;
        let text = String::from_utf8_lossy(&metrics);
        let figure = |name: &str| -> Option<f64> {
            text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '))?.trim().parse().ok()
        };
        let (started, cpu_seconds) = (figure("process_start_time_seconds")?, figure("process_cpu_seconds_total")?);
        Some(Process { started, cpu_seconds })
    }

    /// Its CPU time since `before`; `None` if the process has been restarted.
    pub fn spent_since(&self, before: &Process) -> Option<f64> {
        (self.started == before.started).then_some(self.cpu_seconds - before.cpu_seconds)
    }
}

/// The body of a successful answer.
fn good((status, body): (u16, Bytes)) -> Result<Bytes, String> {
    if (200..300).contains(&status) {
        return Ok(body);
    }
    let answer: serde_json::Value = serde_json::from_slice(&body).unwrap_or_default();
    let message = answer["error"]["message"].as_str().unwrap_or("without a word");
    Err(format!("refused with {status}: {message}"))
}

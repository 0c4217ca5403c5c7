//! The status of a cluster, and the comparison of its replicas.
//!
//! Their JSON is these structs, field by field.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::Member;

/// A node's role in the Raft group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    /// Takes all writes and replicates them.
    Leader,
    /// Follows a leader and votes.
    Follower,
    /// Stands for election.
    Candidate,
    /// Follows without a vote.
    Learner,
}

/// A node's role in the configuration; the `master` is the preferred leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Configured {
    /// The preferred leader.
    Master,
    /// Any other node.
    Slave,
}

/// The leader, as the answering node knows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leader {
    /// Its node id.
    pub id: u64,
    /// Its address: `http://host:port`.
    pub address: String,
}

/// A node, as the answering node sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeStatus {
    /// The node's id.
    pub id: u64,
    /// Its address: `http://host:port`.
    pub address: String,
    /// Its role in the configuration.
    pub configured: Configured,
    /// Whether it answered just now.
    pub up: bool,
    /// Its role; `None` if it does not answer.
    pub role: Option<Role>,
    /// Its term.
    pub term: Option<u64>,
    /// The last revision that it has applied.
    pub revision: Option<u64>,
    /// The last log index that it has applied.
    pub applied_index: Option<u64>,
    /// The last index in its log.
    pub last_log_index: Option<u64>,
    /// How many log entries it is behind the leader; `None` if there is no known leader.
    pub lag: Option<u64>,
    /// The version of ddb it runs.
    pub version: Option<String>,
    /// Milliseconds since its last answer, while it is silent; `None` if it has never answered.
    pub silent_ms: Option<u64>,
    /// The 99th percentile of the last 100 log syncs, in microseconds.
    pub fsync_p99_us: Option<u64>,
    /// The size of its data directory in bytes.
    pub disk_used: Option<u64>,
    /// The free space on the disk of its data directory, in bytes.
    pub disk_free: Option<u64>,
    /// The editions that its release knows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub editions: Option<Vec<u32>>,
    /// Its clock, in milliseconds since 1970, UTC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_ms: Option<u64>,
    /// When the last backup of all tables that it served began, in milliseconds since 1970, UTC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_backup_ms: Option<u64>,
    /// The settings that must be the same on all nodes, by key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub settings: Option<BTreeMap<String, String>>,
    /// What part it has in the cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub member: Option<Member>,
    /// How much of the data it has while it joins, in percent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub progress: Option<u8>,
    /// The term of the last entry in its log.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_log_term: Option<u64>,
    /// The nodes without data that asked it whether they may join.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waiting: Vec<Contact>,
    /// The members that do not respond to it at the addresses that they announce, but at others.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub elsewhere: Vec<u64>,
    /// The members whose data it has found to differ from its own.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub differs_from: Vec<u64>,
    /// Whether it serves only stale reads and backups, because its data differs from that of a majority.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub quarantined: bool,
    /// Why else it does not count although it answers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub impairment: Option<Impairment>,
    /// If it leads: the members to which it cannot replicate.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stalled: Vec<u64>,
    /// The alarms that only it can know of. They are among those of the cluster too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub alarms: Vec<Alarm>,
    /// The cluster keys that it accepts, by the beginning of their fingerprints. It uses the first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub keys: Vec<String>,
    /// Whether it listens beyond loopback with `--insecure`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub insecure: bool,
    /// `is_healthy`, for other programs; set by the node that collects the status.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub healthy: Option<bool>,
}

/// Why a node that answers does not count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Impairment {
    /// It has not received the cluster's data.
    NoData,
    /// Its data directory was deleted or replaced while it ran.
    FilesLost,
    /// The leader cannot replicate to it.
    Stalled,
    /// It refuses writes because there is a second cluster.
    SplitBrain,
    /// A reason of a later release.
    #[serde(other)]
    Other,
}

/// A node that contacted another one without being a member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contact {
    /// Its id.
    pub id: u64,
    /// Its address: `http://host:port`.
    pub address: String,
    /// The disk that the cluster knew for this id at that time. Once it knows another one, the node has joined.
    pub disk: Option<u64>,
}

impl NodeStatus {
    /// A node that does not answer: only its configuration is known.
    pub fn silent(id: u64, address: String, configured: Configured, silent_ms: Option<u64>) -> NodeStatus {
        NodeStatus {
            id,
            address,
            configured,
            up: false,
            role: None,
            term: None,
            revision: None,
            applied_index: None,
            last_log_index: None,
            lag: None,
            version: None,
            silent_ms,
            fsync_p99_us: None,
            disk_used: None,
            disk_free: None,
            editions: None,
            time_ms: None,
            last_backup_ms: None,
            settings: None,
            member: None,
            progress: None,
            last_log_term: None,
            waiting: Vec::new(),
            elsewhere: Vec::new(),
            differs_from: Vec::new(),
            quarantined: false,
            impairment: None,
            stalled: Vec::new(),
            alarms: Vec::new(),
            keys: Vec::new(),
            insecure: false,
            healthy: None,
        }
    }

    /// Why the node does not count towards the cluster's health and tolerance; `None` if it does.
    pub fn problem(&self) -> Option<String> {
        let id = self.id;
        Some(match self.impairment {
            _ if !self.up => format!("node {id} is not up"),
            _ if self.quarantined => format!("node {id} is quarantined"),
            None => return None,
            Some(Impairment::NoData) => format!("node {id} has not received the cluster's data"),
            Some(Impairment::FilesLost) => format!("the data directory of node {id} was deleted or replaced"),
            Some(Impairment::Stalled) => format!("node {id} answers, but takes no entries from the leader"),
            Some(Impairment::SplitBrain) => format!("node {id} refuses writes while there are two clusters"),
            Some(Impairment::Other) => format!("node {id} is impaired"),
        })
    }

    /// Whether it has no `problem`.
    pub fn is_healthy(&self) -> bool {
        self.problem().is_none()
    }
}

/// An open transaction that has the write lock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LockHolder {
    /// The node on which it runs.
    pub node: u64,
    /// Its user; `None` without logins.
    pub user: Option<String>,
    /// How long it has had the lock.
    pub seconds: u64,
}

/// The cluster, as the answering node sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterStatus {
    /// The cluster's name.
    pub cluster: String,
    /// The id of the node that answers.
    pub node: u64,
    /// The leader, if there is one.
    pub leader: Option<Leader>,
    /// The answering node's term.
    pub term: u64,
    /// The last revision that the answering node has applied.
    pub revision: u64,
    /// Whether there is a known leader with a quorum.
    pub quorum: bool,
    /// The id of the configured master.
    pub preferred_leader: Option<u64>,
    /// Whether there is a quorum, every node counts, no replicas differ, and the preferred leader leads.
    pub healthy: bool,
    /// The problems, one sentence each.
    pub problems: Vec<String>,
    /// The round trip from the answering node to every other node that it has reached, in microseconds.
    pub round_trips_us: BTreeMap<u64, u64>,
    /// The answering node's `election_timeout_ms`.
    pub election_timeout_ms: Option<u64>,
    /// The nodes, by id.
    pub nodes: Vec<NodeStatus>,
    /// How many more voters can fail before the quorum is lost.
    pub tolerates: Option<usize>,
    /// Conditions that need attention although the cluster serves requests. Each clears when its cause is gone.
    pub alarms: Vec<Alarm>,
    /// The open transactions that have had the write lock of their shards for more than five seconds.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lock_holders: Vec<LockHolder>,
    /// The continuous archives that the cluster expects.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub archives: Vec<crate::ArchiveStatus>,
    /// The history of changes that the answering node has; none before the edition that has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub history: Option<HistoryStatus>,
    /// Whether everyone who can reach the answering node can do everything, and other machines can reach it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub open: bool,
    /// Whether it is `open` although logins are required, because peers need no cluster key.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub open_to_peers: bool,
    /// The nodes that have not shown the cluster key to the answering node, while nodes without it are accepted; `None`
    /// if that node has no key, or all nodes must have it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keyless: Option<Vec<u64>>,
    /// The nodes whose new addresses the cluster has not stored yet.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub moving: Vec<u64>,
    /// The shard of the answering node, which the other fields describe; `None` in a cluster without shards.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shard: Option<crate::ShardId>,
    /// All shards. Their problems and alarms are among those above.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub shards: Vec<crate::ShardStatus>,
    /// The nodes of the other shards that answer, as those shards see them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_nodes: Vec<NodeStatus>,
}

/// How far the history of changes reaches back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryStatus {
    /// All changes after this revision are known.
    pub oldest: u64,
    /// When the first of them was written, a timestamp in UTC; `None` if there are none.
    pub since: Option<String>,
    /// How many bytes they have.
    pub bytes: u64,
}

/// The code of the alarm that nodes have different data.
pub const REPLICAS_DIFFER: &str = "replicas_differ";

/// The code of the alarm that a node's data directory was deleted or replaced.
pub const FILES_LOST: &str = "files_lost";

/// The code of the alarm that a node of another cluster makes contact.
pub const OTHER_CLUSTER: &str = "other_cluster";

/// The code of the alarm that expired rows are too large to delete with their children.
pub const EXPIRY_OVERDUE: &str = "expiry_overdue";

/// A condition that needs attention.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alarm {
    /// The kind of alarm, for programs: `clock_skew`.
    pub code: String,
    /// The node that it concerns.
    pub node: u64,
    /// When it was first noticed: a timestamp in UTC.
    pub since: String,
    /// The facts, in one sentence.
    pub message: String,
    /// What to do.
    pub hint: String,
}

impl ClusterStatus {
    /// How many nodes are up, and how many more voters can fail before the quorum is lost.
    pub fn up_and_spare(&self) -> (usize, usize) {
        let up = self.nodes.iter().filter(|node| node.up).count();
        (up, self.tolerates.unwrap_or(0))
    }
}

/// A node's answer about itself: `{"version","name","time_ms","editions","edition"}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeVersion {
    /// The version of ddb it runs.
    pub version: String,
    /// The name of the program: `ddb`.
    pub name: String,
    /// Its clock, in milliseconds since 1970, UTC.
    pub time_ms: Option<u64>,
    /// The editions that its release knows.
    pub editions: Vec<u32>,
    /// The edition that its cluster uses, as far as it knows. Release 0.7 does not tell.
    pub edition: Option<u32>,
}

/// The digest of one replica's tables at the revision of a `VerifyReport`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeDigest {
    /// The node's id.
    pub id: u64,
    /// A 128-bit hash of its tables, as 32 hexadecimal digits; `None` if the node did not send one.
    pub hash: Option<String>,
    /// The number of tables hashed.
    pub tables: Option<u64>,
    /// The number of rows hashed.
    pub rows: Option<u64>,
    /// Why there is no hash.
    pub error: Option<String>,
}

impl NodeDigest {
    /// The answer for a node without a hash.
    pub fn failed(id: u64, error: String) -> NodeDigest {
        NodeDigest { id, hash: None, tables: None, rows: None, error: Some(error) }
    }
}

/// A comparison of all replicas at one revision.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VerifyReport {
    /// The revision at which every replica was hashed.
    pub revision: u64,
    /// Whether all hashes received are equal.
    pub equal: bool,
    /// Whether every node sent a hash.
    pub complete: bool,
    /// The nodes, by id.
    pub nodes: Vec<NodeDigest>,
}

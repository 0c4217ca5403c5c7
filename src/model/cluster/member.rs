//! The members of a cluster: the state that the cluster stores, the requests, and the answers.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// The role of a node in the cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Member {
    /// It votes.
    #[default]
    Voter,
    /// It serves reads and writes like any node, and never votes.
    Replica,
    /// It receives the data, and becomes a voter or a replica afterwards.
    Joining,
    /// It has no data, and waits for a command that adds it.
    Waiting,
}

/// The state of the members that the cluster stores in addition to Raft's own list. It is stored as JSON, so that later
/// releases can extend it.
///
/// Disks are identified by their Raft ids: the node id, and in the upper half the number of disks that the node had
/// before.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Members {
    /// A random id, which distinguishes the cluster from others of the same name.
    pub cluster: String,
    /// Its earlier ids, from before a recovery.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub former: BTreeSet<String>,
    /// How many disks were added for each node id since the cluster was formed.
    pub disks: BTreeMap<u64, u32>,
    /// Disks that were removed or replaced, and are refused for ever.
    pub removed: BTreeSet<u64>,
    /// The change in progress.
    pub change: Option<MemberChange>,
    /// The latest completed changes, newest last.
    pub ended: Vec<EndedChange>,
    /// The preferred leader, if it is not the configured master.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub preferred: Option<u64>,
    /// Until when leadership is not handed back to the preferred leader: milliseconds since 1970, UTC.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub held_until_ms: Option<u64>,
}

/// A change of the members, in terms of disks.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberChange {
    /// The idempotency key of the request.
    pub key: String,
    /// Disks to add.
    pub joins: BTreeMap<u64, JoiningNode>,
    /// Disks to remove.
    pub leaves: BTreeSet<u64>,
    /// Members that become voters (true) or replicas (false).
    pub votes: BTreeMap<u64, bool>,
}

/// A disk to add.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoiningNode {
    /// The node's address: `http://host:port`.
    pub address: String,
    /// Whether it becomes a voter.
    pub voter: bool,
}

/// A completed change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EndedChange {
    /// The idempotency key of the request.
    pub key: String,
    /// Whether it was carried out; false if it was cancelled.
    pub done: bool,
}

/// The body of `POST /v1/nodes`, which is applied as one change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct MembersRequest {
    /// Nodes to add.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub add: Vec<AddedNode>,
    /// Nodes whose disks are replaced.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub replace: Vec<ReplacedNode>,
    /// Members that become voters or replicas.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub set: Vec<SetNode>,
    /// Nodes to remove.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub remove: Vec<u64>,
}

/// A node to add.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AddedNode {
    /// Its id.
    pub id: u64,
    /// Its address; optional for a node that waits to join, which has announced it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    /// Its role: a voter, unless this is `replica`.
    #[serde(default)]
    pub member: Member,
}

/// A node whose disk is replaced.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReplacedNode {
    /// Its id.
    pub id: u64,
    /// Its address, if it has changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
}

/// A member that becomes a voter or a replica.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetNode {
    /// Its id.
    pub id: u64,
    /// Its new role.
    pub member: Member,
}

/// The voters, and how many of them may fail.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Voters {
    /// Their node ids.
    pub voters: Vec<u64>,
    /// How many of them may fail before writes stop.
    pub tolerates: usize,
}

impl Voters {
    /// The voters with these ids, assuming that all of them are up.
    pub fn of(voters: Vec<u64>) -> Voters {
        Voters { tolerates: voters.len().saturating_sub(1) / 2, voters }
    }
}

/// The answer to a change of members.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MembersAnswer {
    /// The voters after the change.
    #[serde(flatten)]
    pub after: Voters,
    /// The voters before it.
    pub before: Voters,
    /// The revision that the answering node has applied.
    pub revision: u64,
    /// The nodes for which the change is not complete yet; the cluster continues with it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pending: Vec<u64>,
}

/// The body of `POST /v1/leader`: the leader now, or the preferred leader from now on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LeaderRequest {
    /// The new leader; `None` means the best of the others.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<u64>,
    /// How long leadership is not handed back: `10m`.
    #[serde(default, rename = "for", skip_serializing_if = "Option::is_none")]
    pub time: Option<String>,
    /// The preferred leader from now on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prefer: Option<u64>,
}

//! The progress of replication, as the leader sees it. Other nodes learn of it from the leader's status.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::group_state::GroupState;
use crate::health::alarms::Cause;
use crate::members::node_of;
use crate::raft::RaftMetrics;
use ddb_model::{Impairment, NodeStatus, Role};

/// How long a follower may take no entry, or no heartbeat, before it no longer counts.
pub(super) const STALL_TIMEOUT: Duration = Duration::from_secs(3);

/// For each follower's disk, the index up to which its log matched when it last made progress, and when that was.
#[derive(Default)]
pub(super) struct Progress(Mutex<BTreeMap<u64, (Option<u64>, Instant)>>);

impl GroupState {
    /// Notes the progress since the last call, and returns the members without any; none unless this node leads.
    pub(crate) fn stalled_followers(&self, metrics: &RaftMetrics) -> Vec<u64> {
        let mut progress = self.findings.progress.0.lock();
        let Some(replication) = metrics.replication.as_ref().filter(|_| !self.is_fenced()) else {
            progress.clear();
            return Vec::new();
        };
        let (stored, mut stalled) = (self.stored_members.borrow(), Vec::new());
        for (disk, matched) in replication.iter().filter(|(disk, _)| **disk != self.disk()) {
            let matched = matched.map(|id| id.index);
            let is_heard = GroupState::heartbeat_age(metrics, *disk).is_some_and(|age| age < self.lease() * 2);
            let mut joins = stored.members.change.iter().flat_map(|change| change.joins.keys());
            let is_joining = joins.any(|joining| node_of(*joining) == node_of(*disk));
            let (before, since) = progress.entry(*disk).or_insert((matched, Instant::now()));
            if is_joining || matched != *before || is_heard && matched >= metrics.last_log_index {
                (*before, *since) = (matched, Instant::now());
            } else if since.elapsed() > STALL_TIMEOUT.max(self.lease() * 2) {
                stalled.push(node_of(*disk));
            }
        }
        stalled
    }
}

/// Marks the nodes that answer, but to which the newest leader among them cannot replicate.
pub(crate) fn mark_stalled(nodes: &mut [NodeStatus]) {
    let leader = nodes.iter().filter(|node| node.role == Some(Role::Leader)).max_by_key(|node| node.term);
    let stalled = leader.map(|leader| leader.stalled.clone()).unwrap_or_default();
    for node in nodes.iter_mut().filter(|node| node.is_healthy() && stalled.contains(&node.id)) {
        node.impairment = Some(Impairment::Stalled);
    }
}

/// The alarm for a node that `mark_stalled` has marked.
pub(crate) fn stall_alarm(node: &NodeStatus, has_full_disk: bool) -> Option<Cause> {
    let message = node.problem().filter(|_| node.impairment == Some(Impairment::Stalled))?;
    let hint = if has_full_disk {
        "it needs more disk space"
    } else {
        "wait if it is receiving a snapshot; else its log and the leader's name the cause, such as its cluster key or \
         the network"
    };
    Some(Cause::new("replication_stalled", node.id, message, hint))
}

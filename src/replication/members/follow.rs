//! Follows the stored members, and updates what the rest of the node uses of them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use openraft::type_config::async_runtime::WatchReceiver as _;
use tokio::time::{MissedTickBehavior, interval};

use super::disk_ids::node_of;
use crate::group_state::GroupState;
use crate::peer::round_trips;
use crate::raft::LogId;
use ddb_model::Members;

/// How often a node checks whether the members have changed.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The stored members at one moment.
#[derive(Clone, Debug, Default)]
pub(crate) struct StoredMembers {
    /// Their version; 0 if none are stored.
    pub(crate) version: u64,
    pub(crate) members: Members,
    /// The log position of Raft's list of members.
    list: Option<LogId>,
}

/// Runs until the node's Raft stops; also measures the latency to each other node.
pub(crate) async fn run(core: Arc<GroupState>) {
    let mut ticks = interval(CHECK_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut measured: BTreeSet<u64> = BTreeSet::new();
    let (mut kept, mut outdated) = (core.stored_members.subscribe(), Vec::new());
    kept.mark_changed();
    while core.is_running() {
        ticks.tick().await;
        core.learn_members();
        if kept.has_changed().unwrap_or(false) {
            kept.mark_unchanged();
            let now = core.outdated_entries();
            if !now.is_empty() && now != outdated {
                tracing::warn!("the configuration is out of date: {}; ddb config pull corrects it", now.join("; "));
            }
            outdated = now;
        }
        let nodes = core.network.book().nodes();
        // A disk learns of its removal when a peer refuses it. The only node of a cluster has no peer but its replacement.
        if nodes.len() == 1
            && let Some(&replacement) = nodes.get(&core.id).filter(|disk| **disk > core.disk())
        {
            core.answering([replacement]).await;
        }
        let peers: BTreeSet<u64> =
            nodes.into_iter().filter(|(node, _)| *node != core.id).map(|(_, disk)| disk).collect();
        for peer in peers.difference(&measured) {
            ddb_world::spawn(round_trips::measure(core.clone(), *peer));
        }
        measured = peers;
    }
}

impl GroupState {
    /// Takes over the current stored members.
    pub(crate) fn learn_members(&self) {
        let (version, json) = match self.cluster_view().members() {
            Ok(kept) => kept,
            Err(error) => return self.note(&error),
        };
        let list = self.raft().metrics().borrow_watched().membership_config.clone();
        let known = self.stored_members.borrow().clone();
        if (known.version, known.list) == (version, *list.log_id()) {
            return;
        }
        let members = if known.version == version { Ok(known.members) } else { serde_json::from_str(&json) };
        let members: Members = match members {
            Ok(members) => members,
            Err(error) => return tracing::error!("the stored members are invalid: {error}"),
        };
        let addresses: BTreeMap<u64, String> = list.nodes().map(|(disk, node)| (*disk, node.addr.clone())).collect();
        self.network.book().learn(addresses, &members);
        if members.removed.contains(&self.disk()) {
            let why = format!("this disk of node {} was removed from the cluster; its files are left alone", self.id);
            self.network.dialer().removed.send_replace(Some(why));
        }
        self.stored_members.send_replace(StoredMembers { version, members, list: *list.log_id() });
    }

    /// The sets of voters by node id.
    pub(crate) fn voting_nodes(&self) -> Vec<BTreeSet<u64>> {
        self.voters().into_iter().map(|voters| voters.into_iter().map(node_of).collect()).collect()
    }
}

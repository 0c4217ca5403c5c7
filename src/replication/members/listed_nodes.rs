//! The nodes that a configuration lists, compared with the members. The cluster itself keeps the members, so an outdated
//! list does no harm, but commands and restarted nodes begin with it.

use std::collections::BTreeMap;
use std::sync::PoisonError;

use super::disk_ids::node_of;
use crate::group::Group;
use crate::group_state::GroupState;
use ddb_config::{Config, NODES, outdated_nodes};
use ddb_model::{NodeStatus, SECOND_EDITION};

impl GroupState {
    /// The settings that all nodes share.
    pub(crate) fn shared_settings(&self) -> BTreeMap<String, String> {
        self.shared_settings.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The addresses of the members by node, without those that join; `None` if the cluster does not keep them.
    pub(crate) fn member_addresses(&self) -> Option<BTreeMap<u64, String>> {
        if self.store.view().edition() < SECOND_EDITION {
            return None;
        }
        let joining = self.stored_members.borrow().members.change.as_ref().map(|change| change.joins.clone());
        let joins = |disk: &u64| joining.as_ref().is_some_and(|joining| joining.contains_key(disk));
        let list = self.metrics().membership_config;
        let members = list.nodes().filter(|(disk, _)| !joins(disk));
        let members: BTreeMap<u64, String> = members.map(|(disk, node)| (node_of(*disk), node.addr.clone())).collect();
        Some(members).filter(|members| !members.is_empty())
    }

    /// The nodes whose new addresses the cluster has not stored yet. It never stores one where `leader` does not reach the
    /// node.
    pub(crate) fn moving(&self, nodes: &[NodeStatus], leader: Option<u64>) -> Vec<u64> {
        let leader = nodes.iter().find(|node| Some(node.id) == leader);
        let (Some(leader), Some(stored)) = (leader, self.member_addresses()) else { return Vec::new() };
        let has_moved =
            |node: &&NodeStatus| node.up && stored.get(&node.id).is_some_and(|known| *known != node.address);
        let moved = nodes.iter().filter(has_moved).map(|node| node.id);
        moved.filter(|id| !leader.elsewhere.contains(id)).collect()
    }

    /// What is outdated in this node's own configuration.
    pub(super) fn outdated_entries(&self) -> Vec<String> {
        let nodes = self.shared_settings().remove(NODES);
        nodes.zip(self.member_addresses()).map_or_else(Vec::new, |(nodes, members)| outdated_nodes(&nodes, &members))
    }
}

impl Group {
    /// Reports the nodes of a configuration that was read again. The rest of what nodes share requires a restart.
    pub fn list_nodes(&self, config: &Config) {
        let mut settings = self.core.shared_settings.lock().unwrap_or_else(PoisonError::into_inner);
        match config.shared().remove(NODES) {
            Some(nodes) => settings.insert(NODES.into(), nodes),
            None => settings.remove(NODES),
        };
    }
}

//! The nodes that a configuration lists, compared with the members. The cluster itself keeps the members, so an outdated
//! list does no harm, but commands and restarted nodes begin with it.

use std::collections::BTreeMap;

use super::disk_ids::node_of;
use crate::group::Group;
use crate::group_state::GroupState;
use ddb_config::{Config, NODES, outdated_nodes};
use ddb_model::{MemberChange, NodeStatus};

impl GroupState {
    /// The settings that all nodes share.
    pub(crate) fn shared_settings(&self) -> BTreeMap<String, String> {
        self.shared_settings.lock().clone()
    }

    /// The addresses of the members by node, without those that join; `None` if the cluster does not keep them yet.
    pub(crate) fn member_addresses(&self) -> Option<BTreeMap<u64, String>> {
        if self.needs_raise() {
            return None;
        }
        let change = self.stored_members.borrow().members.change.clone().unwrap_or_default();
        let list = self.metrics().membership_config;
        let members = addresses_during(&change, list.nodes().map(|(disk, node)| (*disk, node.addr.clone())));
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

/// The addresses of the members among `disks`, by node. A node that is replaced stays a member throughout.
fn addresses_during(change: &MemberChange, disks: impl Iterator<Item = (u64, String)>) -> BTreeMap<u64, String> {
    let mut members = BTreeMap::new();
    for (disk, address) in disks {
        let node = node_of(disk);
        if !change.joins.contains_key(&disk) {
            members.insert(node, address);
        } else if change.leaves.iter().any(|old| node_of(*old) == node) {
            members.entry(node).or_insert(address);
        }
    }
    members
}

impl Group {
    /// Reports the nodes of a configuration that was read again. The rest of what nodes share requires a restart.
    pub fn list_nodes(&self, config: &Config) {
        let mut settings = self.core.shared_settings.lock();
        match config.shared().remove(NODES) {
            Some(nodes) => settings.insert(NODES.into(), nodes),
            None => settings.remove(NODES),
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::members::disk_ids::disk_of;
    use ddb_model::JoiningNode;

    #[test]
    fn replaced_node_stays_a_member_after_its_old_disk_has_left() {
        let (new, added) = (disk_of(1, 1), disk_of(4, 1));
        let joins = [new, added].map(|disk| (disk, JoiningNode { address: String::new(), voter: true })).into();
        let change = MemberChange { joins, leaves: [1].into(), ..MemberChange::default() };
        for (disks, current) in [(&[1, new, added][..], 1), (&[new, added], new)] {
            let members = addresses_during(&change, disks.iter().map(|disk| (*disk, disk.to_string())));
            assert_eq!(members, [(1, current.to_string())].into());
        }
    }
}

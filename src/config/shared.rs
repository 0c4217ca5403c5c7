//! The settings that have to be the same on all nodes of a cluster.

use std::collections::BTreeMap;

use super::Config;
use ddb_model::{Configured, without_scheme};

/// The text of the nodes among the settings, as `Config::shared` writes it.
pub const NODES: &str = "nodes";

/// How the nodes in this text differ from the current members, one sentence each.
pub fn outdated_nodes(nodes: &str, members: &BTreeMap<u64, String>) -> Vec<String> {
    let parse = |node: &str| {
        let mut words = node.split(' ');
        Some((words.next()?.parse().ok()?, words.next()?.to_string()))
    };
    let listed: BTreeMap<u64, String> = nodes.split(", ").filter_map(parse).collect();
    let wrong = listed.iter().filter_map(|(id, address)| match members.get(id) {
        None => Some(format!("node {id} is not a member")),
        // The scheme changes when a node restarts with TLS, one after the other.
        Some(current) if without_scheme(current) != without_scheme(address) => {
            Some(format!("node {id} is at {current}, not at {address}"))
        }
        Some(_) => None,
    });
    let missing = members.keys().filter(|id| !listed.contains_key(id)).map(|id| format!("node {id} is missing"));
    wrong.chain(missing).collect()
}

/// The master in this text, which is the preferred leader unless the cluster has stored another one.
pub fn master(nodes: &str) -> Option<&str> {
    nodes.split(", ").find(|node| node.ends_with(" master"))?.split(' ').next()
}

impl Config {
    /// The settings that have to be the same on all nodes, by key, for comparison. The data directory and the number of
    /// clients may differ.
    pub fn shared(&self) -> BTreeMap<String, String> {
        let node = |node: &super::NodeConfig| {
            let master = if node.role == Configured::Master { " master" } else { "" };
            format!("{} {}{master}", node.id, node.address)
        };
        let nodes: Vec<String> = self.nodes.iter().map(node).collect();
        let values = [
            ("election_timeout_ms", self.election_timeout_ms.to_string()),
            ("heartbeat_ms", self.heartbeat_ms.to_string()),
            (NODES, nodes.join(", ")),
        ];
        // A node that joined without a list of nodes has none to compare.
        let values = values.into_iter().filter(|(key, _)| *key != NODES || self.join.is_none());
        values.map(|(key, value)| (key.into(), value)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_entries_of_a_file_that_are_outdated_are_named() {
        let members = BTreeMap::from([(1, "http://a:1".into()), (2, "http://b:2".into()), (4, "http://d:1".into())]);
        let nodes = "1 http://a:1 master, 2 http://b:1, 3 http://c:1";
        let wanted = ["node 2 is at http://b:2, not at http://b:1", "node 3 is not a member", "node 4 is missing"];
        assert_eq!(outdated_nodes(nodes, &members), wanted);
        assert!(outdated_nodes("1 https://a:1, 2 http://b:2 master, 4 http://d:1", &members).is_empty());
        assert_eq!((master(nodes), master("1 http://a:1")), (Some("1"), None));
    }
}

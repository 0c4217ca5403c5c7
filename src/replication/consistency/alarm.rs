//! The alarm `replicas_differ`, made from what all nodes report. It names the sides, and prefers neither.

use std::collections::{BTreeMap, BTreeSet};

use crate::group_state::GroupState;
use crate::health::Cause;
use ddb_model::{NodeStatus, REPLICAS_DIFFER};

impl GroupState {
    /// The quarantined nodes, by the last status of each peer.
    fn quarantined_nodes(&self, peers: &BTreeMap<u64, &NodeStatus>) -> BTreeSet<u64> {
        let others = peers.values().filter(|peer| peer.quarantined).map(|peer| peer.id);
        others.chain(self.is_quarantined().then_some(self.id)).collect()
    }

    /// The alarms, by the last status of each peer.
    pub(crate) fn replica_alarms(&self, peers: &BTreeMap<u64, &NodeStatus>) -> Vec<Cause> {
        let reports = peers.values().map(|peer| (peer.id, peer.differs_from.clone()));
        let quarantined = self.quarantined_nodes(peers);
        let alarm = |(node, others): (u64, BTreeSet<u64>)| {
            let noun = if others.len() == 1 { "node" } else { "nodes" };
            let state = if quarantined.contains(&node) { ", and is quarantined" } else { "" };
            let message = format!(
                "replicas differ: node {node} has other data than {noun} {}{state}; either side may lack acknowledged writes",
                list(&others, ", ")
            );
            Cause { code: REPLICAS_DIFFER, node, since_ms: None, message, hint: self.repair_hint(node, &others) }
        };
        sides(reports.chain([(self.id, self.differs_from())]), &quarantined).into_iter().map(alarm).collect()
    }

    fn repair_hint(&self, node: u64, others: &BTreeSet<u64>) -> String {
        let backup = |id: &u64| {
            let address = self.configured(self.network.book().disk(*id)).0;
            format!("ddb -e {address} backup {} --level stale", self.backup_arguments(*id))
        };
        let backups: Vec<String> = [&node].into_iter().chain(others).map(backup).collect();
        let rest: BTreeSet<u64> = self.voting_nodes().into_iter().flatten().filter(|id| *id != node).collect();
        let discard = if self.needs_comparison() {
            // Members cannot be changed before the raise.
            "keep another node's by ddb recover".into()
        } else {
            format!("restart it with an empty data directory and run: ddb node replace {node}")
        };
        format!(
            "first save each node's rows: {}. To discard the data of node {node}, {discard}. To keep only its data, stop \
             all nodes and run on its machine: ddb recover --id {node} --lost {}. See \"Replicas that differ\" in \
             docs/operating.md",
            backups.join("; "),
            list(&rest, ","),
        )
    }
}

fn list(nodes: &BTreeSet<u64>, separator: &str) -> String {
    nodes.iter().map(ToString::to_string).collect::<Vec<_>>().join(separator)
}

/// Groups the reported pairs under few nodes: quarantined ones first, then those that differ from most others.
fn sides(reports: impl Iterator<Item = (u64, Vec<u64>)>, quarantined: &BTreeSet<u64>) -> BTreeMap<u64, BTreeSet<u64>> {
    let mut open: BTreeMap<u64, BTreeSet<u64>> = BTreeMap::new();
    for (node, others) in reports {
        for other in others {
            open.entry(node).or_default().insert(other);
            open.entry(other).or_default().insert(node);
        }
    }
    let mut sides = BTreeMap::new();
    while let Some((&node, _)) = open.iter().max_by_key(|(node, others)| (quarantined.contains(node), others.len())) {
        sides.extend(open.remove_entry(&node));
        open.retain(|_, others| {
            others.remove(&node);
            !others.is_empty()
        });
    }
    sides
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_pair_is_reported_once_under_the_node_that_differs_from_most() {
        let shown = |reports: Vec<(u64, Vec<u64>)>| format!("{:?}", sides(reports.into_iter(), &BTreeSet::new()));
        assert_eq!(shown(vec![(1, vec![]), (2, vec![])]), "{}");
        assert_eq!(shown(vec![(1, vec![2]), (2, vec![1]), (3, vec![1])]), "{1: {2, 3}}");
        assert_eq!(shown(vec![(1, vec![2, 3]), (2, vec![3])]), "{2: {1}, 3: {1, 2}}");
    }
}

//! The state of an upgrade: the cluster's edition, what each node knows, and what is left to do.

use serde::{Deserialize, Serialize};

use crate::{Code, Edition, Failure, NodeStatus, OLDEST_EDITION, brought_by, utc};

/// The state of an upgrade, as the answering node sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Upgrade {
    /// The edition that the cluster uses.
    pub edition: u32,
    /// The editions that the answering node knows.
    pub editions: Vec<u32>,
    /// The edition that can begin once all nodes know it; `None` if the cluster uses the newest.
    pub next: Option<u32>,
    /// What it brings, one sentence each.
    pub brings: Vec<String>,
    /// What is left to do, in order, one sentence each.
    pub todo: Vec<String>,
    /// The nodes, by id.
    pub nodes: Vec<UpgradeNode>,
    /// When the last backup of all tables known to these nodes began: a timestamp in UTC.
    pub last_backup: Option<String>,
}

/// A node's release.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct UpgradeNode {
    /// The node's id.
    pub id: u64,
    /// Whether it answered just now.
    pub up: bool,
    /// The release that it runs; `None` if it does not answer.
    pub release: Option<String>,
    /// The editions that this release knows; `None` if it does not answer.
    pub editions: Option<Vec<u32>>,
}

/// All editions from the first to this one.
pub fn editions_up_to(newest: u32) -> Vec<u32> {
    (Edition::INITIAL.0..=newest).collect()
}

impl NodeStatus {
    /// The newest edition that the node's release knows; the oldest, if it does not answer.
    pub fn newest_edition(&self) -> u32 {
        self.editions.iter().flatten().copied().max().unwrap_or(OLDEST_EDITION)
    }
}

impl Upgrade {
    /// The state of a cluster that uses `edition`; `editions` are those that the answering node knows.
    pub fn of(edition: u32, editions: Vec<u32>, nodes: &[NodeStatus]) -> Upgrade {
        let newest = nodes.iter().map(NodeStatus::newest_edition).max().unwrap_or(OLDEST_EDITION);
        let next = Some(newest).filter(|newest| *newest > edition);
        let mut todo = Vec::new();
        if edition < OLDEST_EDITION {
            todo.push(format!(
                "start this release on all nodes, whose leader then raises the data to edition {OLDEST_EDITION}"
            ));
            todo.push("when ddb status says that all is well: ddb upgrade finish --yes".into());
        } else if let Some(next) = next {
            for node in nodes.iter().filter(|node| node.up && node.newest_edition() < next) {
                let release = node.version.as_deref().unwrap_or("?");
                todo.push(format!("start the new release on node {}, which runs ddb {release}", node.id));
            }
            let silent: Vec<String> = nodes.iter().filter(|node| !node.up).map(|node| node.id.to_string()).collect();
            todo.extend(silent.iter().map(|id| format!("start node {id}, which does not answer")));
            if nodes.iter().any(|node| !node.differs_from.is_empty()) {
                todo.push("repair the replicas that differ: see ddb status".into());
            }
            let without = if silent.is_empty() { String::new() } else { format!(" --without {}", silent.join(",")) };
            todo.push(format!("when all is well: ddb upgrade finish{without} --yes"));
        }
        let brings = (edition + 1..=next.unwrap_or(edition)).flat_map(brought_by).map(ToString::to_string).collect();
        let last_backup = nodes.iter().filter_map(|node| node.last_backup_ms).max();
        let last_backup = last_backup.and_then(|at_ms| utc(i128::from(at_ms) * 1_000_000));
        let nodes = nodes.iter().map(|node| UpgradeNode {
            id: node.id,
            up: node.up,
            release: node.version.clone(),
            editions: node.up.then(|| editions_up_to(node.newest_edition())),
        });
        Upgrade { edition, editions, next, brings, todo, nodes: nodes.collect(), last_backup }
    }

    /// The refusal of a request that requires `edition`.
    pub fn needed(&self, edition: u32) -> Failure {
        let knows = |node: &&UpgradeNode| node.editions.as_ref().is_none_or(|known| !known.contains(&edition));
        let lack: Vec<String> = self.nodes.iter().filter(knows).map(|node| format!("node {}", node.id)).collect();
        let works = format!("this needs edition {edition}, and the cluster uses edition {}", self.edition);
        let (why, hint) = if lack.is_empty() {
            (works, "all nodes know it: ddb upgrade finish --yes".to_string())
        } else {
            (format!("{works}, as {} may not know it", lack.join(", ")), "ddb upgrade says what is to be done".into())
        };
        Failure::new(Code::NeedsUpgrade, format!("{why}; nothing was written")).hint(hint)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Configured;

    fn node(id: u64, newest: Option<u32>) -> NodeStatus {
        let silent = NodeStatus::silent(id, format!("http://n{id}:1"), Configured::Slave, None);
        let Some(newest) = newest else { return silent };
        NodeStatus {
            up: true,
            version: Some(format!("0.{newest}.0")),
            editions: Some(editions_up_to(newest)),
            ..silent
        }
    }

    #[test]
    fn what_is_left_to_do_names_the_nodes() {
        let (old, new) = (OLDEST_EDITION, OLDEST_EDITION + 1);
        let of = |edition, nodes: &[NodeStatus]| Upgrade::of(edition, editions_up_to(new), nodes);
        let done = of(new, &[node(1, Some(new)), node(2, Some(new))]);
        assert_eq!((done.next, done.todo.len(), done.brings.len()), (None, 0, 0));
        let ready = of(old, &[node(1, Some(new)), node(2, Some(new))]);
        assert_eq!(
            (ready.next, &ready.todo[..]),
            (Some(new), &["when all is well: ddb upgrade finish --yes".into()][..])
        );
        assert!(!ready.brings.is_empty());
        assert!(ready.needed(new).hint.unwrap().contains("finish"));
        let begun = of(old, &[node(1, Some(new)), node(2, Some(old)), node(3, None)]);
        assert_eq!(
            begun.todo,
            [
                &format!("start the new release on node 2, which runs ddb 0.{old}.0"),
                "start node 3, which does not answer",
                "when all is well: ddb upgrade finish --without 3 --yes"
            ]
        );
        let message = begun.needed(new).message;
        assert!(message.contains("as node 2, node 3 may not know it"), "{message}");
        assert!(
            of(old - 1, &[node(1, Some(new)), node(2, None)]).todo[0].starts_with("start this release on all nodes")
        );
        assert_eq!(of(old, &[node(1, Some(old)), node(2, None)]).next, None, "nobody knows another one");
    }
}

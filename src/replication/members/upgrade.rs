//! Switching the cluster to a newer edition of its rules.
//!
//! Each node's directory records the edition that its data may need (`directory`), before the log or the store does. A
//! release that does not know this edition is refused by the directory and by the peers (`dial`). The store follows:
//! the leader proposes the edition of its directory before any other write. So a new cluster begins with the newest
//! edition that all its nodes know, and the next leader completes an upgrade that the last one began.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::EntryPayload;
use tokio::time::Instant;

use super::disk_ids::node_of;
use crate::group::Group;
use crate::group_state::GroupState;
use crate::peer::{CallError, Refusal, Request, Response};
use crate::raft::{Entry, Item, is_newer};
use ddb_model::{
    Actor, Code, Failure, NEWEST_EDITION, NodeStatus, Proposal, Requester, Upgrade, Write, editions_up_to,
};
use ddb_mutants::{Mutant, on};

/// How long a node may take to report its editions before it counts as down.
const ASK_TIME: Duration = Duration::from_secs(1);
/// The size of a write that raises the edition, which is alone in its batch.
const RAISE_BYTES: usize = 32;

/// The edition that an entry begins, which a node must know before it appends it. Other writes come only after the
/// edition that they need.
fn begun_by(entry: &Entry) -> Option<u32> {
    let EntryPayload::Normal(batch) = &entry.payload else { return None };
    if batch.items.len() > RAISE_BYTES {
        return None;
    }
    match batch.items().next()? {
        Ok(item) => match item.proposal()?.write {
            Write::RaiseEdition { to } => Some(to),
            _ => None,
        },
        Err(unknown) => is_newer(&unknown).then_some(NEWEST_EDITION + 1),
    }
}

impl GroupState {
    /// Whether the store still has to follow the directory's edition.
    pub(crate) fn lags_behind_edition(&self) -> bool {
        self.is_before_edition(self.directory.edition())
    }

    /// Whether the store has yet to reach an edition.
    pub(super) fn is_before_edition(&self, edition: u32) -> bool {
        if edition > self.entered.load(Ordering::Relaxed) {
            self.entered.fetch_max(self.cluster_view().edition(), Ordering::Relaxed);
        }
        edition > self.entered.load(Ordering::Relaxed)
    }

    /// Makes the store of every node follow the edition of this leader's directory.
    pub(crate) async fn enter_edition(&self) -> Result<(), Refusal> {
        let to = self.directory.edition();
        let proposal = Proposal { write: Write::RaiseEdition { to }, key: None, at_ms: self.world.clock.now_ms() };
        let item = Item::write(&Actor::Trusted, proposal);
        let items = item.encode().map_err(|e| Refusal::Refused(Failure::internal(e.to_string())))?;
        self.append(items.into()).await.map(|_| ())
    }

    /// Records the edition that these entries need, before they are appended to the log.
    pub(crate) fn prepare_for(&self, entries: &[Entry]) -> Result<(), String> {
        let needed = entries.iter().filter_map(begun_by).max().unwrap_or_default();
        if needed > self.directory.edition() { self.prepare_for_edition(needed) } else { Ok(()) }
    }

    /// Records that this node's data is about to need an edition.
    pub(crate) fn prepare_for_edition(&self, edition: u32) -> Result<(), String> {
        if edition > self.network.knows().edition {
            return Err(format!("node {} does not know edition {edition}: start a newer release there", self.id));
        }
        self.directory.raise_edition(edition).map_err(|e| format!("cannot note edition {edition}: {e}"))
    }

    /// Switches the cluster to the newest edition that its nodes know, as the leader. Nodes that are down must be named
    /// in `without`.
    pub(crate) async fn finish_upgrade(self: &Arc<GroupState>, without: &[u64]) -> Result<u32, Failure> {
        if self.needs_raise() {
            return Err(self.not_raised("nothing was changed"));
        }
        let members: BTreeSet<u64> = self.metrics().membership_config.nodes().map(|(id, _)| *id).collect();
        if let Some(stranger) = without.iter().find(|node| !members.iter().any(|id| node_of(*id) == **node)) {
            return Err(Failure::new(
                Code::NodeNotFound,
                format!("node {stranger} is not a member; nothing was changed"),
            ));
        }
        let asked = members.iter().map(|id| self.node_status(*id, ASK_TIME));
        let nodes: Vec<NodeStatus> = futures::future::join_all(asked).await.into_iter().map(|(node, _)| node).collect();
        let next = nodes.iter().map(NodeStatus::newest_edition).max().unwrap_or_default();
        if next <= self.cluster_view().edition() {
            return Ok(self.cluster_view().edition());
        }
        if on(Mutant::MarkedTooEarly) {
            drop(self.prepare_for_edition(next));
        }
        if let Some(why) = upgrade_obstacle(&nodes, next, without) {
            return Err(why);
        }
        // From now on, nodes that do not know it are refused, and their connections are closed.
        self.prepare_for_edition(next).map_err(Failure::internal)?;
        match self.enter_edition().await {
            Ok(()) => {
                tracing::info!("the cluster uses edition {next} from now on");
                Ok(next)
            }
            Err(Refusal::Refused(failure)) => Err(failure),
            Err(_) => {
                let message = format!("leadership moved before edition {next} had begun");
                Err(Failure::new(Code::NoLeader, message).unknown().hint("ddb upgrade shows whether it has"))
            }
        }
    }
}

/// What prevents the cluster from using `next`: a node that does not know it, or is down and not named.
pub fn upgrade_obstacle(nodes: &[NodeStatus], next: u32, without: &[u64]) -> Option<Failure> {
    let refuse = |message: String, hint: String| {
        Some(Failure::new(Code::NeedsUpgrade, format!("{message}; nothing was changed")).hint(hint))
    };
    if let Some(old) = nodes.iter().find(|node| node.up && node.newest_edition() < next) {
        let release = old.version.as_deref().unwrap_or("?");
        let message = format!("node {} runs ddb {release}, which does not know edition {next}", old.id);
        return refuse(message, "start the new release there first".into());
    }
    let silent: Vec<u64> = nodes.iter().filter(|node| !node.up).map(|node| node.id).collect();
    let unnamed = silent.iter().find(|id| !without.contains(id) && !on(Mutant::SilentNotAsked))?;
    let all: Vec<String> = silent.iter().map(ToString::to_string).collect();
    refuse(
        format!("node {unnamed} does not answer"),
        format!("start it, or go on without it: ddb upgrade finish --without {} --yes", all.join(",")),
    )
}

impl Group {
    /// The editions that this node knows.
    pub fn editions(&self) -> Vec<u32> {
        editions_up_to(self.core.network.knows().edition)
    }

    /// The cluster's edition, and what is left to do before the next one.
    #[crate::boxed]
    pub async fn upgrade(&self) -> Upgrade {
        let nodes = self.ask_nodes().await.0;
        Upgrade::of(self.core.cluster_view().edition(), self.editions(), &nodes)
    }

    /// Switches the cluster to the newest edition that its nodes know; nodes that are down must be named.
    ///
    /// # Errors
    /// `needs_upgrade`, with the node that prevents it; `no_leader`.
    #[crate::boxed]
    pub async fn finish_upgrade(&self, without: Vec<u64>, deadline: Instant) -> Result<Upgrade, Failure> {
        self.await_raise("nothing was changed", deadline).await?;
        let core = &self.core;
        let Some(leader) = self.leader(deadline).await else { return Err(self.no_leader("nothing was changed").await) };
        let edition = if leader == core.disk() {
            core.finish_upgrade(&without).await?
        } else {
            match core.network.service(leader).call(&Request::Upgrade { without }, deadline).await {
                Ok(Response::Upgraded(result)) => result?,
                Ok(other) => return Err(Failure::internal(format!("an unexpected answer: {other:?}"))),
                Err(CallError::NotSent(why)) => {
                    return Err(Failure::new(Code::NoLeader, format!("{why}; nothing was changed")));
                }
                Err(e) => return Err(Failure::new(Code::NoLeader, e.to_string()).unknown()),
            }
        };
        // It has begun, whatever fails from now on.
        self.await_edition(edition, deadline).await.map_err(Failure::unknown)?;
        Ok(self.upgrade().await)
    }

    /// Waits until this node's data uses `edition`, if the cluster does.
    ///
    /// # Errors
    /// `needs_upgrade`, with the nodes that prevent it.
    #[crate::boxed]
    pub async fn await_edition(&self, edition: u32, deadline: Instant) -> Result<(), Failure> {
        let core = &self.core;
        if core.is_before_edition(edition) {
            self.await_raise("nothing was written", deadline).await?;
        }
        let mut applied = core.applied.clone();
        // The leader's commit index also updates this node's directory.
        if core.directory.edition() < edition {
            self.read(&Requester::trusted(), crate::group::ReadWant::default(), deadline).await?;
        }
        while core.cluster_view().edition() < edition {
            if core.directory.edition() < edition {
                return Err(self.upgrade().await.needed(edition));
            }
            applied.mark_unchanged();
            if core.cluster_view().edition() < edition
                && !matches!(tokio::time::timeout_at(deadline, applied.changed()).await, Ok(Ok(())))
            {
                return Err(Failure::new(Code::Timeout, format!("edition {edition} has not begun here in time")));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use openraft::entry::RaftEntry as _;

    use super::*;
    use crate::raft::{Batch, LogId};

    #[test]
    fn an_entry_needs_the_edition_that_begins_with_it() {
        let begun = |write| {
            let item = Item::write(&Actor::Trusted, Proposal { write, key: None, at_ms: u64::MAX });
            begun_by(&Entry::new(
                LogId::new_term_index(1, 0),
                EntryPayload::Normal(Batch::from(item.encode().unwrap())),
            ))
        };
        assert_eq!(begun(Write::DropTable { name: "t".into() }), None);
        for to in [NEWEST_EDITION - 1, NEWEST_EDITION, NEWEST_EDITION + 1] {
            assert_eq!(begun(Write::RaiseEdition { to }), Some(to));
        }
    }
}

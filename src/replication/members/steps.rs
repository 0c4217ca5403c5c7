//! Carries out a change of the members: the leader does one step at a time.
//!
//! The requested change is in the store. Each check compares it with Raft's list of members and does the next step:
//! invite a disk, wait until it has the data, change all votes at once, remove the disks that leave, record the end. A
//! step only applies to the list that was checked, so a leader that is replaced in the meantime changes nothing by
//! mistake.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::future::join_all;
use openraft::raft::Precondition;
use openraft::{BasicNode, ChangeMembers};
use tokio::time::{Instant, MissedTickBehavior, interval, timeout};

use super::disk_ids::node_of;
use super::join::{Invitation, InvitationOutcome};
use super::plan::{has_majority, target};
use crate::group_state::GroupState;
use crate::leadership::elect_and_hand_back::{first_ready, has_caught_up, is_well};
use crate::peer::{Request, Response};
use crate::raft::{Item, Membership, RaftMetrics};
use ddb_model::{Actor, Code, EndedChange, Failure, MemberChange, Members, Proposal, Write};
use ddb_mutants::{Mutant, on};
use ddb_world::random_uuid;

/// How often the leader checks for the next step.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// How long one step may take before the next check looks at its result.
const STEP_TIMEOUT: Duration = Duration::from_secs(10);
/// How quickly a node must respond to count as up.
const UP_TIMEOUT: Duration = Duration::from_millis(500);
/// How many completed changes are remembered.
const ENDED_CHANGES_KEPT: usize = 8;

/// Runs until the node stops.
pub(crate) async fn run(core: Arc<GroupState>) {
    let mut ticks = interval(CHECK_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    while !core.stopping.load(Ordering::Relaxed) {
        ticks.tick().await;
        while core.metrics().state.is_leader() && !core.stopping.load(Ordering::Relaxed) {
            match core.step().await {
                Ok(true) => core.learn_members(),
                Ok(false) => break,
                Err(failure) => {
                    tracing::debug!("a step of a change of members was not done: {failure}");
                    break;
                }
            }
        }
    }
}

/// The voting disks; while the set changes, those of the new set.
pub(super) fn voters(list: &Membership) -> BTreeSet<u64> {
    list.membership().get_joint_config().last().cloned().unwrap_or_default()
}

/// Replaces a change by one that removes the disks that it has added.
fn cancelled(mut members: Members, change: &MemberChange) -> Members {
    members.ended.push(EndedChange { key: change.key.clone(), done: false });
    let leaves = change.joins.keys().copied().collect();
    members.change = Some(MemberChange { key: random_uuid(), leaves, ..MemberChange::default() });
    members
}

impl GroupState {
    /// The stored members, with their version.
    pub(super) fn read_members(&self) -> Result<(u64, Members), Failure> {
        let internal = |why: String| Failure::internal(why);
        let (version, json) = self.cluster_view().members().map_err(|e| internal(e.to_string()))?;
        let members = if version == 0 { Ok(Members::default()) } else { serde_json::from_str(&json) };
        Ok((version, members.map_err(|e| internal(format!("the stored members are invalid: {e}")))?))
    }

    /// Replaces the stored members, on the leader, if they still have this version.
    pub(super) async fn keep_members(&self, after: u64, members: &Members) -> Result<(), Failure> {
        let internal = |why: String| Failure::internal(why);
        let members = serde_json::to_string(members).map_err(|e| internal(e.to_string()))?;
        let write = Write::SetMembers { after, members };
        let proposal = Proposal { write, key: None, at_ms: self.world.clock.now_ms() };
        let item = Item::write(&Actor::Trusted, proposal);
        let items = item.encode().map_err(|e| internal(e.to_string()))?;
        let moved = || Failure::new(Code::NoLeader, "leadership moved while the members were being changed").unknown();
        let mut answers = self.append(items.into()).await.map_err(|_| moved())?;
        answers.0.pop().unwrap_or_else(|| Err(moved())).map(drop)
    }

    /// The disks whose nodes respond right now; nodes that responded a moment ago may be down.
    pub(crate) async fn answering(&self, disks: impl IntoIterator<Item = u64>) -> BTreeSet<u64> {
        let answers = disks.into_iter().map(async |disk| {
            let is_up = disk == self.disk() || {
                let until = self.within(UP_TIMEOUT, disk);
                // A fenced node answers with a fault.
                let answer = self.network.service(disk).call(&Request::Voted, until).await;
                matches!(answer, Ok(Response::Voted(_))) || on(Mutant::SilentCounted)
            };
            is_up.then_some(disk)
        });
        join_all(answers).await.into_iter().flatten().collect()
    }

    /// Changes Raft's list of members, if it is still `list`.
    async fn change_list(&self, list: &Membership, change: ChangeMembers<u64, BasicNode>) -> Result<(), Failure> {
        let guard = Precondition::LastMembershipLogId { last_membership_log_id: *list.log_id() };
        let changed = timeout(STEP_TIMEOUT, self.raft().change_membership_if(change, true, [guard])).await;
        let failed = |why: String| Failure::new(Code::ChangeInProgress, why);
        changed.map_err(|_| failed("no majority confirmed it in time".into()))?.map_err(|e| failed(e.to_string()))?;
        Ok(())
    }

    /// Gives the cluster its random id, on the leader, unless it has one.
    pub(super) async fn assign_cluster_id(&self) -> Result<(), Failure> {
        let (version, mut members) = self.read_members()?;
        if members.cluster.is_empty() {
            members.cluster = random_uuid();
            self.keep_members(version, &members).await?;
        }
        Ok(())
    }

    /// Does the next step; returns whether there was one.
    async fn step(&self) -> Result<bool, Failure> {
        if self.needs_raise() {
            return Ok(false);
        }
        let (version, mut members) = self.read_members()?;
        if members.cluster.is_empty() {
            return self.assign_cluster_id().await.map(|()| true);
        }
        let metrics = self.metrics();
        let list = (*metrics.membership_config).clone();
        if list.membership().get_joint_config().len() > 1 {
            // A leader was lost between the two halves of a change.
            return self.change_list(&list, ChangeMembers::AddVoterIds(BTreeSet::new())).await.map(|()| true);
        }
        if let Some((disk, address)) = self.network.book().moved() {
            let node = BasicNode::new(&address);
            self.change_list(&list, ChangeMembers::SetNodes([(disk, node)].into())).await?;
            tracing::info!("node {} is at {address} from now on", node_of(disk));
            return Ok(true);
        }
        let Some(change) = members.change.clone() else { return Ok(false) };
        if !change.joins.is_empty() && metrics.purged.is_none() {
            // New nodes must get a snapshot; `log_compaction` is about to purge the beginning of the log for that.
            return Ok(false);
        }
        if self.take_in(&list, &change, version, &members).await? || self.give_votes(&metrics, &list, &change).await? {
            return Ok(true);
        }
        if !self.is_reached(&metrics, &list, &change) {
            return Ok(false);
        }
        let left: BTreeSet<u64> =
            list.nodes().map(|(disk, _)| *disk).filter(|disk| change.leaves.contains(disk)).collect();
        if !left.is_empty() {
            return self.change_list(&list, ChangeMembers::RemoveNodes(left)).await.map(|()| true);
        }
        members.removed.extend(&change.leaves);
        members.change = None;
        members.ended.push(EndedChange { key: change.key, done: true });
        let forgotten = members.ended.len().saturating_sub(ENDED_CHANGES_KEPT);
        members.ended.drain(..forgotten);
        self.keep_members(version, &members).await?;
        tracing::info!("the members have changed: nodes {:?} have a vote", super::plan::voters(&voters(&list)).voters);
        Ok(true)
    }

    /// Invites the next joining disk and starts to send it the data; returns whether there was one.
    async fn take_in(
        &self,
        list: &Membership,
        change: &MemberChange,
        version: u64,
        members: &Members,
    ) -> Result<bool, Failure> {
        let known = |disk: u64| list.nodes().any(|(known, _)| *known == disk);
        let Some((disk, joining)) = change.joins.iter().find(|(disk, _)| !known(**disk)) else { return Ok(false) };
        let edition = self.cluster_view().edition();
        let invitation = Invitation { disk: *disk, cluster: members.cluster.clone(), edition };
        let invite = |address| self.network.dialer().invite(address, invitation.clone(), Instant::now() + STEP_TIMEOUT);
        // It may have accepted an earlier invitation, and moved since.
        let moved = self.network.book().announced_address(*disk).filter(|address| *address != joining.address);
        let mut address = &joining.address;
        let mut outcome = invite(address).await;
        if let Some(moved) = moved.as_ref().filter(|_| !matches!(outcome, Ok(InvitationOutcome::Accepted))) {
            address = moved;
            outcome = invite(address).await;
        }
        if let InvitationOutcome::HasData = outcome? {
            // Its old disk is back, or it is a founding node that has received its first entries since the request.
            self.keep_members(version, &cancelled(members.clone(), change)).await?;
            tracing::warn!("the change of members is cancelled: node {} at {address} has data already", node_of(*disk));
            return Ok(true);
        }
        self.network.book().learn_address(*disk, address);
        let node = BasicNode::new(address);
        self.change_list(list, ChangeMembers::AddNodes([(*disk, node)].into())).await?;
        tracing::info!("node {} joins at {address}: its data is copied", node_of(*disk));
        Ok(true)
    }

    /// Whether the joining disks have caught up and all votes are as requested.
    fn is_reached(&self, metrics: &RaftMetrics, list: &Membership, change: &MemberChange) -> bool {
        let has_data = change.joins.keys().all(|disk| *disk == self.disk() || has_caught_up(self, metrics, *disk));
        has_data && voters(list) == target(&voters(list), change)
    }

    /// Changes the votes once the new voters have the data; returns whether it did.
    async fn give_votes(
        &self,
        metrics: &RaftMetrics,
        list: &Membership,
        change: &MemberChange,
    ) -> Result<bool, Failure> {
        let now = voters(list);
        let next = target(&now, change);
        let has_data = |disk: &u64| *disk == self.disk() || has_caught_up(self, metrics, *disk);
        if next == now || !(next.difference(&now).all(has_data) || on(Mutant::VoteBeforeData)) {
            return Ok(false);
        }
        if !has_majority(&next, &self.answering(next.clone()).await) {
            return Ok(false);
        }
        if now.is_disjoint(&next) {
            // Only a voter can take leadership over, so old and new ones vote together for a moment.
            return self.change_list(list, ChangeMembers::AddVoterIds(next)).await.map(|()| true);
        }
        if !next.contains(&self.disk()) {
            let mut fit: Vec<u64> =
                now.intersection(&next).copied().filter(|disk| is_well(self, metrics, *disk)).collect();
            fit.sort_by_key(|disk| node_of(*disk));
            if let Some(leader) = first_ready(self, fit).await {
                tracing::info!("this node loses its vote: handing leadership to node {}", node_of(leader));
                // The next leader continues.
                let _ = self.transfer_leadership(leader).await;
                tokio::time::sleep(self.lease()).await;
            }
            return Ok(false);
        }
        self.change_list(list, ChangeMembers::ReplaceAllVoters(next)).await.map(|()| true)
    }
}

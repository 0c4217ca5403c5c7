//! Requests about the members and the leader, and their forwarding to the leader.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::time::{Instant, timeout_at};

use super::disk_ids::node_of;
use super::plan::{Found, pending, plan, voters};
use super::steps;
use crate::group::Group;
use crate::group_state::GroupState;
use crate::leadership::elect_and_hand_back::is_well;
use crate::peer::{CallError, Request, Response};
use ddb_model::{Code, EndedChange, Failure, Member, MembersAnswer, MembersRequest, NodeStatus, Role};
use ddb_mutants::{Mutant, on};

/// The timeout for the leader to accept or refuse a change; it checks each new node first.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
/// How often a request is tried if the stored members change meanwhile.
const ATTEMPTS: usize = 4;
/// How long leadership is not handed back by default.
const DEFAULT_HAND_BACK_PAUSE: Duration = Duration::from_secs(600);
/// How long before the deadline of a request the answer is sent that the change continues.
const ANSWER_MARGIN: Duration = Duration::from_millis(200);

/// A request to the leader.
#[derive(Debug, Serialize, Deserialize)]
enum Order {
    /// Change the members.
    Change(ChangeOrder),
    /// Transfer leadership to a node, or to the best one, and do not hand it back for this many milliseconds.
    Lead { node: Option<u64>, for_ms: Option<u64> },
    /// Make a node the preferred leader.
    Prefer { node: u64 },
}

/// A change of the members, with its options.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ChangeOrder {
    /// The change.
    pub request: MembersRequest,
    /// The idempotency key.
    pub key: String,
    /// Whether the change is confirmed.
    pub yes: bool,
    /// Whether to only plan it.
    pub dry_run: bool,
    /// The nodes that wait to join, as known by the node that received the request.
    pub waiting: BTreeMap<u64, String>,
}

/// The leader or preferred leader after a change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Led {
    /// The node.
    pub leader: u64,
    /// Until when leadership is not handed back: milliseconds since 1970, UTC.
    pub until_ms: Option<u64>,
}

fn unchanged(code: Code, what: impl AsRef<str>) -> Failure {
    Failure::new(code, format!("{}; nothing was changed", what.as_ref()))
}

impl GroupState {
    /// Carries out a request as the leader.
    pub(crate) async fn order(&self, order: &str) -> Result<String, Failure> {
        for _ in 1..ATTEMPTS {
            match self.try_order(order).await {
                // This leader stored something else about the members at the same moment, such as the id of a new
                // cluster.
                Err(failure) if failure.code == Code::ChangeInProgress && self.read_members()?.1.change.is_none() => {}
                outcome => return outcome,
            }
        }
        self.try_order(order).await
    }

    async fn try_order(&self, order: &str) -> Result<String, Failure> {
        if !self.metrics().state.is_leader() {
            return Err(unchanged(Code::NoLeader, format!("node {} is no longer the leader", self.id)));
        }
        let internal = |e: serde_json::Error| Failure::internal(e.to_string());
        match serde_json::from_str(order).map_err(internal)? {
            Order::Change(order) => serde_json::to_string(&self.change_members(order).await?).map_err(internal),
            Order::Lead { node, for_ms } => {
                serde_json::to_string(&self.give_lead(node, for_ms).await?).map_err(internal)
            }
            Order::Prefer { node } => serde_json::to_string(&self.prefer(node).await?).map_err(internal),
        }
    }

    /// Stores a permitted change, so that it is carried out; returns the voters before and after it.
    #[crate::boxed]
    async fn change_members(&self, order: ChangeOrder) -> Result<MembersAnswer, Failure> {
        let ChangeOrder { request, key, yes, dry_run, mut waiting } = order;
        // The same request may arrive through two nodes.
        let _one_by_one = self.beginning.lock().await;
        // A new node accepts only a leader that names the id of its cluster.
        self.assign_cluster_id().await?;
        self.learn_members();
        waiting.extend(self.waiting());
        let (version, mut members) = self.read_members()?;
        let metrics = self.metrics();
        let list = &metrics.membership_config;
        let disks: BTreeMap<u64, String> = list.nodes().map(|(disk, node)| (*disk, node.addr.clone())).collect();
        let stalled = self.stalled_followers(&metrics);
        let mut found = Found {
            voters: steps::voters(list),
            up: self.answering(disks.keys().copied().filter(|disk| !stalled.contains(&node_of(*disk)))).await,
            disks,
            members: members.clone(),
            waiting,
        };
        let is_known = members.ended.iter().any(|ended| ended.key == key)
            || members.change.as_ref().is_some_and(|change| change.key == key);
        if is_known {
            // The request is a repetition.
            let pending = members.change.as_ref().filter(|change| change.key == key).map(pending).unwrap_or_default();
            return Ok(MembersAnswer { after: voters(&found.voters), pending, ..MembersAnswer::default() });
        }
        let planned = plan(&request, &key, &found)?;
        for (disk, joining) in &planned.change.joins {
            self.network.dialer().meet(node_of(*disk), &joining.address).await?;
            found.up.insert(*disk);
        }
        let mut answer = MembersAnswer { after: planned.after, before: planned.before, ..MembersAnswer::default() };
        if dry_run {
            return Ok(answer);
        }
        if let Some(what) = planned.confirm.filter(|_| !yes && !on(Mutant::YesNotAsked)) {
            return Err(unchanged(Code::ConfirmationNeeded, what).hint("confirm it with --yes (yes=true)"));
        }
        if let Some(cancelled) = members.change.take() {
            // Disks that have left already stay refused.
            members.removed.extend(cancelled.leaves.iter().filter(|disk| !found.disks.contains_key(disk)));
            members.ended.push(EndedChange { key: cancelled.key, done: false });
        }
        for disk in planned.change.joins.keys() {
            *members.disks.entry(node_of(*disk)).or_default() += 1;
        }
        answer.pending = pending(&planned.change);
        members.change = Some(planned.change);
        self.keep_members(version, &members).await?;
        Ok(answer)
    }

    /// The disk of a node that can lead.
    fn voter(&self, node: u64) -> Result<u64, Failure> {
        let list = self.metrics().membership_config.clone();
        let disk = list.nodes().map(|(disk, _)| *disk).find(|disk| node_of(*disk) == node);
        let disk = disk.ok_or_else(|| unchanged(Code::NodeNotFound, format!("the cluster has no node {node}")))?;
        if !steps::voters(&list).contains(&disk) {
            let failure = unchanged(Code::NodeUnfit, format!("node {node} has no vote, so it cannot lead"));
            return Err(failure.hint(format!("ddb node promote {node}")));
        }
        Ok(disk)
    }

    #[crate::boxed]
    async fn give_lead(&self, node: Option<u64>, for_ms: Option<u64>) -> Result<Led, Failure> {
        let metrics = self.metrics();
        let disk = match node {
            Some(node) => self.voter(node)?,
            None => {
                let others = steps::voters(&metrics.membership_config).into_iter().filter(|disk| *disk != self.disk());
                let mut fit: Vec<u64> = others.filter(|disk| is_well(self, &metrics, *disk)).collect();
                fit.sort_by_key(|disk| node_of(*disk));
                *fit.first().ok_or_else(|| unchanged(Code::NodeUnfit, "no other node is ready to lead"))?
            }
        };
        let leader = node_of(disk);
        if disk != self.disk() && !is_well(self, &metrics, disk) {
            return Err(unchanged(Code::NodeUnfit, format!("node {leader} does not answer, or has not caught up")));
        }
        let held = for_ms.unwrap_or(DEFAULT_HAND_BACK_PAUSE.as_millis() as u64);
        let until_ms = (self.preferred_leader() != Some(leader)).then(|| self.world.clock.now_ms() + held);
        let (version, mut members) = self.read_members()?;
        if members.held_until_ms != until_ms {
            members.held_until_ms = until_ms;
            self.keep_members(version, &members).await?;
        }
        if disk != self.disk() {
            tracing::info!("handing leadership to node {leader}, as somebody asked");
            let moved = self.transfer_leadership(disk).await;
            moved.map_err(|e| Failure::internal(format!("leadership was not handed over: {e}")))?;
        }
        Ok(Led { leader, until_ms })
    }

    #[crate::boxed]
    async fn prefer(&self, node: u64) -> Result<Led, Failure> {
        self.voter(node)?;
        let (version, mut members) = self.read_members()?;
        (members.preferred, members.held_until_ms) = (Some(node), None);
        self.keep_members(version, &members).await?;
        Ok(Led { leader: node, until_ms: None })
    }

    /// The role of a node, and while it joins how much of the data it has, in percent.
    pub(crate) fn part_of(&self, node: u64) -> (Option<Member>, Option<u8>) {
        let list = self.metrics().membership_config.clone();
        let joining =
            self.stored_members.borrow().members.change.as_ref().map(|change| change.joins.clone()).unwrap_or_default();
        let is = |disk: &u64| node_of(*disk) == node;
        if joining.keys().any(is) {
            let disk = joining.keys().copied().find(is).unwrap_or(node);
            return (Some(Member::Joining), self.network.copied(disk, self.stores.disk_bytes()));
        }
        let votes = list.membership().voter_ids().any(|disk| is(&disk));
        let member =
            if votes { Some(Member::Voter) } else { list.nodes().any(|(disk, _)| is(disk)).then_some(Member::Replica) };
        (member, None)
    }
}

impl Group {
    /// Sends a request to the leader and returns its answer.
    async fn ask_leader<T: serde::de::DeserializeOwned>(&self, order: &Order, deadline: Instant) -> Result<T, Failure> {
        self.await_raise("nothing was changed", deadline).await?;
        let internal = |e: serde_json::Error| Failure::internal(e.to_string());
        let order = serde_json::to_string(order).map_err(internal)?;
        let core = &self.core;
        let Some(leader) = self.leader(deadline).await else { return Err(self.no_leader("nothing was changed").await) };
        let answer = if leader == core.disk() {
            core.order(&order).await?
        } else {
            let until = deadline.max(Instant::now() + REQUEST_TIMEOUT);
            match core.network.service(leader).call(&Request::Order(order), until).await {
                Ok(Response::Ordered(answer)) => answer?,
                Ok(other) => return Err(Failure::internal(format!("an unexpected answer: {other:?}"))),
                Err(CallError::NotSent(why)) => return Err(unchanged(Code::NoLeader, why)),
                Err(e) => return Err(Failure::new(Code::NoLeader, e.to_string()).unknown()),
            }
        };
        serde_json::from_str(&answer).map_err(internal)
    }

    /// Changes the members and waits for completion. If the deadline comes first, the answer names the nodes that do
    /// not have all data yet, and the cluster continues with the change.
    ///
    /// # Errors
    /// Why the change is impossible or not permitted; `confirmation_needed`.
    pub async fn change_members(&self, mut order: ChangeOrder, deadline: Instant) -> Result<MembersAnswer, Failure> {
        order.waiting.extend(self.core.waiting());
        let MembersRequest { remove, replace, .. } = &order.request;
        let is_leaving = remove.contains(&self.id()) || replace.iter().any(|node| node.id == self.id());
        let (key, dry_run) = (order.key.clone(), order.dry_run);
        let mut answer: MembersAnswer = self.ask_leader(&Order::Change(order), deadline).await?;
        answer.revision = self.core.cluster_view().revision();
        if dry_run {
            return Ok(answer);
        }
        let mut kept = self.core.stored_members.subscribe();
        let ended = |kept: &super::follow::StoredMembers| kept.members.ended.iter().any(|ended| ended.key == key);
        let waited = tokio::select! {
            biased;
            waited = timeout_at(deadline - ANSWER_MARGIN, kept.wait_for(ended)) => waited.is_ok(),
            // A disk that leaves does not receive the end of the change, but is refused from then on.
            _ = self.removed(), if is_leaving => return Ok(MembersAnswer { pending: Vec::new(), ..answer }),
        };
        let members = self.core.stored_members.borrow().members.clone();
        let voters = voters(&steps::voters(&self.core.metrics().membership_config));
        if let Some(EndedChange { done: false, .. }) = members.ended.iter().find(|ended| ended.key == key) {
            let message = "the change was cancelled, by a later command or because the new node has data already";
            return Err(Failure::new(Code::ChangeInProgress, message).hint("ddb node list shows the members"));
        }
        // Otherwise the leader's answer says what is not complete: this node may not know of the change yet.
        if waited {
            (answer.after, answer.pending) = (voters, Vec::new());
        }
        answer.revision = self.core.cluster_view().revision();
        Ok(answer)
    }

    /// Transfers leadership to a node, or to the best of the others, and does not hand it back for a while.
    ///
    /// # Errors
    /// There is no such node, or it cannot lead now.
    pub async fn give_lead(
        &self,
        node: Option<u64>,
        time: Option<Duration>,
        deadline: Instant,
    ) -> Result<Led, Failure> {
        let for_ms = time.map(|time| time.as_millis() as u64);
        let led: Led = self.ask_leader(&Order::Lead { node, for_ms }, deadline).await?;
        let mut known = self.known_leader();
        while known != Some(led.leader) {
            match timeout_at(deadline, self.another_leader(known)).await {
                Ok(next) => known = next,
                Err(_) => {
                    let message = format!("node {} does not lead yet", led.leader);
                    return Err(Failure::new(Code::Timeout, message).unknown());
                }
            }
        }
        Ok(led)
    }

    /// Makes a node the preferred leader.
    ///
    /// # Errors
    /// There is no such node, or it has no vote.
    pub async fn prefer(&self, node: u64, deadline: Instant) -> Result<Led, Failure> {
        self.ask_leader(&Order::Prefer { node }, deadline).await
    }

    /// The members, and the nodes that wait to join.
    #[crate::boxed]
    pub async fn nodes(&self) -> Vec<NodeStatus> {
        let mut nodes = self.status().await.nodes;
        for (id, address) in self.core.waiting() {
            let configured = self.core.configured(id).1;
            let waiting = NodeStatus {
                up: true,
                role: Some(Role::Learner),
                member: Some(Member::Waiting),
                ..NodeStatus::silent(id, address, configured, None)
            };
            match nodes.iter_mut().find(|node| node.id == id) {
                // Two nodes were started with this id.
                Some(node) if node.up => {}
                // It replaces a member whose disk was lost.
                Some(node) => (node.member, node.address) = (waiting.member, waiting.address),
                None => nodes.push(waiting),
            }
        }
        nodes.sort_by_key(|node| node.id);
        nodes
    }
}

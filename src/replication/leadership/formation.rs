//! Forming the first cluster: once all configured nodes answer and none of them has data.
//!
//! A node without data cannot tell whether it is new or has lost its disk. If a majority of such nodes were enough,
//! nodes with empty disks, or nodes added to the file, could form a second cluster beside the one with the data. So the
//! node with the lowest id writes the first membership only when all nodes answer, and the others vote for it under the
//! same condition.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::join_all;
use openraft::BasicNode;
use openraft::raft::VoteRequest;
use tokio::time::{Instant, MissedTickBehavior, interval, interval_at};

use crate::group_state::GroupState;
use crate::peer::{Request, Response};
use crate::raft::TypeConfig;
use ddb_model::OLDEST_EDITION;
use ddb_mutants::{Mutant, on};

/// The log index of the first membership.
const FIRST_INDEX: u64 = 0;
/// How often the other nodes are asked.
const TICK: Duration = Duration::from_millis(50);
/// The timeout of each request.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(300);
/// The delay of the first log line about missing nodes, and the interval of the following ones.
const LOG_DELAYS: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(10)];

/// Why a node without data cannot form the first cluster yet, by the node that prevents it.
pub(crate) type Obstacles = BTreeMap<u64, String>;

/// Runs until this node has a log: the first membership, or entries from a leader.
pub(crate) async fn run(core: &GroupState) {
    let mut tick = interval(TICK);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut tell = interval_at(Instant::now() + LOG_DELAYS[0], LOG_DELAYS[1]);
    while !core.stopping.load(Ordering::Relaxed) && core.metrics().last_log_index.is_none() {
        tick.tick().await;
        if core.directory.joined().is_some() {
            // It has been taken in by a cluster, whose leader sends it the data.
            core.obstacles.send_if_modified(|obstacles| !std::mem::take(obstacles).is_empty());
            continue;
        }
        if let Some(join) = &core.config.join {
            let why = core.network.dialer().ask_for_entry(join).await;
            if tell.tick().now_or_never().is_some() {
                tracing::warn!("this node waits to join: {why}");
            }
            core.obstacles.send_replace([(core.id, why)].into());
            continue;
        }
        let (obstacles, founds) = ask_others(core).await;
        if !obstacles.is_empty() && tell.tick().now_or_never().is_some() {
            let (all, why) = (core.config.nodes.len(), join(obstacles.values()));
            tracing::warn!("a new cluster is formed once all {all} nodes answer and none has data: {why}");
        }
        if obstacles.is_empty() && founds && begins(core) {
            let members: BTreeMap<u64, BasicNode> =
                core.config.nodes.iter().map(|node| (node.id, BasicNode::new(&node.address))).collect();
            let _alone = core.beginning.lock().await;
            if core.directory.joined().is_none() {
                match core.raft().initialize(members).await {
                    Ok(()) => tracing::info!("formed a new cluster"),
                    Err(e) => tracing::debug!("not forming the cluster: {e}"),
                }
            }
        }
        core.obstacles.send_replace(obstacles);
    }
    core.obstacles.send_replace(Obstacles::new());
    core.network.dialer().set_waits(false);
    // Requests that wait for an entry to be applied learn now that this node's Raft has stopped.
    core.spare.lock().take();
}

/// What this node waits for before it joins a new cluster; `None` if nothing.
pub(crate) fn waits(core: &GroupState) -> Option<String> {
    let obstacles = core.obstacles.borrow();
    let nodes: Vec<String> = obstacles.keys().map(|id| format!("node {id}")).collect();
    let nodes = core.config.join.as_ref().map_or_else(|| nodes.join(", "), |join| format!("the cluster at {join}"));
    let invitation = core.network.dialer().invitation();
    let command = invitation.map_or_else(String::new, |command| format!(" or the command: {command}"));
    (!obstacles.is_empty()).then(|| format!("node {} has no data yet and waits for {nodes}{command}", core.id))
}

/// Why this node does not vote for a candidate that has only the first membership; `None` if it may.
pub(crate) async fn objection(core: &GroupState, candidate: &VoteRequest<TypeConfig>) -> Option<String> {
    if candidate.last_log_id.as_ref().is_none_or(|last| last.index > FIRST_INDEX) {
        return None;
    }
    let (obstacles, _) = ask_others(core).await;
    let obstacle = (!obstacles.is_empty()).then(|| join(obstacles.values()));
    // A node with data belongs to another cluster, and does not vote for this one.
    let new = core.metrics().last_log_index.is_none_or(|last| last == FIRST_INDEX);
    if obstacle.is_none() && new && !begins(core) {
        return Some(format!("node {} cannot note the edition of the new cluster", core.id));
    }
    obstacle
}

/// Records the initial edition of a new cluster: the newest that all its nodes know. Returns whether that could be
/// written.
fn begins(core: &GroupState) -> bool {
    let peers = core.config.nodes.iter().filter(|node| node.id != core.id);
    let known = peers.map(|node| core.network.known_by(node.id).map_or(OLDEST_EDITION, |knows| knows.edition));
    let edition = known.chain([core.network.knows().edition]).min().unwrap_or(OLDEST_EDITION);
    core.prepare_for_edition(edition).inspect_err(|why| tracing::error!("{why}")).is_ok()
}

/// Asks the others for their state; also returns whether this node writes the first membership.
async fn ask_others(core: &GroupState) -> (Obstacles, bool) {
    let peers = core.config.nodes.iter().filter(|node| node.id != core.id);
    let answers = join_all(peers.map(async |node| (node, last_log_index(core, node.id).await))).await;
    let (mut obstacles, mut founds) = (Obstacles::new(), true);
    for (node, answer) in answers {
        let why = match answer {
            Ok(last) if last.is_none_or(|index| index == FIRST_INDEX) => {
                founds &= last.is_none() && core.id < node.id;
                continue;
            }
            Ok(_) => format!("node {} ({}) has data already", node.id, node.address),
            Err(_) if on(Mutant::FormByMajority) => continue,
            Err(why) => why,
        };
        obstacles.insert(node.id, why);
    }
    (obstacles, founds)
}

/// A peer's last log index, `None` if it has no log; the error is a sentence.
async fn last_log_index(core: &GroupState, peer: u64) -> Result<Option<u64>, String> {
    match core.network.service(peer).call(&Request::Status, core.within(ANSWER_TIMEOUT, peer)).await {
        Ok(Response::Status(status)) => Ok(status.last_log_index),
        Ok(other) => Err(format!("node {peer} gave an unexpected answer: {other:?}")),
        Err(e) => Err(e.to_string()),
    }
}

fn join<'a>(reasons: impl Iterator<Item = &'a String>) -> String {
    reasons.map(String::as_str).collect::<Vec<_>>().join("; ")
}

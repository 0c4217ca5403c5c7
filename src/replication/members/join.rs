//! Adds a node without data to a cluster: the leader checks the node and assigns an id to its disk.

use std::io::ErrorKind;
use std::sync::{Arc, Once};
use std::time::Duration;

use openraft::AnyError;
use tokio::time::{Instant, MissedTickBehavior, interval, timeout};

use super::disk_ids::node_of;
use crate::group_state::{GroupState, OwnRaft};
use crate::peer::{Dialer, Factory, Hello, PROBE_TIMEOUT, Request, Response, ask_once, upgraded};
use crate::raft::Raft;
use crate::start::raft_config;
use crate::write::Applier;
use ddb_model::{Code, Failure};
use ddb_mutants::{Mutant, on};

/// How often a node without a leader makes contact with the node at `join`.
const FIND_INTERVAL: Duration = Duration::from_secs(1);

/// The message that adds a node.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(crate) struct Invitation {
    /// The id of its disk.
    pub(crate) disk: u64,
    /// The random id of the cluster.
    pub(crate) cluster: String,
    /// The edition of the cluster.
    pub(crate) edition: u32,
}

pub(super) enum InvitationOutcome {
    Accepted,
    /// The node has data under another disk id, so it will never accept.
    HasData,
}

fn unfit(reason: String) -> Failure {
    Failure::new(Code::NodeUnfit, reason + "; nothing was changed")
}

/// The hint to start a node that is to be added; `join` is the address of a member.
pub(super) fn start_first(node: u64, address: &str, join: &str) -> String {
    format!("start it first: ddb serve --id {node} --address {address} --join {join}")
}

impl Dialer {
    /// Checks node `node` at `address`: it must be able to join and have no data.
    ///
    /// # Errors
    /// `node_unfit` with the reason; nothing was changed.
    pub(crate) async fn meet(&self, node: u64, address: &str) -> Result<(), Failure> {
        let (hello, _) = self.handshake(node, address).await?;
        if hello.waits || on(Mutant::DataGivenUp) {
            return Ok(());
        }
        let hint = "only a node with an empty data directory can join: stop it, move the directory away, and start it";
        Err(unfit(format!("node {node} at {address} has data already")).hint(hint))
    }

    /// Connects to node `node` at `address`, which must know the cluster's edition.
    async fn handshake(
        &self,
        node: u64,
        address: &str,
    ) -> Result<(Hello, http::Response<hyper::body::Incoming>), Failure> {
        let response = tokio::time::timeout(self.patience() * 4, self.knock(address)).await;
        let silent = |why: &str| {
            let why = why.trim_start_matches("cannot be reached: ");
            unfit(format!("node {node} does not answer at {address}: {}", why.to_lowercase())).hint(start_first(
                node,
                address,
                self.own_address().unwrap_or("URL"),
            ))
        };
        let response = match response {
            Ok(Ok(response)) => response,
            Ok(Err(refusal)) if refusal.code == Code::NoLeader => return Err(silent(&refusal.message)),
            Ok(Err(refusal)) => return Err(unfit(format!("the node at {address} refuses this cluster: {refusal}"))),
            Err(_) => return Err(silent("no answer in time")),
        };
        let Some(hello) = Hello::read(response.headers()) else {
            return Err(unfit(format!("{address} is not a ddb node")));
        };
        if node_of(hello.id) != node {
            return Err(unfit(format!("{address} is node {}, not node {node}", node_of(hello.id))));
        }
        if hello.knows.edition < self.least_edition() {
            let message = format!("the release of node {node} does not know edition {}", self.least_edition());
            return Err(unfit(message).hint("start it with the release that the other nodes run"));
        }
        Ok((hello, response))
    }

    /// Makes node `node` at `address` join this cluster with its empty disk. It may have joined already.
    pub(super) async fn invite(
        &self,
        address: &str,
        invitation: Invitation,
        deadline: Instant,
    ) -> Result<InvitationOutcome, Failure> {
        let failed = |why: String| Failure::new(Code::NodeUnfit, why);
        let node = node_of(invitation.disk);
        let (hello, response) = self.handshake(node, address).await?;
        if !hello.waits && hello.id != invitation.disk {
            return Ok(InvitationOutcome::HasData);
        }
        let io = upgraded(response).await.map_err(failed)?;
        match ask_once(invitation.disk, self.knows, io, &Request::Join(invitation), deadline).await {
            Ok(Response::Joined(joined)) => joined.map(|()| InvitationOutcome::Accepted),
            Ok(other) => Err(failed(format!("node {node} gave an unexpected answer: {other:?}"))),
            Err(e) => Err(failed(e.to_string())),
        }
    }
}

/// While no leader is known, makes contact with the node at `join`, so that both learn the other's address: if all
/// members have moved at once, no stored address is right.
pub(crate) async fn find_members(core: Arc<GroupState>) {
    let Some(join) = core.config.join.clone() else { return };
    let mut ticks = interval(FIND_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    while core.metrics().running_state.is_ok() {
        ticks.tick().await;
        let has_data = core.metrics().last_log_index.is_some();
        if has_data && core.health.borrow().serving().is_none() {
            let dialer = core.network.dialer();
            if let Err(why) =
                timeout(core.lease() * 4 + PROBE_TIMEOUT * 2, dialer.meet_member(&join)).await.unwrap_or(Ok(()))
            {
                tracing::debug!("the node at {join} does not help to find the cluster: {why}");
            }
        }
    }
}

impl GroupState {
    /// Joins the cluster that invites this node, with the disk id of the invitation.
    pub(crate) async fn join(&self, invitation: Invitation) -> Result<(), Failure> {
        let Invitation { disk, cluster, edition } = invitation;
        let refuse = |why: &str| Err(Failure::new(Code::NodeUnfit, format!("node {} {why}", self.id)));
        // A new cluster may be formed at the same time.
        let _alone = self.beginning.lock().await;
        if self.directory.joined().is_some_and(|(known, _)| known == disk) {
            return Ok(());
        }
        if node_of(disk) != self.id {
            return refuse("is asked to be another node");
        }
        if edition > self.network.knows().edition {
            return refuse("runs a release that does not know the edition of the cluster");
        }
        let is_new = self.directory.joined().is_none() && self.metrics().last_log_index.is_none();
        let spare = self.spare.lock().take().filter(|_| is_new);
        let Some(applied) = spare else { return refuse("has data already") };
        if let Err(e) = self.directory.join(disk, &cluster, edition) {
            let is_full = matches!(e.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded);
            if is_full && !self.directory.may_have_joined() {
                // The leader repeats the invitation several times a second.
                static WARNING: Once = Once::new();
                WARNING.call_once(|| tracing::warn!("this node cannot join the cluster until its disk has space: {e}"));
                *self.spare.lock() = Some(applied);
                return refuse("has a full disk");
            }
            // Whether the note was written is only known after a restart.
            return Err(self.cannot_join(format!("cannot note that it joins a cluster: {e}")));
        }
        let applier = Applier::new(self.id, self.stores.clone(), applied, self.hashes.clone());
        let applier = applier.for_raft(
            self.log.clone(),
            self.disk_space.clone(),
            self.world.edition,
            self.snapshot_built.clone(),
        );
        let config = raft_config(&self.config).map_err(|e| self.cannot_join(e.to_string()))?;
        let factory = Factory(self.network.clone());
        let raft = Raft::new(disk, std::sync::Arc::new(config), factory, self.log.clone(), applier).await;
        let raft = raft.map_err(|e| self.cannot_join(format!("Raft cannot be started: {}", AnyError::new(&e))))?;
        let dialer = self.network.dialer();
        dialer.set_id(disk);
        dialer.set_waits(false);
        dialer.book.set_cluster(&cluster);
        if self.joined.set(OwnRaft { id: disk, raft }).is_err() {
            return Err(self.cannot_join("it has joined a cluster before".into()));
        }
        // The node has no log and no members, so there is nothing left for it to do.
        let _ = self.first.raft.shutdown().await;
        tracing::info!("this node joins the cluster and receives its data");
        Ok(())
    }

    /// Stops the node, which tries again after a restart.
    fn cannot_join(&self, why: String) -> Failure {
        self.damage.send_replace(Some(why.clone()));
        Failure::new(Code::NodeUnfit, format!("node {}: {why}", self.id))
    }
}

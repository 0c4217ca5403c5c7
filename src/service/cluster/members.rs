//! Administration of the cluster: its status, members, leader and edition.

use std::collections::BTreeMap;

use tokio::time::Instant;

use crate::request::RequestOptions;
use crate::session::Session;
use ddb_model::{
    AuthMode, ClusterStatus, Code, Failure, LeaderRequest, MembersAnswer, MembersRequest, NodeStatus, Upgrade,
    VerifyReport, utc,
};
use ddb_protocol::{Led, parse_duration};
use ddb_replication::ChangeOrder;

impl Session {
    /// The status of all nodes. `is_loopback` says that only this machine can reach this one.
    #[crate::boxed]
    pub async fn cluster_status(&self, is_loopback: bool) -> ClusterStatus {
        let group = self.group();
        let needs_login = group.auth_mode() == AuthMode::On;
        let open = !(is_loopback || needs_login && group.peers_need_key());
        let keyless = (group.config().cluster_key.is_some() && !group.peers_need_key()).then(|| group.without_key());
        let status = ClusterStatus { open, open_to_peers: open && needs_login, keyless, ..group.status().await };
        if self.is_sharded() { self.with_other_shards(status).await } else { status }
    }

    /// Compares the data of all nodes.
    #[crate::boxed]
    pub async fn verify(&self, deadline: Instant) -> Result<VerifyReport, Failure> {
        match self.service.shards.local() {
            Some(local) => self.verify_shards(&local.map, deadline).await,
            None => self.group().verify(deadline).await,
        }
    }

    /// The release of each node, and what is left to do for an upgrade.
    #[crate::boxed]
    pub async fn upgrade_status(&self, deadline: Instant) -> Result<Upgrade, Failure> {
        match self.service.shards.local() {
            Some(_) => Box::pin(self.upgrade_of_shards(deadline)).await,
            None => Ok(self.group().upgrade().await),
        }
    }

    /// Raises the edition, without waiting for the nodes in `without`.
    #[crate::boxed]
    pub async fn finish_upgrade(&self, without: Vec<u64>, deadline: Instant) -> Result<Upgrade, Failure> {
        match self.service.shards.local() {
            Some(_) => self.finish_upgrade_of_shards(&without, deadline).await,
            None => self.group().finish_upgrade(without, deadline).await,
        }
    }

    /// The nodes of this shard.
    #[crate::boxed]
    pub async fn members(&self) -> Vec<NodeStatus> {
        self.group().nodes().await
    }

    /// Adds, removes or changes members.
    #[crate::boxed]
    pub async fn change_members(
        &self,
        request: MembersRequest,
        is_confirmed: bool,
        options: &RequestOptions<'_>,
    ) -> Result<MembersAnswer, Failure> {
        let (key, dry_run) = (options.key_or_new(), options.dry_run);
        let order = ChangeOrder { request, key, yes: is_confirmed, dry_run, waiting: BTreeMap::new() };
        self.group().change_members(order, options.deadline).await
    }

    /// Transfers leadership, or changes the preferred leader.
    #[crate::boxed]
    pub async fn set_leader(&self, request: LeaderRequest, deadline: Instant) -> Result<Led, Failure> {
        let LeaderRequest { id, time, prefer } = request;
        let led = match prefer {
            Some(_) if id.is_some() || time.is_some() => {
                let message = "\"prefer\" cannot be combined with other fields; nothing was changed";
                return Err(Failure::new(Code::BadRequest, message));
            }
            Some(node) => self.group().prefer(node, deadline).await?,
            None => self.group().give_lead(id, time.as_deref().map(parse_duration).transpose()?, deadline).await?,
        };
        Ok(Led { leader: led.leader, until: led.until_ms.and_then(|until| utc(i128::from(until) * 1_000_000)) })
    }
}

//! Notices that all nodes of a shard have started with empty directories: they form a new group, and the other shards go
//! on calling the old one at their addresses.

use std::time::Duration;

use tokio::time::Instant;

use super::link::Caller;
use super::node::{Shards, UNKNOWN_GROUP, WITHIN_GROUP};
use ddb_model::{Code, Failure, MAIN};
use ddb_mutants::{Mutant, on};

/// How long a call counts. A shard that misses main calls it again after two seconds.
const STRAY_CALL_LIFETIME: Duration = Duration::from_secs(5);

impl Shards {
    /// Records a request from another shard, if this node has no catalog and is not about to get its first.
    pub fn record_stray_call(&self, header: Option<&[u8]>, has_key: bool) {
        let Some((_, group, cluster)) = header.filter(|_| self.local().is_none()).and_then(Caller::parse) else {
            return;
        };
        let is_trusted = (has_key || !self.group.peers_need_key()) && cluster == self.group.config().cluster;
        // A main that is called by its own id is a copy from before its first shard was added.
        let is_stray =
            group != UNKNOWN_GROUP && self.group.random_id().is_some_and(|own| own != group || self.id() == MAIN);
        if is_trusted && is_stray && !group.starts_with(WITHIN_GROUP) && !on(Mutant::StrayCallIgnored) {
            *self.last_stray_call.lock() = Some(Instant::now());
        }
    }

    /// The message and the hint of the alarm, while such calls go on.
    pub(super) async fn stray_call_alarm(&self, deadline: Instant) -> Option<(String, String)> {
        self.last_stray_call.lock().filter(|at| at.elapsed() < STRAY_CALL_LIFETIME)?;
        // This node alone may lack the catalog. Once the alarm is raised, it may refuse reads.
        let view = match self.group.shard_claim() {
            Some(_) => self.group.local(),
            None => self.read(deadline).await.ok()?,
        };
        let (shard, cluster) = (self.id(), &self.group.config().cluster);
        let message = format!(
            "there are two clusters \"{cluster}\": the shards of an older one call shard {shard}, which lacks their catalog"
        );
        let otherwise = match shard {
            MAIN => "stop the other shards, and restore a backup".into(),
            _ => format!("run at shard 0: ddb shard remove {shard} --lost"),
        };
        let hint = format!(
            "are its disks mounted? Restart its nodes with their current directories; if those are lost, {otherwise}"
        );
        view.shard().is_none().then_some((message, hint))
    }

    /// Why this shard serves nothing, if it has taken the place of another one. An emptied main refuses by itself.
    pub fn emptied_failure(&self) -> Option<Failure> {
        let claim = self.group.shard_claim().filter(|_| self.id() != MAIN)?;
        Some(Failure::new(Code::NoLeader, claim.message).hint(claim.hint))
    }
}

//! Brings a recovered shard back into its cluster. It tells main what it has, and adopts the catalog.
//!
//! If main itself was recovered, every other shard first logs that it follows the new main, so that the former one cannot
//! change its catalog any more. The newest of their copies then holds, without its moves.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;
use xxhash_rust::xxh3::xxh3_64;

use super::call::{FollowMain, Rejoin};
use super::link::{Caller, lock};
use super::node::Shards;
use super::rollback::{ROLLED_BACK, rolled_back};
use ddb_model::{
    Actor, Code, Failure, MAIN, MapChange, Placement, RecoveredShard, Refusal, ShardCatalog, ShardId, ShardNodes,
    ShardStep, Write, next_revision,
};
use ddb_mutants::{Mutant, on};
use ddb_store::LocalShard;

/// The timeout of an attempt.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(10);

fn token_of_main(local: &LocalShard) -> Option<u64> {
    local.map.group_id(MAIN).map(|id| xxh3_64(id.as_bytes()))
}

impl Shards {
    /// What tells this node's requests from those of another main. One that is being recovered serves no client, and has none.
    pub fn fencing_token(&self) -> Option<u64> {
        self.local()
            .filter(|local| local.id == MAIN && local.recovered_as.is_none())
            .and_then(|local| token_of_main(&local))
    }

    /// Refuses a request of a main that this shard does not follow. That would take its own catalog for adopted here.
    pub(super) fn check_fencing_token(&self, caller: &Caller) -> Result<(), Failure> {
        let followed = self.local().and_then(|local| token_of_main(&local));
        if caller.fencing_token.zip(followed).is_none_or(|(sent, followed)| sent == followed) {
            return Ok(());
        }
        let message = format!("shard {} follows another shard 0 since a ddb recover", self.id());
        Err(Failure::new(Code::NoLeader, message).hint("use the recovered node, and stop the former nodes of shard 0"))
    }

    /// Why this shard serves nothing, if it was recovered and is not back yet.
    pub fn recovery_failure(&self) -> Option<Failure> {
        let local = self.local()?;
        let shard = local.id;
        if local.recovered_as.as_deref()? == ROLLED_BACK {
            return Some(rolled_back(shard));
        }
        let why = lock(&self.rejoin_problem).as_ref().map(|why| format!(": {why}")).unwrap_or_default();
        let failure =
            Failure::new(Code::NoLeader, format!("shard {shard} was recovered, and waits for the catalog{why}"));
        Some(failure.hint(match shard {
            MAIN => "start or recover the other shards; give one up with: ddb shard remove N --lost",
            _ => "start or recover shard 0",
        }))
    }

    /// One attempt to bring this shard back, as its leader.
    pub(super) async fn try_rejoin(&self) {
        let problem = self.rejoin(Instant::now() + ATTEMPT_TIMEOUT).await.err();
        if problem.is_none() {
            tracing::info!("shard {} has the newest catalog, and serves again", self.id());
        }
        *lock(&self.rejoin_problem) = problem.map(|failure| failure.message);
    }

    async fn rejoin(&self, deadline: Instant) -> Result<(), Failure> {
        let view = self.read(deadline).await?;
        let nodes = self.group.shard_nodes().ok_or_else(|| Failure::new(Code::NoLeader, "it is still forming"))?;
        let (local, mut recovered) = (view.shard().cloned().unwrap_or_default(), view.recovered_shard(nodes));
        if local.id != MAIN {
            return self.adopt(local.id, self.call(MAIN, &Rejoin { recovered }, deadline).await?, deadline).await;
        }
        let mut catalog = self.newest_catalog(&local, view.shard_catalog(), &recovered, deadline).await?;
        let (map, version) = (&mut catalog.map, local.map.version);
        // Main has most names without a table, so it only misses those that were moved here unknown to it.
        let has_arrived = |own: &Placement| own.history_start > local.map.revision && own.job < own.epoch;
        recovered.tables.extend(
            map.placements
                .iter()
                .filter(|(_, own)| !has_arrived(own))
                .map(|(key, own)| (key.clone(), own.first_id.unwrap_or_default())),
        );
        let revision = next_revision(view.revision().max(map.revision), MAIN);
        let lost = local.given_up.iter().filter(|id| map.is_active(**id));
        let removals: Vec<MapChange> = lost.map(|id| MapChange::Remove { id: *id, is_lost: true }).collect();
        // The copy of another shard has the new id already.
        map.shards.entry(MAIN).and_modify(|main| main.nodes.clone_from(&local.map.shards[&MAIN].nodes));
        for change in removals.into_iter().chain([MapChange::Rejoin(recovered)]) {
            map.change(&change, revision).map_err(Refusal::from)?;
        }
        map.moves.clear();
        // A shard that was given up may have a higher version than all others, and has to learn of this one.
        (map.version, map.revision) = (revision.max(map.version.max(version) + 1), revision);
        self.adopt(MAIN, catalog, deadline).await
    }

    /// Makes all shards follow this main, also those that only another copy lists; returns the newest copy.
    async fn newest_catalog(
        &self,
        local: &LocalShard,
        mut newest: ShardCatalog,
        RecoveredShard { nodes, former_ids, .. }: &RecoveredShard,
        deadline: Instant,
    ) -> Result<ShardCatalog, Failure> {
        let call = FollowMain { nodes: nodes.clone(), former_ids: former_ids.clone() };
        let mut asked = BTreeMap::<ShardId, (ShardNodes, Result<(), Failure>)>::new();
        loop {
            let needed = newest.map.active().filter(|id| *id != MAIN && !local.given_up.contains(id));
            let needed: Vec<(ShardId, ShardNodes)> =
                needed.map(|id| (id, newest.map.shards[&id].nodes.clone())).collect();
            let is_new = |(id, nodes): &&(ShardId, ShardNodes)| asked.get(id).is_none_or(|(own, _)| own != nodes);
            let Some((id, nodes)) = needed.iter().find(is_new).cloned() else {
                return needed.iter().try_for_each(|(id, _)| asked[id].1.clone()).map(|()| newest);
            };
            let reply = self.call_group((id, &nodes), &call, deadline).await.map(|copy| {
                // With equal versions, this one's last change may never have been committed.
                let is_newer = |copy: &ShardCatalog| copy.map.version >= newest.map.version;
                if let Some(copy) = copy.filter(|copy| is_newer(copy) && !on(Mutant::RecoveredCatalogTrusted)) {
                    newest = copy;
                }
            });
            asked.insert(id, (nodes, reply));
        }
    }

    /// The reply is `None` if this shard has never got a catalog.
    pub(super) async fn follow_main(
        &self,
        FollowMain { nodes, former_ids }: FollowMain,
        deadline: Instant,
    ) -> Result<Option<ShardCatalog>, Failure> {
        let Some(local) = self.read(deadline).await?.shard().cloned() else { return Ok(None) };
        if local.map.shards.get(&MAIN).is_none_or(|main| main.nodes != nodes) {
            self.propose(ShardStep::FollowMain { nodes, former_ids }, deadline).await?;
        }
        Ok(Some(self.read(deadline).await?.shard_catalog()))
    }

    /// Takes a recovered shard back, in main. One that was removed learns that from the catalog.
    pub(super) async fn take_back(
        &self,
        recovered: RecoveredShard,
        deadline: Instant,
    ) -> Result<ShardCatalog, Failure> {
        let shard = recovered.id;
        match self.change_map(&Actor::Trusted, MapChange::Rejoin(recovered), deadline).await {
            Err(failure) if failure.code != Code::ShardNotFound => return Err(failure),
            _ => self.links.forget_leader(shard),
        }
        Ok(self.read(deadline).await?.shard_catalog())
    }

    /// Lets a recovered main go on without a shard; returns the revision.
    #[crate::boxed]
    pub async fn give_up(&self, actor: &Actor, id: ShardId, deadline: Instant) -> Result<u64, Failure> {
        self.check_silent(id, deadline).await?;
        Ok(self.group.propose(actor, Write::Shard(ShardStep::GiveUp(id)), None, deadline).await?.revision)
    }
}

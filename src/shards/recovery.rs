//! Brings a recovered shard back into its cluster. It tells main what it has, and adopts the catalog.
//!
//! If main itself was recovered, every other shard first logs that it follows the new main, so that the former one cannot
//! change its catalog any more. The newest of their copies then holds, without its moves. That copy may come from an older
//! main that ran by mistake, so the databases that it has never heard of are added to it. A shard stores no ancestry of
//! its copy, so a database that is missing there may not have been purged. It is kept as dropped, and can be brought back.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;
use xxhash_rust::xxh3::xxh3_64;

use super::call::{Call, FollowMain, Rejoin};
use super::catalog_ids::{CatalogOffer, CatalogStamp, Trailing};
use super::link::Caller;
use super::node::Shards;
use super::rollback::{ROLLED_BACK, rolled_back};
use ddb_model::{
    Actor, Code, DatabaseList, DatabaseRecords, Failure, MAIN, MapChange, Placement, RecoveredShard, Refusal,
    ShardCatalog, ShardId, ShardNodes, ShardStep, StoredDatabases, Write, next_revision,
};
use ddb_mutants::{Mutant, on};
use ddb_replication::blocking::read_error;
use ddb_store::{LocalShard, View};

/// The timeout of an attempt.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(10);

fn token_of_main(local: &LocalShard) -> Option<u64> {
    local.map.group_id(MAIN).map(|id| xxh3_64(id.as_bytes()))
}

/// The catalogs with which a recovered main can go on.
struct Candidates {
    own: Candidate,
    /// Those of other shards, each with whether it has changes that `own` lacks.
    copies: Vec<(Candidate, bool)>,
}

#[derive(Clone, Default)]
struct Candidate {
    /// The shard that has it.
    shard: ShardId,
    catalog: ShardCatalog,
    databases: DatabaseRecords,
}

/// The change with which main takes a shard back. Before edition 8 none has databases.
fn rejoin_change(recovered: RecoveredShard, databases: StoredDatabases) -> MapChange {
    if databases.is_empty() {
        MapChange::Rejoin(recovered)
    } else {
        MapChange::RejoinWithDatabases(recovered, databases)
    }
}

impl Candidates {
    /// An older copy of main may have counted beyond the versions that it has missed, and a shard that lagged may have
    /// followed it. So the latest placements come first.
    fn newest(&self) -> &Candidate {
        // With equal versions, main's last change may never have been committed.
        let is_superseded = self
            .copies
            .iter()
            .any(|(copy, is_unknown)| *is_unknown || copy.catalog.map.version >= self.own.catalog.map.version);
        let best = self
            .copies
            .iter()
            .max_by_key(|(copy, is_unknown)| (copy.catalog.map.layout, *is_unknown, copy.catalog.map.version));
        best.filter(|_| is_superseded && !on(Mutant::RecoveredCatalogTrusted)).map_or(&self.own, |(copy, _)| copy)
    }

    /// The newest one, with the databases of these shards that it has missed. A shard would take their absence for a purge.
    fn merged(&self, shards: &[ShardId], now_ms: u64) -> Result<Candidate, Failure> {
        let newest = self.newest();
        let mut list = DatabaseList::new(newest.databases.clone(), MAIN);
        let may_have_forked = self.copies.iter().any(|(_, is_unknown)| *is_unknown);
        let all = self.copies.iter().map(|(copy, _)| copy).chain([&self.own]);
        for other in all.filter(|other| other.shard == MAIN || shards.contains(&other.shard)) {
            for database in other.databases.databases.iter().filter(|own| own.is_in(other.shard) && !own.is_draft()) {
                let is_kept = list.keep(database, newest.databases.last_id)
                    && (!may_have_forked || list.keep_as_dropped(database, now_ms));
                if !is_kept {
                    let message = format!(
                        "database \"{}\" of shard {} does not fit into the catalog of shard {}, as two copies of \
                         shard 0 have run; back up the databases of one of them, and give that shard up",
                        database.name, other.shard, newest.shard
                    );
                    return Err(Failure::new(Code::NoLeader, message));
                }
            }
        }
        Ok(Candidate { databases: list.to_records(), ..newest.clone() })
    }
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
        let why = self.rejoin_problem.lock().as_ref().map(|why| format!(": {why}")).unwrap_or_default();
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
        *self.rejoin_problem.lock() = problem.map(|failure| failure.message);
    }

    async fn rejoin(&self, deadline: Instant) -> Result<(), Failure> {
        let view = self.read(deadline).await?;
        let nodes = self.group.shard_nodes().ok_or_else(|| Failure::new(Code::NoLeader, "it is still forming"))?;
        let (local, mut recovered) = (view.shard().cloned().unwrap_or_default(), view.recovered_shard(nodes));
        let stored = view.stored_databases().map_err(read_error(&self.group))?;
        if local.id != MAIN {
            let (stamp, databases) = (Trailing(Some(self.stamp(&view)?)), Trailing(Some(stored)));
            let offer = self.call(MAIN, &Rejoin { recovered, stamp, databases }, deadline).await?;
            // This copy may be from before a recovery of main, which has just answered under its former id.
            if let Some((main, followed)) = offer.catalog.map.shards.get(&MAIN).zip(local.map.group_id(MAIN))
                && main.nodes.cluster != followed
            {
                let (nodes, former_ids) = (main.nodes.clone(), [followed.to_string()].into());
                self.propose(ShardStep::FollowMain { nodes, former_ids }, deadline).await?;
            }
            return self.adopt(local.id, offer, deadline).await;
        }
        let Candidate { mut catalog, databases, .. } = self.newest_catalog(&local, &view, &recovered, deadline).await?;
        let mut databases = DatabaseList::new(databases, MAIN);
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
        for change in removals.into_iter().chain([rejoin_change(recovered, stored)]) {
            map.change(&mut databases, &change, (revision, self.group.now_ms())).map_err(Refusal::from)?;
        }
        map.moves.clear();
        map.reconcile(&mut databases, revision);
        // A shard that was given up may have a higher version than all others, and has to learn of this one.
        (map.version, map.revision) = (revision.max(map.version.max(version) + 1), revision);
        self.adopt(MAIN, CatalogOffer::unconditional(catalog, databases.to_records()), deadline).await
    }

    /// Makes all shards follow this main, also those that only another copy lists; returns the newest copy.
    async fn newest_catalog(
        &self,
        local: &LocalShard,
        view: &View,
        RecoveredShard { nodes, former_ids, .. }: &RecoveredShard,
        deadline: Instant,
    ) -> Result<Candidate, Failure> {
        let call = FollowMain { nodes: nodes.clone(), former_ids: former_ids.clone() };
        let mut asked = BTreeMap::<ShardId, (ShardNodes, Result<(), Failure>)>::new();
        let databases = view.database_records().map_err(read_error(&self.group))?;
        let mut candidates =
            Candidates { own: Candidate { shard: MAIN, catalog: view.shard_catalog(), databases }, copies: Vec::new() };
        loop {
            let newest = candidates.newest();
            let needed = newest.catalog.map.active().filter(|id| *id != MAIN && !local.given_up.contains(id));
            let needed: Vec<(ShardId, ShardNodes)> =
                needed.map(|id| (id, newest.catalog.map.shards[&id].nodes.clone())).collect();
            let is_new = |(id, nodes): &&(ShardId, ShardNodes)| asked.get(id).is_none_or(|(own, _)| own != nodes);
            let Some((id, nodes)) = needed.iter().find(is_new).cloned() else {
                needed.iter().try_for_each(|(id, _)| asked[id].1.clone())?;
                return candidates.merged(&Vec::from_iter(needed.iter().map(|(id, _)| *id)), self.group.now_ms());
            };
            let reply = self.call_group((id, &nodes), &call, deadline).await.and_then(|copy| {
                if let Some((catalog, Trailing(catalog_id), Trailing(databases))) = copy {
                    let is_unknown =
                        self.is_unknown(view, CatalogStamp { version: catalog.map.version, id: catalog_id })?;
                    let copy = Candidate { shard: id, catalog, databases: databases.unwrap_or_default() };
                    candidates.copies.push((copy, is_unknown));
                }
                Ok(())
            });
            asked.insert(id, (nodes, reply));
        }
    }

    /// The reply is `None` if this shard has never got a catalog.
    pub(super) async fn follow_main(
        &self,
        FollowMain { nodes, former_ids }: FollowMain,
        deadline: Instant,
    ) -> Result<<FollowMain as Call>::Reply, Failure> {
        let Some(local) = self.read(deadline).await?.shard().cloned() else { return Ok(None) };
        if local.map.shards.get(&MAIN).is_none_or(|main| main.nodes != nodes) {
            self.propose(ShardStep::FollowMain { nodes, former_ids }, deadline).await?;
        }
        let view = self.read(deadline).await?;
        let databases = view.database_records().map_err(read_error(&self.group))?;
        Ok(Some((view.shard_catalog(), Trailing(self.stamp(&view)?.id), Trailing(Some(databases)))))
    }

    /// Takes a recovered shard back, in main. One that was removed learns that from the catalog.
    pub(super) async fn take_back(
        &self,
        Rejoin { recovered, stamp, databases }: Rejoin,
        deadline: Instant,
    ) -> Result<CatalogOffer, Failure> {
        if let Some(stamp) = stamp.0 {
            self.check_not_behind(stamp, deadline).await?;
        }
        let shard = recovered.id;
        let mut stored = databases.0.unwrap_or_default();
        if on(Mutant::LostServedEmpty) {
            stored.extend(self.group.list_databases().iter().map(|own| (own.id, own.added_ms)));
        }
        match self.change_map(&Actor::Trusted, rejoin_change(recovered, stored), deadline).await {
            Err(failure) if failure.code != Code::ShardNotFound => return Err(failure),
            _ => self.links.forget_leader(shard),
        }
        self.offer(&self.read(deadline).await?, stamp.0.map_or(0, |stamp| stamp.version))
    }

    /// Lets a recovered main go on without a shard; returns the revision.
    #[crate::boxed]
    pub async fn give_up(&self, actor: &Actor, id: ShardId, deadline: Instant) -> Result<u64, Failure> {
        self.check_silent(id, deadline).await?;
        Ok(self.group.propose(actor, Write::Shard(ShardStep::GiveUp(id)), None, deadline).await?.revision)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recovered_main_prefers_missed_changes_to_a_higher_version() {
        let catalog = |version, layout| {
            let mut candidate = Candidate::default();
            (candidate.catalog.map.version, candidate.catalog.map.layout) = (version, layout);
            candidate
        };
        for (case, copies, expected) in [
            ("all shards lag", [(5, 1, false), (6, 1, false)], 9),
            ("main has missed a revocation", [(5, 1, true), (8, 1, false)], 5),
            ("a shard has followed a copy that missed a move", [(8, 2, false), (20, 1, true)], 8),
        ] {
            let copies = copies.map(|(version, layout, is_unknown)| (catalog(version, layout), is_unknown)).into();
            assert_eq!(Candidates { own: catalog(9, 2), copies }.newest().catalog.map.version, expected, "{case}");
        }
    }

    #[test]
    fn recovered_main_loses_no_database_that_the_newest_catalog_has_missed() {
        let candidate = |shard, last_id, databases: &[(u32, &str, u64)]| {
            let record = |&(id, name, created_ms): &(u32, &str, u64)| ddb_model::NamedDatabase {
                shard,
                ..ddb_model::NamedDatabase::new(id, name.into(), created_ms)
            };
            let databases = DatabaseRecords { last_id, databases: databases.iter().map(record).collect() };
            Candidate { shard, databases, ..Candidate::default() }
        };
        let mut moved = candidate(1, 3, &[(3, "shop", 5)]);
        moved.databases.databases[0].first_id = 2;
        for (case, newest, expected) in [
            ("never heard of", candidate(1, 1, &[(1, "first", 1)]), Some(vec!["first", "shop"])),
            ("its id was freed", candidate(1, 3, &[(3, "late", 9)]), Some(vec!["dropped shop", "late"])),
            ("its name too", candidate(1, 3, &[(3, "shop", 9)]), Some(vec!["dropped shop-recovered-2", "shop"])),
            ("moved since", moved, Some(vec!["shop"])),
            ("its id is taken", candidate(1, 2, &[(2, "other", 9)]), None),
            ("its name is taken", candidate(1, 1, &[(1, "shop", 1)]), None),
        ] {
            let candidates = Candidates { own: candidate(MAIN, 2, &[(2, "shop", 5)]), copies: vec![(newest, true)] };
            let merged = candidates.merged(&[1], 20).ok();
            let name =
                |own: &ddb_model::NamedDatabase| format!("{}{}", if own.is_live() { "" } else { "dropped " }, own.name);
            let names = merged.map(|own| Vec::from_iter(own.databases.databases.iter().map(name)).join(", "));
            assert_eq!(names, expected.map(|names| names.join(", ")), "{case}");
        }
    }
}

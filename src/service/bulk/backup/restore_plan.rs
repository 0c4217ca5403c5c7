//! Finds the shard of each table of a backup, from a node of main, and gives it its name there.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tokio::time::Instant;

use super::backup_file::STEP_TIMEOUT;
use super::restore_options::RestoreOptions;
use crate::routing::HasAnswer;
use crate::session::Session;
use ddb_model::{
    Actor, Applied, BackupHeader, Code, Distribution, Failure, IdempotencyKey, MAIN, MapChange, Reason, Refusal,
    RestoreStep, ShardId, ShardMap, Table, TableRows, Write, placement_key,
};
use ddb_shards::{Propose, check_active};

/// Where the tables and views of a backup go. By default, all go to main.
#[derive(Default)]
pub(crate) struct Plan {
    /// The shard of each, by its new name.
    pub(super) targets: BTreeMap<String, Distribution>,
    /// The names that have to be in a shard before: those without a table, and missing parents.
    pub(super) vacant: BTreeMap<String, Distribution>,
    /// A restored table with an enforced key to one that is not restored, and that one.
    pub(super) outside_key: Option<(String, String)>,
    /// The tables and views that the backup lacks, and that the commit drops.
    pub(super) dropped: Vec<String>,
    pub(super) is_sharded: bool,
}

impl Plan {
    pub(super) fn shards(&self) -> BTreeSet<ShardId> {
        self.targets.values().flat_map(|own| own.shards()).chain(self.targets.is_empty().then_some(MAIN)).collect()
    }

    /// Places the missing tables of foreign keys and triggers, and refuses those in other shards.
    fn add_links(
        &mut self,
        restored: &[(&Arc<Table>, &str)],
        owner: impl Fn(&str) -> Option<Distribution>,
    ) -> Result<(), Failure> {
        let by_key: BTreeMap<String, Distribution> =
            self.targets.iter().map(|(name, own)| (placement_key(name), *own)).collect();
        let target = |name: &str| by_key.get(&placement_key(name)).copied();
        for (table, name) in restored {
            let shard = self.targets[*name];
            let mut place = |linked: &String| {
                target(linked)
                    .or_else(|| owner(linked))
                    .unwrap_or_else(|| *self.vacant.entry(linked.clone()).or_insert(shard))
            };
            for key in table.foreign_keys() {
                if place(&key.table) != shard {
                    return Err(across(name, &key.table));
                } else if key.is_enforced && target(&key.table).is_none() && owner(&key.table).is_some() {
                    self.outside_key = Some((name.to_string(), key.table.clone()));
                }
            }
            for trigger in table.triggers() {
                if let Some(table) = trigger.tables.iter().find(|used| place(used) != shard).cloned() {
                    return Err(
                        Refusal::from(Reason::TriggerAcrossShards { trigger: trigger.name.clone(), table }).into()
                    );
                }
            }
        }
        Ok(())
    }

    /// Whether its tables appear by the commit of a move, and not by a step in one shard.
    pub(super) fn needs_move(&self, is_whole: bool) -> bool {
        !self.is_local() && (is_whole || self.shards().len() > 1)
    }

    /// Whether all of it goes to main, and no other shard may have a table to drop.
    pub(super) fn is_local(&self) -> bool {
        self.targets.values().all(|shards| *shards == Distribution::default())
            && (self.dropped.is_empty() || !self.is_sharded)
    }

    /// The names of its move. Those of the backup come last, so that their spelling counts.
    pub(super) fn moved_names(&self, map: &ShardMap) -> Vec<String> {
        self.dropped.iter().filter(|name| !map.is_lost(name)).chain(self.targets.keys()).cloned().collect()
    }
}

fn across(table: &str, parent: &str) -> Failure {
    Refusal::from(Reason::KeyAcrossShards { table: table.into(), parent: parent.into() }).into()
}

/// The names that have to be in the shard of a table: its parents, its external content, and what its triggers use.
fn linked_names(table: &Table) -> impl Iterator<Item = &str> {
    let used = table.triggers().flat_map(|trigger| &trigger.tables);
    table.foreign_keys().map(|key| &key.table).chain(used).map(String::as_str).chain(table.external_content())
}

/// The shards of the restored tables that have an existing ancestor, by `placement_key`.
fn inherited_placements(
    restored: &[(&Arc<Table>, &str)],
    owner: impl Fn(&str) -> Option<Distribution>,
) -> BTreeMap<String, Distribution> {
    let mut children: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (table, name) in restored {
        for linked in linked_names(table) {
            children.entry(placement_key(linked)).or_default().push(placement_key(name));
        }
    }
    let mut pending: Vec<_> = children.keys().filter_map(|parent| Some((parent.clone(), owner(parent)?))).collect();
    let mut placements = BTreeMap::new();
    while let Some((name, shard)) = pending.pop() {
        pending.extend(children.remove(&name).into_iter().flatten().map(|child| (child, shard)));
        placements.entry(name).or_insert(shard);
    }
    placements
}

impl Session {
    /// Finds the shard of each table, and refuses a restore that conflicts with the current ones.
    #[crate::boxed]
    pub(super) async fn plan_restore(
        &self,
        schemas: &[Arc<Table>],
        header: &BackupHeader,
        options: &RestoreOptions,
        deadline: Instant,
    ) -> Result<Plan, Failure> {
        let (shards, view) = (&self.service.shards, self.read_latest(deadline).await?);
        let map: &ShardMap = &shards.required()?.map;
        let schemas: Vec<_> = schemas.iter().map(|table| options.schema(table)).collect();
        let restored: Vec<(&Arc<Table>, &str)> =
            schemas.iter().filter_map(|own| Some((own, options.name(&own.name)?))).collect();
        let parents = restored.iter().flat_map(|(table, _)| linked_names(table).map(String::from));
        let mut names: Vec<String> = restored.iter().map(|(_, name)| name.to_string()).chain(parents).collect();
        let needs_empty = options.table.is_none() && !options.beside && !options.replace;
        names.extend(map.placements.values().filter(|_| needs_empty).map(|own| own.name.clone()));
        names.retain(|name| !map.is_lost(name));
        let found = shards.describe(map, &names, false, deadline).await?;
        let elsewhere = found.iter().filter(|own| map.distribution(&own.name) != Distribution::default()).count();
        if needs_empty && elsewhere + view.table_count() > 0 {
            return Err(
                Refusal::from(Reason::ClusterNotEmpty { tables: (elsewhere + view.table_count()) as u64 }).into()
            );
        }
        let owner =
            |name: &str| found.iter().any(|own| own.name.eq_ignore_ascii_case(name)).then(|| map.distribution(name));
        let mut plan = Plan { is_sharded: true, ..Plan::default() };
        let inherited = inherited_placements(&restored, owner);
        for (table, name) in &restored {
            let beside_parent = || inherited.get(&placement_key(name)).copied();
            let known =
                owner(name).or_else(beside_parent).or(header.shards.get(&table.name).copied()).unwrap_or_default();
            let wanted = options.shards.map(|shards| shards.with_separator_of(known));
            let shard = if table.view().is_some() { Distribution::default() } else { wanted.unwrap_or(known) };
            shard.is_hashed().then(|| table.require_hashable()).transpose().map_err(|failure| {
                failure.hint("name one shard with --shards, and first move a table that it replaces there")
            })?;
            if !options.replace && table.stored_setting().is_none() && found.iter().any(|own| own.name == *name) {
                return Err(Refusal::from(Reason::RestoredExists { table: name.to_string() }).into());
            } else if let Err(failure) = check_active(map, shard) {
                return Err(failure.hint(format!("choose another one for table \"{name}\" with --shards")));
            } else if let Some(own) = owner(name).filter(|own| *own != shard) {
                let message = format!("table \"{name}\" is in {own}, and cannot be replaced in {shard}");
                return Err(Failure::new(Code::CrossShard, message).hint("leave out --shards, and move it afterwards"));
            }
            plan.targets.insert(name.to_string(), shard);
            plan.vacant.extend(owner(name).is_none().then(|| (name.to_string(), shard)));
        }
        plan.add_links(&restored, owner)
            .map_err(|failure| failure.hint("restore it with --shards into the shard of the table that it needs"))?;
        Ok(plan)
    }

    /// Refuses links to tables that are not restored. No shard can refuse the commit of a move, so that can check no key.
    pub(super) async fn check_unlinked(&self, plan: &Plan, deadline: Instant) -> Result<(), Failure> {
        let linked = self.check_remaining_tables(plan, deadline).await;
        let is_dropped = |table: &str| plan.dropped.iter().any(|name| name.eq_ignore_ascii_case(table));
        let outside_key = plan.outside_key.as_ref().filter(|(_, parent)| !is_dropped(parent));
        let linked = outside_key.map_or(linked, |(table, parent)| Err(across(table, parent)));
        linked.map_err(|failure| match failure.code {
            Code::CrossShard => {
                let message =
                    format!("this restore must include all tables that are linked to its own: {}", failure.message);
                Failure { message, ..failure }.hint("restore one shard at a time with --table")
            }
            _ => failure,
        })
    }

    /// Refuses a table that stays, and is linked to a name of the plan. The links of replaced tables vanish with them.
    async fn check_remaining_tables(&self, plan: &Plan, deadline: Instant) -> Result<(), Failure> {
        let shards = &self.service.shards;
        let map = &shards.required()?.map;
        let names: Vec<String> = plan.moved_names(map).into_iter().chain(plan.vacant.keys().cloned()).collect();
        // This also gives the shards the newest map, after which they accept no new link.
        shards.describe(map, &names, false, deadline).await?;
        let keys: BTreeSet<String> = names.iter().map(|name| placement_key(name)).collect();
        let is_planned = |name: &str| keys.contains(&placement_key(name));
        let owners: BTreeSet<ShardId> = names.iter().flat_map(|name| map.distribution(name).shards()).collect();
        for shard in owners {
            let schemas = self.service.schemas.fetch(shards, shard, &Actor::Trusted, deadline).await??;
            for (table, _) in schemas.tables.iter().filter(|(table, _)| !is_planned(&table.name)) {
                if let Some(name) = linked_names(table).find(|name| is_planned(name)) {
                    let message = format!("table \"{}\" is linked to \"{name}\"", table.name);
                    return Err(Failure::new(Code::CrossShard, message));
                }
            }
        }
        Ok(())
    }

    /// The answer to an earlier attempt that has taken effect. It is in main, or has followed the tables: after a
    /// move, that need not be where this attempt would commit.
    #[crate::boxed]
    pub(super) async fn stored_restore(
        &self,
        key: &IdempotencyKey,
        tables: &[TableRows],
        deadline: Instant,
    ) -> Result<Option<Applied>, Failure> {
        let (shards, view) = (&self.service.shards, self.read_latest(deadline).await?);
        let Some(map) = view.shard().map(|local| &local.map) else { return Ok(None) };
        let owners = tables.iter().flat_map(|own| map.distribution(&own.table).shards());
        let candidates: BTreeSet<ShardId> = owners.filter(|shard| map.is_active(*shard)).chain([MAIN]).collect();
        for shard in candidates {
            // Only main commits in the name of the user.
            for actor in [self.requester.actor.clone(), Actor::Trusted] {
                let lookup = HasAnswer { key: key.key.clone(), actor };
                if shards.call(shard, &lookup, deadline).await? == Some(true) {
                    // This restore has no hidden table, so only the stored answer lets the step succeed.
                    let step = RestoreStep::Show {
                        restore: ddb_world::random_uuid(),
                        tables: 1,
                        whole: false,
                        replace: false,
                    };
                    let replay = Propose { actor: lookup.actor, write: Write::Restore(step), key: Some(key.clone()) };
                    return shards.call(shard, &replay, deadline).await.map(Some);
                }
            }
        }
        Ok(None)
    }

    /// Gives each shard the names of its tables.
    pub(crate) async fn claim_names(&self, plan: &Plan) -> Result<(), Failure> {
        let (shards, deadline) = (&self.service.shards, Instant::now() + STEP_TIMEOUT);
        for name in plan.vacant.keys() {
            if shards.required()?.map.is_lost(name) {
                shards.change_map(&Actor::Trusted, MapChange::Forget(name.clone()), deadline).await?;
            }
        }
        for shard in plan.vacant.values().collect::<BTreeSet<_>>() {
            let names = plan.vacant.iter().filter(|(_, own)| *own == shard).map(|(name, _)| name.clone());
            shards.move_names(names.collect(), *shard, deadline).await?;
        }
        shards.publish_to(plan.shards(), deadline).await
    }
}

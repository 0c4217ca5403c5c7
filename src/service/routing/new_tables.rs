//! Places new tables. A vacant name does not decide a shard: a request runs where its existing tables are, or else in main.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::Instant;

use crate::session::Session;
use ddb_model::{
    Code, Distribution, Failure, MAIN, MIGRATIONS_TABLE, Need, Refusal, STORED_SETTINGS, ShardId, ShardMap, TableRight,
    WriteOutcome, not_for_hashed,
};
use ddb_shards::{calls, no_shard};
use ddb_sql::TableReferences;
use ddb_store::LocalShard;

/// How long a new table waits for the release of a stale claim.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(2);

calls! {
    /// Asks whether the write under an idempotency key was successful; `None` if the shard has no answer to it.
    pub(crate) HasAnswer = "has-answer" { key: String, actor: ddb_model::Actor } -> Option<bool>;
}

pub(super) fn shards_of(map: &ShardMap, tables: &[String]) -> BTreeSet<ShardId> {
    tables.iter().map(|name| map.distribution(name).first()).collect()
}

impl Session {
    /// Those of these names that any shard may claim, as they are spelled. A name that is hidden from the client never is.
    #[crate::boxed]
    pub(crate) async fn vacant_names(&self, names: &[String], deadline: Instant) -> Result<BTreeSet<String>, Failure> {
        let mut names = names.to_vec();
        names.retain(|name| !STORED_SETTINGS.contains(&name.as_str()));
        names.retain(|name| self.check_visible(std::slice::from_ref(name)).is_ok());
        self.service.shards.vacant_names(&names, deadline).await
    }

    /// The names that route SQL which changes a schema: all but the vacant ones of other shards.
    #[crate::boxed]
    pub(super) async fn routing_names(
        &self,
        local: &LocalShard,
        references: &TableReferences,
        mut names: Vec<String>,
        key: Option<&str>,
        deadline: Instant,
    ) -> Result<Vec<String>, Failure> {
        let map = &local.map;
        if map.first_hashed(&names).is_some() || names.iter().any(|name| map.is_lost(name)) {
            return Ok(names);
        }
        let owners = shards_of(map, &names);
        if owners.len() > 1 {
            let vacant = self.vacant_names(&names, deadline).await?;
            let mut used = names.clone();
            used.retain(|name| !vacant.contains(name) || references.defined_views.contains(name));
            let needed = shards_of(map, &used);
            if needed.len() > 1 {
                return Ok(used);
            }
            let preferred = needed.first().or(owners.first()).copied().unwrap_or(MAIN);
            let shard = match self.shard_with_answer(key, preferred, owners, deadline).await? {
                Some(shard) => shard,
                // `ddb migrate` then sends its file alone, whose new tables have always been in main.
                None if references.creates && used == [MIGRATIONS_TABLE] && preferred != MAIN => return Ok(names),
                None => preferred,
            };
            names.retain(|name| map.distribution(name).first() == shard);
        }
        let is_stale = |name: &String| local.owns(name) && self.group().local().named_ignoring_case(name).is_empty();
        if references.creates && local.id != MAIN && !names.is_empty() && names.iter().all(is_stale) {
            // The attempt then finds that its names have left, and is routed again. Without main they have to stay.
            let _ = self.service.shards.release(names.clone(), deadline.min(Instant::now() + RELEASE_TIMEOUT)).await;
        }
        Ok(names)
    }

    /// The shard with an answer under the key, if possible the `preferred` one. An earlier attempt may have vacated its names.
    pub(super) async fn shard_with_answer(
        &self,
        key: Option<&str>,
        preferred: ShardId,
        mut owners: BTreeSet<ShardId>,
        deadline: Instant,
    ) -> Result<Option<ShardId>, Failure> {
        let Some(key) = key else { return Ok(None) };
        let call = HasAnswer { key: key.into(), actor: self.requester.actor.clone() };
        owners.remove(&preferred);
        for shard in [preferred].into_iter().chain(owners) {
            if self.service.shards.call(shard, &call, deadline).await?.is_some() {
                return Ok(Some(shard));
            }
        }
        Ok(None)
    }

    /// Gives the name of a new table, the first of `tables`, to the `wanted` shard or else to that of its parents. False if a
    /// table has the name already, whose shard will say so.
    #[crate::boxed]
    pub(super) async fn place_new_table(
        &self,
        tables: &[String],
        wanted: Option<ShardId>,
        deadline: Instant,
    ) -> Result<bool, Failure> {
        let shards = &self.service.shards;
        let name = &tables[0];
        let parents: Vec<String> = tables.iter().filter(|table| !table.eq_ignore_ascii_case(name)).cloned().collect();
        let shard_in = |map: &ShardMap| wanted.or(shards_of(map, &parents).pop_first()).unwrap_or(MAIN);
        if wanted.is_some() {
            self.check_right(Need::Admin).await?;
        }
        if let map = &shards.required()?.map
            && tables.iter().all(|table| map.distribution(table) == Distribution::whole(shard_in(map)))
        {
            return Ok(true);
        }
        for table in tables {
            self.check_right(Need::Table(TableRight::Schema, table)).await?;
        }
        shards.refresh(deadline).await?;
        let map = &shards.required()?.map;
        parents.iter().try_for_each(|parent| map.check_not_lost(parent)).map_err(Refusal::from)?;
        let shard = shard_in(map);
        let target = Distribution::whole(shard);
        if !map.is_active(shard) {
            return Err(no_shard(shard));
        } else if let Some((parent, _)) = map.first_hashed(&parents) {
            return Err(Refusal::from(not_for_hashed(parent, "foreign keys")).into());
        } else if shards_of(map, &parents).len() > 1 {
            // Routing refuses it.
            return Ok(true);
        } else if let Some(parent) = parents.iter().find(|parent| map.distribution(parent) != target) {
            if shards.is_name_used(name, deadline).await? {
                return Ok(false);
            }
            let own = map.distribution(parent).first();
            let message = format!("table \"{name}\" has a foreign key to \"{parent}\", which is in shard {own}");
            return Err(Failure::new(Code::CrossShard, message).hint(format!("create it there: --shards {own}")));
        }
        match shards.move_names(vec![name.clone()], target, deadline).await {
            Err(failure) if failure.code == Code::TableExists => Ok(false),
            moved => moved.map(|()| true).map_err(|failure| Failure { fate: WriteOutcome::NotApplied, ..failure }),
        }
    }
}

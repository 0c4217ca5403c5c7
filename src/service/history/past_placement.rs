//! Finds the shard in which a table was at a past moment, for `--at`.
//!
//! The map only tells where a name is now. A table that is renamed or dropped keeps its history in its shard, while its name
//! returns to main, and may go on to another table. So if a name has changed its owner since that moment, the shards that
//! have given up a name are asked whether their change log has the end of such a table.
//!
//! A shard that does not answer counts as not having had it. A table that has moved has no history before its move.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::join_all;
use tokio::time::Instant;

use crate::request::read_error;
use crate::routing::{Target, expand_names};
use crate::session::Session;
use ddb_model::{Actor, Changed, Code, Distribution, Failure, SHARED_TABLE_IDS, SchemaChange, placement_key};
use ddb_protocol::Moment;
use ddb_shards::calls;
use ddb_store::{StoreError, View};

/// The read may not need a shard that is asked, and has to end in time without it.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);

/// The shards of tables, by `placement_key`.
type Placements = BTreeMap<String, Distribution>;

calls! {
    /// Asks which of these names a table of the shard had at a moment, and has lost since. Since protocol 9.
    pub(crate) FindFormerNames = "former-names" { actor: Actor, keys: BTreeSet<String>, moment: String } -> Placements;
}

impl Session {
    /// The target of a read at `moment`, if its tables were in other shards than those that have their names now.
    ///
    /// # Errors
    /// `cross_shard` if it would need several shards.
    #[crate::boxed]
    pub async fn past_target(
        &self,
        target: &Target,
        moment: &str,
        deadline: Instant,
    ) -> Result<Option<Target>, Failure> {
        let Some(local) = self.service.shards.local() else { return Ok(None) };
        let tables = match target {
            Target::Table(table, _) => vec![table.clone()],
            Target::Rows(rows) => rows.iter().map(|(table, _)| table.clone()).collect(),
            Target::Sql(references, ..) if references.is_query() => {
                expand_names(&self.group().local(), references, false)?.tables
            }
            _ => return Ok(None),
        };
        let former = self.former_placements(&tables, moment, deadline).await;
        if former.iter().all(|(key, shards)| local.map.distribution(key) == *shards) {
            return Ok(None);
        }
        let mut needed = BTreeSet::new();
        for name in &tables {
            let shards = former.get(&placement_key(name)).copied().unwrap_or_else(|| local.map.distribution(name));
            match (target, self.shard_filter) {
                (Target::Rows(rows), _) => needed.extend(rows.iter().map(|(_, id)| shards.shard_of(id))),
                (_, Some(only)) if shards.contains(only) => needed.extend([only]),
                (_, Some(_)) => needed.extend([shards.first()]),
                (_, None) => needed.extend(shards.shards()),
            }
        }
        match needed.pop_first() {
            Some(shard) if needed.is_empty() => Ok(Some(Target::Past(shard, tables))),
            _ => Err(Failure::new(Code::CrossShard, "the rows were in several shards at that moment")
                .hint("read one table at a time, and a hashed table with --shard")),
        }
    }

    /// Where those tables were that have lost their names since `moment`.
    async fn former_placements(&self, tables: &[String], moment: &str, deadline: Instant) -> Placements {
        let Some(local) = self.service.shards.local() else { return Placements::new() };
        // Only each shard knows its revision at a time.
        let after = if let Ok(Moment::Revision(revision)) = Moment::parse(moment) { revision } else { 0 };
        let has_changed_owner = |name: &&String| {
            let placement = local.map.placement(name);
            placement.epoch > after.max(placement.history_start)
        };
        let keys: BTreeSet<String> = tables.iter().filter(has_changed_owner).map(|name| placement_key(name)).collect();
        if keys.is_empty() {
            return Placements::new();
        }
        let now = Instant::now();
        let deadline = now + LOOKUP_TIMEOUT.min(deadline.saturating_duration_since(now) / 3);
        let call = FindFormerNames { actor: self.requester.actor.clone(), keys, moment: moment.into() };
        let former_owners = local.map.active().filter(|shard| local.map.shards[shard].history_end > after);
        let replies = join_all(former_owners.map(|shard| self.service.shards.call(shard, &call, deadline))).await;
        replies.into_iter().flatten().flatten().collect()
    }

    pub(crate) async fn find_former_names(
        &self,
        call: FindFormerNames,
        deadline: Instant,
    ) -> Result<Placements, Failure> {
        let view = self.on_behalf_of(call.actor).read_latest(deadline).await?;
        let revision = self.revision_of(&view, &call.moment)?;
        let group = self.group().clone();
        self.read_history(deadline, move || lost_names(&view, call.keys, revision).map_err(read_error(&group))).await
    }
}

/// The readable tables that had these names at `revision`, and were renamed or dropped later.
fn lost_names(view: &View, keys: BTreeSet<String>, revision: u64) -> Result<Placements, StoreError> {
    let whole = view.privileged();
    let mut undecided = keys.clone();
    let mut found = Placements::new();
    let is_wanted = move |name: &str| keys.contains(&placement_key(name));
    for written in view.changes(revision.max(view.oldest()), is_wanted)?.without_values() {
        for change in written?.changes {
            let Changed::Schema(table, change) = change else { continue };
            // The first of the other changes tells whether the name was in use.
            if change == SchemaChange::Altered || !undecided.remove(&placement_key(&table.name)) {
                continue;
            }
            if change != SchemaChange::Dropped || !view.may_see(&table.name) {
                continue;
            }
            // A hashed table keeps its shards under its new name, and has no past once it is dropped.
            let shards = match table.id < SHARED_TABLE_IDS {
                true => Some(Distribution::whole(view.shard_id())),
                false => whole.shown().find(|own| own.id == table.id).map(|own| view.distribution(&own.name)),
            };
            found.extend(shards.map(|shards| (placement_key(&table.name), shards)));
        }
        if undecided.is_empty() {
            break;
        }
    }
    Ok(found)
}

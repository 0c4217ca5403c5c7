//! Finds the tables of the indexes, triggers and foreign keys that SQL uses, by asking all shards.

use tokio::time::{Instant, timeout};

use crate::request::Route;
use crate::session::Session;
use ddb_model::{Code, Failure, ShardId};
use ddb_protocol::TableInfo;
use ddb_sql::TableReferences;
use ddb_store::LocalShard;

pub(super) fn needs_owners(references: &TableReferences) -> bool {
    drops_index_or_trigger(references) || !references.created_triggers.is_empty() || references.checks_all_keys
}

pub(super) fn drops_index_or_trigger(references: &TableReferences) -> bool {
    !references.dropped_indexes.is_empty() || !references.dropped_triggers.is_empty()
}

fn has_trigger(table: &TableInfo, name: &str) -> bool {
    table.triggers.iter().any(|trigger| trigger.name.eq_ignore_ascii_case(name))
}

impl Session {
    /// Adds the tables whose indexes and triggers are dropped, or whose keys are checked, to those of some statements.
    /// Refuses a new trigger whose name is taken in another shard.
    #[crate::boxed]
    pub(super) async fn with_owners(
        &self,
        tables: Vec<String>,
        references: &TableReferences,
        deadline: Instant,
    ) -> Result<Vec<String>, Failure> {
        let busy = |_| Failure::new(Code::Overloaded, "too many concurrent schema changes; nothing was written");
        // The shards need some of the time to answer.
        let wait = deadline.saturating_duration_since(Instant::now()) * 2 / 3;
        let _permit = timeout(wait, self.service.node.owner_lookups.acquire()).await.map_err(busy)?;
        let route = Route { catalog_version: self.service.shards.version(), ..Route::default() };
        let all = self.with_route(route).list_all_tables(false, deadline).await?.tables;
        let map = &self.service.shards.required()?.map;
        let is_near =
            |table: &&TableInfo| tables.iter().any(|name| map.distribution(name) == map.distribution(&table.name));
        let is_dropped = |index: &str| references.dropped_indexes.iter().any(|own| own.eq_ignore_ascii_case(index));
        let mut owners: Vec<_> =
            all.iter().filter(|table| table.indexes.iter().any(|index| is_dropped(&index.name))).collect();
        if references.checks_all_keys {
            owners.extend(all.iter().filter(|table| table.foreign_keys.iter().any(|key| !key.enforced)));
        }
        let unavailable = all.iter().find(|table| table.rows == TableInfo::UNKNOWN_ROWS && !map.is_lost(&table.name));
        for name in &references.dropped_triggers {
            // After a restore, two tables may have a trigger of this name.
            let owner = all.iter().filter(|table| has_trigger(table, name)).max_by_key(is_near);
            if let (None, Some(table)) = (owner, unavailable) {
                let message =
                    format!("trigger \"{name}\" may be in {}, which does not answer", map.distribution(&table.name));
                return Err(Failure::new(Code::NoLeader, message).hint("ddb status says why"));
            }
            owners.extend(owner);
        }
        for name in references.created_triggers.difference(&references.dropped_triggers) {
            if let Some(table) = all.iter().find(|table| has_trigger(table, name) && !is_near(table)) {
                return Err(Failure::new(
                    Code::BadSql,
                    format!("trigger {name} already exists on table \"{}\"", table.name),
                ));
            }
        }
        Ok(owners.into_iter().map(|table| table.name.clone()).chain(tables).collect())
    }

    /// The shard in which an earlier attempt with this key has dropped an index or trigger, which now leads to no table.
    #[crate::boxed]
    pub(super) async fn former_owner(
        &self,
        local: &LocalShard,
        key: Option<&str>,
        deadline: Instant,
    ) -> Result<Option<ShardId>, Failure> {
        self.shard_with_answer(key, local.id, local.map.active().collect(), deadline).await
    }
}

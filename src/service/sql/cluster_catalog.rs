//! Collects the schemas of all shards, for SQL that reads `sqlite_master` or the like.

use std::collections::BTreeSet;
use std::sync::Arc;

use ddb_model::{Actor, Code, Failure, SqlQuery};

use ddb_shards::calls;
use ddb_sql::{ClusterCatalog, ShardUsage, TableReferences};
use ddb_store::encode_schema;
use futures::future::try_join_all;
use tokio::time::Instant;

use super::schema_cache::{ListSchemas, Schemas};
use crate::session::Session;

const RETRY_PAUSE: std::time::Duration = std::time::Duration::from_millis(20);

calls! {
    /// Asks for the shard's revision and size.
    pub(crate) GetUsage = "usage" { actor: Actor, counts_pages: bool } -> ShardUsage;
}

impl Session {
    /// The catalog for a query, if it reads that and there are shards.
    pub(crate) async fn cluster_catalog(
        &self,
        query: &SqlQuery,
        deadline: Instant,
    ) -> Result<Option<Arc<ClusterCatalog>>, Failure> {
        if !self.is_sharded() {
            return Ok(None);
        }
        let references = TableReferences::of(&query.text)?;
        if references.reads_catalog { self.fetch_catalog(references, deadline).await } else { Ok(None) }
    }

    #[crate::boxed]
    pub(crate) async fn fetch_catalog(
        &self,
        references: Arc<TableReferences>,
        deadline: Instant,
    ) -> Result<Option<Arc<ClusterCatalog>>, Failure> {
        let shards = &self.service.shards;
        let actor = &self.requester.actor;
        while Instant::now() < deadline {
            // This also brings the newest views.
            shards.refresh(deadline).await?;
            let local = shards.required()?;
            if local.map.active().count() == 1 {
                return Ok(None);
            }
            let active: Vec<_> = local.map.active().collect();
            let asked = if references.reads_only_data_version { Vec::new() } else { active.clone() };
            let list = async |shard| self.service.schemas.fetch(shards, shard, actor, deadline).await?;
            let replies = try_join_all(asked.into_iter().map(list)).await?;
            // Otherwise a table is moving, and may be in no reply.
            if replies.iter().all(|reply| reply.layout == local.map.layout) {
                let mut catalog = ClusterCatalog::default();
                let checks = &references.integrity_checks;
                let mut checked = BTreeSet::new();
                for (table, sequence) in replies.iter().flat_map(|reply| &reply.tables) {
                    if checks.covers(&table.name) {
                        checked.insert(table.name.clone());
                    }
                    catalog.add(table.clone(), *sequence);
                }
                for problems in self.check_in_shards(&local, checked, checks.has_indexes, deadline).await? {
                    catalog.add_problems(problems);
                }
                if references.reads_usage {
                    let call = GetUsage { actor: actor.clone(), counts_pages: references.counts_pages };
                    let calls = active.into_iter().map(|shard| shards.call(shard, &call, deadline));
                    catalog.set_usage(try_join_all(calls).await?);
                }
                return Ok(Some(Arc::new(catalog)));
            }
            shards.await_layout(replies.iter().map(|reply| reply.layout).max().unwrap_or(0), deadline).await?;
            tokio::time::sleep(RETRY_PAUSE).await;
        }
        Err(Failure::new(Code::Timeout, "a move did not end in time; nothing was read"))
    }

    pub(crate) async fn shard_usage(&self, call: GetUsage, deadline: Instant) -> Result<ShardUsage, Failure> {
        let view = self.on_behalf_of(call.actor).read_latest(deadline).await?;
        self.group().read_blocking(move || ShardUsage::of(&view, call.counts_pages)).await
    }

    pub(crate) async fn list_schemas(&self, call: ListSchemas, deadline: Instant) -> Result<Schemas, Failure> {
        let view = self.on_behalf_of(call.actor).read_latest(deadline).await?;
        let read = move || {
            let tables = view.shown().map(|table| Ok((encode_schema(table)?, ClusterCatalog::sequence(&view, table)?)));
            Ok((
                view.shard().map_or(0, |local| local.map.layout),
                tables.collect::<Result<_, ddb_store::StoreError>>()?,
            ))
        };
        self.group().read_blocking(read).await
    }
}

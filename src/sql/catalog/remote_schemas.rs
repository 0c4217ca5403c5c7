//! What a schema change has to know of other shards: the current views, and the tables there.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::text::alike;
use ddb_model::{Failure, MAIN, ShardId, Table};
use ddb_store::{StoreError, View};

/// The schemas outside this shard, whoever may read them.
pub struct RemoteSchemas {
    /// This shard, after it has fetched the views from shard 0.
    pub latest: View,
    /// The tables of the other shards.
    pub tables: Vec<Arc<Table>>,
    /// The errors of the shards that did not answer. They only stop a change that needs those shards.
    pub failures: BTreeMap<ShardId, Failure>,
}

impl RemoteSchemas {
    pub(crate) fn require(&self, shard: ShardId) -> Result<(), Failure> {
        self.failures.get(&shard).cloned().map_or(Ok(()), Err)
    }

    /// The schemas of the whole cluster, without rows. Those of this shard come from `local`, which may be a draft.
    pub fn merged_with(&self, local: &View) -> Result<View, StoreError> {
        let local = local.privileged();
        let tables = self.tables.iter().chain(local.shown());
        let views = if local.shard_id() == MAIN { &local } else { &self.latest };
        views.with_remote_tables(tables.map(|table| (Table::clone(table), 0)).collect())
    }

    /// The tables that `local` lacks, and that its reader may see.
    pub(crate) fn others<'s>(&'s self, local: &'s View) -> impl Iterator<Item = &'s Arc<Table>> {
        self.tables.iter().filter(|table| local.may_see(&table.name) && !local.has_table(&table.name))
    }

    /// Whether one of the `others` has a trigger of this name.
    pub(crate) fn has_trigger(&self, local: &View, name: &str) -> bool {
        self.others(local).flat_map(|table| table.triggers()).any(|trigger| alike(&trigger.name, name))
    }

    /// Whether an application's table that `local` lacks, and that its reader may see, has an index of this name.
    pub fn has_index(&self, local: &View, name: &str) -> bool {
        self.others(local)
            .filter(|table| table.has_sqlite_types() && !super::generate::is_copy(table))
            .flat_map(|table| table.indexes.iter().filter_map(move |index| table.declared_index_name(index)))
            .any(|declared| alike(declared, name))
    }
}

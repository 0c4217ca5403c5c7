//! Finds the tables that `vector_top_k` searches, which SQL names only by their indexes.
//!
//! Only the tables that the client may read count, so a route tells nothing of others. An unknown name needs no shard: the
//! statement reports it wherever it runs.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use tokio::time::Instant;

use crate::session::Session;
use ddb_model::{Failure, Table};
use ddb_sql::find_vector_indexes;
use ddb_store::View;

/// The tables in a view that have the vector indexes with these names.
pub(crate) fn searched_in(view: &View, indexes: &BTreeSet<String>) -> Vec<String> {
    let found = indexes.iter().flat_map(|name| find_vector_indexes(view.shown(), name));
    found.map(|index| index.table.name.clone()).collect()
}

fn are_found(tables: &[Arc<Table>], indexes: &BTreeSet<String>) -> bool {
    indexes.iter().all(|name| !find_vector_indexes(tables, name).is_empty())
}

impl Session {
    /// The same for all shards, and a statement that also uses the `named` tables. It asks for schemas only until each name is
    /// found, so a search does not depend on other shards than its own.
    #[crate::boxed]
    pub(super) async fn searched_tables(
        &self,
        indexes: &BTreeSet<String>,
        named: &[String],
        deadline: Instant,
    ) -> Result<Vec<String>, Failure> {
        let shards = &self.service.shards;
        let local = shards.required()?;
        let view = self.group().local().seen_by(&self.requester)?;
        let mut tables: Vec<_> = view.shown().filter(|table| table.has_vector_index()).cloned().collect();
        // Most searches are joined to their table. This node may be behind its own shard, so that is asked as well.
        let likely = named.first().map(|name| local.map.distribution(name).first());
        let rounds = [Vec::from_iter(likely), local.map.active().filter(|shard| Some(*shard) != likely).collect()];
        let mut failure = None;
        for round in rounds {
            let fetch = |shard| self.service.schemas.fetch(shards, shard, &self.requester.actor, deadline);
            let mut replies: FuturesUnordered<_> = round.into_iter().map(fetch).collect();
            while !are_found(&tables, indexes)
                && let Some(reply) = replies.next().await
            {
                match reply? {
                    Ok(schemas) => tables.extend(schemas.tables.iter().map(|(table, _)| table.clone())),
                    Err(error) => failure = Some(error),
                }
            }
        }
        failure.filter(|_| !are_found(&tables, indexes)).map_or(Ok(()), Err)?;
        let found = indexes.iter().flat_map(|name| find_vector_indexes(&tables, name));
        Ok(found.map(|index| index.table.name.clone()).collect())
    }
}

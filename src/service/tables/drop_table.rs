//! Drops tables, and tells people how to get one back.

use std::time::Duration;

use futures::future::join_all;
use tokio::time::Instant;

use crate::request::{RequestOptions, Revisioned, read_error};
use crate::session::Session;
use ddb_model::{Actor, Code, Failure, Write};
use ddb_shards::calls;
use ddb_store::View;

/// How long an error waits for other shards to complete its hint.
const HINT_TIMEOUT: Duration = Duration::from_secs(1);

calls! {
    /// Asks for the revisions that dropped the retained tables of a name.
    pub(crate) ListDrops = "list-drops" { actor: Actor, name: String } -> Vec<u64>;
}

impl Session {
    /// Drops a table; returns whether an undo can bring it back, and a warning if only the disks prevent that.
    #[crate::boxed]
    pub async fn drop_table(
        &self,
        name: &str,
        purge: bool,
        options: &RequestOptions<'_>,
    ) -> Result<Revisioned<(bool, Option<String>)>, Failure> {
        let write =
            if purge { Write::PurgeTable { name: name.into() } } else { Write::DropTable { name: name.into() } };
        let key = options.key_for(&write)?;
        let lacks_space = !purge && self.lacks_space_to_retain(name).await?;
        let revision = self.propose(write, key, options.deadline).await?.revision;
        // This node's map may be from before the drop, or from after it.
        let was_hashed = self.service.shards.local().is_some_and(|local| {
            let placement = local.map.placement(name);
            placement.distribution.is_hashed() || placement.dropped == revision
        });
        let warning = lacks_space
            .then(|| format!("a disk is short of space, so table \"{name}\" will be purged; this cannot be undone"));
        Ok(Revisioned { value: (!purge && !was_hashed && !lacks_space, warning), revision })
    }

    /// Whether the leader would soon purge a dropped table, or trim the history of its drop.
    async fn lacks_space_to_retain(&self, name: &str) -> Result<bool, Failure> {
        let (group, view) = (self.group(), self.group().local());
        let Some((room, table)) = group.retention_room().zip(view.table(name).ok()) else { return Ok(false) };
        Ok(group.is_short_of_space() || group.read_blocking(move || view.would_purge(&table, room)).await?)
    }

    /// Adds to `table_not_found` the last drop after revision `after` that can be undone.
    #[crate::boxed]
    pub(crate) async fn suggest_undo(&self, view: &View, name: &str, after: u64, failure: Failure) -> Failure {
        if failure.code != Code::TableNotFound {
            return failure;
        }
        let mut drops = match view.retained_drops(name) {
            Ok(drops) => drops,
            Err(error) => return read_error(self.group())(error),
        };
        // A dropped table stays in its shard, while its name returns to main.
        if let Some(local) = view.shard() {
            let call = ListDrops { actor: self.requester.actor.clone(), name: name.into() };
            let others = local.map.active().filter(|shard| *shard != local.id);
            let calls = others.map(|shard| self.service.shards.call(shard, &call, Instant::now() + HINT_TIMEOUT));
            drops.extend(join_all(calls).await.into_iter().flatten().flatten());
        }
        match drops.into_iter().max().filter(|revision| *revision > after) {
            Some(revision) => {
                failure.hint(format!("revision {revision} dropped or replaced it; ddb undo {revision} brings it back"))
            }
            None => failure,
        }
    }

    pub(crate) async fn list_drops(&self, call: ListDrops, deadline: Instant) -> Result<Vec<u64>, Failure> {
        let session = self.on_behalf_of(call.actor);
        let view = session.read(session.consistency, deadline).await?;
        view.retained_drops(&call.name).map_err(read_error(self.group()))
    }
}

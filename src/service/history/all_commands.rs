//! The latest commands on all tables. Each shard lists its own.

use futures::future::try_join_all;
use tokio::time::Instant;

use super::history::{PageRequest, end_page, merge_commands};
use crate::session::Session;
use ddb_model::{Actor, Failure};
use ddb_protocol::{CommandList, Moment};
use ddb_shards::calls;
use ddb_store::View;

calls! {
    /// Asks a shard for the commands of a page, as JSON.
    pub(crate) ListAllCommands = "all-commands" { actor: Actor, since: Option<String>, limit: u64, cursor: Option<u64> } -> String;
}

impl Session {
    /// The commands that changed any table which the client may read.
    #[crate::boxed]
    pub async fn all_commands(
        &self,
        PageRequest { since, limit, cursor }: PageRequest<'_, u64>,
        deadline: Instant,
    ) -> Result<CommandList, Failure> {
        self.require_history(deadline).await?;
        let view = self.read(self.consistency, deadline).await?;
        let call =
            ListAllCommands { actor: self.requester.actor.clone(), since: since.map(String::from), limit, cursor };
        let others: Vec<_> =
            view.shard().iter().flat_map(|local| local.map.active()).filter(|id| *id != view.shard_id()).collect();
        let mut lists =
            try_join_all(others.into_iter().map(|shard| self.service.shards.call(shard, &call, deadline))).await?;
        let revision = view.revision();
        lists.push(self.encode_commands(view, None, call.since, (limit, cursor)).await?);
        let mut list = merge_commands(&lists, revision)?;
        end_page(&mut list, limit);
        Ok(list)
    }

    pub(crate) async fn list_own_commands(&self, call: ListAllCommands, deadline: Instant) -> Result<String, Failure> {
        let view = self.on_behalf_of(call.actor).read_latest(deadline).await?;
        self.encode_commands(view, None, call.since, (call.limit, call.cursor)).await
    }

    /// One shard's part of a page, as JSON.
    pub(crate) async fn encode_commands(
        &self,
        view: View,
        table: Option<&str>,
        since: Option<String>,
        page: (u64, Option<u64>),
    ) -> Result<String, Failure> {
        let since = since.map(|since| match Moment::parse(&since)? {
            // It may be one of another shard.
            Moment::Revision(revision) => Ok(revision.min(view.revision())),
            _ => self.revision_of(&view, &since),
        });
        let list = self.list_commands(view, table, since.transpose()?, page).await?;
        serde_json::to_string(&list).map_err(|error| Failure::internal(error.to_string()))
    }
}

//! The commands that changed a hashed table. Each shard lists its own, and a command may have rows in several.

use futures::future::try_join_all;

use crate::history::{PageRequest, merge_commands};
use crate::request::RequestOptions;
use crate::session::Session;
use ddb_model::{Actor, Code, Failure};
use ddb_protocol::{CommandList, Moment};
use ddb_shards::calls;

calls! {
    /// Asks for the commands of a page in a snapshot, as JSON.
    pub(crate) ListCommands = "commands" { token: u64, actor: Actor, table: String, since: Option<String>, limit: u64, cursor: Option<u64> } -> String;
}

impl Session {
    pub(crate) async fn list_part_commands(&self, call: ListCommands) -> Result<String, Failure> {
        let view = self.kept_view(call.token, call.actor)?;
        view.table(&call.table)?;
        self.encode_commands(view, Some(&call.table), call.since, (call.limit, call.cursor)).await
    }

    /// As `list_commands`.
    #[crate::boxed]
    pub(crate) async fn list_scattered_commands(
        &self,
        table: &str,
        &PageRequest { since, limit, cursor }: &PageRequest<'_, u64>,
        options: &RequestOptions<'_>,
    ) -> Result<CommandList, Failure> {
        let snapshot = self.snapshot_of_tables(&[], options).await?;
        let (token, revision, actor) = (snapshot.token, snapshot.revision, self.requester.actor.clone());
        if matches!(since.map(Moment::parse).transpose()?, Some(Moment::Revision(since)) if since > revision) {
            let message = format!("the last revision is {revision}: this one does not exist yet");
            return Err(Failure::new(Code::BadRequest, message));
        }
        let call = ListCommands { token, actor, table: table.into(), since: since.map(String::from), limit, cursor };
        let parts =
            self.parts_of(&snapshot, table).into_iter().map(|part| snapshot.call(part, &call, options.deadline));
        merge_commands(&try_join_all(parts).await?, revision)
    }
}

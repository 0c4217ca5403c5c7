//! What a client's write needs in a cluster with shards: a new name has to be here first, a dropped one goes back to main,
//! and other shards have to learn of less access.

use std::time::Duration;

use tokio::time::Instant;

use super::node::Shards;
use crate::model::{
    AccessStep, Actor, Answer, Code, Definition, Distribution, Failure, IdempotencyKey, MAIN, Need, TableRight, Write,
    WriteOutcome,
};
use crate::mutants::{Mutant, on};

/// How long a write waits for a step that would follow later anyway.
const FOLLOW_UP_TIMEOUT: Duration = Duration::from_secs(2);

/// The write itself, and the steps of a script.
fn parts(write: &Write) -> Vec<&Write> {
    match write {
        Write::Script(script) | Write::CheckedScript { script, .. } => script.writes().collect(),
        write => vec![write],
    }
}

/// Whether it may take access away.
fn revokes(write: &Write) -> bool {
    match write {
        Write::Access(AccessStep::PutUser { create, .. }) => !create,
        Write::Access(AccessStep::ChangeUser { revoke, password, .. }) => !revoke.is_empty() || password.is_some(),
        Write::Access(step) => !matches!(step, AccessStep::PutToken { .. } | AccessStep::Merge(_)),
        write => matches!(write, Write::Restore(crate::model::RestoreStep::ShowAll { .. })),
    }
}

fn changes_views(write: &Write) -> bool {
    matches!(write, Write::Define(Definition::CreateView { .. } | Definition::DropView { .. }) | Write::LimitHistory(_))
}

impl Shards {
    /// Replicates a write in this shard.
    pub(crate) async fn write(
        &self,
        actor: &Actor,
        write: Write,
        key: Option<IdempotencyKey>,
        deadline: Instant,
    ) -> Answer {
        let (local, mut defined, mut new_names) = (self.required()?, Vec::new(), Vec::new());
        // It refuses nothing.
        let _ = write.each_need(&mut |need| {
            if let Need::Table(TableRight::Schema, table) = need {
                defined.push(table.to_string());
            }
            Ok(())
        });
        if let Some(name) = defined.iter().find(|name| local.map.distribution(name).is_hashed()) {
            return Box::pin(self.define(actor, (name, None), write, key, deadline)).await;
        }
        let mut is_shared = false;
        for part in parts(&write) {
            is_shared |= changes_views(part);
            if let Write::Define(Definition::RenameTable { to, .. }) = part {
                new_names.extend(Some(to.clone()).filter(|to| !local.owns(to)));
            }
        }
        if !new_names.is_empty() {
            self.move_names(new_names, Distribution::whole(local.id), deadline).await?;
        }
        let revokes = revokes(&write) && !on(Mutant::RevokedInMainOnly);
        let answer = self.group.propose(actor, write, key, deadline).await;
        let soon = deadline.min(Instant::now() + FOLLOW_UP_TIMEOUT);
        match &answer {
            Err(failure) if failure.retryable || failure.fate == WriteOutcome::Unknown => {}
            Err(_) if revokes && on(Mutant::RevokeRetryAtOnce) => {}
            // A refusal may be that of a retry, after an attempt that has not reached all shards.
            _ if revokes => self.publish(deadline).await.map_err(|failure| {
                let message = format!("the change has not reached all shards: {}", failure.message);
                Failure::new(Code::Timeout, message).hint("it arrives there once that shard is back").unknown()
            })?,
            Ok(_) if is_shared => drop(self.publish(soon).await),
            _ if local.id != MAIN && !defined.is_empty() => drop(self.release(defined, soon).await),
            _ => {}
        }
        answer
    }
}

//! What a client's write needs in a cluster with shards: a new name has to be here first, a dropped one goes back to main,
//! and other shards have to learn of less access.

use std::time::Duration;

use tokio::time::Instant;

use super::call::Raise;
use super::catalog_limit::growth;
use super::names::{are_claimed, new_names};
use super::node::Shards;
use ddb_model::{
    Actor, Answer, Code, Definition, Failure, Guard, IdempotencyKey, MAIN, Reason, Refusal, Requester, Script,
    TableRight, Write, WriteOutcome,
};
use ddb_mutants::{Mutant, on};
use ddb_replication::blocking::read_error;

/// How long a write waits for a step that would follow later anyway.
const FOLLOW_UP_TIMEOUT: Duration = Duration::from_secs(2);

/// How long a grant waits for other shards. It holds without them.
const GRANT_TIMEOUT: Duration = Duration::from_millis(500);

/// How often a write claims its names again, if they are released before it is applied.
const RECLAIMS: u32 = 3;

/// The write itself, and the steps of a script.
fn parts(write: &Write) -> Vec<&Write> {
    match write {
        Write::Script(script) | Write::CheckedScript { script, .. } => script.writes().collect(),
        write => vec![write],
    }
}

fn changes_views(write: &Write) -> bool {
    matches!(write, Write::Define(Definition::CreateView { .. } | Definition::DropView { .. }) | Write::LimitHistory(_))
}

/// The names whose schemas a write changes, without those that are only the targets of renames.
fn defined_names(write: &Write) -> Vec<String> {
    let renames: Vec<(&str, &str)> = parts(write).into_iter().filter_map(Write::renamed_table).collect();
    let mut names = Vec::new();
    write.each_table(|right, name| {
        if right == TableRight::Schema
            && (renames.iter().all(|(_, to)| *to != name) || renames.iter().any(|(from, _)| *from == name))
        {
            names.push(name.to_string());
        }
    });
    names
}

impl Shards {
    /// Replicates a write of rows that another shard has sent.
    pub async fn propose_for(
        &self,
        actor: &Actor,
        write: &Write,
        key: Option<&IdempotencyKey>,
        deadline: Instant,
    ) -> Answer {
        self.follow_command(write, deadline).await?;
        self.group.propose_borrowed(actor, write, key, deadline).await
    }

    /// Skips to the beginning of a command that another shard has begun, as a write can only continue an earlier one.
    async fn follow_command(&self, write: &Write, deadline: Instant) -> Result<(), Failure> {
        let Write::Continue { command, .. } = *write else { return Ok(()) };
        let map = &self.required()?.map;
        let writer = map.shard_of_revision(command);
        if self.group.local().revision() >= command || !map.is_active(writer) {
            return Ok(());
        }
        let follow = async {
            // A client may name any number.
            let is_written = self.call(writer, &Raise { to: 0 }, deadline).await? >= command;
            if is_written { self.raise(command, deadline).await.map(drop) } else { Ok(()) }
        };
        Box::pin(follow).await.map_err(|failure| Failure { fate: WriteOutcome::NotApplied, ..failure })
    }

    /// What this shard has stored under an idempotency key: the digest of the request, and its answer.
    pub async fn stored_answer(
        &self,
        actor: &Actor,
        key: Option<String>,
        deadline: Instant,
    ) -> Result<Option<(u128, Answer)>, Failure> {
        let view = self.read(deadline).await?.seen_by(&Requester { actor: actor.clone(), trial: None })?;
        Ok(view.stored_answers(key).map_err(read_error(&self.group))?.pop())
    }

    /// Whether a write was refused, and one of its new names has left. A name that it only links to gives a conflict.
    async fn has_lost_claim(&self, answer: &Answer, names: &[String], deadline: Instant) -> bool {
        let Err(Failure { code: Code::TableMoved | Code::Conflict, fate: WriteOutcome::NotApplied, .. }) = answer
        else {
            return false;
        };
        !names.is_empty()
            && self.read(deadline).await.is_ok_and(|view| view.shard().is_some_and(|local| !are_claimed(local, names)))
    }

    /// Replicates a write in this shard.
    pub async fn write(&self, actor: &Actor, write: &Write, key: Option<&IdempotencyKey>, deadline: Instant) -> Answer {
        let local = self.required()?;
        let defined = defined_names(write);
        if let Some(name) = defined.iter().find(|name| local.map.distribution(name).is_hashed()) {
            // Such a change has several steps, which no guard stops. So its attempt first claims its key, without an answer.
            if let Some((key, _)) = write.claimed_attempt().filter(|_| !on(Mutant::HashedSchemaUnclaimed)) {
                let claim =
                    Script::empty().into_write(Vec::new()).with_guard(Guard::Attempt { key, answers: Vec::new() });
                let claimed = self.group.propose_borrowed(actor, &claim, None, deadline).await;
                claimed.map_err(|failure| Failure { fate: WriteOutcome::NotApplied, ..failure })?;
            }
            return self.define(actor, (name, None), write.clone(), key.cloned(), deadline).await;
        }
        let is_shared = parts(write).into_iter().any(changes_views);
        let new_names = new_names(write);
        let needs_claim = !are_claimed(&local, &new_names);
        // A retry would find the new name or the room taken.
        let access = self.group.access();
        let added: usize = parts(write).into_iter().map(|part| growth(part, &access)).sum();
        let is_retry = (added > 0 || needs_claim)
            && key.is_some()
            && self.stored_answer(actor, key.map(|key| key.key.clone()), deadline).await?.is_some();
        if needs_claim && !is_retry {
            self.claim_names(write, deadline).await?;
        }
        self.follow_command(write, deadline).await?;
        let revokes = write.may_revoke() && !on(Mutant::RevokedInMainOnly);
        let grants = matches!(write, Write::Access(_));
        let room = if added > 0 && !is_retry { Some(self.reserve_catalog(added, deadline).await?) } else { None };
        let mut answer = self.group.propose_borrowed(actor, write, key, deadline).await;
        for _ in 0..RECLAIMS {
            if !self.has_lost_claim(&answer, &new_names, deadline).await {
                break;
            }
            self.claim_names(write, deadline).await?;
            answer = self.group.propose_borrowed(actor, write, key, deadline).await;
        }
        drop(room);
        let soon = deadline.min(Instant::now() + FOLLOW_UP_TIMEOUT);
        match &answer {
            // A new table whose name is taken comes to the shard of that name, which may lack its parents.
            Err(Failure { code: Code::TableMoved, .. })
                if let Some(name) = write.created_table()
                    && defined.iter().any(|parent| parent != name && !local.owns(parent)) =>
            {
                if let Some(table) = self.read(deadline).await?.named_ignoring_case(name).pop() {
                    return Err(Refusal::from(Reason::TableExists { table: table.name.clone() }).into());
                }
            }
            Err(failure) if failure.retryable || failure.fate == WriteOutcome::Unknown => {}
            Err(_) if revokes && on(Mutant::RevokeRetryAtOnce) => {}
            // A refusal may be that of a retry, after an attempt that has not reached all shards.
            _ if revokes => self.publish_revocation(deadline).await.map_err(|failure| {
                let message = format!("the change has not reached all shards: {}", failure.message);
                Failure::new(Code::Timeout, message).hint("it arrives there once that shard is back").unknown()
            })?,
            Ok(_) if grants => drop(self.publish(deadline.min(Instant::now() + GRANT_TIMEOUT)).await),
            // This node did not know yet that the table is hashed.
            Err(failure) if failure.code == Code::CrossShard => {
                let current = self.read(deadline).await?;
                if let Some(table) = defined.into_iter().find(|name| current.distribution(name).is_hashed()) {
                    return Err(Refusal::from(Reason::WrongShard { table }).into());
                }
            }
            Ok(_) if is_shared => drop(self.publish(soon).await),
            _ if local.id != MAIN && !defined.is_empty() => {
                drop(self.release([defined, new_names].concat(), soon).await)
            }
            _ => {}
        }
        answer
    }
}

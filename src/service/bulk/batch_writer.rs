//! Writes the batches of a command one after the other. Each has an idempotency key of its own, so a command that is
//! sent again takes effect once. In the history they all belong to the revision of the first.

use std::fmt::Display;
use std::time::Duration;

use tokio::time::Instant;

use super::earlier_attempt::first_batches;
use crate::request::{RequestOptions, blocking_trial, store_failure};
use crate::session::Session;
use ddb_model::{Answer, Applied, Code, Effect, Failure, IdempotencyKey, ShardId, Write};
use ddb_mutants::{Mutant, on};
use ddb_store::View;

/// The error of a command with several batches.
pub struct BulkError {
    /// Why the command stopped.
    pub failure: Failure,
    /// The number of rows that were written before it; `None` if the command had not begun.
    pub rows: Option<u64>,
}

impl From<Failure> for BulkError {
    fn from(failure: Failure) -> BulkError {
        BulkError { failure, rows: None }
    }
}

impl BulkError {
    /// An error after this many rows. If there are any, "not applied" would be wrong for the whole command.
    pub fn after(rows: u64, has_key: bool, mut failure: Failure) -> BulkError {
        // Without a key, a retry would append or increment the first rows again.
        if rows > 0 && !has_key && failure.code == Code::TableMoved {
            failure =
                Failure { retryable: false, ..failure.hint(format!("{rows} rows stay written: send only the rest")) };
        }
        BulkError { failure: if rows > 0 { failure.unknown() } else { failure }, rows: Some(rows) }
    }
}

/// Writes the batches of one command.
pub(super) struct BatchWriter {
    pub(super) session: Session,
    /// The timeout of each batch.
    pub(super) timeout: Duration,
    /// The idempotency key of the command.
    pub(super) key: String,
    /// The revision of its first batch; `None` before that.
    pub(super) command: Option<u64>,
    /// Whether the key is the client's, so that other attempts have it too.
    pub(super) has_client_key: bool,
    /// The highest revision of its batches.
    pub(super) last_revision: Option<u64>,
    /// For a hashed table: its `split_id`, and the shard of the next batch.
    pub(super) part: Option<(u64, ShardId)>,
}

impl BatchWriter {
    pub(super) fn new(session: &Session, options: &RequestOptions<'_>) -> BatchWriter {
        BatchWriter {
            session: session.clone(),
            timeout: options.timeout,
            key: options.key_or_new(),
            command: None,
            has_client_key: options.key.is_some(),
            last_revision: None,
            part: None,
        }
    }

    /// Prepares it for a table that may be hashed, and refuses a retry after that was split anew: the stored answers of its
    /// batches would be for other rows.
    pub(super) fn write_to(&mut self, view: &View, table: &str) -> Result<(), Failure> {
        let Some(placement) = view.shard().map(|local| local.map.placement(table)) else { return Ok(()) };
        self.part = placement.distribution.is_hashed().then(|| (placement.split_id(), view.shard_id()));
        if on(Mutant::BatchAnswersStay) {
            return Ok(());
        }
        for (shard, digest) in first_batches(view, &self.key)? {
            if shard.map(|_| digest as u64) != self.part.map(|(split_id, _)| split_id) {
                let message = format!(
                    "a request with this idempotency key began before table \"{table}\" was moved or created again"
                );
                return Err(Failure { retryable: false, ..Failure::new(Code::TableMoved, message).unknown() });
            }
        }
        Ok(())
    }

    /// The deadline of a step that begins now.
    pub(super) fn deadline(&self) -> Instant {
        Instant::now() + self.timeout
    }

    /// The idempotency key of a batch. A retry may reach a node of another release, so each command keeps the way in
    /// which it names its batches.
    pub(super) fn key_of(&self, batch: impl Display) -> String {
        format!("{}#{batch}", self.key)
    }

    /// The key and the digest under which the answer of a batch is stored.
    pub(super) fn stored_key(&self, batch: impl Display, digest: u128) -> IdempotencyKey {
        match self.part {
            // A move gives every target the answers of all sources.
            Some((split_id, shard)) => IdempotencyKey {
                key: format!("{}@{shard}#{batch}", self.key),
                digest: digest << 64 | u128::from(split_id),
            },
            None => IdempotencyKey { key: self.key_of(batch), digest },
        }
    }

    /// The digest with which `write` gets the stored answer of a batch in this shard, if there is one.
    pub(super) async fn stored_digest(&self, batch: u64) -> Result<Option<u128>, Failure> {
        let view = self.session.read_latest(self.deadline()).await?;
        let stored = view.stored_digests([self.stored_key(batch, 0).key]).map_err(store_failure)?;
        Ok(stored[0].map(|digest| if self.part.is_some() { digest >> 64 } else { digest }))
    }

    /// Leaves out the last rows of a batch if it would cost too much, or have too many actions. The answer tells a
    /// command, and any retry of it, where to continue. So the digest must not depend on this.
    #[crate::boxed]
    pub(super) async fn truncate_batch(&self, write: Write) -> Result<Write, Failure> {
        let view = self.session.read_latest(self.deadline()).await?;
        let mut write = self.session.with_defaults(&view, write, self.deadline()).await?;
        let now_ms = self.session.group().leaders_time_ms();
        blocking_trial(self.deadline(), move || {
            let (Write::ChangeRows { table, .. } | Write::PutRows { table, .. } | Write::AppendRows { table, .. }) =
                &write
            else {
                return Ok(write);
            };
            match (view.batch_limit(table, &write, now_ms).map_err(store_failure)?, &mut write) {
                (Some(limit), Write::ChangeRows { row_ids, last, .. }) => {
                    row_ids.truncate(limit);
                    *last = false;
                }
                (Some(limit), Write::PutRows { rows, .. } | Write::AppendRows { rows, .. }) => rows.truncate(limit),
                _ => {}
            }
            Ok(write)
        })
        .await
    }

    /// Proposes a batch; `digest` tells it from another write under the same key.
    pub(super) async fn write(&mut self, batch: impl Display, digest: u128, write: Write) -> Answer {
        // The log has no continuation of a script: writes nest only one level deep.
        let write = match self.command.filter(|_| !matches!(write, Write::Script(_))) {
            Some(command) => Write::Continue { command, write: Box::new(write) },
            None => write,
        };
        let key = self.stored_key(batch, digest);
        let answer = match self.part {
            Some((_, shard)) => self.session.propose_in(shard, write, key, self.deadline()).await,
            None => self.session.propose(write, Some(key), self.deadline()).await,
        };
        let applied =
            answer.map_err(|failure| Failure { settled: failure.settled && self.has_client_key, ..failure })?;
        self.record(&applied);
        Ok(applied)
    }

    /// Adds an applied batch to the command.
    pub(super) fn record(&mut self, applied: &Applied) {
        // A change of no rows is answered with the revision of another write.
        if !matches!(applied.effect, Effect::Changed { rows: 0, through: None, .. } | Effect::Scripted { .. }) {
            self.command = self.command.or(Some(applied.revision));
            self.last_revision = self.last_revision.max(Some(applied.revision));
        }
    }

    /// In a part of a hashed table that it has written to: the command that the next part continues.
    pub(super) fn command_to_continue(&self) -> Option<u64> {
        self.part.and(self.last_revision).and(self.command)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ddb_model::{Reason, Refusal};

    #[test]
    fn move_is_retryable_only_with_a_key_or_before_the_first_row() {
        let moved = || Refusal::from(Reason::WrongShard { table: "t".into() }).into();
        for (rows, has_key, retryable) in [(0, false, true), (5, true, true), (5, false, false)] {
            let failure = BulkError::after(rows, has_key, moved()).failure;
            assert_eq!((failure.retryable, failure.hint.unwrap() == "send the request again"), (retryable, retryable));
        }
    }
}

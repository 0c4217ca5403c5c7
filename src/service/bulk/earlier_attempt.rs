//! A retry of a command can fail before it reaches the stored answers of its batches, if its table has changed or gone
//! since. "Not applied" would then be wrong.

use tokio::time::Instant;

use crate::request::{RequestOptions, store_failure};
use crate::routing::{HasAnswer, Target};
use crate::session::Session;
use ddb_model::{Code, Failure, MAX_SHARD, ShardId, Table, WriteOutcome};
use ddb_store::View;

/// The idempotency key of the first batch of an import or a change by filter; in a hashed table, of that for one shard.
pub(super) fn first_batch_key(key: &str, shard: Option<ShardId>) -> String {
    shard.map_or_else(|| format!("{key}#1"), |shard| format!("{key}@{shard}#1"))
}

/// The digests of a command's first batches that this store has answered, each with its shard if the table was hashed.
pub(super) fn first_batches(view: &View, key: &str) -> Result<Vec<(Option<ShardId>, u128)>, Failure> {
    let parts: Vec<_> = (0..=MAX_SHARD).map(Some).chain([None]).collect();
    let digests = view.stored_digests(parts.iter().map(|part| first_batch_key(key, *part))).map_err(store_failure)?;
    Ok(parts.into_iter().zip(digests).filter_map(|(part, digest)| Some((part, digest?))).collect())
}

/// Whether a client takes this error for the outcome of all its attempts.
pub(super) fn denies_effect(failure: &Failure) -> bool {
    failure.fate == WriteOutcome::NotApplied
        && !failure.retryable
        && !matches!(failure.code, Code::Forbidden | Code::Unauthenticated | Code::IdempotencyKeyReused)
}

impl Session {
    /// The error of a command that has proposed no batch in this attempt. It would have written to `shards` besides this one.
    pub(super) async fn before_first_batch(
        &self,
        failure: Failure,
        shards: &[ShardId],
        options: &RequestOptions<'_>,
    ) -> Failure {
        let Some(key) = options.key.filter(|_| !options.dry_run && denies_effect(&failure)) else { return failure };
        match self.has_begun(key, shards, options).await {
            Ok(false) => failure,
            Ok(true) | Err(_) => failure.after_earlier_attempt(),
        }
    }

    /// The error of a batch of an import. Its digest depends on the schema, so after a change of that a retry looks like
    /// another request under the same key.
    pub(super) fn after_schema_change(&self, failure: Failure, table: &Table, key: &str) -> Result<Failure, Failure> {
        if failure.code != Code::IdempotencyKeyReused {
            return Ok(failure);
        }
        let view = self.group().local().seen_by(&self.requester)?;
        let shard = view.distribution(&table.name).is_hashed().then(|| view.shard_id());
        let first = view.revision_under(&first_batch_key(key, shard)).map_err(store_failure)?;
        // A batch that was applied after a change may have been read before it.
        if first.is_some_and(|revision| revision >= table.revision)
            && !view.was_altered(table).map_err(store_failure)?
        {
            return Ok(failure);
        }
        let cause =
            format!("idempotency key \"{key}\" was used for another write, or before table \"{}\" changed", table.name);
        Ok(Failure::new(failure.code, cause).after_earlier_attempt())
    }

    /// Routes a request with a file. If no shard can take it any more, an earlier attempt may have been imported.
    #[crate::boxed]
    pub async fn route_upload(
        &self,
        target: &Target,
        key: Option<&str>,
        deadline: Instant,
    ) -> Result<Session, Failure> {
        match (self.routed(target, None, deadline).await, key) {
            (Err(failure), Some(key)) if failure.code == Code::CrossShard => {
                self.routed(target, Some(&first_batch_key(key, None)), deadline).await
            }
            (routed, _) => routed,
        }
    }

    async fn has_begun(&self, key: &str, shards: &[ShardId], options: &RequestOptions<'_>) -> Result<bool, Failure> {
        if !first_batches(&self.group().local().seen_by(&self.requester)?, key)?.is_empty() {
            return Ok(true);
        }
        for &shard in shards {
            let call = HasAnswer { key: first_batch_key(key, Some(shard)), actor: self.requester.actor.clone() };
            // After a refused line, the rest of its batch may have been written.
            if self.service.shards.call(shard, &call, options.step_deadline()).await?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

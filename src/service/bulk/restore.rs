//! Restores a backup: the whole file is received and checked before anything changes. Then its rows go into hidden
//! tables, and one write makes them visible.

use std::time::Duration;

use tokio::time::Instant;

use super::backup_file::{BackupFile, Loaded, STEP_TIMEOUT, receive};
use super::restore_in_shards::users_key;
use super::restore_options::RestoreOptions;
use super::upload::Upload;
use crate::blocking::read_error;
use crate::request_options::RequestOptions;
use crate::session::Session;
use crate::warnings::already_expired;
use ddb_backup::Held;
use ddb_model::{
    AccessStep, Applied, BackupHeader, Effect, Failure, IdempotencyKey, MAIN, Requester, RestoreStep, Restored,
    RestoredFrom, SECOND_EDITION, THIRD_EDITION, TableRows, Write,
};
use ddb_protocol::idempotency_key;
use ddb_shards::no_shard;

impl Session {
    /// Restores the tables of a backup, whose next chunk may take `idle_timeout`. Returns what was restored, and warnings.
    #[doc(hidden)]
    pub async fn restore(
        &self,
        options: &RestoreOptions,
        upload: &mut Upload<'_>,
        idle_timeout: Duration,
        request: &RequestOptions<'_>,
    ) -> Result<(Restored, Vec<String>), Failure> {
        let (group, key) = (self.group(), request.key);
        group
            .await_edition(if options.users { THIRD_EDITION } else { SECOND_EDITION }, request.step_deadline())
            .await?;
        if key.is_none() {
            // This avoids sending a whole file that will be refused. With an idempotency key, the tables may exist because
            // of an earlier attempt, whose answer is returned later.
            options.check(&self.read_latest(request.step_deadline()).await?)?;
        }
        let (file, header) = receive(group, upload, idle_timeout).await?;
        let tables = options.tables(&header)?;
        let key = key.map(|key| commit_key(key, options, &tables)).transpose()?;
        let Loaded { revision, with_users, expired } =
            self.restore_file(file, (&header, &tables), options, key, request).await?;
        let remedy = "to keep them, restore again with --no-ttl (no_ttl=true)";
        let mut warnings = Vec::from_iter((expired > 0).then(|| already_expired(expired, remedy)));
        let BackupHeader { cluster, revision: at, time, users, .. } = header;
        let (users, users_left_out) = match &options.table {
            None if with_users => (users, 0),
            None => (0, users),
            Some(_) => (0, 0),
        };
        if options.users && users > 0 {
            warnings.push(format!("tokens that were revoked since the backup of {time} are valid again"));
        }
        let rows = tables.iter().map(|table| table.rows).sum();
        let from = RestoredFrom { cluster, revision: at, time };
        let restored = Restored { tables, rows, users, users_left_out, revision, from };
        Ok((restored, warnings))
    }

    /// Restores `tables` from a file that was received and checked.
    async fn restore_file(
        &self,
        file: BackupFile,
        (header, tables): (&BackupHeader, &[TableRows]),
        options: &RestoreOptions,
        key: Option<IdempotencyKey>,
        request: &RequestOptions<'_>,
    ) -> Result<Loaded, Failure> {
        let latest = || self.read_latest(request.step_deadline());
        let (file, plan) = match options.shards.and_then(|shards| shards.shards().last()) {
            _ if self.is_sharded() => {
                let (file, schemas) = file.schemas().await?;
                let plan = Box::pin(self.plan_restore(&schemas, header, options, request.step_deadline())).await;
                // After the plan: an attempt that commits later does so where this one would, or a move outdates the plan.
                if let Some(key) = key.as_ref().filter(|_| !request.dry_run)
                    && let Some(answer) = Box::pin(self.stored_restore(key, tables, request.step_deadline())).await?
                {
                    return Box::pin(self.resume_restore(answer, file, (options, header), key)).await;
                }
                (file, Some(plan?))
            }
            Some(shard) if shard != MAIN => return Err(no_shard(shard)),
            _ => (file, None),
        };
        if request.dry_run {
            let view = latest().await?;
            options.check(&view)?;
            let with_users = options.users || options.table.is_none() && view.access().users.is_empty();
            return Ok(Loaded { revision: view.revision(), with_users, expired: 0 });
        }
        if let Some(key) = key.as_ref().filter(|_| header.partial) {
            // Apply only requires an empty cluster for a backup of all tables.
            let view = latest().await?;
            if view.revision_under(&key.key).map_err(read_error(self.group()))?.is_none() {
                options.check(&view)?;
            }
        }
        let count = tables.len() as u64 + if options.table.is_none() { header.views } else { 0 };
        if let Some(plan) = &plan {
            Box::pin(self.claim_names(plan)).await?;
        }
        match plan.filter(|plan| !plan.is_local()) {
            Some(plan) => Box::pin(self.load_in_shards(file, (&plan, options, header), key)).await,
            None => load(self, file, header, options, count, key).await,
        }
    }
}

/// The idempotency key of the final write, so that a repeated request takes effect once.
fn commit_key(key: &str, options: &RestoreOptions, tables: &[TableRows]) -> Result<IdempotencyKey, Failure> {
    let names: Vec<&str> = tables.iter().map(|table| table.table.as_str()).collect();
    let step = RestoreStep::Show {
        restore: names.join(","),
        tables: tables.iter().map(|table| table.rows).sum(),
        whole: options.table.is_none(),
        replace: options.replace,
    };
    idempotency_key(key.as_bytes(), &Write::Restore(step))
}

/// Restores the tables.
async fn load(
    session: &Session,
    file: BackupFile,
    header: &BackupHeader,
    options: &RestoreOptions,
    tables: u64,
    key: Option<IdempotencyKey>,
) -> Result<Loaded, Failure> {
    let (whole, least) = (options.is_whole(header), options.least_revision(header, session.group().now_ms()));
    let mut staging =
        Staging { session: session.clone(), restore: ddb_world::random_uuid(), number: 0, needs_cleanup: true };
    let revision = staging.propose(RestoreStep::Begin { least }).await?;
    let mut next = file.next().await?;
    let (mut users, mut expired) = (None, 0);
    while let Some((rest, parts)) = next {
        // The next piece is read while this one is written.
        let reading = tokio::spawn(rest.next());
        for part in parts {
            match part {
                Held::Users(access) => users = Some(access).filter(|_| whole),
                part => {
                    let Some(name) = part.table().and_then(|table| options.name(&table.name)).map(String::from) else {
                        continue;
                    };
                    expired += options.count_expired(&part, session.group().leaders_time_ms());
                    if let Some(step) = options.step(part, (&staging.restore, &name), revision) {
                        staging.propose(step).await?;
                    }
                }
            }
        }
        next = reading.await.map_err(|error| Failure::internal(format!("the restore broke off: {error}")))??;
    }
    let (restore, replace) = (staging.restore.clone(), options.replace);
    let merge = users.clone().filter(|_| options.users).map(|access| Write::Access(AccessStep::Merge(access)));
    let show = Write::Restore(match users {
        Some(access) => RestoreStep::ShowAll { restore, tables, replace, access },
        None => RestoreStep::Show { restore, tables, whole, replace },
    });
    // If the key was used before, the tables exist already, and these are removed.
    staging.needs_cleanup = key.is_some();
    let key = key.unwrap_or_else(|| staging.key());
    let merge_key = users_key(&key);
    let answer = session.propose(show, Some(key), Instant::now() + STEP_TIMEOUT).await;
    staging.needs_cleanup |= answer.is_err();
    let Applied { revision, effect } = answer?;
    if whole {
        tracing::warn!("all tables of a backup were restored: the history begins anew after revision {revision}");
    }
    let mut with_users = matches!(effect, Effect::Inserted(_));
    if let Some(merge) = merge.filter(|_| !with_users) {
        let merged = session.propose(merge, Some(merge_key), Instant::now() + STEP_TIMEOUT).await;
        merged.map_err(|failure| {
            let message = format!("the tables were restored, but not the users: {}", failure.message);
            Failure { message, ..failure }.unknown()
        })?;
        with_users = true;
    }
    Ok(Loaded { revision, with_users, expired })
}

/// The steps of a restore. Dropped before the last step, it removes the hidden tables.
struct Staging {
    session: Session,
    restore: String,
    number: u64,
    /// Whether the hidden tables have to be removed.
    needs_cleanup: bool,
}

impl Staging {
    /// The idempotency key of the next step: each takes effect once, even across a change of leader.
    fn key(&mut self) -> IdempotencyKey {
        self.number += 1;
        IdempotencyKey { key: format!("{}#{}", self.restore, self.number), digest: 0 }
    }

    async fn propose(&mut self, step: RestoreStep) -> Result<u64, Failure> {
        let key = self.key();
        let Applied { revision, .. } =
            self.session.propose(Write::Restore(step), Some(key), Instant::now() + STEP_TIMEOUT).await?;
        Ok(revision)
    }
}

impl Drop for Staging {
    fn drop(&mut self) {
        if self.needs_cleanup {
            let (service, restore) = (self.session.service.clone(), std::mem::take(&mut self.restore));
            tokio::spawn(async move {
                let write = Write::Restore(RestoreStep::Abandon { restore });
                // If this fails, the leader removes it after a while.
                let _ = service.propose(&Requester::trusted(), write, None, Instant::now() + STEP_TIMEOUT).await;
            });
        }
    }
}

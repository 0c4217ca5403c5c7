//! Restores a backup: the whole file is received and checked before anything changes. Then its rows go into hidden
//! tables, and one write makes them visible.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::backup_file::{BackupFile, Loaded, STEP_TIMEOUT, receive};
use super::restore_options::RestoreOptions;
use super::restore_plan::Plan;
use super::restore_preview::with_restore_hint;
use super::restore_staging::Staging;
use super::restored_documents::RestoredDocuments;
use crate::bulk::upload::Upload;
use crate::request::{RequestOptions, already_expired, read_error};
use crate::session::Session;
use ddb_backup::Held;
use ddb_model::{
    AccessControl, AccessStep, Applied, BackupHeader, DEFAULT_DATABASE_ID, Distribution, Effect, Failure,
    IdempotencyKey, IndexState, MAIN, RestoreStep, Restored, RestoredFrom, ShardId, Table, TableRows, Token, User,
    Write, shell_word,
};
use ddb_protocol::idempotency_key;
use ddb_shards::no_shard;

/// A backup that has arrived whole, and is checked.
pub(crate) struct ReceivedBackup(BackupFile, BackupHeader);

impl ReceivedBackup {
    /// Whether these options restore all tables of a database from it.
    pub(crate) fn is_whole(&self, options: &RestoreOptions) -> bool {
        options.is_whole(&self.1)
    }
}

impl Session {
    /// Restores the tables of a backup, whose next chunk may take `idle_timeout`. Returns what was restored, and warnings.
    #[crate::boxed]
    pub async fn restore(
        &self,
        options: &RestoreOptions,
        upload: &mut Upload<'_>,
        idle_timeout: Duration,
        request: &RequestOptions<'_>,
    ) -> Result<(Restored, Vec<String>), Failure> {
        if !self.is_in_default() {
            options.check_named()?;
        }
        if request.key.is_none() {
            // This avoids sending a whole file that will be refused. With an idempotency key, the tables may exist because
            // of an earlier attempt, whose answer is returned later.
            options.check(&self.read_latest(request.step_deadline()).await?)?;
        }
        let backup = self.receive_backup(upload, idle_timeout).await?;
        let begins_anew = backup.is_whole(options) && !request.dry_run;
        let (restored, warnings) = self.restore_received(backup, options, request).await?;
        if begins_anew {
            let revision = restored.revision;
            tracing::warn!("all tables of a backup were restored: the history begins anew after revision {revision}");
        }
        Ok((restored, warnings))
    }

    pub(crate) async fn receive_backup(
        &self,
        upload: &mut Upload<'_>,
        idle_timeout: Duration,
    ) -> Result<ReceivedBackup, Failure> {
        receive(self.group(), upload, idle_timeout).await.map(|(file, header)| ReceivedBackup(file, header))
    }

    /// The rest of `restore`.
    #[crate::boxed]
    pub(crate) async fn restore_received(
        &self,
        ReceivedBackup(file, header): ReceivedBackup,
        options: &RestoreOptions,
        request: &RequestOptions<'_>,
    ) -> Result<(Restored, Vec<String>), Failure> {
        if options.drop_others {
            header.check_whole()?;
        }
        let tables = options.tables(&header)?;
        let key = request.key.map(|key| commit_key(key, options, &tables)).transpose()?;
        let (Loaded { revision, with_users, expired, dropped }, mut warnings) =
            self.restore_file(file, (&header, &tables), options, key, request).await?;
        let remedy = match options.beside {
            true => "to keep those of a dump, import it again without its line PRAGMA expiry",
            false => "to keep them, restore again with --no-ttl (no_ttl=true)",
        };
        warnings.extend((expired > 0).then(|| already_expired(expired, remedy)));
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
        let restored = Restored { tables, rows, users, users_left_out, dropped, revision, from };
        Ok((restored, warnings))
    }

    /// Restores `tables` from a file that was received and checked. Also returns the warnings.
    async fn restore_file(
        &self,
        file: BackupFile,
        (header, tables): (&BackupHeader, &[TableRows]),
        options: &RestoreOptions,
        key: Option<IdempotencyKey>,
        request: &RequestOptions<'_>,
    ) -> Result<(Loaded, Vec<String>), Failure> {
        let latest = || self.read_latest(request.step_deadline());
        let (file, schemas) = file.schemas().await?;
        let mut plan = match options.shards.and_then(|shards| shards.shards().last()) {
            _ if self.is_sharded() => {
                let plan = self.plan_restore(&schemas, header, options, request.step_deadline()).await;
                // After the plan: an attempt that commits later does so where this one would, or a move outdates the plan.
                if let Some(key) = key.as_ref().filter(|_| !request.dry_run)
                    && let Some(answer) = self.stored_restore(key, tables, request.step_deadline()).await?
                {
                    let loaded = self.resume_restore(answer, file, (options, header), key).await?;
                    return Ok((loaded, options.trigger_warnings(&schemas, &[])));
                }
                plan?
            }
            Some(shard) if shard != MAIN => return Err(no_shard(shard)),
            _ => Plan::default(),
        };
        let is_repeated = match &key {
            Some(key) => latest().await?.revision_under(&key.key).map_err(read_error(self.group()))?.is_some(),
            None => false,
        };
        let is_whole = options.is_whole(header);
        if is_whole && !is_repeated {
            plan.dropped = self.objects_to_drop(&schemas, options, request.step_deadline()).await?;
        }
        let (mut warnings, documents) = self.compare_schemas(&schemas, &plan, options, request.step_deadline()).await?;
        if !is_repeated {
            self.check_vector_index_names(&schemas, &plan.dropped, options, request.step_deadline()).await?;
            if key.is_some() && header.partial {
                // Apply only requires an empty cluster for a backup of all tables.
                options.check(&latest().await?)?;
            }
            warnings.extend(self.check_restore_space(&file.sizes, &plan, options, request).await?);
        }
        if request.dry_run {
            let commit = self.dry_run_commit(file, &schemas, &plan, options, is_whole, request.step_deadline());
            let unchecked = Box::pin(commit).await.map_err(with_restore_hint)?;
            warnings.extend(unchecked);
            let view = latest().await?;
            let with_users = options.users || options.table.is_none() && self.restores_users(options);
            return Ok((Loaded { revision: view.revision(), with_users, expired: 0, dropped: plan.dropped }, warnings));
        }
        let count = tables.len() as u64 + if options.table.is_none() { header.views } else { 0 };
        if !plan.targets.is_empty() {
            Box::pin(self.claim_names(&plan)).await?;
        }
        let loaded =
            self.load(file, (&plan, options, header), &documents, count, key).await.map_err(with_restore_hint)?;
        warnings.extend(self.refill(&documents.refills, request.timeout).await);
        Ok((loaded, warnings))
    }

    /// The warnings that follow from the schemas of a backup, and the FTS5 tables that it outdates.
    async fn compare_schemas(
        &self,
        schemas: &[Arc<Table>],
        plan: &Plan,
        options: &RestoreOptions,
        deadline: Instant,
    ) -> Result<(Vec<String>, RestoredDocuments), Failure> {
        let mut existing = self.dependent_tables(plan.shards(), deadline).await?;
        existing.retain(|table| !plan.dropped.contains(&table.name));
        let mut warnings = options.trigger_warnings(schemas, &existing);
        warnings.extend(schemas.iter().filter_map(|table| unbuilt_index_warning(table, options)));
        warnings.extend(schemas.iter().filter_map(|table| unenforced_key_warning(table, options)));
        let view = self.read_latest(deadline).await?;
        let mut documents = RestoredDocuments::new(&view, &existing, schemas, (options, plan))?;
        warnings.append(&mut documents.warnings);
        Ok((warnings, documents))
    }

    /// Writes this many tables and views into their shards, and makes them visible.
    async fn load(
        &self,
        file: BackupFile,
        (plan, options, header): (&Plan, &RestoreOptions, &BackupHeader),
        documents: &RestoredDocuments,
        tables: u64,
        key: Option<IdempotencyKey>,
    ) -> Result<Loaded, Failure> {
        let (is_whole, least) = (options.is_whole(header), options.least_revision(header, self.group().now_ms()));
        let mut staging = Staging::begin(self, plan, is_whole).await?;
        let (mut revisions, mut users, mut expired) = (BTreeMap::new(), None, 0);
        for shard in plan.shards() {
            revisions.insert(shard, staging.stage(shard, RestoreStep::Begin { least }).await?);
        }
        // The parts of a hashed table need the same.
        let highest = revisions.values().copied().max().unwrap_or(0);
        let mut next = file.next().await?;
        while let Some((rest, parts)) = next {
            // The next piece is read while this one is written.
            let reading = tokio::spawn(rest.next());
            for part in parts {
                if let Held::Users(access) = &part {
                    users = (is_whole && self.is_in_default()).then_some(access.clone());
                }
                let Some(name) = part.table().and_then(|table| options.name(&table.name)).map(String::from) else {
                    continue;
                };
                let shards = plan.targets.get(&name).copied().unwrap_or_default();
                expired += options.count_expired(&part, self.group().leaders_time_ms());
                let revision = if shards.is_hashed() { highest } else { revisions[&shards.first()] };
                for derived in documents.parts_for(&part) {
                    let Some(table) = derived.table().cloned() else { continue };
                    if let Some(step) = derived.step(&staging.restore, &table.name, revision) {
                        staging.stage(shards.first(), step).await?;
                    }
                }
                for (shard, part) in split(part, shards) {
                    if let Some(step) = options.step(part, (&staging.restore, &name), revision) {
                        staging.stage(shard, step).await?;
                    }
                }
            }
            next =
                reading.await.map_err(|error| Failure::internal(format!("the restore was interrupted: {error}")))??;
        }
        let (restore, replace, users_key) = (staging.restore.clone(), options.replace, key.as_ref().map(users_key));
        if is_whole && plan.is_sharded {
            self.check_no_new_objects(plan, Instant::now() + STEP_TIMEOUT).await?;
        }
        let tables = tables + documents.count();
        let show = match users.clone() {
            access if !plan.dropped.is_empty() => RestoreStep::ShowAlone { restore, tables, access },
            Some(access) => RestoreStep::ShowAll { restore, tables, replace, access },
            None => RestoreStep::Show { restore, tables, whole: is_whole, replace },
        };
        let Applied { revision, effect } = staging.commit(plan, show, key).await?;
        // In one shard, the commit has restored the users if there were none.
        let mut with_users = matches!(effect, Effect::Inserted(_));
        let needs_users = if plan.is_local() { options.users } else { self.restores_users(options) };
        if let Some(access) = users.filter(|_| needs_users && !with_users) {
            self.restore_users(access, users_key).await?;
            with_users = true;
        }
        Ok(Loaded { revision, with_users, expired, dropped: plan.dropped.clone() })
    }

    /// Finishes a restore whose tables are in place. The earlier attempt may have ended before the users.
    #[crate::boxed]
    async fn resume_restore(
        &self,
        answer: Applied,
        mut file: BackupFile,
        (options, header): (&RestoreOptions, &BackupHeader),
        key: &IdempotencyKey,
    ) -> Result<Loaded, Failure> {
        let mut with_users = matches!(answer.effect, Effect::Inserted(_));
        let needs_users = options.is_whole(header) && header.users > 0 && self.restores_users(options);
        while needs_users
            && !with_users
            && let Some((rest, parts)) = file.next().await?
        {
            file = rest;
            if let Some(Held::Users(access)) = parts.into_iter().find(|part| matches!(part, Held::Users(_))) {
                self.restore_users(access, Some(users_key(key))).await?;
                with_users = true;
            }
        }
        Ok(Loaded { revision: answer.revision, with_users, expired: 0, dropped: Vec::new() })
    }

    fn restores_users(&self, options: &RestoreOptions) -> bool {
        self.is_in_default() && (options.users || self.group().access().users.is_empty())
    }

    /// Whether its database is `default`, which alone has users.
    pub(super) fn is_in_default(&self) -> bool {
        self.group().database_id() == DEFAULT_DATABASE_ID
    }

    /// The users and the mode of logins go in one write: either alone would leave the cluster open, or lock everyone out.
    async fn restore_users(&self, access: Arc<AccessControl>, key: Option<IdempotencyKey>) -> Result<(), Failure> {
        let own = self.group().access();
        let step = if access.switch.mode.is_some() && own.users.is_empty() && !own.is_on() {
            AccessStep::Restore {
                switch: access.switch,
                users: access.users.iter().map(|(name, user)| (name.clone(), User::clone(user))).collect(),
                tokens: access.tokens.iter().map(|(digest, token)| (*digest, Token::clone(token))).collect(),
            }
        } else {
            AccessStep::Merge(access)
        };
        self.propose(Write::Access(step), key, Instant::now() + STEP_TIMEOUT).await.map(drop).map_err(|failure| {
            let message = format!("the tables were restored, but not the users: {}", failure.message);
            Failure { message, ..failure }.unknown()
        })
    }
}

fn unbuilt_index_warning(table: &Table, options: &RestoreOptions) -> Option<String> {
    let name = options.name(&table.name)?;
    let is_building = table.indexes.iter().any(|index| index.state == IndexState::Building);
    is_building
        .then(|| format!("indexes of table \"{name}\" are built after the restore, and may fail; see ddb table show"))
}

fn unenforced_key_warning(table: &Table, options: &RestoreOptions) -> Option<String> {
    let name = options.copy_name(table)?;
    let command = format!("ddb table alter {} enforce", shell_word(name));
    let has_keys = table.foreign_keys().any(|key| key.is_enforced);
    has_keys.then(|| format!("the foreign keys of table \"{name}\" are not enforced; to enforce them, run: {command}"))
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

/// The idempotency key of the write that restores the users.
fn users_key(key: &IdempotencyKey) -> IdempotencyKey {
    IdempotencyKey { key: format!("{}#users", key.key), digest: key.digest }
}

/// What each shard of a table gets of a part of the file.
fn split(part: Held, shards: Distribution) -> Vec<(ShardId, Held)> {
    match part {
        part if !shards.is_hashed() => vec![(shards.first(), part)],
        Held::Rows(table, rows) => {
            let mut by_shard = BTreeMap::<ShardId, Vec<_>>::new();
            rows.into_iter()
                .for_each(|row| by_shard.entry(shards.shard_of(&row.0.text(&table))).or_default().push(row));
            by_shard.into_iter().map(|(shard, rows)| (shard, Held::Rows(table.clone(), rows))).collect()
        }
        part => shards.shards().map(|shard| (shard, part.clone())).collect(),
    }
}

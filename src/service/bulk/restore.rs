//! Restores a backup: the whole file is received and checked before anything changes. Then its rows go into hidden
//! tables, and one write makes them visible.

use std::time::Duration;

use bytes::BytesMut;
use futures::StreamExt as _;
use tokio::time::{Instant, timeout};

use super::upload::{Upload, stalled, truncated};
use crate::backup::{BadBackup, Held, Reader};
use crate::model::{
    AccessStep, Applied, BackupHeader, Code, Effect, Failure, IdempotencyKey, Reason, Refusal, Requester, RestoreStep,
    Restored, RestoredFrom, SECOND_EDITION, THIRD_EDITION, TableRows, Write,
};
use crate::protocol::idempotency_key;
use crate::replication::{Group, Scratch};
use crate::service::blocking::{blocking, read_error};
use crate::service::request_options::RequestOptions;
use crate::service::session::Session;
use crate::service::warnings::already_expired;
use crate::store::View;

/// How many bytes of the file are collected before they are written and checked.
const BUFFER_BYTES: usize = 1 << 20;
/// How much of the file is read at a time.
const READ_SIZE: usize = 256 << 10;
/// The timeout of a step: longer than a change of leader.
const STEP_TIMEOUT: Duration = Duration::from_secs(60);

/// The options of a restore.
pub(crate) struct RestoreOptions {
    /// The only tables to restore, separated by commas, and the same again or the new name of a single one.
    pub(crate) table: Option<(String, String)>,
    pub(crate) replace: bool,
    /// Whether the restored tables have no expiry.
    pub(crate) no_ttl: bool,
    /// Whether the backup's users are added to those of the cluster.
    pub(crate) users: bool,
    /// Whether the cluster may have other tables, whose history goes on. Users are not restored then.
    pub(crate) beside: bool,
}

impl RestoreOptions {
    /// Refuses a restore that conflicts with the current tables.
    fn check(&self, view: &View) -> Result<(), Failure> {
        let existing = view.table_count() as u64;
        let reason = match &self.table {
            _ if self.replace => return Ok(()),
            None if existing > 0 && !self.beside => Reason::ClusterNotEmpty { tables: existing },
            Some((_, names)) if let Some(name) = names.split(',').find(|name| view.table(name).is_ok()) => {
                Reason::RestoredExists { table: name.into() }
            }
            _ => return Ok(()),
        };
        Err(Refusal::from(reason).into())
    }

    /// The new name of a table in the backup; `None` if it is not restored.
    fn name<'a>(&'a self, table: &'a str) -> Option<&'a str> {
        match &self.table {
            None => Some(table),
            Some((sources, names)) => {
                sources.split(',').zip(names.split(',')).find(|(source, _)| *source == table).map(|(_, name)| name)
            }
        }
    }

    /// The tables that will be restored.
    fn tables(&self, header: &BackupHeader) -> Result<Vec<TableRows>, Failure> {
        self.table
            .iter()
            .flat_map(|(sources, _)| sources.split(','))
            .try_for_each(|source| header.check_table(source))?;
        let named = |saved: &TableRows| Some(TableRows { table: self.name(&saved.table)?.into(), rows: saved.rows });
        Ok(header.tables.iter().filter_map(named).collect())
    }
}

impl Session {
    /// Restores the tables of a backup, whose next chunk may take `idle_timeout`. Returns what was restored, and warnings.
    pub(crate) async fn restore(
        &self,
        options: &RestoreOptions,
        upload: &mut Upload<'_>,
        idle_timeout: Duration,
        request: &RequestOptions<'_>,
    ) -> Result<(Restored, Vec<String>), Failure> {
        let (group, key) = (self.group(), request.key);
        let latest = || self.read_latest(request.step_deadline());
        group
            .await_edition(if options.users { THIRD_EDITION } else { SECOND_EDITION }, request.step_deadline())
            .await?;
        if key.is_none() {
            // This avoids sending a whole file that will be refused. With an idempotency key, the tables may exist because
            // of an earlier attempt, whose answer is returned later.
            options.check(&latest().await?)?;
        }
        let (file, header) = receive(group, upload, idle_timeout).await?;
        let tables = options.tables(&header)?;
        let mut warnings = Vec::new();
        let (revision, with_users) = if request.dry_run {
            let view = latest().await?;
            options.check(&view)?;
            (view.revision(), options.users || options.table.is_none() && view.access().users.is_empty())
        } else {
            let key = key.map(|key| commit_key(key, options, &tables)).transpose()?;
            if let Some(key) = key.as_ref().filter(|_| header.partial) {
                // Apply only requires an empty cluster for a backup of all tables.
                let view = latest().await?;
                if view.revision_under(&key.key).map_err(read_error(group))?.is_none() {
                    options.check(&view)?;
                }
            }
            let count = tables.len() as u64 + if options.table.is_none() { header.views } else { 0 };
            let Loaded { revision, with_users, expired } = load(self, file, &header, options, count, key).await?;
            let remedy = "to keep them, restore again with --no-ttl (no_ttl=true)";
            warnings.extend((expired > 0).then(|| already_expired(expired, remedy)));
            (revision, with_users)
        };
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

/// Receives the backup into a temporary file and checks it at the same time.
async fn receive(
    group: &Group,
    upload: &mut Upload<'_>,
    idle_timeout: Duration,
) -> Result<(Scratch, BackupHeader), Failure> {
    let file = group.scratch().map_err(|error| unwritable(group.id(), &error))?;
    let mut state = (file, Reader::default());
    let mut ended = false;
    while !ended {
        let mut buffer = BytesMut::new();
        while !ended && buffer.len() < BUFFER_BYTES {
            match timeout(idle_timeout, upload.next()).await.map_err(|_| stalled())? {
                Some(Ok(chunk)) => buffer.extend_from_slice(&chunk),
                Some(Err(_)) => return Err(truncated().with_consequence("nothing was restored")),
                None => ended = true,
            }
        }
        let node = group.id();
        state = blocking(move || {
            let (mut file, mut reader) = state;
            reader.take(&buffer)?;
            file.append(&buffer).map_err(|error| unwritable(node, &error))?;
            Ok((file, reader))
        })
        .await?;
    }
    let (file, reader) = state;
    Ok((file, reader.finish()?))
}

fn unwritable(node: u64, error: &std::io::Error) -> Failure {
    if error.kind() == std::io::ErrorKind::StorageFull {
        let message = format!("the disk of node {node} has no room for the backup; nothing was restored");
        return Failure::new(Code::DiskFull, message).hint("free some space on it, or send it to another node");
    }
    Failure::new(Code::Internal, format!("node {node} cannot keep the backup: {error}; nothing was restored"))
}

/// The result of a restore.
struct Loaded {
    /// The revision at which the tables became visible.
    revision: u64,
    with_users: bool,
    /// The number of rows that had already expired.
    expired: u64,
}

/// Restores the tables.
async fn load(
    session: &Session,
    file: Scratch,
    header: &BackupHeader,
    options: &RestoreOptions,
    tables: u64,
    key: Option<IdempotencyKey>,
) -> Result<Loaded, Failure> {
    // A backup of some tables leaves the history and the idempotency keys of the others alone.
    let whole = options.table.is_none() && !header.partial && !options.beside;
    // Old revisions, known to clients of the previous cluster, must not match new rows.
    let least = if options.table.is_none() && !options.beside {
        (header.revision + 1).max(session.group().now_ms() * 1_000)
    } else {
        0
    };
    let mut staging = Staging {
        session: session.clone(),
        restore: crate::world::random_uuid(),
        number: 0,
        needs_cleanup: true,
        expired: 0,
    };
    let revision = staging.propose(RestoreStep::Begin { least }).await?;
    let mut next = BackupFile { file, at: 0, reader: Reader::default() }.next().await?;
    let mut users = None;
    while let Some((rest, parts)) = next {
        // The next piece is read while this one is written.
        let reading = tokio::spawn(rest.next());
        for part in parts {
            match part {
                Held::Users(access) => users = Some(access).filter(|_| whole),
                part => staging.write_part(part, options, revision).await?,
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
    let merge_key = IdempotencyKey { key: format!("{}#users", key.key), digest: key.digest };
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
    Ok(Loaded { revision, with_users, expired: staging.expired })
}

/// The steps of a restore. Dropped before the last step, it removes the hidden tables.
struct Staging {
    session: Session,
    restore: String,
    number: u64,
    /// Whether the hidden tables have to be removed.
    needs_cleanup: bool,
    /// The number of rows so far that have already expired.
    expired: u64,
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

    /// Writes a part of the backup to a hidden table.
    async fn write_part(&mut self, part: Held, options: &RestoreOptions, revision: u64) -> Result<(), Failure> {
        let name = part.table().and_then(|table| options.name(&table.name)).map(String::from);
        let Some(name) = name else { return Ok(()) };
        if let (Held::Rows(table, rows), false) = (&part, options.no_ttl) {
            let now_ms = self.session.group().leaders_time_ms();
            self.expired += rows.iter().filter(|(_, values)| table.is_expired(values, now_ms)).count() as u64;
        }
        let Some(mut step) = part.step(&self.restore, &name, revision) else { return Ok(()) };
        if let (RestoreStep::Finish { ttl, .. }, true) = (&mut step, options.no_ttl) {
            *ttl = None;
        }
        self.propose(step).await.map(drop)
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

/// The checked backup file, which is read a second time.
struct BackupFile {
    file: Scratch,
    at: u64,
    reader: Reader,
}

impl BackupFile {
    /// The next parts, and the source for the rest; `None` at the end.
    async fn next(mut self) -> Result<Option<(BackupFile, Vec<Held>)>, Failure> {
        blocking(move || {
            let chunk = self.file.read(self.at, READ_SIZE);
            let chunk =
                chunk.map_err(|error| Failure::internal(format!("the backup cannot be read again: {error}")))?;
            if chunk.is_empty() {
                return Ok(None);
            }
            self.at += chunk.len() as u64;
            let parts = self.reader.take(&chunk).map_err(|bad: BadBackup| Failure::internal(bad.to_string()))?;
            Ok(Some((self, parts)))
        })
        .await
    }
}

//! Restores over HTTP: the whole backup is received and checked before anything changes. Then its rows go into hidden
//! tables, and one write makes them visible.

use std::time::Duration;

use bytes::{Buf, BytesMut};
use futures::{Stream, StreamExt as _};
use tokio::time::{Instant, timeout};
use warp::reply::Response;

use super::warnings::already_expired;
use crate::backup::{BadBackup, Held, Reader};
use crate::model::{
    AccessStep, Actor, Applied, BackupHeader, Code, Effect, Failure, IdempotencyKey, Reason, Refusal, RestoreStep,
    Restored, RestoredFrom, SECOND_EDITION, THIRD_EDITION, TableRows, Write, check_name,
};
use crate::protocol::idempotency_key;
use crate::replication::{Group, ReadWant, Scratch};
use crate::server::app::App;
use crate::server::query::time_slice::{blocking, unreadable};
use crate::server::reply::{at_revision, encoded_with};
use crate::server::request::RequestContext;
use crate::store::View;

/// How many bytes of the body are collected before they are written and checked.
const GATHERED: usize = 1 << 20;
/// How much of the file is read at a time.
const READ_SIZE: usize = 256 << 10;
/// The timeout of a step: longer than a change of leader.
const STEP_TIME: Duration = Duration::from_secs(60);

/// The options of a restore.
#[derive(Clone)]
struct Wanted {
    /// The only table to restore, and its new name.
    table: Option<(String, String)>,
    replace: bool,
    /// Whether the restored tables have no expiry.
    no_ttl: bool,
    /// Whether the backup's users are added to those of the cluster.
    users: bool,
}

impl Wanted {
    fn read(ask: &RequestContext) -> Result<Wanted, Failure> {
        let (table, name) = (ask.params.get("table"), ask.params.get("as"));
        for name in table.iter().chain(&name) {
            check_name("table", name)?;
        }
        if table.is_none() && name.is_some() {
            return Err(Failure::new(Code::BadRequest, "parameter \"as\" requires \"table\""));
        }
        let replace = ask.params.flag("replace")?;
        if replace && !ask.params.flag("yes")? && !ask.params.flag("dry_run")? {
            let message = "existing tables would be replaced by those of the backup; nothing was restored";
            return Err(Failure::new(Code::ConfirmationNeeded, message).hint("confirm it with yes=true"));
        }
        let table = table.map(|table| (table.to_string(), name.unwrap_or(table).to_string()));
        let (no_ttl, users) = (ask.params.flag("no_ttl")?, ask.params.flag("users")?);
        if users && table.is_some() {
            return Err(Failure::new(Code::BadRequest, "parameters \"users\" and \"table\" cannot be used together"));
        }
        Ok(Wanted { table, replace, no_ttl, users })
    }

    /// Refuses a restore that conflicts with the current tables.
    fn check(&self, view: &View) -> Result<(), Failure> {
        let there = view.table_count() as u64;
        let reason = match &self.table {
            _ if self.replace => return Ok(()),
            None if there > 0 => Reason::ClusterNotEmpty { tables: there },
            Some((_, name)) if view.table(name).is_ok() => Reason::RestoredExists { table: name.clone() },
            _ => return Ok(()),
        };
        Err(Refusal::from(reason).into())
    }

    /// The new name of a table in the backup; `None` if it is not restored.
    fn name<'a>(&'a self, table: &'a str) -> Option<&'a str> {
        match &self.table {
            None => Some(table),
            Some((wanted, name)) => (wanted == table).then_some(name),
        }
    }

    /// The tables that will be restored.
    fn tables(&self, header: &BackupHeader) -> Result<Vec<TableRows>, Failure> {
        self.table.iter().try_for_each(|(wanted, _)| header.check_table(wanted))?;
        let named = |held: &TableRows| Some(TableRows { table: self.name(&held.table)?.into(), rows: held.rows });
        Ok(header.tables.iter().filter_map(named).collect())
    }
}

/// `POST /v1/restore?table=&as=&replace=&yes=&dry_run=`.
pub(in crate::server) async fn restore<S, B, E>(
    app: &App,
    ask: RequestContext,
    body: &mut S,
    consumed: &mut bool,
) -> Result<Response, Failure>
where
    S: Stream<Item = Result<B, E>> + Unpin,
    B: Buf,
{
    let _place = app.large_body()?;
    let wanted = Wanted::read(&ask)?;
    let key = ask.key_text()?;
    app.group.await_edition(if wanted.users { THIRD_EDITION } else { SECOND_EDITION }, ask.batch_deadline()).await?;
    if key.is_none() {
        // This avoids sending a whole file that will be refused. With an idempotency key, the tables may exist because
        // of an earlier attempt, whose answer is returned later.
        wanted.check(&now(app, &ask).await?)?;
    }
    let (file, header) = receive(app, body).await?;
    *consumed = true;
    let tables = wanted.tables(&header)?;
    let mut warnings = Vec::new();
    let (revision, with_users) = if ask.params.flag("dry_run")? {
        let view = now(app, &ask).await?;
        wanted.check(&view)?;
        (view.revision(), wanted.users || wanted.table.is_none() && view.access().users.is_empty())
    } else {
        let key = key.map(|key| shown_under(&key, &wanted, &tables)).transpose()?;
        if let Some(key) = key.as_ref().filter(|_| header.partial) {
            // Apply only requires an empty cluster for a backup of all tables.
            let view = now(app, &ask).await?;
            if view.revision_under(&key.key).map_err(unreadable(&app.group))?.is_none() {
                wanted.check(&view)?;
            }
        }
        let Shown { revision, with_users, expired } =
            put(app, &ask.by.actor, file, &header, &wanted, tables.len() as u64, key).await?;
        let remedy = "to keep them, restore again with --no-ttl (no_ttl=true)";
        warnings.extend((expired > 0).then(|| already_expired(expired, remedy)));
        (revision, with_users)
    };
    let BackupHeader { cluster, revision: at, time, users, .. } = header;
    let (users, users_left_out) = match &wanted.table {
        None if with_users => (users, 0),
        None => (0, users),
        Some(_) => (0, 0),
    };
    if wanted.users && users > 0 {
        warnings.push(format!("tokens that were revoked since the backup of {time} are valid again"));
    }
    let rows = tables.iter().map(|table| table.rows).sum();
    let from = RestoredFrom { cluster, revision: at, time };
    let restored = Restored { tables, rows, users, users_left_out, revision, from };
    Ok(at_revision(encoded_with(200, &restored, &warnings)?, revision))
}

/// The idempotency key of the final write, so that a repeated request takes effect once.
fn shown_under(key: &str, wanted: &Wanted, tables: &[TableRows]) -> Result<IdempotencyKey, Failure> {
    let names: Vec<&str> = tables.iter().map(|table| table.table.as_str()).collect();
    let step = RestoreStep::Show {
        restore: names.join(","),
        tables: tables.iter().map(|table| table.rows).sum(),
        whole: wanted.table.is_none(),
        replace: wanted.replace,
    };
    idempotency_key(key.as_bytes(), &Write::Restore(step))
}

/// Receives the body into a temporary file and checks it at the same time.
async fn receive<S, B, E>(app: &App, body: &mut S) -> Result<(Scratch, BackupHeader), Failure>
where
    S: Stream<Item = Result<B, E>> + Unpin,
    B: Buf,
{
    let file = app.group.scratch().map_err(|error| unwritable(app.group.id(), &error))?;
    let mut state = (file, Reader::default());
    let mut ended = false;
    while !ended {
        let mut gathered = BytesMut::new();
        while !ended && gathered.len() < GATHERED {
            match timeout(app.limits.backup_progress(), body.next()).await {
                Ok(Some(Ok(mut piece))) => gathered.extend_from_slice(&piece.copy_to_bytes(piece.remaining())),
                Ok(Some(Err(_))) => {
                    return Err(Failure::new(Code::BadRequest, "the body ended early; nothing was restored"));
                }
                Ok(None) => ended = true,
                Err(_) => return Err(Failure::new(Code::Timeout, "the body did not arrive in time")),
            }
        }
        let node = app.group.id();
        state = blocking(move || {
            let (mut file, mut reader) = state;
            reader.take(&gathered)?;
            file.append(&gathered).map_err(|error| unwritable(node, &error))?;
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

/// A view of the current tables.
async fn now(app: &App, ask: &RequestContext) -> Result<View, Failure> {
    app.group.read(&ask.by, ReadWant::default(), ask.batch_deadline()).await
}

/// The result of a restore.
struct Shown {
    /// The revision at which the tables became visible.
    revision: u64,
    with_users: bool,
    /// The number of rows that had already expired.
    expired: u64,
}

/// Restores the tables.
async fn put(
    app: &App,
    actor: &Actor,
    file: Scratch,
    header: &BackupHeader,
    wanted: &Wanted,
    tables: u64,
    key: Option<IdempotencyKey>,
) -> Result<Shown, Failure> {
    // A backup of some tables leaves the history and the idempotency keys of the others alone.
    let whole = wanted.table.is_none() && !header.partial;
    // Old revisions, known to clients of the previous cluster, must not match new rows.
    let least = if wanted.table.is_none() { (header.revision + 1).max(app.group.now_ms() * 1_000) } else { 0 };
    let (group, actor, restore) = (app.group.clone(), actor.clone(), crate::world::random_uuid());
    let mut steps = Steps { group, actor, restore, number: 0, tidy: true, expired: 0 };
    let revision = steps.take(RestoreStep::Begin { least }).await?;
    let mut next = Source { file, at: 0, reader: Reader::default() }.next().await?;
    let mut users = None;
    while let Some((rest, held)) = next {
        // The next piece is read while this one is written.
        let reading = tokio::spawn(rest.next());
        for part in held {
            match part {
                Held::Users(access) => users = Some(access).filter(|_| whole),
                part => steps.put(part, wanted, revision).await?,
            }
        }
        next = reading.await.map_err(|error| Failure::internal(format!("the restore broke off: {error}")))??;
    }
    let (restore, replace) = (steps.restore.clone(), wanted.replace);
    let merge = users.clone().filter(|_| wanted.users).map(|access| Write::Access(AccessStep::Merge(access)));
    let show = Write::Restore(match users {
        Some(access) => RestoreStep::ShowAll { restore, tables, replace, access },
        None => RestoreStep::Show { restore, tables, whole, replace },
    });
    // If the key was used before, the tables exist already, and these are removed.
    steps.tidy = key.is_some();
    let key = key.unwrap_or_else(|| steps.key());
    let merge_key = IdempotencyKey { key: format!("{}#users", key.key), digest: key.digest };
    let shown = app.group.propose(&steps.actor, show, Some(key), Instant::now() + STEP_TIME).await;
    steps.tidy |= shown.is_err();
    let Applied { revision, effect } = shown?;
    if whole {
        tracing::warn!("all tables of a backup were restored: the history begins anew after revision {revision}");
    }
    let mut with_users = matches!(effect, Effect::Inserted(_));
    if let Some(merge) = merge.filter(|_| !with_users) {
        let merged = app.group.propose(&steps.actor, merge, Some(merge_key), Instant::now() + STEP_TIME).await;
        merged.map_err(|failure| {
            let message = format!("the tables were restored, but not the users: {}", failure.message);
            Failure { message, ..failure }.unknown()
        })?;
        with_users = true;
    }
    Ok(Shown { revision, with_users, expired: steps.expired })
}

/// The steps of a restore. Dropped before the last step, it removes the hidden tables.
struct Steps {
    group: Group,
    /// Who restores.
    actor: Actor,
    restore: String,
    number: u64,
    tidy: bool,
    /// The number of rows so far that have already expired.
    expired: u64,
}

impl Steps {
    /// The idempotency key of the next step: each takes effect once, even across a change of leader.
    fn key(&mut self) -> IdempotencyKey {
        self.number += 1;
        IdempotencyKey { key: format!("{}#{}", self.restore, self.number), digest: 0 }
    }

    async fn take(&mut self, step: RestoreStep) -> Result<u64, Failure> {
        let key = self.key();
        let Applied { revision, .. } =
            self.group.propose(&self.actor, Write::Restore(step), Some(key), Instant::now() + STEP_TIME).await?;
        Ok(revision)
    }

    /// Writes a part of the backup to a hidden table.
    async fn put(&mut self, part: Held, wanted: &Wanted, revision: u64) -> Result<(), Failure> {
        let name = part.table().and_then(|table| wanted.name(&table.name)).map(String::from);
        let Some(name) = name else { return Ok(()) };
        if let (Held::Rows(table, rows), false) = (&part, wanted.no_ttl) {
            let now_ms = self.group.leaders_time_ms();
            self.expired += rows.iter().filter(|(_, values)| table.is_expired(values, now_ms)).count() as u64;
        }
        let Some(mut step) = part.step(&self.restore, &name, revision) else { return Ok(()) };
        if let (RestoreStep::Finish { ttl, .. }, true) = (&mut step, wanted.no_ttl) {
            *ttl = None;
        }
        self.take(step).await.map(drop)
    }
}

impl Drop for Steps {
    fn drop(&mut self) {
        if self.tidy {
            let (group, restore) = (self.group.clone(), std::mem::take(&mut self.restore));
            tokio::spawn(async move {
                let write = Write::Restore(RestoreStep::Abandon { restore });
                // If this fails, the leader removes it after a while.
                let _ = group.propose(&Actor::Trusted, write, None, Instant::now() + STEP_TIME).await;
            });
        }
    }
}

/// The checked backup file, which is read a second time.
struct Source {
    file: Scratch,
    at: u64,
    reader: Reader,
}

impl Source {
    /// The next parts, and the source for the rest; `None` at the end.
    async fn next(mut self) -> Result<Option<(Source, Vec<Held>)>, Failure> {
        blocking(move || {
            let piece = self.file.read(self.at, READ_SIZE);
            let piece =
                piece.map_err(|error| Failure::internal(format!("the backup cannot be read again: {error}")))?;
            if piece.is_empty() {
                return Ok(None);
            }
            self.at += piece.len() as u64;
            let held = self.reader.take(&piece).map_err(|bad: BadBackup| Failure::internal(bad.to_string()))?;
            Ok(Some((self, held)))
        })
        .await
    }
}

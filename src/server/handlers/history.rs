//! Requests about the past: the changes of a table, the versions of a row, the limits of the history, and tables as of
//! a moment.

use std::collections::BTreeMap;

use warp::reply::Response;

use super::read::{framed, view};
use crate::model::{Changed, Code, Failure, RowKey, SECOND_EDITION, SchemaChange, Write, utc_ms};
use crate::protocol::{
    Command, CommandList, HistoryInfo, Moment, parse_history_limits, parse_sql, span_text, write_version,
};
use crate::replication::ReadWant;
use crate::server::app::App;
use crate::server::query::time_slice::{blocking, in_time, unreadable};
use crate::server::reply::{at_revision, encoded, json};
use crate::server::request::{RequestContext, bad};
use crate::store::{PastScope, StoreError, VersionCursor, View};

/// The default number of commands or versions.
const DEFAULT_LIMIT: u64 = 100;
const MAX_LIMIT: u64 = 1_000;

/// A page of versions ends after this many bytes.
const PAGE_BYTES: usize = 4 << 20;

/// How many of the last bytes of the history are searched first; each further search covers four times as many.
const FIRST_SEARCH_BYTES: u64 = 1 << 20;

fn limit(ask: &RequestContext) -> Result<u64, Failure> {
    match ask.params.number("limit")? {
        Some(0) => Err(bad("parameter \"limit\" must be at least 1")),
        limit => Ok(limit.unwrap_or(DEFAULT_LIMIT).min(MAX_LIMIT)),
    }
}

/// Refuses a request about the past while the cluster keeps no history.
///
/// # Errors
/// `needs_upgrade` in edition 1.
pub(super) async fn needs_history(app: &App, ask: &RequestContext) -> Result<(), Failure> {
    app.group.await_edition(SECOND_EDITION, ask.deadline).await
}

/// The revision of a moment, in `view`.
///
/// # Errors
/// `bad_request` for a revision that does not exist yet; `compacted` for a time before the history.
pub(super) fn revision_of(app: &App, view: &View, moment: &str) -> Result<u64, Failure> {
    let moment = Moment::parse(moment)?;
    let now_ms = app.group.leaders_time_ms();
    let Some(at_ms) = moment.time(now_ms) else {
        return match moment {
            Moment::Revision(revision) if revision <= view.revision() => Ok(revision),
            _ => Err(bad(format!("the last revision is {}: this one does not exist yet", view.revision()))),
        };
    };
    let found = view.revision_at(at_ms, now_ms).map_err(unreadable(&app.group))?;
    found.ok_or_else(|| {
        let oldest = view.history().map_or(view.revision(), |history| history.oldest);
        Failure::new(Code::Compacted, "the history does not reach back to that time")
            .hint(format!("it begins after revision {oldest}; a backup may have it: ddb restore --table"))
    })
}

/// Refuses who may not read a table, whether it exists or not.
///
/// # Errors
/// `forbidden`.
fn check_readable(view: &View, table: &str) -> Result<(), Failure> {
    match view.table(table) {
        Err(failure) if failure.code == Code::Forbidden => Err(failure),
        _ => Ok(()),
    }
}

/// The tables as of the requested moment.
pub(super) async fn past(app: &App, ask: &RequestContext, view: View, moment: &str) -> Result<View, Failure> {
    needs_history(app, ask).await?;
    if !ask.table.is_empty() {
        check_readable(&view, &ask.table)?;
    }
    let revision = revision_of(app, &view, moment)?;
    let (group, name) = (app.group.clone(), ask.table.clone());
    let (scope, reserve) = (past_scope(ask, &view)?, app.answers.reserver());
    let past = blocking(move || view.at(revision, &scope, reserve).map_err(unreadable(&group))?).await?;
    if !name.is_empty() && past.table(&name).is_err() {
        let message = format!("table \"{name}\" does not exist as of revision {revision}");
        let hint =
            "tables that were dropped or replaced since are not available; a backup may have it: ddb restore --table";
        return Err(Failure::new(Code::TableNotFound, message).hint(hint));
    }
    Ok(past)
}

/// The rows that a request may read.
fn past_scope(ask: &RequestContext, view: &View) -> Result<PastScope, Failure> {
    if ask.table.is_empty() {
        let query = match ask.params.get("query") {
            Some(query) => query.into(),
            None => parse_sql(&ask.body)?.0.text,
        };
        let words = query.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        return Ok(PastScope::Named(words.map(str::to_ascii_lowercase).collect()));
    }
    let table = view.table(&ask.table).ok().filter(|_| !ask.row_id.is_empty());
    Ok(match table.and_then(|table| RowKey::new(&table, &ask.row_id).ok()) {
        Some(key) => PastScope::Row(ask.table.clone(), key),
        None => PastScope::Table(ask.table.clone()),
    })
}

/// `GET /v1/tables/{table}/history?since=&limit=&cursor=`.
pub(in crate::server) async fn commands(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let limit = limit(&ask)?;
    let before = ask.params.number("cursor")?.unwrap_or(u64::MAX);
    needs_history(app, &ask).await?;
    let view = view(app, &ask).await?;
    let revision = view.revision();
    view.table(&ask.table)?;
    let hidden = view.unreadable_through(0, |table| table == ask.table).map_err(unreadable(&app.group))?;
    // The table that a revision restored has replaced the one that it dropped.
    let oldest = hidden.map_or(view.oldest(), |dropped| dropped - 1);
    let since = ask.params.get("since").map(|since| revision_of(app, &view, since)).transpose()?;
    let (group, name) = (app.group.clone(), ask.table.clone());
    let from = since.unwrap_or(oldest).max(oldest);
    let (mut commands, whole) =
        blocking(move || last_commands(&view, &name, (oldest, from), before, limit + 1).map_err(unreadable(&group)))
            .await?;
    let more = commands.len() as u64 > limit;
    commands.truncate(limit as usize);
    let cursor = commands.last().filter(|_| more).map(|last| last.revision.to_string());
    let complete = whole && oldest == 0;
    Ok(framed(&ask, encoded(200, &CommandList { commands, cursor, complete, revision })?, revision))
}

/// The last commands after `from` and before `before`, newest first, and whether all of the available history was
/// searched.
fn last_commands(
    view: &View,
    table: &str,
    (oldest, from): (u64, u64),
    before: u64,
    most: u64,
) -> Result<(Vec<Command>, bool), StoreError> {
    let mut look = FIRST_SEARCH_BYTES;
    loop {
        let start = view.revision_before_last(look)?.unwrap_or(from).max(from);
        let mut found: BTreeMap<(u64, Option<String>), Command> = BTreeMap::new();
        let name = table.to_string();
        for revision in view.changes(start, move |table| table == name)? {
            let revision = revision?;
            // A command that began earlier may have changed rows there, unless that is no longer in the history.
            let is_earlier = revision.command <= start && start > oldest;
            if revision.changes.is_empty() || revision.command >= before || is_earlier {
                continue;
            }
            let by = Some(revision.by).filter(|by| !by.is_empty());
            let key = (revision.command, by.clone());
            let new =
                || Command { revision: revision.command, time: utc_ms(revision.at_ms), by, op: String::new(), rows: 0 };
            let command = found.entry(key).or_insert_with(new);
            for change in &revision.changes {
                let op = operation(change);
                if command.op.is_empty() || op == "replace" {
                    command.op = op.into();
                } else if command.op != op && command.op != "replace" {
                    command.op = "change".into();
                }
                command.rows += u64::from(matches!(change, Changed::Row(_)));
            }
        }
        if found.len() as u64 >= most || start == from {
            return Ok((found.into_values().rev().take(most as usize).collect(), start == from));
        }
        look *= 4;
    }
}

fn operation(change: &Changed) -> &'static str {
    match change {
        Changed::Row(row) if row.expired => "expire",
        Changed::Row(row) => match (&row.before, &row.after) {
            (None, _) => "insert",
            (_, None) => "delete",
            _ => "update",
        },
        Changed::Schema(_, SchemaChange::Created) => "create",
        Changed::Schema(_, SchemaChange::Altered) => "alter",
        Changed::Schema(_, SchemaChange::Dropped) => "drop",
        Changed::Schema(_, SchemaChange::Replaced) => "replace",
    }
}

/// `GET /v1/tables/{table}/rows/{id}/history?since=&limit=&cursor=`.
pub(in crate::server) async fn versions(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let limit = limit(&ask)?;
    let before = ask.params.get("cursor").map(version_cursor).transpose()?;
    needs_history(app, &ask).await?;
    let view = view(app, &ask).await?;
    let (revision, table) = (view.revision(), view.table(&ask.table)?);
    let key = RowKey::new(&table, &ask.row_id)?;
    let since = ask.params.get("since").map(|since| revision_of(app, &view, since)).transpose()?;
    let is_part = since.is_some() || before.is_some();
    let (group, deadline) = (app.group.clone(), ask.deadline);
    app.answers.check()?;
    let body = blocking(move || {
        let mut out = b"{\"versions\":[".to_vec();
        let mut versions = view.versions(&table, &key, before).map_err(unreadable(&group))?;
        let (mut count, mut last, mut has_more) = (0, None, true);
        while count < limit
            && out.len() < PAGE_BYTES
            && let Some(version) = versions.next().transpose().map_err(unreadable(&group))?
        {
            in_time(deadline)?;
            if since.is_some_and(|since| version.revision <= since) {
                has_more = false;
                break;
            }
            if count > 0 {
                out.push(b',');
            }
            let op = match (&version.row, version.had_before) {
                (None, _) => "delete",
                (_, false) => "insert",
                _ => "update",
            };
            write_version(&mut out, version.revision, &utc_ms(version.at_ms), op, &version.table, version.row.as_ref());
            (count, last) = (count + 1, Some(version.revision));
        }
        let cursor = match (last.filter(|_| has_more && versions.has_more()), versions.last_deletion()) {
            (None, _) => "null".into(),
            (Some(last), 0) => format!("\"{last}\""),
            (Some(last), deleted) => format!("\"{last}.{deleted}\""),
        };
        let complete = !versions.is_cut;
        out.extend_from_slice(
            format!("],\"cursor\":{cursor},\"complete\":{complete},\"revision\":{revision}}}").as_bytes(),
        );
        Ok((count > 0 || is_part).then_some(out))
    })
    .await?;
    let Some(body) = body else {
        let shown = ask.row_id.escape_debug();
        return Err(Failure::new(Code::RowNotFound, format!("the history has no version of row \"{shown}\"")));
    };
    Ok(framed(&ask, app.answers.json(body)?, revision))
}

/// Parses `REVISION`, or `REVISION.DELETION`.
fn version_cursor(text: &str) -> Result<VersionCursor, Failure> {
    let number = |text: &str| text.parse().map_err(|_| bad("parameter \"cursor\" is not one that a page ended with"));
    let (revision, deleted) =
        text.split_once('.').map_or((text, None), |(revision, deleted)| (revision, Some(deleted)));
    Ok(VersionCursor { revision: number(revision)?, deleted: deleted.map(number).transpose()? })
}

/// `GET /v1/history?at=`.
pub(in crate::server) async fn info(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    needs_history(app, &ask).await?;
    let view = app.group.read(&ask.by, ask.params.want, ask.deadline).await?;
    let revision = match ask.params.get("at") {
        Some(moment) => revision_of(app, &view, moment)?,
        None => view.revision(),
    };
    let (group, limits) = (app.group.clone(), view.history().map(|history| history.limits).unwrap_or_default());
    let info = blocking(move || {
        let oldest = view.history().map_or(view.revision(), |history| history.oldest);
        let size = view.history_size().map_err(unreadable(&group))?;
        let at_ms = view.time_of(revision).map_err(unreadable(&group))?;
        let identity = view.last_change_time(revision).map_err(unreadable(&group))?.map(utc_ms);
        Ok(HistoryInfo { identity, ..HistoryInfo::new(limits, oldest, size.since_ms, size.bytes).at(revision, at_ms) })
    });
    Ok(framed(&ask, encoded(200, &info.await?)?, revision))
}

/// `PUT /v1/history`.
pub(in crate::server) async fn limit_history(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let view = app.group.read(&ask.by, ReadWant::default(), ask.deadline).await?;
    let now = view.history().map(|history| history.limits).unwrap_or_default();
    let limits = parse_history_limits(&ask.body, now)?;
    let write = Write::LimitHistory(limits);
    let key = ask.key(&write)?;
    let revision = app.propose(&ask, write, key, ask.deadline).await?.revision;
    let (keep, mb) = (span_text(limits.keep_ms), limits.max_bytes >> 20);
    let body = format!("{{\"keep\":\"{keep}\",\"max_mb\":{mb},\"revision\":{revision}}}");
    Ok(at_revision(json(200, body), revision))
}

//! The history: the commands that changed a table, the versions of a row, and how much of it is kept.

use std::collections::BTreeMap;

use bytes::Bytes;
use tokio::time::{Duration, Instant};

use crate::request::{Destination, RequestOptions, Revisioned, check_deadline, read_error};
use crate::session::Session;
use ddb_model::{Changed, Code, Failure, HeaderField, HistoryLimits, RowChange, SchemaChange, Table, Write, utc_ms};
use ddb_protocol::{Command, CommandList, HistoryInfo, write_version};
use ddb_store::Version;
use ddb_store::{StoreError, VersionCursor, VersionQuery, View};

/// A page of versions ends after this many bytes.
const PAGE_BYTES: usize = 4 << 20;

/// How many of the last bytes of the history are searched first; each further search covers four times as many.
const FIRST_SEARCH_BYTES: u64 = 1 << 20;

/// How long a scan of the history waits for its turn.
const MAX_SCAN_WAIT: Duration = Duration::from_secs(20);

/// A page of the history, newest first.
pub struct PageRequest<'a, Cursor> {
    /// The revision or time after which entries are listed.
    pub since: Option<&'a str>,
    /// The most entries of the page.
    pub limit: u64,
    /// Where the previous page ended.
    pub cursor: Option<Cursor>,
}

impl Session {
    /// The commands that changed a table.
    #[crate::boxed]
    pub async fn table_history(
        &self,
        table: &str,
        page: PageRequest<'_, u64>,
        options: &RequestOptions<'_>,
    ) -> Result<CommandList, Failure> {
        self.require_history(options.deadline).await?;
        let mut list = if self.destination() == Destination::Scattered {
            self.list_scattered_commands(table, &page, options).await?
        } else {
            let view = self.read(self.consistency, options.deadline).await?;
            if let Err(failure) = view.table(table) {
                return Err(self.suggest_undo(&view, table, 0, failure).await);
            }
            let since = page.since.map(|since| self.revision_of(&view, since)).transpose()?;
            self.list_commands(view, Some(table), since, (page.limit, page.cursor)).await?
        };
        end_page(&mut list, page.limit);
        Ok(list)
    }

    /// The commands of a page in one view, and one more if there is any. Without a table, those of all that the
    /// client may read.
    pub(crate) async fn list_commands(
        &self,
        view: View,
        table: Option<&str>,
        since: Option<u64>,
        (limit, cursor): (u64, Option<u64>),
    ) -> Result<CommandList, Failure> {
        let group = self.group().clone();
        let name = table.map(String::from);
        self.read_history(Instant::now() + MAX_SCAN_WAIT, move || {
            let table = name.as_deref();
            let hidden = view
                .unreadable_through(0, |name| table.map_or_else(|| view.may_see(name), |table| name == table))
                .map_err(read_error(&group))?;
            // The table that a revision restored has replaced the one that it dropped.
            let oldest =
                hidden.map_or(view.oldest(), |dropped| dropped - 1).max(table.map_or(0, |table| view.moved_at(table)));
            let from = since.unwrap_or(oldest).max(oldest);
            let before = cursor.unwrap_or(u64::MAX);
            let (commands, is_whole) =
                last_commands(&view, table, (oldest, from), before, limit + 1).map_err(read_error(&group))?;
            Ok(CommandList { commands, cursor: None, complete: is_whole && oldest == 0, revision: view.revision() })
        })
        .await
    }

    /// The versions of a row, as JSON.
    #[crate::boxed]
    pub async fn row_history(
        &self,
        table: &str,
        (row_id, by_key): (&str, bool),
        PageRequest { since, limit, cursor }: PageRequest<'_, &str>,
        deadline: Instant,
    ) -> Result<Revisioned<Bytes>, Failure> {
        let before = cursor.map(version_cursor).transpose()?;
        self.require_history(deadline).await?;
        let view = self.read(self.consistency, deadline).await?;
        let (revision, table) = (view.revision(), view.table(table)?);
        let since = since.map(|since| self.revision_of(&view, since)).transpose()?;
        let (group, is_part) = (self.group().clone(), since.is_some() || before.is_some());
        self.service.node.answers.check()?;
        let row_id = row_id.to_string();
        let read = self.read_history(deadline, move || {
            let failed = read_error(&group);
            let goes_on = &|| Instant::now() < deadline;
            let kind = if by_key { ddb_store::KeyKind::PrimaryKey } else { ddb_store::KeyKind::RowId };
            let spellings = view.key_spellings(&table, &row_id, kind).map_err(&failed)?;
            let query = |row_id| VersionQuery { row_id, by_key, cursor: before, limit: limit as usize, goes_on };
            let mut history = view.row_history(&table, query(row_id.as_str())).map_err(&failed)?;
            for other in &spellings[1..] {
                if !history.as_ref().is_ok_and(|history| history.has_more()) {
                    history = view.row_history(&table, query(other.as_str())).map_err(&failed)?;
                }
            }
            let mut history = history?;
            check_deadline(deadline)?;
            if !history.has_more() {
                let holder = || view.resolve_key(&table, &table.normalize_key(&row_id)).map_err(&failed);
                if by_key && before.is_none() && holder()??.is_none() {
                    let message = format!("the history has no row with {}", table.describe_key(&row_id));
                    return Err(Failure::new(Code::RowNotFound, message));
                } else if !is_part {
                    let message = format!("the history has no version of row \"{}\"", row_id.escape_debug());
                    return Err(Failure::new(Code::RowNotFound, message));
                }
            }
            let mut out = b"{\"versions\":[".to_vec();
            let versions = std::iter::from_fn(|| history.next_version().map_err(&failed).transpose());
            let cursor = match write_versions(&mut out, versions, (since, limit), deadline)?
                .filter(|_| history.has_more())
            {
                None => "null".into(),
                Some(VersionCursor { revision, deleted: Some(deleted @ 1..) }) => format!("\"{revision}.{deleted}\""),
                Some(VersionCursor { revision, .. }) => format!("\"{revision}\""),
            };
            let complete = !history.is_cut();
            out.extend_from_slice(
                format!("],\"cursor\":{cursor},\"complete\":{complete},\"revision\":{revision}}}").as_bytes(),
            );
            Ok(out)
        });
        Ok(Revisioned { value: self.hold(read.await?)?, revision })
    }

    /// The size and the limits of the history, and the revision and time of the moment in `options`.
    #[crate::boxed]
    pub async fn history_info(&self, options: &RequestOptions<'_>) -> Result<Revisioned<HistoryInfo>, Failure> {
        self.require_history(options.deadline).await?;
        self.catch_up_to_moment(options).await?;
        let view = self.read(self.consistency, options.deadline).await?;
        let revision = options.as_of.map_or(Ok(view.revision()), |moment| self.revision_of(&view, moment))?;
        let (group, limits) = (self.group().clone(), view.history().map(|history| history.limits).unwrap_or_default());
        let info = self.read_history(options.deadline, move || {
            let oldest = view.history().map_or(view.revision(), |history| history.oldest);
            let size = view.history_size().map_err(read_error(&group))?;
            let at_ms = view.time_of(revision).map_err(read_error(&group))?;
            let identity = view.last_change_time(revision).map_err(read_error(&group))?.map(utc_ms);
            let mut info = HistoryInfo::new(limits, oldest, size.since_ms, size.bytes).at(revision, at_ms);
            info.identity = identity;
            Ok(info)
        });
        let mut info = info.await?;
        info.sharded_now_ms = self.sharded_now_ms();
        Ok(Revisioned { value: info, revision })
    }

    /// Changes how much history is kept.
    pub async fn limit_history(
        &self,
        change: impl FnOnce(HistoryLimits) -> Result<HistoryLimits, Failure>,
        options: &RequestOptions<'_>,
    ) -> Result<Revisioned<HistoryLimits>, Failure> {
        let view = self.read_latest(options.deadline).await?;
        let limits = change(view.history().map(|history| history.limits).unwrap_or_default())?;
        Ok(Revisioned { value: limits, revision: self.write(Write::LimitHistory(limits), options).await?.revision })
    }
}

/// Appends a page of versions. Returns the cursor after the last one, unless `since` has ended the list.
fn write_versions(
    out: &mut Vec<u8>,
    mut versions: impl Iterator<Item = Result<(Version, VersionCursor), Failure>>,
    (since, limit): (Option<u64>, u64),
    deadline: Instant,
) -> Result<Option<VersionCursor>, Failure> {
    let (mut count, mut last) = (0, None);
    while count < limit
        && out.len() < PAGE_BYTES
        && let Some((version, cursor)) = versions.next().transpose()?
    {
        check_deadline(deadline)?;
        if since.is_some_and(|since| version.revision <= since) {
            return Ok(None);
        }
        if count > 0 {
            out.push(b',');
        }
        let op = match (&version.row, version.had_before) {
            (None, _) => "delete",
            (_, false) => "insert",
            _ => "update",
        };
        write_version(out, version.revision, &utc_ms(version.at_ms), op, &version.table, version.row.as_ref());
        (count, last) = (count + 1, Some(cursor));
    }
    Ok(last)
}

/// The last commands after `from` and before `before`, newest first, and whether all of the available history was
/// searched, and open to the reader.
fn last_commands(
    view: &View,
    table: Option<&str>,
    (oldest, from): (u64, u64),
    before: u64,
    limit: u64,
) -> Result<(Vec<Command>, bool), StoreError> {
    let (mut search_bytes, is_first_shard) =
        (FIRST_SEARCH_BYTES, table.is_none_or(|table| view.distribution(table).first() == view.shard_id()));
    let current = table.and_then(|name| view.table(name).ok());
    let former_names = current.as_ref().map(|table| view.former_names(table)).transpose()?.unwrap_or_default();
    let end = current.map_or(u64::MAX, |table| view.last_change(&table));
    let is_listed = |own: &Table| {
        table.is_none_or(|name| name == own.name)
            || former_names.iter().any(|(id, name)| *id == own.id && *name == own.name)
    };
    let (rights, mut has_hidden) = (view.readable_past()?, false);
    loop {
        let start = view.revision_before_last(search_bytes)?.unwrap_or(from).max(from);
        let mut found: BTreeMap<(u64, Option<String>), Command> = BTreeMap::new();
        let names: Vec<String> =
            former_names.iter().map(|(_, name)| name.clone()).chain(table.map(String::from)).collect();
        let reader = view.clone();
        let is_wanted = move |table: &str| {
            if names.is_empty() { reader.may_see(table) } else { names.iter().any(|name| name == table) }
        };
        let mut revisions = view.changes(start, is_wanted)?.without_values();
        while let Some(mut revision) = revisions.next().transpose()? {
            // A rename also redefines the children of its table, but scripts expect only its two names.
            let has_schema_change = revision.changes.iter().any(|change| matches!(change, Changed::Schema(..)));
            let redefined = if table.is_none() && !has_schema_change { revisions.redefined() } else { &[] };
            if revision.revision > end {
                break;
            }
            let renamed = renamed_tables(&revision.changes);
            revision.changes.retain(|change| is_listed(table_of(change)));
            let is_open = |name: &str| rights.has(name, revision.revision);
            has_hidden |= revision.changes.extract_if(.., |change| !is_open(&table_of(change).name)).count() > 0;
            let redefined: Vec<_> = redefined.iter().filter(|name| is_open(name)).collect();
            // A command that began earlier may have changed rows there, unless that is no longer in the history.
            let is_earlier = revision.command <= start && start > oldest;
            // Each shard of a hashed table has changed its schema, and the first one tells that.
            let is_told =
                !is_first_shard && revision.changes.iter().all(|change| matches!(change, Changed::Schema(..)));
            let is_empty = revision.changes.is_empty() && redefined.is_empty();
            if is_empty || revision.command >= before || is_earlier || is_told {
                continue;
            }
            let by = Some(revision.by).filter(|by| !by.is_empty());
            let key = (revision.command, by.clone());
            let new = || Command {
                revision: revision.command,
                time: utc_ms(revision.at_ms),
                by,
                op: String::new(),
                rows: 0,
                tables: Vec::new(),
            };
            let command = found.entry(key).or_insert_with(new);
            for change in &revision.changes {
                add_changes(command, operation(change, &renamed), u64::from(matches!(change, Changed::Row(_))));
                if table.is_none() {
                    add_table(command, &table_of(change).name);
                }
            }
            for name in &redefined {
                add_table(command, HeaderField::stored_in(name).map_or(name, |field| field.pragma()));
            }
            if found.len() as u64 > limit {
                found.pop_first();
            }
        }
        if found.len() as u64 >= limit || start == from {
            found.values_mut().filter(|command| command.op.is_empty()).for_each(|command| command.op = "alter".into());
            return Ok((found.into_values().rev().collect(), start == from && !has_hidden));
        }
        search_bytes *= 4;
    }
}

fn table_of(change: &Changed) -> &Table {
    let (Changed::Row(RowChange { table, .. }) | Changed::Schema(table, _)) = change;
    table
}

/// Cuts a list to a page, and gives it a cursor if there is more.
pub(super) fn end_page(list: &mut CommandList, limit: u64) {
    let has_more = list.commands.len() as u64 > limit;
    list.commands.truncate(limit as usize);
    list.cursor = list.commands.last().filter(|_| has_more).map(|last| last.revision.to_string());
}

fn add_table(command: &mut Command, name: &str) {
    if let Err(at) = command.tables.binary_search_by(|own| own.as_str().cmp(name)) {
        command.tables.insert(at, name.into());
    }
}

/// Merges the lists of several shards, which are JSON.
pub(crate) fn merge_commands(lists: &[String], revision: u64) -> Result<CommandList, Failure> {
    let (mut all, mut complete) = (BTreeMap::<(u64, Option<String>), Command>::new(), true);
    for json in lists {
        let list: CommandList = ddb_protocol::decode(json.as_bytes())?;
        complete &= list.complete;
        for own in list.commands {
            let command = all.entry((own.revision, own.by.clone()));
            let command = command.or_insert_with(|| Command { op: String::new(), rows: 0, ..own.clone() });
            add_changes(command, &own.op, own.rows);
            own.tables.iter().for_each(|table| add_table(command, table));
            command.time = own.time.min(command.time.clone());
        }
    }
    Ok(CommandList { commands: all.into_values().rev().collect(), cursor: None, complete, revision })
}

/// Counts further changes of a command.
fn add_changes(command: &mut Command, op: &str, rows: u64) {
    if command.op.is_empty() || op == "replace" {
        command.op = op.into();
    } else if command.op != op && command.op != "replace" {
        command.op = "change".into();
    }
    command.rows += rows;
}

/// The ids of the tables that a revision renames, unless they take the place of another table. A rename is logged as a
/// drop and a replacement with the same id.
fn renamed_tables(changes: &[Changed]) -> Vec<u32> {
    let tables = |wanted: SchemaChange| {
        changes.iter().filter(move |change| matches!(change, Changed::Schema(_, kind) if *kind == wanted)).map(table_of)
    };
    let dropped: Vec<&Table> = tables(SchemaChange::Dropped).collect();
    tables(SchemaChange::Replaced)
        .filter(|new| dropped.iter().any(|old| old.id == new.id) && dropped.iter().all(|old| old.name != new.name))
        .map(|new| new.id)
        .collect()
}

fn operation(change: &Changed, renamed: &[u32]) -> &'static str {
    match change {
        Changed::Schema(table, SchemaChange::Dropped | SchemaChange::Replaced) if renamed.contains(&table.id) => {
            "rename"
        }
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

/// Parses `REVISION`, or `REVISION.DELETION`.
fn version_cursor(text: &str) -> Result<VersionCursor, Failure> {
    let invalid = |_| Failure::new(Code::BadRequest, "parameter \"cursor\" is not one that a page ended with");
    let number = |text: &str| text.parse().map_err(invalid);
    let (revision, deleted) =
        text.split_once('.').map_or((text, None), |(revision, deleted)| (revision, Some(deleted)));
    Ok(VersionCursor { revision: number(revision)?, deleted: deleted.map(number).transpose()? })
}

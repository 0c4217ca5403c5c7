//! The calls by which a feed reads the changes of a shard, and their answers. A shard keeps nothing for a watcher.

use std::collections::btree_map::{BTreeMap, Entry};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, timeout, timeout_at};

use super::read_changes::{End, compacted, encode_changes};
use super::rights::check_readable;
use super::rows::Rows;
use super::selection::Selection;
use super::shared::unreadable;
use super::wake_watchers::Feeds;
use ddb_memory::scaled;
use ddb_model::{Actor, Failure, Level, Need, Requester, ShardMap, Table, TableRight};
use ddb_mutants::{Mutant, on};
use ddb_replication::{Group, ReadWant};
use ddb_shards::{Call, Chunks, Raise, Shards, calls, is_batch_of, serve, serve_batch};
use ddb_store::{StoreError, View, decode_schema, encode_schema};

/// How long a shard waits for a new revision before it answers.
pub(super) const LONG_POLL: Duration = Duration::from_secs(1);

/// A batch of reads is answered once it has this many bytes of lines, or has taken this long.
const BATCH_BYTES: usize = 4 << 20;
const BATCH_TIME: Duration = Duration::from_millis(50);

calls! {
    /// Checks a selection of tables in this shard, and finds a revision or a time in its history.
    pub(crate) OpenFeed = "open-feed" { selection: Selection, actor: Actor, since: Option<u64>, since_ms: Option<u64>, is_stale: bool } -> Opened;
    /// Asks for changes, in a batch and without waiting. `None` means that the batch was full, and the caller asks again.
    pub(crate) ReadReady = "ready-changes" { read: ReadChanges } -> Option<Changes>;
    /// Asks for the revision of a shard, once that is above `after` or `LONG_POLL` has passed.
    pub(crate) AwaitRevision = "await-revision" { after: u64 } -> u64;
    /// Begins to read the selected rows of a snapshot as lines.
    pub(crate) OpenRows = "open-rows" { token: u64, selection: Selection, is_first: bool } -> ();
}

/// Asks for the changes after a revision.
#[derive(Serialize, Deserialize)]
pub(crate) struct ReadChanges {
    pub(super) selection: Selection,
    pub(super) anchor: Option<Bytes>,
    pub(super) after: u64,
    /// That of the caller's map.
    pub(super) layout: u64,
    /// The shard first skips to this revision.
    pub(super) raise_to: u64,
    /// If the shard has had a table before, it checks that this actor could read that one.
    pub(super) reader: Option<Actor>,
    pub(super) max_bytes: usize,
}

/// Where a feed can begin in a shard.
#[derive(Serialize, Deserialize)]
pub(crate) struct Opened {
    pub(super) revision: u64,
    /// The last revision up to the time; `None` if that is before the history.
    pub(super) at_time: Option<u64>,
    /// The revision after which the reader's history begins.
    pub(super) oldest: u64,
    /// The schema that the filters refer to, with the table's first id.
    pub(super) anchor: Option<Bytes>,
}

/// The changes of one shard.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Changes {
    /// That of the shard's map. If it is newer than the caller's, the rest is empty.
    pub(super) layout: u64,
    /// The selection has no other change up to this revision, neither here nor wherever its tables move next.
    pub(super) through: u64,
    /// The lines, each with its revision.
    pub(super) lines: Vec<(u64, Bytes)>,
    /// Why the feed ends after them, if it does.
    pub(super) end: Option<End>,
    /// The size of the next lines, if they were left out because it is above `max_bytes`.
    pub(super) needed_bytes: usize,
}

/// The last revision that has changed which shards a selection needs.
pub(super) fn layout(map: &ShardMap, selection: &Selection) -> u64 {
    let epochs = selection.tables.iter().map(|name| map.placement(name).epoch).max();
    epochs.or(map.shards.values().map(|shard| shard.changed).max()).unwrap_or(0)
}

/// Whether a call waits for changes, so that its duration does not make it slow.
pub fn is_long_poll(name: &str) -> bool {
    name == AwaitRevision::NAME
}

/// The encoded reply to a call; `None` if it is none of a feed.
#[crate::boxed]
pub async fn answer_call(
    (shards, feeds): (&Shards, &Feeds),
    name: &str,
    body: &[u8],
    deadline: Instant,
) -> Option<Result<Vec<u8>, Failure>> {
    let open_rows = async |OpenRows { token, selection, is_first }| {
        let open = move |view: View| {
            Ok((
                Box::new(
                    Rows::new(
                        if is_left_out(&view, &selection) { view.without_rows().map_err(unreadable)? } else { view },
                        &selection,
                    )?
                    .into_lines(selection, is_first),
                ) as Chunks,
                (),
            ))
        };
        shards.open_view(token, open).await
    };
    Some(match name {
        OpenFeed::NAME => serve(body, |call| open(&feeds.group, call, deadline)).await,
        OpenRows::NAME => serve::<OpenRows, _>(body, open_rows).await,
        AwaitRevision::NAME => serve(body, |AwaitRevision { after }| await_revision(&feeds.group, after)).await,
        _ if is_batch_of::<ReadReady>(name) => serve_batch(body, |calls| read_batch(shards, feeds, calls)).await,
        _ if is_batch_of::<OpenFeed>(name) => {
            let open = |(call, deadline)| open(&feeds.group, call, deadline);
            serve_batch::<OpenFeed, _>(body, async |calls| Ok(join_all(calls.into_iter().map(open)).await)).await
        }
        _ if is_batch_of::<Raise>(name) => {
            let raise = |(Raise { to }, deadline)| shards.raise(to, deadline);
            serve_batch::<Raise, _>(body, async |calls| Ok(join_all(calls.into_iter().map(raise)).await)).await
        }
        _ => return None,
    })
}

/// Whether a selection is limited to another shard.
fn is_left_out(view: &View, selection: &Selection) -> bool {
    selection.shard.zip(view.shard()).is_some_and(|(wanted, local)| wanted != local.id)
}

fn with_id(table: &Table, id: u32) -> Table {
    let mut table = table.clone();
    table.id = id;
    table
}

pub(super) async fn open(group: &Group, call: OpenFeed, deadline: Instant) -> Result<Opened, Failure> {
    let OpenFeed { mut selection, actor, since, since_ms, is_stale } = call;
    let want = ReadWant { level: if is_stale { Level::Stale } else { Level::Linearizable }, min_revision: None };
    let view = group.read(&Requester { actor, trial: None }, want, deadline).await?;
    if selection.tables.is_empty() {
        view.check(Need::Table(TableRight::Read, "%"))?;
    }
    view.check_served(&selection.tables, u64::MAX)?;
    selection.resolve(&view)?;
    let at_time = since_ms.map(|at_ms| view.revision_at(at_ms, group.leaders_time_ms())).transpose();
    let at_time = at_time.map_err(unreadable)?.flatten();
    let hidden = since.or(at_time).map(|after| view.unreadable_through(after, |table| selection.has(table)));
    let oldest = hidden.transpose().map_err(unreadable)?.flatten().unwrap_or(view.oldest());
    // The caller refuses a revision before `oldest`, but may move a time there.
    if let Some(after) = since.filter(|since| *since >= oldest).or(at_time.map(|after| after.max(oldest))) {
        check_readable(group, &view, &selection, after).await?;
    }
    let anchor = selection.anchor.map(|table| encode_schema(&with_id(&table, view.cursor_id(&table))));
    Ok(Opened { revision: view.revision(), at_time, oldest, anchor: anchor.transpose().map_err(unreadable)? })
}

/// The revision up to which a view has all changes of a selection. A closed table may go on elsewhere after its closing.
fn final_revision(view: &View, selection: &Selection) -> u64 {
    let closings =
        view.shard().into_iter().flat_map(|local| selection.tables.iter().filter_map(|name| local.closed_at(name)));
    closings.min().filter(|_| !on(Mutant::BookmarkWhileClosed)).unwrap_or(view.revision())
}

async fn await_revision(group: &Group, after: u64) -> Result<u64, Failure> {
    if !group.is_ending() {
        // An unchanged revision is a reply too.
        let _ = timeout(LONG_POLL, group.applied_beyond(after)).await;
    }
    Ok(group.local().revision())
}

fn layout_in(view: &View, selection: &Selection) -> u64 {
    view.shard().map_or(0, |local| layout(&local.map, selection))
}

/// Waits up to `LONG_POLL` for changes, and reads them.
pub(super) async fn read(
    shards: &Shards,
    feeds: &Feeds,
    call: ReadChanges,
    deadline: Instant,
) -> Result<Changes, Failure> {
    let group = &feeds.group;
    if group.local().revision() < call.raise_to {
        shards.raise(call.raise_to, deadline).await?;
    }
    let until = Instant::now() + LONG_POLL;
    loop {
        let view = group.local();
        let has_news =
            layout_in(&view, &call.selection) > call.layout || final_revision(&view, &call.selection) > call.after;
        if has_news || group.is_ending() || timeout_at(until, group.applied_beyond(view.revision())).await.is_err() {
            let _encoder = feeds.memory.encoders.acquire().await;
            return group.read_blocking(move || read_view(&view, call)).await?;
        }
    }
}

type BatchReplies = Vec<Result<Option<Changes>, Failure>>;

async fn read_batch(shards: &Shards, feeds: &Feeds, calls: Vec<(ReadReady, Instant)>) -> Result<BatchReplies, Failure> {
    if let Some((to, deadline)) = calls.iter().map(|(call, deadline)| (call.read.raise_to, *deadline)).max()
        && feeds.group.local().revision() < to
    {
        shards.raise(to, deadline).await?;
    }
    let (_encoder, view) = (feeds.memory.encoders.acquire().await, feeds.group.local());
    feeds.group.read_blocking(move || encode_batch(&view, calls)).await
}

/// Answers the reads that have waited longest first. Equal ones are encoded once.
fn encode_batch(view: &View, calls: Vec<(ReadReady, Instant)>) -> Result<BatchReplies, StoreError> {
    let until = Instant::now() + BATCH_TIME;
    let (mut replies, mut encoded, mut bytes) = (vec![Ok(None); calls.len()], BTreeMap::new(), 0);
    let mut calls: Vec<_> = calls.into_iter().enumerate().collect();
    calls.sort_by_key(|(_, (_, deadline))| *deadline);
    for (index, (ReadReady { read }, _)) in calls {
        let reply = match postcard::to_vec(&read).map(|key| encoded.entry(key)) {
            Ok(Entry::Occupied(known)) => Result::clone(known.get()),
            Ok(Entry::Vacant(new)) => new.insert(read_view(view, read)?).clone(),
            Err(error) => Err(Failure::internal(error.to_string())),
        };
        bytes += reply.iter().flat_map(|changes| &changes.lines).map(|(_, line)| line.len()).sum::<usize>();
        replies[index] = reply.map(Some);
        if bytes >= scaled(BATCH_BYTES) || Instant::now() >= until {
            break;
        }
    }
    Ok(replies)
}

fn read_view(view: &View, call: ReadChanges) -> Result<Result<Changes, Failure>, StoreError> {
    let ReadChanges { mut selection, anchor, after, layout, reader, max_bytes, .. } = call;
    let none = Changes { layout: layout_in(view, &selection), through: after, ..Changes::default() };
    if none.layout > layout {
        return Ok(Ok(none));
    }
    // A bad anchor is the caller's error, and no damage of this store.
    let anchor = anchor.as_deref().map(decode_schema).transpose().map_err(unreadable);
    let seen = reader.map(|actor| view.clone().seen_by(&Requester { actor, trial: None })).transpose();
    let (anchor, seen) = match (anchor, seen) {
        (Ok(anchor), Ok(seen)) => (anchor, seen),
        (Err(failure), _) | (_, Err(failure)) => return Ok(Err(failure)),
    };
    let local_id = |table: &Table| view.shard().map_or(table.id, |local| local.local_id(table.id));
    selection.anchor = anchor.map(|table| Arc::new(with_id(&table, local_id(&table))));
    if let Some(table) = selection.anchor.as_ref().and_then(|anchor| view.table(&anchor.name).ok()) {
        selection.sample_formats(view, &table)?;
    }
    if let Some(seen) = seen {
        let end = match seen.unreadable_through(after, |table| selection.has(table))? {
            Some(oldest) => Some(compacted(after, oldest)),
            None => seen.check_changes_readable(after, &selection.tables)?.err().map(End::Failed),
        };
        if end.is_some() {
            return Ok(Ok(Changes { end, ..none }));
        }
    }
    let (upto, is_left_out, mut ends) = (final_revision(view, &selection), is_left_out(view, &selection), Vec::new());
    let piece =
        encode_changes(view, &Arc::new(selection), after..upto, u64::MAX, |revision, end| ends.push((revision, end)))?;
    if piece.lines.len() > max_bytes && !is_left_out {
        return Ok(Ok(Changes { needed_bytes: piece.lines.len(), ..none }));
    }
    let mut start = 0;
    let line = |(revision, end)| (revision, piece.lines.slice(std::mem::replace(&mut start, end)..end));
    ends.retain(|_| !is_left_out);
    Ok(Ok(Changes { through: piece.through, lines: ends.into_iter().map(line).collect(), end: piece.end, ..none }))
}

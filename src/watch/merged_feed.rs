//! A watcher's feed in a cluster with shards: the changes of all shards that have its tables, merged by revision.
//!
//! A change is sent once every such shard has passed its revision, so each revision that is sent is a cursor. When a table
//! moves, its former shard is read up to the revision of the move, and its new one from there on.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::{join_all, try_join_all};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, sleep};

use super::feed::{BOOKMARK_INTERVAL, Terms, line};
use super::memory::UNCOUNTED_BYTES;
use super::read_changes::{End, compacted};
use super::remote::{Changes, LONG_POLL, OpenFeed, OpenRows, ReadChanges, layout};
use super::rights::with_readable_since;
use super::selection::Selection;
use super::shard_reader::{CALL_TIMEOUT, ShardReader};
use super::wake_watchers::{Feeds, LEADERLESS_TIMEOUT};
use ddb_model::{Actor, Code, Failure, Placement, Refusal, ShardId, ShardMap};
use ddb_mutants::{Mutant, on};
use ddb_protocol::{Moment, bookmark, feed_end};
use ddb_shards::{ChunkReader, Freshness, Shards, no_shard};

/// The pause after a round that has sent nothing or has failed, so that changes are read in batches.
const ROUND_PAUSE: Duration = Duration::from_millis(10);

/// What was read of one shard.
#[derive(Default)]
struct Source {
    through: u64,
    lines: VecDeque<(u64, Bytes)>,
    end: Option<End>,
    /// The size of its next lines, if those are large.
    needed_bytes: usize,
}

/// The feed of one watcher.
pub struct MergedFeed {
    shards: Arc<Shards>,
    feeds: Arc<Feeds>,
    selection: Selection,
    anchor: Option<Bytes>,
    actor: Actor,
    terms: Terms,
    /// All changes up to this revision were sent.
    position: u64,
    /// The highest revision of its shards when it began.
    pub opened_at: u64,
    /// The revisions after which shards begin, where that is later than the position.
    starts: BTreeMap<ShardId, u64>,
    /// The layout by which it reads, and where its tables are in that.
    layout: u64,
    placements: Vec<Placement>,
    /// The shards that had its tables before, and the revision up to which they have to be read.
    former: BTreeMap<ShardId, u64>,
    sources: BTreeMap<ShardId, Source>,
    /// The parts of a snapshot whose rows are still to be sent.
    rows: VecDeque<ChunkReader>,
    /// The memory for large lines that it has read, or reads next.
    reservation: Option<OwnedSemaphorePermit>,
    sent: u64,
    owes_bookmark: bool,
    /// When it last sent a line, and when all its shards last answered.
    quiet_since: Instant,
    answered: Instant,
    /// Whether the last round did not advance. Then main may be down, which raises idle shards.
    is_stalled: bool,
    ended: bool,
}

/// The shards that have the tables of a selection.
fn owners(map: &ShardMap, selection: &Selection) -> Result<BTreeSet<ShardId>, Failure> {
    let owner = |name: &String| map.check_not_lost(name).map(|()| map.distribution(name).shards());
    match selection.shard {
        _ if !selection.tables.is_empty() => Ok(selection
            .tables
            .iter()
            .map(owner)
            .collect::<Result<Vec<_>, _>>()
            .map_err(Refusal::from)?
            .into_iter()
            .flatten()
            .collect()),
        Some(shard) if !map.is_active(shard) => Err(no_shard(shard)),
        Some(shard) => Ok([shard].into()),
        None => Ok(map.active().collect()),
    }
}

fn moved_after(table: &str, after: u64, moved_at: u64) -> End {
    let message = format!("table \"{table}\" was moved at revision {moved_at}, and revision {after} is older");
    End::Compacted(Failure::new(Code::Compacted, message).hint("initial=true begins with the current rows"), moved_at)
}

impl From<Failure> for End {
    fn from(failure: Failure) -> End {
        End::Failed(failure)
    }
}

impl MergedFeed {
    /// A feed of the changes after `since`, else after now.
    ///
    /// # Errors
    /// Those of the selection and of its shards; `compacted`, with the revision after which the history begins.
    #[crate::boxed]
    pub async fn open(
        (shards, feeds): (&Arc<Shards>, &Arc<Feeds>),
        (selection, actor): (Selection, Actor),
        since: Option<Moment>,
        terms: Terms,
        deadline: Instant,
    ) -> Result<MergedFeed, (Failure, Option<u64>)> {
        let (starts, placements, former, sources) = Default::default();
        let mut feed = MergedFeed {
            shards: shards.clone(),
            feeds: feeds.clone(),
            selection,
            anchor: None,
            actor,
            terms,
            position: 0,
            opened_at: 0,
            starts,
            layout: 0,
            placements,
            former,
            sources,
            rows: VecDeque::new(),
            reservation: None,
            sent: 0,
            owes_bookmark: true,
            quiet_since: Instant::now(),
            answered: Instant::now(),
            is_stalled: false,
            ended: false,
        };
        let begun = match feeds.ending().map_or(Ok(()), Err) {
            Ok(()) => match feed.begin(since, deadline).await {
                Err(End::Failed(failure)) if terms.heals && failure.readable_since().is_some() => {
                    feed.begin(None, deadline).await
                }
                begun => begun,
            },
            Err(failure) => Err(failure.into()),
        };
        match begun {
            Ok(()) => Ok(feed),
            Err(End::Compacted(failure, oldest)) => Err((failure, Some(oldest))),
            Err(End::Failed(failure)) => Err(with_readable_since(failure)),
            Err(End::Dropped) => Err((Failure::internal("a feed ended before it began"), None)),
        }
    }

    fn reader(&self, shard: ShardId, deadline: Instant) -> ShardReader<'_> {
        let freshness = if self.terms.stale { Freshness::Any } else { Freshness::Current };
        ShardReader { shards: &self.shards, feeds: &self.feeds, shard, freshness, deadline }
    }

    async fn begin(&mut self, since: Option<Moment>, deadline: Instant) -> Result<(), End> {
        let map = &self.shards.required()?.map;
        let since_ms = since.and_then(|since| since.time(self.feeds.group.leaders_time_ms()));
        let revision =
            since.and_then(|since| if let Moment::Revision(revision) = since { Some(revision) } else { None });
        let open = async |shard| {
            let (mut selection, actor) = (self.selection.clone(), self.actor.clone());
            selection.tables.retain(|name| map.distribution(name).contains(shard));
            let call = OpenFeed { selection, actor, since: revision, since_ms, is_stale: self.terms.stale };
            Ok::<_, Failure>((shard, self.reader(shard, deadline).open(call).await?))
        };
        let opened = try_join_all(owners(map, &self.selection)?.into_iter().map(open)).await?;
        self.anchor = opened.iter().find_map(|(_, own)| own.anchor.clone());
        self.opened_at = opened.iter().map(|(_, own)| own.revision).max().unwrap_or(0);
        let moves = map.placements.values().filter(|own| self.selection.has(&own.name)).map(|own| own.history_start);
        let named = self.selection.tables.iter().map(|name| map.placement(name).history_start);
        let oldest = opened.iter().map(|(_, own)| own.oldest).chain(moves).chain(named).max().unwrap_or(0);
        let starts: Option<BTreeMap<ShardId, u64>> = match (since, revision) {
            (None, _) if self.terms.heals => None,
            (_, Some(after)) if after > self.opened_at && !self.terms.stale && !self.shards.is_reached(after).await => {
                let message = format!("revision {after} does not exist yet: the last one is {}", self.opened_at);
                let failure = Failure::new(Code::BadRequest, message).hint("is it from another cluster?");
                if self.terms.heals { None } else { return Err(failure.into()) }
            }
            _ if since_ms.is_some() => opened.iter().map(|(shard, own)| Some((*shard, own.at_time?))).collect(),
            _ => Some(opened.iter().map(|(shard, _)| (*shard, revision.unwrap_or(self.opened_at))).collect()),
        };
        let latest = starts.iter().flat_map(BTreeMap::values).copied().max().unwrap_or(0);
        match starts {
            Some(starts) if latest >= oldest => {
                // Otherwise their next writes would come before the beginning.
                let behind = opened.iter().filter(|(shard, own)| own.revision < starts[shard] && !self.terms.stale);
                try_join_all(behind.map(|(shard, _)| self.reader(*shard, deadline).raise(latest))).await?;
                let floor = |(shard, own): &(ShardId, super::remote::Opened)| (*shard, starts[shard].max(own.oldest));
                self.start_at(opened.iter().map(floor).collect(), None);
                Ok(())
            }
            _ if self.terms.heals => self.begin_with_rows(deadline).await,
            _ => match map
                .placements
                .values()
                .find(|own| own.history_start == oldest && oldest > 0 && self.selection.has(&own.name))
            {
                Some(moved) => Err(moved_after(&moved.name, latest, oldest)),
                None => Err(compacted(latest, oldest)),
            },
        }
    }

    async fn begin_with_rows(&mut self, deadline: Instant) -> Result<(), End> {
        let snapshot = self.shards.snapshot(|map| owners(map, &self.selection), self.terms.stale, deadline).await?;
        for part in 0..snapshot.parts.len() {
            let call = OpenRows { token: snapshot.token, selection: self.selection.clone(), is_first: part == 0 };
            snapshot.call(part, &call, deadline).await?;
        }
        self.opened_at = snapshot.revision;
        self.start_at(
            snapshot.parts.iter().map(|part| (part.shard, part.revision)).collect(),
            Some(&snapshot.local.map),
        );
        let snapshot = Arc::new(snapshot);
        self.rows = (0..snapshot.parts.len()).map(|part| ChunkReader::new(&snapshot, part, 0)).collect();
        Ok(())
    }

    /// Sets the position. Without the map as of then, the tables may have been anywhere.
    fn start_at(&mut self, starts: BTreeMap<ShardId, u64>, map: Option<&ShardMap>) {
        let placement = |name: &String| map.map(|map| map.placement(name).clone()).unwrap_or_default();
        self.placements = self.selection.tables.iter().map(placement).collect();
        self.position = starts.values().copied().min().unwrap_or(0);
        (self.starts, self.layout, self.former, self.sources) = (starts, 0, BTreeMap::new(), BTreeMap::new());
        self.owes_bookmark = true;
    }

    /// The next lines; `None` at the end.
    #[crate::boxed]
    pub async fn next(&mut self) -> Option<Bytes> {
        while !self.ended {
            let step = match self.feeds.ending() {
                Some(failure) => Err(failure.into()),
                None if !self.rows.is_empty() => self.next_rows().await,
                None => self.next_changes().await,
            };
            let step = match step {
                Err(End::Compacted(..)) if self.terms.heals => {
                    self.begin(None, Instant::now() + CALL_TIMEOUT).await.map(|()| None)
                }
                step => step,
            };
            self.ended |= step.is_err();
            let events = self.selection.events;
            match step {
                Ok(None) | Err(End::Dropped) => {}
                Ok(Some(lines)) => {
                    (self.quiet_since, self.answered) = (Instant::now(), Instant::now());
                    return Some(lines);
                }
                Err(End::Compacted(failure, oldest)) => return Some(feed_end(&failure, Some(oldest), events).into()),
                Err(End::Failed(failure)) => return Some(feed_end(&failure, None, events).into()),
            }
        }
        None
    }

    async fn next_rows(&mut self) -> Result<Option<Bytes>, End> {
        let Some(reader) = self.rows.front_mut() else { return Ok(None) };
        self.reservation = None;
        let line = self.feeds.memory.read_rows(reader.next()).await?;
        if line.is_none() {
            self.rows.pop_front();
        }
        Ok(line)
    }

    async fn next_changes(&mut self) -> Result<Option<Bytes>, End> {
        let (map, before) = (&self.shards.required()?.map, self.position);
        self.follow_map(map)?;
        let lines = self.take_lines();
        // A watcher cannot resume from before a move.
        let is_passed = |own: &Placement| {
            (before + 1..=self.position).contains(&own.history_start) && self.selection.has(&own.name)
        };
        self.owes_bookmark |= before < map.revision && map.placements.values().any(is_passed);
        if !lines.is_empty() {
            return Ok(Some(lines.into()));
        }
        if let Some(end) =
            self.sources.values().find_map(|own| own.end.clone().filter(|_| own.through <= self.position))
        {
            return Err(end);
        }
        let waits = self.terms.until.is_some_and(|until| self.sent == 0 && Instant::now() < until);
        let is_due =
            self.owes_bookmark || self.terms.until.is_some() || self.quiet_since.elapsed() >= BOOKMARK_INTERVAL;
        if self.position >= self.opened_at && is_due && !waits {
            (self.owes_bookmark, self.ended) = (false, self.terms.until.is_some());
            return Ok(Some(line(&self.selection, &bookmark(self.position), self.position)));
        }
        if self.position >= self.opened_at || self.is_stalled {
            sleep(ROUND_PAUSE).await;
        }
        match self.read_sources().await {
            Ok(()) => self.answered = Instant::now(),
            Err(failure) if failure.retryable && self.answered.elapsed() < LEADERLESS_TIMEOUT => {
                sleep(ROUND_PAUSE).await
            }
            Err(failure) => return Err(failure.into()),
        }
        Ok(None)
    }

    /// Chooses the shards to read by the newest map.
    fn follow_map(&mut self, map: &ShardMap) -> Result<(), End> {
        if layout(map, &self.selection) != self.layout {
            (self.layout, self.sources) = (layout(map, &self.selection), BTreeMap::new());
            for (name, known) in self.selection.tables.iter().zip(&mut self.placements) {
                let now = map.placement(name);
                let was_there = |shard: &&ShardId| now.moves != known.moves + 1 || known.distribution.contains(**shard);
                for shard in map.shards.keys().filter(|_| now.epoch > known.epoch).filter(was_there) {
                    let until = self.former.entry(*shard).or_default();
                    // Each shard of a hashed table logs its drop at a revision of its own.
                    let has_drop = now.dropped > known.epoch.max(self.position) && map.is_active(*shard);
                    *until = if has_drop { u64::MAX } else { now.epoch.min(map.shards[shard].history_end).max(*until) };
                }
                known.clone_from(now);
            }
        }
        self.former.retain(|shard, until| *until > self.position && (*until < u64::MAX || map.is_active(*shard)));
        let is_gone = self.selection.tables.is_empty() || self.former.keys().any(|shard| !map.is_active(*shard));
        if is_gone && self.position < map.history_start {
            return Err(compacted(self.position, map.history_start));
        }
        let mut wanted = owners(map, &self.selection)?;
        wanted.extend(self.former.keys());
        self.sources.retain(|shard, _| wanted.contains(shard));
        for shard in wanted {
            let through = self.starts.get(&shard).copied().unwrap_or(0).max(self.position);
            self.sources.entry(shard).or_insert(Source { through, ..Source::default() });
        }
        Ok(())
    }

    /// Advances the position as far as all shards have come, and returns the lines up to there.
    fn take_lines(&mut self) -> Vec<u8> {
        let all = self.sources.values().map(|source| source.through);
        let reached = if on(Mutant::MergeDoesNotWait) { all.max() } else { all.min() };
        let (reached, mut lines) = (reached.unwrap_or(self.position), Vec::new());
        while self.terms.limit.is_none_or(|limit| self.sent < limit) {
            let firsts = self.sources.values_mut().filter_map(|own| Some((own.lines.front()?.0, own)));
            let next = firsts.filter(|(revision, _)| *revision <= reached).min_by_key(|(revision, _)| *revision);
            let Some((_, line)) = next.and_then(|(_, source)| source.lines.pop_front()) else { break };
            lines.extend_from_slice(&line);
            self.sent += 1;
        }
        self.ended = self.terms.limit.is_some_and(|limit| self.sent >= limit);
        self.position = reached;
        lines
    }

    /// Reads more of the shards that the position waits for.
    async fn read_sources(&mut self) -> Result<(), Failure> {
        let needed: usize = self.sources.values().map(|own| own.needed_bytes).sum();
        let queued: usize = self.sources.values().flat_map(|own| &own.lines).map(|(_, line)| line.len()).sum();
        // It never waits for memory while it holds some.
        self.reservation.take_if(|_| needed > 0 || queued <= UNCOUNTED_BYTES);
        if needed > 0 {
            self.reservation = Some(self.feeds.memory.reserve(needed + queued).await?);
        }
        let (deadline, highest) =
            (Instant::now() + LONG_POLL + CALL_TIMEOUT, self.sources.values().map(|own| own.through).max());
        let raise_to = highest.filter(|_| self.is_stalled && !self.terms.stale).unwrap_or(0);
        let read = async |(shard, source): (&ShardId, &Source)| {
            let (selection, anchor) = (self.selection.clone(), self.anchor.clone());
            let reader = self.former.contains_key(shard).then(|| self.actor.clone());
            let max_bytes = UNCOUNTED_BYTES + source.needed_bytes;
            let call = ReadChanges {
                selection,
                anchor,
                after: source.through,
                layout: self.layout,
                raise_to,
                reader,
                max_bytes,
            };
            (*shard, self.reader(*shard, deadline).read(call).await)
        };
        let replies = join_all(self.sources.iter().filter(|(_, own)| own.through <= self.position).map(read)).await;
        self.is_stalled = false;
        for (shard, reply) in replies {
            let Changes { layout, through, lines, end, needed_bytes } = reply?;
            if layout > self.layout {
                self.is_stalled = true;
                return self.shards.await_layout(layout, deadline).await;
            }
            self.is_stalled |= through <= self.position && needed_bytes == 0;
            self.sources.insert(shard, Source { through, lines: lines.into(), end, needed_bytes });
        }
        Ok(())
    }
}

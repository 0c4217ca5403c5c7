//! One watcher's feed: the current rows if requested, the changes after its position, bookmarks, and the end.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::time::{Instant, sleep_until};

use super::read_changes::{End, Piece, compacted};
use super::rights::{check_readable, with_readable_since};
use super::rows::Rows;
use super::selection::Selection;
use super::shared::{Shared, read, unreadable};
use super::wake_watchers::{Feeds, Watcher};
use ddb_model::Failure;
use ddb_mutants::{Mutant, on};
use ddb_protocol::{bookmark, feed_end};
use ddb_store::View;

/// After this time without a record, a bookmark is sent.
pub(super) const BOOKMARK_INTERVAL: Duration = Duration::from_secs(10);

/// Where a feed begins.
#[derive(Clone, Copy, Debug)]
pub enum Start {
    /// After this revision.
    After(u64),
    /// With the current rows.
    Rows,
}

/// When a feed ends, and how it handles interruptions.
#[derive(Clone, Copy, Debug, Default)]
pub struct Terms {
    /// End at the latest change; if the feed waits for a first record, no later than this.
    pub until: Option<Instant>,
    /// End after this many records.
    pub limit: Option<u64>,
    /// Begin again with the current rows if the history has a gap.
    pub heals: bool,
    /// Continue without a leader.
    pub stale: bool,
}

/// A single line; a reader may continue after `revision`.
pub(super) fn line(selection: &Selection, line: &[u8], revision: u64) -> Bytes {
    if !selection.events {
        return [line, b"\n"].concat().into();
    }
    [format!("id: {revision}\ndata: ").as_bytes(), line, b"\n\n"].concat().into()
}

/// The feed of one watcher.
pub struct Feed {
    watcher: Watcher,
    shared: Arc<Shared>,
    terms: Terms,
    /// All changes up to this revision were sent.
    position: u64,
    rows: Option<Rows>,
    /// The number of records sent.
    sent: u64,
    /// Whether a bookmark must be sent after the latest change.
    owes_bookmark: bool,
    quiet_since: Instant,
    ended: bool,
    /// Whether it has ended because the cluster has got shards.
    is_handed_over: bool,
}

impl Feed {
    /// A feed of `selection`, which has been checked; `view` is the current state.
    ///
    /// # Errors
    /// `compacted`, or `forbidden` before the watcher's right, with the revision after which a feed can begin; `shutting_down`.
    pub async fn new(
        feeds: &Arc<Feeds>,
        view: View,
        selection: Selection,
        start: Start,
        terms: Terms,
    ) -> Result<Feed, (Failure, Option<u64>)> {
        if let Some(failure) = feeds.ending() {
            return Err((failure, None));
        }
        let mut oldest = view.oldest();
        if let Start::After(after) = start {
            let hidden = view.unreadable_through(after, |table| selection.has(table));
            oldest = hidden.map_err(|error| (unreadable(error), None))?.unwrap_or(oldest);
        }
        let start = match start {
            Start::After(after) if after < oldest && terms.heals => Start::Rows,
            Start::After(after) if after < oldest => {
                return Err(match compacted(after, oldest) {
                    End::Compacted(failure, oldest) => (failure, Some(oldest)),
                    End::Failed(failure) => (failure, None),
                    End::Dropped => (Failure::internal("a feed ended before it began"), None),
                });
            }
            Start::After(after) => match check_readable(&feeds.group, &view, &selection, after).await {
                Ok(()) => start,
                Err(failure) if terms.heals && failure.readable_since().is_some() => Start::Rows,
                Err(failure) => return Err(with_readable_since(failure)),
            },
            Start::Rows => start,
        };
        let (rows, position) = match start {
            Start::After(after) => (None, after + u64::from(on(Mutant::SkippedOnResume))),
            Start::Rows => {
                let rows = Rows::new(view, &selection).map_err(|failure| (failure, None))?;
                let revision = rows.revision();
                (Some(rows), revision)
            }
        };
        Ok(Feed {
            watcher: feeds.enter(),
            shared: feeds.selections.share(selection),
            terms,
            position,
            rows,
            sent: 0,
            owes_bookmark: true,
            quiet_since: Instant::now(),
            ended: false,
            is_handed_over: false,
        })
    }

    /// The next lines; `None` at the end.
    pub async fn next(&mut self) -> Option<Bytes> {
        while !self.ended {
            let step = match self.rows.take() {
                Some(rows) => self.next_rows(rows).await,
                None => self.next_changes().await,
            };
            match step {
                Ok(Some(lines)) => return Some(lines),
                Ok(None) => {}
                Err(end) => {
                    if let Some(line) = self.end(end) {
                        return Some(line);
                    }
                }
            }
        }
        None
    }

    /// If the cluster has got shards: the selection, position and terms with which a merged feed has to go on.
    pub fn into_rest(self) -> Option<(Selection, u64, Terms)> {
        let terms = Terms { limit: self.terms.limit.map(|limit| limit - self.sent), ..self.terms };
        self.is_handed_over.then(|| (Selection::clone(&self.shared.selection), self.position, terms))
    }

    async fn next_rows(&mut self, rows: Rows) -> Result<Option<Bytes>, End> {
        let read = async {
            let (rows, line) = rows.next(self.shared.selection.clone()).await?;
            if line.is_some() {
                self.rows = Some(rows);
            } else {
                self.owes_bookmark = true;
            }
            Ok(line.map(Bytes::from))
        };
        self.watcher.feeds.memory.read_rows(read).await.map_err(End::Failed)
    }

    async fn next_changes(&mut self) -> Result<Option<Bytes>, End> {
        let state = self.watcher.state.borrow_and_update().clone();
        if let Some(failure) = state.end.or(state.stale.filter(|_| !self.terms.stale)) {
            return Err(End::Failed(failure));
        }
        let view = self.watcher.feeds.group.local();
        if view.shard().is_some() {
            (self.ended, self.is_handed_over) = (true, true);
            return Ok(None);
        }
        if view.revision() > self.position {
            if on(Mutant::EarlyBookmark) && self.owes_bookmark {
                self.owes_bookmark = false;
                return Ok(Some(line(&self.shared.selection, &bookmark(view.revision()), view.revision())));
            }
            return self.read(view).await;
        }
        let waits = self.terms.until.is_some_and(|until| self.sent == 0 && Instant::now() < until);
        if self.terms.until.is_some() && !waits {
            self.ended = true;
            return Ok(Some(self.bookmark()));
        }
        if self.owes_bookmark && !waits {
            return Ok(Some(self.bookmark()));
        }
        let until = self.terms.until.unwrap_or(self.quiet_since + BOOKMARK_INTERVAL);
        tokio::select! {
            biased;
            // The sender lives as long as the feeds.
            _ = self.watcher.state.changed() => {}
            () = sleep_until(until) => self.owes_bookmark = true,
        }
        Ok(None)
    }

    /// Reads the changes after the position.
    async fn read(&mut self, view: View) -> Result<Option<Bytes>, End> {
        let feeds = &self.watcher.feeds;
        let piece = match self.terms.limit {
            Some(limit) => {
                let upto = view.revision();
                read(&feeds.memory, view, self.shared.selection.clone(), self.position, upto, limit - self.sent).await
            }
            None => self.shared.after(&feeds.selections, &feeds.memory, self.position, view).await,
        };
        let Piece { through, lines, count, end, .. } = piece.map_err(End::Failed)?;
        self.position = through;
        self.sent += count;
        if self.terms.limit.is_some_and(|limit| self.sent >= limit) {
            self.ended = true;
        } else if let Some(end) = end {
            if lines.is_empty() {
                return Err(end);
            }
            // Earlier changes are sent first, and the next read ends the feed; after a dropped table there is no next
            // read.
            self.ended = matches!(end, End::Dropped);
        }
        if lines.is_empty() {
            return Ok(None);
        }
        self.quiet_since = Instant::now();
        Ok(Some(lines))
    }

    fn bookmark(&mut self) -> Bytes {
        self.owes_bookmark = false;
        self.quiet_since = Instant::now();
        line(&self.shared.selection, &bookmark(self.position), self.position)
    }

    /// Continues with the current rows, whose table may be another one.
    fn begin_again(&mut self) -> Result<(), Failure> {
        let (view, mut selection) = (self.watcher.feeds.group.local(), Selection::clone(&self.shared.selection));
        if selection.anchor.is_some() {
            selection.resolve(&view)?;
        }
        let rows = Rows::new(view, &selection)?;
        (self.position, self.rows) = (rows.revision(), Some(rows));
        self.shared = self.watcher.feeds.selections.share(selection);
        Ok(())
    }

    /// Ends the feed, or begins again with the rows; returns its last line.
    fn end(&mut self, end: End) -> Option<Bytes> {
        let (failure, oldest) = match end {
            End::Compacted(..) if self.terms.heals => (self.begin_again().err()?, None),
            End::Compacted(failure, oldest) => (failure, Some(oldest)),
            End::Failed(failure) => (failure, None),
            End::Dropped => {
                self.ended = true;
                return None;
            }
        };
        self.ended = true;
        Some(feed_end(&failure, oldest, self.shared.selection.events).into())
    }
}

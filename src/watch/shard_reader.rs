//! How the watchers of a node read a shard, without a connection for each.
//!
//! The node's own shard is read from its replica. For another shard, all watchers share one long poll for its revision.
//! Those that are behind this revision then ask for their changes, in batches that are answered without waiting.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::Instant;

use super::remote::{self, AwaitRevision, Changes, LONG_POLL, OpenFeed, Opened, ReadChanges, ReadReady};
use super::wake_watchers::{Feeds, leaderless};
use ddb_model::{Code, Failure, ShardId, WriteOutcome};
use ddb_shards::{Call, Freshness, Raise, Shards};

/// The timeout of a call, besides its wait for changes.
pub(super) const CALL_TIMEOUT: Duration = Duration::from_secs(5);

/// The long poll for the revision of a shard.
#[derive(Default)]
struct PollState {
    /// The last reply.
    revision: u64,
    /// Why the last poll failed.
    failure: Option<Failure>,
    is_running: bool,
}

/// The long polls of a node.
#[derive(Default)]
pub(super) struct Polls(Mutex<BTreeMap<(ShardId, Freshness), watch::Sender<PollState>>>);

/// A watcher's access to one shard.
pub(super) struct ShardReader<'a> {
    pub(super) shards: &'a Arc<Shards>,
    pub(super) feeds: &'a Feeds,
    pub(super) shard: ShardId,
    pub(super) freshness: Freshness,
    pub(super) deadline: Instant,
}

impl ShardReader<'_> {
    fn is_local(&self) -> bool {
        self.shard == self.shards.id()
    }

    pub(super) async fn open(self, call: OpenFeed) -> Result<Opened, Failure> {
        if self.is_local() {
            remote::open(&self.feeds.group, call, self.deadline).await
        } else {
            self.call(&call).await
        }
    }

    pub(super) async fn raise(self, to: u64) -> Result<u64, Failure> {
        if self.is_local() { self.shards.raise(to, self.deadline).await } else { self.call(&Raise { to }).await }
    }

    /// The next changes, or none after about `LONG_POLL`.
    pub(super) async fn read(self, call: ReadChanges) -> Result<Changes, Failure> {
        if self.is_local() {
            let changes = remote::read(self.shards, self.feeds, call, self.deadline).await?;
            let is_outdated = self.freshness == Freshness::Current && self.feeds.group.known_leader().is_none();
            return if is_outdated && changes.lines.is_empty() { Err(leaderless()) } else { Ok(changes) };
        }
        self.read_remote(&ReadReady { read: call }).await
    }

    async fn read_remote(&self, call: &ReadReady) -> Result<Changes, Failure> {
        let (ReadChanges { after, layout, raise_to, .. }, destination) = (&call.read, (self.shard, self.freshness));
        let poll = self.feeds.polls.0.lock().entry(destination).or_default().clone();
        let until = Instant::now() + LONG_POLL;
        loop {
            let revision = poll.borrow().revision;
            if revision.max(*raise_to) > *after {
                let Some(changes) = self.shards.call_batched(destination, call, self.deadline).await? else { continue };
                // A table that is closed for a move does not advance with its shard.
                if changes.through > *after
                    || changes.layout > *layout
                    || changes.end.is_some()
                    || changes.needed_bytes > 0
                {
                    return Ok(changes);
                }
            }
            if Instant::now() >= until || self.next_revision(&poll, revision).await? == revision {
                return Ok(Changes { through: *after, ..Changes::default() });
            }
        }
    }

    /// Waits for the shared poll, unless it has already found another revision than `after`.
    async fn next_revision(&self, poll: &watch::Sender<PollState>, after: u64) -> Result<u64, Failure> {
        let (mut replies, mut is_first) = (poll.subscribe(), false);
        let known = replies.borrow_and_update().revision;
        if known != after {
            return Ok(known);
        }
        poll.send_if_modified(|state| {
            is_first = !std::mem::replace(&mut state.is_running, true);
            false
        });
        if is_first {
            // In a task, because the others still need the reply if this watcher leaves.
            let (shards, shard, freshness, poll) = (self.shards.clone(), self.shard, self.freshness, poll.clone());
            ddb_world::spawn(async move {
                let deadline = Instant::now() + LONG_POLL + CALL_TIMEOUT;
                let reply = shards.call_any(shard, freshness, &AwaitRevision { after }, deadline).await;
                let revision = reply.as_ref().map_or(after, |(revision, _)| *revision);
                poll.send_replace(PollState { revision, failure: reply.err(), is_running: false });
            });
        }
        // `poll` keeps the channel open.
        let _ = replies.changed().await;
        let state = replies.borrow();
        state.failure.clone().map_or(Ok(state.revision), Err)
    }

    /// Sends a call in a batch, and once more alone if the node has just gone.
    async fn call<C: Call>(&self, call: &C) -> Result<C::Reply, Failure> {
        let is_lost = |failure: &Failure| failure.code == Code::NoLeader && failure.fate == WriteOutcome::Unknown;
        match self.shards.call_batched((self.shard, self.freshness), call, self.deadline).await {
            Err(failure) if is_lost(&failure) => {
                Ok(self.shards.call_any(self.shard, self.freshness, call, self.deadline).await?.0)
            }
            reply => reply,
        }
    }
}

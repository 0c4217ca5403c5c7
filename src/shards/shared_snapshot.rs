//! One snapshot for all reads that were waiting when it began, so that many readers do not hold writers back all the time,
//! nor spoil each other's second round. The leader of its first shard takes it, and other nodes borrow it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep_until, timeout_at};

use super::call::{Borrow, Loan};
use super::node::Shards;
use super::snapshot::Snapshot;
use ddb_model::{Code, Failure, ShardId, ShardMap};
use ddb_mutants::{Mutant, on};

/// Under writes, the pause after a snapshot is this many times as long as it took, up to the longest.
const PAUSE_FACTOR: u32 = 4;
const LONGEST_PAUSE: Duration = Duration::from_millis(100);

/// Chooses the shards of a snapshot.
type Select<'a> = &'a (dyn Fn(&ShardMap) -> Result<BTreeSet<ShardId>, Failure> + Sync);

/// The last snapshot of some shards.
struct Latest {
    began: Instant,
    /// When the next may begin.
    pause_ends: Instant,
    revision: u64,
    snapshot: Result<Weak<Snapshot>, Failure>,
}

/// Locked while a snapshot is taken.
type Turn = Arc<tokio::sync::Mutex<Option<Latest>>>;

/// The latest snapshots, by their shards.
#[derive(Default)]
pub(super) struct SharedSnapshots(Mutex<BTreeMap<BTreeSet<ShardId>, Turn>>);

impl Shards {
    /// As `snapshot`, for a read that may share it.
    #[crate::boxed]
    pub async fn shared_snapshot(
        self: &Arc<Self>,
        select: Select<'_>,
        is_stale: bool,
        deadline: Instant,
    ) -> Result<Arc<Snapshot>, Failure> {
        if is_stale {
            return self.snapshot(select, true, deadline).await.map(Arc::new);
        }
        let local = self.required()?;
        let shards = select(&local.map)?;
        if shards.first().is_some_and(|first| *first != local.id || !self.group.is_leader())
            && let Some(snapshot) = self.borrow_snapshot(local, shards, deadline).await?
        {
            return Ok(Arc::new(snapshot));
        }
        self.join_snapshot(select, deadline).await
    }

    pub(super) async fn lend_snapshot(
        self: &Arc<Self>,
        Borrow { shards, lease }: Borrow,
        deadline: Instant,
    ) -> Result<Loan, Failure> {
        // The caller has to learn why it failed before its own time is over.
        let deadline = deadline - deadline.saturating_duration_since(Instant::now()) / 8;
        self.lend(self.join_snapshot(&|_: &ShardMap| Ok(shards.clone()), deadline).await?, lease)
    }

    async fn join_snapshot(self: &Arc<Self>, select: Select<'_>, deadline: Instant) -> Result<Arc<Snapshot>, Failure> {
        let (asked, shards) = (Instant::now(), select(&self.required()?.map)?);
        let turn = self.shared.0.lock().entry(shards).or_default().clone();
        let late = |_| Failure::new(Code::Timeout, "the shards did not answer in time; nothing was read");
        let mut latest = timeout_at(deadline, turn.lock()).await.map_err(late)?;
        let joined = latest.as_ref().filter(|own| own.began > asked || on(Mutant::JoinedAfterBegin));
        if let Some(snapshot) = joined.and_then(|own| own.snapshot.as_ref().ok()?.upgrade())
            // Tables may have moved meanwhile.
            && select(&snapshot.local.map)?.iter().all(|shard| snapshot.parts.iter().any(|part| part.shard == *shard))
        {
            return Ok(snapshot);
        }
        if let Some(Latest { began, snapshot: Err(failure), .. }) = latest.as_ref()
            && *began > asked
            && failure.code == Code::NoLeader
        {
            return Err(failure.clone());
        }
        if let Some(last) = latest.as_ref() {
            sleep_until(last.pause_ends).await;
        }
        let began = Instant::now();
        let snapshot = self.snapshot(select, false, deadline).await.map(Arc::new);
        let (now, revision) = (Instant::now(), snapshot.as_ref().map_or(0, |own| own.revision));
        let has_writes = latest.as_ref().is_some_and(|last| last.revision != revision);
        let pause = if has_writes { LONGEST_PAUSE.min((now - began) * PAUSE_FACTOR) } else { Duration::ZERO };
        // An error also holds for those who came meanwhile, or each would wait twice.
        let began = if snapshot.is_ok() { began } else { now };
        let shared = snapshot.as_ref().map(Arc::downgrade).map_err(Failure::clone);
        *latest = Some(Latest { began, pause_ends: now + pause, revision, snapshot: shared });
        snapshot
    }
}

//! Applying committed entries to the store: openraft's state machine.
//!
//! Apply is deterministic: a refusal is an answer, and the same on every replica. An error here is local damage; it
//! stops this node's Raft, so that the replica cannot diverge.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::{Stream, StreamExt};
use openraft::storage::{ApplyResponder, EntryResponder, RaftStateMachine};
use openraft::{EntryPayload, OptionalSend};
use tokio::sync::{Notify, watch};
use tokio::task::yield_now;
use tokio::time::{Instant, sleep};

use super::apply_memory;
use super::large_commit::{are_retries, enter_large_stage, is_large_commit};
use crate::consistency::ReplicaHashes;
use crate::log::{LogStore, io_error};
use crate::raft::encoding::Encoded;
use crate::raft::{
    Answers, Checkpointer, Item, LogId, Membership, Snapshot, SnapshotData, SnapshotMeta, TypeConfig, install,
    is_newer, read_marks, snapshot_of,
};
use ddb_disk::{fail_point, try_nonblocking};
use ddb_model::{Actor, Answer, Applied, Effect, Proposal, WriteBudget};
use ddb_mutants::{Mutant, on};
use ddb_store::{BatchMemory, RaftMetadata, Store, StoreError, Stores};
use ddb_world::spawn_blocking;

/// The most items in a store batch.
const MAX_ITEMS: usize = 4096;
/// A store batch with more bytes is applied before the next entry is added. Other tasks run between such batches, so
/// that a node that is catching up still answers its peers.
const LARGE_BATCH_BYTES: usize = 64 << 10;
/// How long a batch waits for a checkpoint at most, and the shortest pause that the timer can make. A disk that hangs must
/// not stop reads for long.
const LONGEST_STALL: Duration = Duration::from_secs(1);
const SHORTEST_PAUSE: Duration = Duration::from_millis(1);
/// After a batch has been long or needed the disk, this many are applied on another thread without a try on this one.
const BLOCKING_BATCHES: u32 = 16;

/// Applies committed entries to the store.
pub(crate) struct Applier {
    node: u64,
    stores: Stores,
    /// The last applied log index, for tasks that wait for it.
    applied: watch::Sender<u64>,
    hashes: ReplicaHashes,
    /// The bytes that were added to the store since the last pause.
    unpaced_bytes: usize,
    /// How many of the next batches go to another thread.
    blocking_batches: u32,
    /// A running node's log, from which it reads the items that `LogStore::entries_stream` omits.
    log: Option<LogStore>,
    /// The newest edition that it knows, if the node simulates an earlier release.
    plays: Option<u32>,
    /// All answers so far, if a `Replay` collects them.
    pub(crate) answers: Option<Vec<Answer>>,
    /// Whether it replays an archive. Unlike a node, it then fails if it lacks memory or disk space.
    pub(crate) is_offline: bool,
    /// Notified when the log may be purged further.
    snapshot_built: Arc<Notify>,
}

/// The answers of a batch, and the checksums before and after each.
type Outcomes = (Vec<Answer>, Vec<Option<u64>>);

/// A batch for the store under construction.
#[derive(Default)]
struct Pending {
    entries: Vec<PendingEntry>,
    /// The number and the size of their proposals.
    writes: usize,
    bytes: usize,
}

struct PendingEntry {
    log_id: LogId,
    proposals: Arc<Vec<(Actor, Proposal)>>,
    bytes: usize,
    budget: Option<WriteBudget>,
    membership: Option<Vec<u8>>,
    /// The requested digests: their positions among the entry's items, and their tokens.
    digests: Vec<(usize, u64)>,
    responder: Option<ApplyResponder<TypeConfig>>,
}

impl PendingEntry {
    /// Whether no earlier entry may share the batch.
    fn starts_batch(&self) -> bool {
        self.proposals.iter().any(|(_, proposal)| proposal.write.starts_batch()) && !on(Mutant::ScriptSharesBatch)
    }

    /// Whether it commits a large transaction for the first time.
    async fn is_large(&self, store: &Store) -> io::Result<bool> {
        let commits = self.proposals.iter().filter(|(_, proposal)| is_large_commit(&proposal.write));
        let keys: Vec<_> = commits.map(|(_, proposal)| proposal.key.clone()).collect();
        Ok(!keys.is_empty() && !are_retries(store.view(), keys).await?)
    }
}

impl Pending {
    fn push(&mut self, entry: PendingEntry) {
        (self.writes, self.bytes) = (self.writes + entry.proposals.len(), self.bytes + entry.bytes);
        self.entries.push(entry);
    }

    /// Whether no later entry may share the batch.
    fn ends_batch(&self) -> bool {
        let has_digest = self.entries.last().is_some_and(|entry| !entry.digests.is_empty());
        has_digest || self.writes >= MAX_ITEMS || self.bytes > LARGE_BATCH_BYTES
    }
}

impl Applier {
    /// An applier for `stores`, which reports its progress through `applied`.
    pub(crate) fn new(node: u64, stores: Stores, applied: watch::Sender<u64>, hashes: ReplicaHashes) -> Applier {
        Applier {
            node,
            stores,
            applied,
            hashes,
            unpaced_bytes: 0,
            blocking_batches: 0,
            log: None,
            plays: None,
            answers: None,
            is_offline: false,
            snapshot_built: Arc::default(),
        }
    }

    /// Makes it the state machine of a running node.
    pub(crate) fn for_raft(self, log: LogStore, plays: Option<u32>, snapshot_built: Arc<Notify>) -> Applier {
        Applier { log: Some(log), plays, snapshot_built, ..self }
    }

    fn store(&self) -> &Store {
        self.stores.default_store()
    }

    fn decode(&self, entry: EntryResponder<TypeConfig>) -> io::Result<PendingEntry> {
        let (mut entry, responder) = entry;
        if let Some(log) = &self.log {
            entry = log.restore_items(entry)?;
        }
        let (mut proposals, mut digests, mut bytes, mut budget, mut membership) =
            (Vec::new(), Vec::new(), 0, None, None);
        match entry.payload {
            EntryPayload::Blank => {}
            EntryPayload::Membership(members) => {
                let stored = Membership::new(Some(entry.log_id), members);
                membership = Some(serde_json::to_vec(&Encoded(&stored)).map_err(io_error)?);
            }
            EntryPayload::Normal(batch) if self.plays.is_some_and(|edition| !batch.is_known_in(edition)) => {
                return Err(unread(&entry.log_id, &postcard::Error::SerdeDeCustom));
            }
            EntryPayload::Normal(batch) => {
                (bytes, budget) = (batch.items.len(), batch.budget);
                for (place, item) in batch.items().enumerate() {
                    let (actor, mut proposal) = match item.map_err(|e| unread(&entry.log_id, &e))? {
                        Item::Write(proposal) => (Actor::Anonymous, proposal),
                        Item::WriteBy(actor, proposal) => (actor, proposal),
                        Item::Digest(token) => {
                            digests.push((place, token));
                            continue;
                        }
                    };
                    if on(Mutant::OwnTimeLost) && self.plays.is_none() {
                        proposal.at_ms = 0;
                    }
                    proposal.at_ms = batch.at_ms.unwrap_or(proposal.at_ms);
                    proposals.push((actor, proposal));
                }
            }
        }
        Ok(PendingEntry {
            log_id: entry.log_id,
            proposals: Arc::new(proposals),
            bytes,
            budget,
            membership,
            digests,
            responder,
        })
    }

    /// Applies the pending batch, and lets other tasks run before the next one.
    async fn flush(&mut self, pending: &mut Pending) -> io::Result<()> {
        self.apply_pending(std::mem::take(pending)).await?;
        yield_now().await;
        Ok(())
    }

    /// Pauses while a checkpoint does not keep up. So writes are only as fast as the disk, and memory stays bounded.
    async fn keep_pace(&mut self) {
        let until = Instant::now() + LONGEST_STALL;
        let mut paused = Duration::ZERO;
        // The delay shrinks when the checkpoint ends.
        while self.stores.write_delay(self.unpaced_bytes) > paused + SHORTEST_PAUSE && Instant::now() < until {
            let since = Instant::now();
            sleep(SHORTEST_PAUSE).await;
            paused += since.elapsed();
        }
        if !paused.is_zero() || self.stores.write_delay(self.unpaced_bytes).is_zero() {
            self.unpaced_bytes = 0;
        }
    }

    /// The work of applying entries as one batch. It returns `None` if they need more than this memory.
    fn work(
        &self,
        entries: &[PendingEntry],
        memory: BatchMemory,
    ) -> io::Result<impl Fn() -> io::Result<Option<Outcomes>> + use<>> {
        let applied = entries.last().map(|last| postcard::to_extend(&Encoded(&last.log_id), Vec::new()));
        let applied = applied.transpose().map_err(io_error)?;
        let marks =
            RaftMetadata { applied, membership: entries.iter().rev().find_map(|entry| entry.membership.clone()) };
        let (store, entries) =
            (self.store().clone(), Vec::from_iter(entries.iter().map(|entry| (entry.budget, entry.proposals.clone()))));
        Ok(move || {
            let entries =
                entries.iter().map(|(budget, proposals)| (*budget, proposals.iter().map(|(actor, own)| (actor, own))));
            match store.apply_entries(entries, marks.clone(), memory) {
                Err(error) if error.is_out_of_memory() => Ok(None),
                result => result.map(Some).map_err(io_error),
            }
        })
    }

    /// Applies a batch on this thread, which may also send heartbeats, unless it is long or has to wait for the disk.
    async fn apply_ordinary(&mut self, entries: &[PendingEntry]) -> io::Result<Option<Outcomes>> {
        let apply = self.work(entries, apply_memory::ordinary())?;
        if self.blocking_batches > 0 {
            self.blocking_batches -= 1;
        } else if let Some(outcomes) = try_nonblocking(&apply) {
            return outcomes;
        } else {
            self.blocking_batches = BLOCKING_BATCHES;
        }
        spawn_blocking(apply).await.map_err(io_error)?
    }

    /// Applies the commit of a large transaction, or another entry that needs much memory.
    async fn apply_large(&self, entry: &PendingEntry) -> io::Result<Outcomes> {
        let attempt = async |memory| {
            let apply = self.work(std::slice::from_ref(entry), memory)?;
            spawn_blocking(move || apply().inspect(|_| ddb_memory::release_free_memory())).await.map_err(io_error)?
        };
        enter_large_stage("applying").await;
        // Publishing a preparation takes little memory. One that is of no use is freed by this attempt.
        let published = self.store().published_preparations();
        if self.store().keep_preparation(true)
            && let Some(outcomes) = attempt(apply_memory::ordinary()).await?
        {
            if self.store().published_preparations() > published {
                tracing::info!("large transaction: published as prepared");
            }
            return Ok(outcomes);
        }
        // There is memory for only one of them. With a full disk, the second one stops further writes.
        if self.stores.has_large_backlog() {
            apply_memory::checkpoint(&self.stores).await?;
        }
        if self.is_offline {
            let memory = apply_memory::reclaim(&self.stores).await?;
            return attempt(memory).await?.ok_or_else(|| apply_memory::shortage(memory, entry.budget));
        }
        if let Some(outcomes) = attempt(apply_memory::available()).await? {
            return Ok(outcomes);
        }
        let index = entry.log_id.index;
        tracing::warn!("log entry {index} needs more memory than is free; if this node is killed, start it with more");
        apply_memory::checkpoint(&self.stores).await?;
        let _memory = apply_memory::claim(entry.budget.map_or(u64::MAX, |budget| budget.limits.max_memory())).await;
        attempt(BatchMemory { max: None, ..apply_memory::available() }).await?.ok_or(io::ErrorKind::OutOfMemory.into())
    }

    /// Applies entries as one batch, or in several if that would take too much memory.
    async fn apply_pending(&mut self, Pending { mut entries, .. }: Pending) -> io::Result<()> {
        let mut count = entries.len();
        while let Some(first) = entries.first() {
            self.keep_pace().await;
            apply_memory::drain_backlog(&self.stores, self.is_offline).await?;
            fail_point("apply")?;
            let (bytes_before, is_large) = (self.stores.backlog(), first.is_large(self.store()).await?);
            count = if is_large { 1 } else { count.min(entries.len()) };
            let outcomes = match if is_large { None } else { self.apply_ordinary(&entries[..count]).await? } {
                Some(outcomes) => outcomes,
                None if count > 1 => {
                    count = count.div_ceil(8);
                    continue;
                }
                None => {
                    let began = Instant::now();
                    self.store().set_applying_large(true);
                    let outcomes = Box::pin(self.apply_large(first)).await;
                    self.store().set_applying_large(false);
                    tracing::info!("large transaction: requests waited for {} ms", began.elapsed().as_millis());
                    outcomes?
                }
            };
            self.unpaced_bytes += self.stores.backlog().saturating_sub(bytes_before);
            fail_point("applied")?;
            self.answer(entries.drain(..count), outcomes);
        }
        Ok(())
    }

    /// Reports that entries were applied.
    fn answer(&mut self, entries: std::vec::Drain<'_, PendingEntry>, (answers, checksums): Outcomes) {
        metrics::counter!("ddb_proposals_applied_total").increment(answers.len() as u64);
        let mut writes = 0;
        for entry in entries.as_slice() {
            writes += entry.proposals.len();
            self.hashes.record_checksum(entry.log_id.index, checksums[writes]);
        }
        if let Some(last) = entries.as_slice().last() {
            self.applied.send_replace(last.log_id.index);
        }
        if let Some(all) = &mut self.answers {
            all.extend_from_slice(&answers);
        }
        let mut answers = answers.into_iter();
        for PendingEntry { log_id, proposals, digests, responder, .. } in entries {
            let mut own: Vec<Answer> = answers.by_ref().take(proposals.len()).collect();
            for (place, token) in digests {
                let view = self.store().view();
                // Nothing changed, so the answer only has the revision.
                own.insert(place, Ok(Applied { revision: view.revision(), effect: Effect::Built }));
                self.hashes.start_digest(self.node, token, log_id.index, view);
            }
            if let Some(responder) = responder {
                responder.send(Answers(own));
            }
        }
    }

    /// Records the checksum of the store as it was opened or installed.
    fn record_checksum(&self) -> io::Result<()> {
        let view = self.store().view();
        if let (Some(applied), _) = read_marks(&view.marks())? {
            self.hashes.record_checksum(applied.index, view.checksum().map_err(io_error)?);
        }
        Ok(())
    }
}

/// The error if the items of a committed entry cannot be decoded.
fn unread(entry: &LogId, error: &postcard::Error) -> io::Error {
    let index = entry.index;
    io_error(if is_newer(error) {
        StoreError::newer("the log", format!("entry {index} has a write of an unknown kind"))
    } else {
        StoreError::Damaged { file: "the log".into(), what: format!("an item of entry {index} is invalid: {error}") }
    })
}

impl RaftStateMachine<TypeConfig> for Applier {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = Checkpointer;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, Membership)> {
        self.record_checksum()?;
        read_marks(&self.store().marks())
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + OptionalSend,
    {
        let mut pending = Pending::default();
        while let Some(entry) = entries.next().await {
            let next = self.decode(entry?)?;
            if !pending.entries.is_empty() && next.starts_batch() {
                self.flush(&mut pending).await?;
            }
            pending.push(next);
            if pending.ends_batch() {
                self.flush(&mut pending).await?;
            }
        }
        self.apply_pending(pending).await
    }

    async fn get_snapshot_builder(&mut self) -> Checkpointer {
        Checkpointer(self.stores.clone(), self.snapshot_built.clone())
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, snapshot: SnapshotData) -> io::Result<()> {
        let store = self.store().clone();
        spawn_blocking(move || install(&store, snapshot)).await.map_err(io_error)?.map_err(io_error)?;
        metrics::counter!("ddb_snapshots_installed_total").increment(1);
        tracing::info!("installed a snapshot up to log index {}", meta.last_log_id.map_or(0, |id| id.index));
        self.record_checksum()?;
        self.applied.send_replace(meta.last_log_id.map_or(0, |id| id.index));
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        let view = self.store().view();
        if view.marks().applied.is_none() { Ok(None) } else { snapshot_of(view).map(Some) }
    }
}

#[cfg(test)]
mod tests {
    use ddb_store::View;
    use futures::stream;
    use openraft::entry::RaftEntry as _;

    use super::*;
    use crate::raft::{Batch, Entry};
    use ddb_model::{ColumnSpec, IdempotencyKey, KeyRange, Precondition, PutMode, Script, Seen, SeenPart, Write};

    /// Applies entries with these writes in one call, as a node does that catches up; returns the row ids of `t`.
    async fn catch_up(entries: Vec<Vec<Write>>) -> Vec<String> {
        let create = Write::CreateTable { name: "t".into(), columns: vec![ColumnSpec::parse("id:int").unwrap()] };
        let item = |write| Item::Write(Proposal { write, key: None, at_ms: 1 }).encode().unwrap();
        let batch = |writes: Vec<Write>| Batch::from(writes.into_iter().map(item).collect::<Vec<_>>().concat());
        let view = apply_all([vec![create]].into_iter().chain(entries).map(batch).collect()).await.unwrap();
        let table = view.table("t").unwrap();
        view.scan(&table, None).map(|row| row.unwrap().0.text(&table)).collect()
    }

    fn insert(id: &str) -> Write {
        let (mode, when) = (PutMode::Insert, Precondition::Always);
        Write::Put { table: "t".into(), row_id: id.into(), cells: vec![], mode, when }
    }

    #[tokio::test]
    async fn a_script_conflicts_with_its_own_entry_but_not_with_entries_that_it_read() {
        let parts = vec![SeenPart { index: None, range: KeyRange::default(), rows: 1 }];
        let seen = vec![Seen { table: "t".into(), id: Some(0), parts, ..Seen::default() }];
        let script = Script { revision: 2, seen, steps: vec![insert("2")], choices: vec![], answer: None };
        let (raise, script) = (vec![Write::RaiseEdition { to: 2 }], script.into_write(vec![]));
        assert_eq!(catch_up(vec![raise.clone(), vec![insert("1")], vec![script.clone()]]).await, ["1", "2"]);
        assert_eq!(catch_up(vec![raise, vec![insert("1"), script]]).await, ["1"]);
    }

    #[tokio::test]
    async fn generated_ids_ignore_deletions_of_edition_1_in_any_batch() {
        let delete = Write::Delete { table: "t".into(), row_id: "7".into(), when: Precondition::Always };
        let generate = Write::InsertNew { table: "t".into(), row_id: String::new(), cells: vec![] };
        let writes = [insert("7"), delete, Write::RaiseEdition { to: 2 }, generate];
        assert_eq!(catch_up(writes.map(|write| vec![write]).into()).await, ["1"]);
    }

    /// Applies entries of one batch each; returns the state of the replica.
    async fn replica(batches: Vec<Batch>) -> io::Result<String> {
        Ok(format!("{:?}", apply_all(batches).await?.digest().unwrap()))
    }

    async fn apply_all(batches: Vec<Batch>) -> io::Result<View> {
        let store = Store::in_memory().unwrap();
        let mut applier = Applier::new(1, Stores::new(store.clone()), watch::Sender::new(0), ReplicaHashes::default());
        let entry = |(index, batch)| Entry::new(LogId::new_term_index(1, index), EntryPayload::Normal(batch));
        let entries = (0..).zip(batches).map(entry).map(|entry| Ok((entry, None)));
        applier.apply(stream::iter(entries)).await?;
        Ok(store.view())
    }

    /// A write whose time is part of the replica's state.
    fn write(key: &str, at_ms: u64) -> Batch {
        let key = Some(IdempotencyKey { key: key.into(), digest: 1 });
        let item = Item::Write(Proposal { write: Write::DropTable { name: "t".into() }, key, at_ms });
        item.encode().unwrap().into()
    }

    #[tokio::test]
    async fn the_leaders_time_holds_for_all_items_of_its_batch() {
        let both = |a: Batch, b: Batch| Batch::from([a.items, b.items].concat());
        let own = replica(vec![both(write("a", 5), write("b", 5))]).await.unwrap();
        let leaders = Batch { at_ms: Some(5), ..both(write("a", 7), write("b", 900)) };
        assert_eq!(replica(vec![leaders]).await.unwrap(), own);
        assert_ne!(replica(vec![both(write("a", 7), write("b", 900))]).await.unwrap(), own);
    }

    #[tokio::test]
    async fn an_unknown_write_stops_the_replica_and_asks_for_a_newer_release() {
        let refused =
            |bytes: Vec<u8>| async { replica(vec![write("a", 5), bytes.into()]).await.unwrap_err().to_string() };
        let newer = "a newer release of ddb wrote the log, start that one: entry 1 has a write of an unknown kind";
        assert_eq!(refused(vec![2, 0, 0, 0, 0, 99]).await, newer);
        let damaged = "the log is damaged: an item of entry 1 is invalid";
        assert!(refused(vec![9, 0, 0, 0, 0, 99]).await.starts_with(damaged));
    }
}

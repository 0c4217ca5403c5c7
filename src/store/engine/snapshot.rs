//! A snapshot: the memtables and the file, merged at one sequence number.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use super::base_scan::{BaseScan, Pair};
use super::change_log::LogTail;
use super::database::ReadTransaction;
use super::deleted_run::{DeletedRun, MIN_RUN};
use super::memtable::{MemTable, MemTableScan};
use crate::error::StoreError;
use crate::tables::{CatalogSummary, CommitState, decode_table, keys, users};
use ddb_disk::{check_may_block, is_nonblocking};
use ddb_model::{AccessControl, Table, WriteLimits};

/// All tables, by name.
pub(crate) type Schemas = rpds::RedBlackTreeMapSync<String, Arc<Table>>;

/// All pairs at one sequence number; it never changes.
#[derive(Clone)]
pub(crate) struct Snapshot {
    /// The changes of a draft, which only this snapshot has, and the sequence number of its last batch.
    pub(crate) draft: Option<(Arc<MemTable>, u64)>,
    /// The same for the draft from whose view that draft has started.
    pub(crate) lower_draft: Option<(Arc<MemTable>, u64)>,
    /// The memtable that receives writes, or received them when this snapshot was current.
    pub(crate) active: Arc<MemTable>,
    /// The immutable memtable, which a checkpoint is flushing.
    pub(crate) sealed: Option<Arc<MemTable>>,
    /// In a view of the past, the earlier state of rows, which hides everything below.
    pub(crate) past: Option<Arc<MemTable>>,
    /// What accounts for the memory of `past`, until it is dropped.
    pub(crate) _past_reservation: Option<Arc<dyn Send + Sync>>,
    /// The records of the change log since the last checkpoint began.
    pub(crate) log: Arc<LogTail>,
    /// The records of the change log that a checkpoint is writing to the file.
    pub(crate) sealed_log: Option<Arc<LogTail>>,
    /// The memtables of the last checkpoints, the newest first: a cache of the file.
    pub(crate) written: Arc<[Arc<MemTable>]>,
    /// The file.
    pub(crate) base: Arc<ReadTransaction>,
    /// The sequence number of the last visible batch.
    pub(crate) seq: u64,
    /// Revision and Raft metadata of that batch.
    pub(crate) tip: Arc<CommitState>,
    /// The tables at that batch.
    pub(crate) schemas: Schemas,
    pub(crate) summary: CatalogSummary,
    /// Users, tokens and their rights at that batch.
    pub(crate) access: Arc<AccessControl>,
    /// What this node expects the leader to allow. Only drafts and trials use it.
    pub(crate) write_limits: WriteLimits,
    pub(crate) origin: Arc<crate::handle::Origin>,
}

impl Snapshot {
    /// A snapshot of the file alone.
    pub(crate) fn of(base: Arc<ReadTransaction>, seq: u64) -> Result<Snapshot, StoreError> {
        let space = [keys::TABLE];
        let tables = base.scan(&space, &keys::end(&space))?.map(|pair| {
            let table = decode_table(base.file(), &pair?.1)?;
            Ok((table.name.clone(), Arc::new(table)))
        });
        let (schemas, tip): (Schemas, _) = (tables.collect::<Result<_, StoreError>>()?, Arc::new(base.tip().clone()));
        let mut access = users::load(base.file(), base.scan(&[keys::USER], &keys::end(&[keys::TOKEN]))?)?;
        access.edition = tip.edition;
        let log = Arc::new(LogTail::of(&base)?);
        let (active, sealed, written) = Default::default();
        let access = Arc::new(access);
        let (draft, past, _past_reservation, sealed_log) = (None, None, None, None);
        Ok(Snapshot {
            draft,
            lower_draft: None,
            summary: CatalogSummary::new(&schemas, tip.revision),
            active,
            past,
            _past_reservation,
            sealed,
            log,
            sealed_log,
            written,
            base,
            seq,
            tip,
            schemas,
            access,
            write_limits: WriteLimits::NONE,
            origin: Arc::default(),
        })
    }

    /// The changes of drafts, the newest first.
    fn drafts(&self) -> impl Iterator<Item = (&Arc<MemTable>, u64)> + Clone {
        self.draft.iter().chain(&self.lower_draft).map(|(draft, seq)| (draft, *seq))
    }

    /// The hash of a key.
    pub(crate) fn hash(&self, key: &[u8]) -> u64 {
        self.active.hash(key)
    }

    /// Calls `look` with the value of `key`, if it exists.
    pub(crate) fn look<T>(
        &self,
        key: &[u8],
        look: impl Fn(&[u8]) -> Result<T, StoreError>,
    ) -> Result<Option<T>, StoreError> {
        self.look_in_memory(self.hash(key), key, &look).unwrap_or_else(|| self.base.look(key, &look))
    }

    /// As `look`, but only if the result is known without reading the file.
    pub(crate) fn look_in_memory<T>(
        &self,
        hash: u64,
        key: &[u8],
        look: impl Fn(&[u8]) -> Result<T, StoreError>,
    ) -> Option<Result<Option<T>, StoreError>> {
        self.look_pending(hash, key, &look).or_else(|| self.look_written(hash, key, &look))
    }

    /// As `look`, but only in memtables that are not on disk yet.
    fn look_pending<T>(
        &self,
        hash: u64,
        key: &[u8],
        look: impl Fn(&[u8]) -> Result<T, StoreError>,
    ) -> Option<Result<Option<T>, StoreError>> {
        let known = |value: Option<&[u8]>| value.map(&look).transpose();
        let drafted = self.drafts().find_map(|(draft, seq)| draft.look(hash, key, seq, known));
        let found = drafted.or_else(|| self.past.as_ref()?.look(hash, key, self.seq, known));
        let found = found.or_else(|| self.active.look(hash, key, self.seq, known));
        found.or_else(|| self.sealed.as_ref()?.look(hash, key, self.seq, known))
    }

    /// As `look`, but only in flushed memtables, whose contents are also in the file.
    fn look_written<T>(
        &self,
        hash: u64,
        key: &[u8],
        look: impl Fn(&[u8]) -> Result<T, StoreError>,
    ) -> Option<Result<Option<T>, StoreError>> {
        let known = |value: Option<&[u8]>| value.map(&look).transpose();
        self.written.iter().find_map(|memtable| memtable.look(hash, key, self.seq, known))
    }

    /// The pairs from `from` (inclusive) to `to` (exclusive), in key order.
    pub(crate) fn range(&self, from: Vec<u8>, to: Vec<u8>) -> Result<Merge, StoreError> {
        let is_plain = self.lower_draft.is_none() && self.past.is_none();
        let Some((draft, draft_seq)) =
            self.draft.clone().filter(|(draft, _)| is_plain && from < to && !draft.is_empty())
        else {
            return self.merge(from, to, false);
        };
        let mut run = DeletedRun { to: from.clone(), from, draft_seq, store_seq: self.seq };
        draft.deleted_run().extend(&mut run);
        let merge = self.merge((&run.to).min(&to).clone(), to, false)?;
        Ok(Merge { leading_run: Some(Box::new((draft, run))), ..merge })
    }

    /// As `range`, in reverse key order.
    pub(crate) fn range_back(&self, from: Vec<u8>, to: Vec<u8>) -> Result<Merge, StoreError> {
        self.merge(from, to, true)
    }

    fn merge(&self, from: Vec<u8>, to: Vec<u8>, backwards: bool) -> Result<Merge, StoreError> {
        let base = self.base.walk(&from, &to, backwards)?;
        let own = [self.past.as_ref(), Some(&self.active), self.sealed.as_ref()].into_iter().flatten();
        let memtables = self.drafts().chain(own.map(|memtable| (memtable, self.seq)));
        let memtables = memtables.filter(|(memtable, _)| !memtable.is_empty());
        if is_nonblocking() && memtables.clone().any(|(memtable, seq)| memtable.needs_long_sort(&from, &to, seq)) {
            check_may_block().map_err(|error| StoreError::io(self.file(), error))?;
        }
        let walk = |(memtable, seq): (&Arc<MemTable>, u64)| {
            MemTableScan::new(memtable.clone(), from.clone(), to.clone(), seq, backwards)
        };
        Ok(Merge {
            memtables: memtables.map(walk).collect(),
            base,
            next: Next::Unread,
            certain: 0,
            changed: None,
            backwards,
            leading_run: None,
        })
    }

    /// The name of the file, for messages.
    pub(crate) fn file(&self) -> &str {
        self.base.file()
    }

    /// The approximate memory of changes that are not on disk yet.
    pub(crate) fn pending_bytes(&self) -> usize {
        self.unsealed_bytes() + self.sealed_bytes()
    }

    /// The part of it that one large transaction has added.
    pub(crate) fn large_bytes(&self) -> usize {
        self.sealed.iter().chain([&self.active]).map(|memtable| memtable.large_bytes.load(Relaxed)).max().unwrap_or(0)
    }

    /// The part of it that is not the change log.
    pub(crate) fn pending_rows(&self) -> usize {
        self.active.bytes() + self.sealed.as_ref().map_or(0, |sealed| sealed.bytes())
    }

    /// The part of it that no checkpoint is writing.
    pub(crate) fn unsealed_bytes(&self) -> usize {
        self.active.bytes() + self.log.bytes()
    }

    /// The part of it that a checkpoint is writing.
    pub(crate) fn sealed_bytes(&self) -> usize {
        let records = self.sealed_log.as_ref().map_or(0, |log| log.bytes());
        self.sealed.as_ref().map_or(0, |sealed| sealed.bytes()) + records
    }
}

/// An iterator over the existing pairs of a snapshot. Looking at the current pair needs no allocation.
pub(crate) struct Merge {
    /// The newest first.
    memtables: Vec<MemTableScan>,
    base: BaseScan,
    next: Next,
    /// How many of the file's next pairs come before all keys in memtables, so that no comparison is needed.
    certain: usize,
    /// The memtable with the current pair, unless that comes from the file.
    changed: Option<usize>,
    backwards: bool,
    /// In a draft, the deleted keys before the first pair, until that is found.
    leading_run: Option<Box<(Arc<MemTable>, DeletedRun)>>,
}

/// The state of the iterator over the file.
#[derive(Clone, Copy, PartialEq)]
enum Next {
    /// It has to move to the next pair.
    Unread,
    /// It is at a pair that was not returned yet.
    Read,
    /// It is at the end.
    End,
    /// Reading failed, which ends the whole iteration.
    Failed,
}

impl Merge {
    /// Moves to the next pair and returns whether there is one.
    #[inline]
    pub(crate) fn advance(&mut self) -> Result<bool, StoreError> {
        if self.certain == 0 {
            return self.advance_by_comparison();
        }
        self.certain -= 1;
        self.base.advance().inspect_err(|_| (self.certain, self.next) = (0, Next::Failed))
    }

    fn advance_by_comparison(&mut self) -> Result<bool, StoreError> {
        let mut deleted = 0;
        let is_found = self.pass_deleted(&mut deleted)?;
        if let Some(leading) = self.leading_run.take().filter(|_| is_found && deleted >= MIN_RUN) {
            let (draft, run) = *leading;
            draft.deleted_run().insert(DeletedRun { to: self.key().to_vec(), ..run });
        }
        Ok(is_found)
    }

    fn pass_deleted(&mut self, deleted: &mut usize) -> Result<bool, StoreError> {
        if let Some(index) = self.changed.take() {
            self.memtables[index].pass();
        }
        loop {
            if self.next == Next::Unread {
                let read = self.base.advance();
                self.next = match &read {
                    Ok(true) => Next::Read,
                    Ok(false) => Next::End,
                    Err(_) => Next::Failed,
                };
                read?;
            }
            if self.next == Next::Failed {
                return Ok(false);
            }
            let Some(index) = self.newest_first() else {
                let there = self.next == Next::Read;
                if there {
                    self.next = Next::Unread;
                }
                return Ok(there);
            };
            let (newer, older) = self.memtables.split_at_mut(index + 1);
            let Some((key, value)) = newer[index].peeked() else { continue };
            for scan in older {
                if scan.peeked().is_some_and(|(other, _)| other == key) {
                    scan.pass();
                }
            }
            if self.next == Next::Read && self.base.key() == key {
                self.next = Next::Unread;
            }
            if value.is_some() {
                self.changed = Some(index);
                return Ok(true);
            }
            newer[index].pass();
            *deleted += 1;
        }
    }

    /// The current pair, if it comes from a memtable.
    #[inline]
    fn changed_pair(&self) -> Option<(&[u8], &[u8])> {
        let (key, value) = self.memtables[self.changed?].peeked()?;
        Some((key, value?))
    }

    /// The current key.
    #[inline]
    pub(crate) fn key(&self) -> &[u8] {
        self.changed_pair().map_or_else(|| self.base.key(), |(key, _)| key)
    }

    /// The current value.
    #[inline]
    pub(crate) fn value(&self) -> &[u8] {
        self.changed_pair().map_or_else(|| self.base.value(), |(_, value)| value)
    }

    /// The same, once its own checksum is verified.
    pub(crate) fn verified_value(&self) -> Result<&[u8], StoreError> {
        self.changed_pair().map_or_else(|| self.base.verified_value(), |(_, value)| Ok(value))
    }

    /// The memtable with the smallest next key, unless the file has a smaller one. For equal keys the newest memtable
    /// wins.
    fn newest_first(&mut self) -> Option<usize> {
        let backwards = self.backwards;
        let before = |a: &[u8], b: &[u8]| if backwards { a > b } else { a < b };
        let mut first: Option<(usize, &[u8])> = None;
        for (index, scan) in self.memtables.iter_mut().enumerate() {
            if let Some((key, _)) = scan.peek()
                && first.is_none_or(|(_, other)| before(key, other))
            {
                first = Some((index, key));
            }
        }
        if let Some((index, key)) = first
            && (self.next != Next::Read || !before(self.base.key(), key))
        {
            return Some(index);
        }
        self.certain = self.base.following_before(first.map(|(_, key)| key));
        None
    }
}

impl Iterator for Merge {
    type Item = Pair;

    fn next(&mut self) -> Option<Pair> {
        match self.advance() {
            Ok(false) => None,
            Ok(true) => {
                let pair = self.verified_value().map(|value| (self.key().to_vec(), value.to_vec()));
                if pair.is_err() {
                    self.next = Next::Failed;
                }
                Some(pair)
            }
            Err(error) => Some(Err(error)),
        }
    }
}

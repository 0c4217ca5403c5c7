//! A write transaction of any size, which writes each page once.
//!
//! redb computes the checksums of changed pages when it commits. A page that has left its cache by then is written,
//! read back and written again. So a large transaction consists of several commits of redb, each small enough for the
//! cache. Only the last is durable. The others change neither the file's header nor a page that the last durable commit
//! uses, so a crash, or reopening the file, undoes them all.
//!
//! The open database would show them, though, and cannot roll them back. It therefore refuses new readers and writers
//! from the first such commit to the last. If the transaction ends in between, that lasts until it is reopened.
//!
//! redb does not tell how many pages have changed. But once its cache is full it writes a page for each that changes, so
//! its writes are the measure. A transaction that fits the cache has a single commit.

use std::sync::Arc;

use redb::{Durability, WriteTransaction};

use super::database::{Opened, PAIRS, USED, guarded, read_used};
use super::pairs::{ChangeRef, Pairs, Tally};
use crate::error::StoreError;

/// How many commits would fill redb's cache. It evicts pages only roughly by age, so that fewer write more pages twice.
const COMMITS_PER_CACHE: usize = 16;

/// A write transaction; dropped without a commit, it has no effect on the file.
pub(crate) struct Transaction {
    /// The changes since redb's last commit; `None` if that has failed.
    inner: Option<WriteTransaction>,
    opened: Arc<Opened>,
    file: Arc<str>,
    tally: Tally,
    /// The value of `WriteToken::written_bytes` beyond which the next commit is due.
    commit_after: u64,
}

impl Transaction {
    pub(super) fn begin(opened: Arc<Opened>, file: Arc<str>) -> Result<Transaction, StoreError> {
        let inner = guarded(&file, || {
            opened.lease.begin().map_err(|error| StoreError::io(&file, error))?;
            opened.db(&file)?.begin_write().map_err(|error| StoreError::redb(&file, error))
        })?;
        let commit_after = opened.lease.written_bytes();
        Ok(Transaction { inner: Some(inner), opened, file, tally: Tally::default(), commit_after })
    }

    /// Lets `work` change the pairs. Its pages are written only once if they take a small part of the cache.
    pub(crate) fn with<T>(&mut self, work: impl FnOnce(&mut Pairs) -> Result<T, StoreError>) -> Result<T, StoreError> {
        self.commit_part_if_due()?;
        let inner = self.inner.as_ref().ok_or_else(|| closed(&self.file))?;
        guarded(&self.file, || {
            let table = inner.open_table(PAIRS).map_err(|error| StoreError::redb(&self.file, error))?;
            work(&mut Pairs::new(table, &self.file, &mut self.tally))
        })
    }

    /// Applies any number of changes with ascending keys.
    pub(crate) fn change<'c>(&mut self, changes: impl Iterator<Item = ChangeRef<'c>>) -> Result<(), StoreError> {
        let lease = self.opened.lease.clone();
        let mut changes = changes.peekable();
        while changes.peek().is_some() {
            self.commit_part_if_due()?;
            let limit = self.commit_after;
            self.with(|pairs| pairs.change_while(&mut changes, || lease.written_bytes() <= limit))?;
        }
        Ok(())
    }

    /// Adds to the number of used bytes.
    pub(super) fn count(&mut self, bytes: i64) {
        self.tally.growth += bytes;
    }

    /// Commits the changes so far without making them durable, before their pages leave the cache.
    fn commit_part_if_due(&mut self) -> Result<(), StoreError> {
        if self.opened.lease.written_bytes() <= self.commit_after {
            return Ok(());
        }
        let mut inner = self.inner.take().ok_or_else(|| closed(&self.file))?;
        let next = guarded(&self.file, || {
            inner.set_durability(Durability::None).map_err(|error| StoreError::redb(&self.file, error))?;
            let db = self.opened.begin_partial(&self.file)?;
            self.opened.lease.recent_writes().clear();
            inner.commit().map_err(|error| StoreError::redb(&self.file, error))?;
            db.begin_write().map_err(|error| StoreError::redb(&self.file, error))
        })?;
        self.inner = Some(next);
        self.commit_after = self.opened.lease.written_bytes() + (self.opened.cache_bytes / COMMITS_PER_CACHE) as u64;
        Ok(())
    }

    /// Makes all changes durable.
    pub(crate) fn commit(mut self) -> Result<(), StoreError> {
        let mut inner = self.inner.take().ok_or_else(|| closed(&self.file))?;
        guarded(&self.file, || {
            if self.tally.growth != 0 {
                let mut table = inner.open_table(USED).map_err(|error| StoreError::redb(&self.file, error))?;
                let used = read_used(&self.file, &table)?.saturating_add_signed(self.tally.growth);
                table.insert((), used).map_err(|error| StoreError::redb(&self.file, error))?;
            }
            inner.set_durability(Durability::Immediate).map_err(|error| StoreError::redb(&self.file, error))?;
            // After a crash the file opens at once, whatever its size.
            inner.set_quick_repair(true);
            *self.opened.lease.recent_writes() = Vec::new();
            inner.commit().map_err(|error| StoreError::redb(&self.file, error))
        })?;
        self.opened.end_partial();
        Ok(())
    }
}

fn closed(file: &str) -> StoreError {
    StoreError::redb(file, redb::Error::DatabaseClosed)
}

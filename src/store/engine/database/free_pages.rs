//! Gives the free pages of an open file back to the disk, by punching holes. Unlike a copy, that needs no space.
//!
//! redb does not tell which pages are free. It needs those of its last durable commit, those of open read transactions, and
//! those that it has written since that commit began, as it updates its own tables right after one. It reads no other page
//! before it has written it again.
//!
//! A slow reader, such as a backup, would keep the pages of a dropped table. On a nearly full disk it is ended: its reads fail
//! from then on, so its pages can go at once. A file that was replaced goes when its last reader has got that error.

use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use super::{Database, ReadTransaction};
use crate::engine::page_checksums::places;
use crate::engine::page_cursor::{PageSet, PageTree};
use crate::error::StoreError;
use ddb_disk::punch_hole;

/// Less is not worth the calls.
const MIN_FREE_BYTES: u64 = 1 << 20;

/// A reader is slow if it still reads a commit this long after another one has replaced it.
pub(crate) const SLOW_READER_TIME: Duration = Duration::from_secs(5);

/// When slow readers are ended.
#[derive(Clone, Copy)]
pub(crate) struct ReaderLimit {
    /// The most disk space that only they may keep.
    pub(crate) bytes: u64,
    /// The time at which they are judged.
    pub(crate) at: Instant,
}

impl ReadTransaction {
    /// Whether it was slow at that time. Another commit must have replaced it.
    fn is_slow_at(&self, time: Instant) -> bool {
        *self.replaced_at.get_or_init(Instant::now) + SLOW_READER_TIME <= time
    }

    fn is_ended(&self) -> bool {
        self.tree.as_ref().is_some_and(PageTree::is_ended)
    }
}

impl Database {
    /// Continues with another file, which has taken the name of this one.
    pub(crate) fn replace_by(&mut self, new: Database) {
        let mut old = std::mem::replace(self, new);
        old.readers_of_old_files.append(&mut old.opened.readers.lock());
        old.readers_of_old_files.retain(|reader| reader.strong_count() > 0);
        self.readers_of_old_files = old.readers_of_old_files;
    }

    /// No transaction may be open. Returns whether there are older readers, after which more pages will be free.
    pub(crate) fn release_free_pages(&self, path: &Path, limit: Option<ReaderLimit>) -> Result<bool, StoreError> {
        self.punch_free_pages(path, limit).map_err(|error| StoreError::io(&self.file, error))
    }

    fn punch_free_pages(&self, path: &Path, limit: Option<ReaderLimit>) -> io::Result<bool> {
        let file = File::options().write(true).open(path);
        if self.differs_from(path) {
            return Ok(false);
        }
        let file = file?;
        let (mut older, of_old_files) = (running(&self.opened.readers.lock()), running(&self.readers_of_old_files));
        let has_trees = older.iter().all(|reader| reader.current_tree().is_some());
        let last = older.pop().filter(|_| has_trees);
        let Some(last) = last.as_ref().and_then(|last| last.current_tree()) else { return Ok(false) };
        // What redb has repaired when it opened the file must be durable first.
        self.opened.lease.begin()?;
        let mut needed = last.pages_of_last_commit()?;
        last.add_pages_to(&mut needed)?;

        let is_slow = |reader: &&Arc<ReadTransaction>| limit.is_some_and(|limit| reader.is_slow_at(limit.at));
        let (slow, quick): (Vec<_>, Vec<_>) = older.iter().partition(is_slow);
        add_pages_of(&quick, &mut needed)?;
        let mut with_slow = needed.clone();
        add_pages_of(&slow, &mut with_slow)?;
        let slow_of_old_files: Vec<_> = of_old_files.iter().filter(is_slow).collect();
        let old_file_bytes = slow_of_old_files.iter().map(|reader| reader.bytes()).max().unwrap_or(0);
        let kept = with_slow.bytes() - needed.bytes() + old_file_bytes;
        if limit.is_some_and(|limit| kept > limit.bytes) {
            tracing::warn!(
                "the disk is nearly full: ending slow reads, such as backups, which keep {} MiB",
                kept >> 20
            );
            slow.iter().chain(&slow_of_old_files).flat_map(|reader| &reader.tree).for_each(PageTree::end);
        } else {
            needed = with_slow;
        }

        // A reader may make redb write a page of its cache. That has to wait.
        let recent_writes = self.opened.lease.recent_writes();
        recent_writes.iter().for_each(|bytes| needed.insert(bytes.clone()));
        if file.metadata()?.blocks() * 512 >= needed.bytes() + MIN_FREE_BYTES {
            needed.gaps(self.backend.len()?).flat_map(places).try_for_each(|bytes| punch_hole(&file, bytes))?;
        }
        Ok(!older.is_empty() || !of_old_files.is_empty())
    }
}

/// The readers that still read, in the order of their commits.
fn running(readers: &[Weak<ReadTransaction>]) -> Vec<Arc<ReadTransaction>> {
    readers.iter().filter_map(Weak::upgrade).filter(|reader| !reader.is_ended()).collect()
}

fn add_pages_of(readers: &[&Arc<ReadTransaction>], pages: &mut PageSet) -> io::Result<()> {
    readers.iter().flat_map(|reader| &reader.tree).try_for_each(|tree| tree.add_pages_to(pages))
}

//! Gives the free pages of an open file back to the disk, by punching holes. Unlike a copy, that needs no space.
//!
//! redb does not tell which pages are free. It needs those of its last durable commit, those of open read transactions, and
//! those that it has written since that commit began, as it updates its own tables right after one. It reads no other page
//! before it has written it again.

use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::Weak;

use super::Database;
use crate::engine::lock;
use crate::engine::page_checksums::places;
use crate::error::StoreError;
use ddb_disk::punch_hole;

/// Less is not worth the calls.
const MIN_FREE_BYTES: u64 = 1 << 20;

impl Database {
    /// No transaction may be open. Returns whether there are older readers, after which more pages will be free.
    pub(crate) fn release_free_pages(&self, path: &Path) -> Result<bool, StoreError> {
        self.punch_free_pages(path).map_err(|error| StoreError::io(&self.file, error))
    }

    fn punch_free_pages(&self, path: &Path) -> io::Result<bool> {
        let file = File::options().write(true).open(path);
        if self.differs_from(path) {
            return Ok(false);
        }
        let file = file?;
        let readers: Vec<_> = lock(&self.opened.readers).iter().filter_map(Weak::upgrade).collect();
        let trees: Option<Vec<_>> = readers.iter().map(|reader| reader.current_tree()).collect();
        let Some(trees @ [any, ..]) = trees.as_deref() else { return Ok(false) };
        // What redb has repaired when it opened the file must be durable first.
        self.opened.lease.begin()?;
        let mut needed = any.pages_of_last_commit()?;
        trees.iter().try_for_each(|tree| tree.add_pages_to(&mut needed))?;
        // A reader may make redb write a page of its cache. That has to wait.
        let recent_writes = self.opened.lease.recent_writes();
        recent_writes.iter().for_each(|bytes| needed.insert(bytes.clone()));
        if file.metadata()?.blocks() * 512 >= needed.bytes() + MIN_FREE_BYTES {
            needed.gaps(self.backend.len()?).flat_map(places).try_for_each(|bytes| punch_hole(&file, bytes))?;
        }
        Ok(readers.len() > 1)
    }
}

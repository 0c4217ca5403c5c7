//! Applies a node's log to any store, in any groups of entries. For tests of apply's determinism.

use std::io;
use std::ops::Range;

use openraft::storage::RaftStateMachine as _;
use openraft::{EntryPayload, RaftLogReader as _};
use tokio::sync::watch;

use super::applier::Applier;
use crate::consistency::ReplicaHashes;
use crate::log::LogStore;
use crate::raft::Entry;
use crate::start::LOG;
use ddb_disk::Disk;
use ddb_model::{Answer, Write};
use ddb_store::{Store, Stores};

/// The entries of a log.
pub struct Replay(Vec<Entry>);

impl Replay {
    /// Reads the log in the directory of a node that does not run.
    ///
    /// # Errors
    /// It cannot be read, or lacks its beginning.
    pub async fn open(directory: &dyn Disk) -> io::Result<Replay> {
        let mut log = LogStore::open(directory.directory(LOG)?, 0)?;
        if log.is_purged() {
            return Err(io::Error::other("the beginning of the log was purged"));
        }
        log.try_get_log_entries(..).await.map(Replay)
    }

    /// The writes of each entry.
    pub fn writes(&self) -> Vec<Vec<Write>> {
        let writes = |entry: &Entry| match &entry.payload {
            EntryPayload::Normal(batch) => {
                batch.items().flatten().filter_map(|item| Some(item.proposal()?.write.clone())).collect()
            }
            EntryPayload::Blank | EntryPayload::Membership(_) => Vec::new(),
        };
        self.0.iter().map(writes).collect()
    }

    /// Applies entries as a node does that gets them at once; returns the answers to their writes.
    ///
    /// # Errors
    /// An entry is invalid, or the store fails.
    pub async fn apply(&self, store: &Store, entries: Range<usize>) -> io::Result<Vec<Answer>> {
        let mut applier = Applier::new(0, Stores::new(store.clone()), watch::Sender::new(0), ReplicaHashes::default());
        applier.answers = Some(Vec::new());
        applier.apply(futures::stream::iter(self.0[entries].iter().map(|entry| Ok((entry.clone(), None))))).await?;
        Ok(applier.answers.unwrap_or_default())
    }
}

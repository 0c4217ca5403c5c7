//! The peers whose data this node has found to differ from its own, kept over restarts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};

use crate::directory::{Directory, DirectoryError, read_json, write_json};
use crate::group_state::GroupState;
use crate::members::node_of;
use crate::read::missing;
use ddb_model::Edition;

/// It exists once a difference was found.
const FILE: &str = "differences.json";

/// What was compared; a digest includes the checksum.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum HashKind {
    Checksum,
    Digest,
}

/// The hashes of this node and of some peers at one log index.
pub(crate) struct Comparison<H> {
    pub(crate) kind: HashKind,
    pub(crate) index: u64,
    /// The edition at that index.
    pub(crate) edition: Edition,
    pub(crate) own: H,
    /// By disk id. A peer without a hash is left out, and is no difference.
    pub(crate) peers: BTreeMap<u64, H>,
}

impl<H: PartialEq> Comparison<H> {
    /// Whether a majority of the voters has one hash, and this node another.
    fn is_outvoted(&self, voters: &[BTreeSet<u64>]) -> bool {
        self.peers.values().filter(|hash| **hash != self.own).any(|hash| {
            let agreeing = self.peers.iter().filter(|(_, other)| *other == hash).map(|(disk, _)| *disk);
            missing(&agreeing.collect(), voters) == 0
        })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Difference {
    kind: HashKind,
    index: u64,
}

/// The contents of the file.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Record {
    /// This node's disk id. `ddb recover` gives the directory another, which voids the record.
    disk: u64,
    quarantined: bool,
    /// By disk id, so that replacing a peer ends its difference.
    peers: BTreeMap<u64, Difference>,
}

impl Record {
    /// Adds the peers that differ, and removes those that a later hash of at least the same strength shows to be equal.
    fn update<H: PartialEq>(&mut self, comparison: &Comparison<H>) {
        let Comparison { kind, index, .. } = *comparison;
        for (peer, hash) in &comparison.peers {
            let (known, node) = (self.peers.get(peer), node_of(*peer));
            if *hash != comparison.own && known.is_none_or(|known| known.kind < kind) {
                tracing::error!(
                    "replicas differ: node {node} and this node have different data at log index {index}; see ddb status"
                );
                self.peers.insert(*peer, Difference { kind, index });
            } else if *hash == comparison.own && known.is_some_and(|known| known.kind <= kind && known.index <= index) {
                tracing::info!("node {node} and this node have the same data again at log index {index}");
                self.peers.remove(peer);
            }
        }
    }
}

/// What this node has found.
pub(crate) struct Differences {
    record: Mutex<Record>,
    /// Whether the file is older than the record.
    is_dirty: AtomicBool,
    /// A copy from the record, as every request reads it.
    quarantined: AtomicBool,
    /// Whether the node started with data, and has not compared a checksum yet.
    pub(super) is_unchecked: AtomicBool,
}

impl Differences {
    /// Reads what the disk with this id found before.
    pub(crate) fn load(directory: &Directory, disk: u64, is_unchecked: bool) -> Result<Differences, DirectoryError> {
        let stored: Option<Record> = read_json(directory.disk(), directory.path(), FILE)?;
        let record = stored.filter(|record| record.disk == disk).unwrap_or_default();
        Ok(Differences {
            quarantined: record.quarantined.into(),
            is_unchecked: is_unchecked.into(),
            is_dirty: false.into(),
            record: Mutex::new(record),
        })
    }

    fn lock(&self) -> MutexGuard<'_, Record> {
        self.record.lock()
    }
}

impl GroupState {
    /// Whether this node has left Raft because its data differs from a majority's.
    pub(crate) fn is_quarantined(&self) -> bool {
        self.differences.quarantined.load(Ordering::Relaxed)
    }

    /// The members whose data differs from this node's, by node id.
    pub(crate) fn differs_from(&self) -> Vec<u64> {
        let members = self.network.book().nodes();
        let record = self.differences.lock();
        members.into_iter().filter(|(_, disk)| record.peers.contains_key(disk)).map(|(node, _)| node).collect()
    }

    /// Takes note of a comparison, which may quarantine this node.
    pub(crate) fn record_comparison<H: PartialEq>(self: &Arc<GroupState>, comparison: &Comparison<H>) {
        let is_outvoted = comparison.edition.keeps_checksum() && comparison.is_outvoted(&self.voters());
        self.record(comparison, is_outvoted);
    }

    /// Quarantines this node, because a leader lacks the entry that was applied here at this index.
    pub(super) fn record_conflict(self: &Arc<GroupState>, leader: u64, index: u64) {
        let (kind, edition) = (HashKind::Checksum, Edition(self.cluster_view().edition()));
        if edition.keeps_checksum() && !self.is_fenced() {
            self.record(&Comparison { kind, index, edition, own: true, peers: [(leader, false)].into() }, true);
        }
    }

    fn record<H: PartialEq>(self: &Arc<GroupState>, comparison: &Comparison<H>, is_outvoted: bool) {
        let mut record = self.differences.lock();
        let before = record.clone();
        record.update(comparison);
        record.quarantined |= is_outvoted;
        self.differences.is_dirty.fetch_or(*record != before, Ordering::Relaxed);
        drop(record);
        self.save_differences();
        if is_outvoted && !self.differences.quarantined.swap(true, Ordering::Relaxed) {
            ddb_world::spawn(self.clone().fence());
        }
    }

    /// Writes the file if it is out of date; after a failure the next call tries again.
    pub(super) fn save_differences(&self) {
        let mut record = self.differences.lock();
        if self.differences.is_dirty.load(Ordering::Relaxed) {
            record.disk = self.disk();
            match write_json(self.directory.disk(), FILE, &*record) {
                Ok(()) => self.differences.is_dirty.store(false, Ordering::Relaxed),
                Err(error) => tracing::warn!("cannot write {FILE}: {error}"),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Node 1 has the hash `a`; nodes 2, 3 … have these, or none (`-`).
    fn comparison(kind: HashKind, index: u64, peers: &str) -> Comparison<char> {
        let peers = (2..).zip(peers.chars()).filter(|(_, hash)| *hash != '-').collect();
        Comparison { kind, index, edition: Edition::NEWEST, own: 'a', peers }
    }

    #[test]
    fn only_a_majority_of_voters_with_one_hash_outvotes_a_node() {
        for (voters, peers, expected) in [
            (3, "bb", true),
            (3, "aa", false),
            (3, "bc", false),
            (3, "b-", false),
            (2, "b", false),
            (3, "b-bb", false),
            (5, "bb--", false),
            (5, "abbb", true),
        ] {
            let is_outvoted = comparison(HashKind::Checksum, 1, peers).is_outvoted(&[(1..=voters).collect()]);
            assert_eq!(is_outvoted, expected, "{peers} of {voters} voters");
        }
    }

    #[test]
    fn a_difference_of_digests_is_cleared_only_by_a_later_equal_digest() {
        let mut record = Record::default();
        for (kind, index, peer, differs) in [
            (HashKind::Digest, 5, "b", true),
            (HashKind::Checksum, 6, "a", true),
            (HashKind::Digest, 4, "a", true),
            (HashKind::Digest, 7, "-", true),
            (HashKind::Digest, 7, "a", false),
        ] {
            record.update(&comparison(kind, index, peer));
            assert_eq!(record.peers.contains_key(&2), differs, "{kind:?} at {index}");
        }
    }
}

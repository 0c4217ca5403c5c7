//! The disk space of a node: how much must stay free, and for which writes the rest is reserved.
//!
//! As a disk fills up, first the writes of clients are refused, then those that may use the `reserve`, and finally the
//! leader's entries. So a full cluster can still be repaired by deleting, and a follower with a full disk can still
//! catch up. Only the leader refuses writes. It checks its own disk, and whether a majority has space, which an
//! acknowledged write needs. Before its own disk is full it hands over to a node with clearly more space, so that one
//! full disk stops nobody.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::Mutex;

use crate::group::Group;
use crate::members::node_of;
use crate::write::reached_by_majority;
use ddb_disk::Disk;
use ddb_store::Stores;

/// The space that must stay free on a disk, unless it is small.
const LEAST_FREE: u64 = 64 << 20;
/// The part that must stay free on a small disk, as a divisor.
const LEAST_FREE_DIVISOR: u64 = 8;
/// With less free space than this, or than a quarter of a small disk, there is an alarm.
pub(super) const LOW_SPACE: u64 = 4 << 30;

/// Thresholds in eighths of the space that must stay free. With less, in this order: a node takes no log entries; a
/// leader deletes no more rows; checkpoints only get a `RESERVE_STEP`.
const TAKES_NO_ENTRIES: u64 = 2;
const DELETES_NO_ROWS: u64 = 3;
const LEFT_BY_WRITES: u64 = 6;

/// The most eighths that count as free while checkpoints fail.
const FAILING_CHECKPOINT: u64 = 5;

/// With fewer eighths, in this order: a leader hands over; another node cannot take over from one that still accepts
/// writes; the preferred leader does not get leadership back. They are far enough apart that leadership does not oscillate.
const HANDS_OVER: u64 = 9;
const TAKES_OVER: u64 = 12;
const RETURNS: u64 = 16;

/// The most of the reserve that one checkpoint may take. Deleted rows go into the history, and their pages are only free later.
const RESERVE_STEP: u64 = 4 << 20;

/// What a leader can append to its log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SpaceLeft {
    /// Nothing: the free space is for entries that were accepted before.
    Nothing,
    /// Only small writes that an operator needs, such as logins and drops.
    Maintenance,
    /// Also deletions, which first add their rows to the history.
    Deletions,
    /// Any write.
    Enough,
}

/// The space that must stay free on a disk of `size` bytes; with less, writes are refused.
pub fn least_free(size: u64) -> u64 {
    LEAST_FREE.min(size / LEAST_FREE_DIVISOR)
}

/// The part of `free` that the log and the writes of the next checkpoint may take, if that also needs `set_aside`. Writes leave
/// enough for deletions, which get a part of whatever is left. Free pages within a file do not count: they may be too
/// scattered, in use by a view, or in the file of another database.
fn room_for_writes(free: u64, least: u64, set_aside: u64) -> u64 {
    let room = free.saturating_sub(least / 8 * LEFT_BY_WRITES).max((free / 8 * 3).min(RESERVE_STEP));
    room.min(free.saturating_sub(set_aside))
}

fn low_space(size: u64) -> u64 {
    LOW_SPACE.min(size / 4)
}

impl Group {
    /// The most bytes of dropped tables and history together; `None` while no disk is low on space.
    pub fn retention_room(&self) -> Option<u64> {
        self.core.disk_space.retention_room().map(|room| self.share_of(room))
    }

    /// The disk space that deletions may still take; `None` unless the disks are full or nearly so.
    pub fn deletion_room(&self) -> Option<u64> {
        let space = &self.core.disk_space;
        let free = space.free_for_writes();
        (free / 2 < space.least).then(|| free.saturating_sub(space.eighths(DELETES_NO_ROWS)))
    }
}

/// The free space on this node's disk at the last check, and on its peers' disks according to their last reports.
pub(crate) struct DiskSpace {
    disk: Arc<dyn Disk>,
    /// The space that must stay free.
    least: u64,
    size: u64,
    /// The size of each other node's disk, by the node's id, if its release reports that.
    peer_sizes: Mutex<BTreeMap<u64, Option<u64>>>,
    free: AtomicU64,
    /// Whether the last checkpoint has found no space.
    is_checkpoint_failing: AtomicBool,
    /// The free space of each peer; `None` if it did not answer.
    peers: Mutex<BTreeMap<u64, Option<u64>>>,
    /// The free space available on every disk of the best majority that includes this node, `scaled`.
    majority: AtomicU64,
}

impl DiskSpace {
    /// The space on `disk`.
    pub(crate) fn new(disk: Arc<dyn Disk>) -> DiskSpace {
        let size = disk.size().unwrap_or(u64::MAX);
        let (least, peers, peer_sizes) = (least_free(size), Mutex::default(), Mutex::default());
        let [free, majority] = [u64::MAX; 2].map(AtomicU64::new);
        let space =
            DiskSpace { disk, least, size, peer_sizes, free, is_checkpoint_failing: false.into(), peers, majority };
        space.check();
        space
    }

    /// The space that must stay free.
    pub(crate) fn least(&self) -> u64 {
        self.least
    }

    pub(crate) fn set_peer_size(&self, node: u64, size: Option<u64>) {
        self.peer_sizes.lock().insert(node, size);
    }

    /// The size of a node's disk. One that is not reported is taken to be like this node's.
    pub(crate) fn size_of(&self, node: u64) -> u64 {
        let sizes = self.peer_sizes.lock();
        sizes.get(&node).copied().flatten().unwrap_or(self.size)
    }

    /// The space that must stay free on a node's disk.
    pub(crate) fn least_of(&self, node: u64) -> u64 {
        least_free(self.size_of(node))
    }

    /// With less free space than this on a node's disk there is an alarm.
    pub(crate) fn low_of(&self, node: u64) -> u64 {
        low_space(self.size_of(node))
    }

    /// The free space at which this node's disk would be as near to its thresholds as the peer's is with `free`.
    fn scaled(&self, peer: u64, free: u64) -> u64 {
        let scaled = (u128::from(free) * u128::from(self.least)).checked_div(self.least_of(node_of(peer)).into());
        scaled.and_then(|scaled| u64::try_from(scaled).ok()).unwrap_or(u64::MAX)
    }

    /// Checks the disk, and logs when it becomes full or has space again.
    pub(crate) fn check(&self) {
        let Some(free) = self.free() else { return };
        metrics::gauge!("ddb_disk_free_bytes").set(free as f64);
        let was_full = self.is_full();
        self.free.store(free, Ordering::Relaxed);
        match (was_full, self.is_full()) {
            (false, true) => {
                tracing::error!("the disk is nearly full: while this node leads, writes are refused, but for deletions")
            }
            (true, false) => tracing::info!("the disk has room again: writes resume"),
            _ => {}
        }
    }

    /// The current free space in bytes, if the disk reports it. Changes that do not fit claim all but the reserve.
    pub(crate) fn free(&self) -> Option<u64> {
        let most = if self.is_checkpoint_failing() { self.eighths(FAILING_CHECKPOINT) } else { u64::MAX };
        self.disk.free_space().ok().map(|free| free.min(most))
    }

    pub(crate) fn is_checkpoint_failing(&self) -> bool {
        self.is_checkpoint_failing.load(Ordering::Relaxed)
    }

    /// Returns the previous value.
    pub(crate) fn set_checkpoint_failing(&self, is_failing: bool) -> bool {
        self.is_checkpoint_failing.swap(is_failing, Ordering::Relaxed)
    }

    /// The `room_for_writes` of these stores, if they can also have `held` bytes of the log.
    pub(crate) fn checkpoint_room(&self, stores: &Stores, held: u64) -> u64 {
        let room = self.room_with(stores, self.free.load(Ordering::Relaxed));
        if self.is_checkpoint_failing() { 0 } else { room.saturating_add(held) }
    }

    /// The `room_for_writes` of these stores by a new measurement, if the disk reports its free space.
    pub(crate) fn measure_room(&self, stores: &Stores) -> Option<u64> {
        Some(self.room_with(stores, self.disk.free_space().ok()?))
    }

    fn room_with(&self, stores: &Stores, free: u64) -> u64 {
        room_for_writes(free, self.least, stores.set_aside(free))
    }

    /// Records the free space of a peer, or that it did not answer; `voters` are the sets of voters.
    pub(crate) fn heard(&self, peer: u64, free: Option<u64>, voters: &[BTreeSet<u64>]) {
        let mut peers = self.peers.lock();
        peers.insert(peer, free);
        // This node, which is checked separately, and peers that were not asked yet are assumed to have space.
        let free = |id: &u64| peers.get(id).map_or(u64::MAX, |free| self.scaled(*id, free.unwrap_or(0)));
        let majority = |voters: &BTreeSet<u64>| reached_by_majority(voters.iter().map(free));
        // If no disk is full, the majority is not missing for lack of space.
        let is_full = peers.iter().any(|(id, free)| free.is_some_and(|free| free < self.least_of(node_of(*id))));
        let majority = voters.iter().filter_map(majority).min().filter(|_| is_full);
        self.majority.store(majority.unwrap_or(u64::MAX), Ordering::Relaxed);
    }

    /// The other nodes that answer, and whose disks are not full.
    pub(crate) fn nodes_with_room(&self) -> Vec<u64> {
        let peers = self.peers.lock();
        let nodes = peers.iter().filter_map(|(id, free)| Some((node_of(*id), (*free)?)));
        nodes.filter(|(node, free)| *free >= self.least_of(*node)).map(|(node, _)| node).collect()
    }

    /// Forgets a peer that is no longer a member.
    pub(crate) fn forget(&self, peer: u64) {
        self.peers.lock().remove(&peer);
    }

    /// What this node can accept as the leader.
    pub(crate) fn left(&self) -> SpaceLeft {
        self.left_with(self.free_for_writes())
    }

    /// The space that is free both here and on the disks of a majority.
    fn free_for_writes(&self) -> u64 {
        self.free.load(Ordering::Relaxed).min(self.majority.load(Ordering::Relaxed))
    }

    fn left_with(&self, free: u64) -> SpaceLeft {
        match free {
            free if free >= self.least => SpaceLeft::Enough,
            free if free >= self.eighths(DELETES_NO_ROWS) => SpaceLeft::Deletions,
            free if free >= self.floor() => SpaceLeft::Maintenance,
            _ => SpaceLeft::Nothing,
        }
    }

    /// What the disk of a peer has space for, by its last report.
    pub(crate) fn left_on(&self, peer: u64) -> SpaceLeft {
        self.reported_by(peer).map_or(SpaceLeft::Nothing, |free| self.left_with(self.scaled(peer, free)))
    }

    /// The space that neither log entries nor snapshots may take.
    pub(crate) fn floor(&self) -> u64 {
        self.eighths(TAKES_NO_ENTRIES)
    }

    fn eighths(&self, eighths: u64) -> u64 {
        self.least / 8 * eighths
    }

    /// Whether a node with more space should lead instead of this one.
    pub(crate) fn should_hand_over(&self) -> bool {
        self.free.load(Ordering::Relaxed) < self.eighths(HANDS_OVER)
    }

    /// Whether a peer has clearly more space than this leader, or space for writes that this leader refuses.
    pub(crate) fn may_take_over(&self, peer: u64) -> bool {
        self.has(peer, TAKES_OVER) || self.left_on(peer) > self.left_with(self.free.load(Ordering::Relaxed))
    }

    /// Orders the peers that could lead next: by what their disks have space for, and then by id.
    pub(crate) fn successor_rank(&self, peer: u64) -> impl Ord + use<> {
        (!self.has(peer, TAKES_OVER), Reverse(self.left_on(peer)), node_of(peer))
    }

    /// Whether the preferred leader has enough space to lead again.
    pub(crate) fn may_return(&self, peer: u64) -> bool {
        self.has(peer, RETURNS)
    }

    /// The free space that a peer has reported; `None` before that, or if it has not answered.
    pub(crate) fn reported_by(&self, peer: u64) -> Option<u64> {
        self.peers.lock().get(&peer).copied().flatten()
    }

    fn has(&self, peer: u64, eighths: u64) -> bool {
        self.reported_by(peer).is_some_and(|free| self.scaled(peer, free) >= self.eighths(eighths))
    }

    /// Whether there is too little space to accept writes.
    pub(crate) fn is_full(&self) -> bool {
        self.free.load(Ordering::Relaxed) < self.least
    }

    /// The size of the log at which a compaction is due. It is smaller when the disk is getting full, so that it
    /// happens before writes are refused.
    pub(crate) fn log_growth(&self) -> u64 {
        if self.is_short() { self.least / 8 } else { self.least / 2 }
    }

    /// How many bytes of compacted log to keep for followers that are behind, beside a store of `store` bytes. A
    /// follower that lacks more gets a snapshot, which is then hardly larger. Little is kept when the disk is getting
    /// full, and nothing once deletions need the space.
    pub(crate) fn log_kept(&self, store: u64) -> u64 {
        match (self.free.load(Ordering::Relaxed) < self.eighths(LEFT_BY_WRITES), self.is_short()) {
            (true, _) => 0,
            (_, true) => self.least / 4,
            _ => (self.least / 4).max(store / 2),
        }
    }

    /// The most log to hold for archivers, if the next checkpoint takes `unwritten` bytes. It is 0 before writes are refused.
    pub(crate) fn archive_room(&self, unwritten: u64) -> u64 {
        self.free.load(Ordering::Relaxed).saturating_sub(unwritten.saturating_add(2 * self.least)) / 3
    }

    /// Whether there is an alarm about its space.
    pub(crate) fn is_low(&self) -> bool {
        self.free.load(Ordering::Relaxed) < low_space(self.size)
    }

    /// Whether little is left before writes are refused.
    pub(crate) fn is_short(&self) -> bool {
        self.free.load(Ordering::Relaxed) / 2 < self.least
    }

    /// The most space that slow readers may keep with old rows; `None` unless it is short. They end before writes would.
    pub(crate) fn reader_room(&self) -> Option<u64> {
        let spare = self.free.load(Ordering::Relaxed).saturating_sub(self.least);
        self.is_short().then(|| spare.max(self.least / 16))
    }

    /// The most bytes of history that leave room for writes on the fullest disk that answers. The store reuses the space
    /// of dropped changes, but needs some for those that it has not removed yet. Once one write may only take
    /// `write_limit` bytes, little is kept, or the history of deletions would use up the reserve.
    pub(crate) fn history_room(&self, write_limit: u64) -> u64 {
        let peers = self.peers.lock();
        let room = |free: u64, least: u64| (free.saturating_sub(least) / 3).max((least / 4).min(write_limit / 16));
        let others = peers.iter().filter_map(|(id, free)| Some(room((*free)?, self.least_of(node_of(*id)))));
        others.fold(room(self.free.load(Ordering::Relaxed), self.least), u64::min)
    }

    /// The most bytes of dropped tables and history together; `None` while no disk that answers is low on space.
    fn retention_room(&self) -> Option<u64> {
        let room =
            |free: u64, size: u64| (free < low_space(size)).then(|| free.saturating_sub(2 * least_free(size)) / 3);
        let peers = self.peers.lock();
        let others = peers.iter().filter_map(|(id, free)| room((*free)?, self.size_of(node_of(*id))));
        others.chain(room(self.free.load(Ordering::Relaxed), self.size)).min()
    }

    /// Whether a disk of the cluster is low on space.
    pub(crate) fn is_low_anywhere(&self) -> bool {
        self.retention_room().is_some()
    }

    /// Whether further log entries would take the space of a checkpoint of this cost. If it fails anyway, they may bring a purge.
    pub(crate) fn is_needed_for(&self, unwritten: u64) -> bool {
        self.free.load(Ordering::Relaxed).saturating_sub(unwritten) < self.floor() && !self.is_checkpoint_failing()
    }

    /// Whether there is not even space for entries from the leader.
    pub(crate) fn is_gone(&self) -> bool {
        self.free.load(Ordering::Relaxed) < self.floor()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ddb_disk::SimDisk;

    #[test]
    fn a_small_disk_keeps_an_eighth_free() {
        assert_eq!(least_free(64 << 20), 8 << 20);
        assert_eq!(least_free(512 << 20), 64 << 20);
        assert_eq!(least_free(u64::MAX), 64 << 20);
    }

    #[test]
    fn a_leader_needs_room_on_its_disk_and_on_those_of_a_majority() {
        const MIB: u64 = 1 << 20;
        let disk = SimDisk::new();
        let space = DiskSpace::new(Arc::new(disk.clone()));
        for (free, left, should_hand_over) in [
            (200, SpaceLeft::Enough, false),
            (72, SpaceLeft::Enough, false),
            (71, SpaceLeft::Enough, true),
            (63, SpaceLeft::Deletions, true),
            (24, SpaceLeft::Deletions, true),
            (23, SpaceLeft::Maintenance, true),
            (15, SpaceLeft::Nothing, true),
        ] {
            disk.set_capacity(Some(free * MIB));
            space.check();
            assert_eq!((space.left(), space.should_hand_over()), (left, should_hand_over), "{free} MiB free");
        }
        disk.set_capacity(None);
        space.check();
        let three = [BTreeSet::from([1, 2, 3])];
        for (second, third, left) in [
            (Some(63), Some(200), SpaceLeft::Enough),
            (Some(63), Some(50), SpaceLeft::Deletions),
            (Some(23), Some(63), SpaceLeft::Deletions),
            (Some(23), Some(10), SpaceLeft::Maintenance),
            // One disk is full, and the other node is down.
            (Some(63), None, SpaceLeft::Deletions),
            (Some(64), None, SpaceLeft::Enough),
            // Others report that.
            (None, None, SpaceLeft::Enough),
        ] {
            space.heard(2, second.map(|free| free * MIB), &three);
            space.heard(3, third.map(|free| free * MIB), &three);
            assert_eq!(space.left(), left, "{second:?} {third:?}");
        }
        for (free, takes_over, returns) in [(95, false, false), (96, true, false), (128, true, true)] {
            space.heard(2, Some(free * MIB), &three);
            assert_eq!((space.may_take_over(2), space.may_return(2)), (takes_over, returns), "{free} MiB free");
        }
        assert!(!space.may_take_over(4), "it has never told");
    }

    #[test]
    fn each_disk_is_judged_by_its_own_size() {
        let disk = SimDisk::new();
        disk.set_capacity(Some(100 << 30));
        let (space, voters) = (DiskSpace::new(Arc::new(disk)), [BTreeSet::from([1, 2])]);
        for (size, low, left) in [(Some(64 << 20), 16 << 20, SpaceLeft::Enough), (None, 4 << 30, SpaceLeft::Nothing)] {
            space.set_peer_size(2, size);
            space.heard(2, Some(15 << 20), &voters);
            assert_eq!((space.low_of(2), space.left(), space.may_take_over(2)), (low, left, size.is_some()));
        }
    }

    #[test]
    fn neither_writes_nor_entries_get_the_space_of_a_checkpoint() {
        const MIB: u64 = 1 << 20;
        let room = |free, set_aside| room_for_writes(free * MIB, 64 * MIB, set_aside * MIB) / MIB;
        assert_eq!([room(148, 10), room(1_600, 100), room(20, 2), room(20, 19)], [100, 1_500, 4, 1]);
        let disk = SimDisk::new();
        let space = DiskSpace::new(Arc::new(disk.clone()));
        disk.set_capacity(Some(100 * MIB));
        space.check();
        assert!(!space.is_needed_for(84 * MIB) && space.is_needed_for(85 * MIB));
        space.set_checkpoint_failing(true);
        assert!(!space.is_needed_for(85 * MIB));
    }

    #[test]
    fn a_full_disk_gives_up_its_log_and_then_takes_no_entries() {
        let disk = SimDisk::new();
        disk.set_capacity(Some(64 << 20));
        let space = DiskSpace::new(Arc::new(disk.clone()));
        assert!(!space.is_full(), "an empty disk of 64 MiB has room");
        disk.set_capacity(Some(7 << 20));
        assert!(space.log_kept(0) > 0);
        space.check();
        assert!(space.is_full() && !space.is_gone());
        assert_eq!(space.log_kept(1 << 30), 2 << 20, "most of what is kept for others is given up");
        disk.set_capacity(Some(1 << 20));
        space.check();
        assert!(space.is_gone());
    }
}

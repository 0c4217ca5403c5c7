//! Divides a node's memory and disk space between its databases.
//!
//! Room for caches and history is divided max-min fairly: a database that is smaller than an equal share leaves the rest to
//! the others. The disk window is not divided. It limits the sum of all writes, so an entry gets what the others have left.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use super::named_store::NamedStore;
use super::stores::Stores;
use ddb_model::{DEFAULT_DATABASE_ID, DatabaseId};

/// The part of the free disk space that garbage collection may take in one checkpoint, as a divisor.
const GARBAGE_SHARE: u64 = 16;

/// The share of `total` for one whose demand has no limit, beside others with these demands.
fn max_min_share(total: u64, mut others: Vec<u64>) -> u64 {
    others.sort_unstable();
    let mut left = total;
    for (satisfied, demand) in others.iter().enumerate() {
        let equal_share = left / (others.len() - satisfied + 1) as u64;
        if *demand >= equal_share {
            return equal_share;
        }
        left -= demand;
    }
    left
}

impl Stores {
    /// The size of each database's data.
    fn sizes(&self) -> Vec<(DatabaseId, u64)> {
        let named = self.named();
        let others = named.listed.values().map(|named| (named.id, named.store.view().data_bytes()));
        others.chain([(DEFAULT_DATABASE_ID, self.0.default.view().data_bytes())]).collect()
    }

    /// The part of `room` that a database may fill with its history.
    pub fn share_of(&self, database: DatabaseId, room: u64) -> u64 {
        let others = self.sizes().into_iter().filter(|(id, _)| *id != database);
        max_min_share(room, others.map(|(_, bytes)| bytes).collect())
    }

    /// Limits all page caches to the share of the largest database.
    pub(super) fn divide_page_cache(&self) {
        let sizes = self.sizes();
        let largest = sizes.iter().max_by_key(|(_, bytes)| *bytes).map_or(DEFAULT_DATABASE_ID, |(id, _)| *id);
        let share = self.share_of(largest, self.0.default.page_cache_budget() as u64) as usize;
        let limit = if sizes.len() > 1 { share } else { usize::MAX };
        self.fold(false, (), |(), store| store.limit_page_cache(limit));
    }

    /// Sets aside the part of `free` disk space that a checkpoint may take beyond the cost of its writes, and returns it.
    pub fn set_aside(&self, free: u64) -> u64 {
        self.0.garbage_bytes.store(free / GARBAGE_SHARE, Relaxed);
        self.fold(false, free / GARBAGE_SHARE, |sum, store| sum + store.commit_bytes())
    }

    /// Divides the room for garbage collection equally between `default` and the stores that are due for a checkpoint.
    pub(super) fn divide_garbage_room(&self, named: &[Arc<NamedStore>]) {
        let (due, idle): (Vec<_>, Vec<_>) = named.iter().partition(|named| named.is_due());
        let share = self.0.garbage_bytes.load(Relaxed) / (due.len() as u64 + 1);
        self.0.default.limit_garbage_collection(share);
        due.iter().for_each(|named| named.store.limit_garbage_collection(share));
        idle.iter().for_each(|named| named.store.limit_garbage_collection(0));
    }

    /// The disk cost of all writes so far, without those of one database.
    pub fn disk_cost_of_others(&self, database: DatabaseId) -> u64 {
        let named = self.named();
        let others = named.listed.values().filter(|named| named.id != database).map(|named| named.disk_total());
        let (durable, pending) = if database == DEFAULT_DATABASE_ID { (0, 0) } else { self.0.default.disk_cost() };
        others.sum::<u64>() + durable + pending
    }

    /// As `Store::disk_cost`. Neither sum may jump at a purge, as nodes compare them: `default` takes over the cost of the
    /// purged database, which counts by itself until that is durable.
    pub fn disk_cost(&self) -> (u64, u64) {
        let named = self.named();
        let (default_durable, default_pending) = self.0.default.disk_cost();
        let durable_cost = |named: &Arc<NamedStore>| {
            if named.is_dirty() { named.store.disk_cost().0 } else { named.disk_total() }
        };
        let in_handover = named.purged.iter().filter(|purged| default_durable < purged.default_total);
        let others = named.listed.values().map(durable_cost).chain(in_handover.map(|purged| purged.marker.disk_total));
        let durable = default_durable + others.sum::<u64>();
        let total = default_durable + default_pending + named.listed.values().map(|own| own.disk_total()).sum::<u64>();
        (durable, total.saturating_sub(durable))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_databases_leave_their_share_to_the_large_ones() {
        assert_eq!(max_min_share(90, vec![]), 90);
        assert_eq!(max_min_share(90, vec![0, 0, 10]), 80);
        assert_eq!(max_min_share(90, vec![500, 10]), 40);
        assert_eq!(max_min_share(90, vec![500, 500]), 30);
    }
}

//! The memtable that replaces the active one when a large transaction commits.

use std::sync::atomic::Ordering::Relaxed;

use super::{Entry, Hashed, Map, MemTable, cost, whole};

impl MemTable {
    /// A sorted copy with the changes of a large transaction. Inserting and sorting them in place would keep readers from
    /// the lock for seconds, also on the threads that send heartbeats.
    pub(crate) fn with_large_batch<'c>(
        &self,
        seq: u64,
        changes: impl IntoIterator<Item = Hashed<'c>>,
        record_bytes: usize,
    ) -> MemTable {
        let copy = self.sibling();
        copy.absorb(self);
        let bytes_before = copy.bytes();
        copy.insert(seq, changes);
        let added = copy.bytes() - bytes_before + record_bytes;
        copy.large_bytes.store(added.max(self.large_bytes.load(Relaxed)), Relaxed);
        copy.sort();
        copy
    }

    /// Lets `edit` change the newest values in place, given the first byte of their keys. No snapshot may have this memtable yet.
    pub(crate) fn edit_values(&self, edit: impl Fn(u8, &mut [u8])) {
        let Map { arena, entries, .. } = &mut *self.write();
        for (key, value) in entries.iter().filter_map(|entry| Some((entry.key, entry.newest.value?))) {
            edit(arena.get(key)[0], arena.get_mut(value));
        }
    }

    /// Makes a prepared memtable the batch `seq`, on top of `active` and below the rest of that batch.
    pub(crate) fn publish<'c>(
        &self,
        seq: u64,
        active: &MemTable,
        changes: impl IntoIterator<Item = Hashed<'c>>,
        record_bytes: usize,
    ) {
        self.write().entries.iter_mut().for_each(|Entry { newest, .. }| (newest.seq, newest.older) = (seq, None));
        self.large_bytes.store((self.bytes() + record_bytes).max(active.large_bytes.load(Relaxed)), Relaxed);
        let active = active.read();
        self.in_turns(&active.entries, |map, Entry { key, half, newest }| {
            let change = (active.arena.get(*key), active.value(*newest));
            if map.find(whole(*half), change.0).is_some() {
                return 0;
            }
            map.insert(newest.seq, whole(*half), change);
            cost(change)
        });
        self.insert(seq, changes);
        self.sort();
    }
}

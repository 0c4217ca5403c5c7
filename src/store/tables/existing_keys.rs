//! A cache of existing row keys, so that an upsert need not read the old row.
//!
//! A key is added when it is found, and removed when it is deleted or when the full cache is cleared. So every cached
//! key existed when the current batch began, but not every existing key is cached. The keys of a dropped table stay in
//! it, which is harmless because table ids are never reused.

use hashbrown::HashTable;

use crate::engine::{Arena, ArenaOffset, whole};

/// The most bytes of keys; the hash table for 200,000 of them takes half as much.
const MOST_BYTES: usize = 4 << 20;

struct Entry {
    key: ArenaOffset,
    /// The key's 32-bit hash.
    half: u32,
}

/// Keys that exist.
#[derive(Default)]
pub(crate) struct ExistingKeyCache {
    /// The keys, including removed ones.
    arena: Arena,
    /// The size of the keys in bytes.
    bytes: usize,
    by_key: HashTable<Entry>,
}

impl ExistingKeyCache {
    /// Whether `key`, with this hash, is known to exist.
    pub(crate) fn has(&self, hash: u64, key: &[u8]) -> bool {
        self.by_key.find(hash, |entry| self.arena.get(entry.key) == key).is_some()
    }

    /// Adds `key`, which was not in the cache.
    pub(crate) fn add(&mut self, hash: u64, key: &[u8]) {
        if self.bytes + key.len() > MOST_BYTES {
            *self = ExistingKeyCache::default();
        }
        self.bytes += key.len();
        let entry = Entry { key: self.arena.put(key), half: hash as u32 };
        self.by_key.insert_unique(hash, entry, |entry| whole(entry.half));
    }

    /// Removes `key`.
    pub(crate) fn remove(&mut self, hash: u64, key: &[u8]) {
        if let Ok(found) = self.by_key.find_entry(hash, |entry| self.arena.get(entry.key) == key) {
            found.remove();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::MemTable;

    #[test]
    fn what_was_added_is_there_until_it_is_removed_or_room_is_short() {
        let (mut known, hasher) = (ExistingKeyCache::default(), MemTable::default());
        let key = |n: u32| [vec![7; (n % 300) as usize], n.to_be_bytes().to_vec()].concat();
        let keys: Vec<(u64, Vec<u8>)> = (0..20_000).map(key).map(|key| (hasher.hash(&key), key)).collect();
        for (hash, key) in &keys {
            assert!(!known.has(*hash, key));
            known.add(*hash, key);
        }
        let even = |n: &usize| n.is_multiple_of(2);
        for (n, (hash, key)) in keys.iter().enumerate() {
            assert!(known.has(*hash, key));
            if even(&n) {
                known.remove(*hash, key);
                known.remove(*hash, key);
            }
        }
        assert!(keys.iter().enumerate().all(|(n, (hash, key))| known.has(*hash, key) != even(&n)));
        for n in 20_000..60_000 {
            known.add(hasher.hash(&key(n)), &key(n));
        }
        assert!(known.bytes <= MOST_BYTES && known.has(hasher.hash(&key(59_999)), &key(59_999)));
        assert!(keys.iter().all(|(hash, key)| !known.has(*hash, key)), "all were forgotten");
    }
}

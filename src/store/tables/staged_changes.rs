//! The changes of a batch, by key. Their bytes lie in an arena, so that staging one allocates nothing.

use hashbrown::{HashTable, hash_table};

use crate::engine::{Arena, ArenaMark, ArenaOffset, Hashed};

/// The newest change of each key, in the order in which the keys were first changed.
pub(crate) struct StagedChanges {
    arena: Arena,
    entries: Vec<Entry>,
    /// Their positions, by key.
    by_key: HashTable<u32>,
    savepoint: Option<Savepoint>,
}

struct Entry {
    hash: u64,
    key: ArenaOffset,
    value: Option<ArenaOffset>,
}

struct Savepoint {
    entries: usize,
    arena: ArenaMark,
    /// The earlier values of the keys that have changed again since, the latest last.
    replaced: Vec<(u32, Option<ArenaOffset>)>,
}

impl StagedChanges {
    pub(super) fn with_capacity(changes: usize) -> StagedChanges {
        StagedChanges {
            arena: Arena::short_lived(),
            entries: Vec::with_capacity(changes),
            by_key: HashTable::with_capacity(changes),
            savepoint: None,
        }
    }

    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(super) fn get(&self, position: u32) -> Hashed<'_> {
        let Entry { hash, key, value } = self.entries[position as usize];
        Hashed { hash, key: self.arena.get(key), value: value.map(|value| self.arena.get(value)) }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = Hashed<'_>> {
        (0..self.len() as u32).map(|position| self.get(position))
    }

    /// The change of a key with this hash.
    pub(super) fn find(&self, hash: u64, key: &[u8]) -> Option<Hashed<'_>> {
        let is_same = |position: &u32| self.arena.get(self.entries[*position as usize].key) == key;
        self.by_key.find(hash, is_same).map(|position| self.get(*position))
    }

    pub(super) fn insert(&mut self, Hashed { hash, key, value }: Hashed<'_>) {
        let StagedChanges { arena, entries, by_key, savepoint } = self;
        let is_same = |position: &u32| arena.get(entries[*position as usize].key) == key;
        let position = match by_key.entry(hash, is_same, |position| entries[*position as usize].hash) {
            hash_table::Entry::Occupied(found) => *found.get(),
            hash_table::Entry::Vacant(vacant) => {
                vacant.insert(entries.len() as u32);
                entries.push(Entry { hash, key: arena.put(key), value: value.map(|value| arena.put(value)) });
                return;
            }
        };
        let stored = &mut entries[position as usize].value;
        match (savepoint.as_mut().filter(|savepoint| (position as usize) < savepoint.entries), *stored, value) {
            (Some(savepoint), ..) => savepoint.replaced.push((position, *stored)),
            // A counter that changes with each row takes no more memory.
            (None, Some(old), Some(new)) if arena.get(old).len() == new.len() => {
                return arena.get_mut(old).copy_from_slice(new);
            }
            (None, ..) => {}
        }
        *stored = value.map(|value| arena.put(value));
    }

    /// Removes the changes that fail the test, and frees their memory. A savepoint must precede all changes.
    pub(super) fn retain(&mut self, test: impl Fn(&[u8]) -> bool) {
        debug_assert!(self.savepoint.as_ref().is_none_or(|savepoint| savepoint.entries == 0));
        let mut kept = StagedChanges::with_capacity(self.len());
        self.iter().filter(|change| test(change.key)).for_each(|change| kept.insert(change));
        *self = StagedChanges { savepoint: self.savepoint.take(), ..kept };
    }

    /// Starts recording changes, until `release` or `roll_back`.
    pub(super) fn savepoint(&mut self) {
        self.savepoint = Some(Savepoint { entries: self.len(), arena: self.arena.mark(), replaced: Vec::new() });
    }

    /// The number of changed keys at the savepoint, if there is one.
    pub(super) fn len_at_savepoint(&self) -> Option<usize> {
        self.savepoint.as_ref().map(|savepoint| savepoint.entries)
    }

    /// The positions of the keys that have changed since the savepoint; some may come twice.
    pub(super) fn since_savepoint(&self) -> impl Iterator<Item = u32> {
        self.savepoint.iter().flat_map(|savepoint| {
            let replaced = savepoint.replaced.iter().map(|(position, _)| *position);
            replaced.chain(savepoint.entries as u32..self.len() as u32)
        })
    }

    pub(super) fn release(&mut self) {
        self.savepoint = None;
    }

    pub(super) fn roll_back(&mut self) {
        let Some(Savepoint { entries, arena, replaced }) = self.savepoint.take() else { return };
        for (position, value) in replaced.into_iter().rev() {
            self.entries[position as usize].value = value;
        }
        for (position, entry) in (entries as u32..).zip(self.entries.drain(entries..)) {
            if let Ok(found) = self.by_key.find_entry(entry.hash, |other| *other == position) {
                found.remove();
            }
        }
        self.arena.truncate(arena);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn rollbacks_agree_with_a_map(
            writes in vec((vec((0..12_u8, prop::option::of(prop::sample::select(vec![0, 1, 9, 5_000]))), 0..20), any::<bool>()), 1..12),
        ) {
            let mut staged = StagedChanges::with_capacity(0);
            let mut map = BTreeMap::new();
            for (turn, (changes, is_kept)) in writes.into_iter().enumerate() {
                let before = map.clone();
                staged.savepoint();
                for (step, (key, length)) in changes.into_iter().enumerate() {
                    let value = length.map(|length| vec![(20 * turn + step) as u8; length]);
                    staged.insert(Hashed { hash: u64::from(key % 3), key: &[key], value: value.as_deref() });
                    map.insert(key, value);
                }
                if is_kept {
                    staged.release();
                } else {
                    staged.roll_back();
                    map = before;
                }
                prop_assert_eq!(staged.len(), map.len());
                for key in 0..12 {
                    let found = staged.find(u64::from(key % 3), &[key]).map(|change| change.value.map(Vec::from));
                    prop_assert_eq!(found.as_ref(), map.get(&key));
                }
            }
        }
    }
}

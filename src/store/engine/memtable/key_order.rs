//! The order of a memtable's keys, which is computed only as far as scans need it.
//!
//! Bulk work alternates between scans and inserts: an index build reads rows and adds entries, and a cascade reads the
//! children of one parent after the other. With one sorted list, each scan would first have to merge all new keys into it,
//! which takes quadratic time. So each `KeySpace` has its own list, and a scan leaves the new keys of a space unsorted if
//! they are all before or after its range. Inserts do nothing here: a scan first assigns the new entries to their spaces.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use super::{Entry, Map, PAGE, TURN};
use crate::engine::arena::Arena;
use crate::engine::key_space::KeySpace;

/// How many entries are assigned per acquisition of the lock.
const ASSIGNED_PER_TURN: usize = 16 * TURN;

/// If more than one key in this many is not sorted yet, all keys of the space are sorted again.
const ANEW: usize = 8;

/// A thread that must not wait sorts at most this many new keys, among at most this many.
const QUICK_SORT: (usize, usize) = (2 << 10, 64 << 10);

/// The keys from `from` (inclusive) to `to` (exclusive) that exist at `seq`.
#[derive(Clone, Copy)]
pub(super) struct ScanRange<'k> {
    pub(super) from: &'k [u8],
    pub(super) to: &'k [u8],
    pub(super) seq: u64,
}

/// An entry with the first bytes of its key after the prefix of its space: most comparisons need no more.
#[derive(Clone, Copy, Default)]
pub(super) struct Ranked {
    head: [u8; 16],
    pub(super) entry: u32,
}

impl Ranked {
    /// A number that sorts as its head does.
    fn number(&self) -> u128 {
        u128::from_be_bytes(self.head)
    }
}

/// The keys of one space.
#[derive(Clone, Copy)]
struct Keys<'m> {
    arena: &'m Arena,
    entries: &'m [Entry],
    space: KeySpace,
}

impl<'m> Keys<'m> {
    fn get(self, entry: u32) -> &'m [u8] {
        self.arena.get(self.entries[entry as usize].key)
    }

    /// The number of a key's head. The keys of other spaces have the least or the greatest.
    fn number(self, key: &[u8]) -> u128 {
        let Some(rest) = key.strip_prefix(self.space.prefix()) else {
            return if key < self.space.prefix() { u128::MIN } else { u128::MAX };
        };
        let mut head = [0; 16];
        let length = rest.len().min(head.len());
        head[..length].copy_from_slice(&rest[..length]);
        u128::from_be_bytes(head)
    }

    fn rank(self, entry: u32) -> Ranked {
        Ranked { head: self.number(self.get(entry)).to_be_bytes(), entry }
    }

    fn sort(self, list: &mut [Ranked]) {
        let by_key = |one: &Ranked, other: &Ranked| self.get(one.entry).cmp(self.get(other.entry));
        // Keys with the same head were mostly inserted in their order, and then each is read only once.
        list.sort_unstable_by_key(|ranked| (ranked.number(), ranked.entry));
        for ties in list.chunk_by_mut(|one, other| one.head == other.head) {
            ties.sort_unstable_by(by_key);
        }
    }

    /// How many keys in a sorted list are less than `key`.
    fn place(self, list: &[Ranked], key: &[u8]) -> usize {
        let own = self.number(key);
        list.partition_point(|ranked| match ranked.number().cmp(&own) {
            Ordering::Equal => self.get(ranked.entry) < key,
            unequal => unequal.is_lt(),
        })
    }

    /// The part of a sorted list that is in a range.
    fn within<'l>(self, list: &'l [Ranked], range: ScanRange<'_>) -> &'l [Ranked] {
        let rest = &list[self.place(list, range.from)..];
        // Usually there are few.
        let near = &rest[..rest.len().min(PAGE.0)];
        match self.place(near, range.to) {
            few if few < near.len() => &near[..few],
            _ => &rest[..self.place(rest, range.to)],
        }
    }
}

/// The entries of one space. Each is in one of three lists.
#[derive(Default)]
struct SpaceOrder {
    sorted: Vec<Ranked>,
    /// A few later ones, sorted as well. Without it, scans that alternate with inserts would copy `sorted` each time.
    recent: Vec<Ranked>,
    /// The latest ones, in insertion order, and the least and the greatest number of their heads.
    unsorted: Vec<u32>,
    least: u128,
    greatest: u128,
}

impl SpaceOrder {
    fn push(&mut self, ranked: Ranked) {
        if self.unsorted.is_empty() {
            self.least = u128::MAX;
            self.greatest = u128::MIN;
        }
        self.least = self.least.min(ranked.number());
        self.greatest = self.greatest.max(ranked.number());
        self.unsorted.push(ranked.entry);
    }

    /// Whether the unsorted keys, with so many more, are so few that `recent` takes them more quickly than `sorted`.
    fn has_few_new_keys(&self, more: usize) -> bool {
        let new = self.unsorted.len() + more;
        new <= TURN / 4 && new + self.recent.len() <= 4 * self.sorted.len().isqrt()
    }

    /// All its entries in one sorted list.
    fn merged(&self, keys: Keys<'_>) -> Vec<Ranked> {
        let new = self.recent.iter().copied().chain(self.unsorted.iter().map(|entry| keys.rank(*entry)));
        let (known, added) = (self.sorted.len(), self.recent.len() + self.unsorted.len());
        let mut all = Vec::with_capacity(known + added);
        all.extend_from_slice(&self.sorted);
        if added * ANEW > known {
            all.extend(new);
            keys.sort(&mut all);
            return all;
        }
        let mut new: Vec<Ranked> = new.collect();
        keys.sort(&mut new);
        all.resize(known + added, Ranked::default());
        let mut end = known;
        for (before, ranked) in new.into_iter().enumerate().rev() {
            let at = keys.place(&all[..end], keys.get(ranked.entry));
            all.copy_within(at..end, at + before + 1);
            all[at + before] = ranked;
            end = at;
        }
        all
    }

    /// Its sorted entries in a range, in key order or in the reverse.
    fn scan<'m>(
        &'m self,
        keys: Keys<'m>,
        range: ScanRange<'_>,
        backwards: bool,
    ) -> impl Iterator<Item = u32> + use<'m> {
        let mut old = keys.within(&self.sorted, range);
        let mut new = keys.within(&self.recent, range);
        std::iter::from_fn(move || {
            let key = |list: &[Ranked]| {
                if backwards { list.last() } else { list.first() }.map(|ranked| keys.get(ranked.entry))
            };
            let is_new = key(new).is_some_and(|new| key(old).is_none_or(|old| (new < old) != backwards));
            let list = if is_new { &mut new } else { &mut old };
            if backwards { list.split_off_last() } else { list.split_off_first() }.map(|ranked| ranked.entry)
        })
    }
}

/// The orders of all spaces.
#[derive(Default)]
pub(super) struct KeyOrder {
    spaces: BTreeMap<KeySpace, SpaceOrder>,
    /// How many of the first entries they have.
    assigned: usize,
}

impl KeyOrder {
    /// Forgets all entries but so many first ones.
    pub(super) fn truncate(&mut self, entries: usize) {
        if self.assigned <= entries {
            return;
        }
        self.assigned = entries;
        for order in self.spaces.values_mut() {
            order.sorted.retain(|ranked| (ranked.entry as usize) < entries);
            order.recent.retain(|ranked| (ranked.entry as usize) < entries);
            order.unsorted.retain(|entry| (*entry as usize) < entries);
        }
    }

    /// All spaces, in order.
    pub(super) fn spaces(&self) -> Vec<KeySpace> {
        self.spaces.keys().copied().collect()
    }

    /// The entries of a space that `set_sorted` has given it.
    pub(super) fn sorted(&self, space: KeySpace) -> &[Ranked] {
        let order = &self.spaces[&space];
        debug_assert!(order.recent.is_empty() && order.unsorted.is_empty());
        &order.sorted
    }

    /// Replaces the lists of a space by the result of `Map::merged`. No entry may have been assigned in between.
    pub(super) fn set_sorted(&mut self, space: KeySpace, sorted: Vec<Ranked>) {
        let length = sorted.len();
        let old = self.spaces.insert(space, SpaceOrder { sorted, ..SpaceOrder::default() }).unwrap_or_default();
        debug_assert_eq!(length, old.sorted.len() + old.recent.len() + old.unsorted.len());
    }

    fn in_range(&self, range: ScanRange<'_>) -> impl DoubleEndedIterator<Item = (&KeySpace, &SpaceOrder)> + use<'_> {
        self.spaces.range(KeySpace::of(range.from)..=KeySpace::of(range.to.max(range.from)))
    }
}

impl Map {
    fn keys(&self, space: KeySpace) -> Keys<'_> {
        Keys { arena: &self.arena, entries: &self.entries, space }
    }

    /// Assigns some new entries to their spaces; returns whether there are more.
    pub(super) fn assign(&mut self) -> bool {
        let Map { arena, entries, order, .. } = self;
        let end = entries.len().min(order.assigned + ASSIGNED_PER_TURN);
        for entry in order.assigned..end {
            let space = KeySpace::of(arena.get(entries[entry].key));
            order.spaces.entry(space).or_default().push(Keys { arena, entries, space }.rank(entry as u32));
        }
        order.assigned = end;
        end < entries.len()
    }

    /// The spaces whose unsorted entries may be in a range. Entries are in the order of their first versions.
    fn unsorted_spaces<'m>(&'m self, range: ScanRange<'m>) -> impl Iterator<Item = KeySpace> {
        let is_needed = move |(space, order): &(&KeySpace, &SpaceOrder)| {
            let keys = self.keys(**space);
            order.unsorted.first().is_some_and(|first| self.at(*first, range.seq).is_some())
                && keys.number(range.from) <= order.greatest
                && order.least <= keys.number(range.to)
        };
        self.order.in_range(range).filter(is_needed).map(|(space, _)| *space)
    }

    /// Whether `scan` finds all keys of a range.
    pub(super) fn is_ordered(&self, range: ScanRange<'_>) -> bool {
        let next = self.order.assigned;
        let is_assigned = next == self.entries.len() || self.at(next as u32, range.seq).is_none();
        is_assigned && self.unsorted_spaces(range).next().is_none()
    }

    /// Whether ordering a range may take milliseconds.
    pub(super) fn has_many_new_keys(&self, range: ScanRange<'_>) -> bool {
        let unassigned = self.entries.len() - self.order.assigned;
        let mut new = unassigned;
        for (_, order) in self.order.in_range(range).filter(|(_, order)| !order.has_few_new_keys(unassigned)) {
            if order.sorted.len() > QUICK_SORT.1 {
                return true;
            }
            new += order.recent.len() + order.unsorted.len();
        }
        new > QUICK_SORT.0
    }

    /// Orders a range in the spaces that have few new keys, and returns the others, which have to be `merged`.
    pub(super) fn extend_recent(&mut self, range: ScanRange<'_>) -> Vec<KeySpace> {
        let mut spaces: Vec<KeySpace> = self.unsorted_spaces(range).collect();
        let Map { arena, entries, order, .. } = self;
        spaces.retain(|&space| {
            let Some(order) = order.spaces.get_mut(&space).filter(|order| order.has_few_new_keys(0)) else {
                return true;
            };
            let keys = Keys { arena, entries, space };
            for entry in order.unsorted.drain(..) {
                order.recent.insert(keys.place(&order.recent, keys.get(entry)), keys.rank(entry));
            }
            false
        });
        spaces
    }

    /// All entries of a space in key order; `None` if they already are in one list.
    pub(super) fn merged(&self, space: KeySpace) -> Option<Vec<Ranked>> {
        let order = self.order.spaces.get(&space)?;
        (!order.recent.is_empty() || !order.unsorted.is_empty()).then(|| order.merged(self.keys(space)))
    }

    /// The entries in a range, in key order or in the reverse. Some may not exist at its sequence number.
    pub(super) fn scan<'m>(&'m self, range: ScanRange<'m>, backwards: bool) -> impl Iterator<Item = u32> {
        debug_assert!(self.is_ordered(range));
        let mut spaces = self.order.in_range(range);
        std::iter::from_fn(move || if backwards { spaces.next_back() } else { spaces.next() })
            .flat_map(move |(space, order)| order.scan(self.keys(*space), range, backwards))
    }
}

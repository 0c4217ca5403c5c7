//! The changes of a batch in key order, as far as its scans have needed that.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Included};

use super::keys;
use super::staged_changes::StagedChanges;
use crate::engine::{Hashed, KeySpace};

/// The positions of the changes whose keys have one prefix.
#[derive(Default)]
struct Positions {
    by_key: BTreeMap<Vec<u8>, u32>,
    /// How many of the batch's first changes were considered.
    seen: usize,
}

/// The order for each table and index that was scanned, by its prefix. Other ranges have the empty prefix.
#[derive(Default)]
pub(super) struct StagedOrder(BTreeMap<Vec<u8>, Positions>);

impl StagedOrder {
    /// Those of the first `length` changes that are from `from` (inclusive) to `to` (exclusive), in key order.
    pub(super) fn range<'s>(
        &'s mut self,
        staged: &'s StagedChanges,
        length: usize,
        from: &'s [u8],
        to: &'s [u8],
    ) -> impl Iterator<Item = Hashed<'s>> {
        let space = KeySpace::of(from);
        let is_in_space = to.starts_with(space.prefix()) || to == keys::end(space.prefix());
        let prefix = if is_in_space { space.prefix() } else { &[] };
        let positions = self.0.entry(prefix.to_vec()).or_default();
        let new = (positions.seen as u32..length as u32).map(|position| (staged.get(position).key, position));
        positions
            .by_key
            .extend(new.filter(|(key, _)| key.starts_with(prefix)).map(|(key, position)| (key.into(), position)));
        positions.seen = positions.seen.max(length);
        let inside = positions.by_key.range::<[u8], _>((Included(from), Excluded(to.max(from))));
        inside.filter(move |(_, position)| (**position as usize) < length).map(|(_, position)| staged.get(*position))
    }

    /// Forgets the changes from this position on.
    pub(super) fn truncate(&mut self, staged: &StagedChanges, length: usize) {
        for positions in self.0.values_mut().filter(|positions| positions.seen > length) {
            for position in length..positions.seen {
                positions.by_key.remove(staged.get(position as u32).key);
            }
            positions.seen = length;
        }
    }
}

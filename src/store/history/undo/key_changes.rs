//! Keeps together the two halves of a change of a row id, which the history has as a deletion, an insertion and a link.
//!
//! If an undo skipped one half and reverted the other, the row would be lost or doubled. A row may also take the id that
//! another has given up. So the links form a graph, and a conflict of one id leaves out its whole connected component.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use super::select_changes::RowHash;

/// The links between ids that have had the same row.
#[derive(Default)]
pub(super) struct KeyChanges {
    /// Each in both directions.
    links: BTreeSet<(RowHash, RowHash)>,
    /// The linked ids that this pass of the check has found to have a conflict.
    conflicts: BTreeSet<RowHash>,
}

fn links_of(row: RowHash) -> RangeInclusive<(RowHash, RowHash)> {
    (row, RowHash::MIN)..=(row, RowHash::MAX)
}

impl KeyChanges {
    /// The most memory that one link takes, until its ids are left out.
    pub(super) const LINK_BYTES: usize = 2 * size_of::<[RowHash; 8]>();

    pub(super) fn link(&mut self, from: RowHash, to: RowHash) {
        self.links.extend([(from, to), (to, from)]);
    }

    /// Notes a conflict of any row.
    pub(super) fn add_conflict(&mut self, row: RowHash) {
        if self.links.range(links_of(row)).next().is_some() {
            self.conflicts.insert(row);
        }
    }

    /// Removes the components that have a conflict, and returns their ids.
    pub(super) fn take_conflicting(&mut self) -> BTreeSet<RowHash> {
        let mut taken = BTreeSet::new();
        while let Some(row) = self.conflicts.pop_first() {
            taken.insert(row);
            let links = self.links.extract_if(links_of(row), |_| true);
            self.conflicts.extend(links.map(|(_, other)| other));
        }
        taken
    }
}

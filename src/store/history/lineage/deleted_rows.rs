//! The deleted rows of a trace, which an undo may bring back.
//!
//! The history marks a write as an undo, but does not say of what. An undo puts a row back under its rowid, or across a
//! rebuild under its key, with the values that it had. If that leaves a choice between rows, the trace does not choose.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use xxhash_rust::xxh3::xxh3_64;

use super::successions::identity;
use crate::StoreError;
use crate::tables::encode;
use ddb_model::{Table, Value};

/// Where an undo may put a row.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Slot {
    /// A rowid, among those of the tables that share a numbering.
    Rowid(usize, i64),
    /// The hash of a primary key.
    Key(u64),
}

/// A version of a row, without its values.
pub(super) struct RowDigest {
    table: Arc<Table>,
    hashes: Vec<u64>,
    rowid: Slot,
    key: Option<Slot>,
}

impl RowDigest {
    pub(super) fn new(
        table: &Arc<Table>,
        numbering: usize,
        rowid: i64,
        values: &[Value],
    ) -> Result<RowDigest, StoreError> {
        let hashes =
            values.iter().map(|value| Ok(xxh3_64(&encode("", value)?))).collect::<Result<Vec<_>, StoreError>>()?;
        let places = identity(table);
        let has_key = !places.is_empty() && places.iter().all(|place| values[*place] != Value::Null);
        let key = places.iter().flat_map(|place| hashes[*place].to_le_bytes());
        let key = has_key.then(|| Slot::Key(xxh3_64(&Vec::from_iter(key))));
        Ok(RowDigest { table: table.clone(), hashes, rowid: Slot::Rowid(numbering, rowid), key })
    }

    fn slots(&self) -> impl Iterator<Item = Slot> + use<> {
        [self.rowid].into_iter().chain(self.key)
    }

    /// Whether they agree in the columns that both have.
    fn has_values_of(&self, other: &RowDigest) -> bool {
        self.table.columns.iter().zip(&self.hashes).all(|(column, hash)| {
            let place = match self.table.id == other.table.id {
                true => other.table.place_of(column.id),
                false => other.table.column(&column.name).ok(),
            };
            place.is_none_or(|place| other.hashes[place] == *hash)
        })
    }
}

pub(super) struct DeletedRow {
    /// The rowid that it had when the trace began; `None` for a later row.
    pub(super) origin: Option<i64>,
    pub(super) revision: u64,
    /// The position of its table in the trace.
    pub(super) stage: usize,
    /// Whether the history has no earlier deletion under its rowid.
    pub(super) is_first: bool,
    pub(super) digest: RowDigest,
}

/// Which row an undo has written.
pub(super) enum Restored {
    /// None of those that were deleted.
    Other,
    /// A deleted one, with its origin.
    Row(Option<i64>),
    /// Perhaps one with these origins.
    Unclear(Vec<i64>),
}

/// What is known of the write of an undo.
pub(super) struct UndoWrite<'d> {
    pub(super) digest: &'d RowDigest,
    pub(super) stage: usize,
    /// For the undo of a migration: the revision before that, and its last one.
    pub(super) migration: Option<(u64, u64)>,
    /// The revision of the row that it overwrites, unless it inserts one.
    pub(super) overwrites: Option<u64>,
}

#[derive(Default)]
pub(super) struct DeletedRows {
    /// By a serial number.
    rows: BTreeMap<usize, DeletedRow>,
    slots: BTreeSet<(Slot, usize)>,
    count: usize,
    /// About the memory that they have taken.
    pub(super) bytes: usize,
}

impl DeletedRows {
    pub(super) fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    fn in_slot(&self, slot: Slot) -> impl Iterator<Item = usize> {
        self.slots.range((slot, 0)..=(slot, usize::MAX)).map(|(_, number)| *number)
    }

    /// Returns whether it is kept. A later row is only kept if it could be mistaken for another one, such as one that it
    /// `is_exchanged` for.
    pub(super) fn add(&mut self, row: DeletedRow, is_exchanged: bool) -> bool {
        let is_alone = !is_exchanged && row.digest.slots().all(|slot| self.in_slot(slot).next().is_none());
        if row.origin.is_none() && is_alone {
            return false;
        }
        self.count += 1;
        self.bytes += 2 * (size_of::<DeletedRow>() + 2 * size_of::<(Slot, usize)>()) + size_of_val(&*row.digest.hashes);
        self.slots.extend(row.digest.slots().map(|slot| (slot, self.count)));
        self.rows.insert(self.count, row);
        true
    }

    /// Finds the row that an undo has brought back, and takes it out.
    pub(super) fn restore(&mut self, write: &UndoWrite<'_>) -> Restored {
        let by_rowid: Vec<usize> = self.in_slot(write.digest.rowid).collect();
        let by_key = write.digest.key.into_iter().flat_map(|slot| self.in_slot(slot));
        let by_key = by_key.filter(|number| self.rows[number].stage < write.stage || write.migration.is_some());
        let is_reverted = |number: &usize| {
            write.migration.is_none_or(|(start, end)| (start + 1..=end).contains(&self.rows[number].revision))
        };
        let candidates: BTreeSet<usize> = by_rowid.iter().copied().chain(by_key).filter(is_reverted).collect();
        let fits = |number: &&usize| {
            let row = &self.rows[*number];
            // Otherwise it may revert an update of the row that has taken the place.
            let was_replaced = write.migration.is_some() || write.overwrites.is_none_or(|own| own == row.revision);
            // The undo of several revisions may bring back earlier values than the last.
            let is_only = candidates.len() == 1 && row.is_first && by_rowid.len() == 1;
            was_replaced && row.digest.has_values_of(write.digest)
                || is_only && write.overwrites.is_none() && write.migration.is_none()
        };
        let fitting: Vec<usize> = candidates.iter().filter(fits).copied().collect();
        let origins: BTreeSet<Option<i64>> = fitting.iter().map(|number| self.rows[number].origin).collect();
        if let Some(number) = fitting.last().filter(|_| origins.len() == 1)
            && let Some(row) = self.rows.remove(number)
        {
            row.digest.slots().for_each(|slot| _ = self.slots.remove(&(slot, *number)));
            return Restored::Row(row.origin);
        }
        let origins: Vec<i64> = candidates.iter().filter_map(|number| self.rows[number].origin).collect();
        if origins.is_empty() { Restored::Other } else { Restored::Unclear(origins) }
    }
}

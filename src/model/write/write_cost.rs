//! What a write costs to apply and to store, and how much it may cost.
//!
//! Replicas refuse writes by this measure, so its formulas are part of edition 5, or of edition 8 for copied pages, and
//! never change.

use std::ops::{Add, AddAssign};

use serde::{Deserialize, Serialize};

use crate::{ColumnType, Index, MAX_INDEXED_BYTES, Reason, Table, Value};

/// The overhead of a key-value pair, of a change in the history, and the size of a tombstone.
const PAIR_BYTES: u64 = 64;
const CHANGE_BYTES: u64 = 24;
const TOMBSTONE_BYTES: u64 = 96;

/// A larger pair gets a page of its own in the file, whose size is a power of two.
const SHARED_PAGE_BYTES: u64 = 2 << 10;

/// What a page has for each pair besides its key and value.
const STORED_PAIR_BYTES: u64 = 12;

/// The memory that a write always gets, so that a low `transaction_mb` does not stop ordinary batches.
const MIN_MEMORY: u64 = 32 << 20;

/// The bytes that a write produces.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WriteCost {
    /// The size of its rows and index entries.
    pub pairs: u64,
    /// The size of the same in the file.
    pub pages: u64,
    /// The size of its change record.
    pub record: u64,
    /// The part of the record that is old rows.
    pub old_rows: u64,
    /// The number of its rows, index entries and tombstones.
    pub keys: u64,
}

impl WriteCost {
    /// The size of an ordinary page of the file.
    pub const PAGE_BYTES: u64 = 4 << 10;

    /// What a checkpoint may copy for a key: its page, which may split in two, and the branch above.
    pub const KEY_BYTES: u64 = 3 * WriteCost::PAGE_BYTES;

    /// The space that a pair of this size takes in a page.
    pub fn stored_bytes(bytes: usize) -> u64 {
        bytes as u64 + STORED_PAIR_BYTES
    }

    /// What a checkpoint may copy of the pairs between two changed keys. `gap` is their size, up to the `last_pair` that
    /// completes a page. Pages are at least a third full, and a larger pair may share its page with those before it.
    pub fn copies_of_gap(gap: u64, last_pair: u64) -> u64 {
        let large_page = if last_pair > WriteCost::PAGE_BYTES { last_pair.next_power_of_two() } else { 0 };
        3 * gap.min(WriteCost::PAGE_BYTES) + large_page
    }

    /// The space that may stay unused beside a new pair of this size, if `pair` does not count it: pages split in halves.
    pub fn unused_beside(bytes: usize) -> u64 {
        if bytes as u64 + PAIR_BYTES > SHARED_PAGE_BYTES { 0 } else { bytes as u64 }
    }

    /// The cost of putting or deleting a pair of this size.
    pub fn pair(bytes: usize) -> WriteCost {
        let pairs = bytes as u64 + PAIR_BYTES;
        let pages = if pairs > SHARED_PAGE_BYTES { pairs.next_power_of_two() } else { pairs };
        WriteCost { pairs, pages, keys: 1, ..WriteCost::default() }
    }

    /// The cost of recording a change from `before` to `after` bytes; `None` is a deletion.
    pub fn change(before: usize, after: Option<usize>) -> WriteCost {
        let record = CHANGE_BYTES + before as u64 + after.map_or(TOMBSTONE_BYTES, |bytes| bytes as u64);
        WriteCost { record, old_rows: before as u64, keys: after.is_none().into(), ..WriteCost::default() }
    }

    /// The peak memory of applying it. Pairs are copied from the batch to the memtable.
    pub fn memory(self) -> u64 {
        2 * self.pairs + self.record
    }

    /// The disk space of its checkpoint, without the pages that this copies. A large record fills only half of its pages.
    pub fn disk(self) -> u64 {
        self.pages + 2 * self.record
    }
}

impl Add for WriteCost {
    type Output = WriteCost;

    fn add(self, other: WriteCost) -> WriteCost {
        WriteCost {
            pairs: self.pairs + other.pairs,
            pages: self.pages + other.pages,
            record: self.record + other.record,
            old_rows: self.old_rows + other.old_rows,
            keys: self.keys + other.keys,
        }
    }
}

impl AddAssign for WriteCost {
    fn add_assign(&mut self, other: WriteCost) {
        *self = *self + other;
    }
}

/// The most that one write may cost, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteLimits {
    /// The memory that the smallest member can spare.
    pub memory: u64,
    /// The disk space that a majority can spare.
    pub disk: u64,
}

impl WriteLimits {
    /// Allows any write.
    pub const NONE: WriteLimits = WriteLimits { memory: u64::MAX, disk: u64::MAX };

    /// The memory limit that `check` enforces.
    pub fn max_memory(self) -> u64 {
        self.memory.max(MIN_MEMORY)
    }

    /// Refuses a cost beyond the limits.
    pub fn check(self, cost: WriteCost) -> Result<(), Reason> {
        if cost.memory() > self.max_memory() {
            Err(Reason::ExceedsMemory { mib: self.max_memory() >> 20 })
        } else if cost.disk() > self.disk {
            Err(Reason::ExceedsDisk { mib: self.disk >> 20 })
        } else {
            Ok(())
        }
    }
}

/// What the leader allows the writes of one log entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteBudget {
    /// The limits of each write.
    pub limits: WriteLimits,
    /// Once the entry's writes have used more memory than this, the remaining ones are postponed.
    pub entry_memory: u64,
    /// The limit of the disk cost of all writes ever applied, like a flow-control window. Checkpoints advance it.
    pub disk_window: u64,
}

/// Estimates for the nodes that divide work into batches. Apply does not use them.
impl Table {
    /// About the size of the index entries of a row with these values; without them, about the largest size.
    pub fn index_bytes(&self, values: Option<&[Value]>) -> usize {
        let column_bytes = |place: usize| match values.and_then(|values| values.get(place)) {
            Some(value) => value.size().min(MAX_INDEXED_BYTES),
            None if has_fixed_size(self.columns[place].kind) => 16,
            None => MAX_INDEXED_BYTES,
        };
        let key_bytes = |index: &Index| match self.index_expression(index) {
            Some(expression) => expression.terms.len() * MAX_INDEXED_BYTES,
            None => index.columns.iter().filter_map(|id| self.place_of(*id)).map(column_bytes).sum(),
        };
        self.indexes.iter().map(|index| key_bytes(index) + PAIR_BYTES as usize + 24).sum()
    }

    /// Whether indexes, defaults or generated columns can add so much that 1,000 small rows are a costly write.
    pub fn amplifies_writes(&self) -> bool {
        let mut generated = self.generated_columns().filter_map(|generated| self.place_of(generated.column));
        generated.any(|place| !has_fixed_size(self.columns[place].kind))
            || self.index_bytes(None) + self.defaults().iter().map(Value::size).sum::<usize>() > 6 << 10
    }
}

fn has_fixed_size(kind: ColumnType) -> bool {
    use ColumnType::{Bool, Date, Decimal, Float, Int, Timestamp};
    matches!(kind.for_commands(), Bool | Date | Decimal(_) | Float | Int | Timestamp)
}

//! Divides the rows of an undo into transactions, which check that each row is still as the plan saw it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::derived_rows::{DerivedTable, DerivedWrites};
use super::invert_changes::Judge;
use super::revert::Revert;
use super::select_changes::RowHash;
use super::unique_order::Waiter;
use super::walk::{Walk, WalkMark};
use crate::{StoreError, View};
use ddb_model::{
    Cell, Check, MAX_OPERATIONS, MAX_TRANSACTION_BYTES, Operation, PutMode, SchemaVersion, Table, Thresholds, Write,
};

/// The transactions of an undo, which are read from the history one by one.
pub struct Reverts {
    judge: Judge,
    walk: Walk,
    /// The rows that the walk leaves out: conflicts, and those in `last`.
    skipped: BTreeSet<RowHash>,
    /// The groups that follow all others.
    last: Vec<Vec<Waiter>>,
    /// Whether foreign keys or triggers connect the rows. Those hold between revisions, so transactions are large, and
    /// end with a segment.
    has_constraints: bool,
    /// Whether a row that has a conflict in the `latest` view is left out. Otherwise apply refuses its transaction.
    skips_late_conflicts: bool,
    /// The view in which the rows of the current transaction are read again.
    latest: Option<View>,
    derived: Vec<DerivedTable>,
    state: State,
    /// The state at the beginning of the current transaction.
    saved: Option<(WalkMark, State)>,
}

/// How far the rows have been read, besides the walk.
#[derive(Clone, Default)]
struct State {
    /// The groups that have been read; each goes into one transaction.
    ready: VecDeque<Vec<Revert>>,
    /// How many groups of `last` have been read.
    last_read: usize,
    /// The rows, and their old and new bytes, in the earlier parts of the current transaction.
    earlier: (usize, usize, usize),
    /// The segments that were left at the last row.
    segment: usize,
    late_conflicts: u64,
}

/// The memory of the waiting rows that are read at a time.
const WAITERS_BYTES: usize = 4 << 20;

/// With foreign keys: the rows after which a transaction ends with its segment, and the most bytes in any case.
const KEYED_ROWS: usize = 20_000;
const KEYED_BYTES: usize = 4 * MAX_TRANSACTION_BYTES;

/// The size of index entries after which a transaction ends, where it can.
const INDEX_BYTES: usize = 8 << 20;

/// The cells after which a write ends, where it can. Each has about 100 bytes in memory.
const MAX_CELLS: usize = 64_000;

/// About the memory to apply a row, besides its values.
const ROW_BYTES: usize = 512;

impl Reverts {
    pub(super) fn new(
        judge: Judge,
        skipped: BTreeSet<RowHash>,
        last: Vec<Vec<Waiter>>,
        has_constraints: bool,
        skips_late_conflicts: bool,
    ) -> Reverts {
        let walk = judge.walk();
        let state = State::default();
        Reverts {
            judge,
            walk,
            skipped,
            last,
            has_constraints,
            skips_late_conflicts,
            latest: None,
            derived: Vec::new(),
            state,
            saved: None,
        }
    }

    /// Makes each transaction keep a table in step with its rows.
    pub fn maintain(&mut self, table: DerivedTable) {
        self.derived.push(table);
    }

    /// Makes the next transaction read its rows again in this view, and merge the reverted columns into them.
    pub fn refresh_from(&mut self, latest: View) {
        self.latest = Some(latest);
        self.saved = Some((self.walk.mark(), self.state.clone()));
    }

    /// Goes back to the last `refresh_from`, for another attempt at that transaction.
    pub fn rewind(&mut self) -> Result<(), StoreError> {
        let Some((mark, state)) = self.saved.take() else { return Ok(()) };
        self.state = state;
        self.walk.reset(mark)
    }

    /// The number of planned rows that were left out, because they had a conflict when they were read again.
    pub fn late_conflicts(&self) -> u64 {
        self.state.late_conflicts
    }

    fn peek(&mut self) -> Result<Option<&[Revert]>, StoreError> {
        loop {
            self.read_ahead()?;
            let Some((group, latest)) = self.state.ready.front_mut().zip(self.latest.as_ref()) else { break };
            let mut has_conflict = false;
            for revert in group.iter_mut() {
                has_conflict |= !revert.refresh(latest)?;
            }
            if !(has_conflict && self.skips_late_conflicts) {
                break;
            }
            self.state.late_conflicts += group.len() as u64;
            self.state.ready.pop_front();
        }
        Ok(self.state.ready.front().map(Vec::as_slice))
    }

    /// Reads at least one group, unless one is ready or none is left.
    fn read_ahead(&mut self) -> Result<(), StoreError> {
        while self.state.ready.is_empty() {
            let Some(revert) = self.judge.next_revert(&mut self.walk)? else { return self.read_waiters() };
            if !self.skipped.contains(&revert.hash()) {
                self.state.ready.push_back(vec![revert]);
            }
        }
        Ok(())
    }

    fn read_waiters(&mut self) -> Result<(), StoreError> {
        let first = self.state.last_read;
        let mut bytes = 0;
        while let Some(group) = self.last.get(self.state.last_read).filter(|_| bytes < WAITERS_BYTES) {
            bytes += group.iter().map(|waiter| waiter.memory).sum::<usize>();
            self.state.last_read += 1;
        }
        let groups = &self.last[first..self.state.last_read];
        let mut reverts = self.judge.reverts_at(groups.iter().flatten().map(|waiter| waiter.position))?.into_iter();
        self.state.ready.extend(groups.iter().map(|group| reverts.by_ref().take(group.len()).collect()));
        Ok(())
    }

    /// The next transaction, and the number of its rows; `None` after the last one.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn next_write(&mut self) -> Result<Option<(Write, u64)>, StoreError> {
        self.read(false)
    }

    /// As `next_write`, but a transaction of any size comes in parts.
    pub fn next_part(&mut self) -> Result<Option<(Write, u64)>, StoreError> {
        self.read(self.has_constraints)
    }

    /// If another part of the same transaction follows: about the memory to apply those so far.
    pub fn unfinished_bytes(&self) -> Option<usize> {
        let (rows, old, new) = self.state.earlier;
        (rows > 0).then_some(2 * (old + new) + rows * ROW_BYTES)
    }

    fn read(&mut self, in_parts: bool) -> Result<Option<(Write, u64)>, StoreError> {
        let mut write = RevertWrite::default();
        let (earlier_rows, mut old_bytes, mut new_bytes) = std::mem::take(&mut self.state.earlier);
        let (part_rows, part_end) =
            (KEYED_ROWS.min(Thresholds::current().script_rows), new_bytes + MAX_TRANSACTION_BYTES);
        // Revisions are only merged while they are a small part of what a write may cost.
        let limits = self.judge.view.write_limits();
        let merged_bytes = (limits.max_memory().min(limits.disk) / 16).min(KEYED_BYTES as u64 / 2) as usize;
        let (mut index_bytes, mut cells) = (0, 0);
        while let Some(group) = self.peek()? {
            index_bytes += group.iter().map(Revert::index_bytes).sum::<usize>();
            let (rows, so_far) = (
                earlier_rows + write.checks.len() + group.len(),
                (earlier_rows + write.checks.len(), old_bytes, new_bytes),
            );
            for (old, new) in group.iter().map(Revert::sizes) {
                (old_bytes, new_bytes) = (old_bytes + old, new_bytes + new);
            }
            for column in group.iter().flat_map(Revert::written_columns) {
                (cells, new_bytes) = (cells + 1, new_bytes + column.name.len());
            }
            let segment = self.walk.mark().segments_left;
            let begins_segment = std::mem::replace(&mut self.state.segment, segment) != segment;
            let is_full = if self.has_constraints {
                begins_segment
                    && (rows > KEYED_ROWS
                        || cells > MAX_CELLS
                        || index_bytes > INDEX_BYTES
                        || old_bytes + new_bytes > merged_bytes)
                    || !in_parts && new_bytes > KEYED_BYTES
            } else {
                rows > MAX_OPERATIONS.min(Thresholds::current().batch_rows)
                    || index_bytes > INDEX_BYTES
                    || cells > MAX_CELLS
                    || new_bytes > MAX_TRANSACTION_BYTES / 2
                    || old_bytes + new_bytes > MAX_TRANSACTION_BYTES
            };
            if in_parts
                && !is_full
                && !write.checks.is_empty()
                && (write.checks.len() >= part_rows || cells > MAX_CELLS || new_bytes > part_end)
            {
                self.state.earlier = so_far;
                break;
            }
            let Some(group) = self.state.ready.pop_front_if(|_| write.checks.is_empty() || !is_full) else { break };
            new_bytes += write.add(group, &self.derived);
        }
        Ok(write.finish())
    }
}

/// The parts of a write.
#[derive(Default)]
struct RevertWrite {
    schemas: BTreeMap<u32, SchemaVersion>,
    /// One for each row.
    checks: Vec<Check>,
    operations: Vec<Operation>,
    derived: DerivedWrites,
}

impl RevertWrite {
    fn add_schema(&mut self, table: &Table) {
        let schema = || SchemaVersion { table: table.name.clone(), id: table.id, revision: table.revision };
        self.schemas.entry(table.id).or_insert_with(schema);
    }

    /// Returns the size of the derived rows.
    fn add(&mut self, group: Vec<Revert>, derived: &[DerivedTable]) -> usize {
        if group.len() > 1 {
            // All rows of a cycle give up their unique values first. The history shows one change for each.
            self.operations.extend(group.iter().filter(|revert| revert.current.is_some()).map(delete));
        }
        let mut bytes = 0;
        for revert in group {
            let (table, row_id) = (revert.table.name.clone(), revert.key.text(&revert.table));
            self.add_schema(&revert.table);
            if derived.iter().any(|own| own.table.id == revert.table.id) {
                self.checks.push(Check { table, row_id, exists: None, revision: None, filters: Vec::new() });
                continue;
            }
            for own in derived.iter().filter(|own| own.source == revert.table.id) {
                self.add_schema(&own.table);
                bytes += self.derived.add(own, &revert);
            }
            let revision = revert.current.as_ref().map(|row| row.revision);
            self.checks.push(Check { table, row_id, exists: Some(revision.is_some()), revision, filters: Vec::new() });
            self.operations.push(operation(revert));
        }
        bytes
    }

    /// The write and the number of its rows, if it has any.
    fn finish(self) -> Option<(Write, u64)> {
        let RevertWrite { schemas, checks, mut operations, derived } = self;
        operations.extend(derived.into_operations());
        let (rows, schemas) = (checks.len() as u64, schemas.into_values().collect());
        (rows > 0).then_some((Write::Revert { schemas, checks, operations }, rows))
    }
}

fn delete(revert: &Revert) -> Operation {
    Operation::Delete { table: revert.table.name.clone(), row_id: revert.key.text(&revert.table), if_exists: false }
}

fn operation(mut revert: Revert) -> Operation {
    let Some(values) = revert.target.take() else { return delete(&revert) };
    let cells = revert.table.columns.iter().zip(values).filter(|(column, _)| !revert.table.is_id_column(&column.name));
    let cells = cells.map(|(column, value)| (column.name.clone(), Cell::Exact(value))).collect();
    let (table, row_id) = (revert.table.name.clone(), revert.key.text(&revert.table));
    Operation::Put { table, row_id, cells, mode: PutMode::Replace }
}

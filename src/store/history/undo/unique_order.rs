//! Checks unique values on the state after an undo, and orders the rows so that each write passes the same check.
//!
//! A row whose earlier value another row holds now *waits* for that row. It is a conflict unless the undo takes the value
//! from that row. Rows that wait for each other in a cycle are written together.

use std::collections::{BTreeMap, BTreeSet};

use xxhash_rust::xxh3::xxh3_128;

use super::invert_changes::SKIP;
use super::plan_memory::PlanMemory;
use super::precheck::UndoError;
use super::revert::Revert;
use super::select_changes::RowHash;
use super::walk::Position;
use crate::View;
use crate::tables::keys;
use ddb_model::{Code, Failure, Index, Refusal, Value};

/// Identifies an entry of any unique index in a fixed size.
type EntryHash = u128;

/// The memory that `UniqueValues::order` needs for each value that a row waits for.
const ORDER_BYTES: usize = 300;

/// A row that needs unique values which other rows hold. It is read again when its turn comes.
#[derive(Clone, Copy)]
pub(super) struct Waiter {
    pub(super) row: RowHash,
    pub(super) position: Position,
    /// The size of the values that it gets.
    pub(super) target_bytes: usize,
    /// The memory that it takes once it is read.
    pub(super) memory: usize,
}

/// The unique values that an undo moves.
#[derive(Default)]
pub(super) struct UniqueValues {
    /// The entries that rows get.
    claimed: BTreeSet<EntryHash>,
    waiters: Vec<Waiter>,
    /// The index of a waiter, with each entry that it waits for.
    waits: Vec<(usize, EntryHash)>,
    /// The entries that are waited for, and the row that gives each up, if one does.
    released_by: BTreeMap<EntryHash, Option<RowHash>>,
}

/// What `UniqueValues::claim` found.
pub(super) enum Claim {
    /// The row can be written at any time.
    Free,
    Waits,
    Conflict(Failure),
}

/// The waiting rows, sorted out.
pub(super) struct Ordered {
    /// Those that can be written after all other rows, in this order; each group in one transaction.
    pub(super) groups: Vec<Vec<Waiter>>,
    /// Those whose value stays taken.
    pub(super) conflicts: Vec<Waiter>,
}

/// The store's keys of the entries that a row gives up and gets, for each unique index in which they differ.
type Moves = Vec<(Option<Vec<u8>>, Option<Vec<u8>>)>;

fn moves(revert: &Revert) -> Result<Moves, Refusal> {
    let Revert { table, key, current, target, .. } = revert;
    let entry = |index: &Index, values: Option<&Vec<Value>>| -> Result<_, Refusal> {
        let entry = values.map(|values| index.entry(table, key, values)).transpose()?.flatten();
        Ok(entry.filter(|entry| entry.is_unique).map(|entry| keys::entry(table.id, index.id, &entry.key)))
    };
    let mut moves = Vec::new();
    for index in table.indexes.iter().filter(|index| !index.is_failed()) {
        let (old, new) = (entry(index, current.as_ref().map(|row| &row.values))?, entry(index, target.as_ref())?);
        moves.extend((old != new).then_some((old, new)));
    }
    Ok(moves)
}

/// The failure of a row whose unique value is taken.
pub(super) fn taken(revert: &Revert) -> Failure {
    let message = format!("{} had a unique value that another row has now; nothing was written", revert.name());
    Failure::new(Code::UniqueViolation, message).hint(SKIP)
}

impl UniqueValues {
    /// Claims the unique values of a row, and notes the row if it has to wait.
    pub(super) fn claim(
        &mut self,
        view: &View,
        revert: &Revert,
        memory: &mut PlanMemory<'_>,
    ) -> Result<Claim, UndoError> {
        let entries: Vec<Vec<u8>> = match moves(revert) {
            Ok(moves) => moves.into_iter().filter_map(|(_, new)| new).collect(),
            Err(refusal) => return Ok(Claim::Conflict(Failure::from(refusal).hint(SKIP))),
        };
        if entries.iter().any(|entry| self.claimed.contains(&xxh3_128(entry))) {
            return Ok(Claim::Conflict(taken(revert)));
        }
        memory.charge_items::<EntryHash>(entries.len())?;
        let mut held = Vec::new();
        for entry in entries {
            self.claimed.insert(xxh3_128(&entry));
            held.extend(view.snapshot().look(&entry, |_| Ok(xxh3_128(&entry)))?);
        }
        if held.is_empty() {
            return Ok(Claim::Free);
        }
        memory.charge_items::<(Waiter, [EntryHash; 5])>(held.len())?;
        self.released_by.extend(held.iter().map(|entry| (*entry, None)));
        self.waits.extend(held.into_iter().map(|entry| (self.waiters.len(), entry)));
        self.waiters.push(Waiter {
            row: revert.hash(),
            position: revert.position,
            target_bytes: revert.sizes().1,
            memory: revert.memory(),
        });
        Ok(Claim::Waits)
    }

    pub(super) fn has_waiters(&self) -> bool {
        !self.waiters.is_empty()
    }

    /// Notes which of the awaited values a row gives up. Call it for each row, after all claims.
    pub(super) fn release(&mut self, revert: &Revert) {
        for entry in moves(revert).into_iter().flatten().filter_map(|(old, _)| old) {
            self.released_by.entry(xxh3_128(&entry)).and_modify(|row| *row = Some(revert.hash()));
        }
    }

    /// Sorts the waiting rows topologically.
    pub(super) fn order(self, memory: &mut PlanMemory<'_>) -> Result<Ordered, Failure> {
        let UniqueValues { waiters, waits, released_by, .. } = self;
        memory.charge(waits.len() * ORDER_BYTES)?;
        let positions: BTreeMap<RowHash, usize> = (0..).zip(&waiters).map(|(at, own)| (own.row, at)).collect();
        // For each waiter: the waiters that it waits for, and those that wait for it.
        let (mut awaits, mut awaited_by) = (vec![Vec::new(); waiters.len()], vec![Vec::new(); waiters.len()]);
        let mut stuck = Vec::new();
        for (at, entry) in waits {
            let Some(holder) = released_by[&entry] else {
                stuck.push(at);
                continue;
            };
            if let Some(&holder) = positions.get(&holder) {
                awaits[at].push(holder);
                awaited_by[holder].push(at);
            }
        }
        drop((positions, released_by));
        let mut left: Vec<Option<Waiter>> = waiters.into_iter().map(Some).collect();
        let conflicts = take_reachable(&mut left, stuck, &[&awaited_by]);
        let mut pending: Vec<usize> = awaits.iter().map(Vec::len).collect();
        let mut ready: Vec<usize> = (0..left.len()).filter(|at| pending[*at] == 0).collect();
        let mut groups = Vec::new();
        while let Some(at) = ready.pop() {
            groups.extend(left[at].take().map(|waiter| vec![waiter]));
            for &next in &awaited_by[at] {
                pending[next] -= 1;
                ready.extend((pending[next] == 0).then_some(next));
            }
        }
        let cycles = (0..pending.len()).map(|at| take_reachable(&mut left, vec![at], &[&awaits, &awaited_by]));
        groups.extend(cycles.filter(|group| !group.is_empty()));
        Ok(Ordered { groups, conflicts })
    }
}

/// Takes the rows at `positions`, and all that are left and can be reached from them along these edges.
fn take_reachable(left: &mut [Option<Waiter>], mut positions: Vec<usize>, edges: &[&[Vec<usize>]]) -> Vec<Waiter> {
    let mut taken = Vec::new();
    while let Some(at) = positions.pop() {
        if let Some(waiter) = left[at].take() {
            taken.push(waiter);
            positions.extend(edges.iter().flat_map(|edges| &edges[at]));
        }
    }
    taken
}

//! The writes of a transaction so far, within its limits.

use super::encoded_steps::{EncodedSteps, LogStep};
use super::large::LargeLimits;
use ddb_store::PieceWriter;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use crate::errors::SqlError;
use crate::limits::Reservation;
use ddb_model::{
    Cell, Definition, Failure, MAX_SCRIPT_ROWS, MAX_TRANSACTION_BYTES, OnConflict, Operation, Precondition, PutMode,
    PutRow, Reason, Refusal, RightSet, ScriptStep, TableRight, Thresholds, Write,
};

/// The index of a step.
type Position = usize;

/// Writes in the order in which they will be applied.
pub(crate) struct WriteSet {
    all: Vec<Write>,
    /// The steps of each table since it was last created.
    by_table: BTreeMap<String, Vec<Position>>,
    /// For a rollback, the lists that the step at each position has replaced by creating or renaming a table.
    replaced: Vec<(usize, String, Vec<Position>)>,
    /// The numbers of changed rows and of written bytes.
    rows: usize,
    bytes: usize,
    memory: Reservation,
    /// The most rows while it is small.
    pub(crate) max_rows: usize,
    /// Once it is set, steps are added to `tail`.
    pub(crate) large: Option<LargeLimits>,
    tail: EncodedSteps,
    /// Whether the next steps are for a temporary table, and those in `all` that are. They only serve to rebuild a draft.
    pub(super) is_temporary: bool,
    temporary: BTreeSet<Position>,
    /// The number of steps that change a stored table.
    effects: usize,
    /// The rights that the sender's own writes need.
    pub(crate) rights: RightSet,
    /// Whether anything was read or written that needs no rights.
    pub(crate) is_privileged: bool,
    /// Whether it would have `ScriptStep::AllowMissingParents`, if edition 8 had begun.
    pub(super) wants_missing_parents: bool,
}

/// The size of a write set between two statements.
#[derive(Clone, Copy, Default)]
pub(crate) struct WriteSetMark {
    steps: usize,
    rows: usize,
    bytes: usize,
    memory: usize,
    tail: usize,
    effects: usize,
}

impl WriteSet {
    pub(super) fn new(memory: Reservation) -> WriteSet {
        let max_rows = MAX_SCRIPT_ROWS.min(Thresholds::current().script_rows);
        let (all, by_table, replaced, tail, temporary, rights) = Default::default();
        WriteSet {
            all,
            by_table,
            replaced,
            rows: 0,
            bytes: 0,
            memory,
            max_rows,
            large: None,
            tail,
            is_temporary: false,
            temporary,
            effects: 0,
            rights,
            is_privileged: false,
            wants_missing_parents: false,
        }
    }

    /// Refuses more rows than it may change, before they are all in memory.
    pub(crate) fn check_count(&self, rows: usize) -> Result<(), SqlError> {
        if rows > self.max_rows && self.large.is_none() { Err(too_large()) } else { Ok(()) }
    }

    /// Adds the write of one more row, or a batch of new rows.
    pub(super) fn push_rows(&mut self, table: &str, write: Write) -> Result<(), SqlError> {
        self.rows += if let Write::PutRows { rows, .. } = &write { rows.len() } else { 1 };
        self.check_count(self.rows)?;
        match write {
            // All steps take effect or none, so its operations can be steps.
            Write::Transaction { operations, .. } => {
                operations.into_iter().filter_map(as_step).try_for_each(|step| self.push(table, step))
            }
            step => self.push(table, step),
        }
    }

    /// Adds a step that changes no row, or one that was counted before.
    pub(crate) fn push(&mut self, table: &str, step: Write) -> Result<(), SqlError> {
        self.effects +=
            usize::from(!self.is_temporary && !matches!(&step, Write::Step(step) if step.table().is_none()));
        if self.large.is_some() {
            return Ok(self.memory.grow(self.tail.push(table, &step, self.is_temporary)?)?);
        }
        let bytes = weight(&step);
        self.bytes += bytes;
        if self.bytes > MAX_TRANSACTION_BYTES {
            return Err(too_large());
        }
        self.memory.grow(overhead(&step) + bytes)?;
        let (position, positions) = (self.all.len(), self.by_table.entry(table.into()).or_default());
        if creates_table(&step) {
            self.replaced.push((position, table.into(), std::mem::take(positions)));
        }
        positions.push(position);
        self.temporary.extend(self.is_temporary.then_some(position));
        self.all.push(step);
        Ok(())
    }

    /// Counts the steps of a table as those of its new name.
    pub(crate) fn rename(&mut self, from: &str, to: &str) {
        if self.large.is_some() {
            self.tail.ends.insert(to.into(), self.tail.len());
            return;
        }
        let positions = self.by_table.remove(from).unwrap_or_default();
        let (step, earlier) = (self.all.len() - 1, self.by_table.insert(to.into(), positions));
        self.replaced.push((step, to.into(), earlier.unwrap_or_default()));
    }

    pub(crate) fn mark(&self) -> WriteSetMark {
        WriteSetMark {
            steps: self.all.len(),
            rows: self.rows,
            bytes: self.bytes,
            memory: self.memory.bytes(),
            tail: self.tail.len(),
            effects: self.effects,
        }
    }

    /// Removes the steps after a mark.
    pub(crate) fn truncate(&mut self, mark: WriteSetMark) {
        let removed = self.all.split_off(mark.steps);
        while let Some((step, table, earlier)) = self.replaced.pop_if(|(step, ..)| *step >= mark.steps) {
            let later = self.by_table.insert(table, earlier).unwrap_or_default();
            if let Some((from, _)) = removed.get(step - mark.steps).and_then(Write::renamed_table) {
                self.by_table.insert(from.into(), later);
            }
        }
        for positions in self.by_table.values_mut() {
            positions.truncate(positions.partition_point(|position| *position < mark.steps));
        }
        self.temporary.split_off(&mark.steps);
        self.tail.truncate(mark.tail);
        (self.rows, self.bytes, self.effects) = (mark.rows, mark.bytes, mark.effects);
        self.memory.shrink_to(mark.memory);
    }

    pub(super) fn between(
        &self,
        from: WriteSetMark,
        to: WriteSetMark,
    ) -> impl Iterator<Item = Result<Cow<'_, Write>, Failure>> {
        let tail = self.tail.range(from.tail..to.tail).map(|step| step.map(Cow::Owned));
        self.all.iter().take(to.steps).skip(from.steps).map(|step| Ok(Cow::Borrowed(step))).chain(tail)
    }

    /// The tables that have steps after a mark.
    pub(super) fn tables_since(&self, mark: WriteSetMark) -> BTreeSet<String> {
        let later =
            self.by_table.iter().filter(|(_, positions)| positions.last().is_some_and(|last| *last >= mark.steps));
        let in_tail = self.tail.ends.iter().filter(|(_, end)| **end > mark.tail).map(|(table, _)| table);
        later.map(|(table, _)| table).chain(in_tail).cloned().collect()
    }

    /// About the size of its pieces, if it is large.
    pub(super) fn staged_bytes(&self) -> usize {
        self.bytes + self.tail.len()
    }

    pub(super) fn has_effect(&self) -> bool {
        self.effects > 0
    }

    pub(crate) fn has_temporary_tables(&self) -> bool {
        !self.temporary.is_empty() || self.large.is_some()
    }

    /// The writes for the log, the pieces that they refer to, and their memory.
    pub(super) fn finish(mut self) -> Result<(Vec<Write>, Option<PieceWriter>, Reservation), SqlError> {
        if !self.has_effect() {
            return Ok((Vec::new(), None, self.memory));
        }
        // Of the sources of one table, the last replaces all.
        let sets_source =
            |position: &&Position| matches!(self.all[**position], Write::Define(Definition::SetSource { .. }));
        let outdated = self.by_table.values().flat_map(|positions| positions.iter().rev().filter(sets_source).skip(1));
        let unlogged: BTreeSet<Position> = outdated.chain(&self.temporary).copied().collect();
        let mut positions = 0..;
        self.all.retain(|_| positions.next().is_some_and(|position| !unlogged.contains(&position)));

        let head = together(self.all.into_iter());
        let Some(limits) = self.large else { return Ok((head, None, self.memory)) };
        let mut script = LargeScript { steps: Vec::new(), pieces: PieceWriter::new(limits.transaction) };
        script.append(head)?;
        for chunk in self.tail.into_chunks() {
            let mut decoded = Vec::new();
            for step in chunk.for_log() {
                match step? {
                    LogStep::Decoded(step) => decoded.push(step),
                    LogStep::Encoded { right, table, bytes } => {
                        script.append(together(decoded.drain(..)))?;
                        script.pieces.push_encoded(right, table, bytes);
                    }
                }
            }
            script.append(together(decoded.into_iter()))?;
        }
        script.steps.extend(script.pieces.seal());
        Ok((script.steps, Some(script.pieces), self.memory))
    }
}

/// The steps of a large transaction for the log, and the pieces that have most of them.
struct LargeScript {
    steps: Vec<Write>,
    pieces: PieceWriter,
}

impl LargeScript {
    fn append(&mut self, steps: Vec<Write>) -> Result<(), SqlError> {
        for step in steps {
            // Shards and editions have to see the changes of schemas.
            let mut changes_schema = matches!(step, Write::Step(ScriptStep::ListSequence { .. }));
            step.each_table(|right, _| changes_schema |= right == TableRight::Schema);
            if changes_schema {
                self.steps.extend(self.pieces.seal().into_iter().chain([step]))
            } else {
                self.pieces.push(&step)?
            }
        }
        Ok(())
    }
}

fn creates_table(step: &Write) -> bool {
    matches!(
        step,
        Write::CreateTable { .. } | Write::CreateKeyless { .. } | Write::Define(Definition::CreateTable { .. })
    )
}

pub(super) fn too_large() -> SqlError {
    let reason = Reason::ScriptTooLarge { rows: MAX_SCRIPT_ROWS as u64, mib: MAX_TRANSACTION_BYTES as u64 >> 20 };
    Failure::from(Refusal::from(reason)).into()
}

/// The step for an operation that writes.
fn as_step(operation: Operation) -> Option<Write> {
    let when = Precondition::Always;
    match operation {
        Operation::Put { table, row_id, cells, mode } => Some(Write::Put { table, row_id, cells, mode, when }),
        Operation::Delete { table, row_id, .. } => Some(Write::Delete { table, row_id, when }),
        Operation::Get { .. } => None,
    }
}

/// The approximate size of a step's values in bytes.
fn weight(step: &Write) -> usize {
    fn of_row<Column>(row_id: &str, cells: &[(Column, Cell)]) -> usize {
        let size = |(_, cell): &(Column, Cell)| match cell {
            Cell::Exact(value) | Cell::Increment(value) => value.size(),
            Cell::Text(text) => 8 + text.len(),
            Cell::Default(default) => default.value.size(),
        };
        row_id.len() + cells.iter().map(size).sum::<usize>()
    }
    match step {
        Write::Define(Definition::CreateView { view, .. }) => view.select.len(),
        Write::Put { row_id, cells, .. } | Write::Step(ScriptStep::MoveRow { row_id, cells, .. }) => {
            of_row(row_id, cells)
        }
        Write::PutRows { rows, .. } => rows.iter().map(|row| of_row(&row.row_id, &row.cells)).sum(),
        _ => 0,
    }
}

/// The memory of a step besides its values.
fn overhead(step: &Write) -> usize {
    let of_cells = match step {
        Write::Put { cells, .. } => size_of_val(&cells[..]) + cells.iter().map(|(name, _)| name.len()).sum::<usize>(),
        Write::PutRows { columns, rows, .. } => {
            let of_rows: usize = rows.iter().map(|row| size_of::<PutRow>() + size_of_val(&row.cells[..])).sum();
            of_rows + columns.iter().map(|name| size_of::<String>() + name.len()).sum::<usize>()
        }
        _ => 0,
    };
    2 * size_of::<Write>() + of_cells
}

/// Combines consecutive inserts into one table.
fn together(steps: impl ExactSizeIterator<Item = Write>) -> Vec<Write> {
    let mut all: Vec<Write> = Vec::with_capacity(steps.len().min(64));
    for step in steps {
        let Write::Put { table, row_id, cells, mode: PutMode::Insert, when: Precondition::Always } = step else {
            all.push(step);
            continue;
        };
        let names = || cells.iter().map(|(name, _)| name);
        let is_alike = match all.last() {
            Some(Write::PutRows { table: last, columns, .. }) => *last == table && columns.iter().eq(names()),
            _ => false,
        };
        if !is_alike {
            let (columns, on_conflict) = (names().cloned().collect(), OnConflict::Error);
            all.push(Write::PutRows { table, columns, rows: Vec::new(), on_conflict });
        }
        if let Some(Write::PutRows { rows, .. }) = all.last_mut() {
            let cells = (0..).zip(cells).map(|(at, (_, cell))| (at, cell)).collect();
            rows.push(PutRow { line: rows.len() as u64 + 1, row_id, cells });
        }
    }
    all
}

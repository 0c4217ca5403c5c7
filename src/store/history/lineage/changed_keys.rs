//! Finds the rebuilds that may have given rows other keys, as `SELECT id + 1` or an omitted `id` does.
//!
//! Across a rebuild, only its key tells which row became which. The history has no statements, so it cannot prove that the
//! keys were copied. It can show the opposite: a row has other values than the one that had its key, and either the rebuild
//! has both lost and gained keys, or a column has the same values as before under other keys. That is only ever a reason to
//! refuse. No row is paired by its values.

use std::collections::BTreeMap;
use std::sync::Arc;

use xxhash_rust::xxh3::xxh3_64;

use super::ancestry::Ancestry;
use super::row_trace::Stage;
use super::successions::{identity, locate};
use crate::history::changes::{Records, row_change};
use crate::tables::{Logged, TableChange, decode, encode};
use crate::{StoreError, View};
use ddb_model::{Failure, RowMigration, Table, Value};

/// The memory for an entry of `Comparison::balance`.
const ENTRY_BYTES: usize = 48;

/// Compares the rows with which a rebuild has filled a table with those of the old one.
struct Comparison {
    old: Arc<Table>,
    new: Stage,
    /// Turns a row of the new table, as that was created, into one of the old table.
    back: RowMigration,
    key: Vec<usize>,
    /// The positions in the old table of the other columns that both store.
    shared: Vec<usize>,
    /// The old rows whose keys the new table has.
    kept: Vec<i64>,
    has_new_keys: bool,
    /// By position, whether a column differs under some key.
    differs: Vec<bool>,
    /// By the position of a column and the hash of a value: how many more old rows have it than new ones.
    balance: BTreeMap<(usize, u64), i64>,
    /// If the undo of a migration has filled the new table: the revision whose rows that has restored.
    restores: Option<u64>,
}

impl Comparison {
    fn new(old: Arc<Table>, new: Stage) -> Comparison {
        let created = &new.schemas[0];
        let back = RowMigration::by_name(created, &old, |_| Value::Null);
        let key = identity(&old);
        let is_shared = |place: &usize| {
            let is_stored = back.source(*place).is_some_and(|source| created.generated(source).is_none());
            is_stored && old.generated(*place).is_none() && !key.contains(place)
        };
        Comparison {
            shared: (0..old.columns.len()).filter(is_shared).collect(),
            differs: vec![false; old.columns.len()],
            old,
            new,
            back,
            key,
            kept: Vec::new(),
            has_new_keys: false,
            balance: BTreeMap::new(),
            restores: None,
        }
    }

    fn bytes(&self) -> usize {
        size_of_val(&self.kept[..]) + self.balance.len() * ENTRY_BYTES
    }

    fn count(&mut self, place: usize, value: &Value, rows: i64) -> Result<(), StoreError> {
        *self.balance.entry((place, xxh3_64(&encode("", value)?))).or_default() += rows;
        Ok(())
    }

    /// Takes a new row with these values in the columns of `table`.
    fn add(&mut self, view: &View, table: &Table, values: &[Value]) -> Result<(), StoreError> {
        let columns = self.new.schemas[0].columns.iter();
        let created: Vec<Value> = columns
            .map(|column| table.place_of(column.id).map_or(Value::Null, |place| values[place].clone()))
            .collect();
        let as_old = |place| self.back.value(&self.old, place, &created).unwrap_or(Value::Null);
        let values: Vec<Value> = (0..self.old.columns.len()).map(as_old).collect();
        if self.key.is_empty() || self.key.iter().any(|place| values[*place] == Value::Null) {
            return Ok(());
        }
        let original = locate(view, &self.old, &values)?.map(|key| view.row(&self.old, &key)).transpose()?.flatten();
        match original.as_ref().map(|row| &row.id) {
            Some(Value::Int(rowid)) => self.kept.push(*rowid),
            _ => self.has_new_keys = true,
        }
        for place in self.shared.clone() {
            let before = original.as_ref().map(|row| &row.values[place]);
            if before == Some(&values[place]) {
                continue;
            }
            self.count(place, &values[place], -1)?;
            if let Some(before) = before {
                self.differs[place] = true;
                self.count(place, before, 1)?;
            }
        }
        Ok(())
    }

    /// Counts the values of the old rows whose keys are gone. Returns whether there are any.
    fn add_lost_rows(
        &mut self,
        view: &View,
        reserve: &mut impl FnMut(usize) -> Result<(), Failure>,
    ) -> Result<Result<bool, Failure>, StoreError> {
        let (old, mut has_lost_keys) = (self.old.clone(), false);
        let changed: Vec<usize> = self.shared.iter().copied().filter(|place| self.differs[*place]).collect();
        self.kept.sort_unstable();
        for row in view.range_back(&old, &Default::default()) {
            let (_, row) = row?;
            let is_kept = matches!(row.id, Value::Int(rowid) if self.kept.binary_search(&rowid).is_ok());
            if is_kept || self.key.iter().any(|place| row.values[*place] == Value::Null) {
                continue;
            }
            has_lost_keys = true;
            for place in &changed {
                self.count(*place, &row.values[*place], 1)?;
            }
            if let Err(failure) = reserve(self.bytes()) {
                return Ok(Err(failure));
            }
        }
        Ok(Ok(has_lost_keys))
    }

    /// Whether a key may now stand for another row than before.
    fn has_doubtful_rows(&self) -> bool {
        self.restores.is_none() && !self.kept.is_empty() && (self.shared.is_empty() || self.differs.contains(&true))
    }

    /// Whether a column has only lost values, or only gained some, although it differs under a key.
    fn has_moved_values(&self) -> bool {
        self.shared.iter().filter(|place| self.differs[**place]).any(|place| {
            let counts = || self.balance.range((*place, 0)..=(*place, u64::MAX)).map(|(_, rows)| *rows);
            counts().all(|rows| rows >= 0) || counts().all(|rows| rows <= 0)
        })
    }
}

impl Ancestry<'_> {
    /// For the id of each table and the later table beside it: the revision of the last rebuild between them that may have
    /// changed keys, and that was not undone. `reserve` is told how much memory this takes as it grows.
    ///
    /// # Errors
    /// The store cannot be read. The inner failure is that of `reserve`.
    pub fn changes_of_keys(
        &mut self,
        tables: &[(u32, Arc<Table>)],
        mut reserve: impl FnMut(usize) -> Result<(), Failure>,
    ) -> Result<Result<Vec<Option<u64>>, Failure>, StoreError> {
        let (mut comparisons, mut chains) = (BTreeMap::new(), Vec::new());
        for (earlier, later) in tables {
            let (mut old, mut chain) = (None, Vec::new());
            for stage in self.stages(*earlier, later)? {
                if let Some(old) = old.replace(stage.last_schema().clone()) {
                    chain.push(stage.schemas[0].id);
                    comparisons.insert(stage.schemas[0].id, Comparison::new(old, stage));
                }
            }
            chains.push(chain);
        }
        let bytes = match self.replay(&mut comparisons, &mut reserve)? {
            Ok(bytes) => bytes,
            Err(failure) => return Ok(Err(failure)),
        };
        let mut changes = Vec::new();
        for chain in chains {
            // After each rebuild, with its revision.
            let mut states: Vec<(u64, Option<u64>)> = Vec::new();
            for mut comparison in chain.iter().filter_map(|id| comparisons.remove(id)) {
                let until = comparison.restores.unwrap_or(u64::MAX);
                let mut change = states.iter().rfind(|(revision, _)| *revision <= until).and_then(|(_, own)| *own);
                if comparison.has_doubtful_rows() {
                    let others = bytes - comparison.bytes();
                    let has_lost_keys = match comparison.add_lost_rows(self.view, &mut |own| reserve(others + own))? {
                        Ok(has_lost_keys) => has_lost_keys,
                        Err(failure) => return Ok(Err(failure)),
                    };
                    if has_lost_keys && comparison.has_new_keys || comparison.has_moved_values() {
                        change = Some(comparison.new.named_at);
                    }
                }
                states.push((comparison.new.named_at, change));
            }
            changes.push(states.pop().and_then(|(_, change)| change));
        }
        Ok(Ok(changes))
    }

    /// Gives the comparisons, which are listed by the ids of the new tables, their rows. Returns the memory that they take.
    fn replay(
        &self,
        comparisons: &mut BTreeMap<u32, Comparison>,
        reserve: &mut impl FnMut(usize) -> Result<(), Failure>,
    ) -> Result<Result<usize, Failure>, StoreError> {
        let end = comparisons.values().map(|own| own.new.filled_until).max().unwrap_or(0);
        let (mut records, file) = (Records::new(self.view.snapshot(), self.after)?, self.view.snapshot().file());
        let (mut restores, mut bytes) = (None, 0);
        while let Some(record) = records.next()?.filter(|record| record.head.revision <= end) {
            let revision = record.head.revision;
            if !record.head.is_continuation {
                restores = None;
            }
            for change in record.iter(file) {
                match change? {
                    Logged::Table { change: TableChange::Undo, schema, .. } => {
                        let (start, _): (u64, u64) = decode(file, schema)?;
                        restores = Some(start).filter(|start| *start >= self.after);
                    }
                    Logged::Row(row) if let Some(comparison) = comparisons.get_mut(&row.table) => {
                        if row.before.is_some() || revision > comparison.new.filled_until {
                            continue;
                        }
                        comparison.restores = restores;
                        let table = comparison.new.schema_at(revision).clone();
                        if let Some(row) = row_change(file, table.clone(), row)?.after.filter(|_| restores.is_none()) {
                            bytes -= comparison.bytes();
                            comparison.add(self.view, &table, &row.values)?;
                            bytes += comparison.bytes();
                        }
                    }
                    _ => {}
                }
            }
            if let Err(failure) = reserve(bytes) {
                return Ok(Err(failure));
            }
        }
        Ok(Ok(bytes))
    }
}

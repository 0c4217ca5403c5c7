//! Grouping rows for GROUP BY in a hash table: SQLite would sort all of them, which takes several times as long.

use std::cmp::Ordering;
use std::collections::HashMap;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use crate::limits::Reservation;
use crate::plan::VtabColumn;
use crate::values::value;
use ddb_model::{ColumnType, Table, ValueRef};
use ddb_store::{RowCursor, StoreError, read_value, write_value};

/// The most memory for grouped rows, for all queries of this process together.
const MEMORY: usize = if cfg!(test) { 1 << 20 } else { 64 << 20 };

/// The memory in use.
static TAKEN: AtomicUsize = AtomicUsize::new(0);

/// Whether rows can be grouped by this column: equal values must have equal bytes.
pub(super) fn groups(table: &Table, place: Option<VtabColumn>) -> bool {
    let kind = |column: usize| table.columns[column].kind.for_commands();
    matches!(place, Some(VtabColumn::Column(column))
        if !table.is_nocase(column) && matches!(kind(column), ColumnType::Int | ColumnType::Text | ColumnType::Bool | ColumnType::Date))
}

/// Some columns of the rows of a table. After `sort` it is an iterator over them.
pub(super) struct Grouped {
    by: Vec<VtabColumn>,
    kept: Vec<VtabColumn>,
    /// The groups, by their common values.
    known: HashMap<Vec<u8>, usize>,
    groups: Vec<(Vec<u8>, Vec<u8>)>,
    taken: usize,
    memory: Reservation,
    /// The current group, the position of the current row's values, and that of the next row.
    group: usize,
    row: usize,
    next: usize,
}

impl Grouped {
    /// The grouping of a plan, without rows.
    pub(super) fn new((by, kept): (Vec<VtabColumn>, Vec<VtabColumn>), memory: Reservation) -> Grouped {
        let (known, groups) = (HashMap::new(), Vec::new());
        Grouped { by, kept, known, groups, taken: 0, memory, group: 0, row: 0, next: 0 }
    }

    /// Adds the current row of `rows`; returns whether there is space for more.
    pub(super) fn add(&mut self, rows: &RowCursor, key: &mut Vec<u8>) -> Result<bool, StoreError> {
        key.clear();
        for place in &self.by {
            write_value(value::of(rows, *place)?, key);
        }
        let mut taken = 0;
        let group = match self.known.get(key) {
            Some(group) => *group,
            None => {
                self.known.insert(key.clone(), self.groups.len());
                self.groups.push((key.clone(), Vec::new()));
                taken += 2 * (key.len() + size_of::<(Vec<u8>, Vec<u8>)>());
                self.groups.len() - 1
            }
        };
        let (_, kept) = &mut self.groups[group];
        let room = kept.capacity();
        // Every row has at least one byte, to distinguish it from no row.
        kept.push(0);
        for place in &self.kept {
            write_value(value::of(rows, *place)?, kept);
        }
        taken += kept.capacity() - room;
        self.taken += taken;
        Ok(taken == 0 || TAKEN.fetch_add(taken, Relaxed) + taken <= MEMORY && self.memory.grow(taken).is_ok())
    }

    /// Ends the collection: from now on the rows come group by group, in the order of their common values.
    pub(super) fn sort(&mut self) {
        self.known = HashMap::new();
        self.groups.sort_by(|(one, _), (other, _)| compare(one, other));
    }

    /// Moves to the next row and returns whether there is one.
    pub(super) fn advance(&mut self) -> bool {
        while let Some((_, rows)) = self.groups.get(self.group) {
            if self.next < rows.len() {
                (self.row, self.next) = (self.next + 1, self.next + 1);
                for _ in &self.kept {
                    let _ = read_value(rows, &mut self.next);
                }
                return true;
            }
            (self.group, self.next) = (self.group + 1, 0);
        }
        false
    }

    /// The current row's value; null for a column that was not kept, as the query does not use it.
    pub(super) fn value(&self, place: VtabColumn) -> ValueRef<'_> {
        let Some((key, rows)) = self.groups.get(self.group) else { return ValueRef::Null };
        let (bytes, mut at, places) =
            if self.by.contains(&place) { (key, 0, &self.by) } else { (rows, self.row, &self.kept) };
        let mut values = std::iter::from_fn(|| read_value(bytes, &mut at));
        let number = places.iter().position(|own| *own == place);
        number.and_then(|number| values.nth(number)).unwrap_or(ValueRef::Null)
    }
}

impl Drop for Grouped {
    fn drop(&mut self) {
        TAKEN.fetch_sub(self.taken, Relaxed);
    }
}

/// Compares the grouping values in SQLite's order: nulls, numbers, texts.
fn compare(one: &[u8], other: &[u8]) -> Ordering {
    let (mut at, mut other_at) = (0, 0);
    loop {
        let order = match (read_value(one, &mut at), read_value(other, &mut other_at)) {
            (None, None) => return Ordering::Equal,
            (Some(ValueRef::Int(one)), Some(ValueRef::Int(other))) => one.cmp(&other),
            (Some(ValueRef::Bool(one)), Some(ValueRef::Bool(other))) => one.cmp(&other),
            (Some(ValueRef::Text(one)), Some(ValueRef::Text(other))) => one.cmp(other),
            // An exact column has values of any class.
            (Some(one), Some(other)) if one != ValueRef::Null && other != ValueRef::Null => {
                let [one, other] = [one, other].map(|value| value::as_read(ColumnType::Variant, value));
                super::exact_bounds::compare((ColumnType::Variant, false), &one, &other, 0).unwrap_or(Ordering::Equal)
            }
            (one, other) => (one != Some(ValueRef::Null)).cmp(&(other != Some(ValueRef::Null))),
        };
        if order.is_ne() {
            return order;
        }
    }
}

//! Records what the statements of a script read, so that the store can check that it is unchanged when the script is
//! applied.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::rows_to_read::{RowsToRead, apart};
use crate::model::{KeyRange, MAX_SEEN_ROWS, Row, RowIdPlan, RowKey, Seen, SeenPart, Table, Thresholds};
use crate::store::{StoreError, View};

/// The reads of a script so far, by table name.
#[derive(Default)]
pub(super) struct ReadSet {
    tables: Mutex<BTreeMap<String, OfTable>>,
}

/// What a script read and changed in one table.
#[derive(Default)]
struct OfTable {
    id: u32,
    keys: BTreeSet<RowKey>,
    changed: BTreeSet<RowKey>,
    /// The ranges read, by index id; those under `None` are ranges of rows.
    parts: BTreeMap<Option<u32>, Vec<KeyRange>>,
    /// Whether it read more than `MAX_SEEN_ROWS`. Then only the rows that it changes are checked.
    is_much: bool,
}

fn max_seen_rows() -> usize {
    MAX_SEEN_ROWS.min(Thresholds::current().seen_rows)
}

impl ReadSet {
    fn tables(&self) -> MutexGuard<'_, BTreeMap<String, OfTable>> {
        self.tables.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn of<T>(&self, table: &Table, note: impl FnOnce(&mut OfTable) -> T) -> T {
        let mut tables = self.tables();
        if !tables.contains_key(&table.name) {
            tables.insert(table.name.clone(), OfTable { id: table.id, ..OfTable::default() });
        }
        note(tables.entry(table.name.clone()).or_default())
    }

    /// Records that a statement names a table, so that its schema must not change.
    pub(super) fn named(&self, table: &Table) {
        self.of(table, |_| ());
    }

    /// Forgets the rows read from a table, whose schema must still not change. For rows that are checked otherwise.
    pub(super) fn forget(&self, table: &Table) {
        self.tables().insert(table.name.clone(), OfTable { id: table.id, ..OfTable::default() });
    }

    /// Records that a row was looked up, whether or not it exists.
    pub(super) fn row(&self, table: &Table, key: RowKey) {
        self.of(table, |own| own.add(Some(key)));
    }

    /// Records that a row is changed. Such rows are checked however much was read.
    pub(super) fn changed(&self, table: &Table, key: RowKey) {
        self.of(table, |own| own.changed.insert(key));
    }

    /// Records what a cursor has read: all of `reach`, or up to the `last` row.
    pub(super) fn note(&self, table: &Arc<Table>, reach: RowsToRead, last: Option<(RowKey, Row)>) {
        let (index, ranges) = match reach {
            RowsToRead::Rows(RowIdPlan::Point(keys)) => return self.of(table, |own| own.add(keys)),
            RowsToRead::Rows(RowIdPlan::Range(range)) => (None, vec![range]),
            RowsToRead::Rows(RowIdPlan::Scan) => (None, vec![KeyRange::default()]),
            RowsToRead::Index(place, ranges) => (Some(place), ranges),
        };
        let index = index.map(|place| &table.indexes[place]);
        let end = last.and_then(|(key, row)| match index {
            None => Some(key.0),
            Some(index) => index.entry(table, &key, &row.values).ok().map(|entry| entry.key),
        });
        let ranges = ranges.into_iter().filter_map(|range| match &end {
            Some(end) if range.from > *end => None,
            Some(end) => {
                // The successor of the key, because the end of a range is exclusive.
                let to = [end.as_slice(), &[0]].concat();
                Some(KeyRange { to: Some(range.to.map_or(to.clone(), |own| own.min(to))), ..range })
            }
            None => Some(range),
        });
        self.of(table, |own| {
            if own.is_much {
                return;
            }
            let parts = own.parts.entry(index.map(|index| index.id)).or_default();
            parts.extend(ranges);
            if parts.len() > max_seen_rows() {
                *parts = apart(std::mem::take(parts));
                own.is_much |= parts.len() > max_seen_rows();
            }
        });
    }

    /// Everything to check when the script is applied. `view` is the one on which the script ran.
    pub(super) fn seen(&self, view: &View) -> Result<Vec<Seen>, StoreError> {
        let mut seen = Vec::new();
        for (name, own) in std::mem::take(&mut *self.tables()) {
            // A table that the script created needs no check.
            if let Ok(table) = view.table(&name)
                && table.id == own.id
            {
                seen.push(own.seen(view, &table)?);
            }
        }
        Ok(seen)
    }
}

impl OfTable {
    fn add(&mut self, keys: impl IntoIterator<Item = RowKey>) {
        if self.is_much {
            return;
        }
        self.keys.extend(keys);
        if self.keys.len() > max_seen_rows() {
            self.is_much = true;
            self.keys.clear();
        }
    }

    fn seen(mut self, view: &View, table: &Arc<Table>) -> Result<Seen, StoreError> {
        let mut seen = Seen { table: table.name.clone(), id: Some(table.id), ..Seen::default() };
        let mut rows = self.keys.len();
        for (index, ranges) in std::mem::take(&mut self.parts) {
            // The view has no entries of an index that the script created, so the table's rows are checked instead.
            let known = index.is_none_or(|id| table.indexes.iter().any(|index| index.id == id));
            let (index, ranges) = if known { (index, ranges) } else { (None, vec![KeyRange::default()]) };
            for range in apart(ranges) {
                if self.is_much || rows > max_seen_rows() {
                    break;
                }
                let count = view.count_part(table, index, &range, max_seen_rows() + 1)?;
                rows += count;
                seen.parts.push(SeenPart { index, range, rows: count as u64 });
            }
        }
        if self.is_much || rows > max_seen_rows() {
            seen.parts.clear();
            self.keys = self.changed;
        }
        for key in self.keys {
            let there = view.row(table, &key)?.is_some();
            if there { &mut seen.there } else { &mut seen.absent }.push(key);
        }
        Ok(seen)
    }
}

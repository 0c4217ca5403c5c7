//! Records what the statements of a script read, so that the store can check that it is unchanged when the script is
//! applied.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::{Mutex, MutexGuard};

use super::read_ranges::ReadRanges;
use crate::catalog::Kind;
use crate::plan::RowsToRead;
use crate::remote::ShardKeys;
use ddb_model::{
    Filter, Guard, KeyRange, Link, Lookup, MAX_SEEN_ROWS, RangeRead, RowIdPlan, RowKey, Seen, SeenPart, Table,
    Thresholds, Value, Walk,
};
use ddb_mutants::{Mutant, on};
use ddb_store::{RowState, StoreError, View};

/// The reads of a script so far, by table name.
#[derive(Default)]
pub(crate) struct ReadSet {
    tables: Mutex<BTreeMap<String, OfTable>>,
    /// The first names of the tables that the script has renamed, by id.
    first_names: Mutex<BTreeMap<u32, String>>,
    /// The tables through which actions of foreign keys have reached further tables, until something is read after that.
    intermediate: Mutex<Vec<Arc<Table>>>,
    /// Whether the revision of a row was read.
    pub(crate) has_revision: AtomicBool,
    /// Whether it has read the catalog, and `user_version`.
    pub(crate) has_catalog: AtomicBool,
    pub(crate) has_user_version: AtomicBool,
    /// Whether it has run the actions of foreign keys itself.
    pub(crate) has_actions: AtomicBool,
    /// In a cluster with shards.
    pub(crate) shard_keys: Option<ShardKeys>,
}

/// What a script read and changed in one table.
#[derive(Clone, Default)]
struct OfTable {
    id: u32,
    /// The revision of its schema, and the ids of its indexes, before the script changed them.
    revision: u64,
    indexes: Vec<u32>,
    /// The rows that were looked up. If there are many, they move to `ranges`.
    keys: BTreeSet<RowKey>,
    changed: BTreeSet<RowKey>,
    /// Whether so many have changed that those are among the `ranges` as well. Only a large transaction has so many.
    has_many_changes: bool,
    ranges: ReadRanges,
}

/// The reads of a transaction at one moment.
pub struct ReadMark {
    tables: BTreeMap<String, OfTable>,
    intermediate: Vec<Arc<Table>>,
}

/// What a script is checked by.
type Dependencies = (Vec<Seen>, Vec<RangeRead>, Vec<Guard>);

fn max_seen_rows() -> usize {
    MAX_SEEN_ROWS.min(Thresholds::current().seen_rows)
}

impl ReadSet {
    pub(crate) fn new(view: &View) -> ReadSet {
        ReadSet { shard_keys: view.shard().cloned().map(ShardKeys::new), ..ReadSet::default() }
    }

    fn tables(&self) -> MutexGuard<'_, BTreeMap<String, OfTable>> {
        self.tables.lock()
    }

    /// Changes the entry of a table. One that the script has created in place of another needs none.
    fn of(&self, table: &Table, note: impl FnOnce(&mut OfTable)) {
        let mut tables = self.tables();
        let first_names = self.first_names.lock();
        let name = first_names.get(&table.id).unwrap_or(&table.name);
        match tables.get_mut(name) {
            Some(own) if own.id == table.id => note(own),
            Some(_) => {}
            None => note(tables.entry(name.clone()).or_insert_with(|| OfTable::new(table))),
        }
    }

    /// Records that a statement names a table, so that its schema must not change.
    pub(crate) fn named(&self, table: &Table) {
        self.of(table, |_| ());
    }

    pub(crate) fn note_catalog(&self, kind: Kind) {
        if kind == Kind::Header(ddb_model::HeaderField::UserVersion) {
            &self.has_user_version
        } else {
            &self.has_catalog
        }
        .store(true, Ordering::Relaxed);
    }

    /// Records that a table is renamed. Its reads are still checked under the name that it has in the view.
    pub(crate) fn renamed(&self, table: &Table) {
        self.first_names.lock().entry(table.id).or_insert_with(|| table.name.clone());
    }

    /// Forgets the rows read from a table, whose schema must still not change. For rows that are checked otherwise.
    pub(crate) fn forget(&self, table: &Table) {
        self.tables().insert(table.name.clone(), OfTable::new(table));
    }

    /// Records that a row was looked up, whether or not it exists.
    pub(crate) fn row(&self, table: &Table, key: RowKey) {
        self.shard_keys.iter().for_each(|keys| keys.note_row(table, &key));
        self.of(table, |own| own.add(Some(key)));
    }

    /// Records the tables through which actions have reached further tables.
    pub(crate) fn add_intermediate(&self, tables: impl Iterator<Item = Arc<Table>>) {
        self.intermediate.lock().extend(tables);
    }

    /// Records that the script may see what its actions have changed. They run again when it is applied, and must then
    /// change the same rows, so it depends on all rows of the tables in between.
    pub(crate) fn depend_on_actions(&self) {
        let tables = std::mem::take(&mut *self.intermediate.lock());
        tables.iter().for_each(|table| self.add_whole(table));
    }

    /// Records that all rows of a table count as read.
    pub(crate) fn add_whole(&self, table: &Table) {
        self.of(table, |own| own.ranges.add(None, Vec::new(), [KeyRange::default()].into_iter()));
    }

    pub(crate) fn table_names(&self) -> Vec<String> {
        self.tables().keys().cloned().collect()
    }

    /// About its memory.
    pub(crate) fn bytes(&self) -> usize {
        let keys =
            |keys: &BTreeSet<RowKey>| keys.len() * keys.first().map_or(0, |key| 2 * size_of::<RowKey>() + key.0.len());
        self.tables().values().map(|own| 3 * own.ranges.bytes + keys(&own.keys) + keys(&own.changed)).sum()
    }

    pub(crate) fn mark(&self) -> ReadMark {
        ReadMark { tables: self.tables().clone(), intermediate: self.intermediate.lock().clone() }
    }

    /// Forgets the reads since a mark.
    pub(crate) fn roll_back(&self, mark: ReadMark) {
        *self.tables() = mark.tables;
        *self.intermediate.lock() = mark.intermediate;
    }

    /// A copy of what was read after a mark. It has all ranges of a table if any was added.
    pub(crate) fn since(&self, mark: &ReadMark) -> ReadSet {
        let added = |(name, own): (&String, &OfTable)| match mark.tables.get(name) {
            Some(earlier) => Some((name.clone(), own.without(earlier)?)),
            None => Some((name.clone(), own.clone())),
        };
        ReadSet { tables: Mutex::new(self.tables().iter().filter_map(added).collect()), ..ReadSet::default() }
    }

    /// A copy of the reads of some tables.
    pub(crate) fn filtered(&self, is_kept: impl Fn(&str) -> bool) -> ReadSet {
        let kept = self
            .tables()
            .iter()
            .filter(|(name, _)| is_kept(name))
            .map(|(name, own)| (name.clone(), own.clone()))
            .collect();
        ReadSet { tables: Mutex::new(kept), ..ReadSet::default() }
    }

    /// Forgets the tables that `view` does not have, because the script has created them.
    pub(crate) fn forget_new_tables(&self, view: &View) {
        self.depend_on_actions();
        let exists = |name: &str, id: u32| view.named_ignoring_case(name).iter().any(|table| table.id == id);
        self.tables().retain(|name, own| exists(name, own.id));
        self.first_names.lock().retain(|id, name| exists(name, *id));
    }

    /// Records that a row is changed. Such rows are checked however much was read.
    pub(crate) fn changed(&self, table: &Table, key: RowKey) {
        self.shard_keys.iter().for_each(|keys| keys.note_row(table, &key));
        self.of(table, |own| {
            if own.has_many_changes {
                return own.add_to_ranges([key]);
            }
            own.changed.insert(key);
            if own.changed.len() > 2 * ddb_model::MAX_SCRIPT_ROWS {
                let keys = std::mem::take(&mut own.changed);
                own.add_to_ranges(keys);
                own.has_many_changes = true;
            }
        });
    }

    /// Records that the children of a parent with these values were read.
    pub(crate) fn children(&self, link: &Link, parent: &[Value]) {
        match (&link.children, link.in_child(parent).and_then(|values| link.child_key(&values))) {
            (Some(Lookup::RowId), Some(key)) => self.row(&link.child, RowKey(key)),
            (Some(Lookup::Index(id, _)), Some(from)) => self.index_prefix(&link.child, *id, from),
            _ => self.add_whole(&link.child),
        }
    }

    /// Records that the entries of an index which begin with `from` were read.
    pub(crate) fn index_prefix(&self, table: &Table, id: u32, from: Vec<u8>) {
        self.of(table, |own| {
            let to =
                from.iter().rposition(|byte| *byte < u8::MAX).map(|last| [&from[..last], &[from[last] + 1]].concat());
            let (index, range) =
                if own.indexes.contains(&id) { (Some(id), KeyRange { from, to }) } else { Default::default() };
            own.ranges.add(index, Vec::new(), [range].into_iter());
        })
    }

    /// Records that a cursor begins to read these rows. `note` follows when it has stopped.
    pub(crate) fn begin(&self, table: &Table, reach: &RowsToRead) {
        self.depend_on_actions();
        self.shard_keys.iter().for_each(|keys| keys.note_rows(table, reach));
    }

    /// Records what a cursor has read: all of `reach`, or up to the key `end`. Rows that fail the filters were skipped.
    pub(crate) fn note(
        &self,
        table: &Arc<Table>,
        (reach, walk): (RowsToRead, Walk),
        filters: impl Iterator<Item = Filter>,
        end: Option<&[u8]>,
    ) {
        let (index, mut ranges) = match reach {
            RowsToRead::Rows(RowIdPlan::Point(keys)) => return self.of(table, |own| own.add(keys)),
            RowsToRead::Rows(RowIdPlan::Range(range)) => (None, vec![range]),
            RowsToRead::Rows(RowIdPlan::Scan) => (None, vec![KeyRange::default()]),
            RowsToRead::Index(place, ranges) => (Some(place), ranges),
        };
        let index = index.map(|place| &table.indexes[place]);
        // The ranges are in the order of reading, which is not always that of their keys.
        if let Some(end) = end
            && let Some(last) = ranges
                .iter()
                .position(|range| range.from.as_slice() <= end && range.to.as_deref().is_none_or(|to| end < to))
        {
            ranges.truncate(last + 1);
            match walk {
                Walk::Forward if on(Mutant::LastEntryNotRecorded) => ranges[last].to = Some(end.to_vec()),
                Walk::Forward => ranges[last].to = Some(successor(end)),
                _ => ranges[last].from = end.to_vec(),
            }
        }
        self.of(table, |own| match index.map(|index| index.id) {
            // The view has no entries of an index that the script created, so the table's rows are checked instead.
            Some(id) if !own.indexes.contains(&id) => {
                own.ranges.add(None, Vec::new(), [KeyRange::default()].into_iter())
            }
            // After a change of the schema, the names in filters may mean other columns.
            id => own.ranges.add(id, filters.filter(|_| table.revision == own.revision).collect(), ranges.into_iter()),
        });
    }

    /// Everything to check when the script is applied. `view` is the one on which the script ran.
    pub(crate) fn seen(&self, view: &View) -> Result<Dependencies, StoreError> {
        let (mut seen, mut reads, mut guards) = (Vec::new(), Vec::new(), Vec::new());
        for (name, mut own) in std::mem::take(&mut *self.tables()) {
            // A table that the script created needs no check.
            let Some(table) = view.table(&name).ok().filter(|table| table.id == own.id) else { continue };
            let parts = own.few_parts(view, &table)?;
            if parts.is_none() {
                own.move_keys_to_ranges();
                own.keys = own.changed;
                reads.extend(own.ranges.finish(&name));
            }
            let mut listed =
                Seen { table: name, id: Some(table.id), parts: parts.unwrap_or_default(), ..Seen::default() };
            for key in own.keys {
                match view.row_state(&table, &key)? {
                    RowState::Absent => listed.absent.push(key),
                    RowState::Committed => listed.there.push(key),
                    RowState::InFlight(guard) => guards.push(guard),
                }
            }
            seen.push(listed);
        }
        Ok((seen, reads, guards))
    }
}

/// The next possible key, for the end of a range, which is exclusive.
fn successor(key: &[u8]) -> Vec<u8> {
    [key, &[0]].concat()
}

impl OfTable {
    fn new(table: &Table) -> OfTable {
        let indexes = table.indexes.iter().map(|index| index.id).collect();
        OfTable { id: table.id, revision: table.revision, indexes, ..OfTable::default() }
    }

    /// What it has beyond an earlier state; `None` if that is nothing.
    fn without(&self, earlier: &OfTable) -> Option<OfTable> {
        let keys: BTreeSet<RowKey> = self.keys.difference(&earlier.keys).cloned().collect();
        let changed: BTreeSet<RowKey> = self.changed.difference(&earlier.changed).cloned().collect();
        let has_new_ranges = self.ranges != earlier.ranges;
        (has_new_ranges || !keys.is_empty() || !changed.is_empty()).then(|| OfTable {
            indexes: self.indexes.clone(),
            keys,
            changed,
            ranges: if has_new_ranges { self.ranges.clone() } else { ReadRanges::default() },
            ..*self
        })
    }

    fn add(&mut self, keys: impl IntoIterator<Item = RowKey>) {
        self.keys.extend(keys);
        if self.keys.len() > max_seen_rows() {
            self.move_keys_to_ranges();
        }
    }

    fn move_keys_to_ranges(&mut self) {
        let keys = std::mem::take(&mut self.keys);
        self.add_to_ranges(keys);
    }

    fn add_to_ranges(&mut self, keys: impl IntoIterator<Item = RowKey>) {
        let point = |RowKey(key): RowKey| KeyRange { to: Some(successor(&key)), from: key };
        self.ranges.add(None, Vec::new(), keys.into_iter().map(point));
    }

    /// The ranges with their numbers of rows; `None` if there are too many of either.
    fn few_parts(&mut self, view: &View, table: &Table) -> Result<Option<Vec<SeenPart>>, StoreError> {
        let most = max_seen_rows();
        let Some(ranges) = self.ranges.without_filters(most) else { return Ok(None) };
        let (mut parts, mut rows) = (Vec::new(), self.keys.len());
        for (index, range) in ranges {
            let is_whole = index.is_none() && range == KeyRange::default();
            if is_whole && view.rows(table)? > most as u64 {
                return Ok(None);
            }
            let count = view.count_part(table, index, &range, most + 1)?;
            rows += count;
            if rows > most {
                return Ok(None);
            }
            parts.push(SeenPart { index, range, rows: count as u64 });
        }
        Ok(Some(parts))
    }
}

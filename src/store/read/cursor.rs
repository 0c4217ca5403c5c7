//! A cursor over rows that fetches records and decodes single values on demand.

use std::cell::{Cell, OnceCell, RefCell};
use std::sync::Arc;

use ddb_model::{Condition, Ids, Index, KeyRange, NumericId, Row, RowKey, Table, Value, ValueRef};

use super::reader::Lookup;
use super::view::{bounds, decode_row};
use crate::StoreError;
use crate::engine::{Merge, Snapshot};
use crate::tables::{CellPosition, CoveringScan, IndexScan, ReverseIndexScan, find, keys, row_revision};

/// A cursor over rows of one table in one view. It begins before the first row.
pub struct RowCursor {
    snapshot: Arc<Snapshot>,
    table: Arc<Table>,
    ids: Ids,
    id_column: Option<usize>,
    /// The current row's id, once it has been printed, if that is a numeric id and an integer.
    digits: OnceCell<String>,
    rows: Rows,
    lookup: RefCell<Lookup>,
    /// The record under the current key, once it has been fetched.
    pub(super) fetched: OnceCell<Vec<u8>>,
    /// The buffer of the previous record, for the next one.
    spare: Cell<Vec<u8>>,
    /// The position in the current record from which values are read next.
    place: Cell<CellPosition>,
    /// Whether the table was altered in such a way that its rows have to be decoded completely.
    altered: bool,
    whole: Option<Arc<(RowKey, Row)>>,
    /// The terms whose values follow those of the columns.
    computed: Vec<ddb_model::IndexTerm>,
}

/// The rows of the cursor.
enum Rows {
    None,
    Range(Box<Merge>),
    /// Rows with given keys: the keys, and the current one.
    Under(Keys, RowKey),
    /// Index entries, each decoded into `whole`.
    Covered(Box<CoveringScan>),
}

enum Keys {
    Known(std::vec::IntoIter<RowKey>),
    Index(Box<IndexScan>),
    ReverseIndex(Box<ReverseIndexScan>),
}

impl Keys {
    /// Writes the next key over `key`; false at the end.
    fn advance(&mut self, key: &mut RowKey) -> Result<bool, StoreError> {
        match self {
            Keys::Known(keys) => Ok(keys.next().map(|next| *key = next).is_some()),
            Keys::Index(entries) => entries.advance(key),
            Keys::ReverseIndex(entries) => entries.advance(key),
        }
    }
}

impl RowCursor {
    pub(crate) fn new(snapshot: Arc<Snapshot>, table: Arc<Table>) -> RowCursor {
        RowCursor {
            ids: table.ids(),
            id_column: table.id_column(),
            digits: OnceCell::new(),
            altered: !table.is_stored_in_order(),
            lookup: RefCell::new(Lookup::new(snapshot.clone())),
            fetched: OnceCell::new(),
            spare: Cell::default(),
            snapshot,
            table,
            rows: Rows::None,
            place: Cell::default(),
            whole: None,
            computed: Vec::new(),
        }
    }

    /// Continues with the rows whose keys are in `range`, in key order.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn scan(&mut self, range: &KeyRange) -> Result<(), StoreError> {
        let (from, to) = bounds(&keys::rows(self.table.id), range);
        (self.rows, self.whole) = (Rows::Range(Box::new(self.snapshot.range(from, to)?)), None);
        Ok(())
    }

    /// As `scan`, in reverse order.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn scan_back(&mut self, range: &KeyRange) -> Result<(), StoreError> {
        let (from, to) = bounds(&keys::rows(self.table.id), range);
        (self.rows, self.whole) = (Rows::Range(Box::new(self.snapshot.range_back(from, to)?)), None);
        Ok(())
    }

    /// Continues with the existing rows under these keys.
    pub fn look_up(&mut self, keys: Vec<RowKey>) {
        self.look_up_all(Keys::Known(keys.into_iter()));
    }

    /// Continues with the rows of these index entries.
    pub fn look_up_entries(&mut self, entries: IndexScan) {
        self.look_up_all(Keys::Index(Box::new(entries)));
    }

    /// Continues with the rows in these ranges of an index, each read backwards. With `by_values`, rows with equal values
    /// still come by ascending id.
    pub fn look_up_back(&mut self, index: &Index, ranges: &[KeyRange], by_values: bool) {
        let prefix = keys::index(self.table.id, index.id);
        let ranges = ranges.iter().map(|range| bounds(&prefix, range)).collect();
        self.look_up_all(Keys::ReverseIndex(Box::new(ReverseIndexScan::new(self.snapshot.clone(), ranges, by_values))));
    }

    /// Continues with the entries in these ranges of an index. Only the id and this many of the columns that it covers
    /// can be read. With `skips_duplicates`, rows that repeat the values in these columns may be left out.
    pub fn scan_covering(&mut self, index: &Index, ranges: &[KeyRange], columns: usize, skips_duplicates: bool) {
        let scan = CoveringScan::new(&self.table, index, ranges, columns, skips_duplicates);
        match &mut self.rows {
            Rows::Covered(previous) => scan.follow(previous),
            rows => *rows = Rows::Covered(Box::new(scan)),
        }
    }

    /// Gives the following rows one more column for each of these terms.
    pub fn compute(&mut self, terms: &[ddb_model::IndexTerm]) {
        if self.computed.len() < terms.len() {
            (self.computed, self.altered) = (terms.into(), true);
        }
    }

    /// The key of the current row.
    pub fn key(&self) -> RowKey {
        RowKey(self.key_bytes().to_vec())
    }

    /// How far it has read while it stands on a row, as a key of the ranges that it was given: of rows, or of an index.
    /// Backwards by values, that is the start of the entries with the current values. `None` without ranges.
    pub fn position(&self) -> Option<&[u8]> {
        let entry = match &self.rows {
            Rows::None | Rows::Under(Keys::Known(_), _) => return None,
            Rows::Range(_) => return Some(self.key_bytes()),
            Rows::Under(Keys::Index(entries), _) => entries.entry_key()?,
            Rows::Under(Keys::ReverseIndex(entries), _) => entries.entry_key(),
            Rows::Covered(entries) => entries.entry_key()?,
        };
        entry.get(keys::INDEX_HEAD..)
    }

    /// Stands on a row that another shard has sent.
    pub fn stand_on(&mut self, row: Arc<(RowKey, Row)>) {
        self.digits.take();
        (self.rows, self.whole) = (Rows::None, Some(row));
    }

    fn look_up_all(&mut self, keys: Keys) {
        (self.rows, self.whole) = (Rows::Under(keys, RowKey(Vec::new())), None);
    }

    /// Moves to the next row and returns whether there is one.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn advance(&mut self) -> Result<bool, StoreError> {
        self.place.set(CellPosition::default());
        self.digits.take();
        let there = match &mut self.rows {
            Rows::None => false,
            Rows::Covered(entries) => {
                let (table, snapshot) = (&*self.table, &self.snapshot);
                let empty = || Row { id: Value::Null, values: vec![Value::Null; table.columns.len()], revision: 0 };
                let whole = Arc::make_mut(self.whole.get_or_insert_with(|| Arc::new((RowKey(Vec::new()), empty()))));
                let Some(is_decoded) = entries.advance(snapshot, whole)? else { return Ok(false) };
                if !is_decoded {
                    let decode = |record: &[u8]| decode_row(snapshot.file(), table, &whole.0, record);
                    let row = self.lookup.get_mut().look(table.id, &whole.0, decode)?;
                    whole.1 = row.ok_or_else(|| missing_row(snapshot))?;
                }
                return Ok(true);
            }
            Rows::Range(pairs) => pairs.advance()?,
            Rows::Under(..) => self.next_key()?,
        };
        if there && self.altered {
            self.whole = Some(Arc::new(self.row_with_terms()?));
        }
        Ok(there)
    }

    /// Moves to the next key that has a row.
    fn next_key(&mut self) -> Result<bool, StoreError> {
        if let Some(record) = self.fetched.take() {
            self.spare.set(record);
        }
        while let Rows::Under(keys, key) = &mut self.rows
            && keys.advance(key)?
        {
            // Each entry of an index has a row, except in a view of the past, whose entries are those of today.
            let must_exist = !matches!(keys, Keys::Known(_)) && self.snapshot.past.is_none();
            if must_exist || self.fetch()?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Fetches the record under the current key, if there is one.
    #[inline(never)]
    fn fetch(&self) -> Result<Option<&[u8]>, StoreError> {
        let Rows::Under(_, key) = &self.rows else { return Ok(None) };
        let copy = |found: &[u8]| {
            let mut record = self.spare.take();
            found.clone_into(&mut record);
            Ok(record)
        };
        let record = self.lookup.borrow_mut().look(self.table.id, key, copy)?;
        Ok(record.map(|record| self.fetched.get_or_init(|| record).as_slice()))
    }

    /// As `row`, with the values of the computed terms after those of the columns.
    pub fn row_with_terms(&self) -> Result<(RowKey, Row), StoreError> {
        let (key, mut row) = self.row()?;
        for term in &self.computed {
            row.values.push(term.value(&self.table, &key, &row.values).unwrap_or(Value::Null));
        }
        Ok((key, row))
    }

    #[inline]
    fn key_bytes(&self) -> &[u8] {
        match &self.rows {
            Rows::None | Rows::Covered(_) => self.whole.as_ref().map_or(&[], |whole| &whole.0.0),
            Rows::Range(pairs) => keys::row_bytes(pairs.key()),
            Rows::Under(_, key) => &key.0,
        }
    }

    /// The row's record.
    #[inline(always)]
    pub(super) fn record(&self) -> Result<&[u8], StoreError> {
        match &self.rows {
            Rows::None | Rows::Covered(_) => Ok(&[]),
            Rows::Range(pairs) => Ok(pairs.value()),
            Rows::Under(..) => match self.fetched.get() {
                Some(record) => Ok(record.as_slice()),
                None => self.fetch()?.ok_or_else(|| missing_row(&self.snapshot)),
            },
        }
    }

    /// The row's id.
    ///
    /// # Errors
    /// The store's file is damaged.
    pub fn id(&self) -> Result<ValueRef<'_>, StoreError> {
        let key = self.key_bytes();
        match key.try_into() {
            Ok(bytes) if self.ids == Ids::Int => Ok(ValueRef::Int(RowKey::number(bytes))),
            _ if let Some(number) = NumericId::integer_of(key) => {
                Ok(ValueRef::Text(self.digits.get_or_init(|| number.to_string())))
            }
            _ => std::str::from_utf8(key).map(ValueRef::Text).map_err(|_| self.damaged()),
        }
    }

    /// The revision of the row's last change.
    ///
    /// # Errors
    /// The store's file is damaged.
    pub fn revision(&self) -> Result<u64, StoreError> {
        self.whole
            .as_ref()
            .map_or_else(|| row_revision(self.snapshot.file(), self.record()?), |whole| Ok(whole.1.revision))
    }

    /// The row's value in the column at `column`. Reading columns in ascending order takes a single pass.
    ///
    /// # Errors
    /// The store's file is damaged.
    #[inline(always)]
    pub fn value(&self, column: usize) -> Result<ValueRef<'_>, StoreError> {
        if self.id_column == Some(column) {
            return self.id();
        }
        if let Some(whole) = &self.whole {
            return Ok(whole.1.values.get(column).map_or(ValueRef::Null, ValueRef::from));
        }
        let columns = &self.table.columns;
        let Some(wanted) = columns.get(column) else { return Ok(ValueRef::Null) };
        let is_dropped = |id: u64| columns.binary_search_by_key(&id, |column| u64::from(column.id)).is_err();
        let mut place = self.place.get();
        let found = find(self.record()?, wanted.id, &mut place, is_dropped);
        self.place.set(place);
        match found {
            Some(Some(value)) => Ok(value),
            Some(None) => self.absent(column),
            None => Err(self.damaged()),
        }
    }

    /// The value of a column that the record does not contain.
    fn absent(&self, column: usize) -> Result<ValueRef<'_>, StoreError> {
        // Columns added later have no stored value.
        let default = self.table.columns.get(column).is_some_and(|column| column.default.is_some());
        let before = if default { self.table.before_it_was_there(column, self.revision()?) } else { None };
        Ok(before.map_or(ValueRef::Null, ValueRef::from))
    }

    /// The current row.
    ///
    /// # Errors
    /// The store's file is damaged.
    pub fn row(&self) -> Result<(RowKey, Row), StoreError> {
        let key = self.key();
        let row = decode_row(self.snapshot.file(), &self.table, &key, self.record()?)?;
        Ok((key, row))
    }

    /// The current row if it passes all conditions; otherwise only the tested columns are decoded.
    pub(super) fn passing(&self, conditions: &[Condition]) -> Result<Option<(RowKey, Row)>, StoreError> {
        for condition in conditions.iter().filter(|condition| !condition.needs_whole_row()) {
            if !condition.holds(condition.column().map_or_else(|| self.id(), |column| self.value(column))?) {
                return Ok(None);
            }
        }
        let passes =
            |row: &Row| conditions.iter().all(|condition| !condition.needs_whole_row() || condition.passes(row));
        Ok(Some(self.row()?).filter(|(_, row)| passes(row)))
    }

    #[cold]
    fn damaged(&self) -> StoreError {
        StoreError::damaged(self.snapshot.file(), "a row in it is invalid")
    }
}

#[cold]
fn missing_row(snapshot: &Snapshot) -> StoreError {
    StoreError::damaged(snapshot.file(), "an entry of an index has no row")
}

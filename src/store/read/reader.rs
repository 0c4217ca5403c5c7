//! Reading rows by their keys, as an index gives them: rows that were inserted together are often close to each other.

use std::sync::Arc;

use ddb_model::{Row, RowKey, Table};

use super::view::decode_row;
use crate::StoreError;
use crate::engine::{PageCursor, Snapshot, unchecked};
use crate::tables::keys;

/// The existing rows of a table under some keys, in their order; cheaper if a key is close to the previous one.
pub struct RowReader<K: Iterator> {
    lookup: Lookup,
    table: Arc<Table>,
    keys: K,
}

impl<K: Iterator<Item = Result<RowKey, StoreError>>> RowReader<K> {
    pub(crate) fn new(snapshot: Arc<Snapshot>, table: Arc<Table>, keys: K) -> RowReader<K> {
        RowReader { lookup: Lookup::new(snapshot), table, keys }
    }

    fn row(&mut self, key: &RowKey) -> Result<Option<Row>, StoreError> {
        let (file, table) = (self.lookup.snapshot.clone(), self.table.clone());
        self.lookup.look(table.id, key, |record| decode_row(file.file(), &table, key, record))
    }
}

impl<K: Iterator<Item = Result<RowKey, StoreError>>> Iterator for RowReader<K> {
    type Item = Result<(RowKey, Row), StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let row = match self.keys.next()? {
                Ok(key) => self.row(&key).map(|row| row.map(|row| (key, row))),
                Err(error) => Err(error),
            };
            if let Some(row) = row.transpose() {
                return Some(row);
            }
        }
    }
}

/// Consecutive lookups of rows.
pub(super) struct Lookup {
    snapshot: Arc<Snapshot>,
    /// The current key.
    place: Vec<u8>,
    /// From the second lookup on: the pages on the way to the previous key, which the next one often shares.
    pages: Option<PageCursor>,
}

impl Lookup {
    pub(crate) fn new(snapshot: Arc<Snapshot>) -> Lookup {
        Lookup { snapshot, place: Vec::new(), pages: None }
    }

    /// Calls `look` with the record under `key`, if it exists.
    pub(crate) fn look<T>(
        &mut self,
        table: u32,
        key: &RowKey,
        look: impl Fn(&[u8]) -> Result<T, StoreError>,
    ) -> Result<Option<T>, StoreError> {
        let is_first = self.place.is_empty();
        keys::put_row(&mut self.place, table, key);
        let (snapshot, place) = (&self.snapshot, self.place.as_slice());
        if let Some(found) = snapshot.look_in_memory(snapshot.hash(place), place, &look) {
            return found;
        }
        if is_first {
            return snapshot.base.look(place, look);
        }
        if self.pages.is_none() {
            self.pages = snapshot.base.pages(place, false, None)?;
        }
        let Some(pages) = &mut self.pages else { return snapshot.base.look(place, look) };
        let found = pages.look(place).map_err(|error| StoreError::io(snapshot.file(), error))?;
        found.map(|stored| look(unchecked(stored))).transpose()
    }
}

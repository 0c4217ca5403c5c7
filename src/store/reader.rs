//! Reading rows by their keys, as an index gives them: rows that were inserted together are often close to each other.

use std::sync::Arc;

use ddb_model::{Row, RowKey, Table};

use super::StoreError;
use super::engine::database::unchecked;
use super::engine::page_cursor::PageCursor;
use super::engine::snapshot::Snapshot;
use super::tables::keys;
use super::view::decode_row;

/// The existing rows of a table under some keys, in their order; cheaper if a key is close to the previous one.
pub struct RowReader<K: Iterator> {
    lookup: Lookup,
    table: Arc<Table>,
    keys: K,
}

impl<K: Iterator<Item = Result<RowKey, StoreError>>> RowReader<K> {
    pub(super) fn new(snapshot: Arc<Snapshot>, table: Arc<Table>, keys: K) -> RowReader<K> {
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
    /// The previous key, and the current one.
    before: Vec<u8>,
    place: Vec<u8>,
    /// For keys that are close to the previous one, which are probably in the same page.
    pages: Option<PageCursor>,
}

impl Lookup {
    pub(super) fn new(snapshot: Arc<Snapshot>) -> Lookup {
        Lookup { snapshot, before: Vec::new(), place: Vec::new(), pages: None }
    }

    /// Calls `look` with the record under `key`, if it exists.
    pub(super) fn look<T>(
        &mut self,
        table: u32,
        key: &RowKey,
        look: impl Fn(&[u8]) -> Result<T, StoreError>,
    ) -> Result<Option<T>, StoreError> {
        std::mem::swap(&mut self.before, &mut self.place);
        keys::put_row(&mut self.place, table, key);
        let (snapshot, place) = (&self.snapshot, self.place.as_slice());
        if let Some(found) = snapshot.look_in_memory(snapshot.hash(place), place, &look) {
            return found;
        }
        if !is_near(&self.before, place) {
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

/// The largest distance between the last bytes of keys that count as close.
const NEAR: u8 = 16;

/// Whether a key comes shortly after another.
fn is_near(before: &[u8], key: &[u8]) -> bool {
    match (before.split_last(), key.split_last()) {
        (Some((end, start)), Some((own_end, own_start))) => {
            end < own_end && own_end - end <= NEAR && start == own_start
        }
        _ => false,
    }
}

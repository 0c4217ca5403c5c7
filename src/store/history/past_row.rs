//! One row as of an earlier revision. Whatever its key, no other row is kept in memory.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::by_name::name_holder;
use super::past::{PastScope, TablesAt};
use crate::engine::Hashed;
use crate::tables::{LoggedRow, holder_value, keys};
use crate::{StoreError, View};
use ddb_model::{Failure, RowKey, RowLocator, Table};

/// The search for the row that had a row id or a name in one table.
struct RowSearch {
    /// `None` if the text is no valid name there, which the read reports.
    name: Option<RowLocator>,
    /// The first revision that has changed such a row.
    changed_at: Option<u64>,
    /// The key and the record of the row that this revision found.
    found: Option<(RowKey, Vec<u8>)>,
}

impl RowSearch {
    fn new(table: &Table, row_id: &str) -> RowSearch {
        let name = match table.has_named_rows() {
            true => table.parse_row_name(row_id),
            false => RowKey::new(table, row_id).map(RowLocator::Rowid),
        };
        RowSearch { name: name.ok(), changed_at: None, found: None }
    }

    fn visit(&mut self, file: &str, table: &Table, revision: u64, row: LoggedRow<'_>) -> Result<(), StoreError> {
        let is_open = self.found.is_none() && self.changed_at.is_none_or(|first| first == revision);
        let Some(name) = self.name.as_ref().filter(|_| is_open) else { return Ok(()) };
        let holder = |image: Option<&[u8]>| match name {
            RowLocator::Rowid(key) => Ok((image.is_some() && key.0 == row.key).then(|| key.clone())),
            RowLocator::Key(_) => name_holder(file, table, name, row, image),
        };
        self.found = holder(row.before)?.zip(row.before).map(|(key, record)| (key, record.to_vec()));
        if self.found.is_some() || holder(row.after)?.is_some() {
            self.changed_at = Some(revision);
        }
        Ok(())
    }

    /// The pairs of the store that a read of the row looks at, as they were; none if the row has not changed.
    fn into_overlay(self, table: &Table) -> Vec<(Vec<u8>, Option<Vec<u8>>)> {
        let (holder, record) = self.found.unzip();
        match self.name.filter(|_| self.changed_at.is_some()) {
            None => Vec::new(),
            Some(RowLocator::Rowid(key)) => vec![(keys::row(table.id, &key), record)],
            Some(RowLocator::Key(values)) => {
                let entry = table.primary_key().zip(table.key_entry(&RowKey::int(0), &values));
                let entry = entry.map(|(index, entry)| keys::entry(table.id, index.id, &entry.key));
                let entry = entry.map(|entry| (entry, holder.as_ref().map(holder_value)));
                entry.into_iter().chain(holder.map(|key| (keys::row(table.id, &key), record))).collect()
            }
        }
    }
}

impl View {
    /// As `at`, for a view in which only this row of a table may be read, by `named_row`.
    pub fn row_at(&self, revision: u64, table: &str, row_id: &str) -> Result<Result<View, Failure>, StoreError> {
        let snapshot = self.snapshot();
        let mut searches = BTreeMap::new();
        let tables = self.tables_at(revision, &PastScope::Table(table.into()), |table, revision, row| {
            let search = searches.entry(table.id).or_insert_with(|| RowSearch::new(table, row_id));
            search.visit(snapshot.file(), table, revision, row).map(Ok)
        })?;
        Ok(tables.map(|TablesAt { readable: tables, .. }| {
            let past = snapshot.active.sibling();
            let overlays = searches.into_iter().filter_map(|(id, search)| Some(search.into_overlay(tables.get(&id)?)));
            for (key, value) in overlays.flatten() {
                past.insert(0, [Hashed { hash: past.hash(&key), key: &key, value: value.as_deref() }]);
            }
            self.with(revision, tables.into_values(), past, Arc::new(()))
        }))
    }
}

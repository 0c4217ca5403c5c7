//! Schema changes and indexes: building indexes over existing rows.
//!
//! Every write adds its rows to all indexes of the table, including those being built, whose steps skip existing
//! entries. So an index is complete after the last step.

use std::sync::Arc;

use ddb_model::{Effect, Index, IndexSpec, IndexState, Reason, Refusal, Retype, RowKey, Table, WriteCost};

use super::entry_changes::EntryChanges;
use crate::error::StoreError;
use crate::tables::apply::{ApplyError, WriteExecutor};
use crate::tables::change_log::TableChange;
use crate::tables::keys;
use crate::tables::records::{Progress, decode, decode_row, encode, encode_table};

/// The most bytes of rows that a step of building an index reads.
pub(crate) const STEP_BYTES: usize = 1 << 20;

impl WriteExecutor<'_, '_> {
    /// The number of rows in a table.
    pub(crate) fn row_count(&mut self, name: &str) -> Result<u64, StoreError> {
        self.catalog.load_table(self.batch.snapshot, name)?;
        let Some(entry) = self.catalog.tables.get(name) else { return Ok(0) };
        self.batch.depend_on(&keys::count(entry.table.id));
        Ok(entry.rows)
    }

    /// A table whose schema can change now.
    pub(crate) fn settled(&self, name: &str) -> Result<Arc<Table>, Refusal> {
        let table = self.table(name)?;
        table.check_settled()?;
        Ok(table)
    }

    /// Whether a table has reached the index limit of edition 3, which no longer holds.
    pub(crate) fn needs_index_room(&self, refusal: &Refusal) -> bool {
        self.catalog.edition.raises_index_limit() && matches!(refusal.reason(), Reason::TooManyIndexes { .. })
    }

    /// Changes a schema, and raises its index limit if it has to.
    pub(crate) fn with_index_room(
        &self,
        table: &Table,
        change: impl Fn(&Table) -> Result<Table, Refusal>,
    ) -> Result<Table, Refusal> {
        match change(table) {
            Err(refusal) if self.needs_index_room(&refusal) => change(&table.with_index_room()),
            result => result,
        }
    }

    pub(crate) fn create_index(&mut self, name: &str, spec: &IndexSpec) -> Result<Effect, ApplyError> {
        let empty = self.catalog.tables.get(name).is_none_or(|entry| entry.rows == 0);
        let mut table = self.with_index_room(&*self.settled(name)?, |table| {
            let mut table = table.clone();
            table.add_index(spec, empty)?;
            table.update_key_indexes(empty).map(|()| table)
        })?;
        table.revision = self.revision;
        self.put_table(name, table)
    }

    pub(crate) fn drop_index(&mut self, name: &str, index: &str) -> Result<Effect, ApplyError> {
        let before = self.settled(name)?;
        let mut table = Table::clone(&before);
        let place = table.index(index)?;
        if table.is_key_index(&table.indexes[place]) {
            return Err(Reason::IndexOfKey { index: index.into() }.into());
        }
        table.check_droppable(place)?;
        table.remove_index(place);
        table.update_key_indexes(self.row_count(name)? == 0)?;
        table.revision = self.revision;
        let table = self.follow_parent(&before, table)?;
        self.put_table(name, table)
    }

    /// Replaces a table's schema: starts building new indexes, and removes dropped ones.
    pub(crate) fn put_table(&mut self, name: &str, table: Table) -> Result<Effect, ApplyError> {
        let before = self.table(name)?;
        self.catalog.check_parents(&table)?;
        let ids = |table: &Table, wanted: &dyn Fn(&Index) -> bool| -> Vec<u32> {
            table.indexes.iter().filter(|index| wanted(index)).map(|index| index.id).collect()
        };
        let (all, holds) = (|_: &Index| true, |index: &Index| !index.is_failed());
        let builds = |index: &Index| index.state == IndexState::Building;
        let (known, held, building) = (ids(&before, &all), ids(&table, &holds), ids(&table, &builds));
        for id in ids(&before, &holds).into_iter().filter(|id| !held.contains(id)) {
            self.batch.put(keys::dropped_index(table.id, id), Vec::new());
        }
        for id in ids(&before, &builds).into_iter().filter(|id| !building.contains(id)) {
            self.batch.delete(keys::build(table.id, id));
        }
        for id in building.into_iter().filter(|id| !known.contains(id)) {
            self.batch.put(keys::build(table.id, id), encode(self.batch.file(), &Progress::default())?);
        }
        self.batch.put(keys::table(name), encode_table(self.batch.file(), &table)?);
        let shown =
            |table: &Table| table.columns.iter().map(|column| (column.name.clone(), column.kind)).collect::<Vec<_>>();
        let change = if shown(&before) == shown(&table) { TableChange::Kept } else { TableChange::Altered };
        self.log_table(Some(&before), &table, change)?;
        self.catalog.set_table(Arc::new(table.clone()));
        if !before.foreign_keys().eq(table.foreign_keys()) {
            self.list_as_referrer(&before, false)?;
            self.list_as_referrer(&table, true)?;
        }
        if before.auto_column().is_some() && table.auto_column().is_none() {
            self.batch.delete(keys::last_number(table.id));
        }
        Ok(described(table))
    }

    /// Adds the next rows to an index that is being built. Ends after the last row, or at one that cannot be added.
    pub(crate) fn build_index(&mut self, name: &str, index: &str, rows: u32) -> Result<Effect, ApplyError> {
        let table = self.table(name)?;
        let place = table.index(index)?;
        let index = &table.indexes[place];
        if index.state != IndexState::Building {
            return Err(Reason::IndexNotBuilding { table: name.into(), index: index.name.clone() }.into());
        }
        let file = self.batch.file();
        let progress = self.batch.look(&keys::build(table.id, index.id), |record| decode::<Progress>(file, record))?;
        let mut progress = progress.unwrap_or_default();
        let prefix = keys::rows(table.id);
        let from = progress.after.as_ref().map_or(prefix.clone(), |last| [keys::row(table.id, last), vec![0]].concat());
        let found = self.batch.range(&from, &keys::end(&prefix), rows as usize, STEP_BYTES)?;
        let Some((last, _)) = found.last() else { return self.end_building(&table, index.id, IndexState::Ready) };
        let is_read = columns_for_entries(&table, index);
        let mut changes = EntryChanges::default();
        let mut key = RowKey(Vec::new());
        let mut values = Vec::new();
        for (place, record) in found.pairs() {
            keys::row_bytes(place).clone_into(&mut key.0);
            decode_row(file, &table, record, &mut values, |place| is_read[place])?;
            changes.list.truncate(0);
            let entered = match self.write_entry(&table, index, &key, &values, &mut changes.new) {
                Ok(true) => match self.add_entry(&table, index, &key, &mut changes)? {
                    None => Ok(()),
                    Some(other) => {
                        let (row_id, other) = (table.row_name(&key, &values), self.name_of(&table, &other)?);
                        Err(Reason::SameValues { table: table.name.clone(), row_id, other }.into())
                    }
                },
                other => other.map(drop),
            };
            self.batch.change_all(&changes.list);
            if let Err(refusal) = entered {
                let state = self.refused(refusal);
                return self.end_building(&table, index.id, state);
            }
            // The mark of long values, which may precede the entry, is free.
            if let Some((place, Some(value))) = changes.list.last() {
                self.catalog.meter.write += WriteCost::pair(place.len() + value.len());
            }
        }
        progress.rows += found.len() as u64;
        progress.after = Some(keys::row_key(last));
        self.batch.put(keys::build(table.id, index.id), encode(self.batch.file(), &progress)?);
        Ok(Effect::Built)
    }

    fn refused(&self, why: Refusal) -> IndexState {
        let edition = self.catalog.edition;
        if edition.stores_refusals_as_facts() { IndexState::Refused(why) } else { IndexState::Failed(why.why(edition)) }
    }

    fn end_building(&mut self, table: &Table, id: u32, state: IndexState) -> Result<Effect, ApplyError> {
        let mut table = table.clone();
        table.revision = self.revision;
        for index in table.indexes.iter_mut().filter(|index| index.id == id) {
            index.state = state.clone();
        }
        // Only adding an index can fail, and no more are needed than before.
        let _ = table.update_key_indexes(false);
        let name = table.name.clone();
        self.put_table(&name, table)?;
        Ok(Effect::Built)
    }
}

/// By position, whether a column is needed for the entry of a row or for its name. An index without columns may read any.
fn columns_for_entries(table: &Table, index: &Index) -> Vec<bool> {
    let mut is_read = vec![index.columns.is_empty(); table.columns.len()];
    for place in index.columns.iter().filter_map(|id| table.place_of(*id)).chain(table.name_columns()) {
        is_read[place] = true;
    }
    is_read
}

/// The answer to a change of a schema. It must be the same when it is stored, which keeps only parts of a `Table`.
pub(crate) fn described(table: Table) -> Effect {
    let (options, table) =
        (table.rules().cloned().collect::<Vec<_>>(), table.with(Retype::default()).with_options(Vec::new()));
    if options.is_empty() { Effect::Altered(table) } else { Effect::Defined(table, options) }
}

/// The value of a unique entry, whose key has only the values.
pub(crate) fn holder_value(key: &RowKey) -> Vec<u8> {
    [HOLDER_HEAD, &key.0].concat()
}

/// It makes that value longer than the two bytes of a length, whatever the key is.
pub(super) const HOLDER_HEAD: &[u8] = &[0, 0];

pub(super) fn held(value: &[u8]) -> RowKey {
    RowKey(value.get(2..).unwrap_or_default().to_vec())
}

/// The row of an entry.
pub(crate) fn row_of(mut place: Vec<u8>, value: &[u8]) -> Option<RowKey> {
    if value.len() > 2 {
        return Some(held(value));
    }
    place.drain(..row_start(&place, value)?);
    Some(RowKey(place))
}

/// The values of an entry, without the prefix of its index, and its row.
pub(crate) fn split_entry<'e>(place: &'e [u8], value: &'e [u8]) -> Option<(&'e [u8], &'e [u8])> {
    let (values, row) = if value.len() > 2 { (place, &value[2..]) } else { place.split_at(row_start(place, value)?) };
    Some((values.get(keys::INDEX_HEAD..)?, row))
}

/// The start of the row's key in the key of an entry that ends with it.
fn row_start(place: &[u8], value: &[u8]) -> Option<usize> {
    let length = usize::from(u16::from_be_bytes(value.try_into().ok()?));
    place.len().checked_sub(length).filter(|start| *start >= keys::INDEX_HEAD)
}

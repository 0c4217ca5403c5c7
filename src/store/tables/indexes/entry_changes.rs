//! Computes how the entries of a table's indexes change with a row, and refuses a value that is not unique.

use ddb_model::{Entry, Index, IndexState, Reason, Refusal, RowKey, Table, Value};

use super::index::{HOLDER_HEAD, held};
use crate::engine::ChangeList;
use crate::error::StoreError;
use crate::tables::apply::{ApplyError, WriteExecutor};
use crate::tables::keys;

/// The changes for one row. The next row can use their memory again.
#[derive(Default)]
pub(crate) struct EntryChanges {
    pub(crate) list: ChangeList,
    /// The entries of the row in the current index, before and after its change.
    old: Entry,
    pub(super) new: Entry,
}

impl WriteExecutor<'_, '_> {
    /// Replaces `changes` by those in the table's indexes when a row changes.
    pub(crate) fn index_changes(
        &self,
        table: &Table,
        key: &RowKey,
        before: Option<&[Value]>,
        after: Option<&[Value]>,
        changes: &mut EntryChanges,
    ) -> Result<(), ApplyError> {
        changes.list.truncate(0);
        self.awaited_changes(table, key, before, after, changes)?;
        let mut indexes = table.indexes.iter().filter(|index| !index.is_failed());
        // SQLite finds the conflict in the newest index first.
        while let Some(index) = if table.is_exact() { indexes.next_back() } else { indexes.next() } {
            self.index_change(table, index, key, before, after, changes)?;
        }
        Ok(())
    }

    /// Adds the changes in one index when a row changes.
    pub(crate) fn index_change(
        &self,
        table: &Table,
        index: &Index,
        key: &RowKey,
        before: Option<&[Value]>,
        after: Option<&[Value]>,
        changes: &mut EntryChanges,
    ) -> Result<(), ApplyError> {
        if before.zip(after).is_some_and(|(before, after)| self.keeps_entry(table, index, before, after)) {
            return Ok(());
        }
        let EntryChanges { list, old, new } = changes;
        // A value that was too long for the index was never in it.
        let has_old = before.is_some_and(|values| self.write_entry(table, index, key, values, old).unwrap_or(false));
        let has_new = after.map_or(Ok(false), |values| self.write_entry(table, index, key, values, new))?;
        if has_old && has_new && old == new {
            return Ok(());
        }
        // While an index is being built, a row that is not in it yet may have the same values.
        if has_old
            && (index.state == IndexState::Ready
                || !old.is_unique
                || self.holder(&keys::entry(table.id, index.id, &old.key))?.as_ref() == Some(key))
        {
            list.push_joined([&keys::index_head(table.id, index.id), &old.key], None);
        }
        if has_new && let Some(other) = self.add_entry(table, index, key, changes)? {
            return Err(Reason::NotUnique {
                table: table.name.clone(),
                index: index.name.clone(),
                columns: table.index_terms(index).iter().map(String::as_str).collect(),
                row_id: table.row_name(key, after.unwrap_or_default()),
                other: self.name_of(table, &other)?,
            }
            .into());
        }
        Ok(())
    }

    /// Whether an update is known to leave the entry of its row as it is, without computing that. Earlier editions refuse
    /// even an unchanged value if it is too long. An index without columns has expressions, or checks vectors.
    fn keeps_entry(&self, table: &Table, index: &Index, before: &[Value], after: &[Value]) -> bool {
        // Equal floats can differ in their sign.
        let is_same = |place: usize| before[place] == after[place] && !matches!(after[place], Value::Float(_));
        self.catalog.edition.indexes_long_values()
            && !index.columns.is_empty()
            && index.columns.iter().filter_map(|id| table.place_of(*id)).all(is_same)
    }

    /// As `Index::write_entry`, by the rules of the edition.
    pub(super) fn write_entry(
        &self,
        table: &Table,
        index: &Index,
        key: &RowKey,
        values: &[Value],
        entry: &mut Entry,
    ) -> Result<bool, Refusal> {
        if !self.catalog.edition.indexes_long_values() {
            index.check_lengths(table, values)?;
        }
        index.write_entry(table, key, values, entry)
    }

    /// Adds the pair for the `new` entry, or else returns the row that already has the same values. Either way, a long entry
    /// first marks the index as partly out of order.
    pub(super) fn add_entry(
        &self,
        table: &Table,
        index: &Index,
        key: &RowKey,
        EntryChanges { list, new, .. }: &mut EntryChanges,
    ) -> Result<Option<RowKey>, StoreError> {
        if new.is_long && self.catalog.edition.indexes_long_values() {
            list.push(&keys::long_values(table.id, index.id), Some(&[]));
        }
        let place = [&keys::index_head(table.id, index.id), new.key.as_slice()];
        if !new.is_unique {
            list.push_joined(place, Some([&(key.0.len() as u16).to_be_bytes(), &[]]));
            return Ok(None);
        }
        list.push_joined(place, Some([HOLDER_HEAD, &key.0]));
        let holder = list.last().map_or(Ok(None), |(place, _)| self.holder(place))?;
        Ok(holder.filter(|other| other != key).inspect(|_| list.truncate(list.len() - 1)))
    }

    /// The row with the values of a unique entry.
    fn holder(&self, place: &[u8]) -> Result<Option<RowKey>, StoreError> {
        self.batch.look(place, |value| Ok(held(value)))
    }
}

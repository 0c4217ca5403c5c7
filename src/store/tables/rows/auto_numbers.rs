//! Numbered columns. A new row without a number gets the one after the highest that the column has ever had.

use crate::error::StoreError;
use crate::tables::apply::{ApplyError, WriteExecutor};
use crate::tables::keys;
use crate::tables::records::{decode, encode};
use crate::tables::row_of;
use ddb_model::{
    Effect, Ids, Index, IndexState, MAX_OPERATIONS, MAX_TRANSACTION_BYTES, Reason, RowKey, Table, Value, equality_range,
};

impl WriteExecutor<'_, '_> {
    /// The highest number so far, or 0.
    pub(crate) fn last_number(&self, table: &Table) -> Result<i64, StoreError> {
        let file = self.batch.file();
        Ok(self.batch.look(&keys::last_number(table.id), |record| decode(file, record))?.unwrap_or(0))
    }

    /// Makes the numbers of a table follow `number`, unless they already do.
    pub(crate) fn raise_number(&mut self, table: &Table, number: i64) -> Result<(), StoreError> {
        if table.auto_column().is_some() && self.last_number(table)? < number {
            self.batch.put_aside(keys::last_number(table.id), encode(self.batch.file(), &number)?);
        }
        Ok(())
    }

    /// Makes generated ids and numbers follow the highest that exist.
    pub(crate) fn reset_ids(&mut self, table: &Table) -> Result<(), StoreError> {
        self.begin_ids_after(table, 0)?;
        let Some(place) = table.auto_column() else { return Ok(()) };
        let number = |key: &RowKey| {
            let row = self.row(table, key)?;
            Ok::<_, StoreError>(
                if let Some(Value::Int(number)) = row.map(|(mut row, _)| row.values.swap_remove(place)) {
                    number
                } else {
                    0
                },
            )
        };
        let is_on_number = |index: &&Index| {
            index.state == IndexState::Ready && index.columns.first() == Some(&table.columns[place].id)
        };
        let mut highest = 0;
        if let Some(index) = table.indexes.iter().find(is_on_number) {
            let from = keys::index(table.id, index.id);
            let nulls = [from.clone(), equality_range(table, [(place, &Value::Null)]).from].concat();
            let last = self.batch.last(&from, &nulls)?.and_then(|(entry, value)| row_of(entry, &value));
            highest = last.as_ref().map_or(Ok(0), number)?.max(0);
        } else {
            let (mut from, end) = (keys::rows(table.id), keys::end(&keys::rows(table.id)));
            while let page = self.batch.range(&from, &end, MAX_OPERATIONS, MAX_TRANSACTION_BYTES)?
                && let Some((last, _)) = page.last()
            {
                highest = page
                    .iter()
                    .try_fold(highest, |highest, (key, _)| number(&keys::row_key(key)).map(|own| own.max(highest)))?;
                from = [last, &[0][..]].concat();
            }
        }
        self.batch.put_aside(keys::last_number(table.id), encode(self.batch.file(), &highest)?);
        Ok(())
    }

    /// Notes the number of a row that is written.
    pub(super) fn keep_number(&mut self, table: &Table, values: &[Value]) -> Result<(), StoreError> {
        match table.auto_column().map(|place| &values[place]) {
            Some(Value::Int(number)) => self.raise_number(table, *number),
            _ => Ok(()),
        }
    }

    /// Numbers a whole row that has no number. One that replaces the row with the values `before` keeps its number.
    pub(super) fn fill_number(
        &self,
        table: &Table,
        before: Option<&[Value]>,
        values: &mut [Value],
    ) -> Result<(), ApplyError> {
        if let Some(place) = table.auto_column().filter(|place| values[*place] == Value::Null) {
            values[place] = match before {
                Some(before) => before[place].clone(),
                None => Value::Int(self.number_after(table, 1)?),
            };
        }
        Ok(())
    }

    /// The last of the next `count` numbers.
    pub(crate) fn number_after(&self, table: &Table, count: i64) -> Result<i64, ApplyError> {
        Ok(self
            .last_number(table)?
            .checked_add(count)
            .ok_or_else(|| Reason::OutOfRowIds { table: table.name.clone() })?)
    }

    /// Reserves the next `count` numbers.
    pub(super) fn reserve_numbers(&mut self, table: &Table, count: u32) -> Result<Effect, ApplyError> {
        let (first, last) = (self.number_after(table, 1)?, self.number_after(table, count.max(1).into())?);
        self.raise_number(table, last)?;
        Ok(Effect::ReservedIds(first))
    }

    /// Takes a number that a script has chosen, unless another write was first.
    pub(crate) fn claim_number(&mut self, name: &str, number: i64) -> Result<Effect, ApplyError> {
        let table = self.table(name)?;
        if table.auto_column().is_none() && table.ids() == Ids::Int {
            self.begin_ids_after(&table, self.deleted_id(&table)?.map_or(number, |last| last.max(number)))?;
            return Ok(Effect::Built);
        } else if self.last_number(&table)? >= number {
            return Err(Reason::ReadChanged {}.into());
        }
        self.raise_number(&table, number)?;
        Ok(Effect::Built)
    }
}

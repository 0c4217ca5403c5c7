//! Writes of several operations: conditions are checked first, and operations are applied all or none.

use ddb_model::{
    Change, Check, Condition, Effect, Filter, MAX_TRANSACTION_BYTES, Operation, OperationEffect, OperationResult, Part,
    Precondition, PutMode, ReadRow, Reason, Refusal, Row, RowKey, SchemaVersion, Table,
};

use crate::error::StoreError;
use crate::tables::apply::{ApplyError, WriteExecutor};
use crate::tables::cost_meter::answer_cost;
use crate::tables::records::RowRecord;
use crate::tables::{keys, limits};

impl WriteExecutor<'_, '_> {
    /// Applies operations that read and write at most `max_bytes`.
    pub(crate) fn transaction(
        &mut self,
        checks: &[Check],
        operations: &[Operation],
        max_bytes: usize,
    ) -> Result<Effect, ApplyError> {
        for (index, check) in checks.iter().enumerate() {
            self.check(check).map_err(|stop| stop.of(Part::Condition(index)))?;
        }
        let all = |step: &mut Self| {
            let mut done = Vec::with_capacity(operations.len());
            let mut read = 0;
            for (index, operation) in operations.iter().enumerate() {
                step.catalog.key_work.part = Some(Part::Operation(index));
                let did = step.operate(operation, &mut read);
                let did = did.map_err(|stop| stop.of(Part::Operation(index)))?;
                done.push(OperationResult { done: did, ids: step.table(operation.place().0)?.name_type() });
                if step.batch.written() + read > max_bytes {
                    let refusal = Refusal::from(Reason::TransactionTooLarge { most: max_bytes as u64 });
                    return Err(refusal.of(Part::Operation(index)).into());
                }
            }
            Ok(Effect::Transacted(done))
        };
        // A single operation makes all its checks before it changes anything.
        if operations.len() > 1 { self.all_or_nothing(all) } else { all(self) }
    }

    /// Applies a transaction of an undo.
    pub(crate) fn revert(
        &mut self,
        schemas: &[SchemaVersion],
        checks: &[Check],
        operations: &[Operation],
    ) -> Result<Effect, ApplyError> {
        let is_current = |schema: &SchemaVersion| {
            self.table(&schema.table).is_ok_and(|table| (table.id, table.revision) == (schema.id, schema.revision))
        };
        if !schemas.iter().all(is_current) {
            return Err(Reason::ReadChanged {}.into());
        }
        self.catalog.log.mark_as_undo();
        self.catalog.key_work.has_stored_rows = true;
        (self.catalog.key_work.mode.is_off, self.catalog.key_work.handles_triggers) = (true, true);
        // The plan has divided the rows as far as foreign keys allow.
        self.transaction(checks, operations, usize::MAX)?;
        Ok(Effect::Changed { rows: checks.len() as u64, through: None, last: true })
    }

    /// Changes the existing rows that pass, up to the limit of a batch.
    pub(crate) fn change_rows(
        &mut self,
        name: &str,
        row_ids: &[String],
        filters: &[Filter],
        change: &Change,
        last: bool,
    ) -> Result<Effect, ApplyError> {
        let table = self.table(name)?;
        let conditions = self.conditions(filters, &table)?;
        self.all_or_nothing(|step| {
            let mut rows = 0;
            let mut through = None;
            for row_id in row_ids {
                if step.batch.written().max(step.catalog.log.written()) >= MAX_TRANSACTION_BYTES {
                    return Ok(Effect::Changed { rows, through, last: false });
                }
                step.begin_row()?;
                let row = step.whole_row(&table, row_id)?;
                if row.is_some_and(|(row, _)| Condition::all_pass(&conditions, &row)) {
                    step.change_by_stored_id(&table, row_id, change)?;
                    rows += 1;
                }
                through = Some(row_id.clone());
            }
            Ok(Effect::Changed { rows, through, last })
        })
    }

    fn check(&self, check: &Check) -> Result<(), ApplyError> {
        let Check { table: name, row_id, exists, revision, filters } = check;
        let table = self.table(name)?;
        filters.iter().try_for_each(|filter| table.check_unambiguous(&filter.column))?;
        let conditions = self.conditions(filters, &table)?;
        let row = self.located_row(&table, row_id)?.map(|(row, _)| row);
        let absent = || Reason::ConditionAbsent { table: name.clone(), row_id: row_id.clone() };
        match (exists, &row) {
            (Some(true), None) => return Err(absent().into()),
            (Some(false), Some(Row { revision, .. })) => {
                let (table, row_id) = (name.clone(), row_id.clone());
                return Err(Reason::ConditionExists { table, row_id, revision: *revision }.into());
            }
            _ => {}
        }
        if let Some(revision) = revision {
            limits::check_when(Precondition::Revision(*revision), name, row_id, row.as_ref().map(|row| row.revision))?;
        }
        if filters.is_empty() {
            return Ok(());
        }
        let Some(row) = row else { return Err(absent().into()) };
        match conditions.iter().zip(filters).find(|(condition, _)| !condition.passes(&row)) {
            Some((condition, filter)) => {
                Err(limits::condition_fails(name, row_id, filter, condition.value(&row)).into())
            }
            None => Ok(()),
        }
    }

    /// Applies one operation; `read` counts the bytes of rows read.
    fn operate(&mut self, operation: &Operation, read: &mut usize) -> Result<OperationEffect, ApplyError> {
        Ok(match operation {
            Operation::Put { table, row_id, cells, mode } => {
                match (self.put(table, row_id, cells, *mode, Precondition::Always)?, mode) {
                    (Effect::Inserted(_), _) => OperationEffect::Inserted,
                    (_, PutMode::Replace) => OperationEffect::Replaced,
                    _ => OperationEffect::Updated,
                }
            }
            Operation::Delete { table: name, row_id, if_exists } => {
                let table = self.table(name)?;
                if *if_exists
                    && !self
                        .locate(&table, row_id)?
                        .map_or(Ok(false), |key| self.batch.has(&keys::row(table.id, &key)))?
                {
                    return Ok(OperationEffect::Absent);
                }
                self.delete(name, row_id, Precondition::Always)?;
                OperationEffect::Deleted
            }
            Operation::Get { table: name, row_id } => {
                let table = self.table(name)?;
                let Some((row, bytes)) = self.located_row(&table, row_id)? else {
                    return Ok(OperationEffect::Read(None));
                };
                *read += bytes;
                self.catalog.meter.charge(answer_cost(&row.values))?;
                let names = table.columns.iter().map(|column| column.name.clone());
                let (id, data) = (table.public_id(&row).into_owned(), names.zip(row.values).collect());
                OperationEffect::Read(Some(ReadRow { id, data, revision: row.revision }))
            }
        })
    }

    fn located_row(&self, table: &Table, row_id: &str) -> Result<Option<(Row, usize)>, ApplyError> {
        Ok(self.locate(table, row_id)?.map_or(Ok(None), |key| self.row(table, &key))?)
    }

    /// A row with its id, and the size of its record.
    pub(crate) fn whole_row(&self, table: &Table, row_id: &str) -> Result<Option<(Row, usize)>, ApplyError> {
        Ok(self.row(table, &RowKey::new(table, row_id)?)?)
    }

    /// As `whole_row`, by the row's key.
    pub(crate) fn row(&self, table: &Table, key: &RowKey) -> Result<Option<(Row, usize)>, StoreError> {
        let file = self.batch.file();
        self.batch.look(&keys::row(table.id, key), |record| {
            Ok((RowRecord::read(file, table, record)?.into_row(table, key), record.len()))
        })
    }
}

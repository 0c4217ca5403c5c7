//! Resolves primary keys to rows, for the commands that name rows by them.
//!
//! Each operation of a keyed transaction becomes a write by row id when its turn comes, so it sees the keys that the
//! earlier ones have left. An insert with an empty key leaves the key to its cells or to the table. A get that follows
//! an operation with the same key reads that operation's row, even if its key has changed.

use std::sync::Arc;

use crate::tables::apply::{ApplyError, WriteExecutor};
use crate::tables::{keys, row_of};
use crate::{StoreError, View};
use ddb_model::{
    Cell, Check, Effect, Operation, OperationEffect, OperationResult, Part, Precondition, PutMode, Reason, Refusal,
    RowKey, Table, Value, Write,
};

/// What a keyed transaction runs on: apply, or a draft with triggers.
pub trait KeyedExecutor {
    /// Why a step has no effect.
    type Error: From<Refusal>;

    /// A table, and the row id for a key as `View::resolve_key` gives it.
    fn resolve(
        &mut self,
        table: &str,
        key: Option<&str>,
        part: Part,
    ) -> Result<(Arc<Table>, Option<String>), Self::Error>;

    /// Applies a write to one row.
    fn write_row(&mut self, write: &Write, part: Part) -> Result<Effect, Self::Error>;

    /// Runs the transaction. A refusal has to be rolled back.
    fn transact_by_key(
        &mut self,
        checks: &[Check],
        operations: &[Operation],
        text_ids: &[String],
    ) -> Result<Effect, Self::Error> {
        for (index, check) in checks.iter().enumerate() {
            let part = Part::Condition(index);
            match self.resolve(&check.table, Some(&check.row_id), part)? {
                (_, Some(row_id)) => {
                    let checks = vec![Check { row_id, ..check.clone() }];
                    self.write_row(&Write::Transaction { checks, operations: Vec::new() }, part)?;
                }
                _ if check.exists == Some(false) => {}
                (table, None) => return Err(not_found(&table, &check.row_id).of(part).into()),
            }
        }
        let (mut results, mut row_ids) = (Vec::new(), Vec::<String>::new());
        for (index, operation) in operations.iter().enumerate() {
            let (part, (name, key)) = (Part::Operation(index), operation.place());
            let is_new = key.is_empty() && matches!(operation, Operation::Put { mode: PutMode::Insert, .. });
            let follows =
                matches!(operation, Operation::Get { .. }) && index > 0 && operations[index - 1].place() == (name, key);
            let (table, mut row_id) = self.resolve(name, (!is_new && !follows).then_some(key), part)?;
            row_id = row_id.or_else(|| row_ids.last().filter(|id| follows && !id.is_empty()).cloned());
            let text_id = text_ids.get(index).map_or("", String::as_str);
            let write = by_row_id(&table, operation, &mut row_id, text_id).map_err(|refusal| refusal.of(part))?;
            let done = match write.map(|write| self.write_row(&write, part)).transpose()? {
                Some(Effect::Transacted(mut results)) => {
                    results.pop().map_or(OperationEffect::Absent, |result| result.done)
                }
                Some(Effect::InsertedNew(id)) => {
                    row_id = id_text(&id);
                    OperationEffect::Inserted
                }
                Some(Effect::Inserted(_)) => OperationEffect::Inserted,
                Some(_) if matches!(operation, Operation::Put { mode: PutMode::Replace, .. }) => {
                    OperationEffect::Replaced
                }
                Some(_) => OperationEffect::Updated,
                None if matches!(operation, Operation::Get { .. }) => OperationEffect::Read(None),
                None => OperationEffect::Absent,
            };
            results.push(OperationResult { done, ids: table.name_type() });
            row_ids.push(row_id.unwrap_or_default());
        }
        Ok(Effect::TransactedByKey(results, row_ids))
    }
}

fn not_found(table: &Table, key: &str) -> Refusal {
    Reason::KeyNotFound { table: table.name.clone(), key: table.describe_key(key) }.into()
}

fn id_text(id: &Value) -> Option<String> {
    match id {
        Value::Int(id) => Some(id.to_string()),
        Value::Text(id) => Some(id.clone()),
        _ => None,
    }
}

/// The write for an operation whose key belongs to `row_id`; `None` if there is nothing to do.
fn by_row_id(
    schema: &Table,
    operation: &Operation,
    row_id: &mut Option<String>,
    text_id: &str,
) -> Result<Option<Write>, Refusal> {
    let (table, key) = (schema.name.clone(), operation.place().1);
    let single = |operation| Ok(Some(Write::Transaction { checks: Vec::new(), operations: vec![operation] }));
    let (mut cells, mode) = match (operation, row_id.clone()) {
        (Operation::Get { .. } | Operation::Delete { if_exists: true, .. }, None) => return Ok(None),
        (Operation::Delete { .. } | Operation::Put { mode: PutMode::Update, .. }, None) => {
            return Err(not_found(schema, key));
        }
        (Operation::Get { .. }, Some(row_id)) => return single(Operation::Get { table, row_id }),
        (&Operation::Delete { if_exists, .. }, Some(row_id)) => {
            return single(Operation::Delete { table, row_id, if_exists });
        }
        (Operation::Put { mode: PutMode::Insert, .. }, Some(_)) if !schema.key_columns().is_empty() => {
            return Err(Reason::KeyExists { table, key: schema.describe_key(key) }.into());
        }
        (Operation::Put { cells, mode, .. }, _) => (cells.clone(), *mode),
    };
    if mode == PutMode::Replace || mode == PutMode::Insert && !key.is_empty() {
        for (place, word) in schema.key_values(key)? {
            let column = &schema.columns[place].name;
            cells.retain(|(name, cell)| name != column || !cell.is_default());
            if cells.iter().all(|(name, _)| name != column) {
                cells.push((column.clone(), Cell::Text(word.into())));
            }
        }
    }
    let mode = if row_id.is_some() { mode } else { PutMode::Insert };
    *row_id = row_id.take().or(schema.given_id(&cells));
    Ok(Some(match row_id.clone() {
        Some(row_id) => Write::Put { table, row_id, cells, mode, when: Precondition::Always },
        None => Write::InsertNew { table, row_id: text_id.into(), cells },
    }))
}

/// Looks a key up with `get`, which reads a pair of the store.
fn resolve_key(
    table: &Table,
    key: &str,
    get: impl Fn(&[u8]) -> Result<Option<Vec<u8>>, StoreError>,
) -> Result<Option<String>, ApplyError> {
    let Some(index) = table.primary_key().filter(|_| !table.key_columns().is_empty()) else {
        return Ok(Some(key.into()));
    };
    let mut rows: Vec<RowKey> = Vec::new();
    for entry in table.key_entries(key)? {
        let pair = [keys::index(table.id, index.id), entry.key].concat();
        rows.extend(get(&pair)?.and_then(|value| row_of(pair, &value)));
    }
    if rows.len() > 1 {
        return Err(Reason::KeyAmbiguous { table: table.name.clone(), key: table.describe_key(key) }.into());
    }
    Ok(rows.pop().map(|row| row.text(table)))
}

impl KeyedExecutor for WriteExecutor<'_, '_> {
    type Error = ApplyError;

    fn resolve(
        &mut self,
        table: &str,
        key: Option<&str>,
        part: Part,
    ) -> Result<(Arc<Table>, Option<String>), ApplyError> {
        let table = self.table(table).map_err(|refusal| refusal.of(part))?;
        let row_id = key
            .map_or(Ok(None), |key| resolve_key(&table, key, |pair| self.batch.look(pair, |value| Ok(value.to_vec()))));
        Ok((table, row_id.map_err(|error| error.of(part))?))
    }

    fn write_row(&mut self, write: &Write, part: Part) -> Result<Effect, ApplyError> {
        self.catalog.key_work.part = Some(part);
        self.execute(write).map_err(|error| error.of(part))
    }
}

impl View {
    /// The id of the row with a primary key. In a table without such an index, a key is itself the row id.
    pub fn resolve_key(&self, table: &Table, key: &str) -> Result<Result<Option<String>, Refusal>, StoreError> {
        match resolve_key(table, key, |pair| self.snapshot().look(pair, |value| Ok(value.to_vec()))) {
            Ok(row_id) => Ok(Ok(row_id)),
            Err(ApplyError::Rejected(refusal)) => Ok(Err(refusal)),
            Err(ApplyError::Fatal(error)) => Err(error),
        }
    }
}

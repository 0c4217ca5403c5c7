//! Resolves the names by which commands mean the rows of an exact table. SQL's steps and undo carry rowids instead.

use std::sync::Arc;

use crate::tables::apply::{ApplyError, WriteExecutor};
use crate::tables::{RowRecord, keys, row_of};
use crate::{StoreError, View};
use ddb_model::{
    Cell, Effect, ExactType, IndexSpan, Precondition, PutMode, Reason, Refusal, Row, RowKey, RowLocator, Table, Value,
};

/// The row with a name; `get` reads a pair of the store.
fn resolve(
    file: &str,
    table: &Table,
    name: &RowLocator,
    get: impl Fn(&[u8]) -> Result<Option<Vec<u8>>, StoreError>,
) -> Result<Option<RowKey>, StoreError> {
    match name {
        RowLocator::Rowid(key) => {
            let row =
                get(&keys::row(table.id, key))?.map(|record| RowRecord::read(file, table, &record)).transpose()?;
            Ok(row.filter(|row| table.is_named(key, &row.values, name)).map(|_| key.clone()))
        }
        RowLocator::Key(values) => {
            let Some((index, entry)) = table.primary_key().zip(table.key_entry(&RowKey::int(0), values)) else {
                return Ok(None);
            };
            let pair = keys::entry(table.id, index.id, &entry.key);
            Ok(get(&pair)?.and_then(|value| row_of(pair, &value)))
        }
    }
}

/// The row that a command writes.
pub(super) struct Target {
    /// Its rowid, or an unused one.
    pub(super) key: RowKey,
    /// Its name in messages and answers.
    pub(super) name: String,
    /// The values of the key that its cells leave out, by position.
    pub(super) implied: Vec<(usize, Value)>,
}

impl Target {
    pub(super) fn by_row_id(table: &Table, row_id: &str) -> Result<Target, Refusal> {
        Ok(Target { key: RowKey::new(table, row_id)?, name: row_id.into(), implied: Vec::new() })
    }

    pub(super) fn complete(&self, mut values: Vec<Value>) -> Vec<Value> {
        self.implied.iter().for_each(|(place, value)| values[*place].clone_from(value));
        values
    }
}

/// Where the key of a whole row comes from, if its cells lack it.
#[derive(Clone, Copy)]
pub(super) enum KeySource<'a> {
    Name(&'a str),
    /// The defaults, or else this UUID or the next integer.
    Generated(&'a str),
}

impl WriteExecutor<'_, '_> {
    /// Whether the current write has the input of a command, and is no step of SQL or of an undo.
    pub(super) fn is_command(&self) -> bool {
        let work = &self.catalog.key_work;
        work.intended.is_some() || !(work.is_draft || work.has_stored_rows)
    }

    /// Whether the cell of a command is stored without `Table::read_input`.
    fn is_stored_as_given(&self, table: &Table, place: usize, cell: &Cell) -> bool {
        self.catalog.edition.stores_boolean_letters() && table.is_boolean_letter(place, cell)
    }

    /// Reads the cell of a command by the rules of the cluster's edition.
    pub(super) fn read_input(&self, table: &Table, place: usize, cell: Cell) -> Result<Cell, Refusal> {
        if self.is_stored_as_given(table, place, &cell) { Ok(cell) } else { table.read_input(place, cell) }
    }

    /// Whether the row ids of the current write are names.
    pub(super) fn uses_names(&self, table: &Table) -> bool {
        table.has_named_rows() && self.is_command()
    }

    fn resolve_name(&self, table: &Table, name: &RowLocator) -> Result<Option<RowKey>, StoreError> {
        resolve(self.batch.file(), table, name, |pair| self.batch.look(pair, |value| Ok(value.to_vec())))
    }

    /// The key for a row id of the current write; `None` for a name that no row has.
    pub(super) fn locate(&self, table: &Table, row_id: &str) -> Result<Option<RowKey>, ApplyError> {
        Ok(if self.uses_names(table) {
            self.resolve_name(table, &table.parse_row_name(row_id)?)?
        } else {
            Some(RowKey::new(table, row_id)?)
        })
    }

    /// The name of a stored row, for a message.
    pub(crate) fn name_of(&self, table: &Table, key: &RowKey) -> Result<String, StoreError> {
        let row = if table.has_named_rows() { self.row(table, key)? } else { None };
        Ok(table.row_name(key, row.as_ref().map_or(&[], |(row, _)| &row.values)))
    }

    /// The target of a whole row with these cells, in a table with named rows.
    pub(super) fn target_of<'c>(
        &mut self,
        table: &Arc<Table>,
        cells: impl Iterator<Item = (&'c String, &'c Cell)> + Clone,
        source: KeySource<'_>,
    ) -> Result<Target, ApplyError> {
        let cell_of =
            |place: usize| cells.clone().find(|(name, _)| **name == table.columns[place].name).map(|(_, cell)| cell);
        let missing: Vec<usize> =
            table.name_columns().filter(|place| cell_of(*place).is_none_or(Cell::is_default)).collect();
        let mut values = match source {
            _ if missing.is_empty() => vec![Value::Null; table.columns.len()],
            KeySource::Generated(uuid) => self.generate_key(table, uuid)?,
            KeySource::Name(name) => match table.parse_row_name(name)? {
                RowLocator::Key(values) => values,
                RowLocator::Rowid(_) => return self.unnamed_target(table, name, &missing),
            },
        };
        for place in table.name_columns() {
            if let Some(cell) =
                cell_of(place).filter(|cell| !cell.is_default() || matches!(source, KeySource::Generated(_)))
            {
                values[place] = match cell {
                    Cell::Exact(value) if self.is_stored_as_given(table, place, cell) => value.clone(),
                    _ => table.input_value(place, cell.clone())?,
                };
            }
        }
        let key = match self.resolve_name(table, &RowLocator::Key(values.clone()))? {
            Some(key) => key,
            None => RowKey::int(self.next_id(table)?),
        };
        let implied = missing.into_iter().map(|place| (place, values[place].clone())).collect();
        Ok(Target { name: table.row_name(&key, &values), key, implied })
    }

    /// The target for `rowid:N`, which can only name a row that exists. It keeps the `missing` parts of its key.
    fn unnamed_target(&self, table: &Table, name: &str, missing: &[usize]) -> Result<Target, ApplyError> {
        let not_found = || Reason::UpdatedNotFound { table: table.name.clone(), row_id: name.into() };
        let key = self.locate(table, name)?.ok_or_else(not_found)?;
        let (row, _) = self.row(table, &key)?.ok_or_else(not_found)?;
        Ok(Target {
            key,
            name: name.into(),
            implied: missing.iter().map(|place| (*place, row.values[*place].clone())).collect(),
        })
    }

    /// The defaults of a row. A key of one column without a default is generated, if it is a text or an integer.
    fn generate_key(&self, table: &Table, uuid: &str) -> Result<Vec<Value>, StoreError> {
        let mut values = table.defaults_at(self.catalog.counters.now_ms);
        let (&[place], Some(index)) = (&table.name_columns().collect::<Vec<_>>()[..], table.primary_key()) else {
            return Ok(values);
        };
        let is_uuid = table
            .declared_type(place)
            .is_some_and(|name| ["uuid", "string"].contains(&name.to_ascii_lowercase().as_str()));
        values[place] = match ExactType::like(table.columns[place].kind) {
            _ if table.default_of(place).is_some() => return Ok(values),
            exact if is_uuid || matches!(exact, ExactType::Text | ExactType::Untyped) => Value::Text(uuid.into()),
            ExactType::Integer => {
                let (prefix, mut numbers) = (keys::index(table.id, index.id), IndexSpan::not_null());
                numbers.narrow(&Value::Int(i64::MAX), false, true, false);
                let range = numbers.entries(&prefix).unwrap_or_default();
                let last = self
                    .batch
                    .last(&range.from, &range.to.unwrap_or_default())?
                    .and_then(|(entry, value)| row_of(entry, &value));
                match last
                    .map(|key| self.row(table, &key))
                    .transpose()?
                    .flatten()
                    .map(|(mut row, _)| row.values.swap_remove(place))
                {
                    Some(Value::Float(last)) => Value::Int((last.floor() as i64).saturating_add(1)),
                    Some(Value::Int(last)) => Value::Int(last + 1),
                    _ => Value::Int(1),
                }
            }
            _ => Value::Null,
        };
        Ok(values)
    }

    /// The target of an insert or a replacement by name, whose cells must not give another key.
    pub(super) fn target_by_name(
        &mut self,
        table: &Arc<Table>,
        name: &str,
        cells: &[(String, Cell)],
    ) -> Result<Target, ApplyError> {
        let RowLocator::Key(mut values) = table.parse_row_name(name)? else {
            let is_missing = |place: &usize| {
                cells.iter().all(|(name, cell)| *name != table.columns[*place].name || cell.is_default())
            };
            return self.unnamed_target(table, name, &table.name_columns().filter(is_missing).collect::<Vec<_>>());
        };
        let (wanted, mut target) =
            (RowLocator::Key(values.clone()), self.target_of(table, std::iter::empty(), KeySource::Name(name))?);
        for (place, implied) in &mut target.implied {
            let given = cells.iter().find(|(name, cell)| {
                *name == table.columns[*place].name && !matches!(cell, Cell::Default(_) | Cell::Exact(Value::Null))
            });
            if let Some((_, cell)) = given {
                *implied = table.input_value(*place, cell.clone())?;
                values[*place].clone_from(implied);
            }
        }
        if !table.is_named(&target.key, &values, &wanted) {
            return Err(Reason::OtherKey { table: table.name.clone(), row_id: name.into() }.into());
        }
        Ok(target)
    }

    /// Inserts a row whose name follows from its cells, or is generated.
    pub(super) fn insert_named(
        &mut self,
        table: &Arc<Table>,
        uuid: &str,
        cells: &[(String, Cell)],
    ) -> Result<Effect, ApplyError> {
        let target =
            self.target_of(table, cells.iter().map(|(name, cell)| (name, cell)), KeySource::Generated(uuid))?;
        self.put_row(table, &target, cells, PutMode::Insert, Precondition::Always)?;
        Ok(Effect::InsertedNew(table.name_type().value(&target.name)))
    }
}

impl View {
    /// The row that a command names.
    pub fn named_row(&self, table: &Arc<Table>, row_id: &str) -> Result<Result<Option<Row>, Refusal>, StoreError> {
        match self.locate(table, row_id)? {
            Ok(Some(key)) => self.row(table, &key).map(Ok),
            other => Ok(other.map(|_| None)),
        }
    }

    /// The key for the row id of a command; `None` for a name that no row has.
    pub fn locate(&self, table: &Arc<Table>, row_id: &str) -> Result<Result<Option<RowKey>, Refusal>, StoreError> {
        if !table.has_named_rows() {
            return Ok(RowKey::new(table, row_id).map(Some));
        }
        let snapshot = self.snapshot();
        match table.parse_row_name(row_id) {
            Err(refusal) => Ok(Err(refusal)),
            // A view of the past has no indexes.
            Ok(name @ RowLocator::Key(_)) if table.primary_key().is_none() => {
                let found = self
                    .scan(table, None)
                    .find(|row| row.as_ref().map_or(true, |(key, row)| table.is_named(key, &row.values, &name)));
                Ok(Ok(found.transpose()?.map(|(key, _)| key)))
            }
            Ok(name) => {
                resolve(snapshot.file(), table, &name, |pair| snapshot.look(pair, |value| Ok(value.to_vec()))).map(Ok)
            }
        }
    }
}

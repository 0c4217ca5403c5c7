//! Statements that change tables and indexes.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::executor::{Executor, column_of};
use super::indexes::unique_key;
use super::translate_ddl::Declared;
use super::write_set::creates_table;
use crate::model::{
    Alteration, Cell, Column, ColumnSpec, Failure, Index, IndexSpec, IndexState, Need, Precondition, PutMode, Reason,
    RowKey, SqlResult, THIRD_EDITION, Table, TableRight, Write,
};
use crate::mutants::{Mutant, on};
use crate::sql::error::SqlError;

/// The memory for a column of a new table: in its statement, its step, its schema and its change record.
const COLUMN_BYTES: usize = 256;

impl Executor<'_> {
    /// Executes a statement that changes tables or indexes.
    pub(super) fn declare(&mut self, own: &Declared) -> Result<SqlResult, SqlError> {
        match own {
            Declared::Table { name, if_not_exists: true, .. } if self.existing(name)?.is_some() => {}
            Declared::Table { name, columns, unique, has_implicit_key, .. } => {
                self.create_table(name, columns, unique)?;
                if *has_implicit_key {
                    self.notes.warn(format!(
                        "column \"id\" of table \"{name}\" is the row id, so it is unique although it was not declared \
                         so; if its values may repeat, give it another name"
                    ));
                }
            }
            Declared::Index { table, if_not_exists, index } => self.create_index(table, index, *if_not_exists)?,
            Declared::Alter { table, change } => self.alter_table(table, change)?,
            Declared::DropTable { name, if_exists: true } if self.existing(name)?.is_none() => {}
            Declared::DropTable { name, .. } => {
                let name = &self.altered(name)?.name;
                self.step(name, Write::DropTable { name: name.clone() })?;
            }
            Declared::DropIndex { name, if_exists } => {
                if let Some((table, index)) = self.find_index(name, *if_exists)? {
                    self.step(&table, Write::DropIndex { table: table.clone(), index })?;
                }
            }
        }
        if let Declared::Table { name: table, .. } | Declared::Index { table, .. } | Declared::Alter { table, .. } = own
            && let Some(owners) = &mut self.index_owners
        {
            self.draft.view().tables_ignoring_case(table).iter().for_each(|table| owners.add(table));
        }
        self.reopen()?;
        Ok(SqlResult { changed: Some(0), ..SqlResult::default() })
    }

    /// Applies a write that does not count as a changed row.
    fn step(&mut self, table: &str, write: Write) -> Result<(), SqlError> {
        let writes = std::slice::from_ref(&write);
        self.draft.check(writes)?;
        self.apply(table, writes)?.pop().transpose().map_err(Failure::from)?;
        self.steps.push(table, write)
    }

    fn create_table(&mut self, name: &str, columns: &[ColumnSpec], keys: &[Vec<String>]) -> Result<(), SqlError> {
        self.answers.grow(columns.len() * COLUMN_BYTES)?;
        // A table whose name differs only in case is the same one, whose name is then refused.
        let table = self.existing(name)?.map_or(name.into(), |table| table.name.clone());
        let (name, has_id, columns) =
            (table.clone(), columns.iter().any(|column| column.name == "id"), columns.to_vec());
        self.step(
            &table,
            if has_id { Write::CreateTable { name, columns } } else { Write::CreateKeyless { name, columns } },
        )?;
        keys.iter().try_for_each(|key| self.add_key(&table, key))
    }

    /// Adds a unique index over these columns, unless there is one.
    fn add_key(&mut self, name: &str, key: &[String]) -> Result<(), SqlError> {
        let table = self.altered(name)?;
        if table.indexes.iter().any(|index| index.unique && table.index_columns(index) == key) {
            return Ok(());
        }
        let index = unique_key(key.to_vec(), |name| table.indexes.iter().any(|index| index.name == name));
        self.step(name, Write::CreateIndex { table: name.into(), index })
    }

    fn create_index(&mut self, table: &str, index: &IndexSpec, if_not_exists: bool) -> Result<(), SqlError> {
        let (table, mut index) = (self.altered(table)?, index.clone());
        let same = table.indexes.iter().find(|own| index.name.as_ref().is_some_and(|name| alike(&own.name, name)));
        index.name = same.map(|own| own.name.clone()).or(index.name);
        for name in &mut index.columns {
            *name = table.columns[column_of(&table, name)?].name.clone();
        }
        if let Some(own) = same.filter(|own| own.unique != index.unique || table.index_columns(own) != index.columns) {
            let (name, columns) = (&own.name, table.index_columns(own).join(", "));
            self.notes.warn(format!("another index \"{name}\" ({columns}) already exists, skipping"));
        }
        let write = Write::CreateIndex { table: table.name.clone(), index: index.clone() };
        let is_new = self.steps.of(&table.name).next().is_some_and(creates_table);
        let builds_at_once = !self.is_single_statement && !is_new && self.draft.view().edition() >= THIRD_EDITION;
        // Nothing would tell the transaction if an unfinished index enforces nothing, so it is built anew.
        let is_unreliable = |own: &&Index| own.is_failed() || own.unique && own.state != IndexState::Ready;
        if let Some(own) = same.filter(is_unreliable).filter(|_| if_not_exists && builds_at_once) {
            self.step(&table.name, Write::DropIndex { table: table.name.clone(), index: own.name.clone() })?;
            self.index_existing_table(&table.name, index)
        } else if same.is_some() && if_not_exists {
            Ok(())
        } else if builds_at_once {
            self.index_existing_table(&table.name, index)
        } else if self.draft.view().rows(&table)? > 0 && !self.is_single_statement {
            self.index_filled_table(&table, write)
        } else {
            self.step(&table.name, write)
        }
    }

    /// Creates an index among other statements. In a large table, one that is not unique is built after the commit.
    fn index_existing_table(&mut self, table: &str, index: IndexSpec) -> Result<(), SqlError> {
        let filled = [Write::CreateFilledIndex { table: table.into(), index: index.clone() }];
        self.draft.check(&filled)?;
        match self.apply(table, &filled)?.pop() {
            Some(Err(refusal)) if matches!(refusal.reason(), Reason::TooManyRowsToIndex { .. }) && !index.unique => {
                let name = index.name.as_deref().unwrap_or_default();
                self.notes.warn(format!(
                    "index \"{name}\" is built afterwards; ddb table show {table} tells when it is ready"
                ));
                self.step(table, Write::CreateIndex { table: table.into(), index })
            }
            Some(Err(refusal)) => Err(self.refused(&refusal)),
            _ => filled.into_iter().try_for_each(|write| self.steps.push(table, write)),
        }
    }

    fn alter_table(&mut self, name: &str, change: &Alteration) -> Result<(), SqlError> {
        let table = self.altered(name)?;
        let (name, mut change, mut key) = (&table.name, spelled(&table, change)?, None);
        match &mut change {
            // Its index would get a name that is taken, as after a column was renamed.
            Alteration::Add(spec) if spec.unique && spec.default.is_none() && table.index(&spec.name).is_ok() => {
                (spec.unique, key) = (false, Some([spec.name.clone()]));
            }
            Alteration::Drop { column } => {
                for index in &table.indexes {
                    let columns = table.index_columns(index);
                    if columns.contains(&column.as_str()) && (index.unique || columns.len() > 1) {
                        let (kind, columns) = (if index.unique { "unique key" } else { "index" }, columns.join(", "));
                        self.notes.warn(format!(
                            "{kind} \"{}\" ({columns}) of table \"{name}\" was dropped with column \"{column}\"",
                            index.name
                        ));
                    }
                }
            }
            _ => {}
        }
        let adds = matches!(change, Alteration::Add(_));
        self.step(name, Write::AlterTable { name: name.clone(), changes: vec![change] })?;
        if adds && !on(Mutant::DefaultNotBackfilled) {
            self.backfill_default(&*self.altered(name)?)?;
        }
        key.map_or(Ok(()), |key| self.add_key(name, &key))
    }

    /// Writes the default of the column that was just added into the rows that this transaction wrote before. A read
    /// supplies it only for rows that are older than the column, and these have the same revision.
    fn backfill_default(&mut self, table: &Table) -> Result<(), SqlError> {
        let Some(Column { name, default: Some(default), .. }) = table.columns.last() else { return Ok(()) };
        let written = self.steps.of(&table.name).filter_map(|step| match step {
            Write::Put { row_id, .. } => RowKey::new(table, row_id).ok(),
            _ => None,
        });
        let view = self.draft.view();
        for key in written.collect::<BTreeSet<RowKey>>() {
            if view.row(table, &key)?.is_none() {
                continue;
            }
            let update = Write::Put {
                table: table.name.clone(),
                row_id: key.text(table),
                cells: vec![(name.clone(), Cell::Exact(default.clone()))],
                mode: PutMode::Update,
                when: Precondition::Always,
            };
            self.step(&table.name, update)?;
        }
        Ok(())
    }

    /// The table with this name, if there is one.
    fn existing(&self, name: &str) -> Result<Option<Arc<Table>>, SqlError> {
        let view = self.draft.view();
        if view.has_table(name) || view.tables_ignoring_case(name).len() == 1 {
            return self.altered(name).map(Some);
        }
        if !view.may_see(name) {
            view.check(Need::Table(TableRight::Schema, name))?;
        }
        Ok(None)
    }

    /// The table with this name. A sender who may not see it is told the right that the statement needs.
    fn altered(&self, name: &str) -> Result<Arc<Table>, SqlError> {
        self.table(TableRight::Schema, name)
    }
}

/// Whether SQL takes two names for the same.
fn alike(one: &str, other: &str) -> bool {
    one.eq_ignore_ascii_case(other)
}

/// A change with the names of columns as the table has them. So a new name that differs from another one only in case is
/// refused, as that column exists.
fn spelled(table: &Table, change: &Alteration) -> Result<Alteration, Failure> {
    let known = |name: &str| column_of(table, name).map(|place| table.columns[place].name.clone());
    let new = |name: &str| known(name).unwrap_or_else(|_| name.into());
    Ok(match change {
        Alteration::Add(spec) => Alteration::Add(ColumnSpec { name: new(&spec.name), ..spec.clone() }),
        Alteration::Rename { from, to } if alike(from, to) => Alteration::Rename { from: known(from)?, to: to.clone() },
        Alteration::Rename { from, to } => Alteration::Rename { from: known(from)?, to: new(to) },
        Alteration::Drop { column } => Alteration::Drop { column: known(column)? },
        other => other.clone(),
    })
}

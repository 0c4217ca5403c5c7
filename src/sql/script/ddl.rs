//! Statements that change tables and indexes.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::execute::{Run, column_of};
use super::refused::refused;
use super::table::Declared;
use crate::model::{
    Alteration, Cell, Code, Column, ColumnSpec, Failure, IndexSpec, Precondition, PutMode, RowKey, SqlResult, Table,
    Write, suggestion,
};
use crate::mutants::{Mutant, on};
use crate::sql::error::{SqlError, ended};
use crate::store::View;

impl Run<'_> {
    /// Executes a statement that changes tables or indexes.
    pub(super) fn declare(&mut self, own: &Declared) -> Result<SqlResult, SqlError> {
        let view = self.draft.view();
        let writes = match own {
            Declared::Table { name, if_not_exists: true, .. } if self.existing(name)?.is_some() => Vec::new(),
            Declared::Table { name, columns, unique, .. } => {
                // A table whose name differs only in case is the same one, whose name is then refused.
                let name = self.existing(name)?.map_or(name.clone(), |table| table.name.clone());
                let columns = columns.clone();
                let has_id = columns.iter().any(|column| column.name == "id");
                let spelled = |own: &String| {
                    let column = columns.iter().find(|column| column.name.eq_ignore_ascii_case(own));
                    column.map_or(own.clone(), |column| column.name.clone())
                };
                let index = |own: &Vec<String>| IndexSpec {
                    name: None,
                    columns: own.iter().map(spelled).collect(),
                    unique: true,
                };
                let indexes: Vec<Write> =
                    unique.iter().map(|own| Write::CreateIndex { table: name.clone(), index: index(own) }).collect();
                let table =
                    if has_id { Write::CreateTable { name, columns } } else { Write::CreateKeyless { name, columns } };
                std::iter::once(table).chain(indexes).collect()
            }
            Declared::Index { table, if_not_exists, index } => {
                let table = self.named(table)?;
                let mut index = index.clone();
                let same =
                    table.indexes.iter().find(|own| index.name.as_ref().is_some_and(|name| alike(&own.name, name)));
                index.name = same.map(|own| own.name.clone()).or(index.name);
                let is_there = same.is_some();
                for name in &mut index.columns {
                    *name = table.columns[column_of(&table, name)?].name.clone();
                }
                let write = Write::CreateIndex { table: table.name.clone(), index };
                if is_there && *if_not_exists {
                    Vec::new()
                } else if view.rows(&table)? > 0 && self.count > 1 {
                    return self.index_before_rows(&table.name, write);
                } else {
                    vec![write]
                }
            }
            Declared::Alter { table, change } => {
                let table = self.named(table)?;
                vec![Write::AlterTable { name: table.name.clone(), changes: vec![spelled(&table, change)?] }]
            }
            Declared::DropTable { name, if_exists: true } if self.existing(name)?.is_none() => Vec::new(),
            Declared::DropTable { name, .. } => vec![Write::DropTable { name: self.named(name)?.name.clone() }],
            Declared::DropIndex { name, if_exists } => match with_index(&view, name)? {
                Some((table, index)) => vec![Write::DropIndex { table, index }],
                None if *if_exists => Vec::new(),
                None => return Err(Failure::new(Code::IndexNotFound, format!("there is no index \"{name}\"")).into()),
            },
        };
        self.draft.check(&writes)?;
        for effect in self.draft.apply(&writes)? {
            effect.map_err(Failure::from)?;
        }
        self.steps.extend(writes);
        if let Declared::Alter { table, change: Alteration::Add(_) } = own
            && !on(Mutant::DefaultNotBackfilled)
        {
            self.backfill_default(&*self.named(table)?)?;
        }
        self.reopen()?;
        Ok(SqlResult { changed: Some(0), ..SqlResult::default() })
    }

    /// Writes the default of the column that was just added into the rows that this transaction wrote before. A read
    /// supplies it only for rows that are older than the column, and these have the same revision.
    fn backfill_default(&mut self, table: &Table) -> Result<(), SqlError> {
        let Some(Column { name, default: Some(default), .. }) = table.columns.last() else { return Ok(()) };
        let written = self.steps.iter().filter_map(|step| match step {
            Write::Put { table: name, row_id, .. } if *name == table.name => RowKey::new(table, row_id).ok(),
            _ => None,
        });
        let (view, mut updates) = (self.draft.view(), Vec::new());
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
            self.charge_bytes(&update)?;
            updates.push(update);
        }
        for effect in self.draft.apply(&updates)? {
            effect.map_err(Failure::from)?;
        }
        self.steps.extend(updates);
        Ok(())
    }

    /// Creates an index on a table that these statements have created and filled, as dumps do. Its step is moved before
    /// the rows.
    fn index_before_rows(&mut self, table: &str, index: Write) -> Result<SqlResult, SqlError> {
        let declares = |step: &Write| match step {
            Write::CreateTable { name, .. } | Write::CreateKeyless { name, .. } | Write::AlterTable { name, .. } => {
                name == table
            }
            Write::CreateIndex { table: name, .. } | Write::DropIndex { table: name, .. } => name == table,
            _ => false,
        };
        let fills = |step: &Write| matches!(step, Write::Put { table: name, .. } if name == table);
        let creates = |step: &Write| matches!(step, Write::CreateTable { name, .. } | Write::CreateKeyless { name, .. } if name == table);
        let created = self.steps.iter().rposition(creates);
        let last = self.steps.iter().rposition(declares);
        let (Some(created), Some(last)) = (created, last) else { return Err(has_rows().into()) };
        if self.steps[created..last].iter().any(fills) {
            return Err(has_rows().into());
        }
        if self.gate.ended().is_some() {
            return Err(ended(self.gate).into());
        }
        self.steps.insert(last + 1, index);
        self.draft = self.draft.anew()?;
        for effect in self.draft.apply(&self.steps)? {
            effect.map_err(Failure::from)?;
        }
        self.reopen()?;
        Ok(SqlResult { changed: Some(0), ..SqlResult::default() })
    }

    /// The table with this name, if there is one.
    fn existing(&self, name: &str) -> Result<Option<Arc<Table>>, SqlError> {
        match self.named(name) {
            Ok(table) => Ok(Some(table)),
            Err(SqlError::Refused(failure)) if failure.code == Code::TableNotFound => Ok(None),
            Err(error) => Err(error),
        }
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

fn has_rows() -> Failure {
    let instead = "send CREATE INDEX alone: it is built while others write";
    refused("in a transaction only tables without rows get an index", instead)
}

/// The index with this name, and its table before it.
fn with_index(view: &View, name: &str) -> Result<Option<(String, String)>, SqlError> {
    let tables = view.tables()?;
    let all = tables.iter().flat_map(|(table, _)| table.indexes.iter().map(move |index| (&table.name, &index.name)));
    let mut found: Vec<(&String, &String)> = all.filter(|(_, index)| alike(index, name)).collect();
    if found.iter().any(|(_, index)| *index == name) {
        found.retain(|(_, index)| *index == name);
    }
    match (found.pop(), found.pop()) {
        (Some((table, index)), None) => Ok(Some((table.clone(), index.clone()))),
        (Some(_), Some(_)) => {
            Err(refused(format!("several tables have an index \"{name}\""), "drop it with: ddb table index TABLE drop")
                .into())
        }
        (None, _) => {
            let names = tables.iter().flat_map(|(table, _)| table.indexes.iter().map(|index| index.name.as_str()));
            match suggestion(name, names) {
                Some(hint) => {
                    Err(Failure::new(Code::IndexNotFound, format!("there is no index \"{name}\"")).hint(hint).into())
                }
                None => Ok(None),
            }
        }
    }
}

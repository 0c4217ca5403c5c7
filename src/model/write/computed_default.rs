//! Computed defaults in the rows of commands. Apply never calls SQLite, so the proposer adds their values, and apply
//! checks that it has. Since edition 4.

use serde::{Deserialize, Serialize};

use crate::{Cell, Operation, PutMode, PutRow, Reason, Refusal, Table, Value, Write};

/// The value of a `DEFAULT (expression)` for one row.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ComputedDefault {
    /// The value. That of a row id is a text, or null for a generated id.
    pub value: Value,
    /// The revision of the schema that had the expression.
    pub schema_revision: u64,
}

impl Cell {
    /// Whether it is a computed default.
    pub fn is_default(&self) -> bool {
        matches!(self, Cell::Default(_))
    }

    /// Whether it is a default that was computed for another schema.
    pub fn is_stale_default(&self, table: &Table) -> bool {
        matches!(self, Cell::Default(default) if default.schema_revision != table.revision)
    }
}

impl PutRow {
    /// Its cells, with their names among the `columns` of its batch.
    pub fn named_cells<'a>(&'a self, columns: &'a [String]) -> impl Iterator<Item = (&'a String, &'a Cell)> + Clone {
        self.cells.iter().filter_map(|(column, cell)| Some((columns.get(*column as usize)?, cell)))
    }
}

impl Table {
    /// The computed defaults that a new row with these cells lacks.
    pub fn missing_defaults<'c>(
        &self,
        cells: impl Iterator<Item = (&'c String, &'c Cell)> + Clone,
        needs_id: bool,
    ) -> impl Iterator<Item = (usize, &str)> {
        self.computed_defaults().filter(move |(place, _)| {
            let column = &self.columns[*place].name;
            let mut given = cells.clone().filter(|(name, _)| *name == column);
            if self.is_id_column(column) {
                needs_id && !given.any(|(_, cell)| cell.is_default())
            } else {
                given.next().is_none()
            }
        })
    }

    /// Refuses a new row whose computed defaults are missing or stale.
    pub fn check_defaults<'c>(
        &self,
        mut cells: impl Iterator<Item = (&'c String, &'c Cell)> + Clone,
        needs_id: bool,
    ) -> Result<(), Refusal> {
        let is_incomplete = self.missing_defaults(cells.clone(), needs_id).next().is_some();
        if is_incomplete || cells.any(|(_, cell)| cell.is_stale_default(self)) {
            return Err(Reason::DefaultsChanged { table: self.name.clone() }.into());
        }
        Ok(())
    }

    /// The id that was computed for a new row; `None` if it gets a generated one.
    pub fn computed_id<'c>(
        &self,
        mut cells: impl Iterator<Item = (&'c String, &'c Cell)> + Clone,
    ) -> Result<Option<&'c String>, Refusal> {
        self.check_defaults(cells.clone(), true)?;
        Ok(cells.find_map(|(name, cell)| match cell {
            Cell::Default(default)
                if self.is_id_column(name)
                    && let Value::Text(id) = &default.value =>
            {
                Some(id)
            }
            _ => None,
        }))
    }
}

impl Write {
    /// Whether it may create or replace a row of a `selected` table, and leave columns to their defaults.
    pub fn inserts_into(&self, selected: &impl Fn(&str) -> bool) -> bool {
        match self {
            Write::Put { table, mode: PutMode::Insert | PutMode::Replace, .. }
            | Write::InsertNew { table, .. }
            | Write::PutRows { table, .. }
            | Write::AppendRows { table, .. } => selected(table),
            Write::Transaction { operations, .. } | Write::KeyedTransaction { operations, .. } => operations.iter().any(|operation| {
                matches!(operation, Operation::Put { table, mode, .. } if *mode != PutMode::Update && selected(table))
            }),
            Write::Continue { write, .. } => write.inserts_into(selected),
            _ => false,
        }
    }
}

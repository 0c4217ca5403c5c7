//! The properties that a table gets when it is created. Since edition 4.

use serde::{Deserialize, Serialize};

use super::alter::Alteration;
use super::constrain::Constraint;
use super::options::TableOption;
use super::table::Table;
use crate::Naming;

/// The properties of a table. One that has them, even all unset, may have `MAX_INDEXES` indexes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableFlags {
    /// SQL declares its columns by SQLite's rules.
    pub sqlite_types: bool,
    /// A column named `id` is not its row id.
    pub ordinary_id: bool,
}

impl TableFlags {
    /// The flags among the changes that come with a new table.
    pub fn among(changes: &[Alteration]) -> Option<TableFlags> {
        changes.iter().find_map(|change| match change {
            Alteration::Constrain(Constraint::SetFlags(flags)) => Some(*flags),
            _ => None,
        })
    }
}

impl Table {
    /// Its flags. They are the first option, because each row's key depends on them.
    #[inline]
    pub fn flags(&self) -> Option<TableFlags> {
        if let Some(TableOption::Flags(flags)) = self.options.first() { Some(*flags) } else { None }
    }

    /// Whether it was created under `PRAGMA sqlite_types`.
    pub fn has_sqlite_types(&self) -> bool {
        self.flags().is_some_and(|flags| flags.sqlite_types)
    }

    /// Whether a column with this name is, or would be, its row id.
    #[inline]
    pub fn is_id_column(&self, name: &str) -> bool {
        match self.exact() {
            Some(exact) => exact.rowid_alias.as_deref() == Some(name),
            None => name == "id" && !self.flags().is_some_and(|flags| flags.ordinary_id),
        }
    }

    /// The name of the column that is its row id, or else `row_id`.
    pub fn id_name(&self) -> &str {
        self.id_column().map_or("row_id", |place| &self.columns[place].name)
    }

    /// The rules for its own name, and for those of its parents.
    pub fn table_naming(&self) -> Naming {
        if self.allows_sql_names() {
            Naming::Sql
        } else if self.has_raised_limits() {
            Naming::Long
        } else {
            Naming::Wide
        }
    }

    /// The same schema with the index limit of edition 4.
    #[must_use]
    pub fn with_index_room(&self) -> Table {
        let flags = self.flags().is_none().then(|| TableOption::Flags(TableFlags::default()));
        self.clone().with_options(flags.into_iter().chain(self.options.iter().cloned()).collect())
    }

    pub(super) fn allow_ordinary_id(&mut self) {
        if self.id_column().is_none() {
            *self = self.with_index_room();
            self.options[0] = TableOption::Flags(TableFlags { ordinary_id: true, ..self.flags().unwrap_or_default() });
        }
    }

    /// The rules for the names of its columns, indexes and constraints, in a write with these rules.
    pub(crate) fn naming(&self, of_write: Naming) -> Naming {
        if self.has_sqlite_types() { Naming::Punctuated } else { of_write }
    }
}

//! Which tables sort their untyped row ids as `NumericId` does.
//!
//! The write that creates a table says so, and not the edition in which it is applied. The parts of a hashed table are
//! made in several shards, perhaps under different editions, and must all have the same keys.

use crate::{Alteration, ColumnType, Constraint, Definition, Table, TableFlags, TableOption, Write};

impl Table {
    /// Whether its row ids are texts only because no type was declared for them.
    pub fn has_untyped_ids(&self) -> bool {
        matches!(self.id_type(), None | Some(ColumnType::Any))
    }

    /// Whether its untyped ids that are integers sort as such. Only its flags precede this option, because each row's key
    /// depends on it.
    #[inline]
    pub fn has_numeric_ids(&self) -> bool {
        self.options.iter().take(2).any(|option| matches!(option, TableOption::NumericIds))
    }

    /// The same new table with numeric ids, if they are untyped.
    #[must_use]
    pub fn with_numeric_ids(mut self) -> Table {
        if self.has_untyped_ids() {
            self.options.insert(usize::from(self.flags().is_some()), TableOption::NumericIds);
        }
        self
    }
}

impl Write {
    /// Whether it creates one of ddb's own tables with untyped ids.
    pub fn creates_untyped_ids(&self) -> bool {
        let (columns, flags) = match self {
            Write::CreateTable { columns, .. }
            | Write::CreateKeyless { columns, .. }
            | Write::CreateExpiring { columns, .. } => (columns, TableFlags::default()),
            Write::Define(Definition::CreateTable { columns, changes, .. }) => {
                (columns, TableFlags::among(changes).unwrap_or_default())
            }
            _ => return false,
        };
        let has_type = columns.iter().any(|column| column.name == "id" && column.kind != ColumnType::Any);
        !flags.sqlite_types && (flags.ordinary_id || !has_type)
    }

    /// The same write as a cluster of edition 8 makes it: a new table with untyped ids gets numeric ones.
    #[must_use]
    pub fn with_numeric_ids(self) -> Write {
        let (name, columns, hides_ids, mut changes) = match self {
            _ if !self.creates_untyped_ids() => return self,
            Write::CreateTable { name, columns } => (name, columns, false, Vec::new()),
            Write::CreateKeyless { name, columns } => (name, columns, true, Vec::new()),
            Write::CreateExpiring { name, columns, ttl } => {
                (name, columns, false, vec![Alteration::Ttl { column: Some(ttl) }])
            }
            Write::Define(Definition::CreateTable { name, columns, hides_ids, changes }) => {
                (name, columns, hides_ids, changes)
            }
            other => return other,
        };
        changes.push(Alteration::Constrain(Constraint::NumericIds));
        Write::Define(Definition::CreateTable { name, columns, hides_ids, changes })
    }
}

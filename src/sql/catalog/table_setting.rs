//! The settings of a table that SQLite's syntax cannot express. A dump has them as PRAGMAs, which `sqlite3` ignores.

use std::fmt;

use super::pragma::Pragma;
use crate::errors::refused;
use crate::text::alike;
use ddb_model::{Failure, ForeignKey, Table, Value, sql_literal};

#[derive(Debug)]
pub(crate) enum TableSetting {
    /// `PRAGMA expiry = 'sessions (until)'`.
    Expiry { table: String, column: String },
    /// `PRAGMA no_enforce = 'orders (customer) REFERENCES customers'`. The name of a key would not do, as a table that is
    /// loaded from its text may get other ones.
    NoEnforce { table: String, columns: String, parent: String },
}

impl TableSetting {
    pub(crate) fn expiry(table: &Table) -> Option<TableSetting> {
        Some(TableSetting::Expiry { table: table.name.clone(), column: table.column_name(table.ttl?).into() })
    }

    pub(crate) fn no_enforce(table: &Table, key: &ForeignKey) -> TableSetting {
        let columns = column_names(table, key).join(", ");
        TableSetting::NoEnforce { table: table.name.clone(), columns, parent: key.table.clone() }
    }

    /// `None` for any other PRAGMA.
    ///
    /// # Errors
    /// `bad_sql`: its value has another form.
    pub(crate) fn parse(pragma: &Pragma) -> Result<Option<TableSetting>, Failure> {
        // Only the names of columns can have parentheses.
        let parts = pragma.value.as_deref().and_then(|value| {
            let (table, rest) = value.split_once(" (")?;
            let (columns, rest) = rest.rsplit_once(')')?;
            Some((table.to_string(), columns.to_string(), rest))
        });
        match (pragma.name.as_str(), parts) {
            ("expiry", Some((table, column, ""))) => Ok(Some(TableSetting::Expiry { table, column })),
            ("expiry", _) => Err(refused("invalid value for expiry", "write: PRAGMA expiry = 'TABLE (COLUMN)'")),
            ("no_enforce", Some((table, columns, rest))) if let Some(parent) = rest.strip_prefix(" REFERENCES ") => {
                Ok(Some(TableSetting::NoEnforce { table, columns, parent: parent.into() }))
            }
            ("no_enforce", _) => Err(refused(
                "invalid value for no_enforce",
                "write: PRAGMA no_enforce = 'TABLE (COLUMN) REFERENCES PARENT'",
            )),
            _ => Ok(None),
        }
    }

    pub(crate) fn table(&self) -> &String {
        let (TableSetting::Expiry { table, .. } | TableSetting::NoEnforce { table, .. }) = self;
        table
    }

    /// Whether it turns this key off.
    pub(crate) fn exempts(&self, child: &Table, key: &ForeignKey) -> bool {
        let TableSetting::NoEnforce { table, columns, parent } = self else { return false };
        alike(table, &child.name) && alike(parent, &key.table) && alike(columns, &column_names(child, key).join(", "))
    }
}

/// Its statement.
impl fmt::Display for TableSetting {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (name, value) = match self {
            TableSetting::Expiry { table, column } => ("expiry", format!("{table} ({column})")),
            TableSetting::NoEnforce { table, columns, parent } => {
                ("no_enforce", format!("{table} ({columns}) REFERENCES {parent}"))
            }
        };
        write!(formatter, "PRAGMA {name} = {};", sql_literal(&Value::Text(value)))
    }
}

fn column_names(table: &Table, key: &ForeignKey) -> Vec<String> {
    key.columns.iter().map(|id| table.column_name(*id).to_string()).collect()
}

//! What a declaration does, in words, for the person who has to confirm it after a dry run.

use super::translate_ddl::Declared;
use crate::catalog::TableSetting;
use ddb_model::{Alteration, Constraint};

impl Declared {
    /// A phrase such as `drop column "email" of table "users"`.
    pub(crate) fn describe(&self) -> String {
        match self {
            Declared::Table(table) => format!("create table \"{}\"", table.name),
            Declared::View { name, .. } => format!("create view \"{name}\""),
            Declared::Index { table, name, .. } => format!("create index \"{name}\" on table \"{table}\""),
            Declared::Trigger { table, trigger, .. } => {
                format!("create trigger \"{}\" on table \"{table}\"", trigger.name)
            }
            Declared::Alter { table, change, .. } => describe_alteration(table, change.as_ref()),
            Declared::Redefine { table, column, .. } => format!("redefine column \"{column}\" of table \"{table}\""),
            Declared::Rename { table, to } => format!("rename table \"{table}\" to \"{to}\""),
            Declared::Header(field, value) => format!("set {} to {value}", field.pragma()),
            Declared::TableSetting(TableSetting::Expiry { table, column }) => {
                format!("let the rows of table \"{table}\" expire by column \"{column}\"")
            }
            Declared::TableSetting(TableSetting::NoEnforce { table, parent, .. }) => {
                format!("stop enforcing a foreign key from table \"{table}\" to \"{parent}\"")
            }
            Declared::DropTable { name, .. } => format!("drop table \"{name}\" with all its rows"),
            Declared::DropView { name, .. } => format!("drop view \"{name}\""),
            Declared::DropIndex { name, .. } => format!("drop index \"{name}\""),
            Declared::DropTrigger { name, .. } => format!("drop trigger \"{name}\""),
        }
    }

    /// The column that it drops, if any.
    pub(crate) fn dropped_column(&self) -> Option<&str> {
        match self {
            Declared::Alter { change: Some(Alteration::Drop { column }), .. } => Some(column),
            _ => None,
        }
    }
}

/// Without a `change`, the statement only adds a constraint.
fn describe_alteration(table: &str, change: Option<&Alteration>) -> String {
    match change {
        None => format!("add a constraint to table \"{table}\""),
        Some(Alteration::Add(column) | Alteration::Constrain(Constraint::AddStamped(column, _))) => {
            format!("add column \"{}\" to table \"{table}\"", column.name)
        }
        Some(Alteration::Drop { column }) => format!("drop column \"{column}\" of table \"{table}\" with its values"),
        Some(Alteration::Rename { from, to }) => format!("rename column \"{from}\" of table \"{table}\" to \"{to}\""),
        Some(Alteration::Retype { column, .. }) => {
            format!("change the type of column \"{column}\" of table \"{table}\"")
        }
        Some(Alteration::Constrain(Constraint::Drop(name))) => {
            format!("drop constraint \"{name}\" of table \"{table}\"")
        }
        Some(Alteration::Constrain(Constraint::SetNotNull(column, is_set))) => {
            format!("{} NOT NULL on column \"{column}\" of table \"{table}\"", if *is_set { "set" } else { "drop" })
        }
        Some(Alteration::Constrain(Constraint::SetDefault(column, _))) => {
            format!("change the default of column \"{column}\" of table \"{table}\"")
        }
        Some(Alteration::Constrain(_) | Alteration::Ttl { .. }) => format!("alter table \"{table}\""),
    }
}

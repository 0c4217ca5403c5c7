//! Temporary tables and views. They are in the draft, and their steps are left out of the script.

use sqlite3_parser::dialect::TokenType::{TK_AS, TK_DOT, TK_LP};

use super::translate_ddl::{Declared, NewTable};
use crate::SqlError;
use crate::errors::refused;
use crate::text::{lex, unquote};
use crate::transaction::Executor;
use ddb_model::{Alteration, Constraint, Definition, Failure, Reason, Refusal, Write};

const MARK: Alteration = Alteration::Constrain(Constraint::Temporary);

/// Whether the object of a declaration is in the schema `temp`.
pub(crate) fn names_temp_schema(text: &str) -> bool {
    let head: Vec<_> = lex(text).take(8).take_while(|(_, kind)| !matches!(kind, Ok(TK_AS | TK_LP))).collect();
    head.windows(2)
        .any(|pair| matches!(pair[1].1, Ok(TK_DOT)) && unquote(&text[pair[0].0.clone()]).eq_ignore_ascii_case("temp"))
}

impl Executor<'_> {
    pub(crate) fn is_for_temporary(&self, table: &str, writes: &[Write]) -> bool {
        matches!(writes, [Write::Define(Definition::CreateTable { changes, .. })] if changes.contains(&MARK))
            || matches!(writes, [Write::Define(Definition::CreateTemporaryView { .. })])
            || self.steps.has_temporary_tables() && self.draft.view().is_temporary(table)
    }

    /// Refuses a name after `temp.` that is not that of a temporary table.
    pub(crate) fn check_temporary(&self, name: &str) -> Result<(), Failure> {
        match self.draft.view().named_ignoring_case(name).iter().any(|table| table.is_temporary()) {
            true => Ok(()),
            false => Err(Refusal::from(Reason::TableNotFound { table: format!("temp.{name}") }).into()),
        }
    }

    /// Keeps a declaration for the schema `temp` from stored tables. Returns whether it has anything to do.
    pub(super) fn check_temp_schema(&self, declared: &Declared, text: &str) -> Result<bool, Failure> {
        match declared {
            Declared::Table(NewTable { name, is_temporary: true, .. })
            | Declared::View { name, is_temporary: true, .. }
                if self.check_temporary(name).is_err() =>
            {
                self.check_new_temporary(name).map(|()| true)
            }
            Declared::Rename { table, to }
                if self.check_temporary(table).is_ok() && !table.eq_ignore_ascii_case(to) =>
            {
                self.check_new_temporary(to).map(|()| true)
            }
            _ if !names_temp_schema(text) => Ok(true),
            Declared::Table(_) | Declared::View { .. } => Ok(true),
            Declared::DropTable { name, if_exists: true } | Declared::DropView { name, if_exists: true } => {
                Ok(self.check_temporary(name).is_ok())
            }
            Declared::DropTable { name: table, .. }
            | Declared::DropView { name: table, .. }
            | Declared::Alter { table, .. }
            | Declared::Rename { table, .. }
            | Declared::Index { table, .. } => self.check_temporary(table).map(|()| true),
            _ => Err(refused("only tables and views can be temporary", "leave the schema out")),
        }
    }

    fn check_new_temporary(&self, name: &str) -> Result<(), Failure> {
        let view = self.draft.view();
        if self.settings.is_driver && !self.is_interactive {
            Err(refused(
                "a temporary table needs an open transaction",
                "send BEGIN first; the table ends with the transaction",
            ))
        } else if !view.named_ignoring_case(name).is_empty()
            || ![ddb_model::MAIN, view.shard_id()].contains(&view.distribution(name).first())
        {
            Err(Refusal::from(Reason::TableExists { table: name.into() }).into())
        } else {
            Ok(())
        }
    }

    pub(super) fn create_temporary_view(
        &mut self,
        name: &str,
        view: &ddb_model::ViewDefinition,
    ) -> Result<(), SqlError> {
        let name = self.free_name(name);
        self.step(&name, Write::Define(Definition::CreateTemporaryView { name: name.clone(), view: view.clone() }))
    }

    /// Applies the creation of a table with flags, as that of a temporary one.
    pub(super) fn create_temporary(&mut self, name: &str, mut write: Write) -> Result<(), SqlError> {
        if let Write::Define(Definition::CreateTable { changes, .. }) = &mut write {
            changes.push(MARK);
        }
        self.step(name, write)
    }
}

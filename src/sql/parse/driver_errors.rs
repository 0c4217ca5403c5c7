//! SQLite's messages for the errors whose wording depends on the statement.

use sqlite3_parser::dialect::TokenType::TK_ID;

use super::clauses::Statement;
use super::statements::Syntax;
use crate::ddl::translate_ddl::Declared;
use crate::errors::{in_sqlite_words, not_unique, rowid_hint};
use crate::text::{lex, unquote};
use ddb_model::{Alteration, Code, Detail, Failure, Reason, TableKind};
use ddb_store::View;

/// Whether a write has failed for a key or a rowid that a table with release 0.4's types cannot have.
fn needs_exact_table(statement: &Statement, failure: &Failure, view: &View) -> bool {
    let table = match statement {
        Statement::Insert(insert) => &insert.dml.table,
        Statement::Update(update) => &update.dml.table,
        _ => return false,
    };
    let is_about_key = match failure.reason() {
        Some(Reason::UnknownColumn { column, .. } | Reason::UnknownColumnNear { column, .. }) => {
            rowid_hint(column).is_some()
        }
        _ => failure.code == Code::BadName,
    };
    is_about_key && view.readable_ignoring_case(table).iter().any(|table| table.kind() == TableKind::Legacy)
}

impl Syntax {
    /// The error of its only statement, as a driver expects it.
    pub fn driver_error(&self, failure: Failure, view: &View) -> Failure {
        let message = self.all.first().and_then(|statement| self.sqlite_message(statement, &failure, view));
        let needs_exact = self.all.first().is_some_and(|statement| needs_exact_table(statement, &failure, view));
        let failure = in_sqlite_words(failure, Some(view));
        let failure = match message {
            Some(message) => Failure { message, hint: failure.hint.or(Some(failure.message)), detail: None, ..failure },
            None => failure,
        };
        if needs_exact { failure.hint(Failure::EXACT_HINT) } else { failure }
    }

    fn sqlite_message(&self, statement: &Statement, failure: &Failure, view: &View) -> Option<String> {
        let column = match failure.detail() {
            Some(Detail::Refusal(Reason::UnknownColumn { column, .. } | Reason::UnknownColumnNear { column, .. })) => {
                Some(column)
            }
            _ => None,
        };
        if let (Statement::Insert(insert), Some(column)) = (statement, column) {
            let is_listed = insert.columns.as_ref()?.contains(column);
            return is_listed.then(|| format!("table {} has no column named {column}", insert.dml.table));
        }
        let exists = |name: &str| {
            let kind = if view.view_named(name).is_some() { "view" } else { "table" };
            format!("{kind} {} already exists", self.as_written(name))
        };
        Some(match (statement.declared()?, failure.code) {
            (Declared::Table(table), Code::TableExists) => exists(&table.name),
            (Declared::View { name, .. }, Code::TableExists) => exists(name),
            (Declared::Rename { to, .. }, Code::TableExists) => {
                format!("there is already another table or index with this name: {to}")
            }
            (Declared::DropIndex { name, .. }, Code::IndexNotFound) => format!("no such index: {name}"),
            (Declared::Index { table, .. }, Code::TableNotFound) => format!("no such table: main.{table}"),
            (Declared::Index { table, name, index, .. }, Code::UniqueViolation) => {
                not_unique(table, None, name, index.as_columns().unwrap_or_default().iter().map(String::as_str))
            }
            (Declared::Alter { change: Some(Alteration::Drop { .. } | Alteration::Rename { .. }), .. }, _) => {
                format!("no such column: \"{}\"", self.as_written(column?))
            }
            _ => return None,
        })
    }

    /// A name with the quotes that it has in the text.
    fn as_written<'a>(&'a self, name: &'a str) -> &'a str {
        let mut names =
            lex(&self.text).filter(|(_, kind)| matches!(kind, Ok(TK_ID))).map(|(range, _)| &self.text[range]);
        names.find(|token| unquote(token) == name).unwrap_or(name)
    }
}

//! Adds the views that a statement names to its connection, as views of SQLite over the virtual tables.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::error::SqlError;
use super::instants::{COLLATE, collate};
use super::lexer::Tokens;
use super::read_sqlite_file::quoted;
use super::session::Session;
use ddb_model::{Table, ViewDefinition};

/// The statement that creates a view with this query.
pub(super) fn create_view(name: &str, view: &ViewDefinition, select: &str) -> String {
    let columns = view.columns.iter().map(|column| quoted(column)).collect::<Vec<_>>().join(", ");
    let columns = if columns.is_empty() { columns } else { format!(" ({columns})") };
    format!("CREATE VIEW {}{columns} AS {select}", quoted(name))
}

impl Session {
    /// Registers the views among `named`, and those that they read. Returns the queries of all, each with a semicolon:
    /// what is registered and planned for a statement has to suit them as well.
    pub(super) fn register_views(&self, named: &[(Arc<Table>, bool)]) -> Result<String, SqlError> {
        let mut pending: Vec<Arc<Table>> =
            named.iter().map(|(table, _)| table.clone()).filter(|table| table.view().is_some()).collect();
        let mut queries = BTreeMap::new();
        while let Some(table) = pending.pop() {
            let Some(view) = table.view().filter(|_| !queries.contains_key(&table.id)) else { continue };
            queries.insert(table.id, format!("{};\n", view.select));
            let tokens = Tokens::new(&view.select, &self.notes.budget)?;
            let (views, tables): (Vec<_>, Vec<_>) = self
                .named_tables(&tokens)?
                .into_iter()
                .map(|(table, _)| table)
                .partition(|table| table.view().is_some());
            pending.extend(views);
            if self.connection.registered.borrow_mut().insert(table.id, (table.clone(), 0)).is_none() {
                let collated = collate(&tokens, &tables, false).after;
                let select = tokens
                    .rewrite(tokens.len(), |at| collated.contains(&at).then(|| [tokens.text(at), COLLATE].concat()));
                self.declare(&create_view(&table.name, view, &select))
                    .or_else(|_| self.declare(&create_view(&table.name, view, &view.select)))?;
            }
        }
        Ok(queries.into_values().collect())
    }
}

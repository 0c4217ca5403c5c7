//! Adds the views that a statement names to its connection, as views of SQLite over the virtual tables.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::last_write::LastWrite;
use super::session::Session;
use crate::errors::SqlError;
use crate::text::{Tokens, quoted, words};
use crate::values::{Context, NOT_CONVERTED};
use ddb_model::{Table, ViewDefinition};

/// The statement that creates a view with this query.
pub(crate) fn create_view(name: &str, view: &ViewDefinition, select: &str) -> String {
    let columns = view.columns.iter().map(|column| quoted(column)).collect::<Vec<_>>().join(", ");
    let columns = if columns.is_empty() { columns } else { format!(" ({columns})") };
    format!("CREATE VIEW {}{columns} AS {select}", quoted(name))
}

/// The queries of these views, each with a semicolon.
pub(super) fn definitions(views: &[Arc<Table>]) -> String {
    views.iter().filter_map(|table| table.view()).flat_map(|view| [view.select.as_str(), ";\n"]).collect()
}

impl Session {
    /// The views among `named`, and those that they read.
    pub(super) fn find_views(&self, named: &[(Arc<Table>, bool)]) -> Result<Vec<Arc<Table>>, SqlError> {
        let (mut pending, mut found) = (named.to_vec(), BTreeMap::new());
        while let Some((table, _)) = pending.pop() {
            let Some(view) = table.view().filter(|_| !found.contains_key(&table.id)) else { continue };
            let tokens = Tokens::new(&view.select, &self.env.budget)?;
            // A query knows of no write. These functions then fail, where SQLite's would return 0.
            if !self.connection.is_for_scripts.get() && words::ask_for_last_write(&tokens) {
                LastWrite::add(&self.connection.sqlite, &self.connection.shared)
                    .map_err(|error| self.map_error(&error))?;
            }
            pending.extend(self.named_tables(&tokens)?);
            found.insert(table.id, table);
        }
        Ok(found.into_values().collect())
    }

    /// Declares the views that the connection lacks, as the analysis has rewritten them.
    pub(super) fn register_views(
        &self,
        views: &[Arc<Table>],
        analysis: &mut Context<'_>,
        usage: &crate::full_text::Usage,
    ) -> Result<(), SqlError> {
        for table in views {
            let is_new = self.connection.registered.borrow_mut().insert(table.id, (table.clone(), 0)).is_none();
            let Some(view) = table.view().filter(|_| is_new) else { continue };
            let declare = |select: &str| {
                let text = create_view(&table.name, view, usage.redirect(select, self)?.as_deref().unwrap_or(select));
                self.declare(&if usage.is_temporary(table) { text.replacen("VIEW", "TEMP VIEW", 1) } else { text })
            };
            if declare(analysis.view_texts.get(&table.id).unwrap_or(&view.select)).is_err() {
                declare(&view.select)?;
                analysis.findings.warnings.insert(NOT_CONVERTED);
            }
        }
        Ok(())
    }
}

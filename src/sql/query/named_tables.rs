//! Finds the tables that a statement names, and makes them known to its connection.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use sqlite3_parser::dialect::TokenType::{TK_FROM, TK_IN, TK_NULL, TK_STRING};

use super::connection::estimate;
use super::session::Session;
use crate::errors::{ATTACH_HINT, SqlError};
use crate::full_text::SearchIndexes;
use crate::plan::with_term_columns;
use crate::text::tree::Tree;
use crate::text::{Tokens, check_schema, resolve};
use crate::vtab::vtab;
use crate::vtab::vtab::Registration;
use ddb_model::{Failure, Table};

/// Refuses `other.t`, which would read this database's `t`.
pub(super) fn check_schemas(tokens: &Tokens<'_>, tree: &Tree<'_>) -> Result<(), Failure> {
    let mut schemas = tree.tables.iter().filter_map(|table| table.schema);
    schemas.try_for_each(|schema| check_schema(&tokens.name(schema)).map_err(|failure| failure.hint(ATTACH_HINT)))
}

impl Session {
    /// The views and readable tables whose names occur in a statement, each with whether its name is ambiguous. It takes
    /// any word, because SQLite needs the tables also to say what is wrong with an invalid statement.
    pub(crate) fn named_tables(&self, tokens: &Tokens<'_>) -> Result<Vec<(Arc<Table>, bool)>, SqlError> {
        let (view, mut found, mut has_from) = (self.view(), BTreeMap::new(), false);
        for at in tokens.indexes() {
            if at % 4_096 == 4_095 {
                self.check_cancelled()?;
            }
            has_from |= tokens.kind(at) == TK_FROM;
            let may_be_table = match tokens.kind(at) {
                // SQLite accepts a text where only a name can stand.
                TK_STRING => has_from || tokens.previous(tokens.qualified_start(at)) == TK_IN,
                kind => kind != TK_NULL && tokens.is_word(at),
            };
            let Some(name) = may_be_table.then(|| tokens.name(at).to_ascii_lowercase()) else { continue };
            let owner = SearchIndexes::docsize_owner(&view, &name).map(|owner| owner.to_ascii_lowercase());
            for name in [name].into_iter().chain(owner) {
                if found.contains_key(&name) {
                    continue;
                }
                let alike = view.readable_ignoring_case(&name);
                if self.is_pooled() {
                    self.connection.names.borrow_mut().entry(name.clone()).or_insert_with(|| alike.clone());
                }
                let names: Vec<&str> = alike.iter().map(|table| table.name.as_str()).collect();
                let meant = resolve(&names, &self.env.spelled);
                if let Some(table) = alike.iter().find(|table| meant.is_none_or(|meant| meant == table.name)) {
                    found.insert(name, (table.clone(), meant.is_none()));
                }
            }
        }
        Ok(found.into_values().collect())
    }

    /// Registers the tables that a statement may use, and returns them. SQLite only reads those that it does use.
    pub(super) fn register_tables(&self, mut named: Vec<(Arc<Table>, bool)>) -> Result<Vec<Arc<Table>>, SqlError> {
        named.retain(|(table, _)| table.view().is_none());
        for (table, is_ambiguous) in &named {
            let mut registered = self.connection.registered.borrow_mut();
            let Entry::Vacant(entry) = registered.entry(table.id) else { continue };
            let (name, rows) = (&table.name, estimate(self.view().rows(table)?));
            entry.insert((table.clone(), rows));
            let source = Registration {
                shared: self.connection.shared.clone(),
                table: if self.env.remote.is_none() { with_term_columns(table) } else { table.clone() },
                stored: table.clone(),
                past: None,
                rows,
                clash: is_ambiguous
                    .then(|| format!("there is another table \"{name}\" but for case, which SQL does not tell apart")),
                plans: Arc::default(),
            };
            vtab::add(&self.connection.sqlite, source).map_err(|error| self.map_error(&error))?;
        }
        Ok(named.into_iter().map(|(table, _)| table).collect())
    }
}

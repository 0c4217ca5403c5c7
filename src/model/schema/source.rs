//! The SQL that declared a table, for `sqlite_master` and `declared_type`. Apply reads only the declared types.
//! Since edition 4.
//!
//! Each change of a schema discards the texts that it outdates, and SQL then stores new ones.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::indexes::Index;
use super::options::TableOption;
use super::table::Table;

/// The declaration of a table or view.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableSource {
    /// The table's name in the texts. Under another name they do not count.
    pub name: String,
    /// Its `CREATE TABLE` or `CREATE VIEW`.
    pub sql: Option<String>,
    /// The declared types, by column id.
    pub types: BTreeMap<u32, String>,
    /// Whether it was declared with `AUTOINCREMENT`.
    pub has_autoincrement: bool,
    /// The names of the indexes that were declared as constraints.
    pub constraints: Vec<String>,
    /// The indexes of `CREATE INDEX`, by their names in the table.
    pub indexes: BTreeMap<String, IndexSource>,
}

/// The declaration of an index.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IndexSource {
    /// Its name in SQL. It has another one in the table if a constraint has taken this.
    pub name: String,
    /// Its `CREATE INDEX`.
    pub sql: Option<String>,
}

impl TableSource {
    /// Keeps only the types and names.
    pub fn discard_texts(&mut self) {
        self.sql = None;
        self.indexes.values_mut().for_each(|index| index.sql = None);
    }
}

impl Table {
    /// The SQL that declared it, if that is kept.
    pub fn source(&self) -> Option<&TableSource> {
        self.options
            .iter()
            .find_map(|option| if let TableOption::Source(source) = option { Some(&**source) } else { None })
    }

    /// The user's `CREATE TABLE` or `CREATE VIEW`, if it is current.
    pub fn source_sql(&self) -> Option<&str> {
        self.source().filter(|source| source.name == self.name)?.sql.as_deref()
    }

    /// The user's `CREATE INDEX`, if it is current.
    pub fn index_source_sql(&self, index: &Index) -> Option<&str> {
        self.source().filter(|source| source.name == self.name)?.indexes.get(&index.name)?.sql.as_deref()
    }

    /// The name that `CREATE INDEX` has given an index.
    pub fn declared_index_name(&self, index: &Index) -> Option<&str> {
        Some(&self.source()?.indexes.get(&index.name)?.name)
    }

    /// The type of the column at `place` as SQL has declared it.
    pub fn declared_type(&self, place: usize) -> Option<&str> {
        self.source()?.types.get(&self.columns[place].id).map(String::as_str)
    }

    /// Whether `sqlite_sequence` lists it even while it has used no id.
    pub fn has_sequence_row(&self) -> bool {
        self.options.contains(&TableOption::SequenceRow)
    }

    /// The same table, with or without such a row.
    #[must_use]
    pub fn with_sequence_row(&self, is_listed: bool) -> Table {
        let others = self.options.iter().filter(|option| !matches!(option, TableOption::SequenceRow));
        self.clone().with_options(others.cloned().chain(is_listed.then_some(TableOption::SequenceRow)).collect())
    }

    /// The options other than those that only the catalog shows.
    pub fn rules(&self) -> impl Iterator<Item = &TableOption> {
        self.options.iter().filter(|option| !matches!(option, TableOption::Source(_) | TableOption::SequenceRow))
    }

    /// Whether it has an option that is a rule for its values.
    pub fn has_rules(&self) -> bool {
        self.rules().any(|option| !matches!(option, TableOption::NumericIds))
    }

    /// The same table with another source.
    #[must_use]
    pub fn with_source(&self, source: Arc<TableSource>) -> Table {
        let others = self.options.iter().filter(|option| !matches!(option, TableOption::Source(_)));
        self.clone().with_options(others.cloned().chain([TableOption::Source(source)]).collect())
    }

    pub(super) fn edit_source(&mut self, edit: impl FnOnce(&mut TableSource)) {
        if let Some(TableOption::Source(source)) =
            self.options.iter_mut().find(|option| matches!(option, TableOption::Source(_)))
        {
            edit(Arc::make_mut(source));
        }
    }
}

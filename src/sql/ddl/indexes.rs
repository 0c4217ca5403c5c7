//! Indexes within a transaction: their names, and when they are built.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::convert_constants::convert_index;
use crate::catalog::Scope;
use crate::catalog::generate::{is_constraint, is_copy};
use crate::errors::{SqlError, refused};
use crate::text::alike;
use crate::transaction::Executor;
use crate::values::UnboundIndex;
use ddb_model::{
    Alteration, Code, Constraint, Expression, Failure, Index, IndexExpression, IndexSpec, IndexState, IndexTerm,
    MAX_INDEX_COLUMNS, Node, Reason, Refusal, Table, Write, excerpt, suggestion,
};

/// The longest name of an index, in bytes.
const MAX_NAME_BYTES: usize = 63;

/// The tables that have, or had, an index of each lower-case name.
#[derive(Default)]
pub(crate) struct IndexOwners(BTreeMap<String, BTreeSet<String>>);

impl IndexOwners {
    pub(crate) fn add(&mut self, table: &Table) {
        for index in &table.indexes {
            self.0
                .entry(table.declared_index_name(index).unwrap_or(&index.name).to_ascii_lowercase())
                .or_default()
                .insert(table.name.clone());
        }
    }
}

/// A unique index over these columns. It is named after them, shortened and numbered only if that is not possible.
pub(super) fn unique_key(columns: Vec<String>, is_taken: impl Fn(&str) -> bool) -> IndexSpec {
    let joined = if columns.is_empty() { "key".into() } else { columns.join("_") };
    let numbered = |number: usize| {
        let suffix = if number == 1 { String::new() } else { format!("_{number}") };
        joined[..joined.floor_char_boundary(MAX_NAME_BYTES - suffix.len())].trim_end_matches([' ', '-']).to_string()
            + &suffix
    };
    IndexSpec { name: (1..).map(numbered).find(|name| !is_taken(name)), columns, unique: true }
}

/// An index without the terms that repeat an earlier one. They change neither its order nor what is unique.
pub(super) fn without_repeats(mut index: IndexExpression) -> IndexExpression {
    for term in std::mem::take(&mut index.terms) {
        if !index.terms.contains(&term) {
            index.terms.push(term);
        }
    }
    index
}

/// As in SQLite, an index of a table `WITHOUT ROWID` ends with the primary key, which so orders its ties.
fn with_clustered_key(table: &Table, mut index: IndexExpression, is_unique: bool) -> IndexExpression {
    for place in table.name_columns().filter(|_| !is_unique && !table.has_rowid()) {
        let expression = Expression(vec![Node::Column(table.columns[place].id)]);
        if index.terms.len() < table.max_index_columns() && index.terms.iter().all(|term| term.expression != expression)
        {
            index.terms.push(IndexTerm { expression, nocase: table.is_nocase(place) });
        }
    }
    index
}

impl Executor<'_> {
    pub(super) fn create_index(
        &mut self,
        table: &str,
        name: &str,
        unique: bool,
        index: &UnboundIndex,
        if_not_exists: bool,
    ) -> Result<(), SqlError> {
        let table = self.altered(table)?;
        self.raise_limits(&table, index.terms.len() > MAX_INDEX_COLUMNS)?;
        let definition =
            with_clustered_key(&table, convert_index(without_repeats(index.bind(&table)?), &table, &self.env), unique);
        let mut same =
            table.indexes.iter().find(|own| alike(table.declared_index_name(own).unwrap_or(&own.name), name));
        let mut name = name.to_string();
        if table.has_sqlite_types() {
            // As in SQLite, the name of a constraint is free, and that of another table's index is not.
            same.take_if(|index| is_constraint(&table, index) || table.is_key_index(index));
            let remote = self.statements.remote_schemas.as_ref();
            let is_remote = remote.is_some_and(|remote| remote.has_index(self.draft.before(), &name));
            let is_elsewhere = same.is_none() && (is_remote || !self.declaring_tables(&name).is_empty());
            if (is_elsewhere || same.is_some()) && !if_not_exists {
                return Err(Failure::from(Refusal::from(Reason::IndexExists {
                    table: table.name.clone(),
                    index: name,
                }))
                .into());
            } else if is_elsewhere {
                return Ok(());
            }
            while same.is_none() && table.indexes.iter().any(|index| alike(&index.name, &name)) {
                name.push('_');
            }
        }
        let name = same.map_or(name, |own| own.name.clone());
        let terms: Vec<String> = definition.terms.iter().map(|term| table.term_text(term)).collect();
        if let Some(own) = same.filter(|own| own.unique != unique || table.index_terms(own) != terms) {
            self.env.report.warn(format!(
                "another index \"{name}\" ({}) already exists, skipping",
                table.index_terms(own).join(", ")
            ));
        }
        let is_plain = index.as_columns().is_some() && !matches!(&terms[..], [only] if table.is_id_column(only));
        let builds_at_once = !is_plain || !self.is_single_statement;
        // Nothing would tell the transaction if an unfinished index enforces nothing, so it is built anew.
        let is_unreliable = |own: &Index| own.is_failed() || own.unique && own.state != IndexState::Ready;
        if if_not_exists && same.is_some() {
            if !(builds_at_once && same.is_some_and(is_unreliable)) {
                return Ok(());
            }
            self.step(&table.name, Write::DropIndex { table: table.name.clone(), index: name.clone() })?;
        }
        if builds_at_once {
            self.alter(
                &table.name,
                vec![Alteration::Constrain(Constraint::FillIndex { name: name.clone(), unique, definition })],
            )?;
            let is_building = |index: &Index| index.name == name && index.state == IndexState::Building;
            if !self.is_single_statement && self.altered(&table.name)?.indexes.iter().any(is_building) {
                self.env.report.warn(format!(
                    "index \"{name}\" is built afterwards; ddb table show {} tells when it is ready",
                    ddb_model::shell_word(&table.name)
                ));
            }
            return Ok(());
        }
        let write = Write::create_index(table.name.clone(), IndexSpec { name: Some(name), columns: terms, unique });
        self.step(&table.name, write)
    }

    /// The tables that may have an index with this name.
    fn index_owners(&mut self, name: &str) -> Vec<Arc<Table>> {
        let view = self.draft.view();
        let owners = self.index_owners.get_or_insert_with(|| {
            let mut owners = IndexOwners::default();
            view.shown().for_each(|table| owners.add(table));
            owners
        });
        let candidates = owners.0.get(&name.to_ascii_lowercase()).into_iter().flatten();
        candidates.flat_map(|table| view.tables_ignoring_case(table)).collect()
    }

    /// The tables with `sqlite_types` on which `CREATE INDEX` has used this name.
    pub(super) fn declaring_tables(&mut self, name: &str) -> Vec<Arc<Table>> {
        let mut tables = self.index_owners(name);
        tables.retain(|table| {
            let mut declared = table.indexes.iter().filter_map(|index| table.declared_index_name(index));
            table.has_sqlite_types() && !is_copy(table) && declared.any(|own| alike(own, name))
        });
        tables
    }

    /// The index with this name, and its table before it.
    pub(super) fn find_index(&mut self, name: &str, if_exists: bool) -> Result<Option<(String, String)>, SqlError> {
        let (view, mut found) = (self.draft.view(), BTreeSet::new());
        let declaring = self.declaring_tables(name);
        for table in self.index_owners(name).into_iter().filter(|table| declaring.is_empty() || !is_copy(table)) {
            // An application knows nothing of the indexes of its constraints.
            let is_shown = |index: &&Index| {
                !(table.has_sqlite_types() || self.settings.is_driver)
                    || !(is_constraint(&table, index) || table.is_key_index(index))
            };
            let alike = table
                .indexes
                .iter()
                .filter(|index| alike(table.declared_index_name(index).unwrap_or(&index.name), name))
                .filter(is_shown);
            found.extend(alike.map(|index| (table.name.clone(), index.name.clone())));
        }
        if found.iter().any(|(_, index)| index == name) {
            found.retain(|(_, index)| index == name);
        }
        // The catalog tells namesakes apart, but not an original from a copy that was altered since.
        let is_decidable = self.settings.is_driver && declaring.len() < 2;
        let is_qualified = || name.match_indices('_').any(|(at, _)| view.has_table(&name[..at]));
        if (found.len() > 1 && is_decidable || found.is_empty() && is_qualified())
            && let Some((table, index)) = Scope::new(view.clone(), &self.env).find_index(name)
        {
            return Ok(Some((table.name.clone(), index.clone())));
        }
        if found.len() > 1 {
            let instead = "drop it with: ddb table index TABLE drop";
            return Err(refused(format!("several tables have an index \"{name}\""), instead).into());
        }
        if found.is_empty() && !if_exists {
            let names = view.shown().flat_map(|table| table.indexes.iter().map(|index| index.name.as_str()));
            let failure = Failure::new(Code::IndexNotFound, format!("there is no index \"{}\"", excerpt(name, 200)));
            return Err(Failure { hint: suggestion(name, names), ..failure }.into());
        }
        Ok(found.pop_first())
    }
}

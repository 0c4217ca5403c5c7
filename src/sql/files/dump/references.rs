//! What the foreign keys among the tables of a dump mean for how each is written.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use ddb_model::{ForeignKey, Link, Lookup, Table};

#[derive(Default)]
pub(super) struct References {
    /// The tables to whose row ids a key refers.
    by_row_id: HashSet<String>,
    /// By table and name: the keys whose parent got its name later, and lacks the unique columns that they need.
    unresolved: HashSet<(String, String)>,
}

impl References {
    pub(super) fn new(all: &[Arc<Table>]) -> References {
        let tables = all.iter().filter(|table| table.view().is_none());
        let by_name: HashMap<_, _> = tables.map(|table| (table.name.to_ascii_lowercase(), table)).collect();
        let mut references = References::default();
        for child in all {
            for key in child.foreign_keys().filter(|key| key.is_enforced) {
                let Some(&parent) = by_name.get(&key.table.to_ascii_lowercase()) else { continue };
                match Link::new(child.clone(), key, Some(parent.clone())).parents {
                    Some(Lookup::RowId) => _ = references.by_row_id.insert(parent.name.clone()),
                    Some(Lookup::Index(..)) => {}
                    None => _ = references.unresolved.insert((child.name.clone(), key.name.clone())),
                }
            }
        }
        references
    }

    /// Whether a table is written with a column `row_id`.
    pub(super) fn shows_row_id(&self, table: &Table) -> bool {
        table.id_column().is_none() && !table.is_exact() && (!table.hides_ids() || self.by_row_id.contains(&table.name))
    }

    /// Whether an import can enforce a key.
    pub(super) fn is_enforceable(&self, table: &Table, key: &ForeignKey) -> bool {
        key.is_enforced && !self.unresolved.contains(&(table.name.clone(), key.name.clone()))
    }
}

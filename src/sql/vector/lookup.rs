//! Finds a vector index by its name alone.
//!
//! `CREATE INDEX` and restores keep these names apart. Data of earlier releases may have one twice, and so may a table that an
//! undo has brought back. A search of that name is then refused.

use std::sync::Arc;

use crate::catalog::generate::integer_key;
use crate::plan::VtabColumn;
use crate::text::alike;
use ddb_model::{Table, VectorIndex, normalize_name};

/// A vector index with its table.
#[derive(Clone, Debug)]
pub struct FoundIndex {
    /// Its table.
    pub table: Arc<Table>,
    pub(super) definition: VectorIndex,
}

/// The vector indexes of these tables that have a name. Several make it ambiguous.
pub fn find_vector_indexes<'t>(tables: impl IntoIterator<Item = &'t Arc<Table>>, name: &str) -> Vec<FoundIndex> {
    let name = normalize_name(name);
    let names = [&*name, name.strip_prefix("main.").unwrap_or(&name)];
    let mut found = Vec::new();
    for table in tables {
        for (index, definition) in table.vector_indexes() {
            let declared = table.declared_index_name(index).unwrap_or(&index.name);
            if names.iter().any(|name| alike(name, declared)) {
                found.push(FoundIndex { table: table.clone(), definition: *definition });
            }
        }
    }
    found
}

/// The column that `rowid` stands for, if the table has one.
pub(crate) fn rowid_column(table: &Table) -> Option<VtabColumn> {
    if table.is_exact() {
        table.has_rowid().then_some(VtabColumn::RowId)
    } else {
        integer_key(table).map(VtabColumn::Column)
    }
}

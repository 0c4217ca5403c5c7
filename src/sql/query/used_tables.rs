//! The tables and views on which a text depends.

use std::collections::BTreeSet;

use crate::TableReferences;
use ddb_model::Failure;
use ddb_store::View;

/// The tables and views that a text names, also by their vector indexes.
fn named_tables(view: &View, sql: &str) -> Result<Vec<String>, Failure> {
    let references = TableReferences::of(sql)?;
    let searched = references.searched_indexes.iter().flat_map(|name| crate::find_vector_indexes(view.shown(), name));
    Ok(references.tables.iter().cloned().chain(searched.map(|index| index.table.name.clone())).collect())
}

/// The same, also through views and as external content.
pub(crate) fn used_tables(view: &View, sql: &str) -> Result<BTreeSet<String>, Failure> {
    let (mut found, mut pending) = (BTreeSet::new(), named_tables(view, sql)?);
    while let Some(name) = pending.pop() {
        let name = crate::SearchIndexes::docsize_owner(view, &name).unwrap_or(name);
        let table = view.named_ignoring_case(&name).into_iter().min_by_key(|table| table.name != name);
        if found.insert(table.as_ref().map_or(name, |table| table.name.clone()))
            && let Some(table) = table
        {
            pending.extend(table.external_content().map(String::from));
            if let Some(definition) = table.view() {
                pending.extend(named_tables(view, &definition.select)?);
            }
        }
    }
    Ok(found)
}

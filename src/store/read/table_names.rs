//! Finds tables by a name whose case does not matter, as in SQL, without looking at all of them.

use std::ops::Bound::{Included, Unbounded};
use std::sync::Arc;

use crate::engine::Schemas;
use crate::{StoreError, View};
use ddb_model::{Failure, HeaderField, Need, Table, TableRight, is_hidden};

/// Tables with their numbers of rows.
type CountedTables = Vec<(Arc<Table>, u64)>;

impl View {
    /// The tables with these names, or all tables and views, sorted by name.
    ///
    /// # Errors
    /// Those of `table`. The inner one is that the store's file cannot be read.
    pub fn tables_named(&self, names: &[String]) -> Result<Result<CountedTables, StoreError>, Failure> {
        if names.is_empty() {
            return Ok(self.tables_and_views());
        }
        let mut named = names.iter().map(|name| self.table(name)).collect::<Result<Vec<_>, _>>()?;
        named.sort_unstable_by(|a, b| a.name.cmp(&b.name));
        named.dedup_by(|a, b| a.id == b.id);
        Ok(named.into_iter().map(|table| self.rows(&table).map(|rows| (table, rows))).collect())
    }

    /// The schema with exactly this name, even if it is hidden or the reader may not see it.
    pub fn schema_for_write(&self, name: &str) -> Option<&Arc<Table>> {
        self.snapshot().schemas.get(name)
    }

    /// Whether a table has exactly this name, even if the reader may not see it.
    pub fn has_table(&self, name: &str) -> bool {
        !is_hidden(name) && self.snapshot().schemas.contains_key(name)
    }

    /// The visible tables that have this name in any case, by name.
    pub fn tables_ignoring_case(&self, name: &str) -> Vec<Arc<Table>> {
        self.permitted_ignoring_case(TableRight::Read, name)
    }

    /// The same for the tables on which the reader has this right.
    pub fn permitted_ignoring_case(&self, right: TableRight, name: &str) -> Vec<Arc<Table>> {
        let mut found = self.named_ignoring_case(name);
        found.retain(|table| table.view().is_none() && self.allows(Need::Table(right, &table.name)));
        found
    }

    /// The same for views and visible tables. The reader of a view needs rights only on the tables that it reads.
    pub fn readable_ignoring_case(&self, name: &str) -> Vec<Arc<Table>> {
        let mut found = self.named_ignoring_case(name);
        found.retain(|table| table.view().is_some() || self.may_see(&table.name));
        found
    }

    /// The view with this name, in any case.
    pub fn view_named(&self, name: &str) -> Option<Arc<Table>> {
        let mut found = self.named_ignoring_case(name);
        found.sort_by_key(|table| table.name != name);
        found.into_iter().next().filter(|table| table.view().is_some())
    }

    /// The views that the reader may see, by name.
    pub fn views(&self) -> impl Iterator<Item = &Arc<Table>> {
        self.all_views().filter(|table| table.stored_setting().is_none() && self.may_see(&table.name))
    }

    /// `PRAGMA user_version` or `application_id`.
    pub fn header_value(&self, field: HeaderField) -> i32 {
        self.view_named(field.view()).and_then(|view| view.header_value()).unwrap_or(0)
    }

    /// The visible tables with their numbers of rows, and then the views, among them the stored settings.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn tables_and_views(&self) -> Result<Vec<(Arc<Table>, u64)>, crate::StoreError> {
        let views = self.all_views().filter(|view| self.may_see(&view.name));
        Ok(self.tables()?.into_iter().chain(views.map(|view| (view.clone(), 0))).collect())
    }

    /// All views, by name.
    pub fn all_views(&self) -> impl Iterator<Item = &Arc<Table>> {
        self.snapshot().schemas.values().filter(|table| table.view().is_some() && !is_hidden(&table.name))
    }

    /// All tables and views that have this name in any case, whoever may read them.
    pub fn named_ignoring_case(&self, name: &str) -> Vec<Arc<Table>> {
        let schemas = &self.snapshot().schemas;
        if !name.is_ascii() {
            return schemas
                .values()
                .filter(|table| table.name.eq_ignore_ascii_case(name) && !is_hidden(name))
                .cloned()
                .collect();
        }
        let mut found = Vec::new();
        // Upper case sorts first. From each table, skip to the next spelling that sorts after it.
        let mut spelling = (!is_hidden(name)).then(|| name.to_ascii_uppercase());
        while let Some(from) = spelling {
            let Some((key, table)) = schemas.range::<str, _>((Included(&*from), Unbounded)).next() else { break };
            if key.eq_ignore_ascii_case(name) {
                found.push(table.clone());
            }
            spelling = next_spelling(name.as_bytes(), key.as_bytes());
        }
        found
    }
}

/// The schemas of a view whose reader may see all of them.
pub struct AllSchemas(Schemas);

impl View {
    /// `None` if the reader has limited rights.
    pub fn all_schemas(&self) -> Option<AllSchemas> {
        self.viewer.is_none().then(|| AllSchemas(self.snapshot().schemas.clone()))
    }

    /// Whether each name certainly stands for the same tables as in an earlier view.
    pub fn has_same_schemas(&self, earlier: &AllSchemas) -> bool {
        self.viewer.is_none() && self.snapshot().schemas.ptr_eq(&earlier.0)
    }
}

/// The schemas of a view, and the rights that decide which of them its reader sees.
pub struct VisibleSchemas(Schemas, Option<Arc<super::viewer::Viewer>>);

impl View {
    /// Its schemas, as its reader sees them.
    pub fn visible_schemas(&self) -> VisibleSchemas {
        VisibleSchemas(self.snapshot().schemas.clone(), self.viewer.clone())
    }
}

impl VisibleSchemas {
    /// Whether the reader of a view certainly sees the same.
    pub fn are_those_of(&self, view: &View) -> bool {
        self.0.ptr_eq(&view.snapshot().schemas)
            && match (&self.1, &view.viewer) {
                (Some(earlier), Some(viewer)) => earlier.has_same_rights(viewer),
                (earlier, viewer) => earlier.is_none() && viewer.is_none(),
            }
    }
}

/// The least spelling of `name` that sorts after `key`.
fn next_spelling(name: &[u8], key: &[u8]) -> Option<String> {
    let common = name.iter().zip(key).take_while(|(own, other)| own.eq_ignore_ascii_case(other)).count();
    (0..name.len().min(common + 1)).rev().find_map(|at| {
        let cases = [name[at].to_ascii_uppercase(), name[at].to_ascii_lowercase()];
        let greater = cases.into_iter().find(|case| Some(case) > key.get(at))?;
        String::from_utf8([&key[..at], &[greater], &name[at + 1..].to_ascii_uppercase()].concat()).ok()
    })
}

#[cfg(test)]
mod tests {
    use proptest::collection::btree_set;

    use crate::{RaftMetadata, Store};
    use ddb_model::{ColumnSpec, Proposal, Write};

    proptest::proptest! {
        #[test]
        fn lookup_equals_a_scan(names in btree_set("[aAbB][aAbB_1]{0,2}", 0..40), wanted in "[abAB_1]{0,3}") {
            let create = |name: &String| Write::CreateTable { name: name.clone(), columns: vec![ColumnSpec::parse("a").unwrap()] };
            let proposals: Vec<_> = names.iter().map(|name| Proposal { write: create(name), key: None, at_ms: 0 }).collect();
            let store = Store::in_memory().unwrap();
            store.apply(&proposals, RaftMetadata::default()).unwrap();
            let found = store.view().tables_ignoring_case(&wanted);
            assert!(found.iter().map(|table| &table.name).eq(names.iter().filter(|name| name.eq_ignore_ascii_case(&wanted))));
        }
    }
}

//! Checks for a dry run the foreign keys between restored tables and those that stay, as the commit of a restore would.
//!
//! Nothing is loaded. The keys of a parent are kept as hashes, and its children are compared with these.

use std::collections::BTreeMap;
use std::sync::Arc;

use xxhash_rust::xxh3::xxh3_64;

use super::backup_file::BackupFile;
use super::restore_options::RestoreOptions;
use crate::request::store_failure;
use ddb_backup::Held;
use ddb_memory::Priority;
use ddb_model::{EIGHTH_EDITION, Failure, Link, RowKey, Table, Value};
use ddb_store::View;

/// Where the rows of a table are.
#[derive(Clone)]
enum Source {
    /// In the file, under this name.
    Backup(String),
    Cluster(Arc<Table>),
}

/// An enforced key with exactly one restored end.
pub(super) struct CrossingKey {
    link: Link,
    child: Source,
    parent: Option<Source>,
    /// For a child that stays, its link in the cluster. The orphans that it has there are no obstacle.
    former: Option<Link>,
}

/// The keys that the commit has to check, if these `schemas` are restored into `view`, which loses the `dropped` tables.
pub(super) fn crossing_keys(
    view: &View,
    schemas: &[Arc<Table>],
    options: &RestoreOptions,
    dropped: &[String],
    is_whole: bool,
) -> Vec<CrossingKey> {
    let mut tables = BTreeMap::new();
    for table in view.shown().filter(|table| !dropped.contains(&table.name)) {
        tables.insert(table.name.as_str(), (table.clone(), Source::Cluster(table.clone())));
    }
    for table in schemas {
        let Some(name) = options.name(&table.name) else { continue };
        let mut renamed = Table::clone(table);
        renamed.name = name.into();
        tables.insert(name, (Arc::new(renamed), Source::Backup(table.name.clone())));
    }
    let is_restored = |source: &Source| matches!(source, Source::Backup(_));
    let tolerates_old_orphans = view.edition() >= EIGHTH_EDITION;
    let mut keys = Vec::new();
    for (child, source) in tables.values() {
        // The keys of a copy under another name are not enforced.
        if matches!(source, Source::Backup(original) if *original != child.name) {
            continue;
        }
        for key in child.foreign_keys().filter(|key| key.is_enforced) {
            let in_any_case = || tables.values().find(|(table, _)| table.name.eq_ignore_ascii_case(&key.table));
            let (schema, parent) = tables.get(key.table.as_str()).or_else(in_any_case).cloned().unzip();
            let was_missing = is_whole && tolerates_old_orphans && parent.is_none();
            if is_restored(source) != parent.as_ref().is_some_and(is_restored) && !was_missing {
                let link = Link::new(child.clone(), key, schema.filter(|table| table.view().is_none()));
                let former = (tolerates_old_orphans && !is_restored(source)).then(|| view.link(child, key));
                keys.push(CrossingKey { link, child: source.clone(), parent, former });
            }
        }
    }
    keys
}

impl Source {
    fn for_each_row(
        &self,
        view: &View,
        file: &mut BackupFile,
        mut visit: impl FnMut(&RowKey, &[Value]) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        match self {
            Source::Cluster(table) => view.scan(table, None).try_for_each(|row| {
                let (key, row) = row.map_err(store_failure)?;
                visit(&key, &row.values)
            }),
            Source::Backup(name) => file.for_each_part(|part| match part {
                Held::Rows(table, rows) if table.name == *name => {
                    rows.iter().try_for_each(|(key, values)| visit(key, values))
                }
                _ => Ok(()),
            }),
        }
    }
}

impl CrossingKey {
    /// The sorted hashes of the parent's keys.
    fn parent_hashes(&self, view: &View, file: &mut BackupFile) -> Result<Vec<u64>, Failure> {
        let mut hashes = Vec::new();
        let Some(parent) = &self.parent else { return Ok(hashes) };
        parent.for_each_row(view, file, |key, values| {
            if hashes.len() == hashes.capacity() {
                ddb_memory::admit(Priority::Low, 2 * size_of_val(hashes.as_slice()))?;
            }
            hashes.extend(self.link.parent_key(&self.link.parent_values(key, values)).map(|key| xxh3_64(&key)));
            Ok(())
        })?;
        hashes.sort_unstable();
        Ok(hashes)
    }

    /// Refuses a child that would have no parent. It reads the file once.
    pub(super) fn check(&self, view: &View, file: &mut BackupFile) -> Result<(), Failure> {
        let link = &self.link;
        let is_mismatched = link.parent.is_some() && link.parents.is_none();
        // With SQLite's types, only a child with rows needs a unique parent.
        if is_mismatched && !link.child.has_sqlite_types() {
            return Err(link.mismatch().into());
        }
        let parents = self.parent_hashes(view, file)?;
        self.child.for_each_row(view, file, |key, row| {
            if is_mismatched {
                return Err(link.mismatch().into());
            }
            let values = link.child_values(key, row);
            let exists = |parent: Vec<u8>| parents.binary_search(&xxh3_64(&parent)).is_ok();
            if values.contains(&Value::Null) || link.key_of_parent(&values).is_some_and(exists) {
                return Ok(());
            }
            if let Some(former) = &self.former
                && view.is_orphan(former, key, row).map_err(store_failure)?
            {
                return Ok(());
            }
            let is_parent_removed = matches!(self.child, Source::Cluster(_));
            Err(link.violation_by(Some(link.child.row_name(key, row)), is_parent_removed).into())
        })
    }
}

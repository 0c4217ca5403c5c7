//! Finds the foreign keys from and to a table, and the parents of rows.
//!
//! A key is stored with its child. For the other direction, the store lists the tables that refer to each name.
//!
//! Binding a table's keys loads all its children, which costs more than a small write. The result follows from the schemas
//! alone, so all snapshots, drafts and batches with the same schemas share one `LinkCache`. A change of a schema never
//! edits that cache: its catalog continues with an empty one, and hands it on to the next snapshot.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::RwLock;

use crate::error::StoreError;
use crate::tables::apply::WriteExecutor;
use crate::tables::batch::Batch;
use crate::tables::keys;
use crate::tables::records::{RowRecord, decode, encode};
use ddb_model::{Link, Lookup, Refusal, RowKey, Table, Value, is_hidden};
use ddb_mutants::{Mutant, on};

/// The enforced keys of a table.
#[derive(Debug)]
pub(crate) struct Links {
    /// Those that it has.
    pub(crate) parents: Vec<Arc<Link>>,
    /// Those that refer to it.
    pub(crate) children: Vec<Arc<Link>>,
    /// The positions of the columns that children refer to, apart from the row id.
    pub(crate) referenced: BTreeSet<usize>,
    /// The schema that they are bound to.
    table: Arc<Table>,
}

impl Links {
    pub(crate) fn is_empty(&self) -> bool {
        self.parents.is_empty() && self.children.is_empty()
    }
}

/// The links that were needed under one set of schemas, by table id.
#[derive(Default)]
pub(crate) struct LinkCache(RwLock<BTreeMap<u32, Arc<Links>>>);

impl LinkCache {
    pub(crate) fn get(&self, table: &Arc<Table>) -> Option<Arc<Links>> {
        // A schema that is about to be stored has the id of the current one.
        self.0.read().get(&table.id).filter(|links| links.table == *table).cloned()
    }
}

impl WriteExecutor<'_, '_> {
    /// The enforced keys from and to a table; `None` if there are none.
    pub(crate) fn links(&mut self, table: &Arc<Table>) -> Result<Option<Arc<Links>>, StoreError> {
        if !self.catalog.edition.enforces_foreign_keys() {
            return Ok(None);
        }
        let links = match self.catalog.links.get(table) {
            Some(links) => links,
            None => self.bind_keys(table)?,
        };
        Ok(Some(links).filter(|links| !links.is_empty()))
    }

    /// Computes the links of a table, and keeps them.
    pub(crate) fn bind_keys(&mut self, table: &Arc<Table>) -> Result<Arc<Links>, StoreError> {
        let mut parents = Vec::new();
        let mut children = Vec::new();
        if !is_hidden(&table.name) {
            for key in table.foreign_keys().filter(|key| key.is_enforced) {
                parents.push(Arc::new(Link::new(table.clone(), key, self.parent(&key.table)?)));
            }
            children.extend(self.references_to(table)?.into_iter().filter(|link| link.key.is_enforced).map(Arc::new));
        }
        let referenced = children.iter().flat_map(|link| link.parent_places()).flatten();
        let referenced = referenced.filter(|_| !on(Mutant::ReferencedColumnIgnored)).collect();
        let links = Arc::new(Links { parents, children, referenced, table: table.clone() });
        self.catalog.links.0.write().insert(table.id, links.clone());
        Ok(links)
    }

    /// All keys that refer to a table, even those that are not enforced.
    pub(crate) fn references_to(&mut self, table: &Arc<Table>) -> Result<Vec<Link>, StoreError> {
        let mut links = Vec::new();
        for name in self.referrers(&table.name)? {
            let Some(child) = self.load(&name)? else { continue };
            for key in child.foreign_keys().filter(|key| key.table.eq_ignore_ascii_case(&table.name)) {
                if self.parent(&key.table)?.is_some_and(|parent| parent.id == table.id) {
                    links.push(Link::new(child.clone(), key, Some(table.clone())));
                }
            }
        }
        Ok(links)
    }

    /// The table or view with this name, which a draft may not have loaded yet.
    pub(crate) fn load(&mut self, name: &str) -> Result<Option<Arc<Table>>, StoreError> {
        self.catalog.load_table(self.batch.snapshot, name)?;
        Ok(self.catalog.tables.get(name).map(|entry| entry.table.clone()))
    }

    /// The table that a key means by this name. As in SQL, its case may differ.
    pub(crate) fn parent(&mut self, name: &str) -> Result<Option<Arc<Table>>, StoreError> {
        let mut parent = self.load(name)?;
        if parent.is_none() {
            let names = self.catalog.tables.keys().chain(self.batch.snapshot.schemas.keys());
            for name in names.filter(|own| own.eq_ignore_ascii_case(name)).cloned().collect::<BTreeSet<_>>() {
                parent = parent.or(self.load(&name)?);
            }
        }
        Ok(parent.filter(|parent| parent.view().is_none() && !parent.is_temporary()))
    }

    fn referrers(&self, parent: &str) -> Result<BTreeSet<String>, StoreError> {
        let file = self.batch.file();
        Ok(self.batch.look(&keys::referrers(parent), |record| decode(file, record))?.unwrap_or_default())
    }

    /// Lists a table among the referrers of its parents, or removes it there.
    pub(crate) fn list_as_referrer(&mut self, table: &Table, is_listed: bool) -> Result<(), StoreError> {
        for key in table.foreign_keys().filter(|_| !is_hidden(&table.name)) {
            self.catalog.forget_links();
            let mut names = self.referrers(&key.table)?;
            let _ = if is_listed { names.insert(table.name.clone()) } else { names.remove(&table.name) };
            match names.is_empty() {
                true => self.batch.delete(keys::referrers(&key.table)),
                false => self.batch.put_aside(keys::referrers(&key.table), encode(self.batch.file(), &names)?),
            }
        }
        Ok(())
    }
}

impl Batch<'_> {
    /// The values of a row, in column order.
    pub(crate) fn row_values(&self, table: &Table, key: &RowKey) -> Result<Option<Vec<Value>>, StoreError> {
        self.look(&keys::row(table.id, key), |record| Ok(RowRecord::read(self.file(), table, record)?.values))
    }

    /// Whether there is a parent with this key.
    pub(crate) fn has_parent_key(&self, link: &Link, key: Vec<u8>) -> Result<bool, StoreError> {
        parent_place(link, key).map_or(Ok(false), |place| Ok(self.look(&place, |_| Ok(()))?.is_some()))
    }

    /// Whether a row of the child refers to a parent that does not exist.
    pub(crate) fn is_orphan(&self, link: &Link, key: &RowKey, values: &[Value]) -> Result<bool, StoreError> {
        if let Some((parent, id)) = link.parent.as_ref().zip(link.parent_rowid(values)) {
            return Ok(!self.has(&keys::int_row(parent.id, id))?);
        }
        let values = link.child_values(key, values);
        if values.contains(&Value::Null) {
            return Ok(false);
        }
        let place = link.key_of_parent(&values).and_then(|key| parent_place(link, key));
        place.map_or(Ok(true), |place| Ok(!self.has(&place)?))
    }
}

/// The key in the store of the parent's row, or of its entry in a unique index.
fn parent_place(link: &Link, key: Vec<u8>) -> Option<Vec<u8>> {
    let parent = link.parent.as_ref()?;
    Some(match link.parents.as_ref()? {
        Lookup::RowId => keys::row(parent.id, &RowKey(key)),
        Lookup::Index(index, _) => keys::entry(parent.id, *index, &key),
    })
}

/// Refuses a key whose parent exists without matching unique columns.
pub(crate) fn check_parent_key(link: &Link) -> Result<(), Refusal> {
    if link.parent.is_some() && link.parents.is_none() { Err(link.mismatch()) } else { Ok(()) }
}

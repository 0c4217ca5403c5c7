//! Finds the foreign keys from and to a table, and the parents and children of rows.
//!
//! A key is stored with its child. For the other direction, the store lists the tables that refer to each name.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::Arc;

use crate::error::StoreError;
use crate::tables::apply::WriteExecutor;
use crate::tables::batch::Batch;
use crate::tables::indexes::{STEP_BYTES, row_of};
use crate::tables::keys;
use crate::tables::records::{RowRecord, decode, encode};
use ddb_model::{Link, Lookup, Refusal, RowKey, THIRD_EDITION, Table, Value, is_hidden};

/// The most rows or entries that are read at a time.
const PAGE_ROWS: usize = 256;

/// The enforced keys of a table.
#[derive(Debug)]
pub(crate) struct Links {
    /// Those that it has.
    pub(crate) parents: Vec<Arc<Link>>,
    /// Those that refer to it.
    pub(crate) children: Vec<Arc<Link>>,
}

impl WriteExecutor<'_, '_> {
    /// The enforced keys from and to a table; `None` if there are none.
    pub(crate) fn links(&mut self, table: &Arc<Table>) -> Result<Option<Arc<Links>>, StoreError> {
        if let Some(links) = self.catalog.links.get(&table.id) {
            return Ok(links.clone());
        }
        let mut links = Links { parents: Vec::new(), children: Vec::new() };
        if self.catalog.edition >= THIRD_EDITION && !is_hidden(&table.name) {
            for key in table.foreign_keys().filter(|key| key.is_enforced) {
                links.parents.push(Arc::new(Link::new(table.clone(), key, self.parent(&key.table)?)));
            }
            links.children =
                self.references_to(table)?.into_iter().filter(|link| link.key.is_enforced).map(Arc::new).collect();
        }
        let links = (!links.parents.is_empty() || !links.children.is_empty()).then(|| Arc::new(links));
        self.catalog.links.insert(table.id, links.clone());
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
        lacks_parent(link, key, values, |place| Ok(self.look(place, |_| Ok(()))?.is_some()))
    }

    /// As `is_orphan`, and remembers the parent for the next rows, until it is deleted.
    pub(super) fn is_new_orphan(&mut self, link: &Link, key: &RowKey, values: &[Value]) -> Result<bool, StoreError> {
        lacks_parent(link, key, values, |place| self.has(place))
    }

    /// The first `most` children of a parent with these values.
    pub(crate) fn children(&self, link: &Link, parent: &[Value], most: usize) -> Result<Vec<RowKey>, StoreError> {
        let (child, mut found) = (&link.child, Vec::new());
        let Some(parent_key) = link.parent_key(parent) else { return Ok(found) };
        let mut take = |key: RowKey, values: &[Value]| {
            if link.key_of_parent(&link.child_values(&key, values)).as_ref() == Some(&parent_key) {
                found.push(key);
            }
            if found.len() < most { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        };
        match (&link.children, link.in_child(parent).and_then(|values| link.child_key(&values))) {
            (None, _) => _ = self.for_each_row(child, |key, values| Ok(take(key, values)))?,
            (Some(_), None) => {}
            (Some(Lookup::RowId), Some(key)) => {
                let key = RowKey(key);
                let _ = self.row_values(child, &key)?.map(|values| take(key, &values));
            }
            (Some(Lookup::Index(index, _)), Some(prefix)) => {
                let prefix = keys::entry(child.id, *index, &prefix);
                self.for_each_pair(prefix.clone(), &keys::end(&prefix), most.min(PAGE_ROWS), |place, value| {
                    let (key, values) = self.row_of_entry(child, place, value)?;
                    Ok(take(key, &values))
                })?;
            }
        }
        Ok(found)
    }

    /// The first row of the child that has no parent.
    pub(super) fn first_orphan(&self, link: &Link) -> Result<Option<RowKey>, StoreError> {
        let child = &link.child;
        let Some(Lookup::Index(index, _)) = link.children.as_ref().filter(|_| link.index_tells_parent()) else {
            return self.for_each_row(child, |key, values| {
                Ok(if self.is_orphan(link, &key, values)? {
                    ControlFlow::Break(key)
                } else {
                    ControlFlow::Continue(())
                })
            });
        };
        // One child stands for all with the same values, so a small parent is quick to check, however many there are.
        let mut from = keys::index(child.id, *index);
        let end = keys::end_of_part(&from);
        while let Some((place, value)) = self.range(&from, &end, 1, STEP_BYTES)?.pop() {
            let next = [place.as_slice(), &[0]].concat();
            let (key, values) = self.row_of_entry(child, place, &value)?;
            if self.is_orphan(link, &key, &values)? {
                return Ok(Some(key));
            }
            let prefix = link.child_key(&link.child_values(&key, &values)).unwrap_or_default();
            from = keys::end(&keys::entry(child.id, *index, &prefix)).max(next);
        }
        Ok(None)
    }

    fn row_of_entry(&self, table: &Table, place: Vec<u8>, value: &[u8]) -> Result<(RowKey, Vec<Value>), StoreError> {
        let damaged = || StoreError::damaged(self.file(), "an entry of an index has no row");
        let key = row_of(place, value).ok_or_else(damaged)?;
        let values = self.row_values(table, &key)?.ok_or_else(damaged)?;
        Ok((key, values))
    }

    /// Calls `each` for the rows of a table, until it breaks off with a result.
    pub(crate) fn for_each_row<T>(
        &self,
        table: &Table,
        mut each: impl FnMut(RowKey, &[Value]) -> Result<ControlFlow<T>, StoreError>,
    ) -> Result<Option<T>, StoreError> {
        let prefix = keys::rows(table.id);
        self.for_each_pair(prefix.clone(), &keys::end(&prefix), PAGE_ROWS, |place, record| {
            each(keys::row_key(&place), &RowRecord::read(self.file(), table, record)?.values)
        })
    }

    fn for_each_pair<T>(
        &self,
        mut from: Vec<u8>,
        to: &[u8],
        page: usize,
        mut each: impl FnMut(Vec<u8>, &[u8]) -> Result<ControlFlow<T>, StoreError>,
    ) -> Result<Option<T>, StoreError> {
        loop {
            let pairs = self.range(&from, to, page, STEP_BYTES)?;
            let Some((last, _)) = pairs.last() else { return Ok(None) };
            from = [last.as_slice(), &[0]].concat();
            for (place, value) in pairs {
                if let ControlFlow::Break(result) = each(place, &value)? {
                    return Ok(Some(result));
                }
            }
        }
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

/// Whether a row of the child needs a parent whose key in the store does not `exist`.
fn lacks_parent(
    link: &Link,
    key: &RowKey,
    values: &[Value],
    exists: impl FnOnce(&[u8]) -> Result<bool, StoreError>,
) -> Result<bool, StoreError> {
    let values = link.child_values(key, values);
    if values.contains(&Value::Null) {
        return Ok(false);
    }
    let place = link.key_of_parent(&values).and_then(|key| parent_place(link, key));
    place.map_or(Ok(true), |place| Ok(!exists(&place)?))
}

/// Refuses a key whose parent exists without matching unique columns.
pub(crate) fn check_parent_key(link: &Link) -> Result<(), Refusal> {
    if link.parent.is_some() && link.parents.is_none() { Err(link.mismatch()) } else { Ok(()) }
}

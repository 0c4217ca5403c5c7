//! Finds the children of a parent, and those without one. Of a child's row, only the columns of the key are decoded.

use std::cell::RefCell;
use std::ops::ControlFlow;

use crate::engine::ChangeList;
use crate::error::StoreError;
use crate::tables::batch::Batch;
use crate::tables::indexes::{STEP_BYTES, row_of};
use crate::tables::keys;
use crate::tables::records::decode_row;
use ddb_model::{ForeignKey, Link, Lookup, RowKey, Value};

/// The most rows or entries that are read at a time.
const PAGE_ROWS: usize = 256;

/// The size up to which a list of children has their records.
const KEPT_BYTES: usize = 256 << 10;

/// The children of one parent. The first ones come with their records, so that an action need not read them again.
#[derive(Default)]
pub(crate) struct Children(ChangeList);

impl Children {
    pub(super) fn push(&mut self, key: &RowKey, record: Option<&[u8]>) {
        self.0.push(&key.0, record.filter(|record| self.0.bytes() + record.len() <= KEPT_BYTES));
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (RowKey, Option<&[u8]>)> {
        self.0.iter().map(|(key, record)| (RowKey(key.into()), record))
    }

    pub(super) fn first(&self) -> Option<RowKey> {
        self.iter().next().map(|(key, _)| key)
    }

    pub(crate) fn keys(&self) -> Vec<RowKey> {
        self.iter().map(|(key, _)| key).collect()
    }
}

/// Whether a row of the child refers to the parent with this row key or index entry.
pub(super) fn refers_to(link: &Link, key: &RowKey, values: &[Value], parent_key: &[u8]) -> bool {
    match link.parent_rowid(values) {
        Some(id) => RowKey::int_bytes(id) == parent_key,
        None => link.key_of_parent(&link.child_values(key, values)).as_deref() == Some(parent_key),
    }
}

/// The key of `link`, bound to the parent that it had in `former`. The child's schema may have changed since.
fn with_former_parent(link: &Link, former: &Link) -> Link {
    debug_assert_eq!(link.child.id, former.child.id);
    let key = ForeignKey { references: former.key.references.clone(), ..link.key.clone() };
    Link::new(link.child.clone(), &key, former.parent.clone())
}

impl Batch<'_> {
    /// The first `most` children of a parent with these values.
    pub(crate) fn children(&self, link: &Link, parent: &[Value], most: usize) -> Result<Children, StoreError> {
        let mut found = Children::default();
        let Some(parent_key) = link.parent_key(parent) else { return Ok(found) };
        let mut values = Vec::new();
        let mut take = |key: RowKey, record: &[u8]| {
            self.decode_child(link, record, &mut values)?;
            if refers_to(link, &key, &values, &parent_key) {
                found.push(&key, Some(record));
            }
            Ok(if found.len() < most { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
        };
        match (&link.children, link.in_child(parent).and_then(|values| link.child_key(&values))) {
            (None, _) => _ = self.for_each_record(link, take)?,
            (Some(_), None) => {}
            (Some(Lookup::RowId), Some(key)) => _ = self.with_record(link, RowKey(key), take)?,
            (Some(Lookup::Index(index, _)), Some(prefix)) => {
                let prefix = keys::entry(link.child.id, *index, &prefix);
                self.for_each_pair(prefix.clone(), &keys::end(&prefix), most.min(PAGE_ROWS), |place, value| {
                    self.with_record_of_entry(link, place, value, &mut take)
                })?;
            }
        }
        Ok(found)
    }

    /// Whether this row of the child exists, and has no parent.
    pub(super) fn is_stored_orphan(&self, link: &Link, key: &RowKey) -> Result<bool, StoreError> {
        self.row_values(&link.child, key)?.map_or(Ok(false), |values| self.is_orphan(link, key, &values))
    }

    /// The first orphan among the children of the row that had these values in the `former` parent.
    pub(super) fn first_orphan_of(
        &self,
        link: &Link,
        former: &Link,
        parent: &[Value],
    ) -> Result<Option<RowKey>, StoreError> {
        for (key, _) in self.children(&with_former_parent(link, former), parent, usize::MAX)?.iter() {
            if self.is_stored_orphan(link, &key)? {
                return Ok(Some(key));
            }
        }
        Ok(None)
    }

    /// The first orphan that had a parent in the `former` table.
    pub(super) fn first_new_orphan(&self, link: &Link, former: &Link) -> Result<Option<RowKey>, StoreError> {
        // Most keys have no orphan at all, which their index shows quickly.
        if former.parents.is_none() || self.first_orphan(link)?.is_none() {
            return Ok(None);
        }
        let former = with_former_parent(link, former);
        self.for_each_child(link, |key, values| {
            let is_new = self.is_orphan(link, &key, values)? && !self.is_orphan(&former, &key, values)?;
            Ok(if is_new { ControlFlow::Break(key) } else { ControlFlow::Continue(()) })
        })
    }

    /// The first row of the child that has no parent.
    pub(super) fn first_orphan(&self, link: &Link) -> Result<Option<RowKey>, StoreError> {
        let Some(Lookup::Index(index, _)) = link.children.as_ref().filter(|_| link.index_tells_parent()) else {
            return self.for_each_child(link, |key, values| {
                Ok(if self.is_orphan(link, &key, values)? {
                    ControlFlow::Break(key)
                } else {
                    ControlFlow::Continue(())
                })
            });
        };
        // One child stands for all with the same values, so a small parent is quick to check, however many there are.
        let mut from = keys::index(link.child.id, *index);
        let end = keys::end_of_part(&from);
        let mut values = Vec::new();
        while let Some((place, Some(value))) = self.range(&from, &end, 1, STEP_BYTES)?.last() {
            let read = |key, record: &[u8]| self.decode_child(link, record, &mut values).map(|()| key);
            let key = self.with_record_of_entry(link, place, value, read)?;
            if self.is_orphan(link, &key, &values)? {
                return Ok(Some(key));
            }
            let prefix = link.child_key(&link.child_values(&key, &values)).unwrap_or_default();
            from = keys::end(&keys::entry(link.child.id, *index, &prefix)).max([place, &[0]].concat());
        }
        Ok(None)
    }

    /// Calls `each` for the rows of the child, until it breaks off with a result. Only the values of the key are sure to be
    /// there.
    pub(crate) fn for_each_child<T>(
        &self,
        link: &Link,
        mut each: impl FnMut(RowKey, &[Value]) -> Result<ControlFlow<T>, StoreError>,
    ) -> Result<Option<T>, StoreError> {
        let mut values = Vec::new();
        self.for_each_record(link, |key, record| {
            self.decode_child(link, record, &mut values)?;
            each(key, &values)
        })
    }

    fn decode_child(&self, link: &Link, record: &[u8], values: &mut Vec<Value>) -> Result<(), StoreError> {
        let is_in_key = |place| link.child_places().any(|own| own == Some(place));
        decode_row(self.file(), &link.child, record, values, is_in_key).map(drop)
    }

    /// Calls `read` with the record of a row of the child, if that exists. It must not read the batch.
    fn with_record<T>(
        &self,
        link: &Link,
        key: RowKey,
        read: impl FnMut(RowKey, &[u8]) -> Result<T, StoreError>,
    ) -> Result<Option<T>, StoreError> {
        let read = RefCell::new(read);
        self.look(&keys::row(link.child.id, &key), |record| read.borrow_mut()(key.clone(), record))
    }

    /// The same for the row of an entry in one of its indexes.
    fn with_record_of_entry<T>(
        &self,
        link: &Link,
        place: &[u8],
        value: &[u8],
        read: impl FnMut(RowKey, &[u8]) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let damaged = || StoreError::damaged(self.file(), "an entry of an index has no row");
        self.with_record(link, row_of(place.into(), value).ok_or_else(damaged)?, read)?.ok_or_else(damaged)
    }

    fn for_each_record<T>(
        &self,
        link: &Link,
        mut each: impl FnMut(RowKey, &[u8]) -> Result<ControlFlow<T>, StoreError>,
    ) -> Result<Option<T>, StoreError> {
        let prefix = keys::rows(link.child.id);
        self.for_each_pair(prefix.clone(), &keys::end(&prefix), PAGE_ROWS, |place, record| {
            each(keys::row_key(place), record)
        })
    }

    fn for_each_pair<T>(
        &self,
        mut from: Vec<u8>,
        to: &[u8],
        page: usize,
        mut each: impl FnMut(&[u8], &[u8]) -> Result<ControlFlow<T>, StoreError>,
    ) -> Result<Option<T>, StoreError> {
        loop {
            let pairs = self.range(&from, to, page, STEP_BYTES)?;
            for (place, value) in pairs.pairs() {
                if let ControlFlow::Break(result) = each(place, value)? {
                    return Ok(Some(result));
                }
            }
            let may_have_more = pairs.len() == page || pairs.bytes() >= STEP_BYTES;
            let Some((last, _)) = pairs.last().filter(|_| may_have_more) else { return Ok(None) };
            from = [last, &[0]].concat();
        }
    }
}

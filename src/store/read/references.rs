//! What a view tells about foreign keys, numbered columns and the order of indexes.

use std::ops::ControlFlow;
use std::sync::Arc;

use super::view::View;
use crate::StoreError;
use crate::tables::{Batch, ExistingKeyCache, Links, decode, keys, row_of};
use ddb_model::{Entry, ForeignKey, Index, Link, RowKey, Table, Value};

impl View {
    /// A key of `child`, bound to its parent even if the reader may not read that.
    pub fn link(&self, child: &Arc<Table>, key: &ForeignKey) -> Link {
        let mut alike = self.named_ignoring_case(&key.table);
        alike.sort_by_key(|table| table.name != key.table);
        Link::new(child.clone(), key, alike.into_iter().next().filter(|parent| parent.view().is_none()))
    }

    /// Whether a table has foreign keys, or any table has one to its name.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn has_keys(&self, table: &Table) -> Result<bool, StoreError> {
        Ok(table.foreign_keys().any(|key| key.is_enforced)
            || self.snapshot().look(&keys::referrers(&table.name), |_| Ok(()))?.is_some())
    }

    /// The enforced keys from and to a table.
    pub(crate) fn links(&self, table: &Arc<Table>) -> Result<Arc<Links>, StoreError> {
        match self.snapshot().summary.links.get(table) {
            Some(links) => Ok(links),
            None => self.with_executor(&table.name, 0, |executor| executor.bind_keys(table)),
        }
    }

    /// Whether a change of this column may concern the children of a table. `None` stands for the row id.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn concerns_children(&self, table: &Arc<Table>, place: Option<usize>) -> Result<bool, StoreError> {
        let Some(place) = place else { return Ok(true) };
        let may_change = |referenced: &usize| *referenced == place || table.generated(*referenced).is_some();
        Ok(self.links(table)?.referenced.iter().any(may_change))
    }

    /// Calls `each` for every row of the child, with whether it is without its parent, until it breaks off.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn check_children<T>(
        &self,
        link: &Link,
        mut each: impl FnMut(RowKey, bool) -> ControlFlow<T>,
    ) -> Result<Option<T>, StoreError> {
        let mut known = ExistingKeyCache::default();
        let batch = Batch::new(self.snapshot(), &mut known, 0);
        batch.for_each_child(link, |key, values| {
            batch.is_orphan(link, &key, values).map(|is_orphan| each(key, is_orphan))
        })
    }

    /// Whether a row of the child, with these values, is without its parent.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn is_orphan(&self, link: &Link, key: &RowKey, values: &[Value]) -> Result<bool, StoreError> {
        Batch::new(self.snapshot(), &mut ExistingKeyCache::default(), 0).is_orphan(link, key, values)
    }

    /// The enforced keys that refer to a table.
    pub fn links_to(&self, table: &Arc<Table>) -> Result<Vec<Arc<Link>>, StoreError> {
        Ok(self.links(table)?.children.clone())
    }

    /// The first `most` rows that refer to the parent with this key.
    pub fn children_of(&self, link: &Link, key: &RowKey, most: usize) -> Result<Vec<RowKey>, StoreError> {
        let Some(parent) = &link.parent else { return Ok(Vec::new()) };
        let mut known = ExistingKeyCache::default();
        let batch = Batch::new(self.snapshot(), &mut known, 0);
        let Some(values) = batch.row_values(parent, key)? else { return Ok(Vec::new()) };
        Ok(batch.children(link, &link.parent_values(key, &values), most)?.keys())
    }

    /// The row that has this entry of a unique index.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn holder(&self, table: &Table, index: &Index, entry: &Entry) -> Result<Option<RowKey>, StoreError> {
        let place = keys::entry(table.id, index.id, &entry.key);
        Ok(self.snapshot().look(&place, |value| Ok(row_of(place.clone(), value)))?.flatten())
    }

    /// Whether an index has had a text that is too long to be in order.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn has_long_values(&self, table: &Table, index: &Index) -> Result<bool, StoreError> {
        Ok(self.snapshot().look(&keys::long_values(table.id, index.id), |_| Ok(()))?.is_some())
    }

    /// The highest value that the numbered column of a table has had, or else its highest deleted row id; 0 without any.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn last_number(&self, table: &Table) -> Result<i64, StoreError> {
        let key = if table.auto_column().is_some() { keys::last_number(table.id) } else { keys::deleted_id(table.id) };
        Ok(self.snapshot().look(&key, |record| decode(self.snapshot().file(), record))?.unwrap_or(0))
    }

    /// The highest row id of a table that was deleted or reserved; 0 without any.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn last_deleted_id(&self, table: &Table) -> Result<i64, StoreError> {
        Ok(self
            .snapshot()
            .look(&keys::deleted_id(table.id), |record| decode(self.snapshot().file(), record))?
            .unwrap_or(0))
    }
}

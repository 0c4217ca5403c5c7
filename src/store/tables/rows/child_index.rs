//! Temporary indexes for foreign keys that no stored index serves, because the parent has another type or ignores case.
//!
//! They last for one write or draft, which then does not scan the child for each parent. They only yield candidates,
//! which are read and compared in the order of their keys. So the result is that of a scan.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::Arc;

use super::children::{Children, refers_to};
use crate::error::StoreError;
use crate::tables::apply::WriteExecutor;
use crate::tables::batch::Batch;
use ddb_model::{Link, RowKey, Table, Value};

/// The most memory of an index, and what an entry takes besides its row key. Larger children are scanned.
const MAX_BYTES: usize = 64 << 20;
const ENTRY_BYTES: usize = 56;

/// The temporary indexes of a write.
#[derive(Default)]
pub(crate) struct ChildIndexes {
    /// The keys that were followed. Each gets its index when it is followed again.
    indexes: Vec<(Arc<Link>, Option<ChildIndex>)>,
    /// The ids of the tables with foreign keys whose rows have changed.
    changed: BTreeSet<u32>,
}

#[derive(Default)]
struct ChildIndex {
    /// The hash of a parent's key, and a row that refers to it or did so.
    entries: BTreeSet<(u64, RowKey)>,
    bytes: usize,
    /// The rows that were written since the last lookup.
    dirty: Vec<RowKey>,
}

impl ChildIndexes {
    /// Records that a row is about to change.
    pub(super) fn note_row(&mut self, table: &Table, key: &RowKey) {
        if table.foreign_keys().next().is_some() {
            self.changed.insert(table.id);
            let own = self.indexes.iter_mut().filter(|(link, _)| link.child.id == table.id);
            own.filter_map(|(_, index)| index.as_mut()).for_each(|index| index.dirty.push(key.clone()));
        }
    }

    /// Drops the indexes that may lack rows which a rollback brings back.
    pub(crate) fn roll_back(&mut self) {
        self.indexes.retain(|(link, _)| !self.changed.contains(&link.child.id));
    }

    /// Drops all indexes, as keys are bound anew after a change of a schema.
    pub(crate) fn note_schema(&mut self) {
        self.indexes.clear();
    }
}

impl ChildIndex {
    /// Adds a row; breaks off if the index has become too large.
    fn add(&mut self, batch: &Batch<'_>, link: &Link, key: RowKey, values: &[Value]) -> ControlFlow<()> {
        if let Some(parent_key) = link.key_of_parent(&link.child_values(&key, values)) {
            self.bytes += ENTRY_BYTES + key.0.len();
            self.entries.insert((batch.snapshot.hash(&parent_key), key));
        }
        if self.bytes <= MAX_BYTES {
            return ControlFlow::Continue(());
        }
        self.entries.clear();
        ControlFlow::Break(())
    }

    fn children(
        &mut self,
        batch: &Batch<'_>,
        link: &Link,
        parent: &[Value],
        most: usize,
    ) -> Result<Children, StoreError> {
        for key in std::mem::take(&mut self.dirty) {
            if let Some(values) = batch.row_values(&link.child, &key)? {
                let _ = self.add(batch, link, key, &values);
            }
        }
        let Some(parent_key) = link.parent_key(parent).filter(|_| self.bytes <= MAX_BYTES) else {
            return batch.children(link, parent, most);
        };
        let (hash, mut found) = (batch.snapshot.hash(&parent_key), Children::default());
        for (_, key) in self.entries.range((hash, RowKey(Vec::new()))..).take_while(|(own, _)| *own == hash) {
            batch.consume_budget(1)?;
            let Some(values) = batch.row_values(&link.child, key)? else { continue };
            if refers_to(link, key, &values, &parent_key) {
                found.push(key, None);
            }
            if found.len() >= most {
                break;
            }
        }
        Ok(found)
    }
}

impl WriteExecutor<'_, '_> {
    /// The first `most` children of a parent with these values.
    pub(crate) fn children(&mut self, link: &Arc<Link>, parent: &[Value], most: usize) -> Result<Children, StoreError> {
        let (batch, indexes) = (&*self.batch, &mut self.catalog.child_indexes.indexes);
        match indexes.iter_mut().find(|(own, _)| Arc::ptr_eq(own, link)) {
            Some((_, Some(index))) => index.children(batch, link, parent, most),
            Some((_, unbuilt)) => {
                let mut index = ChildIndex::default();
                batch.for_each_child(link, |key, values| Ok(index.add(batch, link, key, values)))?;
                unbuilt.insert(index).children(batch, link, parent, most)
            }
            None => {
                indexes.extend(link.children.is_none().then(|| (link.clone(), None)));
                batch.children(link, parent, most)
            }
        }
    }
}

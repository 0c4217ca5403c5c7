//! The changed rows of one table, for a local cache that follows the store, such as a full-text index.

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::Records;
use crate::engine::{MemTableScan, Snapshot};
use crate::tables::{Logged, RowRecord, keys};
use crate::{StoreError, View};
use ddb_model::{RowKey, Table, Thresholds, Value};

/// A page ends once it has this many bytes of the table's rows, or of all records.
const PAGE_BYTES: usize = 1 << 20;
const MAX_SCANNED_BYTES: usize = 16 << 20;

/// A position in the history: after a revision, and after some parts of the next record.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct FeedPosition {
    revision: u64,
    parts: usize,
}

impl FeedPosition {
    /// The position after all changes up to a revision.
    pub fn after(revision: u64) -> FeedPosition {
        FeedPosition { revision, parts: 0 }
    }
}

/// The values of a row before and after its changes; `None` where it does not exist.
pub type RowImages = [Option<Vec<Value>>; 2];

/// The net changes of a table between two positions.
pub struct FeedPage {
    /// Where the next page begins.
    pub end: FeedPosition,
    rows: BTreeMap<RowKey, [Option<Vec<u8>>; 2]>,
}

impl FeedPage {
    /// The changed rows in key order.
    pub fn into_rows(self, table: &Table) -> impl Iterator<Item = Result<(RowKey, RowImages), StoreError>> {
        let decode = |record: Option<Vec<u8>>| {
            record.map(|record| RowRecord::read("the history", table, &record).map(|row| row.values)).transpose()
        };
        self.rows.into_iter().map(move |(key, [before, after])| Ok((key, [decode(before)?, decode(after)?])))
    }
}

impl View {
    /// The next changes of a table, up to this view's revision; `None` if the history does not have them.
    pub fn feed_page(&self, table: &Table, from: FeedPosition) -> Result<Option<FeedPage>, StoreError> {
        let mut page = FeedPage { end: FeedPosition::after(self.revision()), rows: BTreeMap::new() };
        if from == page.end || self.is_unchanged_since(table, from.revision) {
            return Ok(Some(page));
        } else if self.history().is_none_or(|history| from.revision < history.oldest) {
            return Ok(None);
        }
        let (mut records, file) = (Records::new(self.snapshot(), from.revision)?, self.snapshot().file());
        let (mut position, mut previous, mut bytes, mut scanned) =
            (FeedPosition::after(from.revision), from.revision, 0, 0);
        while let Some(record) = records.next()?.filter(|record| record.head.revision <= self.revision()) {
            if !record.head.is_continuation {
                position = FeedPosition::after(std::mem::replace(&mut previous, record.head.revision));
            }
            if bytes >= PAGE_BYTES.min(Thresholds::current().record_bytes) || scanned >= MAX_SCANNED_BYTES {
                page.end = position;
                break;
            }
            position.parts += 1;
            if position <= from {
                continue;
            }
            scanned += record.bytes.len();
            record.for_each(file, |change| {
                if let Logged::Row(row) = change
                    && row.table == table.id
                {
                    let images =
                        page.rows.entry(RowKey(row.key.into())).or_insert_with(|| [row.before.map(Vec::from), None]);
                    images[1] = row.after.map(Vec::from);
                    bytes += size_of_val(images) + images.iter().flatten().map(Vec::len).sum::<usize>();
                }
                Ok(())
            })?;
        }
        Ok(Some(page))
    }

    /// The keys of a table's rows that have changed after a revision; `None` if the history lacks them, or has more than `most`.
    pub fn keys_changed_since(
        &self,
        table: &Table,
        revision: u64,
        most: usize,
    ) -> Result<Option<BTreeSet<RowKey>>, StoreError> {
        let (mut position, mut keys) = (FeedPosition::after(revision), BTreeSet::new());
        while position < FeedPosition::after(self.revision()) {
            let Some(page) = self.feed_page(table, position)?.filter(|_| keys.len() <= most) else { return Ok(None) };
            position = page.end;
            keys.extend(page.rows.into_keys());
        }
        Ok(Some(keys))
    }

    /// Whether no commit after a revision has changed the rows of one of the latest tables. False if that is not known.
    pub fn is_unchanged_since(&self, table: &Table, revision: u64) -> bool {
        revision >= self.revision()
            || self.history().is_some() && self.snapshot().summary.last_change(table.id) <= revision
    }

    /// The keys of the rows that its drafts have written or deleted, perhaps repeated.
    pub fn drafted_keys(&self, table: &Table) -> impl Iterator<Item = RowKey> {
        let (Snapshot { draft, lower_draft, .. }, prefix) = (&**self.snapshot(), keys::rows(table.id));
        let scan = move |(changes, seq)| MemTableScan::new(changes, prefix.clone(), keys::end(&prefix), seq, false);
        draft.iter().chain(lower_draft).cloned().flat_map(scan).map(|(key, _)| keys::row_key(&key))
    }

    /// Its rows without the changes of drafts, and without a reader's limits.
    pub fn committed_rows(&self) -> View {
        View::new(Arc::new(Snapshot { draft: None, lower_draft: None, ..Snapshot::clone(self.snapshot()) }))
    }

    /// The current view of its store, without a reader's limits; `None` if the store is closed.
    pub fn latest(&self) -> Option<View> {
        self.snapshot().origin.store().map(|store| store.view())
    }

    /// A value that all views of its store share. `None` if that has another type.
    pub fn attachment<T: Any + Send + Sync>(&self, create: impl FnOnce() -> T) -> Option<Arc<T>> {
        self.snapshot().origin.attachment.get_or_init(|| Arc::new(create())).clone().downcast().ok()
    }
}

//! Lets a change by filter get by with little disk space: its batches use the pages that earlier ones have freed.
//!
//! That takes a checkpoint, and a newer view, because a view keeps all its pages. Rows that were inserted after the
//! first view must still not be changed.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use super::BulkChange;
use crate::jobs::trim_to_room;
use crate::search::{AccessPath, Rows};
use ddb_model::{Condition, Failure, MAX_OPERATIONS, RowKey, Thresholds};
use ddb_store::{Examined, View};

/// With the longest row ids, so many take about 50 MiB.
const MAX_LISTED_ROWS: usize = 50_000;

/// Deleting a row rewrites up to one page of its table and one of each index.
const PAGE_BYTES: u64 = 4 << 10;
/// The part of the room for deletions that one batch may take, as a divisor. Old pages stay in use for two more
/// checkpoints, and a follower may write several batches in one.
const BATCH_SHARE: u64 = 8;
const MIN_BATCH_ROWS: u64 = 16;

/// How the rows of the first view are told from later ones.
pub(super) enum Selection {
    /// The change still reads that view.
    FirstView,
    /// The same, and the remaining rows were too many to list.
    Unlisted,
    /// The access path is a list of the remaining rows.
    Listed,
    /// Rows that others have written after this revision are skipped, since an update looks like an insert.
    UpTo { revision: u64, has_skipped: Arc<AtomicBool> },
}

impl Selection {
    pub(super) fn warning(&self) -> Option<String> {
        let warning = "matching rows that were written during the deletion were kept; run it again to delete them";
        matches!(self, Selection::UpTo { has_skipped, .. } if has_skipped.load(Relaxed)).then(|| warning.into())
    }
}

impl BulkChange {
    /// The space left for it, if it deletes rows from disks that are full or nearly so.
    fn deletion_room(&self) -> Option<u64> {
        self.writer.session.group().deletion_room().filter(|_| self.is_deletion() && !self.dry_run)
    }

    /// The most rows of the next batch.
    pub(super) fn batch_rows(&self) -> usize {
        let usual = MAX_OPERATIONS.min(Thresholds::current().batch_rows);
        let row_bytes = PAGE_BYTES * (1 + self.table.indexes.len() as u64);
        self.deletion_room()
            .map_or(usual, |room| usual.min((room / BATCH_SHARE / row_bytes).max(MIN_BATCH_ROWS) as usize))
    }

    /// Frees the pages of the batches up to `after`, if the disks need them.
    #[crate::boxed]
    pub(super) async fn reuse_disk_space(&mut self, after: Option<&RowKey>) -> Result<(), Failure> {
        let group = self.writer.session.group();
        let is_short = self.deletion_room().is_some();
        if is_short {
            trim_to_room(group).await;
        }
        if self.dry_run || !group.flush_if_disk_tight().await && !is_short {
            return Ok(());
        }
        if matches!(self.selection, Selection::FirstView) {
            self.selection = self.list_remaining_rows(after).await?;
        }
        if matches!(self.selection, Selection::Unlisted) {
            if !is_short {
                return Ok(());
            }
            self.selection = Selection::UpTo { revision: self.view.revision(), has_skipped: Arc::default() };
        }
        let view = self.writer.session.read_latest(self.writer.deadline()).await?;
        if self.has_same_table(&view) {
            self.view = view;
        }
        Ok(())
    }

    async fn list_remaining_rows(&mut self, after: Option<&RowKey>) -> Result<Selection, Failure> {
        let Ok((ids, true)) = self.find_ids(after, MAX_LISTED_ROWS).await else { return Ok(Selection::Unlisted) };
        let keys = ids.into_iter().map(|id| RowKey::new(&self.table, &id)).collect::<Result<_, _>>()?;
        self.path = AccessPath::Keys { index: None, keys };
        Ok(Selection::Listed)
    }

    /// Whether a later view has the table with the same schema, and none of its rows has moved to another shard.
    fn has_same_table(&self, later: &View) -> bool {
        let placement = |view: &View| view.shard().map(|local| local.map.placement(&self.table.name).clone());
        later.schema_for_write(&self.table.name).is_some_and(|table| Arc::ptr_eq(table, &self.table))
            && placement(later) == placement(&self.view)
    }

    /// Leaves out the rows that `Selection::UpTo` skips. The change's own triggers and actions may have updated others.
    pub(super) fn without_later_rows(&self, rows: Rows) -> Rows {
        let Selection::UpTo { revision, ref has_skipped } = self.selection else { return rows };
        let has_skipped = has_skipped.clone();
        let own_revisions = self.own_revisions.clone();
        let conditions = self.conditions.clone();
        Box::new(rows.map(move |examined| {
            let Examined { rows, mut found } = examined?;
            let later = found
                .take_if(|(_, row)| row.revision > revision && own_revisions.binary_search(&row.revision).is_err());
            if later.is_some_and(|(_, row)| Condition::all_pass(&conditions, &row)) {
                has_skipped.store(true, Relaxed);
            }
            Ok(Examined { rows, found })
        }))
    }
}

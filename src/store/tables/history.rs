//! Changes of the history as a whole: its beginning, its limits, and the schemas of its rows.
//!
//! Records before its beginning stay in the file until a checkpoint removes them, and are never read.

use crate::model::{Applied, Effect, History, HistoryLimits, THIRD_EDITION, Table, is_hidden};

use super::apply::{Outcome, WriteExecutor};
use super::batch::Batch;
use super::catalog::Catalog;
use super::change_record::TableChange;
use super::keys;
use super::records::{encode, encode_table};
use crate::store::error::StoreError;

/// Makes the history begin after `revision`.
pub(super) fn begin_anew(catalog: &mut Catalog, batch: &mut Batch<'_>, revision: u64) -> Result<(), StoreError> {
    let limits = catalog.history.map(|history| history.limits).unwrap_or_default();
    put(catalog, batch, History { oldest: revision, limits })
}

fn put(catalog: &mut Catalog, batch: &mut Batch<'_>, history: History) -> Result<(), StoreError> {
    batch.put_aside(keys::history(), encode(batch.file(), &history)?);
    catalog.history = Some(history);
    Ok(())
}

/// Drops the changes up to `through`.
pub(super) fn trim(catalog: &mut Catalog, batch: &mut Batch<'_>, through: u64) -> Result<Outcome, StoreError> {
    let revision = catalog.counters.revision;
    if let Some(history) = catalog.history {
        let oldest = history.oldest.max(through.min(revision));
        put(catalog, batch, History { oldest, ..history })?;
    }
    Ok(Ok(Applied { revision, effect: Effect::Built }))
}

/// Sets the limits of the history, which the leader enforces.
pub(super) fn limit(
    catalog: &mut Catalog,
    batch: &mut Batch<'_>,
    limits: HistoryLimits,
) -> Result<Outcome, StoreError> {
    if let Some(history) = catalog.history {
        put(catalog, batch, History { limits, ..history })?;
    }
    Ok(Ok(Applied { revision: catalog.counters.revision, effect: Effect::Built }))
}

impl WriteExecutor<'_, '_> {
    /// Records a change of a table, and keeps its previous schema `before` for earlier changes.
    pub(super) fn log_table(
        &mut self,
        before: Option<&Table>,
        table: &Table,
        change: TableChange,
    ) -> Result<(), StoreError> {
        if !self.catalog.log.is_on() || is_hidden(&table.name) {
            return Ok(());
        }
        let file = self.batch.file();
        let key = keys::schema(table.id, self.revision);
        // Of several changes in one transaction, the first has the schema of the revision before. Edition 2 kept that of
        // the last.
        let is_kept = self.catalog.edition >= THIRD_EDITION && self.batch.look(&key, |_| Ok(()))?.is_some();
        if let Some(before) = before.filter(|_| !is_kept) {
            self.batch.put_aside(key, encode_table(file, before)?);
        }
        self.catalog.log.table(table.id, change, &encode_table(file, table)?);
        Ok(())
    }
}

//! Changes of the history as a whole: its beginning, its limits, and the schemas of its rows.
//!
//! Records before its beginning stay in the file until a checkpoint removes them, and are never read.

use ddb_model::{
    Applied, EXACT_BY_DEFAULT, Effect, History, HistoryLimits, MAIN, Need, Principal, RowKey, Table, TableRight,
    WriteCost, is_hidden,
};

use super::change_record::TableChange;
use crate::error::StoreError;
use crate::history::{Stamp, Timeline, last_record};
use crate::tables::apply::{Outcome, WriteExecutor};
use crate::tables::batch::Batch;
use crate::tables::catalog::Catalog;
use crate::tables::keys;
use crate::tables::records::{decode, encode, encode_table};

/// Clocks that agree may differ by this much, so a smaller step back is no break in the timeline.
const MAX_STEP_BACK_MS: u64 = 1_000;

/// The most breaks that are kept: the latest ones.
const MAX_BREAKS: usize = 256;

/// Makes the history begin after `revision`.
pub(crate) fn begin_anew(catalog: &mut Catalog, batch: &mut Batch<'_>, revision: u64) -> Result<(), StoreError> {
    let limits = catalog.history.map(|history| history.limits).unwrap_or_default();
    let now_ms = catalog.counters.now_ms;
    change_timeline(catalog, batch, |timeline| {
        *timeline = Timeline { since_ms: Some(now_ms), stamp_ms: Some(now_ms), breaks: Vec::new() };
    })?;
    put(catalog, batch, History { oldest: revision, limits })
}

fn change_timeline(
    catalog: &Catalog,
    batch: &mut Batch<'_>,
    change: impl FnOnce(&mut Timeline),
) -> Result<(), StoreError> {
    if !catalog.edition.keeps_timeline() {
        return Ok(());
    }
    let file = batch.file();
    let mut timeline = batch.look(&keys::timeline(), |record| decode(file, record))?.unwrap_or_default();
    change(&mut timeline);
    batch.put_aside(keys::timeline(), encode(file, &timeline)?);
    Ok(())
}

/// Begins the timeline of a history without one, which is complete from now on at the latest.
pub(crate) fn begin_timeline(catalog: &Catalog, batch: &mut Batch<'_>) -> Result<(), StoreError> {
    change_timeline(catalog, batch, |timeline| timeline.since_ms = timeline.since_ms.or(Some(catalog.counters.now_ms)))
}

/// Notes it if the time of the next write, `at_ms`, is well before that of the last one.
pub(crate) fn note_time(catalog: &Catalog, batch: &mut Batch<'_>, at_ms: u64) -> Result<(), StoreError> {
    if catalog.counters.now_ms.saturating_sub(at_ms) <= MAX_STEP_BACK_MS {
        return Ok(());
    }
    change_timeline(catalog, batch, |timeline| {
        timeline.breaks.push(catalog.counters.revision);
        timeline.breaks.dedup();
        timeline.breaks.drain(..timeline.breaks.len().saturating_sub(MAX_BREAKS));
    })
}

fn put(catalog: &mut Catalog, batch: &mut Batch<'_>, history: History) -> Result<(), StoreError> {
    batch.put_aside(keys::history(), encode(batch.file(), &history)?);
    if catalog.history.replace(history).is_some_and(|before| before.oldest < history.oldest) {
        let revision = catalog.counters.revision;
        WriteExecutor { catalog, batch, revision }.purge_through(history.oldest, |_| true)?;
    }
    Ok(())
}

/// Drops the changes up to `through`.
pub(crate) fn trim(catalog: &mut Catalog, batch: &mut Batch<'_>, through: u64) -> Result<Outcome, StoreError> {
    let revision = catalog.counters.revision;
    if let Some(history) = catalog.history {
        let oldest = history.oldest.max(through.min(revision));
        let last = last_record(batch.snapshot, history.oldest..oldest, |_, _| true)?;
        change_timeline(catalog, batch, |timeline| {
            timeline.breaks.retain(|revision| *revision > oldest);
            if let Some(Stamp { at_ms, .. }) = last {
                (timeline.since_ms, timeline.stamp_ms) = (Some(at_ms.min(catalog.counters.now_ms)), Some(at_ms));
            }
        })?;
        put(catalog, batch, History { oldest, ..history })?;
    }
    Ok(Ok(Applied { revision, effect: Effect::Built }))
}

/// Sets the limits of the history, which the leader enforces.
pub(crate) fn limit(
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
    /// Records who may read a table that is being dropped. Rights go by name, and may later be meant for another table.
    pub(crate) fn log_readers(&mut self, table: &Table) {
        if !self.catalog.edition.records_readers() || !self.logs(table) {
            return;
        }
        let (access, need) = (&self.catalog.access, Need::Table(TableRight::Read, &table.name));
        let readers = access.users.keys().filter(|user| access.allows(&Principal::User(user.to_string()), need));
        let readers = readers.map(String::as_str).collect::<Vec<_>>().join("\n");
        self.catalog.log.table(table.id, TableChange::Readers, readers.as_bytes());
    }

    /// Records that a view is created or dropped. Other shards only have copies of the views in main.
    pub(crate) fn log_view(&mut self, view: &Table, change: TableChange) -> Result<(), StoreError> {
        let is_original = self.catalog.shard.as_ref().is_none_or(|local| local.id == MAIN);
        let is_shown = !is_hidden(&view.name) && view.name != EXACT_BY_DEFAULT;
        if self.catalog.edition.records_views() && self.catalog.log.is_on() && is_original && is_shown {
            let schema = encode_table(self.batch.file(), view)?;
            self.catalog.meter.write += WriteCost::change(0, Some(schema.len()));
            self.catalog.log.table(view.id, change, &schema);
        }
        Ok(())
    }

    /// Records a step that builds the index with this name, or checks rows, so that its revision leads to its migration.
    pub(crate) fn log_build_step(&mut self, table: &str, index: &str) {
        let table =
            self.table(table).ok().filter(|table| self.catalog.edition.records_build_steps() && table.is_exact());
        if let Some(table) = table {
            self.catalog.log.table(table.id, TableChange::BuildStep, index.as_bytes());
        }
    }

    /// Records that an update has changed the id of a row, so that an undo treats both ids alike.
    pub(crate) fn log_key_change(&mut self, table: &Table, from: &RowKey, to: &RowKey) {
        if self.catalog.edition.records_key_changes() && self.logs(table) {
            self.catalog.meter.write += WriteCost::change(0, Some(from.0.len() + to.0.len()));
            self.catalog.log.key_change(table.id, &from.0, &to.0);
        }
    }

    /// Records a change of a table, and keeps its previous schema `before` for earlier changes.
    pub(crate) fn log_table(
        &mut self,
        before: Option<&Table>,
        table: &Table,
        change: TableChange,
    ) -> Result<(), StoreError> {
        if !self.logs(table) {
            return Ok(());
        }
        let file = self.batch.file();
        let key = keys::schema(table.id, self.revision);
        // Of several changes in one transaction, the first has the schema of the revision before.
        let is_kept = self.catalog.edition.keeps_first_schema() && self.batch.look(&key, |_| Ok(()))?.is_some();
        if let Some(before) = before.filter(|_| !is_kept) {
            self.batch.put_aside(key, encode_table(file, before)?);
        }
        let schema = encode_table(file, table)?;
        self.catalog.meter.write += WriteCost::change(0, Some(schema.len()));
        self.catalog.log.table(table.id, change, &schema);
        Ok(())
    }
}

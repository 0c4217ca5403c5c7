//! Sizes the batches of bulk changes by their cost, and by the actions of their foreign keys.
//!
//! The input tells neither, so a batch that may be costly is tried on a view before it is proposed.

use std::sync::Arc;

use crate::tables::apply::{ApplyError, WriteExecutor};
use crate::tables::batch::Batch;
use crate::tables::catalog::Catalog;
use crate::tables::existing_keys::ExistingKeyCache;
use crate::{StoreError, View};
use ddb_model::{
    Action, MAX_OPERATIONS, MAX_SCRIPT_ROWS, MAX_TRANSACTION_BYTES, Precondition, Reason, Table, Thresholds, Write,
    WriteCost, WriteLimits,
};

/// The memory at which a batch ends.
const BATCH_MEMORY: u64 = 12 << 20;

/// Whether a batch of this cost should take no more rows. The pages of a batch are only free several checkpoints later.
pub(crate) fn fills_batch(cost: WriteCost, limits: WriteLimits) -> bool {
    cost.memory() > BATCH_MEMORY || cost.disk() > limits.disk / 8 || has_too_many_keys(cost.keys, limits)
}

/// Whether a batch would be near the limit if its keys were scattered.
fn has_too_many_keys(keys: u64, limits: WriteLimits) -> bool {
    keys * WriteCost::KEY_BYTES > limits.disk / 2
}

/// The progress of a batch that is being tried.
#[derive(Clone, Copy, Default)]
pub(super) struct Trial {
    /// The rows of the batch itself.
    rows: usize,
    action_rows: usize,
    action_bytes: usize,
    is_cut: bool,
}

impl Trial {
    fn add_actions(&mut self, rows: usize, bytes: usize) {
        self.action_rows += rows;
        self.action_bytes += bytes;
    }

    fn is_full(&self) -> bool {
        self.action_rows >= MAX_SCRIPT_ROWS.min(Thresholds::current().batch_rows)
            || self.action_bytes >= MAX_TRANSACTION_BYTES
    }
}

/// What can be done about some expired rows.
#[derive(Default)]
pub struct ExpiryPlan {
    /// The ids of the rows for the next write.
    pub deletable: Vec<String>,
    /// The ids of rows whose actions exceed the limit of a write.
    pub oversized: Vec<String>,
}

impl WriteExecutor<'_, '_> {
    /// Ends a trial before its next row, if the batch is full and would be accepted without the remaining rows.
    pub(super) fn advance_trial(&mut self) -> Result<(), ApplyError> {
        let Some(mut trial) = self.catalog.key_work.trial else { return Ok(()) };
        trial.add_actions(self.catalog.key_work.rows, self.catalog.key_work.bytes);
        trial.is_cut = (trial.is_full() || self.is_batch_full()) && self.keys_hold()?;
        trial.rows += usize::from(!trial.is_cut);
        self.catalog.key_work.trial = Some(trial);
        // Any refusal stops the write.
        if trial.is_cut { Err(Reason::ReadChanged {}.into()) } else { Ok(()) }
    }

    fn is_batch_full(&self) -> bool {
        fills_batch(self.catalog.meter.write, self.batch.snapshot.write_limits)
    }

    /// Whether the pending checks pass. Those that do are not made again.
    fn keys_hold(&mut self) -> Result<bool, StoreError> {
        while let Some(check) = self.catalog.key_work.checks.last().cloned() {
            match self.check_key(&check) {
                Ok(()) => _ = self.catalog.key_work.checks.pop(),
                Err(ApplyError::Rejected(_)) => return Ok(false),
                Err(ApplyError::Fatal(error)) => return Err(error),
            }
        }
        Ok(true)
    }
}

impl View {
    /// Whether deleting, or else updating, a row of a table may change other rows.
    pub fn has_actions(&self, table: &Arc<Table>, is_deletion: bool) -> Result<bool, StoreError> {
        let links = self.links(table)?;
        Ok(links.children.iter().any(|link| !matches!(link.action(is_deletion), Action::NoAction | Action::Restrict)))
    }

    /// What this node expects that a write may cost.
    pub fn write_limits(&self) -> WriteLimits {
        self.snapshot().write_limits
    }

    /// Whether a batch of the usual size may cost too much for a table, apart from actions.
    pub fn has_costly_batches(&self, table: &Table) -> bool {
        // A row may leave a tombstone, and each of its index entries may move.
        let (keys, limits) = (MAX_OPERATIONS * 2 * (1 + table.indexes.len()), self.write_limits());
        table.amplifies_writes() || limits.disk < 2 * BATCH_MEMORY || has_too_many_keys(keys as u64, limits)
    }

    /// After how many rows a batch of a bulk change or an import should end; `None` to propose it whole.
    pub fn batch_limit(&self, table: &str, write: &Write, now_ms: u64) -> Result<Option<usize>, StoreError> {
        self.with_executor(table, now_ms, |executor| {
            executor.catalog.key_work.trial = Some(Trial::default());
            if let Err(ApplyError::Fatal(error)) = executor.execute(write) {
                return Err(error);
            }
            Ok(executor.catalog.key_work.trial.filter(|trial| trial.is_cut).map(|trial| trial.rows))
        })
    }

    /// Tries to delete expired rows one by one, until their actions fill a batch.
    pub fn plan_expiry(&self, table: &str, row_ids: Vec<String>, now_ms: u64) -> Result<ExpiryPlan, StoreError> {
        self.with_executor(table, now_ms, |executor| {
            let (mut plan, mut trial) = (ExpiryPlan::default(), Trial::default());
            for row_id in row_ids {
                match executor.begin_row().and_then(|()| executor.delete(table, &row_id, Precondition::Always)) {
                    Ok(_) => {
                        plan.deletable.push(row_id);
                        trial.add_actions(executor.catalog.key_work.rows, executor.catalog.key_work.bytes);
                    }
                    Err(ApplyError::Rejected(refusal)) => match refusal.reason() {
                        reason if reason.is_over_budget() && !plan.deletable.is_empty() => break,
                        Reason::ActionsTooLarge { .. } | Reason::ExceedsMemory { .. } => plan.oversized.push(row_id),
                        _ => {}
                    },
                    Err(ApplyError::Fatal(error)) => return Err(error),
                }
                if trial.is_full() || executor.is_batch_full() {
                    break;
                }
            }
            Ok(plan)
        })
    }

    /// Runs writes to a table, and discards their changes.
    pub(crate) fn with_executor<T>(
        &self,
        table: &str,
        now_ms: u64,
        work: impl FnOnce(&mut WriteExecutor<'_, '_>) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let (mut catalog, mut known) = (Catalog::without_tables(self.snapshot())?, ExistingKeyCache::default());
        catalog.load_table(self.snapshot(), table)?;
        catalog.counters.now_ms = now_ms;
        let revision = catalog.next_revision();
        // The size of the change log also ends a batch.
        if catalog.history.is_some() {
            catalog.log.begin(revision, now_ms, revision);
        }
        let mut batch = Batch::new(self.snapshot(), &mut known, 0);
        work(&mut WriteExecutor { catalog: &mut catalog, batch: &mut batch, revision })
    }
}

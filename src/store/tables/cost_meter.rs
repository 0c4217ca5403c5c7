//! Counts what writes cost, and refuses those beyond their budget. Apply, drafts and trials all use it.
//!
//! A row is charged before it changes, so a refused write needs no more rollback than for a broken constraint.

use std::borrow::Cow;
use std::io;

use super::apply::{ApplyError, WriteExecutor};
use crate::StoreError;
use crate::engine::ChangeList;
use ddb_model::{Edition, Reason, Refusal, RowKey, Table, Value, WriteBudget, WriteCost, WriteLimits};

/// Changes of schemas up to this size need no budget, so that a table can be dropped from a full disk.
const FREE_BYTES: u64 = 1 << 20;

/// The costs of the current write, log entry and batch.
#[derive(Default)]
pub(crate) struct CostMeter {
    /// `None` for the log entries of editions before 5.
    budget: Option<WriteBudget>,
    /// The cost of the current write. A draft is one write.
    pub(crate) write: WriteCost,
    /// How many of its keys have been charged for the pages that they make a checkpoint copy.
    charged_keys: u64,
    /// The memory of the earlier writes in the entry, and in the batch.
    entry_memory: u64,
    batch_memory: u64,
    /// The memory at which this node abandons the batch. No result depends on it.
    max_batch_memory: Option<u64>,
    /// The disk cost of all writes that had a budget. It is replicated.
    pub(crate) disk_total: u64,
    /// Whether the current write is the last of its batch.
    pub(crate) is_last_write: bool,
}

impl CostMeter {
    /// A meter for writes that are only tried.
    pub(super) fn new(limits: WriteLimits, disk_total: u64) -> CostMeter {
        let budget = Some(WriteBudget { limits, entry_memory: u64::MAX, disk_window: u64::MAX });
        CostMeter { budget, disk_total, ..CostMeter::default() }
    }

    pub(crate) fn begin_batch(&mut self, max_memory: Option<u64>) {
        (self.batch_memory, self.max_batch_memory) = (0, max_memory);
    }

    pub(crate) fn begin_entry(&mut self, budget: Option<WriteBudget>) {
        (self.budget, self.entry_memory) = (budget, 0);
    }

    pub(super) fn limits(&self) -> Option<WriteLimits> {
        self.budget.map(|budget| budget.limits)
    }

    pub(crate) fn end_write(&mut self, edition: Edition) {
        let mut cost = std::mem::take(&mut self.write);
        // These are few: those of a single row, which cannot be rolled back, and that of a stored answer.
        let uncharged_keys = cost.keys - std::mem::take(&mut self.charged_keys);
        if edition.charges_copied_pages() {
            cost.pages += uncharged_keys * WriteCost::KEY_BYTES;
        }
        self.entry_memory += cost.memory();
        self.batch_memory += cost.memory();
        self.disk_total += self.budget.map_or(0, |_| cost.disk());
    }

    /// Whether the remaining writes of the entry have to be proposed again.
    pub(super) fn is_entry_full(&self) -> bool {
        self.budget.is_some_and(|budget| self.entry_memory > budget.entry_memory)
    }

    /// Fails if the batch would be too large for this node with a write of this cost.
    pub(crate) fn check_batch(&self, write: WriteCost) -> Result<(), StoreError> {
        if self.max_batch_memory.is_some_and(|max| self.batch_memory + write.memory() > max) {
            return Err(StoreError::io("a batch of writes", io::ErrorKind::OutOfMemory.into()));
        }
        Ok(())
    }

    /// Adds to the cost of the write, unless that would exceed its budget.
    pub(super) fn charge(&mut self, cost: WriteCost) -> Result<(), ApplyError> {
        let total = self.write + cost;
        if let Some(WriteBudget { limits, disk_window, .. }) = self.budget {
            limits.check(total)?;
            if total.disk() > disk_window.saturating_sub(self.disk_total) {
                return Err(Reason::Postponed {}.into());
            }
        }
        self.check_batch(total)?;
        self.write = total;
        Ok(())
    }

    /// As `charge`, for the pages that a checkpoint copies for so many of the write's keys.
    pub(super) fn charge_copies(&mut self, keys: u64, bytes: u64) -> Result<(), ApplyError> {
        self.charge(WriteCost { pages: bytes, ..WriteCost::default() })?;
        self.charged_keys += keys;
        Ok(())
    }

    /// Adds the cost of a prepared commit, if the budget allows it and no later write of the batch will be applied.
    pub(super) fn admit_prepared(&mut self, cost: WriteCost, copied_bytes: u64) -> bool {
        let ends_batch = self.is_last_write || self.budget.is_some_and(|budget| cost.memory() > budget.entry_memory);
        // Its memory is in use already.
        let limit = self.max_batch_memory.take();
        let is_admitted = ends_batch && self.charge(WriteCost { pages: cost.pages + copied_bytes, ..cost }).is_ok();
        if is_admitted && copied_bytes > 0 {
            self.charged_keys += cost.keys;
        }
        self.max_batch_memory = limit.filter(|_| !is_admitted);
        is_admitted
    }

    /// Checks the costs that were added without `charge`. The caller must be able to roll back.
    pub(super) fn check(&mut self) -> Result<(), ApplyError> {
        if self.write.memory() <= FREE_BYTES { Ok(()) } else { self.charge(WriteCost::default()) }
    }
}

/// The cost of changing these pairs.
pub(super) fn cost_of(changes: &ChangeList) -> WriteCost {
    let costs = changes.iter().map(|(key, value)| WriteCost::pair(key.len() + value.map_or(0, <[u8]>::len)));
    costs.fold(WriteCost::default(), |sum, cost| sum + cost)
}

/// The cost of returning a row in an answer. Only storing the answer takes disk space.
pub(super) fn answer_cost(values: &[Value]) -> WriteCost {
    WriteCost { pairs: values.iter().map(|value| WriteCost::pair(value.size()).pairs).sum(), ..WriteCost::default() }
}

impl WriteExecutor<'_, '_> {
    /// Computes generated columns. Without a budget it computes all, as edition 4 stored the row's size in its refusal.
    pub(super) fn with_generated<'v>(
        &self,
        table: &Table,
        key: &RowKey,
        values: &'v [Value],
    ) -> Result<Cow<'v, [Value]>, Refusal> {
        match self.catalog.meter.budget {
            Some(_) => table.with_generated(key, values),
            None => table.with_generated_up_to(key, values, usize::MAX),
        }
    }
}

//! How much memory and disk space the members have for writes, and the budget that follows from it.
//!
//! Every member must apply a write, so the least memory counts. It must also fit on each disk that is not full, and on those
//! of a majority. Only the window of that majority counts, so that a slow node delays nobody; `apply_window` protects the others.
//!
//! An entry takes its own space in the log before apply can refuse it. So the leader counts the bytes that it appends, takes
//! those since a node's report from that node's window, and appends no entry for which the rest is too small.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering::Relaxed;

use parking_lot::MutexGuard;
use serde::{Deserialize, Serialize};

use crate::Group;
use crate::group_state::GroupState;
use crate::members::node_of;
use ddb_config::Config;
use ddb_model::{DatabaseId, Thresholds, WriteBudget, WriteLimits};

/// The memory after which a log entry takes no further writes.
const ENTRY_MEMORY: u64 = 8 << 20;

/// A checkpoint is due once unwritten changes take this part of the disk room, as a divisor. One write may take the rest.
const UNWRITTEN_SHARE: u64 = 8;

/// The usual disk cost of a write for each of its bytes: its pages, and twice its record.
const DISK_COST_PER_BYTE: u64 = 3;

/// What a node reports about itself, in bytes.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct Capacity {
    /// Its `transaction_mb`.
    transaction_bytes: Option<u64>,
    /// Its memory for one write.
    write_bytes: Option<u64>,
    /// The disk space that it can spare for one write.
    disk_room: Option<u64>,
    /// The disk cost of all writes up to its last checkpoint, plus the room for the next one.
    disk_window: Option<u64>,
    /// The size of its keys and values, which a snapshot takes at least.
    pub(crate) data_bytes: Option<u64>,
    /// On the leader: the bytes of its entries that had been applied when it got this report.
    #[serde(skip)]
    logged_before: u64,
}

/// The last known capacity of each node, and the budget for them.
#[derive(Default)]
pub(crate) struct Capacities {
    nodes: BTreeMap<u64, Capacity>,
    /// Its window also covers the `logged` bytes.
    budget: Option<WriteBudget>,
    /// The bytes of all entries that this node has appended as the leader, and of those that are not applied yet.
    logged: u64,
    in_flight: u64,
}

/// The bytes of an entry, from before it is appended until it is applied.
pub(crate) struct LogSpace<'a> {
    core: &'a GroupState,
    bytes: u64,
}

impl Drop for LogSpace<'_> {
    fn drop(&mut self) {
        self.core.capacities().in_flight -= self.bytes;
    }
}

impl Capacities {
    fn applied_log_bytes(&self) -> u64 {
        self.logged - self.in_flight
    }

    /// The highest value that node `own` and a majority of each set of voters reach.
    fn of_majority(&self, own: u64, voters: &[BTreeSet<u64>], field: impl Fn(&Capacity) -> Option<u64>) -> u64 {
        let value = |node: &u64| self.nodes.get(node).and_then(&field).unwrap_or(u64::MAX);
        voters.iter().filter_map(|voters| reached_by_majority(voters.iter().map(value))).fold(value(&own), u64::min)
    }
}

/// The highest value that more than half of these reach.
pub(crate) fn reached_by_majority(values: impl Iterator<Item = u64>) -> Option<u64> {
    let mut values: Vec<u64> = values.collect();
    values.sort_unstable();
    values.get(values.len().saturating_sub(1) / 2).copied()
}

impl GroupState {
    fn capacities(&self) -> MutexGuard<'_, Capacities> {
        self.capacities.lock()
    }

    pub(crate) fn capacity_of(&self, node: u64) -> Capacity {
        self.capacities().nodes.get(&node).copied().unwrap_or_default()
    }

    pub(crate) fn record_capacity(&self, node: u64, capacity: Capacity) {
        let mut all = self.capacities();
        let logged_before = all.applied_log_bytes();
        all.nodes.insert(node, Capacity { logged_before, ..capacity });
    }

    /// The budget of the next log entry. There is none until the store has the edition of its directory, or the oldest.
    pub(crate) fn budget(&self) -> Option<WriteBudget> {
        (!self.needs_raise() && !self.lags_behind_edition()).then(|| self.capacities().budget)?
    }

    /// The same for an entry of this database, whose store compares the window only with its own writes.
    pub(crate) fn budget_of(&self, database: DatabaseId) -> Option<WriteBudget> {
        let budget = self.budget()?;
        let ((durable, pending), logged) = (self.stores.disk_cost(), self.capacities().logged);
        // No node can checkpoint within an entry, so all its writes together get the limit of one.
        let window =
            budget.disk_window.saturating_sub(logged).min(budget.limits.disk.saturating_add(durable + pending));
        Some(WriteBudget { disk_window: window.saturating_sub(self.stores.disk_cost_of_others(database)), ..budget })
    }

    /// Counts an entry that is about to be appended.
    pub(crate) fn take_log_space(&self, bytes: usize) -> LogSpace<'_> {
        let (mut all, bytes) = (self.capacities(), bytes as u64);
        (all.logged, all.in_flight) = (all.logged + bytes, all.in_flight + bytes);
        LogSpace { core: self, bytes }
    }

    /// Whether the window has room for an entry of this size, and for the usual cost of it and those in flight. An entry that
    /// apply postpones takes the space of the checkpoint that it waits for.
    pub(crate) fn has_room_for_entry(&self, bytes: usize) -> bool {
        // If checkpoints fail, apply gives the right refusal.
        let Some(budget) = self.budget().filter(|budget| budget.limits.disk > 0) else { return true };
        let ((durable, pending), bytes) = (self.stores.disk_cost(), bytes as u64);
        let all = self.capacities();
        let used = durable + pending + all.logged + all.in_flight * DISK_COST_PER_BYTE;
        budget.disk_window.saturating_sub(used) >= (bytes + bytes * DISK_COST_PER_BYTE).min(budget.limits.disk)
    }

    /// Whether this node, as a follower, has space for further entries beside the checkpoint of those that it has applied.
    pub(crate) fn takes_entries(&self) -> bool {
        !self.has_no_room() && !self.disk_space.is_needed_for(self.stores.disk_cost().1)
    }

    /// Whether unwritten changes take so much of this disk's room, or of the window, that a checkpoint is due. On a
    /// full disk any change does, because before edition 8 its cost leaves out the pages that it rewrites.
    pub(crate) fn is_disk_tight(&self) -> bool {
        let room = self.capacity_of(self.id).disk_room.unwrap_or(u64::MAX).min(self.cluster_view().write_limits().disk);
        self.stores.disk_cost().1 > if self.disk_space.is_full() { 0 } else { room / UNWRITTEN_SHARE }
    }

    /// Measures this node's disk, and computes the budget again.
    pub(crate) fn update_budget(&self) {
        // In this order, neither a checkpoint nor an entry that ends meanwhile widens the window.
        let durable_cost = self.stores.disk_cost().0;
        let logged_before = self.capacities().applied_log_bytes();
        self.disk_space.check();
        // The log that is held for archivers is given up when a checkpoint needs its space.
        let room = self.disk_space.checkpoint_room(&self.stores, self.log_hold.held_bytes.load(Relaxed));
        let mut with_room = self.disk_space.nodes_with_room();
        with_room.extend((!self.disk_space.is_full()).then_some(self.id));
        let (members, voters, is_leader) =
            (self.network.book().nodes(), self.voting_nodes(), self.metrics().state.is_leader());
        let leader = self.health.borrow().leader.filter(|_| !is_leader).map_or(self.id, node_of);
        let mut all = self.capacities();
        let own = all.nodes.entry(self.id).or_default();
        own.data_bytes = Some(self.stores.data_bytes());
        own.logged_before = logged_before;
        (own.disk_room, own.disk_window) =
            (Some(room - room / UNWRITTEN_SHARE), Some(durable_cost.saturating_add(room)));
        // A member that is down counts too, as it will apply the write later.
        let memory = members.keys().chain([&self.id]).filter_map(|node| all.nodes.get(node)?.write_bytes).min();
        // A node whose checkpoints fail has no room, and counts as full.
        let rooms = with_room.iter().filter_map(|node| all.nodes.get(node)?.disk_room).filter(|room| *room > 0);
        let limits = WriteLimits {
            memory: memory.unwrap_or(u64::MAX),
            disk: rooms.fold(all.of_majority(leader, &voters, |node| node.disk_room), u64::min),
        };
        let window = |node: &Capacity| Some(node.disk_window?.saturating_add(node.logged_before));
        all.budget = Some(WriteBudget {
            limits,
            entry_memory: ENTRY_MEMORY.min(Thresholds::current().record_bytes as u64),
            disk_window: all.of_majority(leader, &voters, window),
        });
        drop(all);
        self.stores.set_write_limits(limits);
    }
}

impl Group {
    /// The lowest limit in the shard, in bytes. A node that is down counts too, as it will apply the transaction later.
    #[crate::boxed]
    pub async fn transaction_limit(&self) -> usize {
        let nodes = self.ask_nodes().await.0.into_iter().map(|node| node.id).chain([self.id()]);
        let lowest = nodes.filter_map(|node| self.core.capacity_of(node).transaction_bytes).min();
        self.core.update_budget();
        usize::try_from(lowest.unwrap_or(0)).unwrap_or(usize::MAX)
    }

    /// Under a memory limit, checkpoints large changes, so that a long-lived view does not keep them in memory.
    pub async fn flush_before_long_view(&self) {
        if ddb_memory::budget().is_some() && self.core.stores.pending_bytes() as u64 > ENTRY_MEMORY {
            self.flush().await;
        }
    }

    async fn flush(&self) {
        if let Err(error) = super::apply_memory::checkpoint(&self.core.stores).await {
            tracing::warn!("cannot checkpoint: {error}");
        }
    }

    /// Checkpoints if unwritten changes take much of the disk's room, and returns whether they did.
    pub async fn flush_if_disk_tight(&self) -> bool {
        let is_tight = self.core.is_disk_tight();
        if is_tight {
            self.flush().await;
            self.core.update_budget();
        }
        is_tight
    }

    /// Sets the limits of this node.
    pub fn set_memory_limits(&self, config: &Config) {
        let (transaction_bytes, write_bytes) = (Some(config.transaction_bytes()), Some(config.write_bytes()));
        self.core.record_capacity(
            self.id(),
            Capacity { transaction_bytes, write_bytes, ..self.core.capacity_of(self.id()) },
        );
        self.core.update_budget();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn capacity_keeps_its_field_names() {
        let pinned = r#"{"transaction_bytes":1,"write_bytes":2,"disk_room":3,"disk_window":4,"data_bytes":5}"#;
        let capacity: Capacity = serde_json::from_str(pinned).unwrap();
        assert_eq!(serde_json::to_string(&capacity).unwrap(), pinned);
    }
}

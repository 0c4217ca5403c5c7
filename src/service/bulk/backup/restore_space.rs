//! Compares the size of a backup's tables with the free space of the nodes, before any row is written.
//!
//! Neither is known exactly. A restore is refused only if the least that it needs exceeds the most that can be free, and
//! gets a warning if it is near that.

use std::collections::BTreeMap;

use tokio::time::Instant;

use super::restore_options::RestoreOptions;
use super::restore_plan::Plan;
use crate::request::RequestOptions;
use crate::session::Session;
use ddb_backup::Held;
use ddb_model::{ClusterStatus, Code, Failure, Index, MAIN, NodeStatus, Role, ShardId, Table, Value};
use ddb_replication::least_free;
use ddb_shards::{Summarize, parse};

const MIB: u64 = 1 << 20;
/// A larger pair gets a page of its own, whose size is a power of two.
const SHARED_PAGE_BYTES: u64 = 2 << 10;
/// The least and the most log that a large restore leaves between two checkpoints, on a disk that is getting full.
const MIN_LOG_BYTES: u64 = 8 * MIB;
const MAX_LOG_BYTES: u64 = 24 * MIB;
/// What the store adds at least to the row key and the values of a row, or of an index entry.
const PAIR_BYTES: u64 = 16;

pub(super) const SPACE_HINT: &str = "enlarge the disk or free space on it, or restore fewer tables with --table; a replaced table keeps its space until the end";

/// The bytes of rows and of index entries, if they filled their pages.
#[derive(Clone, Copy, Default)]
struct Size {
    rows: u64,
    indexes: u64,
}

impl Size {
    /// A low estimate of the disk space for restoring them.
    fn least(self) -> u64 {
        self.rows + self.indexes + (self.rows / 4).min(MIN_LOG_BYTES)
    }

    /// A high estimate. Index entries arrive out of order, so their pages split, and each checkpoint copies them.
    fn most(self) -> u64 {
        self.rows + self.rows / 4 + 4 * self.indexes + self.rows.min(MAX_LOG_BYTES)
    }
}

/// The size of each table in a backup.
#[derive(Default)]
pub(super) struct TableSizes(BTreeMap<String, Size>);

fn value_bytes(value: &Value) -> u64 {
    match value {
        Value::Null => 0,
        Value::Text(text) | Value::Json(text) => 3 + text.len() as u64,
        Value::Bytes(bytes) => 3 + bytes.len() as u64,
        Value::Int(number) => 3 + u64::from(number.unsigned_abs().max(1).ilog2() / 7),
        Value::Float(_) => 10,
        Value::Bool(_) | Value::Decimal(_) => 3,
    }
}

fn pair_bytes(content: u64) -> u64 {
    let bytes = PAIR_BYTES + content;
    if bytes > SHARED_PAGE_BYTES { bytes.next_power_of_two() } else { bytes }
}

/// The columns of each index that has an entry for every row.
fn indexed_places(table: &Table) -> Vec<Vec<usize>> {
    let is_complete = |index: &&Index| table.index_expression(index).is_none_or(|own| own.filter.is_none());
    let places = |index: &Index| index.columns.iter().filter_map(|id| table.place_of(*id)).collect();
    table.indexes.iter().filter(is_complete).map(places).collect()
}

impl TableSizes {
    pub(super) fn add(&mut self, part: &Held) {
        let Held::Rows(table, rows) = part else { return };
        let indexes = indexed_places(table);
        let total = self.0.entry(table.name.clone()).or_default();
        for (key, values) in rows {
            let key_bytes = key.0.len() as u64;
            total.rows += pair_bytes(key_bytes + values.iter().map(value_bytes).sum::<u64>());
            for places in &indexes {
                let indexed: u64 = places.iter().filter_map(|place| values.get(*place)).map(value_bytes).sum();
                total.indexes += pair_bytes(key_bytes + indexed.min(ddb_model::MAX_INDEXED_BYTES as u64));
            }
        }
    }

    pub(super) fn total(&self) -> u64 {
        self.0.values().map(|size| size.rows + size.indexes).sum()
    }

    fn by_shard(&self, plan: &Plan, options: &RestoreOptions) -> BTreeMap<ShardId, Size> {
        let mut totals = BTreeMap::new();
        for (table, size) in &self.0 {
            let Some(name) = options.name(table) else { continue };
            let target = plan.targets.get(name).copied().unwrap_or_default();
            let parts = target.shards().count() as u64;
            for shard in target.shards() {
                let total: &mut Size = totals.entry(shard).or_default();
                total.rows += size.rows / parts;
                total.indexes += size.indexes / parts;
            }
        }
        totals
    }
}

pub(super) fn mib(bytes: u64) -> u64 {
    bytes.div_ceil(MIB)
}

/// The space for new tables on one node.
struct Room {
    node: u64,
    is_voter: bool,
    /// What is free beyond the reserve.
    free: u64,
    /// The same, with all that the node may reuse of its files.
    most: u64,
}

impl Room {
    /// `stored` is the size of the shard's current tables.
    fn of(node: &NodeStatus, stored: u64) -> Option<Room> {
        let used = node.disk_used?;
        let disk_free = node.disk_free?;
        let free = disk_free.saturating_sub(least_free(disk_free.saturating_add(used)));
        let most = free.saturating_add(used.saturating_sub(stored));
        Some(Room { node: node.id, is_voter: node.role != Some(Role::Learner), free, most })
    }
}

/// Refuses if no majority can store this much. Returns a warning if some node may run out of space.
fn compare(size: Size, nodes: &[NodeStatus], stored: u64) -> Result<Option<String>, Failure> {
    let mut rooms: Vec<Room> = nodes.iter().filter_map(|node| Room::of(node, stored)).collect();
    rooms.sort_by_key(|room| room.free);
    let needed = size.least();
    let ample = size.most();
    let describe = |room: &Room| {
        format!(
            "the tables need {} to {} MiB, and node {} has {} MiB free for them, so up to {} MiB are missing",
            mib(needed),
            mib(ample),
            room.node,
            room.free / MIB,
            mib(ample) - room.free / MIB
        )
    };
    let voters = nodes.iter().filter(|node| node.role != Some(Role::Learner)).count();
    let short: Vec<&Room> = rooms.iter().filter(|room| room.is_voter && room.most < needed).collect();
    if let Some(room) = short.first().filter(|_| 2 * short.len() >= voters) {
        let message = format!("not enough disk space: {}; nothing was restored", describe(room));
        return Err(Failure { retryable: false, ..Failure::new(Code::DiskFull, message) }.hint(SPACE_HINT));
    }
    let tightest = rooms.first().filter(|room| room.free < ample);
    Ok(tightest.map(|room| format!("the restore may fill a disk: {}", describe(room))))
}

impl Session {
    /// Refuses tables that cannot fit, and returns the warnings. The file already takes its space on this node.
    pub(super) async fn check_restore_space(
        &self,
        sizes: &TableSizes,
        plan: &Plan,
        options: &RestoreOptions,
        request: &RequestOptions<'_>,
    ) -> Result<Vec<String>, Failure> {
        let shards = &self.service.shards;
        let mut warnings = Vec::new();
        for (shard, size) in sizes.by_shard(plan, options) {
            // Asking all nodes would take longer than restoring so little.
            if size.least() < MIB {
                continue;
            }
            let summary = match shard {
                MAIN => shards.summarize().await?,
                _ => shards.call(shard, &Summarize {}, request.step_deadline()).await?,
            };
            let status: ClusterStatus = parse(&summary.status)?;
            // Measuring the current tables reads them, so it is done only if space is short.
            if compare(size, &status.nodes, 0)?.is_some() {
                warnings.extend(compare(size, &status.nodes, self.table_bytes(shard, request.step_deadline()).await)?);
            }
        }
        Ok(warnings)
    }

    /// The size of a shard's tables; 0 if they cannot be measured in time.
    async fn table_bytes(&self, shard: ShardId, deadline: Instant) -> u64 {
        let Ok(list) = self.list_tables(true, deadline).await else { return 0 };
        let own = list
            .tables
            .iter()
            .filter(|table| table.shards.contains(&shard) || table.shards.is_empty() && shard == MAIN);
        own.map(|table| table.bytes.unwrap_or(0) / table.shards.len().max(1) as u64).sum()
    }
}

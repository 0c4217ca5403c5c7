//! Compares the size of a backup's tables with the free space of the nodes, before any row is written.
//!
//! Neither is known exactly. A restore is refused only if the least that it needs exceeds the most that can be free, and
//! gets a warning if it is near that.

use tokio::time::Instant;

use super::restore_options::RestoreOptions;
use super::restore_plan::Plan;
use super::table_sizes::{MIB, Size, TableSizes, mib};
use crate::request::RequestOptions;
use crate::session::Session;
use ddb_model::{ClusterStatus, Code, Failure, MAIN, NodeStatus, Role, ShardId};
use ddb_replication::least_free;
use ddb_shards::{Summarize, parse};

pub(super) const SPACE_HINT: &str = "enlarge the disk or free space on it, or restore fewer tables with --table; a replaced table keeps its space until the end";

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
    #[crate::boxed]
    pub(super) async fn check_restore_space(
        &self,
        sizes: &TableSizes,
        plan: &Plan,
        options: &RestoreOptions,
        request: &RequestOptions<'_>,
    ) -> Result<Vec<String>, Failure> {
        let shards = &self.service.shards;
        let mut warnings = Vec::new();
        for (shard, size) in sizes.by_shard(&plan.targets, options) {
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

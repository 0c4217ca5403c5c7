//! The memory for a large transaction: each node's `transaction_mb`, of which the lowest counts.

use std::sync::PoisonError;

use crate::Group;
use crate::group_state::GroupState;

impl GroupState {
    /// The last known limit of a node, in bytes.
    pub(crate) fn transaction_limit_of(&self, node: u64) -> Option<u64> {
        self.transaction_limits.lock().unwrap_or_else(PoisonError::into_inner).get(&node).copied()
    }

    pub(crate) fn record_transaction_limit(&self, node: u64, bytes: u64) {
        self.transaction_limits.lock().unwrap_or_else(PoisonError::into_inner).insert(node, bytes);
    }
}

#[doc(hidden)]
impl Group {
    /// The lowest limit in the shard, in bytes. A node that is down counts too, as it will apply the transaction later.
    #[crate::boxed]
    pub async fn transaction_limit(&self) -> usize {
        let nodes = self.ask_nodes().await.0.into_iter().map(|node| node.id).chain([self.id()]);
        let lowest = nodes.filter_map(|node| self.core.transaction_limit_of(node)).min();
        usize::try_from(lowest.unwrap_or(0)).unwrap_or(usize::MAX)
    }

    /// Sets the limit of this node.
    pub fn set_transaction_limit(&self, bytes: u64) {
        self.core.record_transaction_limit(self.id(), bytes);
    }
}

//! What the other shards have to know about this group, and how it reaches them.

use std::sync::Arc;

use crate::group::Group;
use ddb_model::ShardNodes;
use ddb_world::Network;

impl Group {
    /// The network, whose connections have the cluster key if this node has one.
    pub fn network(&self) -> Arc<dyn Network> {
        self.core.world.network.clone()
    }

    /// The random id of this group; `None` until it is formed.
    pub fn random_id(&self) -> Option<String> {
        self.core.network.book().cluster()
    }

    /// The address of a member.
    pub fn address_of(&self, node: u64) -> Option<String> {
        let book = self.core.network.book();
        book.address(*book.nodes().get(&node)?)
    }

    /// The id and the members of this group; `None` until it is formed.
    pub fn shard_nodes(&self) -> Option<ShardNodes> {
        let book = self.core.network.book();
        let addresses = book.nodes().into_iter().filter_map(|(node, disk)| Some((node, book.address(disk)?)));
        Some(ShardNodes { addresses: addresses.collect(), cluster: book.cluster()? })
    }

    /// Whether this node has a new address that may be that of a copy, which must not call the original's other shards.
    pub fn may_be_copy(&self) -> bool {
        self.core.network.book().may_be_copy()
    }

    /// The size of this node's store in bytes.
    pub fn store_bytes(&self) -> u64 {
        self.core.stores.disk_bytes() + self.core.stores.pending_bytes() as u64
    }

    /// Ends this node, as if its disk had been removed from the group.
    pub fn leave(&self, why: String) {
        self.dialer.removed.send_replace(Some(why));
    }
}

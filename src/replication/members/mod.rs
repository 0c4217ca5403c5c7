//! The members of the cluster: adds, replaces and removes nodes while the cluster serves requests.
//!
//! Raft's own list of members is authoritative. The store also has what Raft does not keep: the removed disks, and the
//! requested change (`model/cluster/member`). The leader carries out the change step by step (`steps`), so that the loss of a
//! command or a leader leaves nothing half done. All nodes `follow` this state to find each other.

mod disk_ids;
pub(crate) mod follow;
mod join;
mod listed_nodes;
mod oldest_edition;
mod plan;
mod recovery;
mod request;
mod shard_identity;
pub(crate) mod steps;
mod upgrade;

pub use recovery::Recovery;
pub use request::{ChangeOrder, Led};
pub use upgrade::upgrade_obstacle;

pub(crate) use disk_ids::node_of;
pub(crate) use join::{Invitation, find_members};
pub(crate) use recovery::check_not_interrupted;

#[cfg(test)]
pub(crate) use disk_ids::disk_of;

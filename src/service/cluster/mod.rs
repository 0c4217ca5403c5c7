//! The nodes and shards of the cluster: their status, changes and upgrades, and the calls between them.

mod cluster_id;
mod members;
mod shard_admin;
mod shard_calls;
mod shard_reports;
mod shard_upgrade;

#[cfg(test)]
mod call_formats;

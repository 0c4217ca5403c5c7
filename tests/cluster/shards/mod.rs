//! Shards and hashed tables.

mod hashed;
mod shard_commands;
mod shard_connections;
mod shard_copies;
mod shard_limits;
mod shards;
mod trigger_shards;

pub(crate) use hashed::three_shards;

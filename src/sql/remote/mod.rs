//! SQL on tables in other shards.
//!
//! `remote` fetches their rows, and `remote_aggregates` their groups, by the queries of `split_aggregates`. `first_id`,
//! `stable_key` and `shard_keys` keep a write to a hashed table within one shard.

mod first_id;
mod remote;
mod remote_aggregates;
mod shard_keys;
mod split_aggregates;
mod stable_key;

pub use first_id::IdHint;
pub use remote::{Fetch, Groups, OrderedSearch, RemoteRows, RemoteTables};
pub use remote_aggregates::run_remote;

pub(crate) use first_id::FirstId;
pub(crate) use remote::{FoundRows, Remote};
pub(crate) use shard_keys::ShardKeys;
pub(crate) use stable_key::calls_volatile_function;

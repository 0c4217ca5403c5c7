//! SQL on tables in other shards.
//!
//! `table_references` finds the tables of a text, and so its shard. `remote` fetches their rows, and `remote_aggregates` their
//! groups, by the queries of `split_aggregates`. With an `id_condition` a query needs only one shard of a hashed table.
//! `first_id` and `shard_keys` keep a write to one within one shard.

mod first_id;
mod id_condition;
mod remote;
mod remote_aggregates;
mod shard_keys;
mod split_aggregates;
mod table_references;

pub use first_id::IdHint;
pub use remote::{Fetch, Groups, OrderedSearch, RemoteRows, RemoteTables};
pub use remote_aggregates::run_remote;
pub use table_references::TableReferences;

pub(crate) use first_id::FirstId;
pub(crate) use remote::{FoundRows, Remote};
pub(crate) use shard_keys::ShardKeys;
pub(crate) use table_references::TABLE_FUNCTIONS;

//! The result of routing one attempt of a request. Without shards it is always the default.

use serde::{Deserialize, Serialize};

use ddb_model::{Code, Distribution, Failure, Reason, Refusal, ShardId};
use ddb_store::View;

/// Where a request runs.
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Destination {
    /// In this node's shard.
    #[default]
    Local,
    /// In one other shard.
    Remote(ShardId),
    /// On this node, which reads the rows from the shards of its tables.
    Scattered,
    /// In each of these shards in turn, while the table has this `split_id`.
    Each(Distribution, u64),
    /// Nowhere: routing has dropped a table of a lost shard, at this revision.
    Dropped(u64),
}

/// A destination, and the facts on which it rests.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Route {
    pub(crate) destination: Destination,
    /// The version of the catalog; 0 if the request was not routed.
    pub(crate) catalog_version: u64,
    /// The revision of the map.
    pub(crate) revision: u64,
    /// The tables of the request.
    pub(crate) tables: Vec<String>,
    /// The shards of its first hashed table.
    pub(crate) hashed_over: Option<Distribution>,
    /// The shard in which retries of SQL meet if it turns out to name no row, unless that is this one.
    pub(crate) retry_shard: Option<ShardId>,
    /// The shard that SQL needs if the first value of its INSERT is the id. Only the table's shards know its columns.
    pub(crate) likely_shard: Option<ShardId>,
    /// Whether it reads the past of tables whose names have left its shard. No call carries such a route.
    #[serde(skip)]
    pub(crate) is_past: bool,
}

/// The error that sends SQL to another shard.
pub(crate) fn redirect_to(shard: ShardId) -> Failure {
    Refusal::from(Reason::OtherShard { shard: shard.into() }).into()
}

impl Route {
    /// The shard of the request, if that is another one.
    pub(crate) fn remote_shard(&self) -> Option<ShardId> {
        if let Destination::Remote(shard) = self.destination { Some(shard) } else { None }
    }

    /// Refuses a view that does not serve the tables, or has shards that the request knew nothing of.
    pub(crate) fn check_served(&self, view: &View) -> Result<(), Failure> {
        let moved = |message| Err(Failure::new(Code::TableMoved, message).hint("send the request again"));
        let Some(map) = view.shard().map(|local| &local.map) else { return Ok(()) };
        if self.catalog_version == 0 && !(map.placements.is_empty() && map.moves.is_empty()) {
            return moved("the cluster has got shards meanwhile");
        }
        match self.destination {
            Destination::Scattered => Ok(()),
            Destination::Local if self.is_past => Ok(()),
            Destination::Local
                if map.first_hashed(&self.tables).is_none_or(|(_, shards)| Some(shards) == self.hashed_over) =>
            {
                view.check_served(&self.tables, self.revision)
            }
            _ => moved("the rows are in another shard"),
        }
    }
}

//! The id by which clients tell this cluster from others with the same name and addresses.

use crate::state::Service;
use ddb_model::MAIN;
use ddb_secrets::sha256;

impl Service {
    /// The public id of the cluster, which is the same in all shards; `None` until the first leader has chosen one.
    ///
    /// It is a hash of the random id of shard 0. That id stays private: without a cluster key it admits peers.
    pub fn cluster_id(&self) -> Option<String> {
        let random_id = match self.shards.local().filter(|local| local.id != MAIN) {
            Some(local) => local.map.group_id(MAIN)?.to_string(),
            None => self.group.random_id()?,
        };
        let hash = sha256(&[b"ddb cluster id", random_id.as_bytes()]);
        Some(format!("{:032x}", u128::from_be_bytes(*hash.first_chunk()?)))
    }
}

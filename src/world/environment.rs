//! The environment of one node: its network, its clock, and optionally its disk.

use std::sync::Arc;

use super::{Clock, Network, Tcp, WallClock};
use ddb_disk::Disk;

/// The environment of one node; clones are cheap.
#[derive(Clone)]
pub struct World {
    /// Connects to peers.
    pub network: Arc<dyn Network>,
    /// The time of day.
    pub clock: Arc<dyn Clock>,
    /// The node's directory; `None` for one in the file system.
    pub disk: Option<Arc<dyn Disk>>,
    /// The newest edition that the node knows, if it simulates an earlier release.
    pub edition: Option<u32>,
}

impl Default for World {
    /// The environment of the operating system.
    fn default() -> World {
        World { network: Arc::new(Tcp), clock: Arc::new(WallClock), disk: None, edition: None }
    }
}

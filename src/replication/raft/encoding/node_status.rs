//! The encoding of a node's status in `Response::Status`.

use serde::{Deserialize, Serialize};

use super::Encode;
use ddb_model::{Configured, NodeStatus, Role};

/// The fields that it has. The others are only in `Response::Described`.
#[derive(Serialize, Deserialize)]
pub(crate) struct Status {
    id: u64,
    address: String,
    configured: Configured,
    up: bool,
    role: Option<Role>,
    term: Option<u64>,
    revision: Option<u64>,
    applied_index: Option<u64>,
    last_log_index: Option<u64>,
    lag: Option<u64>,
    version: Option<String>,
    silent_ms: Option<u64>,
    fsync_p99_us: Option<u64>,
    disk_used: Option<u64>,
    disk_free: Option<u64>,
}

impl Encode for NodeStatus {
    type Written<'a> = Status;
    type Read = Status;

    fn written(&self) -> Status {
        Status {
            id: self.id,
            address: self.address.clone(),
            configured: self.configured,
            up: self.up,
            role: self.role,
            term: self.term,
            revision: self.revision,
            applied_index: self.applied_index,
            last_log_index: self.last_log_index,
            lag: self.lag,
            version: self.version.clone(),
            silent_ms: self.silent_ms,
            fsync_p99_us: self.fsync_p99_us,
            disk_used: self.disk_used,
            disk_free: self.disk_free,
        }
    }

    fn from_read(read: Status) -> Result<NodeStatus, &'static str> {
        Ok(NodeStatus {
            up: read.up,
            role: read.role,
            term: read.term,
            revision: read.revision,
            applied_index: read.applied_index,
            last_log_index: read.last_log_index,
            lag: read.lag,
            version: read.version,
            fsync_p99_us: read.fsync_p99_us,
            disk_used: read.disk_used,
            disk_free: read.disk_free,
            ..NodeStatus::silent(read.id, read.address, read.configured, read.silent_ms)
        })
    }
}

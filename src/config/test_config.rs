//! The configuration for the unit tests of other crates.

use std::path::Path;

use super::{Config, NodeConfig};

/// The configuration of nodes that a test runs in its own process.
pub fn test_config(data_dir: &Path, nodes: Vec<NodeConfig>) -> Config {
    Config {
        shard: 0,
        cluster: "trial".into(),
        data_dir: data_dir.into(),
        nodes,
        heartbeat_ms: 50,
        election_timeout_ms: 300,
        snapshot_entries: 10_000,
        max_connections: 4_096,
        threads: 0,
        memory_mb: 0,
        transaction_mb: 0,
        archive_hold_mb: 1_024,
        drain_ms: 0,
        idle_lock_ms: 10_000,
        slow_ms: 1_000,
        join: None,
        origins: vec![],
        cluster_key: None,
        tls_cert: None,
        tls_key: None,
        audit: "changes".into(),
        log: "info".into(),
    }
}

//! Tests of who may read a node's files.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use crate::harness::Cluster;

fn mode(path: &Path) -> u32 {
    path.metadata().unwrap().permissions().mode() & 0o777
}

#[tokio::test]
async fn other_users_cannot_read_the_store() {
    let mut cluster = Cluster::start(1).await;
    cluster.kill(1);
    let store = cluster.data(1).join("store.redb");
    assert_eq!(mode(&store), 0o600);
    fs::set_permissions(&store, Permissions::from_mode(0o644)).unwrap();
    cluster.spawn(1);
    cluster.leader().await;
    assert_eq!(mode(&store), 0o640);
}

#[tokio::test]
async fn pulled_configuration_keeps_its_permissions() {
    let cluster = Cluster::start(1).await;
    let file = cluster.path().join("old.json");
    let node = serde_json::json!({"id": 2, "address": cluster.endpoints(), "role": "master"});
    fs::write(&file, serde_json::json!({"nodes": [node]}).to_string()).unwrap();
    fs::set_permissions(&file, Permissions::from_mode(0o640)).unwrap();
    assert!(cluster.type_in("config pull --config old.json", 0).contains("now has"));
    assert_eq!(mode(&file), 0o640);
}

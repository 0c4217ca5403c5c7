//! What release 0.4 stored: triggers, generated columns, SQLite's types, and a large transaction that is only in the log.

use super::release_fixture::Fixture;
use crate::harness::Cluster;

#[tokio::test]
#[ignore = "slow"]
async fn killed_nodes_of_edition_4_open_whole() {
    Fixture::new("0.4").assert_killed_nodes_open().await;
}

#[tokio::test]
async fn backup_restores() {
    Fixture::new("0.4").assert_backup_restores(&Cluster::start(1).await).await;
}

//! What release 0.5 stored: exact tables and FTS5 tables. Those named `late_…`, and a large transaction, are only in the log.

use super::release_fixture::Fixture;
use crate::harness::Cluster;

#[tokio::test]
#[ignore = "slow"]
async fn killed_nodes_of_edition_5_open_whole() {
    Fixture::new("0.5").assert_killed_nodes_open().await;
}

#[tokio::test]
#[ignore = "slow"]
async fn backup_of_edition_5_restores() {
    Fixture::new("0.5").assert_backup_restores(&Cluster::start(1).await).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn archive_of_edition_5_restores() {
    Fixture::new("0.5").assert_archive_restores(&Cluster::start(1).await).await;
}

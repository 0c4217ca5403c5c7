//! What release 0.4 stored: triggers, generated columns, SQLite's types, and a large transaction that is only in the log.

use super::release_fixture::Fixture;
use crate::harness::Cluster;

#[tokio::test]
#[ignore = "slow"]
async fn killed_nodes_of_edition_4_open_whole() {
    let fixture = Fixture::new("0.4");
    let mut cluster = fixture.prepare(0, 3);
    cluster.ids().into_iter().for_each(|id| cluster.spawn(id));
    cluster.led_by(1).await;
    fixture.assert_rows(&cluster).await;
    fixture.assert_retry_gets_stored_answer(&cluster).await;
    fixture.assert_rules(&cluster);
    cluster.verify().await;
}

#[tokio::test]
async fn backup_restores() {
    Fixture::new("0.4").assert_backup_restores(&Cluster::start(1).await).await;
}

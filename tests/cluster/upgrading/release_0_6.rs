//! What release 0.6 stored: exact sums, typed filters, new names, unenforced keys and hashed exact tables. Tables with
//! `late_` in their names are only in the log.

use std::fs;

use super::formats::{copy, read};
use super::release_fixture::Fixture;
use crate::harness::Cluster;
use crate::shards::three_shards;

#[tokio::test]
#[ignore = "slow"]
async fn killed_nodes_of_edition_6_open_whole() {
    Fixture::new("0.6").assert_killed_nodes_open().await;
}

#[tokio::test]
#[ignore = "slow"]
async fn backup_of_edition_6_restores() {
    Fixture::new("0.6").assert_backup_restores(&Cluster::start(1).await).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn archive_of_edition_6_restores() {
    Fixture::new("0.6").assert_archive_restores(&Cluster::start(1).await).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn archive_of_edition_6_keeps_its_retention() {
    let mut cluster = Fixture::new("0.6").prepare(0, 3);
    cluster.ids().into_iter().for_each(|id| cluster.spawn(id));
    cluster.led_by(1).await;
    let archive = cluster.path().join("archive");
    copy(&Fixture::new("0.6").0.join("cluster-archive"), &archive);
    cluster.type_in("insert students 1 name=new --timeout 60s", 0);
    cluster.type_in("archive run archive --once --timeout 60s", 0);

    let points: Vec<_> = fs::read_dir(archive.join("points")).unwrap().map(|entry| entry.unwrap().path()).collect();
    assert!(points.len() > 2, "no point was added to the two stored ones: {points:?}");
    let forever = format!("\"keep_ms\":{}", u64::MAX);
    for point in points {
        assert!(String::from_utf8_lossy(&read(&point)).contains(&forever), "{}", point.display());
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn killed_shards_of_edition_6_open_whole() {
    let fixture = Fixture::new("0.6/shards");
    let shards = fixture.start_shards().await;
    for shard in &shards {
        fixture.assert_rows(shard).await;
    }
    fixture.assert_retry_gets_stored_answer(&shards[0]).await;
    fixture.assert_rules(&shards[0]);
    shards[0].verify().await;
}

#[tokio::test]
#[ignore = "slow"]
async fn backup_of_hashed_exact_tables_restores() {
    Fixture::new("0.6/shards").assert_backup_restores(&three_shards().await[0]).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn archive_of_hashed_exact_tables_restores() {
    Fixture::new("0.6/shards").assert_archive_restores(&three_shards().await[0]).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn alterations_of_a_hashed_exact_table_replay_from_the_log() {
    let fixture = Fixture::new("0.6/altered");
    let shards = fixture.start_shards().await;
    for shard in &shards {
        fixture.assert_rows(shard).await;
    }
    fixture.assert_rules(&shards[0]);
    shards[0].verify().await;
}

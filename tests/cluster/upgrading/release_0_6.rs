//! What release 0.6 stored: exact sums, typed filters, new names, unenforced keys and hashed exact tables. Tables with
//! `late_` in their names are only in the log.

use std::fs;

use super::formats::copy;
use super::release_fixture::Fixture;
use crate::harness::Cluster;
use crate::shards::three_shards;
use ddb_testing::fixtures::read;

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

#[tokio::test]
#[ignore = "slow"]
async fn shards_that_were_killed_in_a_move_raise_themselves_and_complete_it() {
    let rows: String = (1..=8_000).map(|id| format!("{id},value {}\n", id % 97)).collect();
    for order in [[0, 1, 2], [2, 1, 0]] {
        let shards = Fixture::new("0.6/moving").start_shards_in(order).await;
        shards[0].says(1, "of t to shard 2: committed").await;
        for shard in &shards {
            assert!(shard.type_in("export t -o csv --no-header --timeout 60s", 0) == rows, "the rows differ");
        }
        assert_eq!(shards[0].get(1, "/v1/upgrade").await.json["edition"], ddb_model::OLDEST_EDITION);
        shards[0].type_in("insert t 9000 v=new --timeout 60s", 0);
        shards[0].verify().await;
    }
}

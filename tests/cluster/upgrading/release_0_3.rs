//! What release 0.3 stored, with and without shards: its rows, answers and constraints hold in its data directories, its
//! backups and its dumps.

use std::fs;

use ddb_testing::fixtures::read;
use serde_json::json;

use super::release_fixture::Fixture;
use crate::harness::Cluster;
use crate::shards::three_shards;

/// An exported line without its generated row id, which is no column and so not in a dump.
fn without_row_id(line: &str) -> &str {
    line.strip_prefix("{\"row_id\":").and_then(|rest| rest.split_once(',')).map_or(line, |(_, columns)| columns)
}

async fn assert_upgrades(cluster: &Cluster) {
    assert_eq!(cluster.get(1, "/v1/upgrade").await.json["edition"], ddb_model::OLDEST_EDITION);
    cluster.type_in("wait --for nodes=all --timeout 60s", 0);
    assert!(
        cluster.type_in("upgrade finish --yes", 0).contains(&format!("uses edition {}", ddb_model::NEWEST_EDITION))
    );
}

#[tokio::test]
#[ignore = "slow"]
async fn three_killed_nodes_open_whole() {
    let fixture = Fixture::new("0.3");
    let mut cluster = fixture.prepare(0, 3);
    // A leader would drop the history for its age, so one node answers alone.
    cluster.spawn(1);
    for (args, stdout) in fixture.answers() {
        cluster.ddb(&["--level", "stale"]).args(args).assert().success().stdout(stdout);
    }
    [2, 3].into_iter().for_each(|id| cluster.spawn(id));
    cluster.led_by(1).await;
    fixture.assert_rows(&cluster).await;
    fixture.assert_retry_gets_stored_answer(&cluster).await;
    fixture.assert_rules(&cluster);
    cluster.post(2, "/v1/login", json!({"user": "sara", "password": "a kept password"})).await.expect(200);
    assert_upgrades(&cluster).await;
    fixture.assert_retry_gets_stored_answer(&cluster).await;
    cluster.verify().await;
}

#[tokio::test]
#[ignore = "slow"]
async fn three_killed_shards_open_whole() {
    let fixture = Fixture::new("0.3/shards");
    let shards = fixture.start_shards().await;
    for shard in &shards {
        fixture.assert_rows(shard).await;
    }
    // A single node leads at once, and drops the history for its age.
    for (args, stdout) in fixture.answers().into_iter().filter(|(args, _)| args[0] != "history") {
        shards[0].ddb(&[]).args(args).assert().success().stdout(stdout);
    }
    fixture.assert_retry_gets_stored_answer(&shards[0]).await;
    fixture.assert_rules(&shards[0]);
    assert_upgrades(&shards[0]).await;
    shards[0].verify().await;
}

#[tokio::test]
async fn backup_restores() {
    Fixture::new("0.3").assert_backup_restores(&Cluster::start(1).await).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn backup_of_shards_restores_with_and_without_shards() {
    let fixture = Fixture::new("0.3/shards");
    fixture.assert_backup_restores(&Cluster::start(1).await).await;
    fixture.assert_backup_restores(&three_shards().await[0]).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn dumps_import_with_all_rows() {
    for fixture in ["0.3", "0.3/shards"].map(Fixture::new) {
        let cluster = Cluster::start(1).await;
        fs::write(cluster.path().join("dump.sql"), read(&fixture.0.join("dump.sql.gz"))).unwrap();
        cluster.type_in("import --all dump.sql --timeout 60s", 0);
        fixture.assert_rows_by(&cluster, without_row_id).await;
    }
}

#[test]
fn saved_contexts_are_read() {
    let mut list = assert_cmd::Command::new(crate::harness::ddb());
    list.env_clear().env("XDG_CONFIG_HOME", Fixture::new("0.3").0.join("home")).args(["context", "list", "-o", "csv"]);
    list.assert().success().stdout(
        "name,current,endpoints,read_only\n\
         look,false,http://127.0.0.1:51979,true\n\
         prod,true,\"http://127.0.0.1:42585,http://127.0.0.1:51979,http://127.0.0.1:44955\",false\n",
    );
}

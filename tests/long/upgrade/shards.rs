//! Shards of two releases serve each other, and the client of the earlier one works after the upgrade.

use serde_json::json;

use super::mixture::{before, has_older_edition};
use crate::feed::Lines;
use crate::harness::{Cluster, ddb};

/// Writes through each shard, and requires that a watcher at each one sees it.
async fn assert_watchers_see_writes(shards: &[Cluster], first_id: u64) {
    let mut watchers = Vec::new();
    for shard in shards {
        watchers.push(Lines::of(&shard.http, &shard.url(shard.nodes[0].id, "/v1/tables/t/changes?timeout=60s")).await);
    }
    for (id, shard) in (first_id..first_id + 8).zip(shards.iter().cycle()) {
        shard.type_in(&format!("insert t {id} --timeout 60s"), 0);
        for watcher in &mut watchers {
            assert_eq!(watcher.record().await.expect("a change")["changes"][0]["row_id"], id);
        }
    }
}

#[tokio::test]
#[ignore = "needs the program of an earlier release: make upgrade"]
async fn shards_upgrade_one_by_one_and_serve_the_old_client() {
    for order in [[0, 1], [1, 0]] {
        let mut shards = [0, 1].map(|shard| Cluster::prepare(1, json!({"shard": shard})));
        for shard in &mut shards {
            shard.nodes[0].program = before();
            shard.spawn(shard.nodes[0].id);
            shard.leader().await;
        }
        shards[0].type_in(&format!("shard add 1 {} --timeout 60s", shards[1].endpoints()), 0);
        shards[0].type_in("table create t id:int --shards 0,1 --timeout 60s", 0);
        for index in order {
            let (id, shard) = (shards[index].nodes[0].id, &mut shards[index]);
            shard.terminate(id);
            shard.nodes[0].program = ddb();
            shard.spawn(id);
            shard.leader().await;
            assert_watchers_see_writes(&shards, id).await;
            if index == 0 && order[0] == 0 && has_older_edition() {
                assert!(shards[0].type_in("upgrade finish --yes", 5).contains("node 101"));
            }
        }
        assert!(
            shards[0]
                .type_in("upgrade finish --yes", 0)
                .contains(&format!("uses edition {}", ddb_model::NEWEST_EDITION))
        );
        assert_watchers_see_writes(&shards, 200).await;
        for words in [
            "table create dropped id",
            "table drop dropped --yes",
            "status",
            "upgrade",
            "table list",
            "history t",
            "backup all.ddb",
            "delete t 200",
            "restore all.ddb --replace --yes",
            "get t 200",
            "verify",
        ] {
            let mut client = assert_cmd::Command::new(before());
            client.env("DDB_ENDPOINTS", shards[0].endpoints()).current_dir(shards[0].path());
            client.args(words.split(' ')).args(["--timeout", "60s"]).assert().success();
        }
    }
}

//! Dropped tables on a disk that runs short.

use std::time::Duration;

use serde_json::json;

use crate::replay;
use crate::scene::{Scene, play_seed};
use crate::shard_commands::send;
use crate::workload::Request;

#[test]
#[ignore = "slow"]
fn one_full_disk_purges_dropped_tables_on_all_nodes() {
    play_seed(1, 3, |scene| {
        // `replay` needs the whole log.
        scene.shared.snapshot_entries.set(1_000_000);
        scene.begin();
        let revision = scene.ask("the drop", async {
            let query = "CREATE TABLE d (id INT PRIMARY KEY); INSERT INTO d VALUES (1)";
            send(1, Request::new("POST", "/v1/sql").json(json!({"query": query, "write": true}))).await;
            send(1, Request::new("DELETE", "/v1/tables/d")).await.revision()
        });
        let try_undo = |scene: &mut Scene, node| {
            scene.pass(Duration::from_secs(5));
            let undo = Request::new("POST", "/v1/undo").json(json!({"revision": revision, "dry_run": true}));
            scene.ask(&format!("the undo through node {node}"), send(node, undo))
        };
        assert_eq!(try_undo(scene, 1).json["tables"], json!(["d"]));
        scene.shared.leave(3, 16 << 10);
        let refused = try_undo(scene, 2);
        assert!(refused.to_string().contains("was purged"), "{refused}");
        scene.shared.with(3, |node| node.disk.set_capacity(None));
        assert_eq!(try_undo(scene, 3).code(), "compacted");
        scene.lose_power(1, 1);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
        assert!(runtime.block_on(replay::check(1, &scene.copy_disk(1))).unwrap().contains("PurgeRetained"));
    });
}

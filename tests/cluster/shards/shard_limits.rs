//! Memory, size and time limits in a cluster with shards, and what commands say when a shard goes.

use std::io::Read as _;
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;

use super::hashed::three_shards;
use crate::harness::{Cluster, ddb, eventually};

/// A table `t` in these shards, with rows of 1 MB.
async fn with_large_rows(placement: &str, rows: u64) -> Vec<Cluster> {
    let shards = three_shards().await;
    shards[0].type_in(&format!("table create t id:int x:text --shards {placement}"), 0);
    for id in 0..rows {
        let body = json!({"data": {"x": "x".repeat(1_000_000)}});
        shards[0].request(1, "PUT", &format!("/v1/tables/t/rows/{id}?timeout=60s"), Some(body)).await.expect(201);
    }
    shards
}

fn piped_command(cluster: &Cluster, words: &str) -> Command {
    let mut command = Command::new(ddb());
    command.env_clear().current_dir(cluster.path()).args(["-e", &cluster.endpoints()]).args(words.split(' '));
    command.stdout(Stdio::piped());
    command
}

fn spawn(cluster: &Cluster, words: &str) -> Child {
    piped_command(cluster, words).spawn().unwrap()
}

#[tokio::test]
#[ignore = "slow"]
async fn the_cursors_of_a_query_count_against_its_memory() {
    let shards = with_large_rows("0,1,2", 36).await;
    let terms: Vec<_> = (0..60).map(|id| format!("(SELECT length(x) FROM t WHERE id >= -{id} LIMIT 1)")).collect();
    shards[0]
        .post(1, "/v1/sql?timeout=60s", json!({"query": format!("SELECT {}", terms.join(" + "))}))
        .await
        .expect(413);
}

#[tokio::test]
async fn a_large_answer_is_forwarded_as_a_stream() {
    let shards = with_large_rows("1", 1).await;
    let answer = shards[0].get(1, "/v1/tables/t/rows/0").await.expect(200);
    assert!(answer.text.len() > 1_000_000 && answer.header("content-length").is_none());
}

#[tokio::test]
#[ignore = "slow"]
async fn a_full_catalog_refuses_views_and_takes_users() {
    let shards = three_shards().await;
    for (batch, status) in [200, 200, 413].into_iter().enumerate() {
        let views: Vec<_> =
            (0..45).map(|at| format!("CREATE VIEW v{batch}_{at} AS SELECT '{}' AS a", "x".repeat(64_000))).collect();
        shards[0].post(1, "/v1/sql?timeout=60s", json!({"query": views.join(";"), "write": true})).await.expect(status);
    }
    for (name, status) in [("a", 201), ("b", 201), ("c", 413)] {
        let columns = ["id".into(), format!("x:text:default={}", "x".repeat(1_000_000))];
        shards[0]
            .post(1, "/v1/tables?timeout=60s", json!({"name": name, "columns": columns, "shards": [0, 1]}))
            .await
            .expect(status);
    }
    shards[0].type_in("user create sara read --no-password", 0);
}

#[tokio::test]
#[ignore = "slow"]
async fn a_broken_export_is_not_imported_and_remaining_parts_are_saved() {
    let mut shards = with_large_rows("0,1", 40).await;
    shards[0].type_in("table create copy id:int x:text", 0);
    shards[0].type_in("table create small id:int --shards 0,1", 0);
    shards[0].type_in("backup small.ddb --table small", 0);
    let mut exports = ["csv", "jsonl"].map(|format| {
        let mut export = piped_command(&shards[0], &format!("export t -o {format} --timeout 60s"));
        // With a temporary file, it could read all rows ahead before the shard is killed.
        (export.env("TMPDIR", "missing").spawn().unwrap(), [0])
    });
    exports.iter_mut().for_each(|(export, first)| export.stdout.as_mut().unwrap().read_exact(first).unwrap());
    let part = shards[0].type_in("search t --shard 0 --keys-only", 0);
    shards[1].kill(101);
    for (export, first) in exports {
        let output = export.wait_with_output().unwrap();
        assert!(!output.status.success());
        let mut import = shards[0].ddb(&["import", "copy", "-", "--replace-table", "--yes"]);
        import.write_stdin([&first, &output.stdout[..]].concat()).assert().code(8);
    }
    shards[0].type_in("shard remove 1 --lost --yes", 0);
    shards[0].type_in("search t", 1);
    assert_eq!(shards[2].type_in("search t --shard 0 --keys-only", 0), part);
    shards[0].type_in("restore small.ddb --table small --shards 0", 0);
}

#[tokio::test]
#[ignore = "slow"]
async fn a_move_that_outlasts_the_default_timeout_succeeds() {
    let shards = three_shards().await;
    shards[0].type_in("table create t id:int n:int", 0);
    shards[0]
        .ddb(&["import", "t", "-"])
        .write_stdin((0..2_100).fold("id,n\n".to_string(), |file, id| file + &format!("{id},0\n")))
        .assert()
        .success();
    let (mut mover, began) = (spawn(&shards[0], "table move t --shards 1 --yes"), std::time::Instant::now());
    // The switch waits for commands that write in batches.
    eventually("the default timeout is over", async || {
        shards[0].request(1, "PATCH", "/v1/tables/t/rows?all=true", Some(json!({"increment": {"n": 1}}))).await;
        (began.elapsed().as_secs() > 5).then_some(())
    })
    .await;
    assert!(mover.wait().unwrap().success());
}

#[tokio::test]
#[ignore = "slow"]
async fn watchers_take_turns_with_a_large_change() {
    for cluster in [three_shards().await, vec![Cluster::start(1).await]] {
        let sql = async |query: &str| {
            cluster[0].post(1, "/v1/sql?timeout=60s", json!({"query": query, "write": true})).await.expect(200)
        };
        sql("PRAGMA sqlite_types = OFF; CREATE TABLE t (id INT, x TEXT, n INT); INSERT INTO t VALUES (1, hex(zeroblob(500000)), 0)").await;
        let mut feeds = Vec::new();
        for _ in 0..30 {
            feeds.push(cluster[0].http.get(cluster[0].url(1, "/v1/tables/t/changes?limit=1")).send().await.unwrap());
        }
        sql("UPDATE t SET n = 1").await;
        let bodies = futures::future::try_join_all(feeds.into_iter().map(reqwest::Response::bytes)).await.unwrap();
        assert!(bodies.iter().all(|body| (2_000_000..2_001_000).contains(&body.len())));
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn initial_rows_come_once_if_the_node_goes_while_they_are_used() {
    let mut shards = with_large_rows("0", 20).await;
    let mut watch = spawn(&shards[0], "watch t --initial --limit 1 -o jsonl --timeout 60s");
    watch.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
    shards[0].kill(1);
    shards[0].spawn(1);
    shards[0].leader().await;
    shards[0].type_in("delete t 0", 0);
    let text = String::from_utf8(watch.wait_with_output().unwrap().stdout).unwrap();
    assert_eq!(["row_id", "first", "delete"].map(|word| text.matches(word).count()), [21, 1, 1]);
}

#[tokio::test]
async fn interrupted_rows_are_not_imported_even_if_their_pipe_is_full() {
    let shards = with_large_rows("0", 2).await;
    shards[0].type_in("table create copy id:int x:text", 0);
    for words in ["export t -o csv", "export t -o excel", "search t -o csv", "export t"] {
        let (mut command, mut first) = (spawn(&shards[0], &format!("{words} --timeout 60s")), [0; 100]);
        command.stdout.as_mut().unwrap().read_exact(&mut first).unwrap();
        kill_process(Pid::from_child(&command), Signal::TERM).unwrap();
        assert_eq!(command.wait().unwrap().code(), Some(143));
        let rows = [&first, &command.wait_with_output().unwrap().stdout[..]].concat();
        shards[0].ddb(&["import", "copy", "-", "--max-errors", "5"]).write_stdin(rows).assert().code(8);
        shards[0].type_in("search copy --fail-found", 0);
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn a_shard_that_is_rolled_back_behind_a_move_stops_until_it_is_recovered() {
    for (shard, node, code) in [(0, 1, 0), (1, 101, 1)] {
        let mut shards = with_large_rows("0", 0).await;
        shards[0].type_in("table create kept id --shards 1", 0);
        let (data, copy) = (shards[shard].data(node), shards[shard].path().join("copy"));
        shards[shard].terminate(node);
        assert!(Command::new("cp").arg("-a").args([&data, &copy]).status().unwrap().success());
        shards[shard].spawn(node);
        shards[0].type_in("table move t --shards 1 --yes", 0);
        shards[0].type_in("insert t 1", 0);
        shards[shard].kill(node);
        std::fs::remove_dir_all(&data).and_then(|()| std::fs::rename(&copy, &data)).unwrap();
        shards[shard].spawn(node);
        let is_fenced = async || shards[2].get(201, "/v1/status").await.text.contains("older copy").then_some(());
        eventually("the rollback is noticed", is_fenced).await;
        shards[shard].get(node, "/v1/tables/t/rows/1").await.expect(503);
        shards[shard].kill(node);
        shards[shard].type_in(&format!("recover --id {node} --lost {node} --config config.json --yes"), 0);
        shards[shard].spawn(node);
        shards[shard].type_in("insert kept 1 --timeout 60s", 0);
        shards[shard].type_in("get t 1", code);
    }
}

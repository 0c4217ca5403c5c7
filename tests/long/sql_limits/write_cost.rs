//! Writes just within and beyond the memory and the disks of a cluster.

use futures::future::join_all;
use serde_json::{Value, json};

use super::repeat;
use super::resources::{Cgroup, leave_free, mount_disk};
use crate::harness::{Answer, Cluster, eventually};

async fn run(cluster: &Cluster, query: &str) -> Answer {
    super::sql(cluster, query, json!([]), "19s").await
}

async fn totals(cluster: &Cluster, node: u64) -> Value {
    let query = json!({"query": "SELECT count(*), sum(n) FROM d"});
    cluster.post(node, "/v1/sql?timeout=19s", query).await.expect(200).json["rows"][0].take()
}

async fn fill(cluster: &Cluster, rows: usize, bytes: usize) {
    cluster.led_by(1).await;
    let table = format!(
        "PRAGMA sqlite_types = OFF; CREATE TABLE d (id INTEGER PRIMARY KEY, n INT DEFAULT 0, b TEXT DEFAULT '{}')",
        "x".repeat(bytes)
    );
    run(cluster, &table).await.expect(200);
    // In steps that any release can take.
    for first in (0..rows).step_by(100) {
        run(cluster, &format!("INSERT INTO d (id) VALUES {}", repeat(&format!("({first} + #)"), 100, ",")))
            .await
            .expect(200);
    }
}

fn prepare(nodes: u64) -> Cluster {
    let mut cluster = Cluster::prepare(nodes, json!({"election_timeout_ms": 3_000}));
    cluster.log_level = "info";
    cluster
}

fn node_on_disk(mib: u64) -> Option<Cluster> {
    let mut cluster = prepare(1);
    mount_disk(&mut cluster, 1, mib)?;
    cluster.spawn(1);
    Some(cluster)
}

fn limited_node() -> Option<(Cgroup, Cluster)> {
    let mut cluster = prepare(1);
    let cgroup = Cgroup::around(&mut cluster)?;
    cluster.spawn(1);
    Some((cgroup, cluster))
}

#[tokio::test]
#[ignore = "slow"]
async fn smallest_member_limits_a_delete_of_wide_rows() {
    let _cgroup;
    let mut cluster = prepare(3);
    (1..=2).for_each(|id| cluster.spawn(id));
    let Some(cgroup) = Cgroup::around(&mut cluster) else { return };
    _cgroup = cgroup;
    cluster.spawn(3);
    fill(&cluster, 8_500, 20_000).await;
    let refused = run(&cluster, "DELETE FROM d WHERE n = 0").await.expect(413).text;
    assert!(refused.contains("104 MiB") && refused.contains("ddb delete --where"), "{refused}");
    assert_eq!(totals(&cluster, 3).await, json!([8_500, 0]));
    // It replays these few entries at once.
    cluster.kill(3);
    run(&cluster, "DELETE FROM d WHERE id > 3500").await.expect(200);
    for _ in 0..3 {
        run(&cluster, "UPDATE d SET n = n + 1 WHERE id <= 1200").await.expect(200);
    }
    cluster.spawn(3);
    cluster.type_in("wait --for nodes=all --timeout 2m", 0);
    assert_eq!(totals(&cluster, 3).await, json!([3_500, 3_600]));
}

#[tokio::test]
#[ignore = "slow"]
async fn reading_the_history_of_a_large_delete_ends_no_node() {
    let Some((_cgroup, mut cluster)) = limited_node() else { return };
    fill(&cluster, 5_500, 20_000).await;
    let small = run(&cluster, "DELETE FROM d WHERE id <= 500").await.expect(200).json["revision"].as_u64().unwrap();
    run(&cluster, "DELETE FROM d WHERE n = 0").await.expect(200);
    // From now on, each reader loads its own copy of the records.
    cluster.terminate(1);
    cluster.spawn(1);
    cluster.leader().await;
    for answer in join_all((0..4).map(|_| cluster.get(1, "/v1/tables/d/history?limit=1&timeout=19s"))).await {
        assert_eq!(answer.expect(200).json["commands"][0]["rows"], 5_000);
    }
    let feed = cluster.get(1, &format!("/v1/tables/d/changes?since={}", small - 1)).await.expect(200).text;
    let lines: Vec<Value> = feed.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert_eq!(lines.iter().filter_map(|line| line["changes"].as_array()).map(Vec::len).sum::<usize>(), 500);
    assert_eq!(lines.last().unwrap()["error"]["code"], "compacted");
    assert_eq!(cluster.ended(1), None);
}

#[tokio::test]
#[ignore = "slow"]
async fn large_undo_fits_right_after_a_large_delete() {
    let Some((_cgroup, cluster)) = limited_node() else { return };
    fill(&cluster, 6_500, 20_000).await;
    run(&cluster, "CREATE TABLE child (id INTEGER PRIMARY KEY REFERENCES d)").await.expect(200);
    let first = run(&cluster, "DELETE FROM d WHERE id <= 1500").await.expect(200).json["revision"].as_u64().unwrap();
    run(&cluster, "DELETE FROM d WHERE n = 0").await.expect(200);
    cluster.type_in(&format!("undo {first} --yes --timeout 1m"), 0);
    assert!(cluster.type_in(&format!("undo {} --yes --timeout 1m", first + 1), 8).contains("ddb export"));
    assert_eq!(totals(&cluster, 1).await, json!([1_500, 0]));
    assert!(!cluster.log(1).contains("needs more memory than is free"));
}

#[tokio::test]
#[ignore = "slow"]
async fn concurrent_small_writes_to_wide_rows_all_succeed() {
    let Some((_cgroup, cluster)) = limited_node() else { return };
    cluster.leader().await;
    let columns = repeat("g# TEXT AS (s || s || s || s)", 200, ",");
    run(
        &cluster,
        &format!("PRAGMA sqlite_types = OFF; CREATE TABLE d (id INTEGER PRIMARY KEY, n INT, s TEXT, {columns})"),
    )
    .await
    .expect(200);
    let put = async |id: usize, bytes| {
        let row = json!({"data": {"n": 1, "s": "x".repeat(bytes)}});
        cluster.request(1, "PUT", &format!("/v1/tables/d/rows/{id}?timeout=2m"), Some(row)).await.status
    };
    assert_eq!(put(0, 900_000).await, 413);
    assert_eq!(join_all((0..150).map(|id| put(id, 1_200))).await, [201; 150]);
    assert_eq!(totals(&cluster, 1).await, json!([150, 150]));
}

#[tokio::test]
#[ignore = "slow"]
async fn update_beyond_the_disks_of_a_majority_is_refused() {
    let mut cluster = prepare(3);
    if (2..=3).any(|id| mount_disk(&mut cluster, id, 400).is_none()) {
        return;
    }
    (1..=3).for_each(|id| cluster.spawn(id));
    fill(&cluster, 1_000, 50_000).await;
    // A node that stops writes its checkpoint, which would otherwise take from the space that is left below.
    for id in 2..=3 {
        assert_eq!(totals(&cluster, id).await, json!([1_000, 0]));
        cluster.terminate(id);
        cluster.spawn(id);
        cluster.type_in("wait --for nodes=all --timeout 1m", 0);
    }
    (2..=3).for_each(|id| leave_free(&cluster, id, 130));
    let refused = run(&cluster, "UPDATE d SET n = n + 1").await.expect(507);
    assert_eq!((refused.code(), &refused.json["error"]["outcome"]), ("disk_full", &json!("not_applied")));
    run(&cluster, "UPDATE d SET n = n + 1 WHERE id <= 50").await.expect(200);
    for id in 1..=3 {
        assert_eq!(totals(&cluster, id).await, json!([1_000, 50]));
        assert!(!cluster.log(id).contains("cannot checkpoint"));
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn failing_checkpoint_raises_an_alarm_while_reads_go_on() {
    let Some(mut cluster) = node_on_disk(400) else { return };
    fill(&cluster, 20_000, 1_000).await;
    cluster.terminate(1);
    cluster.spawn(1);
    cluster.leader().await;
    // Each row is on another page, so the checkpoint needs more space than it expects.
    run(&cluster, "UPDATE d SET n = 1 WHERE id % 10 = 0").await.expect(200);
    leave_free(&cluster, 1, 9);
    let has_alarm = async |expected: bool| {
        assert_eq!(totals(&cluster, 1).await, json!([20_000, 2_000]));
        (cluster.get(1, "/v1/status").await.text.contains("no room for a checkpoint") == expected).then_some(())
    };
    eventually("the alarm is raised", async || has_alarm(true).await).await;
    cluster.type_in("status --check", 6);
    leave_free(&cluster, 1, 400);
    eventually("the alarm ends", async || has_alarm(false).await).await;
    assert_eq!(cluster.log(1).matches("cannot checkpoint").count(), 1);
    assert_eq!(cluster.terminate(1), Some(143));
}

#[tokio::test]
#[ignore = "slow"]
async fn full_disk_refuses_a_large_delete_but_takes_batches_and_drops() {
    let Some(mut cluster) = node_on_disk(400) else { return };
    // The disk stays full only if the node has no history to trim, and has compacted its file at the start.
    cluster.type_in("history --max-mb 1 --timeout 1m", 0);
    fill(&cluster, 20_000, 1_000).await;
    run(&cluster, "CREATE TABLE other AS SELECT 1 AS a").await.expect(200);
    cluster.terminate(1);
    leave_free(&cluster, 1, 40);
    cluster.spawn(1);
    cluster.leader().await;
    leave_free(&cluster, 1, 40);
    let disk_fails = async || Some(cluster.get(1, "/readyz").await).filter(|answer| answer.text.contains("[-]disk"));
    eventually("the disk is full", disk_fails).await.expect(503);
    assert!(run(&cluster, "DELETE FROM d WHERE id > 100").await.expect(507).text.contains("ddb delete --where"));
    cluster.type_in("delete d --where id.le=1000 --yes", 0);
    let dropped = cluster.type_in("table drop other --yes -o table", 0);
    assert!(dropped.contains("will be purged") && !dropped.contains("ddb undo"), "{dropped}");
    assert_eq!(cluster.terminate(1), Some(143));
}

#[tokio::test]
#[ignore = "slow"]
async fn delete_warns_if_the_disk_cannot_keep_its_history() {
    let Some(mut cluster) = node_on_disk(400) else { return };
    fill(&cluster, 600, 50_000).await;
    cluster.terminate(1);
    leave_free(&cluster, 1, 170);
    cluster.spawn(1);
    cluster.led_by(1).await;
    for (rows, warns) in [("id < 30", false), ("id >= 30", true)] {
        let answer = run(&cluster, &format!("DELETE FROM d WHERE {rows}")).await.expect(200);
        assert_eq!(answer.text.contains("cannot be undone"), warns, "{}", answer.text);
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn undo_of_many_empty_columns_takes_small_steps() {
    let Some((_cgroup, cluster)) = limited_node() else { return };
    cluster.led_by(1).await;
    let columns = repeat("how_satisfied_were_you_with_the_service_of_our_team_number_# INT", 990, ",");
    run(&cluster, &format!("PRAGMA sqlite_types = OFF; CREATE TABLE d (id INTEGER PRIMARY KEY, n INT, {columns})"))
        .await
        .expect(200);
    run(&cluster, &format!("INSERT INTO d (id, n) VALUES {}", repeat("(#, 1)", 500, ","))).await.expect(200);
    let revision = run(&cluster, "DELETE FROM d").await.expect(200).json["revision"].take();
    let undone = cluster.post(1, "/v1/undo?timeout=19s", json!({"revision": revision})).await.expect(200);
    assert!(undone.json["transactions"].as_u64() >= Some(15), "30 MB of names in writes of 2 MiB: {}", undone.text);
    assert_eq!(totals(&cluster, 1).await, json!([500, 500]));
}

#[tokio::test]
#[ignore = "slow"]
async fn restart_returns_deleted_space_to_a_full_disk() {
    let Some(mut cluster) = node_on_disk(800) else { return };
    cluster.type_in("history --max-mb 1 --timeout 1m", 0);
    fill(&cluster, 2_000, 50_000).await;
    for command in ["status", "delete d --where id.lt=800 --yes --timeout 1m"] {
        cluster.led_by(1).await;
        cluster.type_in(command, 0);
        cluster.terminate(1);
        cluster.spawn(1);
    }
    cluster.terminate(1);
    leave_free(&cluster, 1, 45);
    cluster.spawn(1);
    cluster.says(1, "the store was compacted").await;
    cluster.led_by(1).await;
    run(&cluster, "UPDATE d SET n = 1 WHERE id = 900").await.expect(200);
    assert_eq!(
        run(&cluster, "SELECT count(*), sum(n) FROM d WHERE id BETWEEN 800 AND 1999").await.expect(200).json["rows"],
        json!([[1_200, 1]])
    );
}

#[tokio::test]
#[ignore = "slow"]
async fn bulk_delete_fits_into_the_reserve_of_a_full_disk() {
    let Some(mut cluster) = node_on_disk(800) else { return };
    fill(&cluster, 2_000, 50_000).await;
    cluster.terminate(1);
    cluster.spawn(1);
    cluster.led_by(1).await;
    leave_free(&cluster, 1, 50);
    cluster.says(1, "the disk is nearly full").await;
    cluster.type_in("delete d --where id.gt=100 --yes --timeout 5m", 0);
    assert_eq!(totals(&cluster, 1).await, json!([100, 0]));
}

#[tokio::test]
#[ignore = "slow"]
async fn bulk_delete_on_a_tight_disk_spares_later_rows() {
    let Some(cluster) = node_on_disk(400) else { return };
    fill(&cluster, 1_000, 50_000).await;
    let insert = async {
        eventually("it has begun", async || (totals(&cluster, 1).await[0] != 1_000).then_some(())).await;
        run(&cluster, "INSERT INTO d VALUES (5000, 7, '')").await.expect(200);
    };
    let (deleted, ()) =
        tokio::join!(cluster.request(1, "DELETE", "/v1/tables/d/rows?all=true&timeout=19s", None), insert);
    deleted.expect(200);
    assert_eq!(totals(&cluster, 1).await, json!([1, 7]));
}

#[tokio::test]
#[ignore = "slow"]
async fn oversized_statements_say_what_to_do_instead() {
    let Some((_cgroup, cluster)) = limited_node() else { return };
    fill(&cluster, 2_500, 20_000).await;
    let statements = ["BEGIN", "UPDATE d SET n = 1", "UPDATE d SET n = 1 WHERE id <= 1000", "COMMIT"];
    let requests = statements.map(|sql| json!({"type": "execute", "stmt": {"sql": sql}}));
    let answer = cluster.post(1, "/v2/pipeline", json!({"requests": requests})).await.expect(200);
    assert_eq!(answer.json["results"][1]["error"]["code"], "SQLITE_TOOBIG", "{}", answer.text);
    assert_eq!(totals(&cluster, 1).await, json!([2_500, 1_000]), "{}", answer.text);

    run(&cluster, "CREATE VIRTUAL TABLE f USING fts5(b, content=d, content_rowid=id)").await.expect(200);
    let refused = run(&cluster, "INSERT INTO f(f) VALUES ('rebuild')").await.expect(413);
    let advice = refused.json["error"]["hint"].as_str().and_then(|hint| hint.split_once("again: "));
    run(&cluster, advice.expect(&refused.text).1).await.expect(200);
}

#[tokio::test]
#[ignore = "slow"]
async fn suddenly_full_disk_keeps_the_recent_history() {
    let Some(mut cluster) = node_on_disk(512) else { return };
    fill(&cluster, 2_000, 10_000).await;
    // A restart leaves no changes that a checkpoint would still have to write.
    cluster.terminate(1);
    cluster.spawn(1);
    cluster.leader().await;
    leave_free(&cluster, 1, 56);
    let history = async || cluster.get(1, "/v1/history?timeout=19s").await.expect(200).json;
    let trimmed = eventually("the history is trimmed", async || Some(history().await).filter(|own| own["oldest"] != 0));
    assert!(trimmed.await["bytes"].as_u64() > Some(4 << 20));
}

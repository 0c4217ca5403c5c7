//! The ways out of full disks of 64 MiB, by the manual alone.

use serde_json::json;

use super::resources::{leave_free, mount_disk};
use crate::harness::{Cluster, eventually};

/// Such a disk is full with less than 7 MiB.
const FULL_MIB: u64 = 5;

/// Runs `ddb` with a login of its own, and returns its exit code and output.
fn run(cluster: &Cluster, args: &[&str]) -> (i32, String) {
    let mut command = cluster.ddb(args);
    command.env("XDG_CONFIG_HOME", cluster.path().join("home")).env("DDB_TIMEOUT", "2m");
    let output = command.output().expect("ddb runs");
    (output.status.code().expect("a code"), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into())
}

#[track_caller]
fn succeed(cluster: &Cluster, args: &[&str]) -> String {
    let (code, output) = run(cluster, args);
    assert_eq!(code, 0, "ddb {args:?}\n{output}");
    output
}

#[track_caller]
fn ddb(cluster: &Cluster, words: &str) -> String {
    succeed(cluster, &words.split(' ').collect::<Vec<_>>())
}

#[track_caller]
fn sql(cluster: &Cluster, text: &str) -> String {
    succeed(cluster, &["sql", "--write", "--yes", "-o", "raw", text])
}

/// Starts nodes, of which those in `small` get a small disk.
async fn start(size: u64, small: &[u64]) -> Option<Cluster> {
    let mut cluster = Cluster::prepare(size, json!({"election_timeout_ms": 2_000, "snapshot_entries": 20}));
    cluster.log_level = "info";
    small.iter().try_for_each(|id| mount_disk(&mut cluster, *id, 64))?;
    (1..=size).for_each(|id| cluster.spawn(id));
    cluster.led_by(1).await;
    Some(cluster)
}

/// Imports rows with an `id`, its last digit as `n`, and a `body` of this size.
fn import(cluster: &Cluster, table: &str, rows: usize, bytes: usize) {
    let lines: Vec<String> = (0..rows).map(|id| format!("{id},{},{}\n", id % 10, "x".repeat(bytes))).collect();
    std::fs::write(cluster.path().join("rows.csv"), format!("id,n,body\n{}", lines.concat())).expect("a file");
    ddb(cluster, &format!("import {table} rows.csv"));
}

fn restart_one_by_one(cluster: &mut Cluster) {
    for id in cluster.ids().into_iter().rev() {
        cluster.terminate(id);
        cluster.spawn(id);
        ddb(cluster, "wait --for nodes=all");
    }
}

/// Fills the disks until `is_full`. Nodes give up some of their log meanwhile.
async fn fill_until(cluster: &Cluster, what: &str, is_full: impl Fn() -> bool) {
    eventually(what, async || {
        cluster.ids().into_iter().for_each(|id| leave_free(cluster, id, FULL_MIB));
        is_full().then_some(())
    })
    .await;
}

#[tokio::test]
#[ignore = "slow"]
async fn operator_logs_in_and_deletes_to_end_full_disks() {
    let Some(mut cluster) = start(3, &[1, 2, 3]).await else { return };
    sql(
        &cluster,
        "PRAGMA sqlite_types = OFF; CREATE TABLE d (id INTEGER PRIMARY KEY, n INT, body TEXT);
         CREATE TABLE total AS SELECT 0 AS deleted;
         CREATE VIRTUAL TABLE f USING fts5(body); INSERT INTO f VALUES ('fox')",
    );
    import(&cluster, "d", 12_000, 1_000);
    // A node checkpoints when it stops. If the disk filled up before that, only more space would help.
    restart_one_by_one(&mut cluster);
    sql(
        &cluster,
        "CREATE TRIGGER count AFTER DELETE ON d BEGIN UPDATE total SET deleted = deleted + 1; END;
         CREATE TRIGGER reindex AFTER UPDATE ON d BEGIN DELETE FROM f; INSERT INTO f VALUES ('fox'); END",
    );
    std::fs::write(cluster.path().join("password"), "correct horse battery").expect("a file");
    ddb(&cluster, "user create sara admin --password-file password");
    ddb(&cluster, "login sara --password-file password");
    ddb(&cluster, "auth on --yes");
    ddb(&cluster, "user create app read:d --no-password");
    ddb(&cluster, "token create leaked read:d --user app");

    let is_refused =
        || run(&cluster, &["update", "d", "11999", "n+=1", "--timeout", "1s"]).1.contains("free some space");
    fill_until(&cluster, "an update is refused, although its trigger deletes", is_refused).await;
    fill_until(&cluster, "no node may fail", || ddb(&cluster, "status -o table").contains("0 more may fail")).await;
    ddb(&cluster, "logout");
    ddb(&cluster, "login sara --password-file password");
    ddb(&cluster, "token revoke leaked --user app");
    ddb(&cluster, "user drop app --yes");
    ddb(&cluster, "history --max-mb 1");
    ddb(&cluster, "verify");
    assert_eq!(succeed(&cluster, &["sql", "-o", "raw", "SELECT body FROM f('fox')"]), "fox\n");
    ddb(&cluster, "delete d --where id.lt=100 --yes");
    sql(&cluster, "DELETE FROM d WHERE id = 100");
    sql(&cluster, "DROP TRIGGER count");
    sql(&cluster, "DROP TRIGGER reindex");
    assert_eq!(ddb(&cluster, "search total deleted=101 --count"), "1\n");
    ddb(&cluster, "delete d --where id.lt=6000 --yes");

    let has_room = async || ddb(&cluster, "status -o table").contains("1 more may fail").then_some(());
    eventually("the deleted rows have made room", has_room).await;
    ddb(&cluster, "insert d 1 n=1");
    assert_eq!(ddb(&cluster, "search d --count"), "6001\n");
    ddb(&cluster, "verify");
}

#[tokio::test]
#[ignore = "make memory-limit"]
async fn deletion_of_many_rows_of_a_hashed_table_ends_on_a_full_disk() {
    let Some(mut cluster) = start(1, &[1]).await else { return };
    let other = Cluster::start_with(1, json!({"shard": 1})).await;
    ddb(&cluster, &format!("shard add 1 {}", other.endpoints()));
    ddb(&cluster, "table create d id:int n:int body --shards 0,1");
    import(&cluster, "d", 120_000, 100);
    // The restart compacts the file, so that it has no free pages.
    cluster.terminate(1);
    leave_free(&cluster, 1, FULL_MIB);
    cluster.spawn(1);
    cluster.led_by(1).await;
    leave_free(&cluster, 1, FULL_MIB);
    ddb(&cluster, "delete d --where n.gt=0 --yes");
    assert_eq!(ddb(&cluster, "search d --count"), "12000\n");
}

#[tokio::test]
#[ignore = "slow"]
async fn follower_names_the_space_that_a_snapshot_lacks() {
    let Some(mut cluster) = start(3, &[3]).await else { return };
    ddb(&cluster, "table create d id:int n:int body");
    import(&cluster, "d", 150, 60_000);
    ddb(&cluster, "verify");
    cluster.terminate(3);
    leave_free(&cluster, 3, 9);
    assert!(run(&cluster, &["doctor"]).1.contains("twice the data"));
    let missed = cluster.get(1, "/v1/status").await.json["nodes"][0]["last_log_index"].as_u64().expect("an index");
    eventually("the leader has purged what node 3 lacks", async || {
        ddb(&cluster, "update d 1 n+=1");
        let last = cluster.get(1, "/v1/status").await.json["nodes"][0]["last_log_index"].as_u64()?;
        let kept = cluster.metric(1, "ddb_log_entries").await?;
        (last > missed + kept + 10).then_some(())
    })
    .await;
    cluster.spawn(3);
    let status =
        async || Some(ddb(&cluster, "status -o table")).filter(|text| text.contains("MiB more for a snapshot"));
    let status = eventually("the status names the missing space", status).await;
    assert!(status.contains("ddb node replace 3") && !status.contains("wait if"), "{status}");
    assert!(!cluster.log(1).contains("a snapshot at revision"), "a transfer began");
    leave_free(&cluster, 3, 64);
    cluster.says(3, "installed a snapshot").await;
    eventually("the alarm ends", async || ddb(&cluster, "status -o table").contains("1 more may fail").then_some(()))
        .await;
}

#[tokio::test]
#[ignore = "make memory-limit"]
async fn deletion_of_many_rows_keeps_later_ones_but_not_those_that_it_has_updated() {
    let Some(cluster) = start(1, &[1]).await else { return };
    sql(&cluster, "PRAGMA sqlite_types = OFF; CREATE TABLE d (id INTEGER PRIMARY KEY, n INT, body TEXT)");
    import(&cluster, "d", 52_000, 1);
    sql(&cluster, "CREATE TRIGGER t AFTER DELETE ON d WHEN old.id = 0 BEGIN UPDATE d SET n = 1 WHERE id = 50000; END");
    // Writes are still accepted.
    leave_free(&cluster, 1, 11);
    let mut delete = cluster.ddb(&["delete", "d", "--all", "--yes", "--timeout", "5m"]);
    let delete = std::thread::spawn(move || delete.assert().success());
    eventually("it has begun", async || (cluster.get(1, "/v1/tables/d/rows/0").await.status == 404).then_some(()))
        .await;
    ddb(&cluster, "insert d 60000 n=7");
    delete.join().expect("the deletion succeeds");
    assert_eq!(sql(&cluster, "SELECT id FROM d"), "60000\n");
}

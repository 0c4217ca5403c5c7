//! Disks that ddb fills by itself: it can checkpoint all that it has accepted, and a drop brings writes back.

use futures::future::join_all;
use serde_json::json;

use super::resources::{leave_free, mount_btrfs, mount_disk, mount_tmpfs};
use crate::harness::{Answer, Cluster, eventually, http};

async fn sql(cluster: &Cluster, database: &str, query: &str) -> Answer {
    cluster.post(1, &format!("/db/{database}/v1/sql?timeout=19s"), json!({"query": query, "write": true})).await
}

/// Repeats a write until it is taken. The space of earlier ones returns in the background, which a fast client can outrun.
async fn once_it_fits(cluster: &Cluster, database: &str, query: &str) {
    let is_taken = async || Some(sql(cluster, database, query).await).filter(|answer| answer.status != 507);
    eventually("the write fits", is_taken).await.expect(200);
}

async fn start(nodes: u64, mount: impl Fn(&mut Cluster, u64) -> Option<()>) -> Option<Cluster> {
    let mut cluster = Cluster::prepare(nodes, json!({"election_timeout_ms": 5_000}));
    cluster.log_level = "info";
    (1..=nodes).try_for_each(|id| mount(&mut cluster, id))?;
    (1..=nodes).for_each(|id| cluster.spawn(id));
    cluster.led_by(1).await;
    create(&cluster, "default").await;
    sql(&cluster, "default", "CREATE TABLE other (body TEXT)").await.expect(200);
    Some(cluster)
}

async fn on_128_mib(nodes: u64) -> Option<Cluster> {
    start(nodes, |cluster, id| mount_tmpfs(cluster, id, 128)).await
}

async fn create(cluster: &Cluster, database: &str) {
    if database != "default" {
        cluster.post(1, "/v1/databases", json!({"name": database})).await.expect(201);
    }
    sql(cluster, database, "CREATE TABLE t (id INTEGER PRIMARY KEY, n INT DEFAULT 0, body TEXT)").await.expect(200);
}

async fn load(cluster: &Cluster, database: &str, thousands: usize, bytes: usize) {
    let insert = format!(
        "WITH RECURSIVE c (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 1000)
         INSERT INTO t (body) SELECT hex(randomblob({bytes} / 2)) FROM c"
    );
    for _ in 0..thousands {
        once_it_fits(cluster, database, &insert).await;
    }
}

/// A node checkpoints when it stops.
async fn restart_without_failed_checkpoints(cluster: &mut Cluster) {
    for id in cluster.ids() {
        cluster.terminate(id);
        let log = cluster.log(id);
        assert!(!log.contains("cannot checkpoint") && !log.contains("checkpoint failed"), "{log}");
    }
    cluster.ids().into_iter().for_each(|id| cluster.spawn(id));
    cluster.led_by(1).await;
}

/// Lets each client insert rows of 1 MB until the disks refuse one, and returns how many were acknowledged.
async fn fill(cluster: &Cluster, database: &str, clients: usize) -> usize {
    // Encoding it for each request would take longer than the nodes do.
    let row = json!({"data": {"body": "x".repeat(1_000_000)}}).to_string();
    let (http, path) = (http(None), format!("/db/{database}/v1/tables/t/rows?timeout=19s"));
    let client = async |number: usize| {
        let url = cluster.url(1 + (number % cluster.ids().len()) as u64, &path);
        let mut rows = 0;
        loop {
            let request = http.post(&url).header("content-type", "application/json").body(row.clone());
            let answer = request.send().await.expect("an answer");
            match answer.status().as_u16() {
                201 => rows += 1,
                507 => return rows,
                // It has found no room in time, or a leader with a full disk has handed over.
                429 | 503 | 504 => {}
                _ => panic!("{:?}", answer.text().await),
            }
        }
    };
    join_all((0..clients).map(client)).await.into_iter().sum()
}

/// Waits until a write is taken that needs a quarter of the disk.
async fn await_space(cluster: &Cluster) {
    let insert = "INSERT INTO other SELECT hex(randomblob(400000)) FROM json_each('[1, 2, 3, 4, 5, 6, 7, 8, 9, 10]')";
    eventually("writes are back", async || (sql(cluster, "default", insert).await.status == 200).then_some(())).await;
}

#[tokio::test]
#[ignore = "make memory-limit"]
async fn scattered_changes_are_refused_and_as_many_adjacent_ones_are_not() {
    let Some(mut cluster) = on_128_mib(1).await else { return };
    cluster.type_in("history --max-mb 1", 0);
    load(&cluster, "default", 190, 300).await;
    restart_without_failed_checkpoints(&mut cluster).await;
    for scattered in ["UPDATE t SET n = 1 WHERE id % 16 = 0", "DELETE FROM t WHERE id % 16 = 0"] {
        assert_eq!(sql(&cluster, "default", scattered).await.expect(507).json["error"]["outcome"], "not_applied");
    }
    sql(&cluster, "default", "UPDATE t SET n = 1 WHERE id <= 5000").await.expect(200);
    // Each of these fits alone.
    for rest in 0..16 {
        let update = format!("UPDATE t SET n = n + 1 WHERE id % 256 = {} AND id <= 189952", 16 * rest);
        sql(&cluster, "default", &update).await.expect(200);
    }
    restart_without_failed_checkpoints(&mut cluster).await;
    assert_eq!(cluster.rows(1, "SELECT count(*), sum(n) FROM t").await, json!([[190_000, 5_000 + 11_872]]));
}

#[tokio::test]
#[ignore = "make memory-limit"]
async fn a_node_with_less_space_than_the_majority_checkpoints_all_that_it_takes() {
    let mount = |cluster: &mut Cluster, id| if id == 3 { mount_tmpfs(cluster, id, 128) } else { Some(()) };
    let Some(mut cluster) = start(3, mount).await else { return };
    cluster.type_in("history --max-mb 1", 0);
    load(&cluster, "default", 18, 3_000).await;
    restart_without_failed_checkpoints(&mut cluster).await;
    leave_free(&cluster, 3, 28);
    // This fits on the majority, but not on node 3.
    let is_refused = async || {
        let body = json!({"query": "UPDATE t SET n = 1 WHERE id <= 3000", "write": true});
        (cluster.post(1, "/v1/sql?dry_run=true", body).await.status == 507).then_some(())
    };
    eventually("the leader knows the space of node 3", is_refused).await;

    // It gets these at once, and has room for only a part.
    cluster.terminate(3);
    for rest in 0..48 {
        sql(&cluster, "default", &format!("UPDATE t SET n = n + 1 WHERE id % 192 = {}", 4 * rest)).await.expect(200);
    }
    cluster.spawn(3);
    cluster.type_in("wait --for nodes=all --timeout 60s", 0);
    cluster.type_in("verify --timeout 60s", 0);
    restart_without_failed_checkpoints(&mut cluster).await;
}

#[tokio::test]
#[ignore = "make memory-limit"]
async fn a_slow_backup_ends_when_it_keeps_a_dropped_table_on_a_full_disk() {
    let Some(mut cluster) = on_128_mib(1).await else { return };
    load(&cluster, "default", 40, 1_000).await;
    fill(&cluster, "default", 1).await;
    let mut backup = http(None).get(cluster.url(1, "/v1/backup")).send().await.expect("an answer");
    cluster.type_in("table drop t --purge --yes", 0);
    cluster.says(1, "ending slow reads").await;
    while let Ok(chunk) = backup.chunk().await {
        assert!(chunk.is_some(), "the backup is complete");
    }
    await_space(&cluster).await;
    restart_without_failed_checkpoints(&mut cluster).await;
}

#[tokio::test]
#[ignore = "make memory-limit"]
async fn a_table_with_indexes_is_rebuilt_on_a_disk_of_twice_the_data() {
    let Some(mut cluster) = on_128_mib(1).await else { return };
    let create = |name| format!("CREATE TABLE {name} (id INTEGER PRIMARY KEY, u TEXT UNIQUE, e TEXT, b TEXT)");
    let index = "CREATE INDEX e ON a (e)";
    let insert = "WITH RECURSIVE c (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 5000)
        INSERT INTO a (u, e, b) SELECT hex(randomblob(18)), hex(randomblob(12)), hex(randomblob(60)) FROM c";
    for statement in [&create("a"), index].into_iter().chain([insert; 9]) {
        once_it_fits(&cluster, "default", statement).await;
    }
    restart_without_failed_checkpoints(&mut cluster).await;
    let copy = "INSERT INTO b SELECT * FROM a; DROP TABLE a; ALTER TABLE b RENAME TO a";
    let rebuild = json!({"query": format!("BEGIN; {}; {copy}; {index}; COMMIT", create("b")), "write": true});
    cluster.post(1, "/v1/sql?timeout=60s", rebuild).await.expect(200);
    restart_without_failed_checkpoints(&mut cluster).await;
}

#[tokio::test]
#[ignore = "make memory-limit"]
async fn many_clients_fill_the_disks_with_large_rows_and_a_drop_frees_them() {
    for nodes in [1, 3] {
        let Some(mut cluster) = on_128_mib(nodes).await else { return };
        let rows = fill(&cluster, "default", 48).await + fill(&cluster, "default", 1).await;
        assert!(rows >= 30, "{rows}");
        assert!(cluster.rows(1, "SELECT count(*) FROM t").await[0][0].as_u64() >= Some(rows as u64));
        cluster.type_in("table drop t --yes", 0);
        await_space(&cluster).await;
        restart_without_failed_checkpoints(&mut cluster).await;
        cluster.type_in("verify", 0);
    }
}

#[tokio::test]
#[ignore = "make memory-limit"]
async fn large_rows_fill_the_disk_after_scattered_deletions_and_a_purge_frees_it() {
    let Some(mut cluster) = on_128_mib(1).await else { return };
    create(&cluster, "shop").await;
    cluster.type_in("--database shop history --max-mb 1", 0);
    load(&cluster, "shop", 16, 3_000).await;
    for rest in 0..8 {
        once_it_fits(&cluster, "shop", &format!("DELETE FROM t WHERE id % 16 = {}", 2 * rest)).await;
    }
    assert!(fill(&cluster, "shop", 4).await >= 20);
    assert!(cluster.get(1, "/v1/status").await.text.contains("ddb database list"));
    cluster.type_in("database drop shop --yes", 0);
    cluster.type_in("database purge shop --yes", 0);
    await_space(&cluster).await;
    restart_without_failed_checkpoints(&mut cluster).await;
}

#[tokio::test]
#[ignore = "make memory-limit"]
async fn purge_frees_a_disk_on_which_checkpoints_fail() {
    for is_killed in [false, true] {
        purge_while_checkpoints_fail(is_killed).await;
    }
}

async fn purge_while_checkpoints_fail(is_killed: bool) {
    let Some(mut cluster) = start(1, |cluster, id| mount_disk(cluster, id, 1_024)).await else { return };
    // A default keeps the log small, which the node could otherwise give up.
    let add_column = format!("ALTER TABLE t ADD COLUMN wide TEXT DEFAULT '{}'", "x".repeat(500_000));
    for database in ["old", "shop"] {
        create(&cluster, database).await;
        sql(&cluster, database, &add_column).await.expect(200);
    }
    let insert =
        "WITH RECURSIVE c (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 7) INSERT INTO t (n) SELECT x FROM c";
    for _ in 0..12 {
        sql(&cluster, "old", insert).await.expect(200);
    }
    restart_without_failed_checkpoints(&mut cluster).await;
    // No checkpoint is due yet when another program takes the space.
    for _ in 0..3 {
        sql(&cluster, "shop", insert).await.expect(200);
    }
    leave_free(&cluster, 1, 19);
    cluster.says(1, "cannot checkpoint").await;
    cluster.type_in("database drop old --yes", 0);
    cluster.type_in("database purge old --yes", 0);
    assert!(!cluster.data(1).join("database-1-0.redb").exists());
    if is_killed {
        cluster.kill(1);
        cluster.spawn(1);
        cluster.leader().await;
    }
    let is_taken = async || (sql(&cluster, "shop", insert).await.status == 200).then_some(());
    eventually("writes are back", is_taken).await;
    assert_eq!(sql(&cluster, "shop", "SELECT count(*) FROM t").await.json["rows"], json!([[28]]));
    cluster.type_in("verify", 0);
}

#[tokio::test]
#[ignore = "make memory-limit"]
async fn updates_that_add_no_data_do_not_fill_btrfs() {
    let Some(mut cluster) = start(1, |cluster, id| mount_btrfs(cluster, id, 512)).await else { return };
    cluster.type_in("history --max-mb 8", 0);
    load(&cluster, "default", 100, 1_000).await;
    let update = "WITH RECURSIVE c (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 400)
        UPDATE t SET n = n + 1 WHERE id IN (SELECT abs(random()) % 100000 FROM c)";
    for _ in 0..500 {
        sql(&cluster, "default", update).await.expect(200);
    }
    restart_without_failed_checkpoints(&mut cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "make memory-limit"]
async fn a_purged_table_returns_its_space_before_the_disk_is_low() {
    let Some(cluster) = on_128_mib(1).await else { return };
    let free = || rustix::fs::statvfs(cluster.data(1)).map(|space| space.f_bavail * space.f_frsize).expect("a disk");
    let stored = || {
        std::os::unix::fs::MetadataExt::blocks(&cluster.data(1).join("store.redb").metadata().expect("a file")) * 512
    };
    cluster.type_in("history --max-mb 1", 0);
    load(&cluster, "default", 30, 1_000).await;
    // Rows at the end of the file keep it from being truncated.
    sql(&cluster, "default", "INSERT INTO other SELECT body FROM t LIMIT 500").await.expect(200);
    eventually("the rows are in the file", async || (stored() > 30 << 20).then_some(())).await;
    assert!(free() > 32 << 20, "the disk is not low");
    cluster.type_in("table drop t --purge --yes", 0);
    eventually("the file gives the space back", async || (stored() < 20 << 20).then_some(())).await;
}

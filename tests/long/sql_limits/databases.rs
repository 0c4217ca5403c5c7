//! Many databases in 256 MiB, and three on a small disk.

use std::fmt::Write as _;

use serde_json::json;

use super::resources::{Cgroup, leave_free, mount_disk};
use crate::harness::{Answer, Cluster, eventually};

/// Of 1 KB each.
const ROWS: usize = 50_000;

async fn sql(cluster: &Cluster, database: &str, query: &str) -> Answer {
    cluster.post(1, &format!("/db/{database}/v1/sql?timeout=19s"), json!({"query": query, "write": true})).await
}

async fn create(cluster: &Cluster, database: &str) {
    cluster.post(1, "/v1/databases", json!({"name": database})).await.expect(201);
    sql(cluster, database, "CREATE TABLE t (id INTEGER PRIMARY KEY, n INT, body TEXT)").await.expect(200);
}

/// Adds about 1 MB.
const INSERT: &str = "WITH RECURSIVE c (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 1000)
    INSERT INTO t (n, body) SELECT 1, hex(randomblob(500)) FROM c";

#[tokio::test]
#[ignore = "make memory-limit"]
async fn twenty_databases_of_50_mb_are_written_and_read_by_turns() {
    let mut cluster = Cluster::prepare(1, json!({}));
    let Some(_cgroup) = Cgroup::around(&mut cluster) else { return };
    cluster.spawn(1);
    cluster.leader().await;
    let mut rows = String::from("id,n,body\n");
    (0..ROWS).for_each(|id| writeln!(rows, "{id},1,{}", format!("x{id:09}").repeat(100)).expect("a line"));
    std::fs::write(cluster.path().join("rows.csv"), rows).expect("a file");
    let databases: Vec<String> = (0..20).map(|number| format!("app{number}")).collect();
    for database in &databases {
        create(&cluster, database).await;
        cluster.type_in(&format!("--database {database} import t rows.csv"), 0);
    }
    for round in 1..=5 {
        for database in &databases {
            sql(&cluster, database, &format!("UPDATE t SET n = n + 1 WHERE id % 50 = {round}")).await.expect(200);
            let lookups = "WITH RECURSIVE c (x) AS (SELECT 0 UNION ALL SELECT x + 7 FROM c LIMIT 7000)
                SELECT (SELECT sum(n) FROM t), count(body) FROM c JOIN t ON id = x";
            let read = cluster.post(1, &format!("/db/{database}/v1/sql?timeout=19s"), json!({"query": lookups})).await;
            assert_eq!(read.expect(200).json["rows"], json!([[ROWS + round * ROWS / 50, 7_000]]));
        }
    }
    assert_eq!(cluster.ended(1), None);
    cluster.kill(1);
    cluster.spawn(1);
    cluster.leader().await;
    // Hashing a gigabyte can take longer than `Cluster::verify` waits.
    cluster.type_in("verify --timeout 2m", 0);
}

#[tokio::test]
#[ignore = "make memory-limit"]
async fn each_of_99_databases_takes_writes_and_then_frees_its_caches() {
    let mut cluster = Cluster::prepare(1, json!({}));
    let Some(_cgroup) = Cgroup::around(&mut cluster) else { return };
    cluster.spawn(1);
    cluster.leader().await;
    for number in 0..99 {
        let database = format!("app{number}");
        create(&cluster, &database).await;
        for _ in 0..2 {
            sql(&cluster, &database, INSERT).await.expect(200);
        }
    }
    let is_freed = async || (cluster.metric(1, "ddb_memory_used_bytes").await? < 100 << 20).then_some(());
    eventually("the caches are freed", is_freed).await;
}

#[tokio::test]
#[ignore = "make memory-limit"]
async fn three_databases_fill_a_disk_together_and_a_purge_frees_it() {
    let mut cluster = Cluster::prepare(1, json!({}));
    let Some(()) = mount_disk(&mut cluster, 1, 128) else { return };
    cluster.spawn(1);
    cluster.leader().await;
    let databases = ["a", "b", "c"];
    for database in databases {
        create(&cluster, database).await;
    }
    // While a slow disk syncs, the other writes keep their reserved space, and a purge of the log holds up Raft.
    let insert = async |database| {
        let answer = sql(&cluster, database, INSERT).await;
        let is_transient = matches!(answer.code(), "no_leader" | "overloaded");
        (!is_transient || answer.json["error"]["outcome"] != "not_applied").then_some(answer)
    };
    let fill = async |database| {
        let mut rows = 0;
        loop {
            match eventually("the write is decided", async || insert(database).await).await {
                answer if answer.status == 200 => rows += 1_000,
                answer if matches!(answer.code(), "disk_full" | "too_large") => return rows,
                answer => panic!("{}", answer.text),
            }
        }
    };
    let acknowledged = futures::future::join_all(databases.map(fill)).await;
    assert!(acknowledged.iter().sum::<usize>() >= 20_000, "{acknowledged:?}");
    // A node checkpoints when it stops. All that it has accepted must fit, before another file takes the space.
    cluster.terminate(1);
    let log = cluster.log(1);
    assert!(!log.contains("cannot checkpoint") && !log.contains("checkpoint failed"), "{log}");
    cluster.spawn(1);
    cluster.leader().await;

    // The node gives up its log meanwhile.
    let is_refused = async || {
        let log_bytes = cluster.metric(1, "ddb_log_bytes").await?;
        leave_free(&cluster, 1, 6);
        let status = sql(&cluster, "c", "UPDATE t SET n = 2 WHERE id = 1").await.status;
        (status == 507 && log_bytes < 8 << 20).then_some(())
    };
    eventually("the disk is full", is_refused).await;
    cluster.post(1, "/v1/databases", json!({"name": "more"})).await.expect(507);
    for database in ["a", "b"] {
        cluster.request(1, "DELETE", &format!("/v1/databases/{database}"), None).await.expect(200);
    }
    cluster.request(1, "DELETE", "/v1/databases/a?purge=true", None).await.expect(200);
    let takes_writes =
        async || (sql(&cluster, "c", "UPDATE t SET n = 3 WHERE id = 1").await.status == 200).then_some(());
    eventually("the purge has made room", takes_writes).await;

    cluster.kill(1);
    cluster.spawn(1);
    cluster.leader().await;
    cluster.request(1, "PATCH", "/v1/databases/b", Some(json!({"dropped": false}))).await.expect(200);
    for (database, rows) in databases.into_iter().zip(acknowledged).skip(1) {
        let count = cluster.get(1, &format!("/db/{database}/v1/tables/t")).await.expect(200).json["rows"].take();
        assert_eq!(count, rows, "{database}");
    }
}

#[tokio::test]
#[ignore = "make memory-limit"]
async fn database_gives_its_free_pages_back_to_a_nearly_full_disk() {
    let mut cluster = Cluster::prepare(1, json!({}));
    let Some(()) = mount_disk(&mut cluster, 1, 256) else { return };
    cluster.spawn(1);
    cluster.leader().await;
    create(&cluster, "shop").await;
    for _ in 0..40 {
        sql(&cluster, "shop", INSERT).await.expect(200);
    }
    cluster.type_in("--database shop history --max-mb 1", 0);
    cluster.type_in("--database shop delete t --where id.gt=1000 --yes", 0);
    cluster.terminate(1);
    // The reserve is 32 MiB, and a node with less than 36 would compact its files when it starts.
    leave_free(&cluster, 1, 38);
    cluster.spawn(1);
    cluster.leader().await;
    let larger_than_the_room = INSERT.replace("LIMIT 1000", "LIMIT 7000");
    let is_taken = async || (sql(&cluster, "shop", &larger_than_the_room).await.status == 200).then_some(());
    eventually("the write is taken", is_taken).await;
    cluster.type_in("verify", 0);
}

/// Starts a node of 256 MiB with this many databases, each with some rows of 900 kB.
async fn with_wide_rows(cluster: &mut Cluster, databases: usize, rows: usize) -> Vec<String> {
    cluster.spawn(1);
    cluster.leader().await;
    let names: Vec<String> = (0..databases).map(|number| format!("app{number}")).collect();
    for name in &names {
        create(cluster, name).await;
        for _ in 0..rows {
            sql(cluster, name, "INSERT INTO t (n, body) VALUES (1, hex(randomblob(450000)))").await.expect(200);
        }
    }
    names
}

#[tokio::test]
#[ignore = "make memory-limit"]
async fn wide_rows_of_99_databases_do_not_stay_in_memory() {
    let mut cluster = Cluster::prepare(1, json!({}));
    let Some(_cgroup) = Cgroup::around(&mut cluster) else { return };
    let databases = with_wide_rows(&mut cluster, 99, 3).await;
    cluster.terminate(1);
    cluster.spawn(1);
    cluster.leader().await;
    cluster.type_in("verify --timeout 2m", 0);
    for database in &databases {
        let read = json!({"query": "SELECT sum(length(body)) FROM t"});
        let answer = cluster.post(1, &format!("/db/{database}/v1/sql"), read).await;
        assert_eq!(answer.expect(200).json["rows"], json!([[2_700_000]]));
    }
}

#[tokio::test]
#[ignore = "make memory-limit"]
async fn writes_that_fit_only_one_by_one_all_commit() {
    let mut cluster = Cluster::prepare(1, json!({}));
    let Some(_cgroup) = Cgroup::around(&mut cluster) else { return };
    let databases = with_wide_rows(&mut cluster, 12, 15).await;
    let update = "UPDATE t SET body = substr(body, 2) || 'x'";
    let mut writers = Vec::new();
    for database in &databases {
        let mut command = cluster.ddb(&["--database", database, "sql", "--write", "--yes", "--timeout", "2m", update]);
        writers.push(std::thread::spawn(move || command.output().expect("the command runs")));
    }
    for output in writers.into_iter().map(|writer| writer.join().expect("no panic")) {
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    }
}

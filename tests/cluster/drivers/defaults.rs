//! The two settings whose defaults do not suit applications: `default_sqlite_types` and `idle_lock_ms`.

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};

use serde_json::json;

use super::hrana::{Stream, execute};
use crate::harness::{Cluster, ddb, http};

const CREATE: &str = "CREATE TABLE t (id TEXT PRIMARY KEY, n INTEGER, x)";
const INSERT: &str = "INSERT INTO t (id, n) VALUES ('a', 1)";

#[tokio::test]
async fn log_and_errors_of_an_older_table_name_the_setting() {
    let cluster = Cluster::start(1).await;
    let mut stream = Stream::default();
    stream.expect(&cluster, &[(CREATE, "ok"), ("CREATE TABLE u (n)", "ok"), (INSERT, "ok")]).await;
    for control in ["BEGIN", "ROLLBACK"] {
        stream.expect(&cluster, &[(control, "ok")]).await;
        for sql in [
            "UPDATE t SET n = n * 1.1",
            "UPDATE t SET x = x'00'",
            "SELECT rowid FROM t",
            "INSERT INTO t (rowid, id) VALUES (7, 'b')",
            "INSERT INTO t (id) VALUES ('')",
        ] {
            let message = stream.request(&cluster, execute(sql)).await["error"]["message"].to_string();
            assert_eq!(message.matches("default_sqlite_types").count(), 1, "{sql}: {message}");
        }
    }
    cluster.says(1, "default_sqlite_types").await;
    assert_eq!(cluster.log(1).matches("default_sqlite_types").count(), 1);
}

#[tokio::test]
async fn demo_warns_of_older_tables_even_if_they_were_dropped() {
    for (option, warns) in [("--quiet", true), ("--sqlite-types=exact", false)] {
        let mut command = Command::new(ddb());
        command.args(["demo", "--nodes=1", option, "--", "sh", "-c", "echo $DDB_ENDPOINTS; cat"]).env_remove("DDB_LOG");
        let mut demo = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        let url = BufReader::new(demo.stdout.take().unwrap()).lines().next().unwrap().unwrap();
        let body = json!({"requests": [execute(CREATE), execute("DROP TABLE t")]}).to_string();
        let request = http(None).post(format!("{url}/v3/pipeline")).header("content-type", "application/json");
        request.body(body).send().await.unwrap().text().await.unwrap();
        let output = demo.wait_with_output().unwrap();
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{stderr}");
        assert_eq!(stderr.contains("ddb demo --sqlite-types=exact"), warns, "{stderr}");
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn idle_transaction_keeps_its_lock_for_idle_lock_ms() {
    let cluster = Cluster::start_with(3, json!({"idle_lock_ms": 299_999})).await;
    let mut stream = Stream::default();
    stream.expect(&cluster, &[(CREATE, "ok"), ("BEGIN IMMEDIATE", "ok"), (INSERT, "ok")]).await;
    let error = cluster.type_in("insert t a --timeout 5s", 6);
    assert!(error.contains("on node 2 has held the write lock"), "{error}");
    stream.expect(&cluster, &[("COMMIT", "ok"), ("BEGIN IMMEDIATE", "ok"), ("UPDATE t SET n = n + 1", "ok")]).await;

    let config = std::fs::read_to_string(cluster.config()).unwrap();
    std::fs::write(cluster.config(), config.replace("299999", "1000")).unwrap();
    assert!(cluster.ok(&["config", "reload"]).contains("idle_lock_ms"));
    cluster.type_in("update t a n=7 --timeout 60s", 0);
    let message = stream.request(&cluster, execute("COMMIT")).await["error"]["message"].to_string();
    assert!(message.contains("is lost") && message.contains("idle_lock_ms"), "{message}");
}

//! What the dashboard asks of the nodes. `make dashboard` tries the page itself in a browser.

use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};
use std::time::Duration;

use rustix::process::Signal;
use serde_json::{Value, json};

use crate::harness::{Cluster, eventually};

#[tokio::test]
#[ignore = "slow"]
async fn every_node_tells_the_load_and_the_log_of_all_that_are_up() {
    let mut cluster = Cluster::start(3).await;
    cluster.post(2, "/v1/tables", json!({"name": "t", "columns": ["id"]})).await.expect(201);
    eventually("node 3 tells of the write of node 2", async || {
        let load = cluster.get(3, "/v1/load?minutes=1").await.expect(200).json;
        assert_eq!((load["step_s"].as_u64(), load["nodes"].as_array().map(Vec::len)), (Some(5), Some(3)), "{load}");
        let writes = load["nodes"][1]["writes"].as_array().expect("a list");
        (writes.iter().filter_map(Value::as_f64).sum::<f64>() > 0.0).then_some(())
    })
    .await;
    cluster.kill(1);
    let lines = eventually("the nodes that are up tell their logs", async || {
        let log = cluster.get(3, "/v1/logs").await.expect(200).text;
        let lines: Vec<Value> = log.lines().map(|line| serde_json::from_str(line).expect("a line")).collect();
        let nodes: BTreeSet<u64> = lines.iter().filter_map(|line| line["node"].as_u64()).collect();
        (nodes == BTreeSet::from([2, 3])).then_some(lines)
    })
    .await;
    assert!(lines.is_sorted_by_key(|line| line["seq"].as_u64()));
    let last = lines.last().and_then(|line| line["seq"].as_u64()).expect("a line");
    let later = cluster.get(3, &format!("/v1/logs?node=2&since={last}")).await.expect(200).text;
    assert!(later.lines().all(|line| line.contains("\"node\":2")), "{later}");
    let bad = cluster.get(3, "/v1/logs?level=warn").await.expect(200).text;
    assert!(!bad.contains("\"level\":\"info\""), "{bad}");
    cluster.get(3, "/v1/logs?level=loud").await.expect(400);
    cluster.get(3, "/v1/slow?all=true").await.expect(200);
}

#[tokio::test]
async fn a_browser_gets_the_page_and_others_the_text_of_release_0_1() {
    let cluster = Cluster::start(1).await;
    let text = cluster.get(1, "/").await.expect(200).text;
    assert_eq!(text, "ddb node 1\n\ntables: /v1/tables\nstatus: /v1/status\nfigures: /metrics\n");
    let page =
        cluster.http.get(cluster.url(1, "/")).header("accept", "text/html,*/*;q=0.8").send().await.expect("an answer");
    assert!(page.text().await.expect("a page").starts_with("<!doctype html>"));
    cluster.get(1, "/dashboard/app.js").await.expect(200);
    cluster.get(1, "/dashboard/..%2fassets.rs").await.expect(404);
}

#[tokio::test]
async fn the_command_passes_on_what_comes_with_the_key_of_its_link() {
    let mut cluster = Cluster::start(3).await;
    let mut command = Command::new(crate::harness::ddb());
    command.args(["dashboard", "--no-open"]).env("DDB_ENDPOINTS", cluster.endpoints()).stdout(Stdio::piped());
    let mut relay = command.stderr(Stdio::null()).spawn().expect("ddb runs");
    let mut link = String::new();
    BufReader::new(relay.stdout.take().expect("a pipe")).read_line(&mut link).expect("a link");
    let (address, key) = link.trim().split_once("/#key=").expect("a key");
    let http = cluster.http.clone();
    let page = http.get(address).header("accept", "text/html").send().await.expect("an answer");
    assert_eq!(page.headers()["content-type"], "text/html; charset=utf-8");

    let tables = format!("{address}/v1/tables");
    assert_eq!(http.get(&tables).send().await.expect("an answer").status(), 401);
    assert_eq!(http.get(&tables).bearer_auth("x".repeat(key.len())).send().await.expect("an answer").status(), 401);
    let other = http.get(&tables).bearer_auth(key).header("host", "evil.example").send().await.expect("an answer");
    assert_eq!(other.status(), 403);
    // A browser says whose page asks: here it is the relay's own.
    let create = http.post(&tables).bearer_auth(key).header("origin", address).header("sec-fetch-site", "same-origin");
    let body = json!({"name": "t", "columns": ["id:int"]}).to_string();
    let created = create.header("content-type", "application/json").body(body).send().await.expect("an answer");
    assert_eq!(created.status(), 201);
    assert_eq!(page.headers()["ddb-endpoints"], cluster.node(1).address, "for copied commands");
    // Node 1 is frozen: its connections stay open and say nothing.
    cluster.signal(1, Signal::STOP);
    let answer = http.get(format!("{address}/v1/status")).bearer_auth(key).timeout(Duration::from_secs(20)).send();
    assert_eq!(answer.await.expect("another node's answer").status(), 200);
    cluster.signal(1, Signal::CONT);
    cluster.kill(1);
    eventually("another node answers", async || {
        let answer = http.get(&tables).bearer_auth(key).send().await.expect("an answer");
        answer.text().await.expect("a text").contains("\"name\":\"t\"").then_some(())
    })
    .await;
    relay.kill().expect("it ran");
    relay.wait().expect("it has ended");
}

#[tokio::test]
async fn a_dry_run_describes_changes_of_the_schema_and_knows_when_there_are_none() {
    let cluster = Cluster::start(1).await;
    let schema = "CREATE TABLE t (a, b); CREATE TRIGGER tr AFTER INSERT ON t BEGIN SELECT 1; END";
    cluster.write(1, schema).await.expect(200);
    let dry_run = async |query: &str| {
        cluster.post(1, "/v1/sql?dry_run=true", json!({"query": query, "write": true})).await.expect(200).json
    };
    let answer = dry_run("DROP TRIGGER tr; ALTER TABLE t DROP COLUMN b; DELETE FROM t WHERE a").await;
    let dropped = r#"drop column "b" of table "t" with its values"#;
    let statements = json!([
        {"action": "drop_trigger", "name": "tr", "schema_change": r#"drop trigger "tr""#},
        {"action": "alter_table", "name": "t", "schema_change": dropped, "dropped_column": "b"},
        {"action": "delete", "name": "t"},
    ]);
    assert_eq!(answer["statements"], statements);
    for (query, changes_nothing) in [
        ("DROP TRIGGER tr", false),
        ("PRAGMA user_version = 7", false),
        ("CREATE VIEW v AS SELECT 1", false),
        ("INSERT INTO t VALUES (1, 2)", false),
        ("DROP TRIGGER IF EXISTS other", true),
        ("CREATE TABLE IF NOT EXISTS t (a)", true),
        ("DELETE FROM t", true),
    ] {
        assert_eq!(dry_run(query).await["changes_nothing"] == true, changes_nothing, "{query}");
    }
}

#[tokio::test]
async fn an_export_takes_an_order() {
    let cluster = Cluster::start(1).await;
    let rows = "CREATE TABLE t (id INTEGER PRIMARY KEY, n INT); INSERT INTO t VALUES (1, 5), (2, 9), (3, 7), (4, 0)";
    cluster.write(1, rows).await.expect(200);
    let export = cluster.get(1, "/v1/tables/t/export?format=csv&order=-n&filter=n.gt=0").await.expect(200);
    assert_eq!(export.text, "id,n\n2,9\n3,7\n1,5\n");
}

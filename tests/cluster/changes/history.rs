//! The history and its feeds beside large writes, restores, renames, other histories and dropped tables.

use std::fs;

use serde_json::{Value, json};

use super::undo::{fill, run};
use crate::harness::{Cluster, eventually};
use crate::security::{ask, closed, saved_token, say};

const LONG: &str = "n, hex(zeroblob(10000))";

async fn oldest(cluster: &Cluster) -> Value {
    cluster.get(1, "/v1/history").await.expect(200).json["oldest"].clone()
}

/// 700 rows of 20 KB.
async fn fill_docs(cluster: &Cluster) {
    for part in 0..7 {
        cluster.commit(1, &fill("docs (id, body)", 100, &format!("{} + {LONG}", part * 100))).await;
    }
}

/// The number of changes in each record of a feed.
async fn record_sizes(cluster: &Cluster, node: u64, since: u64) -> Vec<usize> {
    let feed = cluster.get(node, &format!("/v1/changes?follow=false&since={since}")).await.expect(200).text;
    let size =
        |line: &str| serde_json::from_str::<Value>(line).expect("JSON")["changes"].as_array().expect("a record").len();
    feed.lines().map(size).filter(|size| *size > 0).collect()
}

#[tokio::test]
#[ignore = "slow"]
async fn large_writes_are_recorded_and_reach_a_node_by_its_snapshot() {
    let mut cluster = Cluster::start_with(3, json!({"snapshot_entries": 16})).await;
    cluster.commit(1, "PRAGMA sqlite_types = OFF; CREATE TABLE docs (id INT PRIMARY KEY, body TEXT)").await;
    cluster.kill(3);
    fill_docs(&cluster).await;
    let deleted = cluster.commit(1, "DELETE FROM docs WHERE id > 0").await;
    assert!(cluster.type_in(&format!("undo {deleted} --yes --timeout 19s"), 0).contains("reverted 700 rows"));
    let mut writes = 0;
    eventually("the leader's log has only later writes", async || {
        cluster.commit(1, "UPDATE docs SET body = body WHERE id = 1").await;
        writes += 1;
        let entries = cluster.metric(1, "ddb_log_entries").await;
        // The figure lags behind the writes.
        entries.filter(|entries| entries + 40 < writes)
    })
    .await;
    cluster.spawn(3);
    cluster.says(3, "installed a snapshot").await;
    for node in [1, 3] {
        assert_eq!(record_sizes(&cluster, node, deleted - 1).await[0], 700, "one record, at node {node}");
        let versions = cluster.get(node, "/v1/tables/docs/rows/699/history").await.expect(200).json;
        assert_eq!(versions["versions"][1]["revision"], deleted);
    }
    assert_eq!(oldest(&cluster).await, 0);
    cluster.verify().await;
}

#[tokio::test]
#[ignore = "slow"]
async fn imports_and_expiry_are_cut_by_the_size_of_the_old_rows() {
    let cluster = Cluster::start(1).await;
    cluster.commit(1, "PRAGMA sqlite_types = OFF; CREATE TABLE docs (id INT PRIMARY KEY, body TEXT, until DATETIME DEFAULT '2020-01-01')").await;
    fill_docs(&cluster).await;
    let file: String = (1..=700).map(|id| format!("{id},short\n")).collect();
    fs::write(cluster.path().join("docs.csv"), format!("id,body\n{file}")).unwrap();
    let imported = run(&cluster, "import docs docs.csv --on-conflict replace");
    let sizes = record_sizes(&cluster, 1, 8).await;
    assert_eq!((sizes.len(), sizes.iter().sum()), (4, 700), "14 MB in writes of 4 MiB: {sizes:?}");
    cluster.type_in(&format!("undo {imported} --yes --timeout 19s"), 0);
    cluster.type_in("table alter docs ttl until", 0);
    eventually("all have expired", async || (cluster.get(1, "/v1/tables/docs").await.json["rows"] == 0).then_some(()))
        .await;
    let commands = cluster.get(1, "/v1/tables/docs/history").await.json["commands"].clone();
    assert_eq!(commands.as_array().unwrap().iter().filter(|command| command["op"] == "expire").count(), 4);
    assert_eq!(oldest(&cluster).await, 0);
}

#[tokio::test]
#[ignore = "slow"]
async fn undo_does_not_push_its_source_out_of_the_history() {
    // The foreign key makes the undo one large script.
    for (megabytes, key, by_sql) in [(2, "", false), (2, "", true), (6, "REFERENCES docs", true)] {
        let cluster = Cluster::start(1).await;
        let insert = fill("docs", 50 * megabytes, LONG);
        cluster
            .commit(
                1,
                &format!(
                    "PRAGMA sqlite_types = OFF; CREATE TABLE docs (id INT PRIMARY KEY {key}, body TEXT); {insert}"
                ),
            )
            .await;
        let deleted = match by_sql {
            true => cluster.commit(1, "DELETE FROM docs").await,
            false => run(&cluster, "delete docs --where id.ge=0 --yes"),
        };
        cluster.type_in(&format!("undo {deleted} --yes --timeout 19s"), 0);
        cluster.type_in(&format!("history --max-mb {megabytes}"), 0);
        eventually("the history is trimmed", async || (oldest(&cluster).await != 0).then_some(())).await;
        assert!(oldest(&cluster).await.as_u64().unwrap() < deleted);
    }
}

#[tokio::test]
async fn a_write_that_is_larger_than_the_history_warns() {
    let cluster = Cluster::start(1).await;
    cluster
        .commit(
            1,
            &format!(
                "PRAGMA sqlite_types = OFF; CREATE TABLE docs (id INT PRIMARY KEY, body TEXT); {}",
                fill("docs", 150, LONG)
            ),
        )
        .await;
    cluster.type_in("history --max-mb 2", 0);
    let answer = cluster.request(1, "DELETE", "/v1/tables/docs/rows?all=true&limit=150", None).await.expect(200).json;
    assert!(answer["warnings"][0].as_str().unwrap().contains("it cannot be undone"), "{}", answer["warnings"]);
    cluster.says(1, "changed more than the 2 MiB that the history keeps").await;
}

#[tokio::test]
async fn restoring_a_backup_of_one_table_keeps_the_history_and_the_keys_of_others() {
    let cluster = Cluster::start(1).await;
    cluster
        .commit(1, "CREATE TABLE s (v); CREATE TABLE n (id INT PRIMARY KEY, c INT); INSERT INTO n VALUES (1, 0)")
        .await;
    cluster.type_in("backup s.ddb --table s", 0);
    let increment = async || {
        let body = json!({"query": "UPDATE n SET c = c + 1 WHERE id = 1", "write": true});
        cluster.send(1, "POST", "/v1/sql", &[("idempotency-key", "once")], Some(body)).await.unwrap().expect(200)
    };
    increment().await;
    cluster.type_in("watch --all --no-follow --cursor all.at", 0);
    cluster.type_in("restore s.ddb", 5);
    cluster.type_in("restore s.ddb --replace --yes", 0);
    increment().await;
    assert_eq!((cluster.type_in("get n 1 -o csv", 0).as_str(), oldest(&cluster).await), ("id,c\n1,1\n", json!(0)));

    cluster.type_in("update n 1 c=7", 0);
    assert!(cluster.type_in("watch --all --no-follow --cursor all.at", 5).contains("--report-replaced"));
    let input = cluster.type_in("watch --all --no-follow --since 1 --report-replaced --exec cat", 0);
    assert!(input.contains(r#""op":"replace","table":"s","row_id":null"#), "{input}");
    let changes = cluster.type_in("watch --all --no-follow --cursor all.at --report-replaced", 0);
    assert!(changes.contains("  replace  ") && changes.contains("c: 1 → 7"), "{changes}");
}

#[tokio::test]
async fn feeds_follow_columns_through_renames_and_say_how_a_table_changed() {
    let cluster = Cluster::start(1).await;
    let since = run(&cluster, "table create o id state:text note:text until:timestamp");
    cluster.type_in("insert o 1 state=paid note=none", 0);
    cluster.type_in("table alter o rename state to status rename note to state add z:int:default=7", 0);
    let watch = |words: &str, code| cluster.type_in(&format!("watch o {words} --since {since} --no-follow"), code);
    assert!(watch("status=paid", 0).contains("insert  1"));
    assert!(watch("state=paid", 0).contains("insert  1"), "a reader from before the rename meant the old column");
    assert!(watch("--columns status", 0).contains("insert  1  state=paid\n"));
    assert!(watch("until.gt=now", 8).contains("feeds do not take relative times"));
    let alter: Value = serde_json::from_str(watch("-o jsonl", 0).lines().last().unwrap()).unwrap();
    let columns = &alter["changes"][0]["columns"];
    assert_eq!(columns[1], json!({"name": "status", "type": "text", "renamed_from": "state"}));
    assert_eq!(columns[4], json!({"name": "z", "type": "int", "added": true, "default": 7}));
    assert_eq!(
        cluster.type_in(&format!("search o --at {since} -o csv"), 0).lines().next(),
        Some("id,state,note,until")
    );
}

#[tokio::test]
#[ignore = "slow"]
async fn a_cursor_of_another_history_is_refused() {
    let (old, new) = (Cluster::start(1).await, Cluster::start(1).await);
    for (cluster, rows) in [(&old, 2), (&new, 5)] {
        cluster.type_in("table create t id v", 0);
        (0..rows).for_each(|id| drop(cluster.type_in(&format!("insert t {id} v=1"), 0)));
    }
    let cursor = old.path().join("t.at");
    let watch = format!("watch t --no-follow --cursor {}", cursor.display());
    old.type_in(&watch, 0);
    assert_eq!(fs::read_to_string(&cursor).unwrap(), "3\n");
    assert!(new.type_in(&watch, 5).contains("from another history"));

    // Dropping the history changes nothing.
    old.type_in("history --keep 1ms", 0);
    eventually("the history is dropped", async || (oldest(&old).await == 3).then_some(())).await;
    old.type_in(&watch, 0);
    assert!(new.type_in(&watch, 5).contains("from another history"));
    assert_eq!(new.type_in(&format!("{watch} --initial"), 0).matches("  row  ").count(), 5);

    // A position that a script has written is trusted.
    fs::write(&cursor, "3\n").unwrap();
    old.type_in(&watch, 0);
}

#[tokio::test]
async fn pages_of_versions_are_whole_for_a_row_that_comes_and_goes() {
    let cluster = Cluster::start(1).await;
    cluster.commit(1, "PRAGMA sqlite_types = OFF; CREATE TABLE locks (id TEXT PRIMARY KEY, v TEXT)").await;
    let (insert, delete) =
        ("INSERT INTO locks VALUES ('a', hex(zeroblob(400000)))", "DELETE FROM locks WHERE id = 'a'");
    let turn = [insert, "UPDATE locks SET v = v WHERE id = 'a'", &format!("{delete}; {insert}"), delete];
    for query in turn.iter().cycle().take(11) {
        cluster.commit(1, query).await;
    }
    for (limit, pages) in [(1, 11), (3, 4), (1_000, 2)] {
        let (mut revisions, mut cursor, mut count) = (Vec::new(), String::new(), 0);
        loop {
            let page = cluster.get(1, &format!("/v1/tables/locks/rows/a/history?limit={limit}{cursor}")).await.json;
            revisions.extend(page["versions"].as_array().unwrap().iter().map(|it| it["revision"].as_u64().unwrap()));
            count += 1;
            let Some(next) = page["cursor"].as_str() else { break };
            cursor = format!("&cursor={next}");
        }
        assert_eq!((revisions, count), ((2..=12).rev().collect(), pages));
    }
}

#[tokio::test]
async fn a_dropped_table_is_only_shown_to_those_who_could_read_it() {
    let cluster = closed(1).await;
    let token = |user: &str| {
        say(&cluster, &format!("user create {user} read:t --no-password"), 0);
        let made = say(&cluster, &format!("token create {user} as:{user} --user {user} -q"), 0);
        fs::write(cluster.path().join(user), made.lines().next().unwrap()).unwrap();
    };
    token("early");
    for command in ["table create t id ssn", "insert t 1 ssn=secret", "table drop t --yes", "table create t id note"] {
        say(&cluster, command, 0);
    }
    token("late");
    let watch = |user: &str, code| say(&cluster, &format!("watch t --since 10m --no-follow --token-file {user}"), code);
    let seen = watch("early", 4);
    assert!(seen.contains("ssn=secret") && seen.contains("a new one begins at revision"), "{seen}");
    assert!(!watch("late", 5).contains("secret"));
    assert!(!say(&cluster, "history t --token-file late", 0).contains("inserted"));
    let since = seen.trim_end().rsplit(' ').next().unwrap();
    assert!(say(&cluster, &format!("watch t --since {since} --no-follow --token-file late"), 9).contains("older than"));
    // A later user of the same name is somebody else.
    say(&cluster, "user drop early --yes", 0);
    token("early");
    assert!(!watch("early", 5).contains("secret"));
}

#[tokio::test]
async fn a_write_does_not_join_the_command_of_another_user() {
    let cluster = closed(1).await;
    say(&cluster, "table create t id", 0);
    say(&cluster, "user create omar write --no-password", 0);
    let omar = say(&cluster, "token create ci write --user omar -q", 0);
    let mut command = None;
    for (id, token) in [saved_token(&cluster).as_str(), omar.lines().next().unwrap()].into_iter().enumerate() {
        let request = cluster.http.put(cluster.url(1, &format!("/v1/tables/t/rows/{id}"))).bearer_auth(token);
        let request = command.into_iter().fold(request, |request, first: u64| request.header("ddb-command", first));
        let answer = request.body(r#"{"data": {}}"#).send().await.unwrap().text().await.unwrap();
        command = serde_json::from_str::<Value>(&answer).unwrap()["revision"].as_u64();
    }
    let listed = ask(&cluster, 1, &saved_token(&cluster), ("GET", "/v1/tables/t/history"), None).await.json;
    assert_eq!((listed["commands"][0]["revision"].as_u64(), &listed["commands"][0]["by"]), (command, &json!("omar")));
}

#[tokio::test]
async fn an_old_value_that_does_not_fit_todays_type_passes_no_filter() {
    let cluster = Cluster::start(1).await;
    for command in ["table create m id x:text", "insert m 1 x=abc", "update m 1 x=5", "table alter m type x int"] {
        cluster.type_in(command, 0);
    }
    let watch = |filter: &str| cluster.type_in(&format!("watch m {filter} --since 1 --no-follow"), 0);
    assert!(!watch("x.null=true").contains("abc") && watch("x.gt=4").contains("3  insert  1"));
}

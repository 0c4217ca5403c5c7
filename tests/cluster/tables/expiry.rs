//! Rows that go once their time has come.

#![allow(clippy::disallowed_methods, reason = "it compares with the clock of this machine")]

use std::time::Duration;

use serde_json::json;

use crate::feed::Lines;
use crate::harness::{Cluster, eventually};
use crate::security::{ask, closed, say, token};

/// A timestamp so many milliseconds from now.
fn from_now(ms: i64) -> String {
    let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).expect("a clock");
    ddb_model::utc_ms((now.as_millis() as i64 + ms) as u64)
}

#[tokio::test]
async fn times_relative_to_now_mean_the_time_of_the_log_entry() {
    let cluster = Cluster::start(3).await;
    cluster.type_in("table create sessions id until:timestamp note", 0);
    let before = from_now(0);
    cluster.type_in("insert sessions 7 until=+30m note=now", 0);
    let row = cluster.get(2, "/v1/tables/sessions/rows/7").await.json["data"].clone();
    let until = row["until"].as_str().expect("a timestamp");
    assert!(until >= from_now(1_790_000).as_str() && until <= from_now(1_800_000).as_str(), "{row} {before}");
    assert_eq!(row["note"], "now", "only timestamps are relative");
    cluster.type_in("insert sessions 8 until=-1d", 0);
    let count = |filter: &str| cluster.type_in(&format!("search sessions {filter} --count"), 0);
    assert_eq!(
        (count("until.gt=now"), count("until.lt=now"), count("until.gt=+1h")),
        ("1\n".into(), "1\n".into(), "0\n".into())
    );
    // The same write under the same key is recognized, although time has passed.
    let insert = async |node| {
        let (key, row) = ([("idempotency-key", "k")], json!({"data": {"until": "+1h"}}));
        cluster.send(node, "PUT", "/v1/tables/sessions/rows/9", &key, Some(row)).await.expect("an answer").expect(201)
    };
    assert_eq!(insert(1).await.json["revision"], insert(2).await.json["revision"]);
    cluster.type_in("update sessions 8 until=now --if until.lt=now", 0);
    cluster.type_in("update sessions 8 until=now --if until.gt=now", 5);
    cluster.type_in("delete sessions --where until.lt=+45m --yes", 0);
    assert_eq!(cluster.type_in("search sessions --keys-only", 0), "9\n");
    cluster.type_in("insert sessions 10 until=+30x", 8);
    let rows: String = (0..1_100).map(|n| format!("{n},+1h\n")).collect();
    std::fs::write(cluster.path().join("many.csv"), format!("id,until\n{rows}")).expect("a file");
    cluster.type_in("table create many id until:timestamp", 0);
    cluster.type_in("import many many.csv", 0);
    assert_eq!(cluster.type_in("search many until.gt=+45m --count", 0), "1100\n");
    cluster.verify().await;
}

#[tokio::test]
async fn a_row_goes_once_its_time_has_come_and_never_before() {
    let cluster = Cluster::start(3).await;
    cluster.type_in("table create sessions id user:unique until:timestamp --ttl until", 0);
    let mut feed = Lines::of(&cluster.http, &cluster.url(2, "/v1/tables/sessions/changes")).await;
    let put = async |id: &str, until: Option<String>| {
        let row = json!({"data": {"user": id, "until": until}});
        cluster.request(1, "PUT", &format!("/v1/tables/sessions/rows/{id}"), Some(row)).await.expect(201);
    };
    put("soon", Some(from_now(1_500))).await;
    put("late", Some(from_now(600_000))).await;
    put("ever", None).await;
    assert_eq!(cluster.get(1, "/v1/tables/sessions/rows").await.json["count"], 3);
    let gone = eventually("the row has gone", async || {
        let left = cluster.get(3, "/v1/tables/sessions/rows").await.json;
        (left["count"] == 2).then(|| from_now(0))
    })
    .await;
    let mut last = feed.record().await.expect("a record");
    while last["changes"][0]["op"] != "delete" {
        last = feed.record().await.expect("a record");
    }
    let change = &last["changes"][0];
    assert_eq!((&change["why"], &change["row_id"]), (&json!("expired"), &json!("soon")));
    assert!(last["time"].as_str() >= change["before"]["until"].as_str() && last["time"].as_str() <= Some(&gone));
    // Its unique value is free again.
    let again = json!({"data": {"user": "soon"}});
    cluster.request(2, "PUT", "/v1/tables/sessions/rows/other", Some(again)).await.expect(201);
    cluster.type_in("table alter sessions no-ttl", 0);
    put("kept", Some(from_now(-1_000))).await;
    tokio::time::sleep(Duration::from_millis(600)).await;
    cluster.get(1, "/v1/tables/sessions/rows/kept").await.expect(200);
    cluster.type_in("table alter sessions ttl until", 0);
    eventually("it goes at last", async || {
        (cluster.get(1, "/v1/tables/sessions/rows/kept").await.status == 404).then_some(())
    })
    .await;
    let refused = cluster.post(1, "/v1/tables", json!({"name": "t", "columns": ["id", "n:int"], "ttl": "n"})).await;
    assert_eq!(refused.expect(422).code(), "type_mismatch");
    cluster.verify().await;
}

#[tokio::test]
#[ignore = "slow"]
async fn a_row_with_too_many_children_raises_an_alarm_until_they_are_deleted() {
    let cluster = closed(3).await;
    let run = |words: &str| say(&cluster, words, 0);
    run("table create runs id:text until:timestamp --ttl until");
    run("table create logs id:int run:text:references=runs:on-delete=cascade");
    run("insert runs nightly");
    run("insert runs small");
    let rows: String = (0..10_001).map(|id| format!("{id},nightly\n")).collect();
    std::fs::write(cluster.path().join("logs.csv"), format!("id,run\n{rows}")).expect("a file");
    run("import logs logs.csv");
    run("update runs --all --yes until=-1h");
    cluster.says(1, r#""nightly" in table "runs""#).await;
    let named = "the log of node 1 names them";
    eventually("the alarm is raised", async || run("status").contains(named).then_some(())).await;
    assert!(run("doctor").contains(named));
    assert_eq!((run("search runs --keys-only"), run("search logs --count")), ("nightly\n".into(), "10001\n".into()));
    let stranger = token(&cluster, "omar", "read:other");
    for node in cluster.ids() {
        let status = ask(&cluster, node, &stranger, ("GET", "/v1/status"), None).await.json.to_string();
        assert!(status.contains("expiry_overdue") && !status.contains("nightly"), "{status}");
    }
    run("delete logs --where run=nightly --yes");
    eventually("the alarm clears", async || (!run("status").contains(named)).then_some(())).await;
    assert_eq!(run("search runs --count"), "0\n");
}

//! Tests of the past: history, reads as of a moment, and undo.

use serde_json::json;

use crate::harness::Cluster;

/// A table with three rows, one of which changed and one was deleted.
async fn students(cluster: &Cluster) {
    cluster.type_in("table create students id name grade", 0);
    cluster.type_in("insert students 1 name=Ahmed grade=B", 0);
    cluster.type_in("insert students 2 name=Sara grade=A", 0);
    cluster.type_in("update students 1 grade=A", 0);
    cluster.type_in("delete students 2 --yes", 0);
}

#[tokio::test]
async fn history_tells_commands_and_versions_and_moments_show_the_rows_of_then() {
    let cluster = Cluster::start(3).await;
    students(&cluster).await;
    let list = cluster.get(2, "/v1/tables/students/history").await.expect(200).json;
    let told: Vec<String> = list["commands"]
        .as_array()
        .expect("a list")
        .iter()
        .map(|command| format!("{} {} {}", command["revision"], command["op"], command["rows"]))
        .collect();
    assert_eq!(told, ["5 \"delete\" 1", "4 \"update\" 1", "3 \"insert\" 1", "2 \"insert\" 1", "1 \"create\" 0"]);
    assert_eq!(list["complete"], true);
    let versions = cluster.get(3, "/v1/tables/students/rows/2/history").await.expect(200).json;
    assert_eq!(versions["versions"][0]["data"], json!(null));
    assert_eq!(versions["versions"][1]["data"]["name"], "Sara");
    cluster.get(1, "/v1/tables/students/rows/9/history").await.expect(404);
    for id in cluster.ids() {
        let page = cluster.get(id, "/v1/tables/students/rows?at=3&min_revision=5").await.expect(200);
        assert_eq!(
            (&page.json["count"], &page.json["rows"][0]["data"]["grade"], &page.json["revision"]),
            (&json!(2), &json!("B"), &json!(3))
        );
        let row = cluster.get(id, "/v1/tables/students/rows/2?at=3").await.expect(200);
        assert_eq!((row.header("ddb-revision"), &row.json["data"]["name"]), (Some("3"), &json!("Sara")));
        let query = json!({"query": "SELECT count(*) FROM students WHERE grade = 'A'"});
        let counted = cluster.post(id, "/v1/sql?at=4", query).await.expect(200);
        assert_eq!(counted.json["rows"], json!([[2]]));
    }
    assert_eq!(cluster.get(1, "/v1/tables/students/rows?at=99").await.expect(400).code(), "bad_request");
    assert!(cluster.type_in("export students --at 3", 0).contains("Sara"));
    let info = cluster.get(2, "/v1/history?at=4").await.expect(200).json;
    assert_eq!((&info["revision"], &info["time"]), (&json!(4), &list["commands"][1]["time"]), "{info}");
    let lines = cluster.type_in("history students", 0);
    let first = lines.lines().next().expect("a line");
    assert!(first.ends_with("  5  deleted 1 row") && lines.ends_with("  1  created the table\n"), "{lines}");
    let later = cluster.get(1, "/v1/tables/students/rows/1/history?since=2").await.expect(200).json;
    assert_eq!(
        (&later["versions"][0]["revision"], &later["versions"][1], &later["cursor"]),
        (&json!(4), &json!(null), &json!(null))
    );
    let refused = cluster.post(1, "/v1/undo", json!({"revision": 99})).await.expect(400);
    assert!(refused.text.contains("does not exist yet"), "{}", refused.text);
    cluster.type_in("table create later id", 0);
    assert_eq!(cluster.get(1, "/v1/tables/later/rows?at=3").await.expect(404).code(), "table_not_found");
}

#[tokio::test]
async fn a_whole_command_is_taken_back_unless_a_row_has_changed_since() {
    let cluster = Cluster::start_for_large_writes(3).await;
    cluster.type_in("table create t id v:int", 0);
    let rows: String = (0..3_000).map(|n| format!("{{\"id\":\"{n}\",\"v\":{n}}}\n")).collect();
    std::fs::write(cluster.path().join("rows.jsonl"), rows).expect("a file");
    cluster.type_in("import t rows.jsonl", 0);
    let all = cluster.type_in("export t", 0);
    cluster.type_in("delete t --where v.ge=0 --yes", 0);
    let last = cluster.get(1, "/v1/tables/t/history").await.json["commands"][0].clone();
    assert_eq!((&last["op"], &last["rows"]), (&json!("delete"), &json!(3_000)), "several writes are one command");
    let revision = last["revision"].as_u64().expect("a revision");
    assert!(cluster.type_in(&format!("undo {} --dry-run", revision + 1), 0).contains("3000 rows"));
    cluster.type_in(&format!("undo {} --yes", revision + 1), 0);
    assert_eq!(cluster.type_in("export t", 0), all);
    // Sent again under its key, to another node, it has the first answer.
    let key = [("idempotency-key", "again")];
    cluster.type_in("delete t --where v.ge=0 --yes", 0);
    let last = cluster.get(1, "/v1/tables/t/history").await.json["commands"][0]["revision"].clone();
    let body = json!({"revision": last, "on_conflict": "skip"});
    let first = cluster.send(1, "POST", "/v1/undo", &key, Some(body.clone())).await.expect("an answer").expect(200);
    let again = cluster.send(2, "POST", "/v1/undo", &key, Some(body)).await.expect("an answer").expect(200);
    assert_eq!((&first.json["rows"], &again.json), (&json!(3_000), &first.json));
    let undone = cluster.get(1, "/v1/tables/t/history").await.json["commands"][0]["revision"].clone();
    cluster.type_in("update t 7 v=70", 0);
    let refused = cluster.post(1, "/v1/undo", json!({"revision": undone})).await.expect(412);
    assert!(refused.code() == "condition_failed" && refused.text.contains("\\\"7\\\""), "{}", refused.text);
    cluster.type_in(&format!("undo {undone} --on-conflict skip --yes"), 0);
    assert_eq!(cluster.type_in("search t --keys-only", 0).trim(), "7");
    cluster.verify().await;
}

#[tokio::test]
async fn a_migration_leaves_the_past_as_it_was_and_its_feed_has_the_new_values() {
    let cluster = Cluster::start(1).await;
    cluster.type_in("table create t id:int a:int b:int", 0);
    cluster.type_in("insert t 1 a=1 b=2", 0);
    let migration = "UPDATE t SET a = 5; ALTER TABLE t DROP b; ALTER TABLE t ADD c INT; UPDATE t SET c = 7";
    cluster.ddb(&["sql", "--write", "--yes", migration]).assert().success();
    let past = cluster.get(1, "/v1/tables/t/rows/1?at=2").await.expect(200);
    assert_eq!(past.json["data"], serde_json::json!({"id": 1, "a": 1, "b": 2}));
    for since in [0, 2] {
        let feed = cluster.get(1, &format!("/v1/tables/t/changes?follow=false&since={since}")).await.expect(200).text;
        assert!(feed.contains(r#""after":{"id":1,"a":5,"c":7}}]"#), "{feed}");
    }
}

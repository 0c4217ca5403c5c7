//! SQL that writes, against real nodes: transactions through all of them, keys, the next row of a queue, and the shell.

use std::collections::BTreeSet;

use crate::harness::{Answer, Cluster};
use futures::future::join_all;
use predicates::prelude::*;
use predicates::str::contains;
use serde_json::{Value, json};

#[tokio::test]
async fn one_statement_answers_like_a_query_and_several_a_result_each() {
    let cluster = Cluster::start(3).await;
    let made = cluster
        .write(2, "PRAGMA sqlite_types = OFF; CREATE TABLE t (id INTEGER PRIMARY KEY, n INT NOT NULL)")
        .await
        .expect(200);
    assert_eq!(made.json["rows"], json!([]));
    let one = cluster.write(3, "INSERT INTO t (n) VALUES (5), (6) RETURNING id, n").await.expect(200);
    let revision = one.json["revision"].as_u64().expect("a revision");
    let wanted = json!({
        "columns": [{"name": "id", "type": "int"}, {"name": "n", "type": "int"}],
        "rows": [[1, 5], [2, 6]], "count": 2, "changed": 2, "revision": revision,
    });
    assert_eq!(one.json, wanted);
    assert_eq!(one.header("ddb-revision"), Some(revision.to_string().as_str()));
    let several = cluster.write(1, "BEGIN; UPDATE t SET n = n + 1; SELECT sum(n) FROM t; COMMIT").await.expect(200);
    assert_eq!(several.json["results"][0]["changed"], 2);
    assert_eq!(several.json["results"][1]["rows"], json!([[13]]));
    assert!(several.json["results"][1]["changed"].is_null());
    assert_eq!(several.json["revision"], revision + 1);
    for id in cluster.ids() {
        assert_eq!(cluster.rows(id, "SELECT n, _revision FROM t WHERE id = 1").await, json!([[6, revision + 1]]));
    }
    let dry = json!({"query": "DELETE FROM t", "write": true});
    let dry = cluster.post(1, "/v1/sql?dry_run=true", dry).await.expect(200);
    assert_eq!((&dry.json["changed"], &dry.json["revision"]), (&json!(2), &json!(revision + 1)));
    assert_eq!(dry.json["statements"], json!([{"action": "delete", "name": "t", "all_rows": true}]));
    let lines = json!({"query": "DELETE FROM t WHERE id = 9; SELECT 7 AS a", "write": true});
    let lines = cluster.post(2, "/v1/sql?format=jsonl", lines).await.expect(200);
    assert!(lines.text.contains("\"changed\":0}\n") && lines.text.ends_with("[7]\n{\"count\":1}\n"), "{}", lines.text);
    // A single query in a transaction, and an id that is given although there is no higher one to generate.
    assert_eq!(cluster.write(1, "BEGIN; SELECT 7; COMMIT").await.expect(200).json["rows"], json!([[7]]));
    cluster
        .write(1, "PRAGMA sqlite_types = OFF; CREATE TABLE ids (id INTEGER PRIMARY KEY, ok BOOLEAN)")
        .await
        .expect(200);
    cluster.write(1, "INSERT INTO ids VALUES (9223372036854775807, 'yes'), (5, '0')").await.expect(200);
    cluster.write(1, "INSERT INTO ids VALUES (6, 'TRUE')").await.expect(200);
    assert_eq!(cluster.rows(1, "SELECT id, ok FROM ids LIMIT 2").await, json!([[5, 0], [6, 1]]));
    for (query, status, code) in [
        ("INSERT INTO ids (ok) VALUES (1)", 413, "too_large"),
        ("UPDATE t SET n = NULL", 422, "not_null_violation"),
        ("INSERT INTO t VALUES (1, 1)", 409, "row_exists"),
        ("PRAGMA sqlite_types = OFF; CREATE TABLE u (a MONEY)", 400, "bad_sql"),
        ("DELETE FROM u", 404, "table_not_found"),
    ] {
        let answer = cluster.write(2, query).await.expect(status);
        assert_eq!((answer.code(), &answer.json["error"]["outcome"]), (code, &json!("not_applied")), "{}", answer.text);
    }
    let unasked = cluster.post(1, "/v1/sql", json!({"query": "DELETE FROM t"})).await.expect(400);
    assert!(unasked.text.contains("--write"), "{}", unasked.text);
    assert_eq!(cluster.rows(3, "SELECT count(*) FROM t").await, json!([[2]]));
}

/// Transfers and a counter through all nodes at once, some of them sent twice under one key.
#[tokio::test]
#[ignore = "slow"]
async fn no_transaction_is_lost_or_done_twice() {
    const WRITERS: u64 = 12;
    const TIMES: u64 = 8;
    let cluster = Cluster::start(3).await;
    let accounts = "CREATE TABLE money (id INTEGER PRIMARY KEY, balance INT); CREATE TABLE log (note TEXT);
                    INSERT INTO money (balance) VALUES (100), (100), (100), (0)";
    cluster.write(1, accounts).await.expect(200);
    let cluster = &cluster;
    let send = async |node: u64, key: &str, query: &str| {
        let body = Some(json!({"query": query, "write": true}));
        let headers = [("idempotency-key", key)];
        let sent = cluster.send(node, "POST", "/v1/sql?timeout=20s", &headers, body).await;
        sent.expect("an answer").expect(200).json
    };
    let writer = async |writer: u64| {
        for time in 0..TIMES {
            let (from, to) = (writer % 3 + 1, (writer + time) % 3 + 1);
            let query = format!(
                "UPDATE money SET balance = balance - 3 WHERE id = {from}; UPDATE money SET balance = balance + 3 WHERE id = {to};
                 UPDATE money SET balance = balance + 1 WHERE id = 4 RETURNING balance; INSERT INTO log VALUES ('{writer}-{time}')"
            );
            let (key, node) = (format!("{writer}-{time}"), writer % 3 + 1);
            let first = send(node, &key, &query).await;
            if time % 2 == 0 {
                assert_eq!(send(node % 3 + 1, &key, &query).await, first, "the first answer comes again");
            }
        }
    };
    join_all((0..WRITERS).map(writer)).await;
    let sums = cluster
        .rows(2, "SELECT sum(balance) FROM money WHERE id < 4 UNION ALL SELECT balance FROM money WHERE id = 4")
        .await;
    assert_eq!(sums, json!([[300], [WRITERS * TIMES]]));
    assert_eq!(cluster.rows(3, "SELECT count(*), count(DISTINCT note) FROM log").await, json!([[96, 96]]));
    let other = Some(json!({"query": "DELETE FROM log WHERE note = 'x'", "write": true}));
    let reused = cluster.send(1, "POST", "/v1/sql", &[("idempotency-key", "1-1")], other).await.expect("an answer");
    assert_eq!(reused.expect(409).code(), "idempotency_key_reused");
    cluster.verify().await;
}

async fn share_queue(nodes: u64, workers: u64) {
    let cluster = Cluster::start(nodes).await;
    let jobs = 20 + 2 * workers as i64;
    let left_for_sql = 20 + workers as i64;
    cluster
        .write(1, "CREATE TABLE jobs (id INTEGER PRIMARY KEY, state TEXT, created INT, worker INT)")
        .await
        .expect(200);
    let fill = format!(
        "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < {jobs})
                INSERT INTO jobs SELECT x, 'queued', 1000 - x, NULL FROM c"
    );
    cluster.write(1, &fill).await.expect(200);
    let cluster = &cluster;
    let take = async |worker: u64| {
        let path = "/v1/tables/jobs/rows?filter=state%3Dqueued&order=created&limit=1&timeout=20s";
        let body = json!({"data": {"state": "running", "worker": worker}});
        let taken = cluster.request(worker % nodes + 1, "PATCH", path, Some(body)).await.expect(200);
        assert_eq!(taken.json["rows"][0]["data"]["worker"], worker);
        taken.json["rows"][0]["row_id"].as_i64().expect("an id")
    };
    let taken: BTreeSet<i64> = join_all((0..workers).map(take)).await.into_iter().collect();
    assert_eq!(taken, (left_for_sql + 1..=jobs).collect(), "the first ones, each once");
    let by_sql = async |worker: u64| {
        let query = format!(
            "UPDATE jobs SET state = 'running', worker = {worker} \
             WHERE id = (SELECT id FROM jobs WHERE state = 'queued' ORDER BY created LIMIT 1) RETURNING id"
        );
        // Under a key, as `ddb sql` sends it: so it may be sent again.
        let (key, body) = (format!("worker-{worker}"), Some(json!({"query": query, "write": true})));
        let headers = [("idempotency-key", key.as_str())];
        loop {
            let taken = cluster.send(worker % nodes + 1, "POST", "/v1/sql?timeout=20s", &headers, body.clone()).await;
            let taken = taken.expect("an answer");
            // A busy machine may cost the leader its place; as every client does, this one asks again.
            if taken.json["error"]["retryable"] != true {
                return taken.expect(200).json["rows"][0][0].as_i64().expect("an id");
            }
        }
    };
    let taken: BTreeSet<i64> = join_all((0..workers).map(by_sql)).await.into_iter().collect();
    assert_eq!(taken, (21..=left_for_sql).collect());
    let next = cluster.type_in("update jobs --where state=queued --order created --limit 1 state=running -o csv", 0);
    assert_eq!(next, "id,state,created,worker\n20,running,980,\n");
    let gone = cluster.type_in("delete jobs --where state=queued --order id --limit 2 -o jsonl", 0);
    assert_eq!(gone.lines().count(), 2);
    let none = cluster.type_in("update jobs --where state=failed --limit 1 state=queued", 4);
    assert!(none.contains("no row of jobs passes"), "{none}");
}

#[tokio::test]
#[ignore = "slow"]
async fn fifty_workers_at_once_get_different_rows_of_a_queue() {
    share_queue(3, 50).await;
}

#[tokio::test]
async fn four_workers_get_different_rows_of_a_queue() {
    share_queue(1, 4).await;
}

#[tokio::test]
async fn the_cluster_makes_row_ids() {
    let cluster = Cluster::start(3).await;
    cluster
        .write(1, "PRAGMA sqlite_types = OFF; CREATE TABLE a (id INTEGER PRIMARY KEY, n INT); CREATE TABLE b (n INT)")
        .await
        .expect(200);
    let cluster = &cluster;
    let insert = async |n: u64| {
        let body = Some(json!({"data": {"n": n}}));
        let made = cluster.request(n % 3 + 1, "POST", "/v1/tables/a/rows", body).await.expect(201);
        made.json["row_id"].as_i64().expect("a number")
    };
    let ids: BTreeSet<i64> = join_all((0..30).map(insert)).await.into_iter().collect();
    assert_eq!(ids, (1..=30).collect());
    let key = [("idempotency-key", "once")];
    let body = || Some(json!({"data": {"n": 7}}));
    let first = cluster.send(1, "POST", "/v1/tables/b/rows", &key, body()).await.expect("an answer").expect(201);
    let again = cluster.send(2, "POST", "/v1/tables/b/rows", &key, body()).await.expect("an answer").expect(201);
    assert_eq!(first.json, again.json);
    assert_eq!(first.json["row_id"].as_str().map(str::len), Some(36));
    let given = cluster.post(1, "/v1/tables/a/rows", json!({"data": {"id": 99, "n": 1}})).await.expect(201);
    assert_eq!(given.json["row_id"], 99);
    assert_eq!(cluster.type_in("insert a --generate-id n=5", 0), "100\n");
    assert_eq!(cluster.type_in("insert b --generate-id n=5", 0).trim().len(), 36);
}

/// All insert into one table through all nodes at once, without ids: each takes effect, under an id of its own.
#[tokio::test]
#[ignore = "slow"]
async fn many_insert_rows_without_ids_at_once() {
    const WRITERS: u64 = 30;
    const TIMES: u64 = 5;
    let cluster = Cluster::start(3).await;
    cluster.write(1, "CREATE TABLE a (id INTEGER PRIMARY KEY, n INT)").await.expect(200);
    let cluster = &cluster;
    let writer = async |writer: u64| {
        let mut ids = Vec::new();
        for _ in 0..TIMES {
            let insert = format!("INSERT INTO a (n) VALUES ({writer}), ({writer}) RETURNING id");
            let told = cluster.write(writer % 3 + 1, &insert).await.expect(200);
            let told = told.json["rows"].as_array().expect("rows").iter().filter_map(|row| row[0].as_i64());
            ids.extend(told);
        }
        assert!(ids.is_sorted(), "a later row of {writer} has a lower id: {ids:?}");
        ids
    };
    let ids: BTreeSet<i64> = join_all((0..WRITERS).map(writer)).await.into_iter().flatten().collect();
    assert_eq!(ids.len() as u64, 2 * WRITERS * TIMES);
    let all = format!("SELECT count(*), count(DISTINCT n), min(id) FROM a WHERE id <= {}", ids.last().expect("ids"));
    // Ids may have gaps, also before the first one.
    assert_eq!(cluster.rows(2, &all).await, json!([[2 * WRITERS * TIMES, WRITERS, ids.first()]]));
}

#[tokio::test]
async fn queries_have_addresses_that_only_read() {
    let cluster = Cluster::start(1).await;
    cluster
        .write(1, "CREATE TABLE t (id INTEGER, a TEXT); INSERT INTO t VALUES (1, 'x,y'), (2, NULL), (3, '')")
        .await
        .expect(200);
    let csv = cluster.get(1, "/v1/sql?query=SELECT%20*%20FROM%20t%20ORDER%20BY%20id&format=csv").await.expect(200);
    assert_eq!(csv.text, "id,a\n1,\"x,y\"\n2,\n3,\"\"\n");
    assert_eq!(csv.header("content-type"), Some("text/csv; charset=utf-8"));
    let path = "/v1/sql?query=SELECT%20a%20FROM%20t%20WHERE%20id%20%3D%20%3Aid&params=%7B%22id%22%3A1%7D";
    assert_eq!(cluster.get(1, path).await.expect(200).json["rows"], json!([["x,y"]]));
    assert_eq!(cluster.get(1, "/v1/sql?query=DELETE%20FROM%20t").await.expect(400).code(), "bad_sql");
    assert_eq!(cluster.get(1, "/v1/sql").await.expect(400).code(), "bad_request");
    assert_eq!(cluster.get(1, "/v1/sql?query=SELECT%201&params=x").await.expect(400).code(), "bad_request");
}

#[tokio::test]
async fn the_shell_writes_and_asks_before_what_cannot_be_taken_back() {
    let cluster = Cluster::start(1).await;
    let ddb = |args: &[&str]| {
        let output = cluster.ddb(args).output().expect("ddb runs");
        let text = |bytes: Vec<u8>| String::from_utf8(bytes).expect("UTF-8");
        (output.status.code().expect("an exit code"), text(output.stdout), text(output.stderr))
    };
    let sql = |query: &str, more: &[&str]| ddb(&[&["sql", "--write", query], more].concat());
    assert_eq!(sql("CREATE TABLE t (id INTEGER PRIMARY KEY, a TEXT)", &[]).1, "done (revision 1)\n");
    assert_eq!(sql("INSERT INTO t (a) VALUES ('x'), ('y')", &[]).1, "2 rows changed (revision 2)\n");
    let (code, out, err) = sql("UPDATE t SET a = :a WHERE id = 1 RETURNING id, a", &["--param", "a=z", "-o", "csv"]);
    assert_eq!((code, out.as_str(), err.as_str()), (0, "id,a\n1,z\n", "1 row changed (revision 3)\n"));
    assert_eq!(sql("DELETE FROM t WHERE id = 9", &["-o", "json"]).1, "{\"changed\":0,\"revision\":3}\n");
    for (query, what) in [("DELETE FROM t", "delete all rows of t"), ("DROP TABLE t", "drop table t")] {
        let (code, _, err) = sql(query, &[]);
        assert!(code == 2 && err.contains(what) && err.contains("--yes"), "{err}");
        assert_eq!(sql(query, &["--dry-run"]).0, 0);
    }
    std::fs::write(cluster.path().join("m.sql"), "UPDATE t SET a = 'm';\nINSERT INTO t (id) VALUES (1);\n")
        .expect("a file");
    let (code, _, err) = ddb(&["sql", "--write", "-f", "m.sql", "--yes"]);
    assert!(code == 5 && err.contains("statements[1]: row \"1\" already exists"), "{code} {err}");
    assert_eq!(ddb(&["sql", "SELECT a FROM t ORDER BY id", "-o", "csv"]).1, "a\nz\ny\n");
    let (code, _, err) = ddb(&["sql", "UPDATE t SET a = 'm' WHERE id = 1"]);
    assert!(code == 2 && err.contains("ddb sql --write"), "{err}");
    let script = "INSERT INTO t (id, a) VALUES (7, 'seven');\nBEGIN; UPDATE t SET a = 'b' WHERE id = 7;\nDELETE FROM t WHERE id = 1; COMMIT;\n\
                  get t 7 -o csv\nSELECT count(*) AS n FROM t;\n";
    let output = cluster.ddb(&["shell", "-o", "csv"]).write_stdin(script).output().expect("ddb runs");
    let out = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && out.ends_with("id,a\n7,b\nn\n2\n"), "{output:?}");
    let script = "/* it's ; */ PRAGMA foreign_keys = OFF;\nCREATE TABLE u (id INT, of INT REFERENCES t);\n\
                  CREATE TABLE v (of INT REFERENCES t);\nDELETE FROM t;\nDROP TABLE u;\n";
    let script = |options: &[&str]| cluster.ddb(&[&["shell"], options].concat()).write_stdin(script).assert();
    script(&[])
        .code(2)
        .stderr(contains("delete all rows of t\nhint: begin with: ddb shell --yes\n").and(contains("line 4")));
    assert_eq!(ddb(&["sql", "SELECT count(*) AS n FROM t", "-o", "csv"]).1, "n\n2\n");
    ddb(&["sql", "--write", "--yes", "DROP TABLE u; DROP TABLE v"]);
    script(&["--yes"]).success();
    assert_eq!(ddb(&["sql", "SELECT count(*) AS n FROM t", "-o", "csv"]).1, "n\n0\n");
}

#[tokio::test]
async fn a_unique_index_over_duplicates_is_refused_and_leaves_nothing() {
    let cluster = Cluster::start(3).await;
    let fill =
        "CREATE TABLE du (id INTEGER PRIMARY KEY, m TEXT, n INT); INSERT INTO du (m, n) VALUES ('a', 1), ('a', 2)";
    cluster.write(1, fill).await.expect(200);
    let refused = cluster.write(2, "CREATE UNIQUE INDEX du_m ON du (m)").await.expect(409);
    assert_eq!(refused.code(), "unique_violation", "{}", refused.text);
    assert_eq!(cluster.get(3, "/v1/tables/du").await.expect(200).json["indexes"], Value::Null);
    // A client sends the same request to the next node if it has to wait.
    let (body, key) =
        (json!({"query": "CREATE UNIQUE INDEX du_m ON du (m)", "write": true}), [("idempotency-key", "k")]);
    let answers = cluster.ids().into_iter().map(|id| cluster.send(id, "POST", "/v1/sql", &key, Some(body.clone())));
    let answers: Vec<Answer> = join_all(answers).await.into_iter().map(|answer| answer.expect("an answer")).collect();
    let codes: Vec<&str> = answers.iter().map(Answer::code).collect();
    assert!(codes.contains(&"unique_violation"), "{codes:?}");
    assert!(codes.iter().all(|code| ["unique_violation", "conflict"].contains(code)), "{codes:?}");
    cluster.write(2, "CREATE UNIQUE INDEX du_n ON DU (n)").await.expect(200);
    let upsert = "INSERT INTO du (m, n) VALUES ('b', 2) ON CONFLICT (n) DO UPDATE SET m = excluded.m RETURNING id";
    assert_eq!(cluster.write(3, upsert).await.expect(200).json["rows"], json!([[2]]));
}

/// Another client changes the row all the time, faster than the statement reads it.
#[tokio::test]
async fn a_slow_statement_succeeds_although_its_row_keeps_changing() {
    const SLOW: &str =
        "UPDATE hot SET n = n + (WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < 150000)
                        SELECT count(*) FROM c) WHERE id = 1";
    let cluster = Cluster::start(1).await;
    cluster
        .write(1, "CREATE TABLE hot (id INTEGER PRIMARY KEY, n INT); INSERT INTO hot VALUES (1, 0)")
        .await
        .expect(200);
    let others = async {
        loop {
            let change = json!({"data": {"n": 0}});
            cluster.request(1, "PATCH", "/v1/tables/hot/rows/1", Some(change)).await.expect(200);
            tokio::time::sleep(std::time::Duration::from_millis(5)).await;
        }
    };
    let slow = json!({"query": format!("{SLOW} RETURNING n"), "write": true});
    let answer = tokio::select! {
        () = others => unreachable!("it never ends"),
        answer = cluster.post(1, "/v1/sql?timeout=15s", slow) => answer,
    };
    assert_eq!(answer.expect(200).json["rows"], json!([[150_000]]));
}

#[tokio::test]
#[ignore = "slow"]
async fn statements_of_four_mib_can_be_sent() {
    let cluster = Cluster::start(1).await;
    cluster.write(1, "CREATE TABLE t (id INTEGER PRIMARY KEY, a TEXT)").await.expect(200);
    let text = "x".repeat(390 << 10);
    let row = |id: u32| format!("({id}, '{text}')");
    let one = format!("INSERT INTO t VALUES {}", (1..=10).map(row).collect::<Vec<_>>().join(", "));
    assert_eq!(cluster.write(1, &one).await.expect(200).json["changed"], 10);
    let file: String = (11..=20).map(|id| format!("INSERT INTO t VALUES {};\n", row(id))).collect();
    std::fs::write(cluster.path().join("large.sql"), &file).expect("a file");
    assert!(cluster.type_in("sql --write --timeout 60s -f large.sql", 0).starts_with("10 rows changed"));
    let more = format!("{one}, {}", row(0)).replace("INSERT", "INSERT OR REPLACE");
    assert_eq!(cluster.write(1, &more).await.expect(200).json["changed"], 11);
    let failure = cluster.write(1, &"x".repeat(9 << 20)).await.expect(413);
    assert!(failure.text.contains("ddb import"), "{}", failure.text);
}

#[tokio::test]
async fn more_statements_than_run_at_a_time_wait_their_turn() {
    let cluster = Cluster::start(1).await;
    cluster.write(1, "CREATE TABLE t (id INTEGER PRIMARY KEY, n INT)").await.expect(200);
    let slow = "INSERT INTO t (n) WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < 20000) SELECT count(*) FROM c";
    for answer in join_all((0..20).map(|_| cluster.write(1, slow))).await {
        answer.expect(200);
    }
    assert_eq!(cluster.rows(1, "SELECT count(*) FROM t").await, json!([[20]]));
}

#[tokio::test]
async fn updates_by_a_scan_survive_catching_up_and_a_crash_of_all_nodes() {
    let mut cluster = Cluster::start(3).await;
    cluster.type_in("table create c id:int name:text n:int", 0);
    cluster.type_in("insert c 1 name=a n=0", 0);
    cluster.terminate(3);
    for _ in 0..10 {
        cluster.ddb(&["sql", "--write", "UPDATE c SET n = n + 1 WHERE name = 'a'"]).assert().success();
    }
    cluster.spawn(3);
    cluster.verify().await;
    cluster.ids().into_iter().for_each(|id| cluster.kill(id));
    cluster.ids().into_iter().for_each(|id| cluster.spawn(id));
    cluster.led_by(1).await;
    for id in cluster.ids() {
        assert_eq!(cluster.get(id, "/v1/tables/c/rows/1").await.expect(200).json["data"]["n"], 10, "node {id}");
    }
}

#[tokio::test]
async fn warnings_reach_programs_and_quiet_commands() {
    let cluster = Cluster::start(1).await;
    for query in [
        "PRAGMA sqlite_types = OFF; CREATE TABLE l (id INT)",
        "PRAGMA sqlite_types = OFF; CREATE TABLE l (id INT); SELECT 1",
    ] {
        let body = json!({"query": query, "write": true});
        let whole = cluster.post(1, "/v1/sql?dry_run=true", body.clone()).await.expect(200);
        assert!(whole.json["warnings"][0].as_str().is_some_and(|text| text.contains("row id")), "{}", whole.text);
        let lines = cluster.post(1, "/v1/sql?dry_run=true&format=jsonl", body).await.expect(200).text;
        let last_count: Value = serde_json::from_str(lines.lines().rev().nth(1).expect("lines")).expect("JSON");
        assert_eq!(last_count["warnings"], whole.json["warnings"]);
    }
    let quiet =
        cluster.ddb(&["sql", "-q", "--write", "PRAGMA sqlite_types = OFF; CREATE TABLE l (id INT)"]).assert().success();
    quiet.stdout("").stderr(contains("warning: column \"id\""));
    cluster.ddb(&["sql", "--write", "/* an empty migration */"]).assert().success();
    assert_eq!(cluster.write(1, "BEGIN; COMMIT").await.expect(200).json["results"], json!([]));
}

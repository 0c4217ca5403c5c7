//! The protocol of libSQL's drivers on real nodes: streams, batons, cursors and limits. `tests/drivers` has the real drivers.

use serde_json::{Value, json};

use crate::harness::{Answer, Cluster, eventually};
use crate::security::{ask, closed, saved_token};

/// A stream whose requests go to the running nodes in turn, beginning with node 1.
#[derive(Clone, Default)]
pub(crate) struct Stream {
    baton: Value,
    token: String,
    requests: usize,
}

pub(crate) fn execute(sql: &str) -> Value {
    json!({"type": "execute", "stmt": {"sql": sql}})
}

impl Stream {
    pub(crate) fn with_token(token: &str) -> Stream {
        Stream { token: token.into(), ..Stream::default() }
    }

    async fn post(&mut self, cluster: &Cluster, path: &str, mut body: Value) -> Answer {
        let running: Vec<u64> = cluster.ids().into_iter().filter(|id| cluster.is_running(*id)).collect();
        let (node, bearer) = (running[self.requests % running.len()], format!("Bearer {}", self.token));
        (body["baton"], self.requests) = (self.baton.clone(), self.requests + 1);
        let answer = cluster.send(node, "POST", path, &[("authorization", &bearer)], Some(body)).await.unwrap();
        if answer.status == 200 {
            self.baton = serde_json::from_str::<Value>(answer.text.lines().next().unwrap()).unwrap()["baton"].take();
        }
        answer
    }

    pub(crate) async fn request(&mut self, cluster: &Cluster, request: Value) -> Value {
        self.post(cluster, "/v3/pipeline", json!({"requests": [request]})).await.expect(200).json["results"][0].take()
    }

    /// The first value of a statement's result, "ok" without one, or the code of its error.
    async fn run(&mut self, cluster: &Cluster, sql: &str) -> String {
        let result = self.request(cluster, execute(sql)).await;
        let value = &result["response"]["result"]["rows"][0][0]["value"];
        result["error"]["code"].as_str().or(value.as_str()).unwrap_or("ok").into()
    }

    pub(crate) async fn expect(&mut self, cluster: &Cluster, steps: &[(&str, &str)]) {
        for (sql, expected) in steps {
            assert_eq!(self.run(cluster, sql).await, *expected, "{sql}");
        }
    }
}

const CREATE: (&str, &str) = ("CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)", "ok");
const INSERT: &str = "INSERT INTO t (v) VALUES ('a')";
const COUNT: &str = "SELECT count(*) FROM t";

pub(crate) fn series(rows: usize, values: &str) -> String {
    format!("WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < {rows}) SELECT {values} FROM c")
}

#[tokio::test]
async fn stream_outlives_its_node_but_its_transaction_does_not() {
    let (mut cluster, mut plain, mut open) = (Cluster::start(3).await, Stream::default(), Stream::default());
    plain.expect(&cluster, &[CREATE, (INSERT, "ok"), ("PRAGMA busy_timeout = 15000", "15000")]).await;
    open.expect(&cluster, &[("BEGIN IMMEDIATE", "ok"), (INSERT, "ok"), (COUNT, "2")]).await;
    open.request(&cluster, json!({"type": "store_sql", "sql_id": 1, "sql": INSERT})).await;
    cluster.kill(1);
    let stored = open.request(&cluster, json!({"type": "execute", "stmt": {"sql_id": 1}})).await;
    assert_eq!(stored["error"]["code"], "TRANSACTION_LOST");
    let lost = [INSERT, "BEGIN", "SAVEPOINT s", "COMMIT"].map(|sql| (sql, "TRANSACTION_LOST"));
    open.expect(&cluster, &lost).await;
    open.expect(&cluster, &[(COUNT, "1"), ("BEGIN IMMEDIATE", "ok"), (INSERT, "ok"), ("COMMIT", "ok")]).await;
    plain
        .expect(&cluster, &[("SELECT last_insert_rowid()", "1"), ("PRAGMA busy_timeout", "15000"), (COUNT, "2")])
        .await;
}

#[tokio::test]
async fn a_prefix_of_the_path_chooses_the_level_leader() {
    let (cluster, mut stream) = (Cluster::start(1).await, Stream::default());
    let select = || json!({"requests": [execute("SELECT 7")]});
    for path in ["/level/leader/v2/pipeline", "/level/leader//v3/pipeline"] {
        let answer = stream.post(&cluster, path, select()).await.expect(200);
        assert_eq!(answer.json["results"][0]["response"]["result"]["rows"][0][0]["value"], "7", "{path}");
    }
    cluster.get(1, "/level/leader/v3").await.expect(200);
    cluster.get(1, "/level/leader/livez").await.expect(200);
    cluster.get(1, "/level/leader/v1/tables").await.expect(404);
    let without_slash = stream.post(&cluster, "/level/v2/pipeline", select()).await.expect(404);
    assert!(without_slash.json["message"].as_str().unwrap().ends_with("/level/leader/, including the last slash"));
}

#[tokio::test]
async fn baton_works_once_and_only_for_its_login() {
    let cluster = closed(3).await;
    let token = saved_token(&cluster);
    let created =
        ask(&cluster, 1, &token, ("POST", "/v1/tokens"), Some(json!({"name": "r", "rights": ["read"]}))).await;
    let mut reader = Stream { token: created.json["token"].as_str().unwrap().into(), ..Stream::default() };
    let mut stream = Stream { token, ..Stream::default() };
    stream.expect(&cluster, &[CREATE, ("BEGIN IMMEDIATE", "ok")]).await;
    reader
        .expect(
            &cluster,
            &[("PRAGMA busy_timeout = 0", "0"), ("BEGIN IMMEDIATE", "ok"), (INSERT, "SQLITE_AUTH"), (COUNT, "0")],
        )
        .await;
    for (token, status) in [(reader.token, 403), (String::new(), 401)] {
        let refusal = Stream { token, ..stream.clone() }.post(&cluster, "/v2/pipeline", json!({"requests": []})).await;
        assert_eq!(refusal.expect(status).json["code"], "SQLITE_AUTH");
    }
    let mut replay = stream.clone();
    stream.expect(&cluster, &[("DROP TABLE t", "ok"), CREATE, (INSERT, "ok")]).await;
    replay.expect(&cluster, &[(INSERT, "OUTCOME_UNKNOWN"), ("ROLLBACK", "ok"), (COUNT, "0")]).await;
    replay = stream.clone();
    stream.expect(&cluster, &[("COMMIT", "ok")]).await;
    replay.expect(&cluster, &[("COMMIT", "OUTCOME_UNKNOWN"), (COUNT, "1")]).await;
    let is_audited = |id| cluster.log(id).contains(r#"["drop table t","create table t","insert t"]"#);
    eventually("the commit is audited", async || cluster.ids().into_iter().any(is_audited).then_some(())).await;
}

#[tokio::test]
async fn plain_begin_keeps_its_snapshot_until_it_writes() {
    let (cluster, mut first, mut other) = (Cluster::start(1).await, Stream::default(), Stream::default());
    other.expect(&cluster, &[CREATE, (INSERT, "ok")]).await;
    first.expect(&cluster, &[("BEGIN", "ok"), (COUNT, "1")]).await;
    other.expect(&cluster, &[(INSERT, "ok")]).await;
    first.expect(&cluster, &[(COUNT, "1"), (INSERT, "SQLITE_BUSY"), (COUNT, "1"), ("ROLLBACK", "ok")]).await;
    first.expect(&cluster, &[("BEGIN", "ok"), ("SELECT v FROM t WHERE id = 1", "a")]).await;
    other.expect(&cluster, &[(INSERT, "ok")]).await;
    first
        .expect(
            &cluster,
            &[(INSERT, "ok"), ("COMMIT", "ok"), ("BEGIN READONLY", "ok"), (INSERT, "SQLITE_READONLY"), (COUNT, "4")],
        )
        .await;
}

#[tokio::test]
async fn cursor_streams_rows_and_reports_a_late_error() {
    let (cluster, mut stream) = (Cluster::start(1).await, Stream::default());
    let failing = series(5_000, "char(8232), CASE WHEN x = 5000 THEN abs(-9223372036854775807 - x / x) END");
    let mut steps = [CREATE.0, INSERT, &failing, COUNT].map(|sql| json!({"stmt": {"sql": sql}}));
    steps[3]["condition"] = json!({"type": "error", "step": 2});
    let answer = stream.post(&cluster, "/v3/cursor", json!({"batch": {"steps": steps}})).await.expect(200);
    assert!(answer.header("content-length").is_none() && answer.text.is_ascii());
    let kind = |line| serde_json::from_str::<Value>(line).unwrap()["type"].as_str().unwrap().to_string();
    let mut kinds: Vec<String> = answer.text.lines().skip(5).map(kind).collect();
    kinds.dedup();
    assert_eq!(kinds, ["step_begin", "row", "step_error", "step_begin", "row", "step_end", "replication_index"]);
    stream.expect(&cluster, &[("SELECT last_insert_rowid()", "1"), (&failing, "SQLITE_ERROR")]).await;
    let answer =
        stream.post(&cluster, "/v3/cursor", json!({"batch": {"steps": [{"stmt": {"sql": series(5_000, "x")}}]}})).await;
    assert_eq!(answer.text.lines().count(), 5_004);
}

#[tokio::test]
async fn refused_value_or_body_fails_only_its_statement() {
    let (cluster, mut stream) = (Cluster::start(1).await, Stream::default());
    stream.expect(&cluster, &[CREATE, ("BEGIN", "ok"), (INSERT, "ok")]).await;
    let insert =
        |value: Value| json!({"type": "execute", "stmt": {"sql": "INSERT INTO t (v) VALUES (?)", "args": [value]}});
    let steps = vec![json!({"stmt": {"sql": INSERT}}); 50_001];
    for (request, code, message) in [
        (insert(json!({"type": "integer", "value": "9223372036854775808"})), "SQLITE_ERROR", "64 bits"),
        (insert(json!({"type": "float", "value": null})), "SQLITE_ERROR", "finite"),
        (insert(json!({"type": "blob", "base64": "!"})), "SQLITE_ERROR", "base64"),
        (insert(json!({"type": "text", "value": "x".repeat(8 << 20)})), "SQLITE_TOOBIG", "body"),
        (json!({"type": "batch", "batch": {"steps": steps}}), "SQLITE_TOOBIG", "statements"),
    ] {
        let error = stream.request(&cluster, request).await["error"].take();
        assert!(error["code"] == code && error["message"].as_str().unwrap().contains(message), "{error}");
    }
    stream.expect(&cluster, &[(INSERT, "ok"), ("COMMIT", "ok"), (COUNT, "2")]).await;
}

#[tokio::test]
async fn malformed_request_runs_nothing() {
    let (cluster, mut stream) = (Cluster::start(1).await, Stream::default());
    stream.expect(&cluster, &[CREATE]).await;
    let batch = |condition: &str| {
        format!(r#"{{"type":"batch","batch":{{"steps":[{{"stmt":{{"sql":""}},"condition":{condition}}}]}}}}"#)
    };
    for (request, status, message) in [
        (r#"{"type":"open"}"#.into(), 400, "unknown type of request"),
        (r#"{"type":"sequence","sql":"","sql_id":1}"#.into(), 400, "either"),
        (batch(r#"{"type":"ok","step":0}"#), 400, "not before it"),
        (batch(&r#"{"type":"not","cond":"#.repeat(10_000)), 400, "recursion limit"),
        (vec![r#"{"type":"close"}"#; 50_000].join(","), 413, "statements"),
        (r#"{"type":"close"}],"baton":"AAAAAAAAAAAAAAAA","x":[1"#.into(), 400, "invalid baton"),
    ] {
        let post = cluster.http.post(cluster.url(1, "/v2/pipeline")).header("content-type", "text/plain");
        let response = post.body(format!(r#"{{"requests":[{},{request}]}}"#, execute(INSERT))).send().await.unwrap();
        assert_eq!(response.status(), status, "{message}");
        let error: Value = serde_json::from_str(&response.text().await.unwrap()).unwrap();
        assert!(error["message"].as_str().unwrap().contains(message) && error["error"] == error["message"], "{error}");
    }
    stream.expect(&cluster, &[(COUNT, "0")]).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn node_keeps_a_thousand_streams_with_state() {
    let (cluster, mut streams, mut extra) =
        (Cluster::start(1).await, vec![Stream::default(); 1_000], Stream::default());
    for stream in &mut streams {
        stream.expect(&cluster, &[("BEGIN", "ok")]).await;
    }
    extra.expect(&cluster, &[("BEGIN", "SQLITE_BUSY"), CREATE]).await;
    streams[0].request(&cluster, json!({"type": "close"})).await;
    assert_eq!(streams[0].baton, Value::Null);
    extra.expect(&cluster, &[("BEGIN", "ok")]).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn large_read_commits_after_many_changes_to_other_tables() {
    let (cluster, mut holder, mut other) = (Cluster::start(1).await, Stream::default(), Stream::default());
    let fill = format!("INSERT INTO t (v) {}", series(2_000, "'a'"));
    holder
        .expect(&cluster, &[CREATE, (&fill, "ok"), ("CREATE TABLE big (v TEXT)", "ok"), ("BEGIN IMMEDIATE", "ok")])
        .await;
    holder.expect(&cluster, &[("SELECT max(v) FROM t", "a"), (INSERT, "ok")]).await;
    let write = format!("INSERT INTO big {}", series(4, "hex(randomblob(400000))"));
    other.expect(&cluster, &[(write.as_str(), "ok"); 6]).await;
    holder.expect(&cluster, &[("COMMIT", "ok"), (COUNT, "2001")]).await;
}

#[tokio::test]
async fn time_compared_with_ambiguous_number_is_an_error() {
    let (cluster, mut stream) = (Cluster::start(1).await, Stream::default());
    stream.expect(&cluster, &[("PRAGMA sqlite_types = OFF", "ok")]).await;
    stream
        .expect(&cluster, &[("CREATE TABLE e (at TIMESTAMPTZ)", "ok"), ("INSERT INTO e VALUES ('2024-03-05')", "ok")])
        .await;
    let queries = [
        ("SELECT count(*) FROM e WHERE at < 31536000000.0", "SQLITE_ERROR"),
        ("SELECT count(*) FROM e WHERE at < 1893456000000.0", "1"),
    ];
    for step in ["BEGIN", "COMMIT"] {
        stream.expect(&cluster, &queries).await;
        stream.expect(&cluster, &[(step, "ok")]).await;
    }
}

//! Law L12 for readers: after a large mistake, no route that reads rows or the history ends a node of 256 MiB. A new
//! route fails these tests until it is in `READERS` or in `OTHERS`.

use std::collections::BTreeSet;

use futures::future::join_all;
use serde_json::{Value, json};

use super::repeat;
use super::resources::Cgroup;
use crate::harness::{Cluster, eventually};

const CLIENTS: usize = 12;

/// A client hangs up after this much of an answer.
const READ_BYTES: usize = 2 << 20;

const PIPELINE: &str = r#"{"requests": [{"type": "execute", "stmt": {"sql": "SELECT * FROM t"}}]}"#;

/// An operation with a query and a body. The mistake has the revisions after `$BEFORE`, from `$FIRST` to `$LAST`.
const READERS: &[(&str, &str, &str)] = &[
    ("undo", "", r#"{"revision": $FIRST, "on_conflict": "skip", "dry_run": true}"#),
    ("undo", "", r#"{"from": $FIRST, "to": $LAST, "on_conflict": "update", "dry_run": true}"#),
    ("getRow", "at=$BEFORE", ""),
    ("searchRows", "at=$BEFORE&order=-n", ""),
    ("searchRows", "order=-n", ""),
    ("search", "table=t", ""),
    ("exportRows", "at=$BEFORE", ""),
    ("exportRows", "", ""),
    ("updateRows", "filter=n.le%3D300&dry_run=true", r#"{"data": {"n": 2}}"#),
    ("deleteRows", "filter=n.le%3D300&dry_run=true", ""),
    ("transaction", "", r#"{"operations": [{"get": {"table": "t", "row_id": "2000"}}]}"#),
    ("watchTable", "since=$BEFORE&follow=false", ""),
    ("watchTables", "initial=true&follow=false", ""),
    ("tableHistory", "limit=1", ""),
    ("allCommands", "limit=1", ""),
    ("rowHistory", "", ""),
    ("historyInfo", "at=$FIRST", ""),
    ("listTables", "", ""),
    ("describeTable", "", ""),
    ("querySql", "at=$BEFORE&query=SELECT+*+FROM+t+ORDER+BY+n", ""),
    ("sql", "", r#"{"query": "SELECT * FROM t ORDER BY n"}"#),
    ("pipeline2", "", PIPELINE),
    ("pipeline3", "", PIPELINE),
    ("plainBatch", "", r#"{"statements": ["SELECT * FROM t"]}"#),
    ("cursor", "", r#"{"batch": {"steps": [{"stmt": {"sql": "SELECT * FROM t"}}]}}"#),
    ("verify", "", ""),
    ("backup", "", ""),
    ("dump", "", ""),
    ("archiveSnapshot", "", ""),
    ("archiveLog", "after=0&to=$LAST", ""),
];

/// The operations that read no stored rows, and the writes, which `write_kinds` covers.
const OTHERS: &str = "
    insertNewRow putRow patchRow deleteRow insert update delete importRows previewImport restore limitHistory
    createTableV0 createTable dropTable alterTable createIndex dropIndex beginReplacement endReplacement dropReplacement
    beginTransaction listTransactions abortTransaction keepTransactionAlive commitTransaction rollBackTransaction
    status nodes changeNodes removeNode lead upgrade finish_upgrade reloadConfig peer
    listDatabases createDatabase dropDatabase undropDatabase
    listShards addShard removeShard moveTables cancelMove shardCall archivePoint confirmArchive forgetArchives
    hrana2 hrana3 activity cancel statements slow load logs livez health readyz version metrics openapi root asset
    login logout whoami listUsers getUser putUser patchUser dropUser listTokens createToken revokeToken auth setAuth";

/// The method and the path of each operation, after its name.
fn routes() -> Vec<(String, String)> {
    let description: Value = serde_json::from_str(include_str!("../../../src/server/openapi.json")).unwrap();
    let operations = description["operations"].as_object().unwrap();
    operations.iter().map(|(route, own)| (own["operationId"].as_str().unwrap().into(), route.clone())).collect()
}

struct LimitedNode {
    cluster: Cluster,
    _cgroup: Cgroup,
}

impl LimitedNode {
    async fn start(schema: &str) -> Option<LimitedNode> {
        let listed: BTreeSet<&str> = READERS.iter().map(|reader| reader.0).chain(OTHERS.split_whitespace()).collect();
        assert_eq!(listed, routes().iter().map(|(name, _)| name.as_str()).collect());
        let mut cluster = Cluster::prepare(1, json!({"election_timeout_ms": 3_000}));
        let cgroup = Cgroup::around(&mut cluster)?;
        cluster.spawn(1);
        cluster.leader().await;
        let node = LimitedNode { cluster, _cgroup: cgroup };
        node.sql(schema);
        Some(node)
    }

    fn sql(&self, query: &str) {
        self.cluster.ddb(&["sql", "--write", "--yes", "--timeout=5m", query]).assert().success();
    }

    fn run(&self, command: &str) -> String {
        self.cluster.type_in(&format!("{command} --timeout 5m"), 0)
    }

    /// Inserts rows in ten statements. The values are computed from the number `x` of each row.
    fn fill(&self, rows: usize, columns: &str, values: &str) {
        for first in (1..=rows).step_by(rows / 10) {
            let numbers = format!("WITH c(x) AS (SELECT {first} UNION ALL SELECT x + 1 FROM c LIMIT {})", rows / 10);
            self.sql(&format!("{numbers} INSERT INTO t ({columns}) SELECT {values} FROM c"));
        }
    }

    async fn revision(&self) -> u64 {
        self.cluster.get(1, "/v1/tables?timeout=19s").await.expect(200).header("ddb-revision").unwrap().parse().unwrap()
    }

    /// Deletes all rows and loads them again under new ids. Returns the revisions before and after that.
    async fn reload(&self, rows: usize) -> (u64, u64) {
        self.fill(rows, "id, n, email", "x, x, x || '@example.org'");
        let before = self.revision().await;
        self.run("delete t --all --yes");
        self.fill(rows, "id, n, email", "x + 1000000, x, x || '@example.org'");
        (before, self.revision().await)
    }

    /// Returns the status of the answer; `None` if there was none.
    async fn send(&self, method: &str, path: &str, body: &str) -> Option<u16> {
        let request = self.cluster.http.request(method.parse().unwrap(), self.cluster.url(1, path));
        let mut response =
            request.header("content-type", "application/json").body(body.to_string()).send().await.ok()?;
        let mut bytes = 0;
        while let Some(chunk) = response.chunk().await.ok().flatten().filter(|_| bytes < READ_BYTES) {
            bytes += chunk.len();
        }
        Some(response.status().as_u16())
    }

    /// Sends each request from many clients at once.
    async fn read_by_all_routes(&mut self, before: u64, last: u64) {
        let fill_in = |text: &str| {
            let revisions = [("$BEFORE", before), ("$FIRST", before + 1), ("$LAST", last)];
            revisions.iter().fold(text.to_string(), |text, (name, value)| text.replace(name, &value.to_string()))
        };
        let routes = routes();
        for (operation, query, body) in READERS {
            let (method, path) = routes.iter().find(|(name, _)| name == operation).unwrap().1.split_once(' ').unwrap();
            let path = format!("{}?timeout=3s&{}", path.replace("{table}", "t").replace("{id}", "900"), fill_in(query));
            let body = fill_in(body);
            let statuses = BTreeSet::from_iter(join_all((0..CLIENTS).map(|_| self.send(method, &path, &body))).await);
            assert_eq!(self.cluster.ended(1), None, "{method} {path}");
            let too_large = if *operation == "plainBatch" { 400 } else { 413 };
            let is_clear = |status: &Option<u16>| {
                matches!(status, Some(200 | 410 | 429 | 503 | 504)) || *status == Some(too_large)
            };
            assert!(statuses.iter().all(is_clear), "{method} {path}: {statuses:?}");
            eventually("the node has memory again", async || {
                (self.cluster.get(1, "/v1/history").await.status == 200).then_some(())
            })
            .await;
        }
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn readers_of_rows_with_a_large_default_fit() {
    let schema = "CREATE TABLE t (id INTEGER PRIMARY KEY, n INT, email TEXT UNIQUE)";
    let Some(mut node) = LimitedNode::start(schema).await else { return };
    let (before, last) = node.reload(3_000).await;
    node.sql(&format!("ALTER TABLE t ADD COLUMN note TEXT DEFAULT '{}'", "x".repeat(100_000)));
    assert!(
        node.run(&format!("undo {} --on-conflict skip --dry-run", before + 1)).contains("3000 rows have a conflict")
    );
    node.read_by_all_routes(before, last).await;
}

#[tokio::test]
#[ignore = "make memory-limit"]
async fn readers_of_rows_with_many_foreign_keys_fit() {
    let keys = repeat("p# INT DEFAULT 1 REFERENCES p", 8, ", ");
    let schema = format!(
        "CREATE TABLE p (id INTEGER PRIMARY KEY); INSERT INTO p VALUES (1);
        CREATE TABLE t (id INTEGER PRIMARY KEY, n INT, {keys})"
    );
    let Some(mut node) = LimitedNode::start(&schema).await else { return };
    node.fill(270_000, "id, n", "x, x");
    let before = node.revision().await;
    node.run("update t --where id.gt=0 n+=1 --yes");
    assert!(node.run(&format!("undo {} --dry-run", before + 1)).contains("revert 270000 rows"));
    node.read_by_all_routes(before, node.revision().await).await;
}

#[tokio::test]
#[ignore = "make memory-limit"]
async fn readers_of_rows_with_many_empty_columns_fit() {
    let schema =
        format!("CREATE TABLE t (id INTEGER PRIMARY KEY, n INT, email TEXT UNIQUE, {})", repeat("c#", 100, ","));
    let Some(mut node) = LimitedNode::start(&schema).await else { return };
    let (before, last) = node.reload(80_000).await;
    node.read_by_all_routes(before, last).await;
    assert!(node.run(&format!("undo {}..{last} --yes", before + 1)).contains("reverted 160000 rows"));
    assert_eq!(node.run("search t id.le=80000 --count"), "80000\n");
}

#[tokio::test]
#[ignore = "make memory-limit"]
async fn readers_of_wide_rows_with_a_text_key_fit() {
    let schema = "CREATE TABLE t (k TEXT PRIMARY KEY, n INT, body TEXT)";
    let Some(mut node) = LimitedNode::start(schema).await else { return };
    node.fill(2_400, "k, n, body", "x, x, hex(zeroblob(30000))");
    let before = node.revision().await;
    node.sql("DELETE FROM t WHERE n <= 1600");
    let row = node.cluster.get(1, &format!("/v1/tables/t/rows/900?at={before}&timeout=19s")).await.expect(200);
    assert_eq!(row.json["data"]["n"], 900);
    node.read_by_all_routes(before, before + 1).await;
}

#[tokio::test]
#[ignore = "make memory-limit"]
async fn long_column_names_and_many_errors_count_as_part_of_an_answer() {
    let schema = "CREATE TABLE t (id INTEGER PRIMARY KEY); INSERT INTO t VALUES (1);
        CREATE TRIGGER keep BEFORE DELETE ON t BEGIN SELECT RAISE(ABORT, repeat(char(1), 2000)); END";
    let Some(node) = LimitedNode::start(schema).await else { return };
    let query = format!("SELECT {} FROM (SELECT 1 AS \"{}\")", repeat("*", 300, ","), "\u{1}".repeat(90_000));
    node.cluster.post(1, "/v1/sql", json!({"query": query})).await.expect(413);
    let steps = vec![json!({"stmt": {"sql": "DELETE FROM t"}}); 12_000];
    let body = json!({"requests": [{"type": "batch", "batch": {"steps": steps}}]});
    let answer = node.cluster.post(1, "/v2/pipeline", body).await.expect(200);
    assert_eq!(answer.json["results"][0]["response"]["result"]["step_errors"][11_999]["code"], "SQLITE_TOOBIG");
}

#[tokio::test]
#[ignore = "make memory-limit"]
async fn a_list_of_tables_that_does_not_fit_is_refused() {
    let Some(node) = LimitedNode::start("CREATE TABLE t (id INTEGER PRIMARY KEY)").await else { return };
    let default = "\u{1}".repeat(200_000);
    for number in 0..60 {
        let query = format!("CREATE TABLE t{number} (id INTEGER PRIMARY KEY, v TEXT DEFAULT '{default}')");
        super::sql(&node.cluster, &query, json!([]), "19s").await.expect(200);
    }
    node.cluster.get(1, "/v1/tables").await.expect(429);
    node.cluster.get(1, "/v1/tables/t").await.expect(200);
}

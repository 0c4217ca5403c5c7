//! Requests and commands that many tests send to a cluster.

use assert_cmd::assert::Assert;
use serde_json::{Value, json};

use super::{Answer, Cluster};

/// The node gives up just before `Cluster::send` does.
const SQL_PATH: &str = "/v1/sql?timeout=19s";

impl Cluster {
    /// Sends SQL that may only read.
    pub async fn sql(&self, node: u64, query: &str) -> Answer {
        self.post(node, SQL_PATH, json!({"query": query})).await
    }

    /// The rows of a query that must succeed.
    pub async fn rows(&self, node: u64, query: &str) -> Value {
        self.sql(node, query).await.expect(200).json["rows"].take()
    }

    /// Sends SQL that may write.
    pub async fn write(&self, node: u64, query: &str) -> Answer {
        self.post(node, SQL_PATH, json!({"query": query, "write": true})).await
    }

    /// Sends SQL that must succeed, and returns its revision.
    pub async fn commit(&self, node: u64, query: &str) -> u64 {
        self.write(node, query).await.expect(200).json["revision"].as_u64().expect("a revision")
    }

    /// The rows of all pages of a search, whose path has a query.
    pub async fn all_pages(&self, node: u64, path: &str) -> Vec<Value> {
        let (mut rows, mut cursor) = (Vec::new(), String::new());
        loop {
            let page = self.get(node, &format!("{path}{cursor}")).await.expect(200).json;
            rows.extend_from_slice(page["rows"].as_array().expect("rows"));
            let Some(next) = page["cursor"].as_str() else { return rows };
            cursor = format!("&cursor={next}");
        }
    }

    /// Inserts or replaces a row.
    pub async fn put(&self, node: u64, table: &str, id: &str, data: Value) -> Answer {
        self.request(node, "PUT", &format!("/v1/tables/{table}/rows/{id}"), Some(json!({"data": data}))).await
    }

    /// Creates a table through node 1.
    pub async fn create_table(&self, name: &str, columns: &[&str]) {
        self.post(1, "/v1/tables", json!({"name": name, "columns": columns})).await.expect(201);
    }

    /// The value of a metric without labels; `None` if the node does not show it yet.
    pub async fn metric(&self, node: u64, name: &str) -> Option<u64> {
        let text = self.get(node, "/metrics").await.expect(200).text;
        let value = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '))?;
        Some(value.parse().expect("a whole number"))
    }

    /// Runs `ddb` and checks the exit code; returns stdout and stderr.
    #[track_caller]
    pub fn run(&self, args: &[&str], code: i32) -> (String, String) {
        let output = self.ddb(args).output().expect("ddb runs");
        let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
        let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
        assert_eq!(output.status.code(), Some(code), "ddb {}\n{stdout}\n{stderr}", args.join(" "));
        (stdout, stderr)
    }

    /// The stdout of a command that must succeed.
    #[track_caller]
    pub fn ok(&self, args: &[&str]) -> String {
        self.run(args, 0).0
    }

    /// Runs `ddb` with this stdin, and with arguments separated by spaces.
    pub fn pipe(&self, words: &str, stdin: impl Into<Vec<u8>>) -> Assert {
        let args: Vec<&str> = words.split(' ').collect();
        self.ddb(&args).write_stdin(stdin).assert()
    }

    /// A table as CSV.
    #[track_caller]
    pub fn csv(&self, table: &str) -> String {
        self.type_in(&format!("export {table} -o csv"), 0)
    }
}

//! Sends a case to a table, over HTTP or as a command.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::cases::{Action, Case};
use super::tables::{Row, Table};
use crate::harness::Cluster;

const DATES: &str = "%d.%m.%Y";

/// The values of one column by row number, with `None` for null.
pub(super) type Values = BTreeMap<usize, Option<String>>;

#[derive(Default)]
pub(super) struct Outcome {
    pub(super) is_refused: bool,
    pub(super) has_warning: bool,
    pub(super) message: String,
    /// The rows that were found, written or deleted.
    pub(super) selected: BTreeSet<usize>,
    /// The case's column in the rows that were written.
    pub(super) written: Values,
}

pub(super) struct Request<'a> {
    case: &'a Case,
    table: &'static str,
    key: String,
    /// What a write stores in the column `mark`.
    mark: usize,
}

fn percent_encoded(text: &str) -> String {
    text.bytes().map(|byte| format!("%{byte:02X}")).collect::<Vec<_>>().concat()
}

impl<'a> Request<'a> {
    pub(super) fn new(case: &'a Case, table: &Table, rows: &[Row], mark: usize) -> Self {
        let key = match case.action {
            Action::UpdateByKey | Action::Insert | Action::Import if case.column == 0 => Some(case.text.clone()),
            Action::Insert => table.declaration(0).map(|(_, spelling)| spelling.encode(-2)),
            _ => table.stored(&rows[case.row], 0),
        };
        Request { case, table: table.name, key: key.expect("a key"), mark }
    }

    pub(super) async fn send(&self, cluster: &Cluster, as_command: bool) -> Outcome {
        if !as_command {
            let outcome = self.over_http(cluster).await;
            // The command retries a refused value in the spelling that nodes expect, such as `true` for `yes`.
            if !outcome.is_refused || !matches!(self.case.action, Action::Update | Action::Insert) {
                return outcome;
            }
        }
        self.run_command(cluster)
    }

    fn csv(&self) -> String {
        let Request { case, key, mark, .. } = self;
        match case.name() {
            "id" => format!("id,mark\n{key},{mark}\n"),
            name if case.text.contains(',') => format!("id,mark,{name}\n{key},{mark},\"{}\"\n", case.text),
            name => format!("id,mark,{name}\n{key},{mark},{}\n", case.text),
        }
    }

    fn run_command(&self, cluster: &Cluster) -> Outcome {
        let Request { case, table, key, mark } = self;
        let words = match case.action {
            Action::Search => format!("search {table} ARGUMENT --columns n -o csv --no-header"),
            Action::UpdateWhere => format!("update {table} --where ARGUMENT mark={mark} --yes"),
            Action::DeleteWhere => format!("delete {table} --where ARGUMENT --yes"),
            Action::UpdateIf => format!("update {table} {key} mark={mark} --if ARGUMENT"),
            Action::UpdateByKey => format!("update {table} {key} mark={mark}"),
            Action::Update | Action::Increment => format!("update {table} {key} mark={mark} ARGUMENT"),
            Action::Insert if case.column == 0 => format!("insert {table} {key} mark={mark}"),
            Action::Insert => format!("insert {table} {key} mark={mark} ARGUMENT"),
            Action::Import => format!("import {table} - --on-conflict update"),
            Action::ImportDates => format!("import {table} - --on-conflict update --dates {DATES}"),
        };
        let argument = case.argument();
        let args: Vec<&str> =
            words.split(' ').map(|word| if word == "ARGUMENT" { argument.as_str() } else { word }).collect();
        let stdin = if case.is_import() { self.csv() } else { String::new() };
        let output = cluster.ddb(&args).env("DDB_TIMEOUT", "1m").write_stdin(stdin).output().expect("ddb runs");
        let message = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(matches!(output.status.code(), Some(0 | 2 | 4 | 5 | 8)), "{args:?}: {message}");
        let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
        Outcome {
            is_refused: matches!(output.status.code(), Some(2 | 8)),
            has_warning: message.lines().any(|line| line.starts_with("warning")),
            message,
            selected: stdout.lines().filter_map(|line| line.parse().ok()).collect(),
            written: Values::new(),
        }
    }

    /// The method, the path and the body.
    fn http_parts(&self) -> (&'static str, String, String) {
        let Request { case, table, key, mark } = self;
        let filtered = format!("/v1/tables/{table}/rows?filter={}", percent_encoded(&case.argument()));
        let row = format!("/v1/tables/{table}/rows/{key}");
        let import = format!("/v1/tables/{table}/import?format=auto&on_conflict=update");
        let mut body = json!({"text": {"mark": mark.to_string()}});
        if case.action == Action::Increment {
            body["increment"][case.name()] = serde_json::from_str(&case.text).unwrap_or_else(|_| json!(case.text));
        } else if !case.is_filter() && case.column != 0 {
            body["text"][case.name()] = json!(case.text);
        }
        let operation = json!({"table": table, "row_id": key, "text": body["text"]});
        let transaction = |parts: Value| ("POST", "/v1/transactions".to_owned(), parts.to_string());
        match case.action {
            Action::Search => ("GET", filtered, String::new()),
            Action::UpdateWhere => ("PATCH", filtered, body.to_string()),
            Action::DeleteWhere => ("DELETE", filtered, String::new()),
            Action::UpdateIf => transaction(json!({
                "conditions": [{"table": table, "row_id": key, "filter": [case.argument()]}],
                "operations": [{"update": operation}],
            })),
            Action::UpdateByKey | Action::Update | Action::Increment => ("PATCH", row, body.to_string()),
            Action::Insert => transaction(json!({"operations": [{"insert": operation}]})),
            Action::Import => ("POST", import, self.csv()),
            Action::ImportDates => ("POST", format!("{import}&dates={}", percent_encoded(DATES)), self.csv()),
        }
    }

    async fn over_http(&self, cluster: &Cluster) -> Outcome {
        let (method, path, body) = self.http_parts();
        let content_type = if self.case.is_import() { "text/csv" } else { "application/json" };
        let separator = if path.contains('?') { '&' } else { '?' };
        let url = cluster.url(1, &format!("{path}{separator}timeout=19s"));
        let request = cluster.http.request(method.parse().expect("a method"), url);
        let response = request.header("content-type", content_type).body(body).send().await.expect("a response");
        let status = response.status().as_u16();
        let answer: Value = serde_json::from_str(&response.text().await.expect("a body")).expect("JSON");
        assert!(matches!(status, 200 | 400 | 404 | 409 | 412 | 422), "{method} {path}: {answer}");
        // Only an import has its warnings among its remarks.
        let warning = answer[if self.case.is_import() { "remarks" } else { "warnings" }][0].as_str();
        let found = answer["rows"].as_array().into_iter().flatten();
        Outcome {
            is_refused: matches!(status, 400 | 422),
            has_warning: warning.is_some(),
            message: answer["error"]["message"].as_str().or(warning).unwrap_or_default().to_owned(),
            selected: found.map(|row| row["data"]["n"].as_u64().expect("a row number") as usize).collect(),
            written: Values::new(),
        }
    }
}

//! A driver's connection over Hrana, behind a load balancer that sends each request to a random node.

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};

use super::table::{list, text};
use super::{Checked, Request, Transport};

pub(crate) const PIPELINE: &str = "/v3/pipeline";

pub(crate) const BUSY: &str = "SQLITE_BUSY";
pub(crate) const CONSTRAINT: &str = "SQLITE_CONSTRAINT";
pub(crate) const LOST: &str = "TRANSACTION_LOST";
/// Also the code of a request without an answer.
pub(crate) const UNKNOWN: &str = "OUTCOME_UNKNOWN";

#[derive(Clone, Debug)]
pub(crate) struct SqlError {
    pub(crate) code: String,
    pub(crate) message: String,
    /// Whether the whole request failed, and not its statement.
    is_of_request: bool,
}

impl SqlError {
    fn new(error: &Value, is_of_request: bool) -> SqlError {
        SqlError { code: text(&error["code"]), message: text(&error["message"]), is_of_request }
    }

    /// Whether faults or other clients can cause it.
    pub(crate) fn is_transient(&self) -> bool {
        [BUSY, LOST, UNKNOWN, "SQLITE_FULL"].contains(&&*self.code)
    }
}

/// How a transaction has ended, as far as its client knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ending {
    Committed,
    RolledBack,
    Unknown,
}

pub(crate) struct Stream<'a, T> {
    transport: &'a T,
    rng: StdRng,
    pub(crate) baton: Value,
    /// The node for all requests, instead of a random one.
    pub(crate) node: Option<u64>,
    pub(crate) token: Option<String>,
    /// The statements so far, with their results.
    pub(crate) trace: Vec<String>,
    is_lost: bool,
}

fn plain_value(value: &Value) -> Value {
    if value["type"] == "integer" { text(&value["value"]).parse().unwrap() } else { value["value"].clone() }
}

fn plain_rows(result: &Value) -> Value {
    list(&result["rows"]).iter().map(|row| list(row).iter().map(plain_value).collect::<Value>()).collect()
}

impl<'a, T: Transport> Stream<'a, T> {
    pub(crate) fn new(transport: &'a T, seed: u64) -> Stream<'a, T> {
        let rng = StdRng::seed_from_u64(seed);
        Stream { transport, rng, baton: Value::Null, node: None, token: None, trace: Vec::new(), is_lost: false }
    }

    /// Runs a statement at most once, and returns its rows.
    pub(crate) async fn execute(&mut self, sql: &str) -> Result<Value, SqlError> {
        let result = self.send(sql).await;
        self.trace.push(match &result {
            Ok(rows) => format!("{sql} -> {rows}"),
            Err(error) => format!("{sql} -> {}: {}", error.code, error.message),
        });
        result
    }

    async fn send(&mut self, sql: &str) -> Result<Value, SqlError> {
        self.request(json!({"type": "execute", "stmt": {"sql": sql}})).await.map(|result| plain_rows(&result))
    }

    /// Sends statements that each depend on the one before, as `@libsql/client` does. Returns their rows, or the first error.
    pub(crate) async fn batch(&mut self, statements: &[String]) -> Result<Vec<Value>, SqlError> {
        let after = |step: usize| step.checked_sub(1).map(|step| json!({"type": "ok", "step": step}));
        let mut steps: Vec<Value> = statements
            .iter()
            .enumerate()
            .map(|(step, sql)| json!({"stmt": {"sql": sql}, "condition": after(step)}))
            .collect();
        steps.push(json!({"stmt": {"sql": "ROLLBACK"}, "condition": {"type": "not", "cond": after(steps.len())}}));
        let result = self.request(json!({"type": "batch", "batch": {"steps": steps}})).await;
        self.trace.push(format!("{statements:?} -> {result:?}"));
        let result = result?;
        match list(&result["step_errors"]).iter().find(|error| !error.is_null()) {
            Some(error) => Err(SqlError::new(error, false)),
            None => Ok(list(&result["step_results"])[..statements.len()].iter().map(plain_rows).collect()),
        }
    }

    /// Runs a statement with each list of integers, as an `executemany` does. Returns how many have succeeded, and the error
    /// of the next.
    pub(crate) async fn execute_many(&mut self, sql: &str, rows: &[[u64; 2]]) -> (usize, Option<SqlError>) {
        let step = |(at, row): (usize, &[u64; 2])| {
            let args = row.map(|number| json!({"type": "integer", "value": number.to_string()}));
            let condition = at.checked_sub(1).map(|before| json!({"type": "ok", "step": before}));
            json!({"stmt": {"sql": sql, "args": args}, "condition": condition})
        };
        let steps: Vec<Value> = rows.iter().enumerate().map(step).collect();
        let outcome = match self.request(json!({"type": "batch", "batch": {"steps": steps}})).await {
            Ok(result) => {
                let succeeded = list(&result["step_results"]).iter().filter(|step| !step.is_null()).count();
                let error = list(&result["step_errors"]).iter().find(|error| !error.is_null());
                (succeeded, error.map(|error| SqlError::new(error, false)))
            }
            Err(error) => (0, Some(error)),
        };
        self.is_lost |= outcome.1.as_ref().is_some_and(|error| error.code == LOST);
        self.trace.push(format!("{sql} with {rows:?} -> {outcome:?}"));
        outcome
    }

    pub(crate) async fn request(&mut self, request: Value) -> Result<Value, SqlError> {
        let body = json!({"baton": self.baton, "requests": [request]});
        let mut request = Request::new("POST", PIPELINE).json(body);
        request.headers.extend(self.token.iter().map(|token| ("authorization", format!("Bearer {token}"))));
        let nodes = self.transport.nodes();
        let first = self.node.unwrap_or_else(|| self.rng.random_range(1..=nodes));
        for node in (first..=nodes).chain(1..first) {
            let response = match self.transport.send(node, &request).await {
                Ok(response) if response.is_ok() => response.json,
                Ok(response) => return Err(SqlError::new(&response.json, true)),
                Err(true) => break,
                Err(false) => continue,
            };
            self.baton = response["baton"].clone();
            let result = &response["results"][0];
            if result["type"] != "ok" {
                return Err(SqlError::new(&result["error"], false));
            }
            return Ok(result["response"]["result"].clone());
        }
        Err(SqlError::new(&json!({"code": UNKNOWN, "message": "no answer"}), true))
    }

    /// As `execute`, and requires that nothing succeeds once the transaction is lost.
    pub(crate) async fn execute_checked(&mut self, sql: &str) -> Checked<Result<Value, SqlError>> {
        let result = self.execute(sql).await;
        match &result {
            Ok(_) if self.is_lost => return Err(self.report("L3: a statement of a lost transaction has run")),
            Err(error) => self.is_lost |= error.code == LOST,
            Ok(_) => {}
        }
        Ok(result)
    }

    /// Commits, and sends the request again if the outcome is unknown.
    pub(crate) async fn commit(&mut self) -> Checked<Ending> {
        let baton = self.baton.clone();
        Ok(match self.execute_checked("COMMIT").await? {
            Ok(_) => Ending::Committed,
            Err(error) if error.code == UNKNOWN => self.repeat_commit(baton).await,
            Err(error) if error.is_transient() || error.code == CONSTRAINT => self.roll_back().await,
            Err(_) => return Err(self.report("a commit has an unexpected error")),
        })
    }

    /// Sends a commit again, with the baton that it had.
    pub(crate) async fn repeat_commit(&mut self, baton: Value) -> Ending {
        self.baton = baton;
        match self.execute("COMMIT").await {
            Ok(_) => Ending::Committed,
            Err(error) if error.code == UNKNOWN || error.is_of_request => Ending::Unknown,
            Err(_) => Ending::RolledBack,
        }
    }

    pub(crate) async fn roll_back(&mut self) -> Ending {
        // Even if this request is lost, nothing will commit the transaction.
        let _ = self.execute("ROLLBACK").await;
        Ending::RolledBack
    }

    pub(crate) fn report(&self, problem: &str) -> String {
        format!("{problem}\n  {}", self.trace.join("\n  "))
    }
}

//! A driver's request that is sent twice, as by a proxy: no write takes effect twice (P1), and an error that means "not
//! applied" is true of both attempts (P2). Each request enters its own rows into a ledger, which then shows what it has done.

use ddb_model::AttemptKey;
use ddb_protocol::{ATTEMPT_HEADER, REPEATS_HEADER};
use futures::future::join;
use rand::RngExt as _;
use serde_json::{Value, json};

use super::driver::Workload;
use super::generator::sql;
use super::hrana::{LOST, PIPELINE, UNKNOWN};
use super::table::{list, text};
use super::{Checked, Request, Response, Transport};

pub(super) const REPEATED_REQUEST: &str = "repeated request";

/// What a request has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Form {
    Write,
    /// A write without `RETURNING`, which a node may leave to another one.
    SilentWrite,
    /// A write in a cursor, with the probe that some drivers add.
    Cursor,
    /// A transaction that runs as one script, from stored SQL.
    Batch,
    /// A transaction that has to run step by step.
    StepwiseBatch,
    /// The `COMMIT` of a transaction that has written.
    Commit,
    /// A write and the `COMMIT` of an open transaction.
    LastWrite,
    /// A query, and two writes.
    Several,
}

impl Form {
    pub(crate) const ALL: [Form; 8] = [
        Form::Write,
        Form::SilentWrite,
        Form::Cursor,
        Form::Batch,
        Form::StepwiseBatch,
        Form::Commit,
        Form::LastWrite,
        Form::Several,
    ];
}

/// The result of a step, or the code of its error; `None` if it was skipped.
pub(crate) type StepOutcome = Option<Result<Value, String>>;

pub(crate) fn execute(sql: &str) -> Value {
    json!({"type": "execute", "stmt": {"sql": sql}})
}

pub(crate) fn pipeline(baton: &Value, requests: impl IntoIterator<Item = Value>) -> Request {
    Request::new("POST", PIPELINE).json(json!({"baton": baton, "requests": Vec::from_iter(requests)}))
}

/// The steps of a transaction as libSQL's client sends them.
fn transaction(statements: impl IntoIterator<Item = Value>) -> Value {
    let after = |step: usize| step.checked_sub(1).map(|step| json!({"type": "ok", "step": step}));
    let all = [json!({"sql": "BEGIN IMMEDIATE"})].into_iter().chain(statements).chain([json!({"sql": "COMMIT"})]);
    let mut steps: Vec<Value> =
        all.enumerate().map(|(step, statement)| json!({"stmt": statement, "condition": after(step)})).collect();
    steps.push(json!({"stmt": {"sql": "ROLLBACK"}, "condition": {"type": "not", "cond": after(steps.len())}}));
    json!({"type": "batch", "batch": {"steps": steps}})
}

/// The outcomes of all statements in the answer to a pipeline or a cursor.
pub(crate) fn outcomes(response: &Response) -> Vec<StepOutcome> {
    let mut steps = Vec::new();
    for result in response.json["results"].as_array().into_iter().flatten() {
        let inner = &result["response"]["result"];
        match result["response"]["type"].as_str() {
            None => steps.push(Some(Err(text(&result["error"]["code"])))),
            Some("execute") => steps.push(Some(Ok(inner.clone()))),
            Some("batch") => {
                for (result, error) in list(&inner["step_results"]).iter().zip(list(&inner["step_errors"])) {
                    let error = error["code"].as_str().map(|code| Err(code.to_string()));
                    steps.push(error.or_else(|| result.is_object().then(|| Ok(result.clone()))));
                }
            }
            Some(_) => {}
        }
    }
    let lines = response.body.split(|byte| *byte == b'\n').filter_map(|line| serde_json::from_slice(line).ok());
    let mut result = Value::Null;
    for line in lines.collect::<Vec<Value>>() {
        match line["type"].as_str() {
            Some("step_begin") => result = json!({"cols": line["cols"], "rows": []}),
            Some("row") => result["rows"].as_array_mut().unwrap().push(line["row"].clone()),
            Some("step_end") => {
                result["affected_row_count"] = line["affected_row_count"].clone();
                result["last_insert_rowid"] = line["last_insert_rowid"].clone();
                steps.push(Some(Ok(result.take())));
            }
            Some("step_error") => steps.push(Some(Err(text(&line["error"]["code"])))),
            _ => {}
        }
    }
    steps
}

/// A new key, by the clock of a node.
pub(crate) async fn new_key(transport: &impl Transport, node: u64, secret: u64) -> Checked<AttemptKey> {
    let version = transport.get(node, "/version".into()).await?;
    Ok(AttemptKey::new(version.json["time_ms"].as_u64().ok_or("a node tells no time")?, secret))
}

pub(crate) fn first_attempt(request: &Request, key: AttemptKey) -> Request {
    request.clone().header(ATTEMPT_HEADER, key.to_string())
}

pub(crate) fn repetition(request: &Request, key: AttemptKey) -> Request {
    request.clone().header(REPEATS_HEADER, key.to_string())
}

pub(crate) fn create_ledger(table: &str) -> String {
    format!("CREATE TABLE IF NOT EXISTS {table} (id INTEGER PRIMARY KEY, round INT, part INT, day DATE)")
}

/// One request with its key.
pub(crate) struct Round {
    form: Form,
    table: String,
    number: u64,
    request: Request,
    pub(crate) key: AttemptKey,
    /// For each part that it writes, the step that tells whether it has done so.
    deciding_steps: Vec<usize>,
}

impl Round {
    /// Makes a request, after opening its transaction at `host` if it needs one. `None` if that fails.
    pub(crate) async fn new(
        transport: &impl Transport,
        host: u64,
        table: &str,
        form: Form,
        number: u64,
    ) -> Checked<Option<Round>> {
        let silent =
            |part: u64| format!("INSERT INTO {table} (round, part, day) VALUES ({number}, {part}, '2024-02-29')");
        let insert = |part| silent(part) + " RETURNING id, day";
        let mut baton = Value::Null;
        if matches!(form, Form::Commit | Form::LastWrite) {
            let opening = pipeline(&baton, [execute("BEGIN IMMEDIATE"), execute(&insert(0))]);
            match transport.send(host, &opening).await {
                Ok(response) if matches!(outcomes(&response)[..], [Some(Ok(_)), Some(Ok(_))]) => {
                    baton = response.json["baton"].clone();
                }
                _ => return Ok(None),
            }
        }
        let statement = |text: String| json!({"sql": text});
        let (request, deciding_steps) = match form {
            Form::Write => (pipeline(&baton, [execute(&insert(0)), json!({"type": "close"})]), vec![0]),
            Form::SilentWrite => (pipeline(&baton, [execute(&silent(0))]), vec![0]),
            Form::Cursor => {
                let probe = json!({"stmt": {"sql": "SELECT 1"}, "condition": {"type": "is_autocommit"}});
                let body = json!({"batch": {"steps": [{"stmt": statement(insert(0))}, probe]}});
                (Request::new("POST", "/v3/cursor").json(body), vec![0])
            }
            Form::Batch => {
                let store = json!({"type": "store_sql", "sql_id": 1, "sql": insert(0)});
                let batch = transaction([json!({"sql_id": 1}), statement(insert(1))]);
                (pipeline(&baton, [store, batch, json!({"type": "close"})]), vec![3, 3])
            }
            Form::StepwiseBatch => {
                let batch = transaction([insert(0), insert(1), "SELECT total_changes()".into()].map(statement));
                (pipeline(&baton, [batch]), vec![4, 4])
            }
            Form::Commit => (pipeline(&baton, [execute("COMMIT")]), vec![0]),
            Form::LastWrite => (pipeline(&baton, [execute(&insert(1)), execute("COMMIT")]), vec![1, 1]),
            Form::Several => (pipeline(&baton, ["SELECT 2", &insert(0), &insert(1)].map(execute)), vec![1, 2]),
        };
        let key = new_key(transport, host, number).await?;
        Ok(Some(Round { form, table: table.into(), number, request, key, deciding_steps }))
    }

    pub(crate) fn first_attempt(&self) -> Request {
        first_attempt(&self.request, self.key)
    }

    pub(crate) fn repetition(&self) -> Request {
        repetition(&self.request, self.key)
    }

    /// The part and the id of each of its rows.
    async fn rows(&self, transport: &impl Transport) -> Checked<Vec<(u64, u64)>> {
        let query = format!("SELECT part, id FROM {} WHERE round = {} ORDER BY part", self.table, self.number);
        let response = transport.retry(1, &Request::new("POST", "/v1/sql").json(json!({"query": query}))).await?;
        serde_json::from_value(response.json["rows"].clone()).map_err(|_| format!("{query}: {response}"))
    }

    /// Checks P1 and P2 for the answer that the driver gets. Returns whether anything was written.
    pub(crate) async fn check_laws(&self, transport: &impl Transport, response: &Response) -> Checked<bool> {
        let rows = self.rows(transport).await?;
        let steps = outcomes(response);
        let broken = |law: &str| Err(format!("{law}: {}\n  has written {rows:?}, and got {steps:?}", self.request));
        if rows.windows(2).any(|pair| pair[0].0 == pair[1].0) {
            return broken("P1, a write has taken effect twice");
        }
        let unknown_batch = steps.first().filter(|only| steps.len() == 1 && **only == Some(Err(UNKNOWN.into())));
        for (part, step) in (0..).zip(&self.deciding_steps) {
            match (unknown_batch.or(steps.get(*step)), rows.iter().any(|(own, _)| *own == part)) {
                (Some(Some(Ok(_))), true) => {}
                (Some(Some(Ok(_))), false) => return broken("L2, an acknowledged write is missing"),
                (Some(Some(Err(code))), _) if code == UNKNOWN => {}
                (Some(_), true) => return broken("P2, a write that was denied has taken effect"),
                (Some(_), false) => {}
                (None, _) => return broken("a step has no answer"),
            }
        }
        Ok(!rows.is_empty())
    }

    /// As `check_laws`, and requires the best answer for its form, as in a cluster that has a quorum.
    pub(crate) async fn check(&self, transport: &impl Transport, response: &Response) -> Checked<bool> {
        let has_written = self.check_laws(transport, response).await?;
        let steps = outcomes(response);
        let codes: Vec<&str> =
            steps.iter().flatten().filter_map(|step| step.as_ref().err()).map(String::as_str).collect();
        let all_are = |code| codes.len() == steps.len() && codes.iter().all(|own| *own == code);
        let is_best = match (self.form, has_written) {
            (Form::Commit | Form::LastWrite, false) => all_are(LOST),
            (Form::LastWrite, true) => all_are(UNKNOWN),
            (Form::Several, true) if all_are(UNKNOWN) => true,
            (Form::Commit, true) => codes.is_empty(),
            _ => codes.is_empty() && self.has_committed_results(&steps, &self.rows(transport).await?),
        };
        if !is_best {
            return Err(format!("{} has written: {has_written}, and got {steps:?}", self.request));
        }
        Ok(has_written)
    }

    /// Whether its writes tell the ids, counts and types of the rows that are stored.
    fn has_committed_results(&self, steps: &[StepOutcome], rows: &[(u64, u64)]) -> bool {
        let writes: Vec<&Value> =
            steps.iter().flatten().flatten().filter(|step| step["affected_row_count"] == 1).collect();
        let tells = |result: &Value, id: String| {
            let returns = result["rows"][0][0]["value"] == id && result["cols"][1]["decltype"] == "DATE";
            result["last_insert_rowid"] == id && (returns || self.form == Form::SilentWrite)
        };
        writes.len() == rows.len()
            && writes.into_iter().zip(rows).all(|(result, (_, id))| tells(result, id.to_string()))
    }
}

impl<T: Transport> Workload<T> {
    /// Sends both attempts of a request through any nodes, one after the other or at once.
    pub(super) async fn repeat_request(&mut self) -> Checked {
        let table = format!("{}_attempts", self.options.prefix);
        if !self.send(sql(create_ledger(&table)).requests.remove(0)).await?.is_some_and(|created| created.is_ok()) {
            return Ok(());
        }
        let form = Form::ALL[self.rng.random_range(0..Form::ALL.len())];
        let [host, first_node, second_node] = [(); 3].map(|()| self.node());
        let number = u64::from(self.rng.random::<u32>());
        let transport = &self.transport;
        let Some(round) = Round::new(transport, host, &table, form, number).await? else { return Ok(()) };
        let first = async { drop(transport.send(first_node, &round.first_attempt()).await) };
        let second = async { transport.send(second_node, &round.repetition()).await };
        let repeated = if self.rng.random() {
            first.await;
            second.await
        } else {
            join(first, second).await.1
        };
        if let Some(response) = repeated.ok().filter(Response::is_ok)
            && round.check_laws(transport, &response).await?
        {
            self.count(REPEATED_REQUEST);
        }
        Ok(())
    }
}

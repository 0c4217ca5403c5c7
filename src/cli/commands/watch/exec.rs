//! Runs a command for each change, and retries it until it succeeds.

use std::process::Stdio;
use std::time::Duration;

use serde_json::value::RawValue;
use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;
use tokio::time::sleep;

use crate::context::Context;
use crate::error::{CliError, exit};
use crate::process::signals::{end_if_told, holding};
use crate::terminal::output;
use ddb_protocol::FeedLine;

/// The longest pause in seconds before a failed command is retried. The first pause is one second, and each is twice as
/// long as the one before.
const LONGEST_PAUSE: u64 = 60;

/// A command to run.
pub(super) struct Exec<'c> {
    command: String,
    whole: bool,
    attempts: Option<u64>,
    keep_going: bool,
    context: &'c Context,
}

/// A change as the input of the command, and the variables for its environment.
struct Task {
    input: Vec<u8>,
    revision: u64,
    time: String,
    op: String,
    table: String,
    row_id: String,
}

#[derive(serde::Deserialize)]
struct Record<'r> {
    revision: Option<u64>,
    time: Option<String>,
    #[serde(borrow, default)]
    changes: Vec<&'r RawValue>,
    #[serde(borrow, default)]
    rows: Vec<&'r RawValue>,
}

#[derive(serde::Deserialize)]
struct Change<'r> {
    op: Option<String>,
    why: Option<String>,
    table: String,
    #[serde(borrow)]
    row_id: Option<&'r RawValue>,
    #[serde(borrow)]
    before: Option<&'r RawValue>,
    #[serde(borrow)]
    after: Option<&'r RawValue>,
    #[serde(borrow)]
    data: Option<&'r RawValue>,
    revision: Option<u64>,
}

impl<'c> Exec<'c> {
    pub(super) fn new(
        command: &str,
        whole: bool,
        attempts: Option<u64>,
        keep_going: bool,
        context: &'c Context,
    ) -> Exec<'c> {
        Exec { command: command.into(), whole, attempts, keep_going, context }
    }

    /// Runs the command for all changes of a record, in order; it can use the cluster at `endpoints`.
    pub(super) async fn run(&self, raw: &[u8], line: &FeedLine, endpoints: &str) -> Result<(), CliError> {
        for task in self.tasks(raw, line)? {
            end_if_told();
            self.until_done(&task, endpoints).await?;
        }
        Ok(())
    }

    fn tasks(&self, raw: &[u8], line: &FeedLine) -> Result<Vec<Task>, CliError> {
        let strange = |error: serde_json::Error| CliError::Result { exit: exit::ERROR, message: error.to_string() };
        let record: Record<'_> = serde_json::from_slice(raw).map_err(strange)?;
        let (revision, time) = (record.revision.unwrap_or(0), record.time.unwrap_or_default());
        if self.whole && matches!(line, FeedLine::Changes(_)) {
            let none = String::new;
            return Ok(vec![Task {
                input: [raw, b"\n"].concat(),
                revision,
                time,
                op: none(),
                table: none(),
                row_id: none(),
            }]);
        }
        let mut tasks = Vec::new();
        for raw in record.changes.iter().chain(&record.rows) {
            let change: Change<'_> = serde_json::from_str(raw.get()).map_err(strange)?;
            // A replacement changes all rows, and only comes if it was asked for.
            let Some(id) = change.row_id.or((change.op.as_deref() == Some("replace")).then_some(RawValue::NULL)) else {
                continue;
            };
            let (op, revision) = (change.op.unwrap_or_else(|| "row".into()), change.revision.unwrap_or(revision));
            let told = |image: Option<&RawValue>| image.map_or("null", RawValue::get).to_string();
            let quoted = serde_json::Value::from(time.as_str());
            let time_told = if time.is_empty() { "null".into() } else { quoted.to_string() };
            let why = change.why.map_or(String::new(), |why| format!(",\"why\":{}", serde_json::Value::from(why)));
            let input = format!(
                "{{\"revision\":{revision},\"time\":{time_told},\"op\":\"{op}\",\"table\":\"{}\",\"row_id\":{},\"before\":{},\"after\":{}{why}}}\n",
                change.table,
                id.get(),
                told(change.before),
                told(change.after.or(change.data)),
            );
            let row_id = serde_json::from_str::<String>(id.get()).unwrap_or_else(|_| id.get().into());
            tasks.push(Task { input: input.into(), revision, time: time.clone(), op, table: change.table, row_id });
        }
        Ok(tasks)
    }

    async fn until_done(&self, task: &Task, endpoints: &str) -> Result<(), CliError> {
        for attempt in 1.. {
            let code = holding(self.once(task, endpoints)).await?;
            if code == 0 {
                return Ok(());
            }
            let what = format!("the command ended with exit code {code} for revision {}", task.revision);
            if self.attempts.is_some_and(|most| attempt >= most) {
                if self.keep_going {
                    output::remark_bytes(&task.input);
                    return Ok(());
                }
                return Err(CliError::Result { exit: code, message: what });
            }
            let pause = LONGEST_PAUSE.min(1 << (attempt - 1).min(6));
            self.context.note(&format!("{what}; retrying in {pause} s"));
            sleep(Duration::from_secs(pause)).await;
        }
        Ok(())
    }

    /// Runs the command once and returns its exit code.
    async fn once(&self, task: &Task, endpoints: &str) -> Result<u8, CliError> {
        let failed = |error: std::io::Error| CliError::Result {
            exit: exit::ERROR,
            message: format!("the command cannot be run: {error}"),
        };
        let mut command = Command::new("sh");
        command.arg("-c").arg(&self.command).stdin(Stdio::piped());
        self.context.pass_cluster(&mut command, endpoints);
        command.env("DDB_WATCH_REVISION", task.revision.to_string());
        for (name, value) in [("TIME", &task.time), ("OP", &task.op), ("TABLE", &task.table), ("ROW_ID", &task.row_id)]
        {
            command.env(format!("DDB_WATCH_{name}"), value);
        }
        let mut child = command.spawn().map_err(failed)?;
        if let Some(mut stdin) = child.stdin.take() {
            // A command that does not read its input closes the pipe, which is no error.
            let _ = stdin.write_all(&task.input).await;
        }
        let status = child.wait().await.map_err(failed)?;
        Ok(status.code().map_or(exit::ERROR, |code| code as u8))
    }
}

//! `ddb txn`: runs operations from a JSON Lines file, all or none. `txn_script` runs a command instead.

use super::open_transactions;
use crate::arguments::text_file;
use crate::context::Context;
use crate::error::{CliError, usage};
use crate::print::{Layout, View, plural, text};
use ddb_client::{Client, ClientError};
use ddb_model::{Part, Value, check_transaction};
use ddb_protocol::{Outcome, Step, Transacted, parse_transaction_line};

const EXAMPLES: &str = "\
A command runs in an open transaction that holds the write lock. Each ddb sql in
it joins the transaction, as do insert, get, update and delete of one row; other
commands on tables exit with 2. Exit code 0 commits; any other rolls back and is
passed on. If the transaction is lost, or the lock is not free in time, the exit
code is 6; if the outcome is unknown, 7.
--timeout, here 30s by default, limits the wait for the lock and the commit.

A file has one condition or operation per line; empty lines are ignored:
  {\"if\":{\"table\":\"accounts\",\"row_id\":\"1\",\"filter\":[\"balance.ge=10\"]}}
  {\"if\":{\"table\":\"accounts\",\"row_id\":\"2\",\"exists\":true}}
  {\"if\":{\"table\":\"accounts\",\"row_id\":\"2\",\"revision\":42}}
  {\"insert\":{\"table\":\"transfers\",\"row_id\":\"77\",\"data\":{\"amount\":10}}}
  {\"replace\":{\"table\":\"accounts\",\"row_id\":\"1\",\"data\":{\"balance\":90}}}
  {\"update\":{\"table\":\"accounts\",\"row_id\":\"2\",\"data\":{\"balance\":110}}}
  {\"delete\":{\"table\":\"holds\",\"row_id\":\"9\",\"if_exists\":true}}
  {\"get\":{\"table\":\"accounts\",\"row_id\":\"1\"}}
All conditions are checked first, wherever they are in the file. If they hold,
the operations run in order, all or none, at one revision; a get sees the
effects of the operations before it.

Examples:
  ddb txn -- ./transfer.sh
  ddb txn --timeout 2m -- sh -ec 'ddb sql \"SELECT count(*) FROM students\"'
  ddb txn -f transfer.jsonl
  ddb txn -f transfer.jsonl --dry-run
  ddb txn -f - -o json";

/// Run a script, or the operations in a file, as one transaction.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
#[command(override_usage = "ddb txn [OPTIONS] <--file FILE|-- CMD...|COMMAND>", subcommand_negates_reqs = true)]
pub(crate) struct Args {
    #[command(subcommand)]
    action: Option<open_transactions::Action>,
    /// A file with one condition or operation per line, or - for stdin
    #[arg(short, long, value_name = "FILE", required_unless_present = "command")]
    file: Option<String>,
    /// Check everything and write nothing
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// The command to run in an open transaction
    #[arg(value_name = "CMD", last = true, conflicts_with_all = ["file", "dry_run"])]
    pub(crate) command: Vec<String>,
}

pub(crate) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    match args.action {
        Some(_) if args.file.is_some() || args.dry_run => {
            return Err(usage("--file and --dry-run cannot be used with list or abort", "see: ddb txn --help"));
        }
        Some(action) => return open_transactions::run(action, context).await,
        None => {}
    }
    let Some(file) = &args.file else {
        return Err(usage("programs are not run from within the shell", "begin a transaction with BEGIN;"));
    };
    let text = text_file::lines(file)?;
    let (mut checks, mut operations) = (Vec::new(), Vec::new());
    let (mut check_lines, mut operation_lines) = (Vec::new(), Vec::new());
    for (line, number) in text.split('\n').zip(1_u64..).filter(|(line, _)| !line.trim().is_empty()) {
        match parse_transaction_line(line.as_bytes()).map_err(|failure| failure.at_line(number))? {
            Step::Check(check) => {
                check_lines.push(number);
                checks.push(check);
            }
            Step::Operation(operation) => {
                operation_lines.push(number);
                operations.push(operation);
            }
        }
    }
    if operations.is_empty() {
        return Err(usage(format!("\"{file}\" has no operations"), "see: ddb txn --help"));
    }
    check_transaction(checks.len(), operations.len())?;
    let write = async |client: &Client| -> Result<(), CliError> {
        let done = client.transact(&checks, &operations, args.dry_run).await;
        let done = done.map_err(|error| by_line(error, &check_lines, &operation_lines))?;
        context.done(&result_view(&done, args.dry_run))
    };
    context.confirming_misfits(&context.client()?, false, write).await
}

/// Adds the line in the file to the error of a part of the transaction.
fn by_line(mut error: ClientError, checks: &[u64], operations: &[u64]) -> ClientError {
    if let ClientError::Failed { failure, .. } = &mut error
        && let Some((part, _)) = failure.part()
    {
        let line = match part {
            Part::Condition(index) => checks.get(index),
            Part::Operation(index) => operations.get(index),
            Part::Line(_) | Part::Statement(_) => None,
        };
        if let Some(line) = line {
            *failure = failure.clone().without_part().at_line(*line);
        }
    }
    error
}

fn result_view(done: &Transacted, dry_run: bool) -> View {
    let row = |result: &Outcome| {
        let row = result.row.as_ref().map_or(Value::Null, |row| {
            let mut out = Vec::new();
            row.write(&mut out);
            Value::Json(String::from_utf8_lossy(&out).into_owned())
        });
        vec![text(&result.table), result.row_id.clone(), text(&result.effect), row]
    };
    let count = plural(done.results.len() as u64, "operation");
    let sentence = if dry_run {
        format!("{count} would be done; nothing was written")
    } else {
        format!("{count} done (revision {})", done.revision)
    };
    let shows_rows = done.results.iter().any(|result| result.row.is_some());
    let layout = if shows_rows { Layout::Titled(sentence) } else { Layout::Sentence(sentence) };
    let rows = done.results.iter().map(row).collect();
    let json = String::from_utf8_lossy(&done.encode()).into_owned();
    View { json: Some(json), ..View::list(&["table", "row_id", "effect", "row"], rows).layout(layout) }
}

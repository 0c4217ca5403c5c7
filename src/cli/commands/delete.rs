//! `ddb delete`: deletes rows by id, from the command line or from stdin, or by a filter.

use std::cell::Cell;
use std::io::{self, BufRead};
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream;

use super::rows::bulk::RowSelector;
use super::rows::condition::{If, bare, unmet};
use super::rows::primary_key::{PrimaryKey, key_hint, suggest_key};
use super::rows::show::printed_columns;
use super::rows::written;
use super::rows::written::meant_by;
use crate::arguments::text_file::Lines;
use crate::context::Context;
use crate::error::{CliError, exit, usage};
use crate::print::{Layout, View, number, plural, text};
use ddb_client::{Client, ClientError};
use ddb_model::{Change, Code, MAX_OPERATIONS, Operation, WriteOutcome, shell_word};
use ddb_protocol::{Transacted, Written};

/// The number of concurrent deletes.
const CONCURRENT_DELETES: usize = 32;

/// The timeout of each batch of rows from stdin, if none was given for the whole.
const BATCH_TIME: Duration = Duration::from_secs(60);

const EXAMPLES: &str = "\
Many rows:
  Row ids from stdin, --where and --all delete up to 1,024 rows per transaction,
  which is all or nothing. With --where each row is checked again before it is
  deleted. Without --yes you have to confirm.

Examples:
  ddb delete students 1
  ddb delete students 1 2 3 --if-exists
  ddb delete students 1 --if grade=F
  ddb delete students --where grade=F --dry-run
  ddb delete students --where grade=F --yes
  ddb search students grade=F --keys-only | ddb delete students - --yes";

/// Delete rows of a table.
#[derive(Debug, clap::Args)]
#[command(allow_negative_numbers = true, after_help = EXAMPLES)]
pub(crate) struct Args {
    /// The table
    table: String,
    /// The rows' ids, or - to read them from stdin, one per line; omit them with --where or --all
    #[arg(value_name = "ROW_ID", required_unless_present_any = ["filters", "all"], conflicts_with_all = ["filters", "all"])]
    pub(crate) row_ids: Vec<String>,
    /// Take ROW_ID as the value of the table's primary key; for a key of several columns write A,B
    #[arg(long, conflicts_with_all = ["filters", "all"])]
    key: bool,
    /// Ignore rows that do not exist
    #[arg(long, conflicts_with_all = ["filters", "all", "conditions", "if_revision", "returning"])]
    if_exists: bool,
    #[command(flatten)]
    condition: If,
    #[command(flatten)]
    pub(crate) which: RowSelector,
}

pub(crate) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    let Args { table, row_ids, key, if_exists, condition, mut which } = args;
    which.returning = printed_columns(&table, &which.returning, context).await?;
    if which.is_given() {
        return which.change(&table, Change::Delete, context).await;
    }
    which.check_single()?;
    let from_stdin = matches!(row_ids.as_slice(), [dash] if dash == "-");
    if condition.is_given() || context.transaction.is_some() || !which.returning.is_empty() {
        return match row_ids.as_slice() {
            [row_id] if !from_stdin => {
                one(&table, row_id, (key, if_exists), condition, &which.returning, context).await
            }
            _ => Err(usage("--if, --if-revision and --returning require a single row", "name one row id")),
        };
    }
    if !from_stdin {
        return each(&table, &row_ids, key, if_exists, context).await;
    }
    if !which.yes() {
        return Err(usage("confirmation is needed to delete the rows that stdin names", "add --yes"));
    }
    context.confirm(&format!("delete the rows of {table} that stdin names"), true)?;
    named(&table, io::stdin().lock(), key, if_exists, context).await
}

/// Deletes one row if the conditions hold.
async fn one(
    table: &str,
    row_id: &str,
    (by_key, if_exists): (bool, bool),
    condition: If,
    returning: &[String],
    context: &Context,
) -> Result<(), CliError> {
    let client = context.client()?;
    let key = PrimaryKey::for_nodes(&client, table, by_key).await?;
    if key.is_some() || context.transaction.is_some() || condition.has_filters() || !returning.is_empty() {
        let operation = Operation::Delete { table: table.into(), row_id: row_id.into(), if_exists };
        return condition.transact(&client, operation, key.as_ref(), returning, context).await;
    }
    let deleted = suggest_key(&client, table, row_id, client.delete(table, row_id, condition.when()).await).await;
    context.done(&written::row("deleted", "from", &deleted.map_err(|error| unmet(error, context))?, context))
}

/// Deletes the rows one by one and reports each.
async fn each(
    table: &str,
    row_ids: &[String],
    by_key: bool,
    if_exists: bool,
    context: &Context,
) -> Result<(), CliError> {
    let client = context.client()?;
    let (key, mut ignored) = (PrimaryKey::of(&client, table, by_key).await?, Vec::new());
    // After a failure no further deletes are started, but those in progress are awaited and reported.
    let stop = Cell::new(false);
    let (mut errors, mut deleted, mut command, mut rest) = (Vec::new(), 0, None, row_ids);
    while !rest.is_empty() && !stop.get() {
        // The others continue the command of the first deletion, so they have to wait for its revision.
        let (next, client) =
            (rest.split_off(..if command.is_some() { rest.len() } else { 1 }), client.continuing(command));
        let mut answers = stream::iter(next.unwrap_or_default())
            .take_while(|_| std::future::ready(!stop.get()))
            .map(async |row_id| (row_id, delete_row(&client, table, key.as_ref(), row_id, if_exists).await))
            .buffered(CONCURRENT_DELETES);
        while let Some((row_id, answer)) = answers.next().await {
            match answer {
                Ok(written) => {
                    deleted += 1;
                    command.get_or_insert(written.revision);
                    let name = key.as_ref().map(|key| key.describe(row_id));
                    context.done(&written::named_row("deleted", "from", &written, name, context))?;
                }
                Err(error) if is_absent(&error) && if_exists => ignored.push(row_id.as_str()),
                Err(error) => {
                    stop.set(stop.get() || !is_absent(&error));
                    errors.push(meant_by(row_id, error, |filter| {
                        format!("ddb delete {} --where {filter}", shell_word(table))
                    }));
                }
            }
        }
    }
    if errors.is_empty()
        && !by_key
        && let Some(hint) = key_hint(&client, table, &ignored).await
    {
        context.warn(&hint);
    }
    // Only now the number of deleted rows is known.
    let last = errors.pop();
    for error in errors {
        context.print_error(&beside(error, deleted).into());
    }
    last.map_or(Ok(()), |error| Err(beside(error, deleted).into()))
}

/// Deletes the row with an id, or with a value of `key`.
async fn delete_row(
    client: &Client,
    table: &str,
    key: Option<&PrimaryKey>,
    name: &str,
    if_exists: bool,
) -> Result<Written, ClientError> {
    let Some(key) = key else {
        let deleted = client.delete(table, name, ddb_model::Precondition::Always).await;
        return if if_exists { deleted } else { suggest_key(client, table, name, deleted).await };
    };
    let delete = Operation::Delete { table: table.into(), row_id: name.into(), if_exists: false };
    let mut done = key.transact(client, &[], &[delete]).await.map_err(bare)?;
    Ok(Written { table: table.into(), row_id: done.results.pop().map(|result| result.row_id), revision: done.revision })
}

/// Runs deletions that have row ids, or values of `key` in their place; `None` if no transaction was needed.
async fn delete_batch(
    client: &Client,
    key: Option<&PrimaryKey>,
    batch: &[Operation],
) -> Result<Option<Transacted>, ClientError> {
    match key {
        Some(key) => Ok(Some(key.transact(client, &[], batch).await?)
            .filter(|done| done.results.iter().any(|own| own.effect == "deleted"))),
        None => client.transact(&[], batch, false).await.map(Some),
    }
}

fn is_absent(error: &ClientError) -> bool {
    error.failure().is_some_and(|failure| failure.code == Code::RowNotFound)
}

/// Deletes the rows whose ids are on these lines, in transactions of the largest size.
async fn named(
    table: &str,
    mut input: impl BufRead,
    by_key: bool,
    if_exists: bool,
    context: &Context,
) -> Result<(), CliError> {
    let mut client = context.client_for(BATCH_TIME)?;
    let (key, mut hint) = (PrimaryKey::of(&client, table, by_key).await?, None);
    let (mut deleted, mut absent, mut transactions, mut revision) = (0_u64, 0_u64, 0_u64, 0);
    let mut lines = Lines::new(|bytes: &mut Vec<u8>| input.read_until(b'\n', bytes));
    let (mut pending, mut most) = (Vec::with_capacity(MAX_OPERATIONS), MAX_OPERATIONS);
    loop {
        while pending.len() < most
            && let Some(row_id) = next_row_id(&mut lines)?
        {
            pending.push(Operation::Delete { table: table.into(), row_id, if_exists: true });
        }
        let batch = &pending[..most.min(pending.len())];
        if batch.is_empty() {
            break;
        }
        // A given timeout applies to the whole; otherwise each batch has its own.
        if context.timeout.is_none() {
            client = client.until(BATCH_TIME);
        }
        let answer = delete_batch(&client, key.as_ref(), batch).await;
        if batch.len() > 1 && answer.as_ref().is_err_and(|error| error.has_code(Code::CrossShard)) {
            // A transaction in a hashed table has one shard key.
            most = 1;
            continue;
        }
        let batch: Vec<Operation> = pending.drain(..batch.len()).collect();
        let done = answer.map_err(|error| {
            let mut error = beside(error, deleted);
            if deleted > 0
                && let ClientError::Failed { failure, .. } = &mut error
            {
                // The earlier batches took effect, so "not applied" would be wrong for the whole command.
                failure.fate = WriteOutcome::Unknown;
            }
            error
        })?;
        let Some(done) = done else {
            absent += batch.len() as u64;
            continue;
        };
        if absent == 0 && !by_key {
            let missed = batch.iter().zip(&done.results).filter(|(_, result)| result.effect != "deleted");
            hint = key_hint(&client, table, &missed.map(|(own, _)| own.place().1).collect::<Vec<_>>()).await;
        }
        let gone = done.results.iter().filter(|result| result.effect == "deleted").count() as u64;
        deleted += gone;
        absent += batch.len() as u64 - gone;
        if transactions == 0 {
            client = client.continuing(Some(done.revision));
        }
        transactions += 1;
        revision = done.revision;
    }
    report(table, [deleted, absent, transactions, revision], if_exists, hint, context)
}

/// The next line of stdin that is not empty.
fn next_row_id(lines: &mut Lines<impl FnMut(&mut Vec<u8>) -> io::Result<usize>>) -> Result<Option<String>, CliError> {
    let mut line = String::new();
    while line.is_empty() && lines.next(&mut line).map_err(|error| error.error_for("stdin"))? {
        line.truncate(line.trim_end_matches(['\r', '\n']).len());
    }
    Ok(Some(line).filter(|line| !line.is_empty()))
}

/// Shows the result of `named`; `hint` is about its absent rows.
fn report(
    table: &str,
    [deleted, absent, transactions, revision]: [u64; 4],
    if_exists: bool,
    hint: Option<String>,
    context: &Context,
) -> Result<(), CliError> {
    let missing = format!("{absent} {}", if absent == 1 { "was" } else { "were" });
    let sentence = match absent {
        0 => format!("deleted {} from {table} (revision {revision})", plural(deleted, "row")),
        _ => format!("deleted {} from {table}; {missing} not there (revision {revision})", plural(deleted, "row")),
    };
    let columns = ["table", "deleted", "absent", "transactions", "revision"];
    let numbers = [deleted, absent, transactions, revision].map(number);
    let view = View::single(&columns, [vec![text(table)], numbers.to_vec()].concat());
    context.done(&view.layout(Layout::Sentence(sentence)))?;
    if absent > 0 && !if_exists {
        let others = if deleted == 0 { "nothing was deleted" } else { "the others were deleted" };
        let hint = hint.map_or(String::new(), |hint| format!("; {hint}"));
        let message = format!("of the rows that stdin names {missing} not there; {others}{hint}");
        return Err(CliError::Result { exit: exit::NOT_FOUND, message });
    }
    hint.iter().for_each(|hint| context.warn(hint));
    Ok(())
}

/// Adds the number of other deleted rows to the error: "nothing was deleted" would be wrong for the whole command.
fn beside(mut error: ClientError, deleted: u64) -> ClientError {
    if deleted > 0
        && let ClientError::Failed { failure, .. } = &mut error
    {
        *failure = failure.clone().with_consequence(&format!("deleted {}", plural(deleted, "other row")));
    }
    error
}

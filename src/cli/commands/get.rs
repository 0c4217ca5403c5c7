//! `ddb get`: shows one row.

use super::history::as_of;
use super::rows::condition::send;
use super::rows::primary_key::{PrimaryKey, suggest_key};
use super::rows::show::{check_columns, printed_columns, show_rows};
use super::rows::written::meant_by;
use crate::context::Context;
use crate::error::CliError;
use ddb_client::Client;
use ddb_model::{Code, Failure, Operation, shell_word};
use ddb_protocol::RowObject;

const EXAMPLES: &str = "\
Examples:
  ddb get students 1
  ddb get students 1 -o json
  ddb get students 1 --columns grade       the bare value, for a script
  ddb get accounts 7 --key                 by its primary key, such as account_id
  ddb get students 1 --at 10m
  ddb get students 1 --columns _revision   for ddb update --if-revision";

/// Show one row of a table.
#[derive(Debug, clap::Args)]
#[command(allow_negative_numbers = true, after_help = EXAMPLES)]
pub(crate) struct Args {
    /// The table
    table: String,
    /// The row's id; one that begins with a dash comes after --
    row_id: String,
    /// The columns to show, in this order; a single one is shown as a plain value unless -o is given. _revision is the
    /// revision of the row's last change
    #[arg(long, value_name = "A,B", value_delimiter = ',')]
    columns: Vec<String>,
    /// Answer as of this moment of the past: a revision, a time, or a span back from now
    #[arg(long, value_name = "MOMENT", allow_hyphen_values = true)]
    pub(crate) at: Option<String>,
    /// Take ROW_ID as the value of the table's primary key; for a key of several columns write A,B
    #[arg(long)]
    key: bool,
}

pub(crate) async fn run(mut args: Args, context: &Context) -> Result<(), CliError> {
    let client = as_of(context.client()?, args.at.as_deref(), context).await?;
    args.columns = printed_columns(&args.table, &args.columns, context).await?;
    let row = match PrimaryKey::of(&client, &args.table, args.key && context.transaction.is_none()).await? {
        None if context.transaction.is_some() => Ok(get_in_transaction(&client, &args, context).await?),
        Some(key) => key.row(&client, &args.row_id).await,
        None => suggest_key(&client, &args.table, &args.row_id, client.row(&args.table, &args.row_id).await).await,
    };
    let row = row.map_err(|error| {
        meant_by(&args.row_id, error, |filter| format!("ddb search {} {filter}", shell_word(&args.table)))
    })?;
    let revision = row.revision;
    let columns: Vec<&str> = row.data.iter().map(|(name, _)| name.as_str()).collect();
    check_columns(&args.table, &args.columns, &columns)?;
    show_rows(&client, &args.table, vec![row], &args.columns, true, context).await?;
    if context.verbose {
        context.note(&format!("revision {revision}"));
    }
    Ok(())
}

async fn get_in_transaction(
    client: &Client,
    Args { table, row_id, key, .. }: &Args,
    context: &Context,
) -> Result<RowObject, CliError> {
    let key = PrimaryKey::for_nodes(client, table, *key).await?;
    let name = if key.is_some() { row_id.into() } else { client.canonical_id(table, row_id).await };
    let mut done =
        send(client, key.as_ref(), &[], &[Operation::Get { table: table.clone(), row_id: name.into() }], context)
            .await?;
    done.results.pop().and_then(|outcome| outcome.row).ok_or_else(|| match key {
        Some(key) => key.not_found(row_id).into(),
        None => Failure::new(Code::RowNotFound, format!("table \"{table}\" has no row \"{}\"", row_id.escape_debug()))
            .into(),
    })
}

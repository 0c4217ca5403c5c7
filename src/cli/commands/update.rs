//! `ddb update`: changes columns of a row, or of all rows that pass a filter.

use super::rows::bulk::RowSelector;
use super::rows::condition::{If, unmet};
use super::rows::primary_key::{PrimaryKey, suggest_key};
use super::rows::show::printed_columns;
use super::rows::written::{self, meant_by};
use crate::arguments::values;
use crate::complete::escape;
use crate::context::Context;
use crate::error::{CliError, usage};
use ddb_client::Client;
use ddb_model::{Cell, Change, ColumnType, Operation, PutMode};

const EXAMPLES: &str = "\
  n+=1, n-=1     adds to a number in one step; null counts as 0

Many rows:
  --where and --all change all rows that pass, up to 1,024 at a time: all of
  these or none. Each row is looked at again before it is changed. Without --yes
  you are asked.
  With --limit 1 it takes the next row of a queue and prints it: of many who ask
  at once no two get the same row. With --wait it waits until there is one.

Examples:
  ddb update students 1 grade=B
  ddb update students 1 grade:=null --if-revision 42
  ddb update accounts 7 balance:=90 --if balance=100
  ddb update students --where grade=F --where age.lt=12 grade=E --dry-run
  ddb update students --all checked:=true --yes
  ddb update jobs --where state=queued --order created --limit 1 state=running
  ddb update jobs --where state=queued --limit 1 state=running --wait 1m --keys-only
  ddb update accounts 7 balance+=10 --returning balance";

/// Change columns of an existing row, or of all rows that pass a filter.
#[derive(Debug, clap::Args)]
#[command(override_usage = "ddb update [OPTIONS] <TABLE> <ROW_ID> [COLUMN=VALUE]...")]
#[command(allow_negative_numbers = true, after_help = format!("{}\n  {EXAMPLES}", values::HELP))]
pub(crate) struct Args {
    /// The table
    table: String,
    /// The row's id; write -- before one that begins with a dash. Omit it with --where or --all
    #[arg(value_name = "ROW_ID", required_unless_present_any = ["filters", "all"])]
    row_id: Option<String>,
    /// The new values; other columns are not changed
    #[arg(value_name = "COLUMN=VALUE")]
    values: Vec<String>,
    /// Take ROW_ID as the value of the table's primary key; for a key of several columns write A,B
    #[arg(long, conflicts_with_all = ["filters", "all"])]
    key: bool,
    /// Insert the row if it does not exist; n+=1 then starts from the column's default, or 0
    #[arg(long, conflicts_with_all = ["filters", "all", "conditions", "if_revision"])]
    upsert: bool,
    #[command(flatten)]
    condition: If,
    #[command(flatten)]
    pub(crate) which: RowSelector,
}

pub(crate) async fn run(mut args: Args, context: &Context) -> Result<(), CliError> {
    args.which.returning = printed_columns(&args.table, &args.which.returning, context).await?;
    let nothing = || {
        let form =
            "ddb update TABLE ROW_ID COLUMN=VALUE…, or for many rows ddb update TABLE --where FILTER COLUMN=VALUE…";
        usage("there is nothing to change: no COLUMN=VALUE is given", form)
    };
    if args.which.is_given() {
        let Args { table, row_id, values, which, .. } = args;
        // Without a row id, the first value is in its place.
        let words: Vec<String> = row_id.into_iter().chain(values).collect();
        let which = which.wait_for_schema(&table, &words, context).await?;
        return match words.first() {
            None => Err(nothing()),
            Some(first) if !first.contains('=') => Err(usage(
                format!("a row id (\"{first}\") and --where or --all cannot be used together"),
                "name the rows by one of them",
            )),
            Some(_) => {
                let cells = values::changes(&words, &table, context).await?;
                hint_at_operators(&table, &cells, context).await;
                which.change(&table, Change::Update(cells), context).await
            }
        };
    }
    args.which.check_single()?;
    args.condition.upserts = args.upsert;
    let Some(row_id) = args.row_id.as_deref().filter(|_| !args.values.is_empty()) else { return Err(nothing()) };
    let cells = values::changes(&args.values, &args.table, context).await?;
    hint_at_operators(&args.table, &cells, context).await;
    let write = async |client: &Client| update_row(client, &args, row_id, &cells, context).await;
    context.confirming_misfits(&context.client()?.refusing_generated(), args.which.yes(), write).await
}

async fn update_row(
    client: &Client,
    args: &Args,
    row_id: &str,
    cells: &[(String, Cell)],
    context: &Context,
) -> Result<(), CliError> {
    let Args { table, values, condition, which, .. } = args;
    let key = PrimaryKey::for_nodes(client, table, args.key).await?;
    if args.upsert
        || key.is_some()
        || context.transaction.is_some()
        || condition.has_filters()
        || !which.returning.is_empty()
    {
        let operation = Operation::Put {
            table: table.clone(),
            row_id: row_id.into(),
            cells: cells.to_vec(),
            mode: PutMode::Update,
        };
        return condition.transact(client, operation, key.as_ref(), &which.returning, context).await;
    }
    let put = client.put(table, row_id, cells, PutMode::Update, condition.when()).await;
    let put = suggest_key(client, table, row_id, put).await;
    let words: Vec<String> = values.iter().map(|word| escape(word)).collect();
    let many = |filter| format!("ddb update {} --where {filter} {}", escape(table), words.join(" "));
    let written = put.map_err(|error| unmet(meant_by(row_id, error, many), context))?.written;
    context.done(&written::row("updated", "in", &written, context))
}

/// Points out values that were probably meant as `+=` or `:=null`. They are still written as they are.
async fn hint_at_operators(table: &str, cells: &[(String, Cell)], context: &Context) {
    let amount = |word: &'_ str| word.strip_prefix('+').is_some_and(|digits| digits.parse::<f64>().is_ok());
    let doubtful = cells.iter().filter_map(|(name, cell)| match cell {
        Cell::Text(word) if word == "null" || amount(word) => Some((name, word)),
        _ => None,
    });
    for (name, word) in doubtful.filter(|_| !context.quiet && !context.format.is_json()) {
        // Errors are reported by the update itself.
        let Ok(client) = context.client() else { return };
        let Ok(info) = client.schema(table).await else { return };
        let kind = info.columns.iter().find(|column| column.name == *name).map(|column| column.kind);
        let name = escape(name);
        match (word.strip_prefix('+'), kind) {
            (None, Some(ColumnType::Text | ColumnType::Any | ColumnType::Variant)) => {
                context.note(&format!("hint: {name}=null writes the text \"null\"; for no value write {name}:=null"));
            }
            // Longer ones are phone numbers.
            (Some(amount), Some(ColumnType::Any | ColumnType::Variant)) if amount.len() > 6 => {}
            (Some(amount), Some(ColumnType::Int | ColumnType::Float | ColumnType::Any | ColumnType::Variant)) => {
                context.note(&format!("hint: {name}={word} sets the value; to add to it write {name}+={amount}"));
            }
            _ => {}
        }
    }
}

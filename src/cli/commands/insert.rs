//! `ddb insert`: inserts a row.

use uuid::Uuid;

use super::rows::written;
use crate::complete::escape;
use crate::context::Context;
use crate::error::{CliError, usage};
use crate::print::{Layout, value_text};
use crate::values;
use ddb_model::{Code, ColumnType, Precondition, PutMode, Value, nearest};
use ddb_protocol::TableInfo;

const EXAMPLES: &str = "\
Examples:
  ddb insert students 1 name=Ahmed grade=A
  ddb insert people -7 age:=29 tags:='[\"a\",\"b\"]' bio=@bio.txt
  ddb insert students --generate-id name=Noor
  ddb insert students 1 name=Sara --upsert";

/// Insert a row into a table.
#[derive(Debug, clap::Args)]
#[command(override_usage = "ddb insert [OPTIONS] <TABLE> <ROW_ID|--generate-id> [COLUMN=VALUE]...")]
#[command(allow_negative_numbers = true, after_help = format!("{}\n\n{EXAMPLES}", values::HELP))]
pub(crate) struct Args {
    /// The table
    table: String,
    /// The row's id; write -- before one that begins with a dash or looks like COLUMN=VALUE
    #[arg(value_name = "ROW_ID", required_unless_present = "generate_id")]
    row_id: Option<String>,
    /// The row's values; a column that is left out gets its default, or null
    #[arg(value_name = "COLUMN=VALUE")]
    values: Vec<String>,
    /// Have the cluster make an id, and print it: the next number where ids are integers, else a UUID that sorts by time
    #[arg(long, conflicts_with_all = ["if_not_exists", "upsert"])]
    generate_id: bool,
    /// Leave an existing row unchanged
    #[arg(long, conflicts_with = "upsert")]
    if_not_exists: bool,
    /// Replace an existing row: columns that are left out get their default, or null
    #[arg(long)]
    upsert: bool,
}

pub(crate) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    let Some(row_id) = args.row_id.as_deref().filter(|_| !args.generate_id) else {
        return generated(&args, context).await;
    };
    let is_object = row_id.trim_start_matches(['[', ' ', '\n']).starts_with('{') && Value::parse_json(row_id).is_ok();
    let advice = (is_object && args.values.is_empty() && context.trailing_words == 0).then(|| {
        format!(
            "the JSON was taken as the row id; to insert it as a row, pipe it to: ddb import {} -",
            escape(&args.table)
        )
    });
    context.advise(insert(&args, row_id, context).await, advice)
}

async fn insert(args: &Args, row_id: &str, context: &Context) -> Result<(), CliError> {
    let client = context.client()?;
    let cells = values::cells(&args.values, &args.table, context).await?;
    // Stdin may have taken time.
    let client = client.until(client.timeout());
    // After `--` it is an id, whatever it looks like; it is also one if the table has such a row.
    if context.trailing_words <= args.values.len()
        && let Some(column) = values::column(row_id)
        && let Err(error) = check_meant(&client.schema(&args.table).await?, column, row_id, &args.values)
        && client.row(&args.table, row_id).await.is_err()
    {
        return Err(error);
    }
    let mode = if args.upsert { PutMode::Replace } else { PutMode::Insert };
    match client.put(&args.table, row_id, &cells, mode, Precondition::Always).await {
        Ok(put) => {
            let (did, into) = if put.created { ("inserted", "into") } else { ("replaced", "in") };
            context.done(&written::row(did, into, &put.written))
        }
        Err(error) if args.if_not_exists && error.failure().is_some_and(|f| f.code == Code::RowExists) => {
            context.note(&format!("row {row_id} already exists in {}; nothing was written", args.table));
            Ok(())
        }
        // The hint of the nodes is for HTTP.
        Err(error) if error.has_code(Code::RowExists) => Err(CliError::from(error).map_failure(|failure| {
            failure.hint = Some("ddb update changes it, and ddb insert --upsert replaces it".into());
        })),
        Err(error) => Err(error.into()),
    }
}

/// Refuses COLUMN=VALUE in place of the row id, which would create a row with an unintended id.
fn check_meant(table: &TableInfo, column: &str, word: &str, values: &[String]) -> Result<(), CliError> {
    let near = nearest(column, table.columns.iter().map(|declared| declared.name.as_str()));
    match near {
        Some(near) if near != column => {
            let message = format!("the row id is missing, and there is no column \"{column}\"; nothing was written");
            return Err(usage(message, format!("did you mean \"{near}\"? If \"{word}\" is the id, put -- before it")));
        }
        Some(_) => {}
        None => return Ok(()),
    }
    let form = |words: &[&str], rest: &[String]| {
        let words = words.iter().copied().chain(rest.iter().map(String::as_str));
        words.fold(format!("ddb insert {}", table.name), |line, word| format!("{line} {}", escape(word)))
    };
    let value = word.split_once('=').map_or("", |(_, value)| value);
    let hint = match column {
        "id" if !table.ordinary_id => format!("the row id stands alone: {}", form(&[value], values)),
        _ if has_int_ids(table) => format!("write {}; an id is a number", form(&["ROW_ID", word], values)),
        _ => {
            let form = form(&["ROW_ID", word], values);
            format!("write {form}, or --generate-id for ROW_ID; if \"{word}\" is the id, put -- before it")
        }
    };
    let message = format!("the row id is missing: \"{word}\" gives column \"{column}\" a value; nothing was written");
    Err(usage(message, hint))
}

/// Inserts a row with a generated id, and prints the id.
async fn generated(args: &Args, context: &Context) -> Result<(), CliError> {
    let words: Vec<String> = args.row_id.iter().chain(&args.values).cloned().collect();
    if let Some(row_id) = args.row_id.as_ref().filter(|word| !word.contains('=')) {
        return Err(usage(
            format!("a row id (\"{row_id}\") and --generate-id cannot be used together"),
            "leave one of them out",
        ));
    }
    let client = context.client()?;
    let cells = values::cells(&words, &args.table, context).await?;
    // Stdin may have taken time.
    let client = client.until(client.timeout());
    let written = match client.insert_new(&args.table, &cells).await {
        // Release 0.1 makes no ids.
        Err(error)
            if error.failure().is_some_and(|f| matches!(f.code, Code::MethodNotAllowed | Code::NeedsUpgrade)) =>
        {
            let row_id = Uuid::now_v7().to_string();
            client.put(&args.table, &row_id, &cells, PutMode::Insert, Precondition::Always).await?.written
        }
        written => written?,
    };
    let row_id = value_text(written.row_id.as_ref().unwrap_or(&Value::Null));
    // This is a result, so it is shown even with --quiet.
    context.show(&written::row("inserted", "into", &written).layout(Layout::Value(row_id)))
}

fn has_int_ids(table: &TableInfo) -> bool {
    table.id_column().is_some_and(|column| column.kind == ColumnType::Int)
}

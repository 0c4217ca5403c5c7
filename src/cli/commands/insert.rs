//! `ddb insert`: inserts a row.

use uuid::Uuid;

use super::rows::condition::{If, send};
use super::rows::primary_key::PrimaryKey;
use super::rows::written;
use crate::arguments::values;
use crate::complete::escape;
use crate::context::Context;
use crate::error::{CliError, usage};
use crate::print::{Layout, value_text};
use ddb_client::Client;
use ddb_model::{
    Cell, Code, ColumnType, Failure, Operation, Precondition, PutMode, Value, check_row_id, column_name, nearest,
    uuid_for,
};
use ddb_protocol::{TableInfo, Written};

const EXAMPLES: &str = "\
Examples:
  ddb insert students 1 name=Ahmed grade=A
  ddb insert people -7 age:=29 tags:='[\"a\",\"b\"]' bio@=bio.txt
  ddb insert students --generate-id name=Noor
  ddb insert students 1 name=Sara --upsert
  ddb insert teams 5 --key name=red        by its primary key, such as team_id
  ddb insert teams team_id=5 name=red      the same";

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
    /// Take ROW_ID as the value of the table's primary key, A,B for several columns; with --generate-id, print the key
    #[arg(long)]
    key: bool,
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
    let mut cells = values::cells(&args.values, &args.table, context).await?;
    // Stdin may have taken time.
    let client = client.until(client.timeout()).refusing_generated();
    let (mut by_key, mut row_id) = (args.key, row_id.to_string());
    // After `--` it is an id, whatever it looks like; it is also one if the table has such a row.
    if context.trailing_words <= args.values.len()
        && let Some((schema, error)) = misplaced_value(&client, args, &row_id).await?
        && client.row(&args.table, &row_id).await.is_err()
    {
        if !context.literal {
            values::check_unambiguous(&row_id)?;
        }
        let first = values::cells(&[row_id], &args.table, context).await.unwrap_or_default();
        let is_valid = first.iter().any(|(name, _)| cells.iter().all(|(other, _)| other != name));
        cells.splice(..0, first);
        let has_key = schema.primary_key.iter().all(|key| cells.iter().any(|(name, _)| name == key));
        // The nodes convert the values, and so find the name.
        if is_valid
            && has_key
            && schema.exact
            && schema.has_name_columns()
            && !(args.upsert || args.if_not_exists)
            && context.transaction.is_none()
        {
            let write = async |client: &Client| -> Result<(), CliError> {
                let written = client.insert_new(&args.table, &cells).await?;
                context.done(&written::row("inserted", "into", &written, context))
            };
            return context.confirming_misfits(&client, false, write).await;
        }
        (by_key, row_id) = (true, key_among(&schema, &cells).filter(|_| is_valid).ok_or(error)?);
    }
    let write = async |client: &Client| put(client, args, row_id.clone(), by_key, cells.clone(), context).await;
    context.confirming_misfits(&client, false, write).await
}

/// Inserts or replaces the row with this id or key.
async fn put(
    client: &Client,
    args: &Args,
    row_id: String,
    by_key: bool,
    cells: Vec<(String, Cell)>,
    context: &Context,
) -> Result<(), CliError> {
    let (table, mode) = (args.table.clone(), if args.upsert { PutMode::Replace } else { PutMode::Insert });
    let key = PrimaryKey::for_nodes(client, &table, by_key).await?;
    let result = if key.is_some() || context.transaction.is_some() {
        // For the nodes, an empty one asks for a new id.
        row_id.is_empty().then(|| check_row_id(&row_id)).transpose().map_err(Failure::from)?;
        If::default()
            .transact(client, Operation::Put { table, row_id: row_id.clone(), cells, mode }, key.as_ref(), &[], context)
            .await
    } else {
        client.put(&table, &row_id, &cells, mode, Precondition::Always).await.map_err(CliError::from).and_then(|put| {
            let (did, into) = if put.created { ("inserted", "into") } else { ("replaced", "in") };
            context.done(&written::row(did, into, &put.written, context))
        })
    };
    match result {
        Err(error) if args.if_not_exists && error.has_code(Code::RowExists) => {
            context.note(&format!("row {row_id} already exists in {}; nothing was written", args.table));
            Ok(())
        }
        // The hint of the nodes is for HTTP.
        Err(error) if error.has_code(Code::RowExists) => Err(error.map_failure(|failure| {
            failure.hint = Some("ddb update changes it, and ddb insert --upsert replaces it".into());
        })),
        result => result,
    }
}

/// The table's schema and the error, if the word in place of the row id gives a column a value.
async fn misplaced_value(client: &Client, args: &Args, word: &str) -> Result<Option<(TableInfo, CliError)>, CliError> {
    let Some((name, _)) = column_name::split_assignment(word) else { return Ok(None) };
    let plain = values::column(word);
    let name = values::without_signs(name);
    let schema = match client.schema(&args.table).await {
        Err(_) if plain.is_none() => return Ok(None),
        schema => schema?,
    };
    // An unusual name counts only if a column has exactly that, as the word may be an id in base64.
    let is_column = |name: &str| schema.columns.iter().any(|column| column.name == name);
    let name = column_name::resolve(name, is_column);
    let error = plain
        .or(Some(&*name).filter(|name| is_column(name)))
        .and_then(|column| check_meant(&schema, column, word, &args.values).err());
    Ok(error.map(|error| (schema, error)))
}

/// The primary key as `--key` takes it, if it is not the row id and the cells have all of it.
fn key_among(schema: &TableInfo, cells: &[(String, Cell)]) -> Option<String> {
    let value = |column: &String| match &cells.iter().find(|(name, _)| name == column)?.1 {
        Cell::Text(text) => Some(text.clone()),
        Cell::Exact(value) if *value != Value::Null => Some(value_text(value)),
        _ => None,
    };
    let values: Vec<String> = schema.primary_key.iter().map(value).collect::<Option<_>>()?;
    // Only the last value of a key may have a comma.
    ((schema.has_separate_key() || schema.exact && schema.has_name_columns())
        && values.iter().rev().skip(1).all(|value| !value.contains(',')))
    .then(|| values.join(","))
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
        words.fold(format!("ddb insert {}", escape(&table.name)), |line, word| format!("{line} {}", escape(word)))
    };
    let value = word.split_once('=').map_or("", |(_, value)| value);
    let hint = match column {
        "id" if !table.ordinary_id => format!("the row id stands alone: {}", form(&[value], values)),
        _ if has_int_ids(table) => {
            format!("write {}, with a number or --generate-id for ROW_ID", form(&["ROW_ID", word], values))
        }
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
    let client = client.until(client.timeout()).refusing_generated();
    let write = async |client: &Client| insert_with_new_id(client, args, cells.clone(), context).await;
    context.confirming_misfits(&client, false, write).await
}

async fn insert_with_new_id(
    client: &Client,
    args: &Args,
    cells: Vec<(String, Cell)>,
    context: &Context,
) -> Result<(), CliError> {
    let key = PrimaryKey::of(client, &args.table, args.key).await?;
    if key.is_some() || context.transaction.is_some() {
        return generate_key(client, &args.table, key, cells, context).await;
    }
    let written = client.insert_new(&args.table, &cells).await?;
    let row_id = value_text(written.row_id.as_ref().unwrap_or(&Value::Null));
    // This is a result, so it is shown even with --quiet.
    context.show(&written::row("inserted", "into", &written, context).layout(Layout::Value(row_id)))
}

/// Inserts a row, and prints its primary key, or else its id. A text key without a value or a default gets a UUID.
async fn generate_key(
    client: &Client,
    table: &str,
    key: Option<PrimaryKey>,
    mut cells: Vec<(String, Cell)>,
    context: &Context,
) -> Result<(), CliError> {
    if let Some([name]) = key.as_ref().map(|key| &key.columns[..])
        && cells.iter().all(|(own, _)| own != name)
        && let Some(column) = client.schema(table).await?.columns.into_iter().find(|column| column.name == *name)
        && (column.kind, &column.default, &column.options.default_sql) == (ColumnType::Text, &None, &None)
    {
        cells.push((
            column.name,
            Cell::Text(uuid_for(column.options.declared_type.as_deref(), Uuid::now_v7().to_string())),
        ));
    }
    let mut operations =
        vec![Operation::Put { table: table.into(), row_id: String::new(), cells, mode: PutMode::Insert }];
    operations.extend(key.iter().map(|_| Operation::Get { table: table.into(), row_id: String::new() }));
    let mut done = send(client, key.as_ref(), &[], &operations, context).await?;
    let (row_id, row) = done.results.pop().map(|outcome| (outcome.row_id, outcome.row)).unzip();
    let key = key.zip(row.flatten()).and_then(|(key, row)| key.text(&row.data));
    let name = key.clone().or(row_id.as_ref().map(value_text)).unwrap_or_default();
    let mut view =
        written::row("inserted", "into", &Written { table: table.into(), row_id, revision: done.revision }, context);
    if let Some(key) = key {
        view.columns.push("key".into());
        view.rows[0].push(Value::Text(key));
    }
    context.show(&view.layout(Layout::Value(name)))
}

fn has_int_ids(table: &TableInfo) -> bool {
    table.id_column().is_some_and(|column| column.kind == ColumnType::Int)
}

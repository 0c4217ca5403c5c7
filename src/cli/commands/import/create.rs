//! Creating a table from a file: detecting its columns, and showing them.

use std::io::{Cursor, ErrorKind, Read as _};

use super::args::Args;
use super::source::{Input, Source};
use crate::context::Context;
use crate::error::{CliError, unreadable};
use crate::print::{Layout, View, text};
use ddb_client::Client;
use ddb_ingest::{Options, ShownRow, Survey, Surveyor};
use ddb_model::{Code, ColumnSpec, Failure, Value, excerpt, shell_option};
use ddb_protocol::APPEND_HINT;

/// How many rows, or bytes, of a pipe are read to detect the columns.
const ROWS: u64 = 10_000;
const BYTES: usize = 64 << 20;

/// How much is read at a time.
const READ: usize = 256 << 10;

/// Detects the schema that fits all files; afterwards each can be read from its beginning.
///
/// # Errors
/// A file cannot be read.
pub(super) fn survey(inputs: &mut [Input<'_>], table: &str, args: &Args) -> Result<Survey, CliError> {
    let mut surveyor = Surveyor::new(table, args.id.as_deref(), &Options::default());
    surveyor.accept_ids(args.accepts_repeated_ids(), args.accepts_missing_ids());
    let others = read_all(&mut surveyor, inputs, table, args, false)?;
    let checked = surveyor.finish(&args.types).and_then(|survey| check(survey, args, others.is_some()));
    checked.map_err(|failure| match inputs {
        [only] => only.map_error(failure.into(), others),
        _ => failure.into(),
    })
}

/// Shows all files to the surveyor, and returns the hint at other sheets. Rows that a key matches need no ids.
///
/// # Errors
/// A file cannot be read.
pub(super) fn read_all(
    surveyor: &mut Surveyor,
    inputs: &mut [Input<'_>],
    table: &str,
    args: &Args,
    has_key: bool,
) -> Result<Option<String>, CliError> {
    let mut others = None;
    for input in inputs {
        let mut source = input.take(table, &args.reading)?;
        others.clone_from(&source.others);
        let mut options = args.options(&source);
        options.numbered |= has_key;
        surveyor.next_file(&options);
        read(surveyor, &mut source, input.file, args).map_err(|error| input.map_error(error, others.clone()))?;
        input.source = Some(source).filter(|source| !source.again);
    }
    Ok(others)
}

/// Shows a file to the surveyor, or the beginning of a pipe, which is put back.
fn read(surveyor: &mut Surveyor, source: &mut Source, file: &str, args: &Args) -> Result<(), CliError> {
    let rows_before = surveyor.rows();
    let (mut seen, mut buffer) = (Vec::new(), vec![0; READ]);
    loop {
        let (got, pushed) = match source.text.read(&mut buffer) {
            Ok(got) => (Some(got), surveyor.push(&buffer[..got])),
            Err(error) if error.kind() == ErrorKind::Interrupted => continue,
            Err(error) if error.kind() == ErrorKind::TimedOut && args.reading.follow => (None, surveyor.flush()),
            Err(error) => return Err(unreadable(file, &error)),
        };
        // No table is created for a file that cannot be imported. After many bad lines the first tells most.
        if let Some(bad) = surveyor.bad().filter(|_| args.max_errors == 0) {
            return Err(Failure { message: format!("{}; nothing was imported", bad.message), ..bad.clone() }.into());
        }
        pushed?;
        if !source.again {
            seen.extend_from_slice(&buffer[..got.unwrap_or(0)]);
        }
        if got == Some(0) || got.is_none() && surveyor.rows() > rows_before {
            break;
        }
        if !source.again && (surveyor.rows() - rows_before >= ROWS || seen.len() >= BYTES) {
            break;
        }
    }
    let rest = std::mem::replace(&mut source.text, Box::new(std::io::empty()));
    source.text = Box::new(Cursor::new(seen).chain(rest));
    Ok(())
}

/// Refuses rows that could not be imported, before there is a table.
fn check(survey: Survey, args: &Args, has_other_sheets: bool) -> Result<Survey, Failure> {
    if has_other_sheets && survey.first.is_empty() {
        return Err(Failure::new(Code::BadLine, "the sheet has no rows below its first"));
    }
    if let Some(failure) = survey.ambiguity {
        return Err(failure.with_consequence("nothing was imported"));
    }
    let column = args.id.as_deref().unwrap_or("id");
    let option = shell_option("map", &format!("{column}=NAME"));
    let rename = format!("{option} gives column \"{column}\" another name, and rows are numbered");
    if let Some(id) = &survey.repeated_id
        && !args.accepts_repeated_ids()
    {
        let message = format!("several rows have the id \"{}\"; nothing was imported", excerpt(id, 60));
        return Err(Failure::new(Code::RowExists, message).hint(rename));
    }
    if survey.lacks_ids && !args.accepts_missing_ids() {
        let message = format!("some rows have no value in column \"{column}\", the row id; nothing was imported");
        let hint = format!("{APPEND_HINT}, and --generate-ids uses line numbers; {rename}");
        return Err(Failure::new(Code::BadLine, message).hint(hint));
    }
    Ok(survey)
}

/// Creates the table.
///
/// # Errors
/// As every call.
pub(super) async fn create(client: &Client, table: &str, survey: &Survey, context: &Context) -> Result<(), CliError> {
    let created = client.create_table(table, &survey.columns).await?;
    context.note(&format!("created table {table}: {} (revision {})", words(&survey.columns), created.revision));
    Ok(())
}

/// Shows the table that would be created, and its first rows.
///
/// # Errors
/// It could not be written.
pub(super) fn show(table: &str, survey: &Survey, context: &Context) -> Result<(), CliError> {
    let columns = words(&survey.columns);
    let sentence = format!("would create table {table}: {columns}; nothing was written");
    let view =
        View::single(&["table", "columns"], vec![text(table), text(&columns)]).layout(Layout::Sentence(sentence));
    context.done(&view)?;
    show_rows(&survey.first, context)
}

/// Shows the first rows to people; programs get only the single document that they expect.
///
/// # Errors
/// They could not be written.
pub(super) fn show_rows(rows: &[ShownRow], context: &Context) -> Result<(), CliError> {
    if rows.is_empty() || context.quiet || context.format != crate::print::Format::Table {
        return Ok(());
    }
    let mut names: Vec<&str> = Vec::new();
    for (name, _) in rows.iter().flatten() {
        if !names.contains(&name.as_str()) {
            names.push(name);
        }
    }
    let value = |row: &ShownRow, name: &&str| {
        let held = row.iter().find(|(own, _)| own == name).and_then(|(_, held)| held.clone());
        held.map_or(Value::Null, Value::Text)
    };
    let rows = rows.iter().map(|row| names.iter().map(|name| value(row, name)).collect()).collect();
    context.show(&View::list(&names, rows))
}

/// The columns as declared on the command line.
pub(super) fn words(columns: &[ColumnSpec]) -> String {
    columns.iter().map(ColumnSpec::to_string).collect::<Vec<_>>().join(" ")
}

//! Running an import: the target table, the files, and the result.

use super::args::Args;
use super::send::{PIECE_TIME, Sender};
use super::source::{Input, Raw, check_file};
use super::{add_columns, create, dump, formats, id_column, replace};
use crate::context::Context;
use crate::error::{CliError, exit, usage};
use crate::print::{Layout, View, number, plural, text};
use ddb_client::{ClientError, Import};
use ddb_ingest::Target;
use ddb_model::{Code, ColumnSpec, Failure, OnConflict, StoredFormat, TableKind};
use ddb_protocol::{APPEND_HINT, Imported, TableInfo};

pub(crate) async fn run(mut args: Args, context: &Context) -> Result<(), CliError> {
    let (table, files) = (args.table.take().unwrap_or_default(), std::mem::take(&mut args.files));
    if !args.reading.all {
        return import(&mut args, &table, &files, context).await;
    }
    if table.is_empty() || !files.is_empty() {
        return Err(usage("--all takes a file and no table", "write: ddb import --all FILE"));
    }
    if args.sqlite.chosen(context)? == Some(TableKind::Ddb) {
        let hint = "leave out --sqlite-types or DDB_SQLITE_TYPES; for rows in one of ddb's own tables, write: ddb import TABLE FILE --create";
        return Err(usage("--all takes the kinds of tables from the file, so sqlite_types cannot be off", hint));
    }
    dump::run(&args, &table, Raw::open(&table)?, context).await
}

/// The files, checked as far as that is possible without reading them all.
fn inputs<'a>(args: &Args, table: &str, files: &'a [String]) -> Result<Vec<Input<'a>>, CliError> {
    let has_siblings = files.len() > 1;
    if has_siblings && args.generate_ids.is_some() {
        return Err(usage("--generate-ids takes one file: the line numbers of several would collide", APPEND_HINT));
    }
    if files.iter().filter(|file| *file == "-").count() > 1 {
        return Err(usage("stdin can be read only once", "write - once"));
    }
    files.iter().filter(|file| *file != "-").try_for_each(|file| check_file(file).map(drop))?;
    let mut inputs: Vec<Input<'_>> = files.iter().map(|file| Input { file, has_siblings, source: None }).collect();
    if let Some(first) = inputs.first_mut() {
        first.source = Some(first.take(table, &args.reading)?);
    }
    Ok(inputs)
}

fn request(args: &Args, table: &str) -> Import {
    Import {
        table: table.into(),
        on_conflict: if args.resume { OnConflict::Same } else { args.on_conflict },
        id: args.id.clone(),
        generate_ids: args.generate_ids.clone(),
        append: args.append,
        max_errors: args.max_errors as usize,
        dry_run: args.dry_run,
        replacement: None,
    }
}

/// Imports files into one table.
async fn import(args: &mut Args, table: &str, files: &[String], context: &Context) -> Result<(), CliError> {
    let mut inputs = inputs(args, table, files)?;
    let client = context.client_for(PIECE_TIME)?;
    let has_pipe = files.iter().any(|file| file == "-" || matches!(check_file(file), Ok(None)));
    let described = client.table_with_formats(table, formats::converts_dates(args, &inputs)).await;
    // In a table that exists, the line numbers of `--create` would match the rows of another file.
    args.create &= !args.merges() || described.as_ref().is_err_and(|error| error.has_code(Code::TableNotFound));
    let args = &*args;
    let mut sender = Sender::new(client.clone(), request(args, table), args, context);
    let mut old_rows = 0;
    let target = match described {
        Ok((info, formats)) => {
            replace::confirm(args, &info, files, context)?;
            let target = existing_target(&info, &formats, &mut inputs, &mut sender, args, context).await?;
            if args.replace_table {
                old_rows = info.rows;
                replace::begin(&mut sender, table, args.no_triggers).await?;
            }
            target
        }
        Err(error) if error.has_code(Code::Forbidden) && args.reading.decimal == Some(b',') => {
            let hint = "--decimal , needs the types of the columns, and so the right to read the table";
            return Err(CliError::from(error).map_failure(|failure| failure.hint = Some(hint.into())));
        }
        // Who may only insert rows cannot see the columns, and the node fits the values to them.
        Err(error) if error.has_code(Code::Forbidden) && !args.replace_table && !args.add_columns => {
            Target::open(table, args.id.as_deref())
        }
        Err(error) if error.failure().is_some_and(|failure| failure.code == Code::TableNotFound) => {
            if !args.create {
                return Err(missing(error).into());
            }
            let survey = create::survey(&mut inputs, table, args)?;
            sender.use_survey(&survey);
            if args.dry_run {
                return create::show(table, &survey, context);
            }
            create::create(&sender.next_client(), table, &survey, context).await?;
            Target::of_table(table, &survey.columns, sender.import.id.as_deref(), false)
                .with_overwritten(overwritten_columns(&survey.columns, None, &inputs, args))
        }
        Err(error) => return Err(error.into()),
    };
    let target = if has_pipe { target.with_guessed(std::mem::take(&mut sender.guessed)) } else { target };
    let replacement = sender.import.replacement.clone();
    let sent = sender.send(&mut inputs, &target).await;
    let imported = match &replacement {
        Some(name) => replace::end(sent, (table, name), &client, args.dry_run).await?,
        None => sent?,
    };
    let reported = report(&imported, args, &files.join("\", \""), context);
    // A failure with -o json prints only its error.
    if !args.dry_run && (reported.is_ok() || imported.rows > 0 && !context.format.is_json()) {
        replace::warn_if_cut(&imported, old_rows, files, context);
    }
    reported
}

/// Prepares the sender for a table that exists, and adds the columns that are asked for.
async fn existing_target(
    info: &TableInfo,
    formats: &[(String, StoredFormat)],
    inputs: &mut [Input<'_>],
    sender: &mut Sender<'_>,
    args: &Args,
    context: &Context,
) -> Result<Target, CliError> {
    let table = sender.import.table.clone();
    sender.import.id = args.id.as_deref().map(|name| id_column::resolve(name, &info.columns));
    if !args.replace_table {
        id_column::check_merge(&sender.next_client(), &sender.import, &info.columns).await?;
    }
    let has_key =
        args.id.is_none() && (!args.replace_table && info.has_separate_key() || info.exact && info.has_name_columns());
    let ordinary_id = info.ordinary_id || info.exact && has_key;
    let mut columns = info.input_columns();
    if has_key && (sender.import.on_conflict != OnConflict::Error || args.replace_table || !args.numbers_rows()) {
        sender.key.clone_from(&info.primary_key);
    }
    if args.add_columns {
        let target = Target::of_table(&table, &columns, sender.import.id.as_deref(), ordinary_id);
        columns = add_columns::run(inputs, (&target, columns), sender, args, context).await?;
    }
    let target = Target::of_table(&table, &columns, sender.import.id.as_deref(), ordinary_id)
        .with_formats(formats)
        .with_required_texts(info.required_texts())
        .with_overwritten(overwritten_columns(&columns, Some(info), inputs, args));
    if sender.import.on_conflict != OnConflict::Same || !info.sqlite_types || args.reading.follow {
        return Ok(target);
    }
    let earlier = formats::of_earlier_run(&sender.next_client(), info, &target, inputs, args).await?;
    Ok(target.with_formats(&earlier))
}

/// The columns whose stored values the import may replace. New ones have some only from an earlier file.
fn overwritten_columns(
    columns: &[ColumnSpec],
    existing: Option<&TableInfo>,
    inputs: &[Input<'_>],
    args: &Args,
) -> Vec<String> {
    let overwrites = args.on_conflict.overwrites();
    let is_overwritten =
        |name: &&String| match existing.filter(|info| info.columns.iter().any(|own| own.name == **name)) {
            Some(info) => (overwrites || args.replace_table) && info.generated_as(name).is_none(),
            None => overwrites && inputs.len() > 1,
        };
    columns.iter().map(|column| &column.name).filter(is_overwritten).cloned().collect()
}

/// Shows the result, which is a failure if too few lines were good.
fn report(imported: &Imported, args: &Args, file: &str, context: &Context) -> Result<(), CliError> {
    context.done(&result_view(imported, args.dry_run))?;
    // Some bad lines are allowed, but not a file without a good one.
    if imported.rows == 0 && !imported.rejected.is_empty() {
        return Err(Failure::new(Code::BadLine, format!("no line of \"{file}\" could be imported")).into());
    }
    if args.fail_rejected && !imported.rejected.is_empty() {
        let left_out = plural(imported.rejected.len() as u64, "line");
        return Err(CliError::Result { exit: exit::REFUSED, message: format!("{left_out} of \"{file}\" left out") });
    }
    Ok(())
}

/// Adds how to create the table to the error that it does not exist.
fn missing(mut error: ClientError) -> ClientError {
    if let ClientError::Failed { failure, .. } = &mut error {
        let create = "--create makes it from the file";
        failure.hint = Some(failure.hint.as_ref().map_or(create.into(), |hint| format!("{hint}; {create}")));
    }
    error
}

fn result_view(imported: &Imported, dry_run: bool) -> View {
    let Imported { table, rows, inserted, replaced, skipped, rejected, revision, .. } = imported;
    let bad = rejected.len() as u64;
    let left_out = if bad == 0 { String::new() } else { format!(", {} left out", plural(bad, "line")) };
    let counts = format!("{inserted} inserted, {replaced} replaced, {skipped} skipped{left_out}");
    let rows = plural(*rows, "row");
    let sentence = if dry_run {
        format!("{rows} would go into {table} ({counts}); nothing was written")
    } else {
        format!("imported {rows} into {table} ({counts}; revision {revision})")
    };
    let columns = ["table", "rows", "inserted", "replaced", "skipped", "rejected", "revision"];
    let numbers = [imported.rows, *inserted, *replaced, *skipped, bad, *revision].map(number);
    View::single(&columns, [vec![text(table)], numbers.to_vec()].concat()).layout(Layout::Sentence(sentence))
}

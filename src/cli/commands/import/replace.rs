//! `--replace-table`: rows are imported into a hidden table, which replaces the old one at the end.

use super::args::Args;
use super::send::{PIECE_TIME, Sender};
use crate::context::Context;
use crate::error::{CliError, usage};
use crate::print::plural;
use crate::rows::ROW_ID;
use ddb_client::{Client, ClientError};
use ddb_model::{Code, WriteOutcome};
use ddb_protocol::{ForeignKeyInfo, Imported, TableInfo};

/// Asks before the rows of a table are replaced.
///
/// # Errors
/// It was not confirmed, or would skip triggers without `--no-triggers`.
pub(super) fn confirm(args: &Args, table: &TableInfo, files: &[String], context: &Context) -> Result<(), CliError> {
    if let Some(trigger) = table.triggers.first().filter(|_| args.replace_table && !args.no_triggers) {
        let message =
            format!("--replace-table would not fire trigger \"{}\" of table \"{}\"", trigger.name, table.name);
        return Err(usage(message, "add --no-triggers, or fire them with --on-conflict replace instead"));
    }
    if args.replace_table && table.rows > 0 && !args.dry_run {
        let rows = plural(table.rows, "row");
        context.confirm(
            &format!("replace {rows} of table {} by those of \"{}\"", table.name, files.join("\", \"")),
            args.yes,
        )?;
    }
    Ok(())
}

/// Makes the sender fill a replacement of the table.
///
/// # Errors
/// The replacement cannot be created.
pub(super) async fn begin(sender: &mut Sender<'_>, table: &str, no_triggers: bool) -> Result<(), CliError> {
    sender.renumbering_warning = renumbering_warning(table, &sender.next_client()).await;
    sender.import.replacement = Some(sender.next_client().begin_replacement_with(table, no_triggers).await?);
    Ok(())
}

/// The warning for a file without ids, if other rows refer to the ids of the table.
async fn renumbering_warning(table: &str, client: &Client) -> Option<String> {
    let refers = |key: &ForeignKeyInfo| {
        let is_to_row_id = key.references.iter().all(|column| column == ROW_ID || column == "id" && !key.ordinary_id);
        key.table == table && is_to_row_id
    };
    let tables = client.tables().await.ok()?.tables;
    let child = tables.into_iter().find(|child| child.rows > 0 && child.foreign_keys.iter().any(refers))?.name;
    Some(format!(
        "the file has no ids, so its rows get new ones, and rows of table {child} may refer to other rows of {table} \
         than before; ddb undo brings back the old rows"
    ))
}

/// Ends the replacement: the table gets the imported rows, or keeps its own if the import failed or had no good row.
///
/// # Errors
/// The error of the import.
pub(super) async fn end(
    imported: Result<Imported, CliError>,
    (table, name): (&str, &str),
    client: &Client,
    dry_run: bool,
) -> Result<Imported, CliError> {
    let client = client.until(PIECE_TIME);
    let mut imported = match imported {
        Ok(imported) => imported,
        Err(error) => {
            // The first error is reported. If this fails as well, the leader removes the replacement after a while.
            let _ = client.drop_replacement(table, name).await;
            return Err(unchanged(error, table));
        }
    };
    let is_useless = imported.rows == 0 && !imported.rejected.is_empty();
    let done = match dry_run || is_useless {
        true => client.drop_replacement(table, name).await?,
        false => match client.end_replacement(table, name).await {
            Err(error) if error.has_code(Code::ForeignKeyViolation) => {
                let _ = client.drop_replacement(table, name).await;
                return Err(unchanged(error.into(), table));
            }
            ended => ended?,
        },
    };
    imported.revision = done.revision;
    Ok(imported)
}

/// Warns if a pipe has left less than half of the rows. Its reader cannot tell a cut from the end.
pub(super) fn warn_if_cut(imported: &Imported, old_rows: u64, files: &[String], context: &Context) {
    let Imported { table, inserted, revision, .. } = imported;
    let is_pipe = |file: &String| {
        !std::fs::metadata(if file == "-" { "/dev/stdin" } else { file }).is_ok_and(|about| about.is_file())
    };
    if inserted * 2 >= old_rows || !files.iter().any(is_pipe) {
        return;
    }
    let before = plural(old_rows, "row");
    context.warn(&format!(
        "table {table} had {before} and now has {inserted}; if the input was cut short, \
         bring back the old rows: ddb undo {revision}"
    ));
}

/// The error, with a hint that the table is unchanged.
fn unchanged(error: CliError, table: &str) -> CliError {
    match error {
        CliError::Client(ClientError::Failed { mut failure, write, tried }) => {
            failure.fate = WriteOutcome::NotApplied;
            let hint = failure.hint.take().map_or(String::new(), |hint| format!("{hint}; "));
            failure.hint = Some(format!("{hint}table {table} has the rows that it had"));
            ClientError::Failed { failure, write, tried }.into()
        }
        other => other,
    }
}

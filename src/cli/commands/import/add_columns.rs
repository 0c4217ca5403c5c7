//! `--add-columns`: gives an existing table the columns of the files that it lacks.

use super::args::Args;
use super::create::{read_all, words};
use super::send::{PIECE_TIME, Sender};
use super::source::Input;
use crate::commands::table::alter_if_not_exists;
use crate::context::Context;
use crate::error::CliError;
use ddb_ingest::{Surveyor, Target};
use ddb_model::{Alteration, ColumnSpec};

/// Adds the missing columns to the table, which has `columns`, and returns all that it has then.
///
/// # Errors
/// A file cannot be read or does not fit the table, or the cluster refuses the columns.
pub(super) async fn run(
    inputs: &mut [Input<'_>],
    (target, columns): (&Target, Vec<ColumnSpec>),
    sender: &mut Sender<'_>,
    args: &Args,
    context: &Context,
) -> Result<Vec<ColumnSpec>, CliError> {
    let (table, mut surveyor) = (sender.import.table.clone(), Surveyor::extending(target));
    read_all(&mut surveyor, inputs, &table, args, !sender.key.is_empty())?;
    let mut survey = surveyor.finish(&args.types)?;
    if let Some(failure) = survey.ambiguity.take() {
        return Err(failure.with_consequence("nothing was imported").into());
    }
    let is_id = |name: &String| sender.import.id.as_ref() == Some(name);
    survey.columns.retain(|new| !is_id(&new.name) && columns.iter().all(|old| old.name != new.name));
    if survey.columns.is_empty() {
        return Ok(columns);
    }
    survey.id.clone_from(&sender.import.id);
    sender.use_survey(&survey);
    let added = words(&survey.columns);
    if args.dry_run {
        context.note(&format!("would add to table {table}: {added}"));
        sender.omitted = survey.columns.into_iter().map(|column| column.name).collect();
        return Ok(columns);
    }
    let (client, changes) = (context.client_for(PIECE_TIME)?, survey.columns.into_iter().map(Alteration::Add));
    if let Some(altered) = alter_if_not_exists(&client, &table, changes.collect(), context).await? {
        context.note(&format!("added to table {table}: {added} (revision {})", altered.revision));
    }
    Ok(client.linearizable().schema(&table).await?.input_columns())
}

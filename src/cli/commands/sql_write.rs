//! `ddb sql --write`: runs statements as one transaction, and shows their results. So do several queries.

use super::sql::tell_apart;
use crate::context::Context;
use crate::error::{CliError, usage};
use crate::print::{Layout, View, number, plural};
use ddb_model::{SqlQuery, Value};
use ddb_protocol::{SqlResults, SqlSettings, StatementResult};
use ddb_sql::Statements;

/// Runs the statements, after a confirmation if they require one, and shows their results. `flags` are --yes and
/// --dry-run. Returns the number of rows that were shown, or else changed.
pub(super) async fn run(
    query: &SqlQuery,
    all: &Statements,
    settings: SqlSettings,
    (yes, dry_run): (bool, bool),
    context: &Context,
) -> Result<u64, CliError> {
    if let Some(what) = all.careless().filter(|_| !dry_run) {
        context.confirm(&what, yes).map_err(|error| match error {
            CliError::Usage { message, .. } if context.is_in_shell() => usage(message, "begin with: ddb shell --yes"),
            error => error,
        })?;
    } else if let Some((table, column)) = all.dropped_column().filter(|_| !dry_run) {
        context.confirm_if_interactive(&format!("drop column {column} of {table} with its values"), yes)?;
    }
    let (SqlResults { results, revision, warnings }, json) = send(query, settings, dry_run, context).await?;
    warnings.iter().for_each(|warning| context.warn(warning));
    let changed: u64 = results.iter().filter_map(|result| result.changed).sum();
    let revision = context.transaction.is_none().then_some(revision);
    let state = revision.map_or("not yet committed".into(), |revision| format!("revision {revision}"));
    let sentence = match (dry_run || all.roll_back(), all.changed_tables().is_empty()) {
        (true, true) => "it would be done; nothing was written".into(),
        (true, false) => format!("{} would change; nothing was written", plural(changed, "row")),
        (false, true) => format!("done ({state})"),
        (false, false) => format!("{} changed ({state})", plural(changed, "row")),
    };
    let shows_rows = results.iter().any(|result| !result.columns.is_empty());
    if !shows_rows {
        let view = View::single(&["changed", "revision"], vec![number(changed), revision.map_or(Value::Null, number)]);
        context.done(&view.layout(Layout::Sentence(sentence)))?;
        if let Some(revision) = revision
            && !dry_run
            && context.is_interactive()
            && all.actions().iter().any(|own| own.action == "drop_table")
        {
            super::undo::suggest(revision, context).await;
        }
        return Ok(changed);
    }
    let is_one_document = context.format.is_json() && results.len() > 1;
    let shown = show_results(results, json, context)?;
    if !is_one_document {
        context.note(&sentence);
    }
    Ok(shown)
}

/// Runs several queries at one revision, and returns the number of their rows. As a dry run, they cannot write.
pub(super) async fn run_queries(query: &SqlQuery, settings: SqlSettings, context: &Context) -> Result<u64, CliError> {
    let (SqlResults { results, warnings, .. }, json) = send(query, settings, true, context).await?;
    warnings.iter().for_each(|warning| context.warn(warning));
    show_results(results, json, context)
}

/// Sends statements to the open transaction, or else as one of their own.
async fn send(
    query: &SqlQuery,
    settings: SqlSettings,
    read_only: bool,
    context: &Context,
) -> Result<(SqlResults, String), CliError> {
    let Some(transaction) = &context.transaction else {
        return Ok(context.client()?.sql_write_with(query, settings, read_only).await?);
    };
    if !read_only {
        context.check_writable()?;
    }
    transaction.execute(query, settings, !read_only, context).await
}

/// Shows the rows of all statements, and returns their number.
fn show_results(results: Vec<StatementResult>, json: String, context: &Context) -> Result<u64, CliError> {
    let shown = results.iter().map(|result| result.rows.len() as u64).sum();
    if context.format.is_json() && results.len() > 1 {
        return context.show(&View { json: Some(json), ..View::default() }).map(|()| shown);
    }
    for StatementResult { mut columns, rows, .. } in results.into_iter().filter(|result| !result.columns.is_empty()) {
        if context.format.is_json() {
            tell_apart(&mut columns);
        }
        context.show(&View { columns, rows, ..View::default() })?;
    }
    Ok(shown)
}

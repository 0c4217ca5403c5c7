//! `ddb undo`: reverts a whole command, or the writes in a range of revisions.

use std::cell::Cell;
use std::time::Duration;

use crate::context::Context;
use crate::error::{CliError, usage};
use crate::print::{Layout, View, escape, number, plural};
use crate::process::signals::Signals;
use crate::terminal::Progress;
use ddb_protocol::{Undo, UndoPreview, UndoProgress, Undone};

/// How long a finished command waits to learn whether it can be undone.
const SUGGESTION_TIMEOUT: Duration = Duration::from_secs(2);

const EXAMPLES: &str = "\
Rows get back the values that they had before the command. If one has changed
since, nothing is done. An undo is an ordinary change and can itself be undone.
One that was interrupted continues when it is run again.

On a table that is in use, --on-conflict update reverts only the columns that
the command changed, and keeps later writes to the others.

The revision of a drop, or of an import with --replace-table, brings back the
table with its rows, indexes and keys.

The revision of a migration of exact tables puts back the schema and the values
that it changed, and keeps what was written since. If it cannot do both, it
changes nothing. --sql prints its script, which you can edit.

Examples:
  ddb history --all                        shows the revisions
  ddb undo 42 --dry-run
  ddb undo 42
  ddb undo 42 --on-conflict update
  ddb undo 42 --sql
  ddb undo 42..57 --table students --on-conflict skip --yes";

/// Revert a whole command, by any revision that it wrote, or a range of revisions.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// A revision of the command, or FROM..TO
    #[arg(value_name = "REVISION")]
    revision: String,
    /// Revert only changes of this table
    #[arg(long)]
    table: Option<String>,
    /// Revert only what this user wrote
    #[arg(long, value_name = "USER")]
    by: Option<String>,
    /// What to do with rows that have changed since: error stops, skip leaves them as they are, update reverts only the
    /// changed columns, and update,skip leaves the rows where that fails
    #[arg(long, value_name = "WAY", default_value = "error", value_parser = ["error", "skip", "update", "update,skip"], hide_possible_values = true)]
    on_conflict: String,
    /// Print the script that reverts a migration, and change nothing
    #[arg(long)]
    sql: bool,
    /// Give up later data in the columns and tables that a migration added
    #[arg(long)]
    discard_new: bool,
    /// Take all writes of the range as one migration
    #[arg(long)]
    migration: bool,
    /// Only show what would be reverted
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
}

pub(crate) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    let number_of = |word: &str| {
        let bad = || usage(format!("\"{word}\" is not a revision"), "write ddb undo 42, or ddb undo 42..57");
        word.parse::<u64>().ok().filter(|revision| *revision > 0).ok_or_else(bad)
    };
    let mut undo = Undo {
        table: args.table,
        by: args.by,
        on_conflict: Some(args.on_conflict),
        dry_run: true,
        schema: true,
        sql: args.sql,
        discard_new: args.discard_new,
        migration: args.migration,
        ..Undo::default()
    };
    match args.revision.split_once("..") {
        Some((from, to)) => (undo.from, undo.to) = (Some(number_of(from)?), Some(number_of(to)?)),
        None => undo.revision = Some(number_of(&args.revision)?),
    }
    if args.sql {
        return print_script(send(&undo, context).await?, context);
    } else if !args.dry_run && !context.is_confirmed(args.yes) {
        let planned = send(&undo, context).await?;
        if context.is_interactive() {
            show_preview(&planned, context);
        }
        context.confirm(&describe(&planned, false), args.yes)?;
    }
    undo.dry_run = args.dry_run;
    let report = send(&undo, context).await?;
    show_preview(&report, context);
    if report.rows == 0 && report.tables.is_empty() && report.schema_changes.is_none() {
        context
            .warn("no rows to revert; undo does not revert settings, or constraints and indexes of ddb's own tables");
    }
    let would = if args.dry_run { "would " } else { "" };
    let sentence = format!("{would}{} (revision {})", describe(&report, !args.dry_run), report.revision);
    let mut columns = vec!["rows", "transactions", "revision"];
    let mut row = vec![number(report.rows), number(report.transactions), number(report.revision)];
    columns.extend(report.schema_changes.map(|_| "schema_changes"));
    row.extend(report.schema_changes.map(number));
    context.done(&View::single(&columns, row).layout(Layout::Sentence(sentence)))
}

fn print_script(report: Undone, context: &Context) -> Result<(), CliError> {
    let script = report.sql.unwrap_or_default();
    if context.wants_plain_values() {
        return crate::terminal::output::result(&script);
    }
    context.show(&View::single(&["sql"], vec![crate::print::text(script)]))
}

/// Says how to bring back the tables that a revision has dropped, if a dry run finds that possible.
pub(super) async fn suggest(revision: u64, context: &Context) {
    let undo = Undo { revision: Some(revision), dry_run: true, ..Undo::default() };
    if let Ok(client) = context.client().map(|client| client.warning(|_| {}))
        && let Ok(Ok(answer)) = tokio::time::timeout(SUGGESTION_TIMEOUT, client.undo_reporting(&undo, drop)).await
        && !answer.tables.is_empty()
    {
        context.note(&format!("to {}: ddb undo {revision}", describe(&answer, false)));
    }
}

/// Shows on stderr when the changes were written, their tables, and the first rows.
fn show_preview(report: &Undone, context: &Context) {
    let Some(UndoPreview { time, by, tables, rows }) = &report.preview else { return };
    let by = by.as_ref().map_or(String::new(), |user| format!(" by {user}"));
    if report.schema_changes.is_some() {
        context.note(&format!("migrated at {}{by}; to revert that:", crate::arguments::local(time)));
        return rows.iter().for_each(|line| context.note(&format!("  {}", escape(line))));
    } else if report.rows == 0 {
        return;
    }
    let tables: Vec<String> =
        tables.iter().map(|(table, rows)| format!("{} of {table}", plural(*rows, "row"))).collect();
    context.note(&format!("written at {}{by}: {}", crate::arguments::local(time), tables.join(", ")));
    rows.iter().for_each(|row| context.note(&format!("  {row}")));
    if let more @ 1.. = report.rows.saturating_sub(rows.len() as u64) {
        context.note(&format!("  and {more} more"));
    }
}

/// What an undo does, or has done.
fn describe(report: &Undone, is_done: bool) -> String {
    let rows = plural(report.rows, "row");
    let (revert, bring) = if is_done { ("reverted", "brought") } else { ("revert", "bring") };
    if let Some(changes) = report.schema_changes {
        return format!("{revert} {} and {rows}", plural(changes, "schema change"));
    }
    match report.tables.as_slice() {
        [] => format!("{revert} {rows}"),
        [table] => format!("{bring} back table {table} with {rows}"),
        tables => format!("{bring} back tables {} with {rows}", tables.join(", ")),
    }
}

/// Sends the request, with its progress on a terminal. If a signal ends it, it says how far it came.
async fn send(undo: &Undo, context: &Context) -> Result<Undone, CliError> {
    let (client, mut progress) = (context.client()?, Progress::new(context, None));
    let last = Cell::new(0);
    let show = |UndoProgress { reverted, total }| {
        last.set(reverted);
        let text = total.filter(|_| !undo.dry_run).map(|total| format!("{reverted} of {total} rows reverted"));
        progress.show(text.unwrap_or_else(|| "checking the rows".into()), reverted);
    };
    // A shell handles signals itself, and a question may follow a dry run.
    let signals = (!undo.dry_run && !context.is_in_shell()).then(Signals::listen).and_then(Result::ok);
    let interrupted = async {
        match signals {
            Some(mut signals) => signals.next().await,
            None => std::future::pending().await,
        }
    };
    let done = tokio::select! {
        done = client.undo_reporting(undo, show) => done.map_err(CliError::from),
        exit = interrupted => {
            let message = format!("interrupted after at least {}; run it again to continue", plural(last.get(), "row"));
            Err(CliError::Result { exit, message })
        }
    };
    progress.end();
    done
}

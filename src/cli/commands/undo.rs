//! `ddb undo`: reverts a whole command, or the writes in a range of revisions.

use std::cell::Cell;
use std::time::Duration;

use crate::context::Context;
use crate::error::{CliError, usage};
use crate::print::{Layout, View, number, plural};
use crate::process::signals::Signals;
use crate::terminal::Progress;
use ddb_protocol::{Undo, UndoAnswer, UndoPreview, UndoProgress};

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

Examples:
  ddb history --all                        shows the revisions
  ddb undo 42 --dry-run
  ddb undo 42
  ddb undo 42 --on-conflict update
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
    let mut undo =
        Undo { table: args.table, by: args.by, on_conflict: Some(args.on_conflict), dry_run: true, ..Undo::default() };
    match args.revision.split_once("..") {
        Some((from, to)) => (undo.from, undo.to) = (Some(number_of(from)?), Some(number_of(to)?)),
        None => undo.revision = Some(number_of(&args.revision)?),
    }
    if !args.dry_run && !context.is_confirmed(args.yes) {
        let planned = send(&undo, context).await?;
        if context.is_interactive() {
            show_preview(&planned, context);
        }
        context.confirm(&describe(&planned, false), args.yes)?;
    }
    undo.dry_run = args.dry_run;
    let answer = send(&undo, context).await?;
    show_preview(&answer, context);
    if answer.done.rows == 0 && answer.tables.is_empty() {
        context.warn("no rows to revert; undo does not revert changes of constraints, indexes or settings");
    }
    let (done, would) = (answer.done, if args.dry_run { "would " } else { "" });
    let sentence = format!("{would}{} (revision {})", describe(&answer, !args.dry_run), done.revision);
    let row = vec![number(done.rows), number(done.transactions), number(done.revision)];
    context.done(&View::single(&["rows", "transactions", "revision"], row).layout(Layout::Sentence(sentence)))
}

/// Says how to bring back the tables that a revision has dropped, if a dry run finds that possible.
pub(super) async fn suggest(revision: u64, context: &Context) {
    let undo = Undo { revision: Some(revision), dry_run: true, ..Undo::default() };
    if let Ok(client) = context.client().map(|client| client.warning(|_| {}))
        && let Ok(Ok(answer)) = tokio::time::timeout(SUGGESTION_TIMEOUT, client.undo_with_tables(&undo, drop)).await
        && !answer.tables.is_empty()
    {
        context.note(&format!("to {}: ddb undo {revision}", describe(&answer, false)));
    }
}

/// Shows on stderr when the changes were written, their tables, and the first rows.
fn show_preview(answer: &UndoAnswer, context: &Context) {
    let Some(UndoPreview { time, by, tables, rows }) = answer.preview.as_ref().filter(|_| answer.done.rows > 0) else {
        return;
    };
    let tables: Vec<String> =
        tables.iter().map(|(table, rows)| format!("{} of {table}", plural(*rows, "row"))).collect();
    let by = by.as_ref().map_or(String::new(), |user| format!(" by {user}"));
    context.note(&format!("written at {}{by}: {}", crate::arguments::local(time), tables.join(", ")));
    rows.iter().for_each(|row| context.note(&format!("  {row}")));
    if let more @ 1.. = answer.done.rows.saturating_sub(rows.len() as u64) {
        context.note(&format!("  and {more} more"));
    }
}

/// What an undo does, or has done.
fn describe(UndoAnswer { done, tables, .. }: &UndoAnswer, is_done: bool) -> String {
    let rows = plural(done.rows, "row");
    let (revert, bring) = if is_done { ("reverted", "brought") } else { ("revert", "bring") };
    match tables.as_slice() {
        [] => format!("{revert} {rows}"),
        [table] => format!("{bring} back table {table} with {rows}"),
        _ => format!("{bring} back tables {} with {rows}", tables.join(", ")),
    }
}

/// Sends the request, with its progress on a terminal. If a signal ends it, it says how far it came.
async fn send(undo: &Undo, context: &Context) -> Result<UndoAnswer, CliError> {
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
        done = client.undo_with_tables(undo, show) => done.map_err(CliError::from),
        exit = interrupted => {
            let message = format!("interrupted after at least {}; run it again to continue", plural(last.get(), "row"));
            Err(CliError::Result { exit, message })
        }
    };
    progress.end();
    done
}

//! The arguments of `ddb watch`, and the handling of each record.

use std::pin::pin;

use super::cursor::Cursor;
use super::exec::Exec;
use super::follow::Follower;
use super::show;
use super::spool::Spool;
use crate::arguments::{filters, local, moment, time_of_day, warn_of_misfits};
use crate::commands::rows::show::column_list;
use crate::context::Context;
use crate::error::{CliError, exit, usage};
use crate::print::Format;
use crate::process::signals::end_if_told;
use crate::terminal::output;
use ddb_client::Watch;
use ddb_model::{Code, Failure};
use ddb_protocol::{FeedLine, RevisionLine};

const EXAMPLES: &str = "\
A MOMENT is a revision, a time (2026-03-01T09:30:00Z, or 09:30 for the last
one), or a span back from now (10m).

Examples:
  ddb watch students grade=A
  ddb watch students --initial -o jsonl        the rows first, then what changes
  ddb watch orders --since 10m --no-follow     what happened in the last minutes
  ddb watch --all -o jsonl
  ddb watch orders --cursor mail.at --exec 'jq -r .after.email'";

/// Show the changes of a table as they happen, or run a command for each change.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// The table
    #[arg(required_unless_present = "all")]
    table: Option<String>,
    /// Filters for the rows: COLUMN=VALUE
    #[arg(value_name = "FILTER")]
    filters: Vec<String>,
    /// Watch all tables
    #[arg(long, conflicts_with_all = ["table", "columns"])]
    all: bool,
    /// Show only these columns, and only changes that affect them
    #[arg(long, value_name = "A,B", value_delimiter = ',')]
    columns: Vec<String>,
    /// Start after this moment instead of now
    #[arg(long, value_name = "MOMENT", allow_hyphen_values = true)]
    since: Option<String>,
    /// Start with the current rows; with --since or --cursor only if that history is gone, and not for --exec
    #[arg(long)]
    initial: bool,
    /// Report a table that was restored, replaced or rebuilt by a migration, and continue
    #[arg(long)]
    report_replaced: bool,
    /// Stop at the latest change instead of waiting for more
    #[arg(long)]
    no_follow: bool,
    /// Stop after this many records
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    limit: Option<u64>,
    /// Continue after the revision in this file, and store the position there
    #[arg(long, value_name = "FILE")]
    cursor: Option<String>,
    /// Run this command for each change, which is passed on stdin
    #[arg(long, value_name = "CMD")]
    exec: Option<String>,
    /// Run the command once per revision, with the whole record
    #[arg(long, requires = "exec")]
    whole: bool,
    /// Give up on a change after this many failed runs
    #[arg(long, value_name = "N", requires = "exec", value_parser = clap::value_parser!(u64).range(1..))]
    attempts: Option<u64>,
    /// Then continue with the next change
    #[arg(long, requires = "attempts")]
    keep_going: bool,
    /// Only the rows that are in this shard
    #[arg(long, value_name = "N")]
    shard: Option<u64>,
}

impl Args {
    /// The feed, which begins after the revision `kept` if the cursor has one.
    async fn watch(&self, kept: Option<String>, context: &Context) -> Result<Watch, CliError> {
        let filters = filters(&self.filters, context)?;
        if let Some(table) = &self.table {
            warn_of_misfits(&context.client()?, table, &filters, (!self.initial).then_some(1)).await?;
        }
        Ok(Watch {
            table: self.table.clone(),
            filters: filters.iter().map(ToString::to_string).collect(),
            columns: column_list(self.table.as_deref().unwrap_or_default(), &self.columns, context).await,
            since: if kept.is_some() { kept } else { self.since.as_deref().map(moment).transpose()? },
            initial: self.initial,
            ends: self.no_follow,
            reports_replaced: self.report_replaced,
        })
    }
}

pub(crate) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    let format = format(context)?;
    let mut cursor = args.cursor.as_deref().map(Cursor::open).transpose()?;
    let kept = cursor.as_ref().and_then(Cursor::revision).map(|revision| revision.to_string());
    let watch = args.watch(kept, context).await?;
    let exec = args.exec.as_deref().map(|command| {
        if cursor.is_none() && !args.no_follow {
            context
                .note("hint: changes are missed while this command is not running; --cursor FILE stores its position");
        }
        Exec::new(command, args.whole, args.attempts, args.keep_going, context)
    });
    let mut has_position = watch.since.is_some();
    let mut follower = Follower::new(context, watch);
    follower.shard = args.shard;
    follower.known = cursor.as_ref().and_then(Cursor::position);
    let (mut left, mut spool, mut keys) = (args.limit, Spool::default(), show::PrimaryKeys::default());
    // Programs rely on the number of words in a line.
    let format_time = if context.style.terminal { local } else { time_of_day };
    let mut gone = pin!(output::reader_gone());
    loop {
        // The program of --exec has its own output.
        let next = tokio::select! {
            next = spool.next(&mut follower) => next?,
            () = &mut gone, if exec.is_none() => return Err(CliError::ReaderGone),
        };
        let Some((raw, line)) = next else { break };
        let (is_told, dropped) = match &line {
            FeedLine::Changes(record) => (!record.changes.is_empty(), args.table.is_some() && drops(record)),
            _ => (true, false),
        };
        if has_position && exec.is_some() && matches!(line, FeedLine::Rows(_, true)) {
            return Err(missed_changes());
        }
        has_position = true;
        match &exec {
            Some(exec) if is_told => exec.run(&raw, &line, &follower.endpoints().join(",")).await?,
            None if is_told && format == Format::Table => {
                keys.update(&line, context).await;
                output::result(&show::lines(&line, args.all, format_time, &keys))?
            }
            None if is_told => output::result_bytes(&[raw.as_slice(), b"\n"].concat())?,
            _ => {}
        }
        if let (Some(cursor), FeedLine::Changes(record)) = (&mut cursor, &line) {
            cursor.reach(record.revision, identity(record, &follower).await, exec.is_some() && is_told)?;
        }
        end_if_told();
        if let (true, FeedLine::Changes(record)) = (dropped, &line)
            && !args.report_replaced
        {
            return Err(was_dropped(args.table.unwrap_or_default(), record.revision, context).await);
        }
        if matches!(&line, FeedLine::Changes(_)) && is_told {
            left = left.map(|left| left - 1);
        }
        if left == Some(0) {
            break;
        }
    }
    cursor.map_or(Ok(()), |mut cursor| cursor.save())
}

/// The error for a feed that begins again. The command of `--exec` would never learn of the rows that are gone meanwhile.
fn missed_changes() -> CliError {
    Failure::new(Code::Compacted, "the changes since the last position are no longer available")
        .hint("empty your copy of the rows, and begin again without --since or the file of --cursor")
        .into()
}

fn format(context: &Context) -> Result<Format, CliError> {
    // Only -o counts here: DDB_OUTPUT sets how tables are shown.
    match if context.format_given { context.format } else { Format::Table } {
        format @ (Format::Table | Format::Json | Format::Jsonl) => Ok(format),
        _ => Err(usage("watch can only write text or JSON Lines", "use -o jsonl, or omit -o")),
    }
}

/// The identity of the history up to a line, which is the time of its last change.
async fn identity(record: &RevisionLine, follower: &Follower<'_>) -> Option<String> {
    match (&record.time, &follower.known) {
        (Some(time), _) => Some(time.clone()),
        (None, Some((revision, identity))) if *revision == record.revision => Some(identity.clone()),
        (None, _) => follower.identity(record.revision).await,
    }
}

/// The error that a revision dropped the table; it says where a new one of that name begins, if there is one.
async fn was_dropped(table: String, mut revision: u64, context: &Context) -> CliError {
    let mut message = format!("table \"{table}\" was dropped");
    let watch = |since: u64| Watch {
        table: Some(table.clone()),
        since: Some(since.to_string()),
        ends: true,
        ..Watch::default()
    };
    while let Ok(Some((_, FeedLine::Changes(next)))) = Follower::new(context, watch(revision)).next().await
        && !next.changes.is_empty()
    {
        // Each shard of a hashed table has a drop of its own.
        if !drops(&next) {
            message += &format!("; a new one begins at revision {}: --since {revision}", next.revision);
            break;
        }
        revision = next.revision;
    }
    CliError::Result { exit: exit::NOT_FOUND, message }
}

fn drops(record: &RevisionLine) -> bool {
    record.changes.iter().any(|change| change.op == "drop")
}

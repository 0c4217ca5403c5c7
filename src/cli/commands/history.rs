//! `ddb history`: shows the commands that changed a table or the versions of a row, and how much history is kept.

use std::time::Duration;

use super::rows::primary_key::suggest_key;
use crate::arguments::{AmbiguousKeep, duration, local, moment};
use crate::context::Context;
use crate::error::CliError;
use crate::print::{Format, Layout, View, bytes, escape, number, plural, text};
use ddb_client::{Client, ClientError};
use ddb_model::{Code, Value, utc_ms};
use ddb_protocol::{Command, HistoryInfo, Moment, RowVersion, format_duration};

/// The most entries of one request.
const PAGE: u64 = 1_000;

const EXAMPLES: &str = "\
Examples:
  ddb history students                     what happened, the newest first
  ddb history students --since 1h
  ddb history students 1                   every version of a row
  ddb history teams 7 --key                the same by its primary key
  ddb history --all                        the latest commands on all tables
  ddb history                              its limits, and where it begins
  ddb history --keep 168h --max-mb 1024    how much of it the cluster keeps";

/// Show what happened to a table, or every version of a row, newest first.
#[derive(Debug, clap::Args)]
#[command(allow_negative_numbers = true, after_help = EXAMPLES)]
pub(crate) struct Args {
    /// The table
    table: Option<String>,
    /// The row's id
    row_id: Option<String>,
    /// Take ROW_ID as the value of the table's primary key; for a key of several columns write A,B
    #[arg(long, requires = "row_id")]
    key: bool,
    /// List the commands on all tables that you may read
    #[arg(long, conflicts_with_all = ["table", "keep", "max_mb"])]
    all: bool,
    /// Only changes after this moment: a revision, a time, or a duration before now
    #[arg(long, value_name = "MOMENT", allow_hyphen_values = true)]
    since: Option<String>,
    /// The most entries to show
    #[arg(long, value_name = "N", default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..))]
    limit: u64,
    /// Keep changes this long, on all nodes: 168h, 7d
    #[arg(long, value_name = "TIME", conflicts_with = "table")]
    keep: Option<String>,
    /// Keep at most this many MiB of changes
    #[arg(long, value_name = "N", conflicts_with = "table")]
    max_mb: Option<u64>,
}

async fn set_limits(keep: Option<&str>, max_mb: Option<u64>, context: &Context) -> Result<(), CliError> {
    let Some(ambiguous) = keep.and_then(AmbiguousKeep::parse) else {
        return Ok(context.client()?.limit_history(keep, max_mb).await?);
    };
    // The setting holds for all shards, unlike the time of the oldest change.
    let current = context.client()?.history(None).await?;
    let (keep, warning) = ambiguous.resolve(duration(&current.keep).unwrap_or(Duration::MAX), context)?;
    context.client()?.limit_history(Some(&format_duration(keep)), max_mb).await?;
    context.warn(&warning);
    Ok(())
}

pub(crate) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    if args.table.is_none() && !args.all {
        if args.keep.is_some() || args.max_mb.is_some() {
            set_limits(args.keep.as_deref(), args.max_mb, context).await?;
        }
        return context.show(&extent(&context.client()?.history(None).await?));
    }
    let client = context.client()?;
    let since = args.since.as_deref().map(moment).transpose()?;
    let mut pages = Pages { left: args.limit, cursor: None, more: true };
    if let (Some(table), Some(row_id)) = (&args.table, &args.row_id) {
        let (mut found, mut complete) = (Vec::new(), true);
        while let Some(size) = pages.next() {
            let list =
                client.by_key(args.key).versions(table, row_id, since.as_deref(), size, pages.cursor.as_deref()).await;
            let list = if args.key { list } else { suggest_key(&client, table, row_id, list).await }?;
            complete = list.complete;
            pages.turn(list.versions.len(), list.cursor);
            found.extend(list.versions);
        }
        if !pages.has_more() && !complete {
            context.note("older versions are no longer available");
        }
        let names = found.iter().filter_map(|version| Some(version.data.as_ref()?.iter().map(|(name, _)| name)));
        if names.clone().zip(names.skip(1)).any(|(newer, older)| !newer.eq(older)) {
            context.note(
                "the columns have changed between these versions; each has its values under the names of its time",
            );
        }
        context.show(&versions(found, context.format == Format::Table))?;
    } else {
        let mut found = Vec::new();
        while let Some(size) = pages.next() {
            let list = match &args.table {
                Some(table) => client.commands(table, since.as_deref(), size, pages.cursor.as_deref()).await?,
                None => client.all_commands(since.as_deref(), size, pages.cursor.as_deref()).await?,
            };
            pages.turn(list.commands.len(), list.cursor);
            found.extend(list.commands);
        }
        context.show(&commands(found, args.all))?;
    }
    if pages.has_more() {
        context.note(&format!("there are older ones: --limit {}", args.limit.saturating_mul(10)));
    }
    Ok(())
}

/// The position in a list that comes in pages.
struct Pages {
    /// How many entries are still wanted.
    left: u64,
    cursor: Option<String>,
    more: bool,
}

impl Pages {
    /// The size of the next page; `None` at the end.
    fn next(&self) -> Option<u64> {
        (self.more && self.left > 0).then_some(self.left.min(PAGE))
    }

    fn turn(&mut self, read: usize, cursor: Option<String>) {
        self.left = self.left.saturating_sub(read as u64);
        (self.more, self.cursor) = (cursor.is_some(), cursor);
    }

    fn has_more(&self) -> bool {
        self.more
    }
}

fn extent(info: &HistoryInfo) -> View {
    let since =
        info.since.as_deref().map_or_else(|| "it is empty".into(), |since| format!("it begins at {}", local(since)));
    let (keep, size) = (&info.keep, bytes(info.bytes));
    let sentence = format!("changes are kept for {keep}, up to {} MiB; {since} and takes {size}", info.max_mb);
    let row = vec![
        text(&info.keep),
        number(info.max_mb),
        number(info.oldest),
        info.since.as_ref().map_or(Value::Null, text),
        number(info.bytes),
    ];
    View::single(&["keep", "max_mb", "oldest", "since", "bytes"], row).layout(Layout::Sentence(sentence))
}

/// The commands, as a line for each: `09:30:09  20  sara  deleted 3000 rows`.
fn commands(commands: Vec<Command>, with_tables: bool) -> View {
    let has_users = commands.iter().any(|command| command.by.is_some());
    let mut columns = vec!["time", "revision", "op", "rows"];
    if has_users {
        columns.insert(2, "by");
    }
    columns.extend(with_tables.then_some("tables"));
    let lines = commands.iter().map(|command| {
        let by = command.by.as_deref().map(|by| format!("{by}  ")).unwrap_or_default();
        escape(&format!("{}  {}  {by}{}", local(&command.time), command.revision, describe(command))).into_owned()
            + "\n"
    });
    let lines = lines.collect();
    let row = |command: Command| {
        let mut row = vec![text(command.time), number(command.revision), text(command.op), number(command.rows)];
        if has_users {
            row.insert(2, command.by.map_or(Value::Null, text));
        }
        row.extend(with_tables.then(|| Value::Json(serde_json::json!(command.tables).to_string())));
        row
    };
    View::list(&columns, commands.into_iter().map(row).collect()).layout(Layout::Text(lines))
}

/// What a command did, after its tables if it names them.
pub(crate) fn describe(command: &Command) -> String {
    if command.tables.is_empty() { what(command) } else { format!("{}: {}", command.tables.join(", "), what(command)) }
}

/// What a command did, in words.
fn what(command: &Command) -> String {
    let verb = match command.op.as_str() {
        "insert" => "inserted",
        "update" => "updated",
        "delete" => "deleted",
        "expire" => "expired",
        "create" => return "created the table".into(),
        "alter" => return "altered the table".into(),
        "drop" => return "dropped the table".into(),
        "rename" => return "renamed the table".into(),
        "replace" => return "replaced all rows".into(),
        _ => "changed",
    };
    format!("{verb} {}", plural(command.rows, "row"))
}

/// Shows the versions, with a column for each that any of them has, and for people in local time.
fn versions(versions: Vec<RowVersion>, for_people: bool) -> View {
    let mut names: Vec<String> = Vec::new();
    for (name, _) in versions.iter().flat_map(|version| version.data.iter().flatten()) {
        if !names.contains(name) {
            names.push(name.clone());
        }
    }
    let row = |version: &RowVersion| {
        let cell = |name: &String| {
            let own = version.data.iter().flatten().find(|(own, _)| own == name);
            own.map_or(Value::Null, |(_, value)| value.clone())
        };
        let time = if for_people { local(&version.time) } else { version.time.clone() };
        let head = [text(time), number(version.revision), text(version.op.clone())];
        head.into_iter().chain(names.iter().map(cell)).collect()
    };
    let rows = versions.iter().map(row).collect();
    let columns = ["time", "revision", "op"].map(String::from).into_iter().chain(names.iter().cloned()).collect();
    View { columns, rows, ..View::default() }
}

/// The client, which reads as of a moment if one is given. All its requests then see the same moment, which is
/// reported.
pub(crate) async fn as_of(client: Client, at: Option<&str>, context: &Context) -> Result<Client, CliError> {
    let Some(at) = at else { return Ok(client) };
    let at = moment(at)?;
    let parsed = Moment::parse(&at)?;
    let answer = client.history(Some(at.as_str())).await;
    let sharded_now_ms = match &answer {
        Ok(answer) => answer.sharded_now_ms,
        // The history of another shard may reach further back than that of shard 0.
        Err(ClientError::Failed { failure, .. }) if failure.code == Code::Compacted => {
            client.history(None).await?.sharded_now_ms
        }
        Err(_) => None,
    };
    // Only a table's own shard knows its revision at a time, so the requests carry the time itself.
    if let Some(now_ms) = sharded_now_ms
        && let Some(at_ms) = parsed.time(now_ms)
    {
        let time = utc_ms(at_ms.min(now_ms));
        context.note(&format!("as of {}", local(&time)));
        return Ok(client.at(Some(time)));
    }
    let info = answer?;
    let time = info.time.as_deref().map(|time| format!(", written at {}", local(time))).unwrap_or_default();
    context.note(&format!("as of revision {}{time}", info.revision));
    Ok(client.at(Some(info.revision.to_string())).collecting(context.deferred_warnings.clone()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_is_a_line() {
        let command = |op: &str, rows, by: Option<&str>| Command {
            revision: 20,
            time: "2026-03-01T09:30:09.123Z".into(),
            by: by.map(String::from),
            op: op.into(),
            rows,
            tables: Vec::new(),
        };
        let view = commands(vec![command("delete", 3000, Some("sara")), command("create", 0, None)], false);
        let Layout::Text(lines) = &view.layout else { panic!("{view:?}") };
        let lines: Vec<&str> = lines.lines().map(|line| line.split_once("  ").unwrap().1).collect();
        assert_eq!(lines, ["20  sara  deleted 3000 rows", "20  created the table"]);
        assert_eq!(view.columns, ["time", "revision", "by", "op", "rows"]);
    }
}

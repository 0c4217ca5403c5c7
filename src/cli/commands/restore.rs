//! `ddb restore`: restores the tables of a backup, all or none.

use std::fs::File;
use std::io::Read as _;
use std::path::PathBuf;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use crate::context::{Context, warn};
use crate::error::{CliError, unreadable, usage};
use crate::print::{Layout, View, number, plural, text};
use crate::process::signals::Scratch;
use crate::terminal::Progress;
use ddb_backup::{ExtraObjects, Held, Reader};
use ddb_client::{Client, Restore};
use ddb_model::{BackupHeader, Failure, Restored, Table};

/// How long the node may accept no data, or not respond, unless a timeout is given.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// The interval at which the progress bar is redrawn.
const REDRAW: Duration = Duration::from_millis(200);

const EXAMPLES: &str = "\
The whole file is checked before anything changes. The tables appear at one
revision; a failed restore leaves nothing behind. Without --table the cluster
must have no tables; with --replace, the tables in the backup are replaced, and
others stay, with a warning that says how to drop them. Restored rows have new
revisions. --timeout limits how long the transfer may make no progress; here it
is 30s unless you set it.

Examples:
  ddb restore students.ddb
  ddb restore students.ddb --table students --as students_old
  ddb restore students.ddb --table students --replace --yes
  ddb restore students.ddb --dry-run
  ddb restore --archive s3://backups/shop --at 10m --replace --yes";

/// Restore the tables of a backup, all or none.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// The backup, or - for stdin
    #[arg(required_unless_present = "archive", conflicts_with_all = ["archive", "at", "identity"])]
    file: Option<String>,
    /// Restore from this continuous archive instead: a directory, or s3://BUCKET/PATH
    #[arg(long, value_name = "DEST")]
    archive: Option<String>,
    /// The archive's moment: a revision, a time, or a duration before now [default: the last]
    #[arg(long, value_name = "WHEN", allow_hyphen_values = true, requires = "archive")]
    at: Option<String>,
    /// The secret key of an encrypted archive
    #[arg(long, value_name = "FILE", requires = "archive")]
    identity: Option<PathBuf>,
    /// Restore only these tables, separated by commas
    #[arg(long, value_name = "TABLE")]
    table: Option<String>,
    /// Restore it under this name, beside the existing one and without its triggers
    #[arg(long = "as", value_name = "NEW", requires = "table")]
    name: Option<String>,
    /// Replace existing tables by those of the backup
    #[arg(long)]
    replace: bool,
    /// Turn expiry off in the restored tables, so that rows whose time has passed stay
    #[arg(long)]
    no_ttl: bool,
    /// Put the tables into these shards, instead of those that they were in
    #[arg(long, value_name = "N,…", value_delimiter = ',')]
    shards: Vec<u64>,
    /// Add the backup's users and tokens to those of the cluster; tokens revoked since are valid again
    #[arg(long, conflicts_with = "table")]
    users: bool,
    /// Check everything and write nothing
    #[arg(long)]
    dry_run: bool,
    /// Do not ask
    #[arg(long)]
    yes: bool,
}

pub(crate) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    let Args { file, archive, at, identity, table, name, replace, no_ttl, shards, users, dry_run, yes } = args;
    let scratch = archive.as_ref().map(|_| Scratch::new()).transpose()?;
    let file = scratch
        .as_ref()
        .map_or(file.unwrap_or_default(), |scratch| scratch.path().join("backup").display().to_string());
    if let Some(dest) = archive {
        let header = super::archive::extract(&dest, at.as_deref(), identity, &file, context).await?;
        context.note(&format!("extracted the archive as of {} (revision {})", header.time, header.revision));
        let unknown = |failure: Failure| failure.hint("it did not exist at that moment; choose another with --at");
        table
            .iter()
            .flat_map(|tables| tables.split(','))
            .try_for_each(|table| header.check_table(table))
            .map_err(unknown)?;
    } else if std::path::Path::new(&file).is_dir() || file.starts_with("s3://") {
        return Err(usage(
            "this is a directory or a bucket, not a backup",
            "for a continuous archive, write: ddb restore --archive DEST",
        ));
    }
    // A pipe can be read only once.
    let is_file = std::fs::metadata(&file).is_ok_and(|about| about.is_file());
    let (header, schemas) = is_file.then(|| read_head(&file, table.as_deref())).transpose()?.unzip();
    let is_whole = table.is_none() && header.as_ref().is_none_or(|header| !header.partial);
    // With JSON, an early warning would join a later error object.
    let has_announced = match schemas {
        Some(schemas) if is_whole && replace && !context.format.is_json() => {
            announce_extra_objects(&schemas, context).await?
        }
        _ => false,
    };
    if replace && !dry_run {
        let whom = table.as_ref().map_or("all tables that the backup has".into(), |table| {
            format!("table {}", name.as_ref().unwrap_or(table))
        });
        let history = if is_whole { ", and erase the history of all tables" } else { "" };
        context.confirm(&format!("replace {whom} by what was backed up{history}"), yes)?;
    }
    let in_backup = header.filter(|_| table.is_none() && !users && !dry_run).map_or(0, |header| header.users);
    if in_backup > 0 {
        announce_left_out(in_backup, yes, context).await?;
    }
    let restore = Restore { table, name, replace, dry_run, no_ttl, users, beside: false, shards };
    let mut client = context.client_for(STALL_TIMEOUT)?;
    if has_announced {
        client = client.warning(|text| {
            if !ExtraObjects::is_warning(text) {
                warn(text);
            }
        });
    }
    let restored = send_with(&client, &restore, &file, context).await?;
    context.done(&result_view(&restored, dry_run))?;
    if restored.users_left_out > 0 {
        let (users, verb) = (plural(restored.users_left_out, "user"), if dry_run { "would leave" } else { "left" });
        context.note(&format!("{verb} out {users} and their tokens: the cluster has users already"));
    }
    Ok(())
}

/// Warns of the tables and views that the backup lacks, which the node would do only at the end. Returns whether it did.
async fn announce_extra_objects(schemas: &[Arc<Table>], context: &Context) -> Result<bool, CliError> {
    // Errors are reported by the restore itself.
    let Ok(list) = context.client()?.tables().await else { return Ok(false) };
    let tables = list.tables.into_iter().map(|table| (table.name, table.shards));
    let views = list.views.into_iter().map(|view| view.name);
    let Some(warning) = ExtraObjects::new(schemas, tables, views).warning() else { return Ok(false) };
    context.warn(&warning);
    Ok(true)
}

/// Asks or warns if the backup's users will be left out.
async fn announce_left_out(users: u64, yes: bool, context: &Context) -> Result<(), CliError> {
    // Errors are reported by the restore itself.
    if !context.client()?.users().await.is_ok_and(|known| !known.users.is_empty()) {
        return Ok(());
    }
    let users = plural(users, "user");
    context.warn(&format!(
        "the cluster has users already, so the backup's {users} and their tokens are left out; --users adds them"
    ));
    if context.is_interactive() {
        context.confirm("restore the tables without them", yes)?;
    }
    Ok(())
}

/// Sends the backup and waits until it is restored, with a progress bar on a terminal.
pub(super) async fn send(restore: &Restore, file: &str, context: &Context) -> Result<Restored, CliError> {
    send_with(&context.client_for(STALL_TIMEOUT)?, restore, file, context).await
}

async fn send_with(client: &Client, restore: &Restore, file: &str, context: &Context) -> Result<Restored, CliError> {
    let size = std::fs::metadata(file).ok().filter(std::fs::Metadata::is_file).map(|about| about.len());
    let mut progress = Progress::new(context, size);
    let sent = Arc::new(AtomicU64::new(0));
    let restored = client.restore(restore, file, &sent);
    let mut restored = pin!(restored);
    let mut redraw = tokio::time::interval(REDRAW);
    let restored = loop {
        tokio::select! {
            restored = &mut restored => break restored,
            _ = redraw.tick() => {
                let sent = sent.load(Ordering::Relaxed);
                let whole = size.is_some_and(|size| sent >= size);
                progress.show(if whole { "the cluster puts the rows in" } else { "sending" }.into(), sent);
            }
        }
    };
    progress.end();
    Ok(restored.map_err(|error| unreadable(file, &error))??)
}

/// The header and the schemas. Refuses a file that does not begin like a backup, or lacks `table`, before it is sent.
fn read_head(file: &str, table: Option<&str>) -> Result<(BackupHeader, Vec<Arc<Table>>), CliError> {
    let failed = |error| unreadable(file, &error);
    let mut source = File::open(file).map_err(failed)?;
    let (mut reader, mut piece) = (Reader::default(), vec![0; 64 << 10]);
    let mut schemas = Vec::new();
    loop {
        if let Some(header) = reader.header()
            && schemas.len() as u64 >= header.views.saturating_add(header.tables.len() as u64)
        {
            table.iter().flat_map(|tables| tables.split(',')).try_for_each(|table| header.check_table(table))?;
            return Ok((header.clone(), schemas));
        }
        let length = source.read(&mut piece).map_err(failed)?;
        if length == 0 {
            return Ok((reader.finish().map_err(Failure::from)?, schemas));
        }
        let mut parts = reader.take_some(&piece[..length]).map_err(Failure::from)?;
        while !parts.is_empty() {
            for part in parts {
                if let Held::Table(schema) = part {
                    schemas.push(schema);
                }
            }
            parts = reader.take_some(&[]).map_err(Failure::from)?;
        }
    }
}

fn result_view(restored: &Restored, dry_run: bool) -> View {
    let Restored { tables, rows, users, revision, from, .. } = restored;
    let mut what = format!("{} with {}", plural(tables.len() as u64, "table"), plural(*rows, "row"));
    if *users > 0 {
        what += &format!(" and {}", plural(*users, "user"));
    }
    let sentence = if dry_run {
        format!("{what} would be restored, as of {}; nothing was written", from.time)
    } else {
        format!("restored {what}, as of {} (revision {revision})", from.time)
    };
    let row = |table: &ddb_model::TableRows| vec![text(&table.table), number(table.rows)];
    View::list(&["table", "rows"], tables.iter().map(row).collect()).layout(Layout::Sentence(sentence)).json(restored)
}

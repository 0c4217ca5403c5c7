//! `ddb archive run`.

use std::cell::Cell;
use std::time::Duration;

use rustix::fs::Mode;
use tokio::sync::Notify;

use super::read::retry_notes;
use crate::arguments::{AmbiguousKeep, duration, timeout};
use crate::context::Context;
use crate::error::CliError;
use crate::print::{Layout, View, number, text};
use crate::process::signals::Signals;
use ddb_archive::{Access, Archive, Event, Keys, Settings};
use ddb_model::utc_ms;

const MAX_INTERVAL: Duration = Duration::from_secs(7 * 86_400);

const EXAMPLES: &str = "\
It needs the right archive, and is best run on another machine. Once started, it
waits out outages of the cluster and of DEST. On SIGTERM or Ctrl-C it uploads
the rest and exits with 0. The exit code is 5 if DEST has another history.

Examples:
  ddb archive run archive --once
  ddb archive run 's3://backups/shop?region=eu-central-1' --keep 30d";

/// Copy the cluster to a directory or to S3, and keep uploading its changes.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct RunArgs {
    /// A directory, or s3://BUCKET/PATH
    dest: String,
    /// How often the changes are uploaded
    #[arg(long, value_name = "DURATION", default_value = "10s", value_parser = parse_interval)]
    interval: Duration,
    /// How often a full copy is taken
    #[arg(long, value_name = "DURATION", default_value = "24h", value_parser = timeout)]
    full_every: Duration,
    /// How far back moments can be restored, or forever [default: as last set for this archive, but at least 14d]
    #[arg(long, value_name = "DURATION", value_parser = parse_keep)]
    keep: Option<Keep>,
    /// Encrypt with the program age, to this public key; can be repeated
    #[arg(long, value_name = "RECIPIENT")]
    encrypt_to: Vec<String>,
    /// Upload what there is and exit; the cluster holds no log for the next run
    #[arg(long)]
    once: bool,
}

/// The value of `--keep`.
#[derive(Clone, Copy, Debug)]
enum Keep {
    Exactly(Duration),
    Ambiguous(AmbiguousKeep),
}

fn parse_interval(text: &str) -> Result<Duration, String> {
    Some(timeout(text)?).filter(|interval| *interval <= MAX_INTERVAL).ok_or_else(|| "it can be at most 7d".into())
}

fn parse_keep(text: &str) -> Result<Keep, String> {
    if text == "forever" {
        return Ok(Keep::Exactly(Duration::MAX));
    }
    if let Some(keep) = AmbiguousKeep::parse(text) {
        return Ok(Keep::Ambiguous(keep));
    }
    match duration(text) {
        // Elsewhere a bare number means seconds, which here would delete nearly everything.
        Ok(keep) if text.ends_with(char::is_alphabetic) => Ok(Keep::Exactly(keep)),
        _ => Err("write it as 36h, 14d or forever".into()),
    }
}

pub(crate) async fn run_archiver(args: RunArgs, context: &Context) -> Result<(), CliError> {
    let RunArgs { dest, interval, full_every, keep, encrypt_to, once } = args;
    rustix::process::umask(Mode::RWXG | Mode::RWXO);
    let archive = Archive::open(&dest, Access::Write, Keys::new(encrypt_to, None), retry_notes(context))?;
    // It waits until the archiver has started, so that it does not join an error object.
    let keep_warning = Cell::new(None);
    let keep = match keep {
        None => None,
        Some(Keep::Exactly(keep)) => Some(keep),
        Some(Keep::Ambiguous(ambiguous)) => {
            let current = archive.current_retention().await?;
            let (keep, warning) = ambiguous.resolve(current, context)?;
            keep_warning.set(Some(warning));
            Some(keep)
        }
    };
    let warn_of_keep = || {
        if let Some(warning) = keep_warning.take() {
            context.warn(&warning);
        }
    };
    let mut signals = Signals::listen().map_err(CliError::Runtime)?;
    let stop = Notify::new();
    let client = context.lasting_client()?;
    let settings = Settings { interval, full_every, keep, once };
    let report = |event| {
        warn_of_keep();
        match event {
            Event::Note(text) => context.note(&text),
            Event::Warning(text) => context.warn(&text),
        }
    };
    let aborted = async {
        if !once {
            signals.next().await;
            context.note("uploading the rest; another signal stops at once");
            stop.notify_one();
        }
        signals.next().await
    };
    let point = tokio::select! {
        point = archive.run(&client, &settings, &report, stop.notified()) => point?,
        code = aborted => return Err(CliError::Said(code)),
    };
    warn_of_keep();
    let time = utc_ms(point.time_ms);
    let revision = point.revision;
    let view = View::single(&["time", "revision"], vec![text(&time), number(revision)]);
    context.done(&view.layout(Layout::Sentence(format!("archived up to {time} (revision {revision})"))))
}

//! The subcommands of `ddb archive`.

use std::path::PathBuf;

use super::extract::{Extraction, extract, extract_all};
use super::read;
use super::run::RunArgs;
use crate::context::Context;
use crate::error::{CliError, usage};
use crate::print::{Layout, View};

const EXAMPLES: &str = "\
DEST is a directory, or s3://BUCKET/PATH, optionally with
?endpoint=https://HOST&region=REGION. The credentials for S3 are read from
AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN, and the default
region from AWS_REGION. An archive holds all databases, and unlike a backup also
the history and deleted data.

Examples:
  ddb archive run archive --once
  ddb archive list archive
  ddb restore --archive archive --table students --as students_then";

const LIST_EXAMPLES: &str = "\
This needs neither a cluster nor a key. Only a gap divides periods. The
revisions are those of the database default.

Examples:
  ddb archive list archive
  ddb archive list archive -o json";

const CHECK_EXAMPLES: &str = "\
This needs no cluster. The exit code is 1 if an object is damaged or missing.
The hint then says whether the last moment can be restored. If it cannot, take
a new full copy with ddb archive run DEST --once --full-every 1ms.

Examples:
  ddb archive check archive
  ddb archive check archive --full";

const EXTRACT_EXAMPLES: &str = "\
This needs no cluster, but space for all databases in TMPDIR. A revision is one
of the selected database. The exit code is 8 if the archive lacks the moment,
and 4 if the database was missing or dropped then. If the moment has named
databases and you select none, default is written, and the exit code is 2.

Examples:
  ddb archive extract archive last.ddb
  ddb archive extract archive last --all-databases
  ddb archive extract s3://backups/shop before.ddb --at 2026-03-01T09:30:00Z";

const FORGET_EXAMPLES: &str = "\
The nodes release the log that they hold, and the alarm backup_late ends. No
archive is deleted. An archiver that still runs makes itself known again.
This needs the right admin.

Examples:
  ddb archive forget --yes";

/// Back up continuously, so that any moment can be restored.
#[derive(Debug, clap::Subcommand)]
#[command(after_help = EXAMPLES)]
pub(crate) enum Command {
    Run(RunArgs),
    /// Show the periods that can be restored
    #[command(after_help = LIST_EXAMPLES)]
    List {
        /// A directory, or s3://BUCKET/PATH
        dest: String,
    },
    /// Read a whole archive, and name what is damaged or missing
    #[command(after_help = CHECK_EXAMPLES)]
    Check {
        /// A directory, or s3://BUCKET/PATH
        dest: String,
        /// Also replay it in TMPDIR, and compare the checksums
        #[arg(long)]
        full: bool,
        /// The secret key of an encrypted archive
        #[arg(long, value_name = "FILE")]
        identity: Option<PathBuf>,
    },
    /// Write the backup of a moment
    #[command(after_help = EXTRACT_EXAMPLES)]
    Extract {
        /// A directory, or s3://BUCKET/PATH
        dest: String,
        /// The file, or - for stdout; with --all-databases, a directory
        file: String,
        /// Write NAME.ddb for each database of the moment
        #[arg(long)]
        all_databases: bool,
        /// A revision, a time, or a duration before now [default: the last moment]
        #[arg(long, value_name = "WHEN", allow_hyphen_values = true)]
        at: Option<String>,
        /// The secret key of an encrypted archive
        #[arg(long, value_name = "FILE")]
        identity: Option<PathBuf>,
    },
    /// Make the cluster stop expecting archivers
    #[command(after_help = FORGET_EXAMPLES)]
    Forget {
        /// Do not ask
        #[arg(long)]
        yes: bool,
    },
}

pub(crate) async fn run(command: Command, context: &Context) -> Result<(), CliError> {
    match command {
        Command::Run(_) => Err(usage("an archiver cannot run within ddb shell", "start it as a command of its own")),
        Command::List { dest } => read::list(&dest, context).await,
        Command::Check { dest, full, identity } => read::check(&dest, full, identity, context).await,
        Command::Extract { dest, file, at, identity, all_databases } => {
            let extraction = Extraction::new(&dest, at.as_deref(), identity, all_databases, context)?;
            if all_databases {
                extract_all(extraction, &file, context).await
            } else {
                extract(extraction, &file, context).await
            }
        }
        Command::Forget { yes } => {
            context.confirm("stop holding the log for all archivers, and stop warning when they are late", yes)?;
            context.client()?.forget_archives().await?;
            let view = View::single(&["archives"], vec![crate::print::number(0)]);
            context.done(&view.layout(Layout::Sentence("the cluster no longer expects archivers".into())))
        }
    }
}

//! Finds the pending migrations, and lists or applies them.

use std::collections::HashSet;
use std::path::PathBuf;
use std::time::Duration;

use super::apply::Migrator;
use super::files::{Migration, read_all};
use crate::context::Context;
use crate::error::{CliError, exit};
use crate::print::{Format, Layout, View, escape, plural, text};

/// The timeout of each request, and of the wait for another job, unless one is given.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(30);

const EXAMPLES: &str = "\
The files DIR/*.sql are applied in the order of their leading numbers, then of
their names; *.down.sql are ignored. Each file is one transaction, together with
its row in the table ddb_migrations, so jobs that run at once apply it once.
It stops at the first failure. If an applied file has changed, nothing runs, and
the exit code is 5. It asks no questions; --timeout applies to each request.
A section such as -- +goose Down is refused, as is a directory per migration.

Examples:
  ddb migrate migrations/
  ddb migrate migrations/ --dry-run
  ddb --context prod migrate migrations/ --check";

/// Apply the SQL files of a directory that have not been applied yet.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// The directory with the files
    #[arg(value_name = "DIR")]
    directory: PathBuf,
    /// List the pending files, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// As --dry-run, and exit with 5 if any file is pending
    #[arg(long)]
    check: bool,
}

pub(crate) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    let files = read_all(&args.directory)?;
    let migrator = Migrator { client: context.client_for(DEFAULT_TIMEOUT)?, context };
    let records = migrator.records(&[]).await?;
    let mut pending: Vec<&Migration> = Vec::new();
    for file in &files {
        let record = records.as_ref().and_then(|records| records.get(&file.name));
        record.filter(|record| record.is_done).map_or(Ok(()), |record| record.check(file))?;
        pending.extend(record.is_none_or(|record| !record.is_done).then_some(file));
    }
    let names: HashSet<&String> = files.iter().map(|file| &file.name).collect();
    for (name, record) in records.iter().flatten().filter(|(name, _)| !names.contains(name)) {
        pending.iter().try_for_each(|file| record.check_not_renamed(name, file))?;
    }
    if pending.is_empty() {
        let sentence = format!("nothing to apply: {} applied before", plural(files.len() as u64, "migration"));
        return context.done(&list(&[], "").layout(Layout::Sentence(sentence)));
    }
    if args.dry_run || args.check {
        let lines = pending.iter().map(|file| format!("{}\n", escape(&file.name))).collect();
        context.show(&list(&pending, "pending").layout(Layout::Text(lines)))?;
        let message = format!("{} pending", plural(pending.len() as u64, "migration"));
        return if args.check { Err(CliError::Result { exit: exit::CONFLICT, message }) } else { Ok(()) };
    }
    if records.is_none() {
        migrator.create_table().await?;
    }
    let mut applied = Vec::new();
    for file in pending {
        let revision = migrator.apply(file).await?;
        applied.extend(revision.map(|_| file));
        if context.format == Format::Table {
            let sentence = match revision {
                Some(revision) => format!("applied {} (revision {revision})", file.name),
                None => format!("skipped {}: another job has run it", file.name),
            };
            // The remaining files are applied even if nobody reads this.
            let _ = context.done(&View::default().layout(Layout::Sentence(sentence)));
        }
    }
    context.done(&list(&applied, "applied").layout(Layout::Text(String::new())))
}

fn list(files: &[&Migration], state: &str) -> View {
    let row = |file: &&Migration| vec![text(&file.name), text(state), text(&file.sha256)];
    View::list(&["name", "state", "sha256"], files.iter().map(row).collect())
}

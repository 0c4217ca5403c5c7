//! Finds the pending migrations, and lists or applies them.

use std::path::{Path, PathBuf};
use std::time::Duration;

use ddb_sql::Skip;

use super::apply::Migrator;
use super::files::{Migration, read_all};
use super::plan::Plan;
use super::remarks::{Remarks, with_names};
use super::report::Report;
use super::sections::{check_no_substitution, unmarked_rollback};
use super::version::split_version;
use super::{databases, flyway, unsupported};
use crate::arguments::{SkipUnsupported, SqliteTypes};
use crate::commands::matching_databases::MatchingDatabases;
use crate::context::Context;
use crate::error::{CliError, exit, unreadable};
use crate::print::{Format, Layout, View, escape, plural, text};
use ddb_client::Client;
use ddb_model::TableKind;

/// The timeout of each request, and of the wait for another job, unless one is given.
pub(super) const DEFAULT_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) const COLUMNS: [&str; 3] = ["name", "state", "sha256"];

const EXAMPLES: &str = "\
The files DIR/*.sql are applied in the order of their versions (2, V10, 10.1),
then of their names. If there are none, DIR/*/up.sql or DIR/*/migration.sql are.
Each file is one transaction, together with its row in the table ddb_migrations,
so jobs that run at once apply it once.
It stops at the first failure. If an applied file has changed, nothing runs, and
the exit code is 5. It asks no questions; --timeout applies to each request.

New tables are exact, as in SQLite. For ddb's own, add --sqlite-types=off to the
first run; later runs remember it.

--skip-unsupported learns from the applied files what earlier runs left out, so
keep those in the directory.

Rollbacks never run: *.down.sql, a file such as 1_a_undo.sql or U1__a.sql beside
its forward file, and a section such as -- +goose Down, -- migrate:down, or
-- Down after -- Up.

With --databases, a failure in one database does not stop the others. Run the
command again to finish the job.

Examples:
  ddb migrate migrations/
  ddb migrate migrations/ --dry-run
  ddb migrate migrations/ --baseline 1_notes.sql
  ddb migrate migrations/ --databases 'c-%'
  ddb --context prod migrate migrations/ --check";

/// Apply the SQL files of a directory that have not been applied yet.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
#[command(mut_arg("skip_unsupported", |arg| arg.help(
    "Leave out virtual tables other than FTS5, INSTEAD OF and temporary triggers, and what uses them, and name each"
)))]
pub(crate) struct Args {
    /// The directory with the files
    #[arg(value_name = "DIR")]
    directory: PathBuf,
    /// List the pending files, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// As --dry-run, and exit with 5 if any file is pending
    #[arg(long)]
    pub(super) check: bool,
    /// Record the files up to and including this one as applied, and run none; for tables that exist already
    #[arg(long, value_name = "FILE", conflicts_with = "check")]
    baseline: Option<PathBuf>,
    /// Do not warn of applied files that are not in the directory
    #[arg(long)]
    ignore_missing: bool,
    /// Migrate each database that matches, such as 'c-%'
    #[arg(long, value_name = "PATTERN")]
    databases: Option<String>,
    #[command(flatten)]
    skip: SkipUnsupported,
    #[command(flatten)]
    types: SqliteTypes,
}

impl Args {
    pub(super) fn changes_nothing(&self) -> bool {
        self.dry_run || self.check
    }
}

pub(crate) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    std::fs::read_dir(&args.directory).map_err(|error| unreadable(&args.directory.display().to_string(), &error))?;
    if let Some(pattern) = &args.databases {
        return databases::run(&args, MatchingDatabases::new(pattern, context)?).await;
    }
    let (client, mut remarks) = (context.client_for(DEFAULT_TIMEOUT)?, Remarks::default());
    let result = migrate_database(&args, client, context, Report::Printed(context), &mut remarks).await;
    let has_pending = matches!(result, Err(CliError::Result { exit: exit::CONFLICT, .. }));
    if result.is_ok() || has_pending && !context.format.is_json() {
        remarks.print(context);
    }
    result
}

/// Migrates the database of `client`.
pub(super) async fn migrate_database(
    args: &Args,
    client: Client,
    context: &Context,
    report: Report<'_>,
    remarks: &mut Remarks,
) -> Result<(), CliError> {
    let chosen = args.types.chosen(context)?;
    let (kind, is_kind_chosen) = (chosen.unwrap_or(TableKind::Exact), chosen.is_some());
    let mut migrator = Migrator { client, context, kind, is_kind_chosen, skip: args.skip.get() };
    migrate(args, &mut migrator, report, remarks).await?;
    if chosen == Some(TableKind::Exact) && !args.changes_nothing() {
        migrator.record_kind().await?;
    }
    Ok(())
}

async fn migrate(
    args: &Args,
    migrator: &mut Migrator<'_>,
    mut report: Report<'_>,
    remarks: &mut Remarks,
) -> Result<(), CliError> {
    let records = migrator.records(&[]).await?;
    let (has_table, records) = (records.is_some(), records.unwrap_or_default());
    // Tables that are taken over need no baseline of Flyway, unless they come from one.
    let has_history = records.keys().any(|name| !split_version(name).0.is_empty());
    let uses_baseline = !has_history && args.baseline.as_deref().is_none_or(names_flyway_baseline);
    let mut files = read_all(&args.directory, &|name| records.contains_key(name), uses_baseline, remarks)?;
    unsupported::remove(&mut files, |file| records.contains_key(&file.name), migrator).await?;
    let plan = Plan { files: &files, records: &records };
    if !args.ignore_missing {
        let message = format!("applied migrations are missing from \"{}\"", args.directory.display());
        remarks.warnings.extend(with_names(&message, plan.missing()));
    }
    let pending = match &args.baseline {
        Some(last) => plan.baseline(&args.directory, last)?,
        None => {
            let pending = plan.pending()?;
            for file in &pending {
                check_no_substitution(&file.path, &file.text)?;
                if let Some(line) = file.doubtful_line {
                    return Err(unmarked_rollback(&file.path, line));
                }
            }
            remarks.warnings.extend(pending.iter().filter_map(|file| file.warning.clone()));
            remarks.warnings.extend(with_names("pending migrations are older than an applied one", plan.late()));
            if migrator.skip != Skip::Nothing {
                remarks.warnings.extend(pending.iter().flat_map(|file| unsupported::warnings(file)));
            }
            pending
        }
    };
    report.remark(remarks);
    if pending.is_empty() {
        let applied = files.iter().filter(|file| records.contains_key(&file.name)).count();
        let verb = if args.baseline.is_some() { "record" } else { "apply" };
        let sentence = format!("nothing to {verb}: {} applied before", plural(applied as u64, "migration"));
        return report.done(list(&[], "").layout(Layout::Sentence(sentence)));
    }
    let count = plural(pending.len() as u64, "migration");
    if args.changes_nothing() {
        let lines = pending.iter().map(|file| format!("{}\n", escape(&file.name))).collect();
        report.show(list(&pending, "pending").layout(Layout::Text(lines)))?;
        let message = format!("{count} pending");
        // With several databases, the exit code is decided at the end.
        return if args.check && args.databases.is_none() {
            Err(CliError::Result { exit: exit::CONFLICT, message })
        } else {
            Ok(())
        };
    }
    if !has_table {
        migrator.create_table().await?;
    }
    if !migrator.is_kind_chosen {
        // Also of a new history, as another job may have begun it.
        migrator.kind = migrator.recorded_kind().await?;
    } else if has_table && records.is_empty() {
        migrator.record_kind().await?;
    }
    if args.baseline.is_none() {
        return apply_all(pending, migrator, report).await;
    }
    let sentence = format!("recorded {count} as applied, and ran none (revision {})", migrator.record(&pending).await?);
    report.done(list(&pending, "recorded").layout(Layout::Sentence(sentence)))
}

fn names_flyway_baseline(path: &Path) -> bool {
    path.file_name().is_some_and(|name| flyway::is_baseline(&name.to_string_lossy()))
}

async fn apply_all(pending: Vec<&Migration>, migrator: &Migrator<'_>, mut report: Report<'_>) -> Result<(), CliError> {
    let mut applied = Vec::new();
    for file in pending {
        let revision = migrator.apply(file).await?;
        applied.extend(revision.map(|_| file));
        if migrator.context.format == Format::Table {
            let sentence = match revision {
                Some(revision) => format!("applied {} (revision {revision})", file.name),
                None => format!("skipped {}: another job has run it", file.name),
            };
            // The remaining files are applied even if nobody reads this.
            let _ = report.done(View::default().layout(Layout::Sentence(sentence)));
        }
    }
    report.done(list(&applied, "applied").layout(Layout::Text(String::new())))
}

fn list(files: &[&Migration], state: &str) -> View {
    let row = |file: &&Migration| vec![text(&file.name), text(state), text(&file.sha256)];
    View::list(&COLUMNS, files.iter().map(row).collect())
}

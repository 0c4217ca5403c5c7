//! What `backup`, `restore` and `archive extract` share for `--all-databases`: a directory with a backup of each database, and
//! the report of a command that handles one after the other. Without that option, they must not leave out a database unasked.

use std::fs::{DirBuilder, File};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use serde::Serialize;

use crate::connect::name_database_in_hints;
use crate::context::Context;
use crate::error::{CliError, unreadable, unwritable, usage};
use crate::print::{Format, Layout, View, number, text};
use ddb_client::Client;
use ddb_model::{Code, DEFAULT_DATABASE, check_database_name};

const SUFFIX: &str = ".ddb";

/// What is appended to the file of a database that no longer exists.
const DROPPED_SUFFIX: &str = ".dropped";

impl Context {
    /// The same command for another database.
    pub(super) fn in_database(&self, name: &str) -> Context {
        let mut context = self.clone();
        context.cluster.select_database(name);
        context
    }
}

/// The named databases of a cluster, without the dropped ones.
pub(super) async fn named_databases(client: &Client) -> Result<Vec<String>, CliError> {
    let databases = match client.databases().await {
        // The backup before an upgrade must work at any node, also one that has no databases.
        Err(error) if error.has_code(Code::NotFound) => Vec::new(),
        result => result?,
    };
    let in_use = databases.into_iter().filter(|database| database.dropped.is_none());
    Ok(in_use.map(|database| database.name).filter(|name| name != DEFAULT_DATABASE).collect())
}

/// Databases as a part of a message.
pub(super) fn name_databases(names: &[String]) -> String {
    let noun = if names.len() == 1 { "database" } else { "databases" };
    format!("{noun} \"{}\"", names.join("\", \""))
}

/// Fails if a command that has saved all of `default` to `file` has left out these named databases. `remedy` saves them all.
pub(super) fn refuse_left_out(databases: &[String], file: &str, remedy: &str) -> Result<(), CliError> {
    if databases.is_empty() {
        return Ok(());
    }
    let file = if file == "-" { "stdout".into() } else { format!("\"{file}\"") };
    let message = format!("database \"default\" was saved to {file}, which lacks {}", name_databases(databases));
    Err(usage(message, format!("save all with {remedy}, or choose one, as in --database default")))
}

/// As `refuse_left_out`, for the databases of the cluster, unless the user has chosen a database or `tables`.
pub(super) async fn check_nothing_left_out(
    tables: &[String],
    file: &str,
    remedy: &str,
    client: &Client,
    context: &Context,
) -> Result<(), CliError> {
    if !tables.is_empty() || context.cluster.database()?.is_some() {
        return Ok(());
    }
    let unlisted = |error: CliError| {
        context.deferred_warnings.push("database \"default\" was saved, but there may be others");
        error
    };
    refuse_left_out(&named_databases(client).await.map_err(unlisted)?, file, remedy)
}

/// A directory with the file `NAME.ddb` for each database.
pub(super) struct BackupDirectory(PathBuf);

impl BackupDirectory {
    pub(super) fn open(path: &str) -> Result<BackupDirectory, CliError> {
        if path == "-" || Path::new(path).metadata().is_ok_and(|about| !about.is_dir()) {
            return Err(usage(
                format!("--all-databases needs a directory, and \"{path}\" is none"),
                "each database has a file of its own; for a single one, leave out --all-databases",
            ));
        }
        Ok(BackupDirectory(path.into()))
    }

    /// Creates it if it is missing. Like its files, it is then only for its owner.
    pub(super) fn create(&self) -> Result<(), CliError> {
        DirBuilder::new().recursive(true).mode(0o700).create(&self.0).map_err(|error| unwritable(&self.0, &error))
    }

    pub(super) fn file(&self, database: &str) -> String {
        self.0.join(format!("{database}{SUFFIX}")).display().to_string()
    }

    /// The names of its backups without their suffix, sorted.
    fn names(&self) -> std::io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in std::fs::read_dir(&self.0)? {
            let name = entry?.file_name().to_string_lossy().into_owned();
            names.extend(name.strip_suffix(SUFFIX).filter(|name| !name.starts_with('.')).map(String::from));
        }
        names.sort();
        Ok(names)
    }

    /// The databases of which it has a backup.
    pub(super) fn databases(&self) -> Result<Vec<String>, CliError> {
        let path = self.0.display().to_string();
        let names = self.names().map_err(|error| unreadable(&path, &error))?;
        if let Some(name) = names.iter().find(|name| check_database_name(name).is_err()) {
            let message = format!("\"{}\" does not have the name of a database", self.file(name));
            return Err(usage(message, "rename it, or move it out of the directory"));
        }
        if names.is_empty() {
            let message = format!("there is no backup NAME{SUFFIX} in \"{path}\"");
            return Err(usage(message, "for a continuous archive, write: ddb restore --all-databases --archive DEST"));
        }
        Ok(names)
    }

    /// Renames the backups of all but the `found` databases, so that a restore of all leaves them out. None is overwritten,
    /// because it may be the last one of its database.
    pub(super) fn set_aside_others(&self, found: &[String], context: &Context) -> Result<(), CliError> {
        let failed = |error| unwritable(&self.0, &error);
        let is_other = |name: &&String| !found.contains(name) && check_database_name(name).is_ok();
        for name in self.names().map_err(failed)?.iter().filter(is_other) {
            let file = self.file(name);
            let mut kept = format!("{file}{DROPPED_SUFFIX}");
            let mut copies = 1;
            while Path::new(&kept).exists() {
                copies += 1;
                kept = format!("{file}{DROPPED_SUFFIX}-{copies}");
            }
            std::fs::rename(&file, &kept).map_err(|error| unwritable(Path::new(&kept), &error))?;
            File::open(&self.0).and_then(|directory| directory.sync_all()).map_err(failed)?;
            context
                .deferred_warnings
                .push(&format!("there is no database \"{name}\"; \"{file}\" is kept as \"{kept}\""));
        }
        Ok(())
    }
}

/// The usual result of a command, for one of the databases.
#[derive(Serialize)]
struct Done<T> {
    database: String,
    #[serde(flatten)]
    result: T,
}

/// The databases that are done. A person sees each at once, and a program all at the end.
pub(super) struct Report<T> {
    done: Vec<Done<T>>,
    rows: Vec<Vec<ddb_model::Value>>,
}

impl<T: Serialize> Report<T> {
    pub(super) fn new() -> Report<T> {
        Report { done: Vec::new(), rows: Vec::new() }
    }

    /// `counts` are the revision, and the numbers of tables and rows.
    pub(super) fn add(
        &mut self,
        database: &str,
        result: T,
        counts: [u64; 3],
        sentence: &str,
        context: &Context,
    ) -> Result<(), CliError> {
        self.done.push(Done { database: database.into(), result });
        self.rows.push([text(database)].into_iter().chain(counts.map(number)).collect());
        if context.format != Format::Table {
            return Ok(());
        }
        context.done(&View::default().layout(Layout::Sentence(format!("{database}: {sentence}"))))
    }

    fn databases(&self) -> Vec<String> {
        self.done.iter().map(|done| done.database.clone()).collect()
    }

    pub(super) fn finish(self, context: &Context) -> Result<(), CliError> {
        let view = View::list(&["database", "revision", "tables", "rows"], self.rows);
        match context.format {
            Format::Table => Ok(()),
            Format::Json => context.done(&view.json(&self.done)),
            _ => context.done(&view),
        }
    }

    /// The error of one database, which also names those that are done. `remedy` says how to do the rest.
    /// The command ends with it, so the commands in all hints name that database from now on.
    pub(super) fn failed(&self, database: &str, error: CliError, remedy: Option<&str>, context: &Context) -> CliError {
        name_database_in_hints(Some(database.into()));
        let done = match self.databases().join(", ") {
            names if names.is_empty() => "none is done".into(),
            names => format!("done: {names}"),
        };
        let summary = format!("database \"{database}\" failed, {done}");
        let with_summary = |message: String| format!("{message} ({summary})");
        let with_remedy = |hint: Option<String>| match (hint, remedy) {
            (Some(hint), Some(remedy)) => Some(format!("{hint}; {remedy}")),
            (hint, remedy) => hint.or(remedy.map(String::from)),
        };
        match error {
            CliError::Usage { message, hint } => {
                CliError::Usage { message: with_summary(message), hint: with_remedy(hint) }
            }
            CliError::Result { exit, message } => CliError::Result { exit, message: with_summary(message) },
            error => {
                let mut is_told = false;
                let error = error.map_failure(|failure| {
                    failure.message = with_summary(std::mem::take(&mut failure.message));
                    (failure.hint, is_told) = (with_remedy(failure.hint.take()), true);
                });
                if !is_told {
                    context.warn(&with_remedy(Some(summary)).unwrap_or_default());
                }
                error
            }
        }
    }
}

//! `--skip-unsupported`. What earlier runs have left out follows from the applied files, so the cluster does not store it.

use super::apply::Migrator;
use super::files::{EMPTY, Migration};
use crate::error::{CliError, usage};
use ddb_sql::Dump;

/// Removes the unsupported statements from the texts of all files, and notes them in `omissions`.
pub(super) async fn remove(
    files: &mut [Migration],
    is_applied: impl Fn(&Migration) -> bool,
    migrator: &Migrator<'_>,
) -> Result<(), CliError> {
    // Only the cluster tells whether earlier runs have created their FTS5 tables.
    let has_fts5 = files.iter().any(|file| is_applied(file) && file.text.to_ascii_lowercase().contains("fts5"))
        && migrator.client().tables().await?.tables.iter().any(|table| table.fts5.is_some());
    let mut files: Vec<_> = files.iter_mut().filter(|file| !file.is_skipped).collect();
    let found = Dump::skip_unsupported(files.iter_mut().map(|file| {
        let keeps_fts5 = has_fts5 || !is_applied(file);
        (&mut file.text, keeps_fts5)
    }));
    for (file, omissions) in files.into_iter().zip(found).filter(|(_, omissions)| !omissions.is_empty()) {
        // Nothing else may be left.
        file.text.extend(["\n", EMPTY]);
        file.omissions = omissions;
    }
    Ok(())
}

/// A warning for each statement that is left out of a file.
pub(super) fn warnings(file: &Migration) -> impl Iterator<Item = String> {
    file.omissions.iter().map(|(line, what)| format!("{}, line {line}: left out {what}", file.path))
}

/// Refuses a file from which statements would be left out.
pub(super) fn check(file: &Migration) -> Result<(), CliError> {
    let Some((line, what)) = file.omissions.first() else { return Ok(()) };
    Err(usage(
        format!("{}, line {line}: ddb does not support {what}", file.path),
        "--skip-unsupported leaves it out with what uses it, and keeps the rest",
    ))
}

//! Refuses a directory from which a version would be left out, as the later ones would run without it.

use std::collections::HashSet;
use std::io;
use std::path::Path;

use super::files::nested_migration;
use super::flyway;
use super::version::{Version, split_version};
use crate::error::{CliError, usage};

/// The sorted names in a directory. Editors and macOS leave hidden files beside the real ones.
pub(super) fn entries(directory: &Path) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in std::fs::read_dir(directory)? {
        names.push(entry?.file_name().to_string_lossy().into_owned());
    }
    names.retain(|name| !name.starts_with('.'));
    names.sort();
    Ok(names)
}

/// Refuses one of the directory's `entries`, or a file of Flyway below it, whose version none of the `migrations` has.
pub(super) fn check_no_version_ignored(
    directory: &Path,
    entries: &[String],
    migrations: &[String],
    is_recorded: &dyn Fn(&String) -> bool,
) -> Result<(), CliError> {
    let versions: HashSet<Version<'_>> =
        migrations.iter().filter_map(|name| name.split('/').next()).map(|name| split_version(name).0).collect();
    let is_missing = |name: &str| {
        let (version, _) = split_version(name);
        !version.is_empty() && !versions.contains(&version)
    };
    for name in entries {
        let path = directory.join(name);
        let migration = nested_migration(&path).map_or(name.clone(), |file| format!("{name}/{file}"));
        if is_missing(name) && !is_recorded(&migration) {
            return Err(would_be_ignored(&directory.join(migration)));
        }
        check_below(&path, &|name| flyway::is_versioned(name) && is_missing(name))?;
    }
    Ok(())
}

/// Flyway searches subdirectories. It finds nothing in one that cannot be read, such as `lost+found`.
fn check_below(directory: &Path, is_ignored: &dyn Fn(&str) -> bool) -> Result<(), CliError> {
    for name in entries(directory).unwrap_or_default() {
        let path = directory.join(&name);
        if is_ignored(&name) {
            return Err(would_be_ignored(&path));
        }
        if !path.is_symlink() {
            check_below(&path, is_ignored)?;
        }
    }
    Ok(())
}

fn would_be_ignored(path: &Path) -> CliError {
    usage(
        format!("{} has a version, but would be ignored; nothing was applied", path.display()),
        "give it the name and place of the other migrations, or move it out of the directory",
    )
}

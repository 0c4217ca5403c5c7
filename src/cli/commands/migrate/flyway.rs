//! The files in a directory of Flyway that are no versioned migrations: callbacks and baselines.

use super::files::Migration;
use super::version::split_version;

/// When a callback runs. ddb applies each file once, so it can only come first or last.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Callback {
    First,
    Last,
    /// It is for an error, or for another command, such as `undo` or `clean`.
    Never,
}

/// Whether a name is that of a versioned migration: `V1__a.sql`.
pub(super) fn is_versioned(name: &str) -> bool {
    name.starts_with('V') && split_version(name).1.starts_with("__")
}

/// The callback of this name: `afterMigrate.sql`, `beforeEachUndo__log.sql`.
pub(super) fn callback(name: &str) -> Option<Callback> {
    let event = name.strip_suffix(".sql")?.split("__").next()?;
    let step = event.strip_prefix("before").or_else(|| event.strip_prefix("after"))?;
    let command = step.trim_start_matches("Each").trim_end_matches("Error").trim_end_matches("Statement");
    let when = match command {
        "Migrate" if event.starts_with("before") => Callback::First,
        "Connect" | "CreateSchema" => Callback::First,
        "Migrate" | "MigrateApplied" | "Versioned" | "Repeatables" => Callback::Last,
        "Undo" | "Clean" | "Info" | "Validate" | "Baseline" | "Repair" | "Deploy" => Callback::Never,
        _ => return None,
    };
    Some(if event.ends_with("Error") { Callback::Never } else { when })
}

/// Whether a name is that of a baseline, `B5__all.sql`, which does what all versions up to its own do.
pub(super) fn is_baseline(name: &str) -> bool {
    name.starts_with('B') && split_version(name).1.starts_with("__")
}

/// Whether a name is that of an undo migration: `U1__a.sql`.
pub(super) fn is_undo(name: &str) -> bool {
    name.starts_with('U') && split_version(name).1.starts_with("__")
}

/// Lets the last baseline of the sorted `files` run in place of the versions up to it.
pub(super) fn begin_with_baseline(files: &mut [Migration]) {
    let Some(place) = files.iter().rposition(|file| is_baseline(&file.name)) else { return };
    let name = files[place].name.clone();
    let (last_version, _) = split_version(&name);
    let mut covered = Vec::new();
    for file in files.iter_mut().filter(|file| is_versioned(&file.name) && !file.is_skipped) {
        if split_version(&file.name).0 <= last_version {
            file.is_skipped = true;
            covered.push(file.clone());
        }
    }
    files[place].is_skipped = false;
    files[place].covered = covered;
}
